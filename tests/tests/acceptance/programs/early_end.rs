//! A run ends soon after it has failed, and only then.

use super::cluster::{Outcome, shell};
use super::commands::zabsim_with;
use zabsim_format::format::Scenario;
use zabsim_runner::run::run_scenario;

const CLAIMS: &str = "copies = 2\nclaims = { what = 'lock', from = '^own', until = '^free' }";

/// Runs `app` next to a job that finishes after 35 s, and a check command.
fn with_bystanders(top: &str, keys: &str, script: &str) -> Outcome {
    let job = shell(
        "job",
        "kind = 'job'\nexpect = [{ prints = 'done' }]",
        "sleep 35; echo done",
    );
    let check = shell("audit", "kind = 'check'", "echo audited");
    Outcome::of(&format!(
        "{top}\n{job}{check}{}",
        shell("app", keys, script)
    ))
}

#[test]
fn a_certain_failure_ends_the_run_and_blames_no_bystander() {
    for (keys, script, code) in [
        ("", "sleep 1; exit 3", 5),
        ("kind = 'service'", "sleep 1", 5),
        ("kind = 'service'\nrestart = '1s'", "sleep 1; exit 3", 5),
        (CLAIMS, "echo own; sleep 2; echo free; sleep 99", 1),
        (CLAIMS, "echo own; sleep 99", 1),
    ] {
        for top in ["", "servers = 0"] {
            let Outcome {
                code: found,
                report,
                stdout,
            } = with_bystanders(top, keys, script);
            assert_eq!(found, code, "{stdout}");
            assert!(
                !stdout.contains("prints: done") && !stdout.contains("not finish"),
                "{stdout}"
            );
            assert!(
                report.violation.unwrap().message.starts_with("app"),
                "{stdout}"
            );
        }
    }
}

#[test]
fn a_run_that_may_meet_its_expectations_is_complete() {
    let recovers = "echo >>starts; [ $(wc -l <starts) -gt 6 ] && sleep 99";
    for (top, keys, script, code) in [
        (
            "strict = false",
            "kind = 'service'\nrestart = '1s'",
            recovers,
            0,
        ),
        (
            "",
            CLAIMS,
            "sleep {host.index}; echo own; sleep 0.5; echo free",
            0,
        ),
        ("expect.verdict = 'crashed'", "", "sleep 1; exit 3", 0),
        ("seed = 7", "", "sleep 1; exit 3", 5),
    ] {
        let outcome = with_bystanders(top, keys, script);
        assert_eq!(
            (outcome.code, &*outcome.printed("audit")),
            (code, "audited"),
            "{}",
            outcome.stdout
        );
    }
}

#[test]
fn saving_a_failure_executes_it_once() {
    let temp = tempfile::tempdir().unwrap();
    let (starts, saved) = (temp.path().join("starts"), temp.path().join("saved"));
    let idle = shell(
        "idle",
        "copy_on_write = false",
        "echo >>{here}/starts; sleep 99",
    );
    let app = shell("app", "", "sleep 1; exit 3");
    let scenario = format!("name = 'once'\nduration = '10s'\n{idle}{app}");
    std::fs::write(temp.path().join("once.toml"), scenario).unwrap();
    zabsim_with(temp.path(), &[], "run once.toml --out saved");
    let read = |path| std::fs::read_to_string(path).unwrap();
    assert_eq!(read(starts), "\n");
    assert!(read(saved.join("hosts/_stacks.txt")).contains("nanosleep"));
}

#[test]
fn a_failed_property_ends_the_faults_unless_another_may_have_failed_first() {
    let record = r#"{"antithesis_assert": {"message": "m", "assert_type": "always", "hit": true,
        "must_hit": true, "condition": false}}"#;
    let assertion = format!(
        "echo '{}' >>$ANTITHESIS_SDK_LOCAL_OUTPUT",
        record.replace('\n', "")
    );
    let slow = shell(
        "slow",
        "restart = '30s'\ndeliberate_exits = [{ code = 1 }]",
        "[ -e tried ] || ! touch tried",
    );
    for (script, every, check, ends_early) in [
        ("echo bad", "", "never-prints:app", true),
        (&assertion, "", "assertions", true),
        ("sleep 9; echo bad", ", every = '5s'", "prints:app", false),
    ] {
        let keys = format!("expect = [{{ never_prints = 'bad' }}, {{ prints = 'ok'{every} }}]");
        let app = shell(
            "app",
            &keys,
            &format!("sleep 1; {script}; sleep 50; echo ok; sleep 999"),
        );
        let text = format!("name = 'long'\nservers = 0\nduration = '99s'\n{slow}{app}");
        let report =
            run_scenario(&Scenario::parse("long", &text).unwrap(), "long", 1, false).report;
        assert_eq!(report.violation.unwrap().check, check);
        assert_eq!(report.virtual_ms < 13_000, ends_early, "{script}");
    }
}
