//! Tests that a Rust test can accept one cause of a failure, and the bounds of `[[accept]]`.
//!
//! `tests/regressions/test_causes.py` tests each kind of property through the command.

use super::cluster::{fault, shell};
use super::run;
use std::panic;
use std::time::Duration;
use zabsim_simulator::spec::{Action, ProgramFault};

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
fn an_entry_accepts_an_overlap_only_up_to_its_bound() {
    let temp = tempfile::tempdir().expect("a temporary directory");
    // The claims overlap for one second.
    let script = "test {name} = app-1 || sleep 2; echo leads; sleep 3; echo resigns";
    let keys = "copies = 2\nclaims = { what = 'leader', from = '^leads', until = '^resigns' }";
    let app = shell("app", keys, script);
    for (bound, code) in [("500ms", 1), ("5s", 0)] {
        let entry = format!("property = 'one-holder'\nat_most = '{bound}'\nreason = 'Fenced.'");
        let scenario = format!("servers = 0\n{app}[[accept]]\n{entry}");
        let ran = run(temp.path(), &scenario, &[]);
        assert_eq!(ran.code, code, "{ran:?}");
    }
}

#[test]
fn an_entry_accepts_a_lost_item_only_if_its_event_follows_in_time() {
    let temp = tempfile::tempdir().expect("a temporary directory");
    let script = "test -e once || { : >once; sync; echo put a; echo did a; echo put b; }; sleep 99";
    let keys = "expect = [{ submitted = 'put (?<item>.+)', processed = 'did (?<item>.+)' }]";
    let app = shell("app", keys, script);
    for (unsynced, bound, code, message) in [
        ("lost", "5s", 0, "every violation is accepted"),
        ("lost", "500ms", 1, "only losses of 0.500s are accepted"),
        ("kept", "5s", 1, "no accepted cause followed it"),
    ] {
        let action = format!("crash = 'app', unsynced = '{unsynced}'");
        let crash = fault("2s", &action, Some("1s"));
        let scenario = format!(
            "servers = 0\n{app}{crash}[[accept]]\nproperty = 'items:app'\n\
             explained_by = ['app lost power']\nat_most = '{bound}'\nreason = 'No fsync.'"
        );
        let ran = run(temp.path(), &scenario, &[]);
        assert!(ran.code == code && ran.out.contains(message), "{ran:?}");
    }
}

#[test]
#[should_panic(expected = "invalid [[accept]] entries: line 1: [[accept]] lacks the key `reason`")]
fn an_entry_needs_a_reason() {
    _ = paused_leader(1).accept("[[accept]]\nproperty = 'program'");
}
