//! Runs a test with many seeds on all CPUs. A search continues after a failure, and reports each
//! distinct failure once.

use super::reporter::{Failure, Reporter};
use std::io::Write;
use std::ops::RangeInclusive;
use std::sync::mpsc::sync_channel;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;
use zabsim_collections::{CompactSort, Lookup};
use zabsim_simulator::internal::RunOutcome;
use zabsim_simulator::internal::wall;
use zabsim_types::fingerprint::Fingerprint;
use zabsim_types::internal::run::Verdict;

/// A prepared run that any worker thread can execute.
pub(super) type Job<'a> = Box<dyn FnOnce() -> RunOutcome + Send + 'a>;

/// The results of the runs that have finished.
#[derive(Default)]
struct SearchResults {
    runs: u64,
    /// For each distinct failure, the number of failed runs and the failure with the lowest seed.
    /// The key is a fingerprint, which is equal for runs that fail in the same way.
    failures: Lookup<Fingerprint, (u64, Failure)>,
}

/// Executes the job that `prepare_job` returns for each seed, until the seeds or the wall-clock
/// `time` run out. Returns the number of runs.
///
/// # Panics
/// If a run fails. The message has one line for each distinct failure, then the first in full.
pub(super) fn search<'a>(
    seeds: RangeInclusive<u64>,
    time: Option<Duration>,
    reporter: &Reporter,
    prepare_job: impl FnMut(u64) -> Job<'a>,
) -> u64 {
    let workers = std::thread::available_parallelism().map_or(1, |cores| cores.get());
    search_on(workers, seeds, time, reporter, prepare_job)
}

/// Like [`search`], on `workers` threads.
fn search_on<'a>(
    workers: usize,
    seeds: RangeInclusive<u64>,
    time: Option<Duration>,
    reporter: &Reporter,
    mut prepare_job: impl FnMut(u64) -> Job<'a>,
) -> u64 {
    let started = wall::now();
    let results = Mutex::new(SearchResults::default());
    std::thread::scope(|scope| {
        // Idle workers pull jobs from a shared channel, so a slow run delays no other.
        let (sender, receiver) = sync_channel::<(u64, Job<'a>)>(0);
        let receiver = std::sync::Arc::new(Mutex::new(receiver));
        for _ in 0..workers {
            let (receiver, results) = (receiver.clone(), &results);
            scope.spawn(move || {
                loop {
                    let next = receiver
                        .lock()
                        .unwrap_or_else(PoisonError::into_inner)
                        .recv();
                    let Ok((seed, job)) = next else { return };
                    // Run the job before locking `results`, or the runs would be serialized.
                    let outcome = job();
                    let mut results = results.lock().unwrap_or_else(PoisonError::into_inner);
                    results.add_run(seed, &outcome, reporter);
                    // Free the programs' activity that the reporter kept for a failed run. Saving a
                    // run already frees it, but a repeat of a known failure may not be saved.
                    reporter.take_activity(seed);
                }
            });
        }
        for (index, seed) in seeds.enumerate() {
            // The first seed always runs, because a test without runs could not fail.
            let is_over = index > 0 && time.is_some_and(|time| started.elapsed() >= time);
            if is_over || sender.send((seed, prepare_job(seed))).is_err() {
                break;
            }
        }
    });
    results
        .into_inner()
        .unwrap_or_else(PoisonError::into_inner)
        .conclude(reporter)
}

impl SearchResults {
    fn add_run(&mut self, seed: u64, outcome: &RunOutcome, reporter: &Reporter) {
        self.runs += 1;
        if outcome.report.verdict == Verdict::Pass {
            reporter.warn_once(outcome);
            return;
        }
        let fingerprint = outcome
            .report
            .fingerprint()
            .unwrap_or_else(|| Fingerprint::from_outside(outcome.report.verdict.word(), ""));
        match self.failures.get_mut(&fingerprint) {
            Some((run_count, first)) => {
                *run_count += 1;
                // Keep the lowest seed, so that the report does not depend on thread scheduling.
                if seed < first.seed {
                    *first = reporter.failure(outcome, seed);
                }
            }
            None => {
                let failure = reporter.failure(outcome, seed);
                // Write to stderr directly. The test harness would hold the output back until the
                // test ends, possibly hours later.
                let _ = writeln!(
                    std::io::stderr(),
                    "zabsim: {}: {}",
                    reporter.name(),
                    failure.line
                );
                self.failures.insert(fingerprint, (1, failure));
            }
        }
    }

    /// Returns the number of runs if all passed, and panics with the failures otherwise.
    fn conclude(self, reporter: &Reporter) -> u64 {
        let mut failures: Vec<(u64, Failure)> =
            self.failures.into_order().map(|(_, entry)| entry).collect();
        failures.compact_sort_by_key(|(_, failure)| failure.seed);
        let Some((_, first)) = failures.first() else {
            reporter.passed(self.runs);
            return self.runs;
        };
        let lines = failures.iter().map(|(run_count, failure)| match run_count {
            1 => failure.line.clone(),
            run_count => format!("{} ({run_count} runs)", failure.line),
        });
        let count = match failures.len() {
            1 => "1 distinct failure".to_string(),
            failures => format!("{failures} distinct failures"),
        };
        panic!(
            "{count} in {} runs:\n{}\n\n{}",
            self.runs,
            lines.collect::<Vec<_>>().join("\n"),
            first.full
        );
    }
}

#[cfg(test)]
mod tests {
    use super::super::{Sim, ensemble};
    use super::*;
    use std::panic::AssertUnwindSafe;
    use std::sync::Condvar;
    use zabsim_simulator::internal::DirectedTest;
    use zabsim_simulator::panics;
    use zabsim_types::CreateMode;

    fn run(seed: u64) -> RunOutcome {
        ensemble(1).run(seed, DirectedTest::by(|sim| test(seed, sim)), false)
    }

    /// A test that fails in one way if `seed` is a multiple of three, and in another way if it is a
    /// multiple of five.
    async fn test(seed: u64, sim: Sim) {
        let client = sim.connect().await;
        let created = client.create("/a", "", CreateMode::Persistent).await;
        created.expect("create succeeds");
        assert!(!seed.is_multiple_of(3), "a multiple of three");
        assert!(!seed.is_multiple_of(5), "one of five");
    }

    fn run_search(seeds: RangeInclusive<u64>) -> Result<(), String> {
        let reporter = Reporter::of_this_test(|_, _| true);
        let prepare_job = |seed| -> Job<'static> { Box::new(move || run(seed)) };
        panics::caught(AssertUnwindSafe(|| {
            search(seeds, None, &reporter, prepare_job)
        }))
        .map(drop)
    }

    #[test]
    fn a_time_limit_that_is_already_over_still_runs_one_seed() {
        let reporter = Reporter::of_this_test(|_, _| true);
        let runs = search(1..=9, Some(Duration::ZERO), &reporter, |seed| {
            Box::new(move || run(seed))
        });
        assert_eq!(runs, 1);
    }

    #[test]
    fn each_distinct_failure_is_reported_once() {
        assert_eq!(run_search(1..=2), Ok(()));
        let message = run_search(1..=10).expect_err("multiples of three and five fail");
        assert!(
            message.contains("2 distinct failures in 10 runs:\nseed 3: the test panicked: "),
            "{message}"
        );
        let lines: Vec<&str> = message.lines().collect();
        assert!(lines[1].ends_with("(3 runs)"), "{message}");
        assert!(
            lines[2].starts_with("seed 5: ") && lines[2].ends_with("(2 runs)"),
            "{message}"
        );
        assert!(message.contains("ZABSIM_SEED=3 cargo test"), "{message}");
    }

    /// Each run waits for the other to start, so they cannot finish one after the other.
    #[test]
    fn runs_are_concurrent() {
        let (begun, changed) = (Mutex::new(0), Condvar::new());
        let reporter = Reporter::of_this_test(|_, _| true);
        search_on(2, 1..=2, None, &reporter, |_| {
            Box::new(|| {
                let mut count = begun.lock().expect("the mutex is not poisoned");
                *count += 1;
                changed.notify_all();
                let timeout = Duration::from_secs(60);
                let waited = changed.wait_timeout_while(count, timeout, |count| *count < 2);
                let (count, _) = waited.expect("the mutex is not poisoned");
                assert_eq!(*count, 2, "the other run has not started");
                drop(count);
                run(1)
            })
        });
    }
}
