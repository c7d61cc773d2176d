//! Random faults find mistakes in processes, and the printed script reproduces them.

use super::*;
use zabsim::Setup;

fn standard() -> Setup {
    zabsim::ensemble(3).faults("standard", ms(60_000))
}

fn lock_test(setup: Setup, mistake: Mistake) {
    setup.simulate(1..=15, |sim| async move {
        start_workers(&sim, mistake);
        sim.after_faults().await;
        Ok(())
    });
}

/// Checks that `mistake` violates `check`, and that at most `faults_max` faults reproduce it.
/// Returns the message.
fn assert_found(mistake: Mistake, check: &str, faults_max: usize) -> String {
    let message = failure(|| lock_test(standard(), mistake));
    let (_, script) = message.split_once(".script(r#\"").expect(&message);
    let (script, _) = script.split_once("\"#)").unwrap();
    assert!(script.matches("do = ").count() <= faults_max, "{message}");
    let again = failure(|| lock_test(standard().script(script), mistake));
    assert_contains(&again, &[check]);
    assert_contains(&message, &[check]);
    message
}

#[test]
fn a_correct_lock_passes() {
    lock_test(standard(), Mistake::None);
    lock_test(standard().faults("swarm", ms(20_000)), Mistake::None);
}

#[test]
fn a_holder_that_ignores_its_connection_is_found() {
    let message = assert_found(Mistake::IgnoresLoss, "one-holder", 1);
    let (_, events) = message.split_once("events that led to it:").unwrap();
    assert_contains(events, &["worker-1 claims", "worker-2 claims"]);
    let (_, code) = events.split_once("in your code:").unwrap();
    assert_contains(
        code,
        &[
            "worker-1 makes a claim in processes::",
            "worker-2 makes a claim in",
        ],
    );
    assert!(!code.contains("sim/core"), "{code}");
}

#[test]
fn an_orphaned_node_is_found() {
    let message = assert_found(Mistake::Orphan, "lost-holder", 3);
    assert_contains(
        &message,
        &["has retried \"create /lock\"", "/lock still exists"],
    );
}

/// The workers stay alive, but stop claiming the lock with or without faults.
#[test]
fn a_claim_whose_work_is_done_needs_no_holder() {
    standard().simulate(1..=5, |sim| async move {
        sim.process("worker", |client| async move {
            drop(client.claim("setup"));
            loop {
                client.exists("/").await?;
                client.sleep(ms(1_000)).await;
            }
        });
        Ok(())
    });
}

#[test]
fn a_seed_gives_the_same_run_and_each_kind_of_fault_reaches_the_processes() {
    let run = |seed| {
        let outcome = standard().outcome(seed, |sim| async move {
            start_workers(&sim, Mistake::None);
        });
        outcome.report
    };
    let reports = Vec::from_iter((1..=30).map(run));
    assert_eq!(run(1).trace_hash, reports[0].trace_hash);
    let faults = reports.iter().flat_map(|report| &report.faults);
    let of_workers = faults.filter(|fault| fault.what.contains("worker"));
    let kinds = std::collections::BTreeSet::from_iter(of_workers.map(|fault| fault.kind.as_str()));
    for kind in ["crash", "pause", "partition", "one-way", "client-move"] {
        assert!(
            kinds.iter().any(|found| found.contains(kind)),
            "{kind}: {kinds:?}"
        );
    }
}
