//! Tests that a Rust test can accept one cause of a failure.
//!
//! `tests/regressions/test_causes.py` tests each kind of property through the command.

use std::panic;
use std::time::Duration;
use zabsim::plan::{Action, ProgramFault};

const ACCEPTED: &str = r#"
    [[accept]]
    property = "one-holder"
    when = "app was paused, and released its claim soon after resuming"
    reason = "The store checks fencing tokens."
"#;

/// Pauses the first of two leaders, which then works for `work_s` more seconds.
fn paused_leader(work_s: u32) -> zabsim::Programs {
    let script = format!(
        "test $0 = app-1 || sleep 9; echo leads; sleep 3; sleep {work_s}; echo resigns; sleep 9999"
    );
    let pause = Action::Program {
        programs: vec!["app-1".into()],
        fault: ProgramFault::Pause,
    };
    zabsim::programs()
        .without_zookeeper()
        .faults("calm", Duration::from_secs(20))
        .start("app", 2, ["sh", "-c", &script, "{name}"])
        .claims("leader", "^leads", "^resigns")
        .fault(Duration::from_secs(1), pause, Some(Duration::from_secs(10)))
        .seeds(1..=1)
}

fn failure(test: zabsim::Programs) -> String {
    let run = panic::AssertUnwindSafe(|| test.run());
    let payload = panic::catch_unwind(run).expect_err("the test fails");
    *payload.downcast().expect("a panic message")
}

#[test]
fn an_entry_accepts_only_its_own_cause() {
    assert!(failure(paused_leader(1)).contains("both hold"));
    paused_leader(1).accept(ACCEPTED).run();
    assert!(failure(paused_leader(8).accept(ACCEPTED)).contains("both hold"));
}

#[test]
#[should_panic(expected = "invalid [[accept]] entries: line 1: [[accept]] lacks the key `reason`")]
fn an_entry_needs_a_reason() {
    _ = paused_leader(1).accept("[[accept]]\nproperty = 'program'");
}
