//! The output that a user sees although the test harness captures it.

use super::*;
use std::process::Command;
use zabsim::ensemble;

/// Runs an ignored test in a child process. Returns its stdout and stderr.
pub(super) fn output_of(test: &str, variables: &[(&str, &str)]) -> String {
    let mut command = Command::new(std::env::current_exe().unwrap());
    command.args(["--exact", "--ignored", test]);
    let output = command.envs(variables.iter().copied()).output().unwrap();
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    assert_contains(&text, &["running 1 test"]);
    text
}

#[test]
fn a_test_that_tests_nothing_is_undecided() {
    let standard = || ensemble(3).faults("standard", ms(60_000));
    let ends_early = || standard().simulate(1..=2, |_| async { Ok(()) });
    assert_contains(&failure(ends_early), &["undecided: no random fault fired"]);
    // Another seed may have an earlier fault.
    standard().simulate([1], |_| async { Ok(()) });
    let spared = || {
        standard().simulate([1], |sim| async move {
            let _held = sim.connect().await.claim("office");
            sim.after_faults().await;
            Ok(())
        })
    };
    assert_contains(
        &failure(spared),
        &["random faults cannot reach the client that claims \"office\""],
    );
    let without_control = || {
        zabsim::simulate([1], |sim| async move {
            sim.process("app", |client| async move {
                drop(client.claim("migration"));
                std::future::pending().await
            });
            let leader = sim.crash_leader().await;
            assert_ne!(sim.leader().await, leader);
            Ok(())
        })
    };
    assert_contains(
        &failure(without_control),
        &["\"migration\" has no holder at the end"],
    );
    let script = "fault = [{ at = '20s', do = { crash = 'leader' }, label = 'late' }]";
    let idle = || {
        ensemble(3).script(script).simulate([1], |sim| async move {
            sim.partition(&[&[1, 2, 3], &[1, 2, 3]]).await;
            zabsim::model::History::new("unused", zabsim::model::Register(0));
            Ok(())
        })
    };
    assert_contains(
        &failure(idle),
        &[
            "the scripted fault \"late\" never fired",
            "separates nothing",
            "history:unused has no completed call",
        ],
    );
}

#[test]
#[ignore = "runs as a child process"]
fn a_lock() {
    let mistake = match std::env::var_os("IS_FLAWED") {
        Some(_) => Mistake::Orphan,
        None => Mistake::None,
    };
    let setup = ensemble(3).faults("standard", ms(20_000));
    setup.simulate(1..=3, |sim| async move {
        start_workers(&sim, mistake);
        Ok(())
    });
}

#[test]
fn a_test_that_meets_its_faults_does_not_warn() {
    let output = output_of("messages::a_lock", &[]);
    assert!(
        output.contains("1 passed") && !output.contains("zabsim:"),
        "{output}"
    );
}

#[test]
fn a_search_prints_a_command_that_reproduces_its_failure() {
    let flaw = ("IS_FLAWED", "1");
    let output = output_of("messages::a_lock", &[flaw, ("ZABSIM_SEEDS", "1..40")]);
    let (_, seed) = output
        .split_once("reproduce with: ZABSIM_SEED=")
        .expect(&output);
    let seed = ("ZABSIM_SEED", seed.split(' ').next().unwrap());
    assert_contains(
        &output_of("messages::a_lock", &[flaw, seed]),
        &["lost-holder"],
    );
}
