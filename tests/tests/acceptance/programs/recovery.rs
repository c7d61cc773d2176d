//! Tests that a run fails if its programs stay broken after a fault.
//!
//! `tests/regressions/test_recovery.py` has more variants of each signal.

use super::client::Client;
use super::{run, test_command};
use std::fs::File;
use std::path::Path;
use std::time::Duration;
use std::{env, panic, thread};
use zabsim_simulator::spec::{Action, HintLevel, ProgramFault};
use zabsim_tests::Ran;
use zabsim_types::Op;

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

    let test = test()
        .inferred("lost-holder:job", HintLevel::Off)
        .inferred("stalled-output", HintLevel::Off);
    test.run();
}

/// Reads and writes every second. After a restart, it omits the requests that `OMITS` names.
#[test]
#[ignore = "other tests start it as a program"]
#[allow(clippy::disallowed_methods, reason = "a program reads its environment")]
fn read_and_write() {
    let omitted = match File::create_new("started") {
        Ok(_) => String::new(),
        Err(_) => env::var("OMITS").expect("the scenario sets OMITS"),
    };
    let mut client = Client::connect("s1:2181");
    loop {
        let read = Op::Exists {
            path: "/settings".into(),
            watch: false,
        };
        let write = Op::SetData {
            path: "/".into(),
            data: None,
            version: -1,
        };
        for (name, request) in [("reads", read), ("writes", write)] {
            if name != omitted {
                _ = client.execute(request);
            }
        }
        thread::sleep(Duration::from_secs(1));
    }
}

/// Runs three copies of `read_and_write`, and restarts the second one.
fn restart_one_copy(directory: &Path, omitted: &str) -> Ran {
    let command = test_command("recovery::read_and_write");
    let scenario = format!(
        "servers = 1\n\
         [[program]]\nname = 'app'\nrun = {command:?}\ncopies = 3\n\
         environment.OMITS = '{omitted}'\n\
         [[fault]]\nat = '3s'\nfor = '1s'\ndo = {{ crash = 'app-2', unsynced = 'kept' }}\n"
    );
    run(directory, &scenario, &[])
}

#[test]
fn every_copy_must_resume_every_kind_of_request() {
    let temp = tempfile::tempdir().expect("a temporary directory");
    for (omitted, code) in [("nothing", 0), ("reads", 1), ("writes", 1)] {
        let ran = restart_one_copy(temp.path(), omitted);
        let is_reported = ran.out.contains("stalled-requests") && ran.out.contains("app-2");
        assert!(ran.code == code && (code == 0 || is_reported), "{ran:?}");
    }
}
