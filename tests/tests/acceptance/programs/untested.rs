//! Tests the warnings and errors about what a set of runs left untested, and the `strict` setting.

use super::{LENIENT, run};
use crate::run_page::READY;
use std::time::Duration;
use zabsim_tests::browser::Browser;
use zabsim_tests::{Ran, zabsim};
use zabsim_types::run::Verdict;

const STRICT: &str = "strict = true\n";
/// Opens a connection without speaking ZooKeeper's protocol.
const PROBE: &str = "exec 3<>/dev/tcp/s1/2181";
/// Requests a new session with a timeout of 10 s.
pub(super) const CONNECT: &str = concat!(
    r"exec 3<>/dev/tcp/s1/2181; printf '\0\0\0,\0\0\0\0\0\0\0\0\0\0\0\0\0\0\x27\x10",
    r"\0\0\0\0\0\0\0\0\0\0\0\x10\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0' >&3",
);
const PAUSE: &str = "[[fault]]\nat = \"2s\"\ndo = { client_pause = \"app\" }\nfor = \"1s\"\n";
const CALM: &str = "[random]\nprofile = \"calm\"\n";

/// Returns the table of a program that runs `script`, with the further `keys`.
fn app(script: &str, keys: &str) -> String {
    format!("[[program]]\nname = \"app\"\nrun = [\"bash\", \"-c\", {script:?}]\n{keys}\n")
}

fn run_seeds(scenario: &str, seeds: &[&str]) -> Ran {
    let temp = tempfile::tempdir().expect("a temporary directory");
    run(temp.path(), scenario, seeds)
}

fn run_set(scenario: &str) -> Ran {
    run_seeds(scenario, &["--seeds", "1..2"])
}

#[test]
fn a_weakness_is_an_error_if_the_test_asks_for_what_is_missing() {
    let job = "kind = \"job\"";
    let standard = "[random]\nprofile = \"standard\"\n";
    let (probes, works) = (format!("{PROBE}; sleep 5"), format!("{CONNECT}; sleep 5"));
    let unconnected = "no program connected";
    for (scenario, problem, default_code, code_of_one_seed) in [
        (app("sleep 5", job) + PAUSE, unconnected, 0, 6),
        (app(&probes, job) + PAUSE, unconnected, 0, 6),
        (app(CONNECT, job) + standard, "no fault", 6, 0),
        (app(&works, job), "no fault", 0, 0),
    ] {
        let lenient = run_set(&format!("{LENIENT}{scenario}"));
        let warning = format!("\nWarning    in all 2 runs, {problem}");
        assert!(
            lenient.code == 0 && lenient.out.contains(&warning),
            "{lenient:?}"
        );
        assert_eq!(lenient.out.matches("Warning").count(), 1, "{lenient:?}");
        assert_eq!(run_set(&scenario).code, default_code, "{scenario}");
        let single = run_seeds(&scenario, &[]);
        let warning = format!("\nWarning    {problem}");
        assert!(
            single.code == 0 && single.out.contains(&warning),
            "{single:?}"
        );

        let scenario = format!("{STRICT}{scenario}");
        let strict = run_set(&scenario);
        let error = format!("error: in all 2 runs, {problem}");
        assert!(
            strict.code == 6 && strict.err.starts_with(&error),
            "{strict:?}"
        );
        assert_eq!(
            run_seeds(&scenario, &[]).code,
            code_of_one_seed,
            "{problem}"
        );
    }
}

#[test]
fn inferred_properties_are_evidence() {
    let ran = run_set(&format!(
        "{STRICT}{}{PAUSE}",
        app(&format!("{CONNECT}; sleep 5"), "")
    ));
    assert!(ran.code == 0 && !ran.out.contains("Warning"), "{ran:?}");
}

#[test]
fn a_service_that_never_reaches_its_servers_is_undecided() {
    for (script, problem) in [
        (
            ": <>/dev/tcp/s1/2182; sleep 999",
            "every connection of the programs failed",
        ),
        (": {servers}; sleep 999", "no program used the servers"),
    ] {
        let ran = run_set(&app(script, "kind = 'service'"));
        assert!(ran.code == 6 && ran.err.contains(problem), "{ran:?}");
    }
}

#[test]
fn a_strict_scenario_that_tests_something_passes_and_lists_it() {
    let keys = "claims = { what = \"role\", from = \"leads\" }";
    let script = format!("{CONNECT}; echo leads; sleep 99");
    let ran = run_set(&format!("{STRICT}{}{PAUSE}", app(&script, keys)));
    assert_eq!((ran.code, ran.err.as_str()), (0, ""), "{ran:?}");
    let summary = "Connected  app\nFaults     client-pause 2\nExamined   claims 2\n\
                   Inferred   early-exit:app, lost-holder:role\n";
    assert!(ran.out.ends_with(summary), "{ran:?}");
}

#[test]
fn the_claims_of_a_test_framework_are_optional_but_an_endless_test_must_do_something() {
    let keys = "claims = { from = 'zabsim: claim (?<what>.+)$', framework = true }";
    for (script, code) in [
        ("true".to_string(), 0),
        (format!("{CONNECT}; sleep 99"), 0),
        ("echo zabsim: claim role; sleep 99".to_string(), 0),
        ("sleep 99".to_string(), 6),
    ] {
        let ran = run_set(&app(&script, keys));
        assert_eq!(ran.code, code, "{script}: {ran:?}");
    }
}

#[test]
fn any_endless_program_must_do_something_unless_there_are_no_servers() {
    let ran = run_set(&app("sleep 99", ""));
    assert!(
        ran.code == 6 && ran.err.contains("no host connected"),
        "{ran:?}"
    );
    assert_eq!(
        run_set(&format!("servers = 0\n{}", app("sleep 99", ""))).code,
        0
    );
}

#[test]
fn the_reports_of_a_saved_run_repeat_its_warnings() {
    let temp = tempfile::tempdir().expect("a temporary directory");
    let saved = temp.path().join("saved");
    let saved = super::path_str(&saved);
    run(temp.path(), &app("true", "kind = 'job'"), &["--out", saved]);
    let explained = zabsim(["explain", saved]);
    assert!(
        explained.out.contains("no program connected"),
        "{explained:?}"
    );
    assert_eq!(zabsim(["report", saved]).code, 0);
    if let Some(mut browser) = Browser::start("the_reports_of_a_saved_run_repeat_its_warnings") {
        browser.open(&temp.path().join("saved/report.html"), READY);
        let shown = browser.value("document.body.innerText").to_string();
        assert!(shown.contains("no program connected"), "{shown}");
    }
}

/// Returns a scenario in which `script` runs under a supervisor, with the further `tables`.
fn supervised(script: &str, kind: &str, tables: &str) -> String {
    let keys = format!("kind = \"{kind}\"\nrestart = \"1s\"");
    app(&format!("{CONNECT}; {script}"), &keys) + tables + CALM
}

#[test]
fn a_failure_that_a_restart_hides_is_a_crash_unless_the_test_is_not_strict() {
    for (failure, kind, tables) in [
        ("exit 3", "job", PAUSE),
        ("kill -9 $$", "job", PAUSE),
        ("exit 3", "service", ""),
    ] {
        let rest = if kind == "job" { "true" } else { "sleep 999" };
        let script = format!("test -e once || {{ touch once; sleep 4; {failure}; }}; {rest}");
        let scenario = supervised(&script, kind, tables);
        let by_default = run_seeds(&scenario, &[]).code;
        assert_eq!(
            by_default,
            if tables == PAUSE { 0 } else { 5 },
            "{scenario}"
        );
        let lenient = run_set(&format!("{LENIENT}{scenario}"));
        assert_eq!(lenient.code, 0, "{lenient:?}");
        assert_eq!(
            lenient.err.matches("a restart hid").count(),
            1,
            "{lenient:?}"
        );
        let strict = run_seeds(&format!("{STRICT}{scenario}"), &[]);
        assert!(
            strict.code == 5 && strict.out.contains("was restarted"),
            "{strict:?}"
        );
    }
}

#[test]
fn an_exit_that_a_fault_ordered_is_not_a_hidden_failure() {
    let script = "trap 'exit 1' TERM; while echo x >>f && sync f; do sleep 1; done; exit 1";
    for action in [
        "{ client_crash = \"app\" }\nfor = \"1s\"",
        "{ crash = \"app\" }",
        "{ restart = \"app\" }",
        "{ fsync_error = \"app\" }",
        "{ disk_full = \"app\" }\nfor = \"3s\"",
    ] {
        let fault = format!("[[fault]]\nat = \"2s\"\ndo = {action}\n");
        let ran = run_set(&format!(
            "{STRICT}{}",
            supervised(script, "service", &fault)
        ));
        assert_eq!((ran.code, ran.err.as_str()), (0, ""), "{action}: {ran:?}");
    }
}

#[test]
fn a_service_may_exit_after_a_fault_disconnects_it() {
    let script = "test -e once || { touch once; sleep 4; exit 1; }; sleep 999";
    let fault = "[[fault]]\nat = \"2s\"\ndo = { crash = \"s1\" }\nfor = \"500ms\"\n";
    let ran = run_set(&format!("{STRICT}{}", supervised(script, "service", fault)));
    assert!(
        ran.code == 0 && ran.err.contains("a restart hid"),
        "{ran:?}"
    );
}

fn cargo_test() -> zabsim::testing::Programs {
    zabsim::programs()
        .faults("calm", Duration::from_secs(2))
        .seeds([1])
}

#[test]
#[should_panic(expected = "no host connected")]
fn an_endless_cargo_test_must_do_something() {
    cargo_test()
        .processes(1, |_| async {
            std::thread::sleep(Duration::from_secs(99));
            Ok(())
        })
        .run();
}

#[test]
#[should_panic(expected = "no program connected")]
fn a_strict_cargo_test_must_connect() {
    cargo_test().start("app", 1, ["true"]).job().strict().run();
}

#[test]
#[should_panic(expected = "was restarted")]
fn a_strict_cargo_test_must_not_hide_a_failure() {
    let script = "test -e once || { touch once; exit 1; }";
    let test = cargo_test().start("app", 1, ["sh", "-c", script]);
    test.without_zookeeper()
        .job()
        .restart(Duration::from_secs(1))
        .strict()
        .run();
}

#[test]
fn a_cargo_test_can_declare_an_exit() {
    let script = "test -e once || { touch once; echo expired; exit 3; }";
    let verdict = |code| {
        let test = cargo_test().start("app", 1, ["sh", "-c", script]).job();
        let test = test.without_zookeeper().restart(Duration::from_secs(1));
        let test = test.deliberate_exit(Some(code), Some("^expired$")).strict();
        test.outcome(1).report.verdict
    };
    assert_eq!(verdict(3), Verdict::Pass);
    assert_eq!(verdict(4), Verdict::Crashed);
}
