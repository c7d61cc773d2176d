//! Tests that failures of programs are scripted, guided, saved and verified.

use super::programs;
use crate::ensemble;
use std::fs;
use std::panic::{AssertUnwindSafe, Location};
use std::path::Path;
use std::time::Duration;
use zabsim_core::harness::call::{self, env_var};
use zabsim_core::harness::{SetupInternals, branch};
use zabsim_driver::cargo::{Case, Code, Record, Runs, SCRIPT_FILE, Script};
use zabsim_driver::{Event, Options, SEED_VARIABLE, Selection, Variables};
use zabsim_simulator::panics;

const SECOND: Duration = Duration::from_secs(1);

fn verifying(verify: Option<u64>) -> Variables {
    Variables {
        verify,
        ..Variables::default()
    }
}

/// Runs `test` as a new execution of the current test. Returns its panic message, if any.
#[expect(
    clippy::disallowed_methods,
    reason = "the thread's name identifies the test"
)]
fn execute(test: impl FnOnce() + Send + 'static) -> String {
    let name = std::thread::current().name().map(String::from);
    let thread = std::thread::Builder::new().name(name.expect("a test has a name"));
    let thread = thread.spawn(|| panics::caught(AssertUnwindSafe(test)).err());
    let result = thread.expect("the thread starts").join();
    result
        .expect("the panic was caught")
        .unwrap_or("the test passed".into())
}

#[test]
#[cfg(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu"))]
fn reproducing_a_saved_run_names_the_changed_file() {
    let program = std::env::current_exe().expect("the test has a path");
    let input = program.with_extension("input");
    let test = "testing::programs::session_tests::a_program_searches_its_input";
    let warnings_with = |contents: &str| {
        fs::write(&input, contents).expect("the directory is writable");
        let output = std::process::Command::new(&program)
            .args(["--exact", "--ignored", test])
            .env(SEED_VARIABLE, "1")
            .env("INPUT", &input)
            .output()
            .expect("the test starts");
        assert_eq!(output.status.success(), contents == "new", "{output:?}");
        String::from_utf8_lossy(&output.stderr).into_owned()
    };
    warnings_with("old");
    assert!(!warnings_with("old").contains("differs"));
    let warnings = warnings_with("new");
    for part in [
        &format!("changed file: {input:?}"),
        "difference on host app",
    ] {
        assert!(warnings.contains(part), "{part}: {warnings}");
    }
}

#[test]
#[ignore = "runs as a child process of the next test"]
fn a_program_searches_its_input() {
    let input = env_var("INPUT").expect("the parent sets INPUT");
    programs()
        .without_zookeeper()
        .faults("calm", std::time::Duration::from_secs(1))
        .start("app", 1, ["grep", "new", &input])
        .run();
}

#[cfg(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu"))]
#[test]
fn variations_of_programs_have_the_aimed_faults() {
    let run = |seeds, on_restart: &str| {
        let script = format!("test -e pid && {on_restart}; while :; do echo >pid; sleep 5; done");
        let programs = crate::programs().faults("standard", Duration::from_secs(20));
        execute(move || {
            programs
                .start("app", 1, ["sh", "-c", &script])
                .run_with(seeds)
        })
    };
    let message = run(verifying(None), "exit 1");
    let (_, command) = message.split_once("ZABSIM_VERIFY=").expect("a command");
    let seed = command
        .split(' ')
        .next()
        .and_then(|it| it.parse().ok())
        .expect("a seed");
    let message = run(verifying(Some(seed)), "exit 1");
    assert!(message.contains("NOT FIXED"), "{message}");
    assert_eq!(run(verifying(Some(seed)), "rm pid"), "the test passed");
}

#[test]
fn generated_faults_survive_a_script() {
    let programs = crate::programs().start("app", 2, ["true"]).restart(SECOND);
    let test = (ensemble(5).faults("swarm", 30 * SECOND).0).case(programs.attachment());
    for seed in 1..=30 {
        let script = test.generate(seed).script();
        assert_eq!(Script::parse(&script.to_string()), Ok(script));
    }
}

#[test]
fn a_branch_of_aimed_faults_is_validated_and_safe_in_quotes() {
    let test = programs()
        .faults("standard", 12 * SECOND)
        .start("app", 1, ["true"])
        .case();
    let follow = |text| {
        branch::follow(&test, &call::begin(Location::caller()), text, Path::new(""))
            .map(|it| branch::text(&it.generate(1)))
    };
    let valid = r#"[[[1,2]],[[1,"app","write it\u0027s","kill"]]]"#;
    assert_eq!(follow(valid).as_deref(), Ok(valid));
    for (text, problem) in [
        ("[[[1,2]]", "EOF"),
        ("[[[2,1],[1,1]],[]]", "out of order"),
        (r#"[[[1,1]],[[1,"app","connect","kil"]]]"#, "unknown kind"),
    ] {
        assert!(
            follow(text).expect_err(text).to_string().contains(problem),
            "{text}"
        );
    }
}

#[test]
fn the_branches_that_a_release_printed_are_followed() {
    let app = programs().start("app", 1, ["true"]);
    for (sample, programs) in [("cargo-aimed", app.attachment()), ("cargo-derived", None)] {
        let saved = Path::new(env!("CARGO_MANIFEST_DIR"))
            .join(format!("../tests/data/released-e232a93b/{sample}"));
        let record = fs::read_to_string(saved.join(SCRIPT_FILE)).expect("a file");
        let record = Record::parse(&record).expect("a record");
        let text = record.aimed.as_deref().unwrap_or("saved");
        let test = ensemble(3).faults("standard", 20 * SECOND).0.case(programs);
        let case = branch::follow(&test, &record.test, text, &saved).expect("a branch");
        match record.aimed {
            Some(ref aimed) => assert_eq!(&branch::text(&case), aimed),
            None => assert_eq!(case.plan.faults, record.script.faults),
        }
    }
}

#[test]
#[cfg(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu"))]
fn a_programs_claim_has_a_grace_period() {
    let passes = |grace| {
        let test = ensemble(1)
            .faults("calm", 6 * SECOND)
            .programs()
            .start("old", 1, ["sh", "-c", "echo in; sleep 4"])
            .claims("lock", "in", "out")
            .grace(grace)
            // The claims overlap in a run without the pause.
            .lenient()
            .start("new", 1, ["sh", "-c", "sleep 2; echo in; sleep 3"])
            .claims("lock", "in", "out")
            .script("fault = [{ at = '1s', do = { pause = 'old' }, for = '2s' }]");
        test.outcome(1).report.as_expected()
    };
    assert_eq!([SECOND / 2, 2 * SECOND].map(passes), [false, true]);
}

#[test]
#[cfg(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu"))]
fn a_guided_run_of_programs_reproduces_from_its_branch() {
    let programs = crate::programs()
        .without_zookeeper()
        .faults("standard", 5 * SECOND)
        .start(
            "writer",
            1,
            ["sh", "-c", "while sleep 1; do echo >>\"it's\"; done"],
        );
    let test = programs.case();
    let code: Code<'_> = &|run| programs.prepare(run);
    let options = Options {
        threads: 1,
        keeps_going: true,
        saves_failures: false,
        is_strict: false,
    };
    let (call, mut branches) = (call::begin(Location::caller()), String::new());
    let runs = Runs::new(&test, code, Some(1));
    let result = runs.execute(&Selection::chosen(1..=34), options, &mut |event| {
        if let Event::Run(_, run) = event
            && run.choice.is_some()
        {
            let hash = |it: &Case| {
                code(it.generate(run.case.seed).variation())(None, false)
                    .report
                    .trace_hash
            };
            let text = branch::text(&run.case);
            let followed = branch::follow(&test, &call, &text, Path::new("")).expect("a branch");
            assert_eq!(hash(&followed), run.outcome.report.trace_hash, "{text}");
            assert_ne!(hash(&test), run.outcome.report.trace_hash);
            branches += &text;
        }
    });
    assert!(
        result.is_ok() && branches.contains("write it"),
        "{branches}"
    );
}
