//! Tests that a hint of level `error` fails the run, both on the command line and in the Rust API.
//! A *hint* is a warning about a likely misuse of ZooKeeper.
//!
//! `sim/tests/ensemble/hints.rs` tests the detectors, and `cargo xtask hints` tests campaigns.

use super::client::Client;
use super::{path_str, run, test_command};
use std::time::Duration;
use std::{env, panic, thread};
use zabsim_simulator::spec::{Hint, HintLevel};
use zabsim_tests::zabsim;
use zabsim_types::{Acl, CreateMode, Op};

/// Creates an ephemeral node and sends no pings, so the node expires.
#[test]
#[ignore = "the other tests start it as a program"]
fn register_once() {
    let mut client = Client::connect("s1:2181");
    let created = client.execute(Op::Create {
        path: "/provider".into(),
        data: None,
        mode: CreateMode::Ephemeral,
        with_stat: false,
        acl: Acl::default(),
    });
    created.expect("the node does not exist yet");
    thread::sleep(Duration::from_secs(999));
}

#[test]
fn a_hint_of_level_error_fails_a_run_and_survives_shrinking() {
    let temp = tempfile::tempdir().expect("a temporary directory");
    let saved = temp.path().join("saved");
    let program = format!(
        "[[program]]\nname = 'app'\nrun = {:?}\n",
        test_command("hints::register_once")
    );
    let link = "hints.md#lost-ephemeral";
    let warned = run(temp.path(), &program, &[]);
    assert!(warned.code == 0 && warned.out.contains(link), "{warned:?}");

    let failed = run(
        temp.path(),
        &(program + "hints = 'error'\n"),
        &["--out", path_str(&saved)],
    );
    assert!(failed.code == 1 && failed.out.contains(link), "{failed:?}");
    assert_eq!(zabsim(["replay", path_str(&saved)]).code, 0);
    let shrunk = zabsim(["shrink", path_str(&saved)]);
    assert!(
        shrunk.code == 0 && shrunk.out.contains("lost-ephemeral"),
        "{shrunk:?}"
    );
}

#[test]
fn a_hint_of_level_error_fails_a_rust_test() {
    let run_at = |level| {
        let programs = zabsim::programs()
            .faults("calm", Duration::from_secs(5))
            .start("app", 1, test_command("hints::register_once"));
        programs.hints(Hint::ALL, level).seeds(1..=1).run();
    };
    run_at(HintLevel::Warn);
    let payload = panic::catch_unwind(|| run_at(HintLevel::Error)).expect_err("the test fails");
    let message = payload.downcast_ref::<String>().expect("a panic message");
    assert!(message.contains("lost-ephemeral"), "{message}");
}

/// Watches `/settings` and sends no pings, so the watch ends with its session.
#[test]
#[ignore = "another test starts it as a program"]
fn watch_once() {
    let mut client = Client::connect("s1:2181");
    let (path, watch) = ("/settings".into(), true);
    let read = client.execute(Op::GetData { path, watch });
    read.expect("the node exists");
    thread::sleep(Duration::from_secs(999));
}

#[test]
fn a_lost_watch_on_a_node_of_the_starting_tree_is_reported() {
    let temp = tempfile::tempdir().expect("a temporary directory");
    let tree = temp.path().join("nodes.toml");
    std::fs::write(&tree, "'/settings' = 'blue'").expect("the directory is writable");
    let command = test_command("hints::watch_once");
    let scenario = format!("tree = {tree:?}\n[[program]]\nname = 'app'\nrun = {command:?}\n");
    let ran = run(temp.path(), &scenario, &[]);
    assert!(ran.out.contains("hints.md#lost-watch"), "{ran:?}");

    // Several hosts and runs give one warning.
    let ran = run(temp.path(), &(scenario + "copies = 3"), &["--seeds=1..2"]);
    assert_eq!(ran.err.matches("#lost-watch").count(), 1, "{ran:?}");
}

/// Reconnects five times, and each time leaks the resource that `LEAK` names.
#[test]
#[ignore = "another test starts it as a program"]
#[allow(clippy::disallowed_methods, reason = "a program reads its environment")]
fn reconnect_often() {
    let mut files = Vec::new();
    for requests in [1, 1, 1, 1, 1, 999] {
        match &*env::var("LEAK").expect("the scenario sets LEAK") {
            "threads" => _ = thread::spawn(|| thread::sleep(Duration::from_secs(999))),
            "descriptors" => files.push(std::fs::File::open("/dev/null")),
            _ => {}
        }
        let mut client = Client::connect("s1:2181");
        for _ in 0..requests {
            client.execute(Op::WhoAmI).expect("the session is open");
            thread::sleep(Duration::from_secs(1));
        }
    }
}

#[test]
fn leaked_threads_and_descriptors_are_reported() {
    let temp = tempfile::tempdir().expect("a temporary directory");
    let command = test_command("hints::reconnect_often");
    for leak in ["threads", "descriptors", ""] {
        let program = format!("name = 'app'\nrun = {command:?}\nenvironment.LEAK = '{leak}'");
        let ran = run(temp.path(), &format!("[[program]]\n{program}"), &[]);
        let is_reported = ran.out.contains(&format!("leaks {leak}"));
        assert_eq!((ran.code, is_reported), (0, !leak.is_empty()), "{ran:?}");
    }
}

#[test]
fn the_manual_has_a_section_for_each_hint() {
    let page = include_str!("../../../../docs/reference/hints.md");
    for hint in Hint::ALL
        .iter()
        .chain(&[Hint::Growth, Hint::Burst, Hint::Overload])
    {
        assert!(
            page.contains(&format!("\n## {}\n", hint.name())),
            "{hint:?}"
        );
    }
}
