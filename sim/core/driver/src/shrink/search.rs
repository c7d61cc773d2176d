//! Finds the first candidate that still fails in the same way.
//!
//! Runs are ordered by candidate and then by seed. Other threads may have started later runs, but
//! those do not count against the budget. The result and its cost therefore equal those of a
//! sequential search.

use super::failing_run::FailingRun;
use crate::pool::{Job, in_order};
use std::ops::ControlFlow::{Break, Continue};
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use zabsim_types::fingerprint::Fingerprint;

/// The maximum number of seeds to try for one candidate.
pub const SEEDS: u64 = 16;

/// Executes candidates.
pub trait Trials<S> {
    /// Returns the maximum number of concurrent runs.
    fn threads(&self) -> usize;

    /// Prepares a run, whose result is its failure if that is the `wanted` one.
    fn prepare<'a>(
        &'a self,
        candidate: &'a S,
        seed: u64,
        wanted: &'a Fingerprint,
    ) -> Job<'a, Option<FailingRun>>;

    /// Lets later runs skip the continuation that would confirm `bug`. `None` ends that.
    fn presume(&self, _bug: Option<&str>) {}

    /// Whether the search must stop, for example after a signal or a deadline.
    fn is_over(&self) -> bool;
}

/// A search for one fingerprint within a budget of runs.
pub struct Search<'a, S> {
    trials: &'a dyn Trials<S>,
    wanted: Fingerprint,
    /// The [bug](FailingRun::bug) that a candidate must have, or `None` if the fingerprint suffices.
    bug: Option<Option<String>>,
    /// The last confirmed candidate and the number of improvements since, if the best is only suspected.
    pub(super) fallback: Option<(Found<S>, u32)>,
    /// The first of the [`SEEDS`] consecutive seeds that candidates are tried with.
    first_seed: u64,
    runs_left: u64,
    /// The number of runs used so far.
    pub runs: u64,
    /// Whether the search was stopped before its budget was exhausted.
    pub is_stopped: bool,
}

/// A candidate that fails in the same way.
pub struct Found<S> {
    /// The candidate.
    pub scenario: S,
    /// Its index in the list that was searched.
    pub index: usize,
    /// The seed with which it fails.
    pub seed: u64,
    /// The failure.
    pub failure: FailingRun,
    /// The number of runs that the search had used by then.
    pub runs: u64,
}

impl<'a, S: Clone> Search<'a, S> {
    /// Creates a search for the fingerprint `wanted`, with a budget of `runs` runs.
    pub fn new(trials: &'a dyn Trials<S>, wanted: Fingerprint, first_seed: u64, runs: u64) -> Self {
        Search {
            trials,
            wanted,
            bug: None,
            fallback: None,
            first_seed,
            runs_left: runs,
            runs: 0,
            is_stopped: false,
        }
    }

    /// Makes the search keep the bug of `original`, and not only its fingerprint.
    pub fn keep_bug(&mut self, original: &FailingRun) {
        self.bug = Some(original.bug.clone());
    }

    /// Decides whether a candidate that is only suspected of the kept bug counts as failing.
    pub(super) fn accept_suspects(&self, is_enabled: bool) {
        let bug = self.bug.as_ref().and_then(Option::as_deref);
        self.trials.presume(bug.filter(|_| is_enabled));
    }

    /// Executes a suspected candidate in full, even if the budget is exhausted.
    pub(super) fn confirm(&mut self, suspect: &Found<S>) -> Option<Found<S>> {
        self.accept_suspects(false);
        self.runs_left += 1;
        let found = self.first_failing(std::slice::from_ref(&suspect.scenario), suspect.seed, 1);
        self.runs_left *= u64::from(!self.is_stopped);
        found
    }

    /// Whether no run is left.
    pub fn is_budget_exhausted(&self) -> bool {
        self.runs_left == 0
    }

    /// Ends the search by discarding the remaining budget.
    pub(super) fn stop(&mut self) {
        self.is_stopped |= self.runs_left > 0;
        self.runs_left = 0;
    }

    /// Returns the first candidate that fails in the same way within the budget. Each is tried with
    /// `seed_count` seeds, starting with `known_seed`, which has already reproduced the failure.
    pub fn first_failing(
        &mut self,
        candidates: &[S],
        known_seed: u64,
        seed_count: u64,
    ) -> Option<Found<S>> {
        let mut seeds = vec![known_seed];
        seeds.extend(
            (0..SEEDS)
                .map(|n| self.first_seed.wrapping_add(n))
                .filter(|it| *it != known_seed),
        );
        seeds.truncate(seed_count as usize);
        let place = |job: usize| (job / seeds.len(), seeds[job % seeds.len()]);
        // After a failure, only the earlier runs in flight can still matter.
        let has_failure = &AtomicBool::new(false);
        let mut jobs = (0..(candidates.len() * seeds.len()).min(self.runs_left as usize))
            .take_while(|_| !has_failure.load(Relaxed) && !self.trials.is_over())
            .map(|job| -> Job<'_, _> {
                let (index, seed) = place(job);
                let run = self.trials.prepare(&candidates[index], seed, &self.wanted);
                let kept = self.bug.as_ref();
                let has_bug = move |run: &FailingRun| kept.is_none_or(|bug| *bug == run.bug);
                Box::new(move |worker| {
                    let failure = run(worker).filter(has_bug);
                    failure.inspect(|_| has_failure.store(true, Relaxed))
                })
            });
        let (mut runs, mut failure) = (0, None);
        in_order(self.trials.threads(), &mut jobs, &mut |result| {
            (runs, failure) = (runs + 1, result);
            if failure.is_some() {
                Break(())
            } else {
                Continue(())
            }
        });
        self.runs += runs;
        self.runs_left -= runs;
        if self.trials.is_over() {
            self.stop();
        }
        let failure = failure?;
        let (index, seed) = place(runs as usize - 1);
        Some(Found {
            scenario: candidates[index].clone(),
            index,
            seed,
            failure,
            runs: self.runs,
        })
    }
}
