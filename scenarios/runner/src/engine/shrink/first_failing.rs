//! Finds the first candidate that still fails in the same way, using a parallel [`Runner`].
//!
//! A *candidate* is a smaller variant of a failing scenario. It fails in the same way if its
//! failure has the same fingerprint.
//!
//! Runs are ordered by candidate and then by seed. The result is the first run with the wanted
//! fingerprint. Other threads may have started later runs, but those do not count against the
//! budget. The result and its cost therefore equal those of a sequential search.

use super::runner::{Attempt, FailingRun, Runner};
use crate::engine::run::fingerprint::Fingerprint;
use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};
use zabsim_format::internal::format::Scenario;

/// The maximum number of seeds to try for one candidate. The search rejects a candidate if none of
/// these seeds reproduces the failure.
pub const SEEDS: u64 = 16;

/// A search for one fingerprint within a budget of runs.
pub(super) struct Search<'a> {
    runner: &'a dyn Runner,
    /// The fingerprint that a candidate must fail with.
    wanted: Fingerprint,
    /// The first of the [`SEEDS`] consecutive seeds that candidates are tried with.
    first_seed: u64,
    runs_left: u64,
    /// The number of runs used so far.
    pub(super) runs: u64,
    /// Whether the search was stopped before its budget was exhausted.
    pub(super) is_stopped: bool,
}

/// A candidate that fails in the same way.
pub(super) struct FailingCandidate {
    /// The candidate's index in the list that was searched.
    pub(super) index: usize,
    /// The seed with which the candidate fails.
    pub(super) seed: u64,
    /// The failure.
    pub(super) failure: FailingRun,
}

/// A job that reproduced the failure. A *job* is one run of one candidate with one seed.
struct FailedJob {
    /// The job's position in the order of runs.
    job: usize,
    failure: FailingRun,
}

impl<'a> Search<'a> {
    /// Creates a search for the fingerprint `wanted`, with a budget of `runs` runs.
    pub(super) fn new(
        runner: &'a dyn Runner,
        wanted: Fingerprint,
        first_seed: u64,
        runs: u64,
    ) -> Search<'a> {
        Search {
            runner,
            wanted,
            first_seed,
            runs_left: runs,
            runs: 0,
            is_stopped: false,
        }
    }

    /// Whether the budget is exhausted.
    pub(super) fn is_budget_exhausted(&self) -> bool {
        self.runs_left == 0
    }

    /// Ends the search by discarding the remaining budget.
    pub(super) fn stop(&mut self) {
        self.is_stopped |= self.runs_left > 0;
        self.runs_left = 0;
    }

    /// Returns `count` seeds. The first is `known_seed`, which has already reproduced the failure.
    fn seeds_to_try(&self, known_seed: u64, count: u64) -> Vec<u64> {
        let all = (0..SEEDS).map(|n| self.first_seed.wrapping_add(n));
        let others = all.filter(|seed| *seed != known_seed);
        std::iter::once(known_seed)
            .chain(others)
            .take(count as usize)
            .collect()
    }

    /// Returns the first candidate that fails in the same way. Returns `None` if no candidate does
    /// so within the budget. Each candidate is tried with `seed_count` seeds. The first is
    /// `known_seed`, which has already reproduced the failure.
    pub(super) fn first_failing(
        &mut self,
        candidates: &[Scenario],
        known_seed: u64,
        seed_count: u64,
    ) -> Option<FailingCandidate> {
        let seeds = self.seeds_to_try(known_seed, seed_count);
        let jobs = (candidates.len() * seeds.len()).min(self.runs_left as usize);
        let next = AtomicUsize::new(0);
        let earliest_failure: Mutex<Option<FailedJob>> = Mutex::new(None);
        let work = |worker: usize| {
            loop {
                let job = next.fetch_add(1, Ordering::Relaxed);
                if job >= jobs
                    || earliest_failed_job(&earliest_failure).is_some_and(|earliest| earliest < job)
                    || self.runner.is_over()
                {
                    return;
                }
                let candidate = &candidates[job / seeds.len()];
                let seed = seeds[job % seeds.len()];
                let attempt = self
                    .runner
                    .attempt(worker, candidate, seed, Some(&self.wanted));
                let Attempt::Shows(failure) = attempt else {
                    continue;
                };
                // Compare and replace under one lock, so that the earlier of two concurrent
                // failures wins.
                let mut earliest_failure =
                    earliest_failure.lock().expect("the lock is not poisoned");
                if earliest_failure
                    .as_ref()
                    .is_none_or(|earliest| job < earliest.job)
                {
                    *earliest_failure = Some(FailedJob {
                        job,
                        failure: *failure,
                    });
                }
            }
        };
        std::thread::scope(|scope| {
            let work = &work;
            for worker in 1..self.runner.count().min(jobs) {
                scope.spawn(move || work(worker));
            }
            work(0);
        });
        let earliest_failure = earliest_failure
            .into_inner()
            .expect("the lock is not poisoned");
        let runs = earliest_failure
            .as_ref()
            .map_or(jobs, |earliest| earliest.job + 1) as u64;
        self.runs += runs;
        self.runs_left -= runs;
        if self.runner.is_over() {
            self.stop();
        }
        earliest_failure.map(|FailedJob { job, failure }| FailingCandidate {
            index: job / seeds.len(),
            seed: seeds[job % seeds.len()],
            failure,
        })
    }
}

/// Returns the position of the earliest job that has reproduced the failure so far.
fn earliest_failed_job(earliest_failure: &Mutex<Option<FailedJob>>) -> Option<usize> {
    let earliest_failure = earliest_failure.lock().expect("the lock is not poisoned");
    earliest_failure.as_ref().map(|earliest| earliest.job)
}
