//! Tests that a Rust test fails if its programs stay broken after a fault.
//!
//! `tests/regressions/test_recovery.py` tests each signal through the command.

use std::panic;
use std::time::Duration;
use zabsim::plan::{Action, HintLevel, ProgramFault};

/// Holds a claim for one second in two, until a gap in its clock shows that it was paused.
const GIVES_UP: &str = "while before=$(date +%s); echo begin; sleep 1; echo end; sleep 1; \
                        test $(date +%s) -lt $((before + 5)); do :; done; sleep 9999";

#[test]
fn a_claim_that_never_finds_a_holder_again_fails_unless_that_is_turned_off() {
    let test = || {
        let pause = Action::Program {
            programs: vec!["app".into()],
            fault: ProgramFault::Pause,
        };
        zabsim::programs()
            .without_zookeeper()
            .faults("calm", Duration::from_secs(20))
            .start("app", 1, ["sh", "-c", GIVES_UP])
            .claims("job", "^begin", "^end")
            .fault(Duration::from_secs(3), pause, Some(Duration::from_secs(9)))
            .seeds(1..=1)
    };
    let payload = panic::catch_unwind(|| test().run()).expect_err("the test fails");
    let message = payload.downcast_ref::<String>().expect("a panic message");
    assert!(message.contains("lost-holder:job"), "{message}");

    let test = test().inferred("lost-holder:job", HintLevel::Off);
    test.run();
}
