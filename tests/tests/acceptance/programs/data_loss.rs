//! Tests that servers that lose all their data form a new ensemble, as real servers do.

use super::client::Client;
use super::protocol::{create, program};
use super::run;
use std::thread;
use std::time::Duration;
use zabsim_tests::Ran;
use zabsim_types::{Acl, Op};

/// The text with which the output reports a new ensemble.
const NEW_ENSEMBLE: &str = "the servers form a new, empty ensemble";

/// Returns a `[[fault]]` table that wipes the disks of `servers`, which is a TOML value.
fn wipe(at: &str, servers: &str) -> String {
    format!("[[fault]]\nat = '{at}'\ndo = {{ wipe = {servers} }}\nfor = '1s'\n")
}

/// Runs `scenario` with data loss allowed.
fn run_with_loss(scenario: &str, arguments: &[&str]) -> Ran {
    let temp = tempfile::tempdir().expect("a temporary directory");
    let scenario = format!("{scenario}[expect]\ndata_loss = true\n");
    run(temp.path(), &scenario, arguments)
}

#[test]
fn a_program_finds_an_empty_ensemble_after_all_disks_are_wiped() {
    for servers in [1, 3, 5] {
        let program = program("data_loss::creates_twice", 1, "");
        let scenario = format!("servers = {servers}\n{program}{}", wipe("2s", "'all'"));
        let ran = run_with_loss(&scenario, &["--json"]);
        assert!(
            ran.code == 0 && ran.out.contains("prints: done"),
            "{servers}: {ran:?}"
        );
    }
}

/// Creates `/a` twice, 7 s apart. The second create succeeds only if the first node was lost.
#[test]
#[ignore = "a program that another test starts"]
fn creates_twice() {
    for _ in 0..2 {
        let mut client = Client::connect("s1:2181");
        client
            .execute(create("/a", b"", Acl::OPEN))
            .expect("the node is created");
        client
            .execute(Op::CloseSession)
            .expect("the session closes");
        thread::sleep(Duration::from_secs(7));
    }
    println!("done");
}

#[test]
fn workloads_continue_on_the_new_ensemble() {
    let together = wipe("3s", "'all'");
    let in_two_steps = wipe("2s", "['s1', 's2']") + &wipe("4s", "'s3'");
    let twice = wipe("2s", "'all'") + &wipe("6s", "'all'");
    for (servers, faults) in [
        (1, &together),
        (5, &together),
        (3, &in_two_steps),
        (3, &twice),
    ] {
        let scenario =
            format!("servers = {servers}\nclients = 3\n[[workload]]\nkind = 'mixed'\n{faults}");
        for seed in ["1", "2", "3"] {
            let ran = run_with_loss(&scenario, &["--json", "--seed", seed]);
            assert!(
                ran.code == 0 && ran.out.contains(NEW_ENSEMBLE),
                "{scenario}{ran:?}"
            );
        }
    }
}

#[test]
fn no_new_ensemble_is_formed_while_one_server_has_its_data() {
    let ran = run_with_loss(&wipe("2s", "['s1', 's2']"), &["--json"]);
    assert!(ran.code == 3 && !ran.out.contains(NEW_ENSEMBLE), "{ran:?}");
}

#[test]
fn both_the_lost_and_the_new_ensemble_are_checked() {
    for at in ["1s", "8s"] {
        let scenario = format!(
            "clients = 1\n{}\
             [[op]]\nclient = 1\nat = '{at}'\ndo = {{ set = '/', data = 'x', version = 7 }}\n",
            wipe("2s", "'all'")
        );
        let scenario = format!("session_timeout = '2s'\n{scenario}");
        assert_eq!(run_with_loss(&scenario, &[]).code, 0);
        let ran = run_with_loss(&scenario, &["--json", "--bug", "version-not-checked"]);
        assert!(
            ran.code == 1 && ran.out.contains(NEW_ENSEMBLE),
            "{at}: {ran:?}"
        );
    }
}
