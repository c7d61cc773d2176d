//! Tests of user code that is built on `madsim::time`, `madsim::rand` and `madsim::task`.
#![allow(
    clippy::disallowed_methods,
    reason = "`Instant` reads madsim's clock here"
)]

use madsim::rand::{Rng, thread_rng};
use madsim::task::{spawn, yield_now};
use madsim::time::{Duration, Instant, sleep, timeout};
use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};
use zabsim::Sim;
use zabsim_types::CreateMode;
use zabsim_types::run::Verdict;

/// The task order, delays and writes recorded by one run of [`observe`].
#[derive(Clone, Debug, Default, PartialEq)]
struct Observed {
    /// The order in which tasks that were ready together first ran.
    start_order: Vec<u32>,
    /// The random delay of each task, in `start_order`.
    delays_ms: Vec<u64>,
    /// For each write: the task, the node's name and the time on madsim's clock.
    writes: Vec<(u32, String, Duration)>,
}

/// Lets six tasks write after random delays. Returns what they saw and the trace hash.
fn observe(seed: u64) -> (Observed, String) {
    let observed = Arc::new(Mutex::new(Observed::default()));
    let log = observed.clone();
    let outcome = zabsim::ensemble(3).outcome(seed, |sim| async move {
        let client = sim.connect().await;
        let start = Instant::now();
        let tasks = [0, 1, 2, 3, 4, 5].map(|task| {
            let (client, log) = (client.clone(), log.clone());
            spawn(async move {
                log.lock().unwrap().start_order.push(task);
                let delay_ms = thread_rng().gen_range(1..2_000);
                log.lock().unwrap().delays_ms.push(delay_ms);
                sleep(Duration::from_millis(delay_ms)).await;
                let mode = CreateMode::PersistentSequential;
                let created = client.create("/n-", "", mode).await.unwrap();
                let write = (task, format!("{created:?}"), start.elapsed());
                log.lock().unwrap().writes.push(write);
            })
        });
        for task in tasks {
            task.await.unwrap();
        }
    });
    assert_eq!(outcome.report.verdict, Verdict::Pass);
    let observed = observed.lock().unwrap().clone();
    assert_eq!(observed.writes.len(), 6);
    (observed, outcome.report.trace_hash.to_string())
}

#[test]
fn a_seed_reproduces_time_randomness_and_scheduling() {
    for seed in 1..=4 {
        assert_eq!(observe(seed), observe(seed), "seed {seed}");
    }
}

#[test]
fn randomness_and_scheduling_vary_by_seed() {
    let runs = [1, 2, 3, 4].map(|seed| observe(seed).0);
    let delays: BTreeSet<_> = runs.iter().map(|run| &run.delays_ms).collect();
    let orders: BTreeSet<_> = runs.iter().map(|run| &run.start_order).collect();
    assert_eq!((delays.len(), orders.len()), (4, 4));
}

/// Asserts that madsim's clock and virtual time measure each sleep alike, to about 1 ms.
async fn compare_clocks(sim: Sim) {
    for ms in [1, 7, 333, 20_000] {
        let before = sim.now();
        sleep(Duration::from_millis(ms)).await;
        let late_us = sim.now().since(before).checked_sub(ms * 1_000);
        assert!(matches!(late_us, Some(0..=1_010)), "{ms} ms: {late_us:?}");

        let before = Instant::now();
        sim.sleep(Duration::from_millis(ms)).await;
        let error = before.elapsed().abs_diff(Duration::from_millis(ms));
        assert!(error < Duration::from_micros(1_010), "{ms} ms: {error:?}");
    }
}

#[test]
fn the_clock_follows_virtual_time() {
    zabsim::check(1..=3, compare_clocks);
}

#[test]
fn the_clock_follows_virtual_time_in_a_spawned_task() {
    zabsim::check(1..=3, |sim| async move {
        spawn(compare_clocks(sim)).await.unwrap();
    });
}

#[test]
fn a_timeout_fires_while_the_ensemble_is_down() {
    zabsim::check([1], |sim| async move {
        for server in 1..=3 {
            sim.crash(server).await;
        }
        let leader = timeout(Duration::from_secs(30), sim.leader()).await;
        assert!(leader.is_err());
        sim.heal().await;
        let leader = timeout(Duration::from_secs(30), sim.leader()).await;
        assert!(leader.is_ok());
    });
}

/// Runs `task` in the background of a test, and returns the message of the run's failure.
fn failure_of(task: impl Future<Output = ()> + Send + 'static) -> String {
    let outcome = zabsim::ensemble(1).outcome(1, |sim| async move {
        spawn(task);
        sim.sleep(Duration::from_secs(5)).await;
    });
    outcome.report.violation.expect("the run fails").message
}

#[test]
fn a_panic_in_a_spawned_task_fails_the_run() {
    let message = failure_of(async {
        sleep(Duration::from_secs(1)).await;
        panic!("lost the lease");
    });
    assert!(
        message.contains("a madsim task panicked: lost the lease"),
        "{message}"
    );
}

#[test]
fn a_spawned_task_that_never_waits_fails_the_run() {
    let message = failure_of(async {
        loop {
            yield_now().await;
        }
    });
    assert!(message.contains("a task never waits"), "{message}");
}
