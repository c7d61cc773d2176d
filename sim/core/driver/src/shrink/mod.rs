//! Shrinks the faults of a failed run, for scenario files and Cargo tests. Each changed scenario
//! that the shrinker tries is a *candidate*.
//!
//! The result depends only on the run and the budget, not on the threads or the machine. The search
//! is delta debugging (Zeller and Hildebrandt, "Simplifying and Isolating Failure-Inducing Input",
//! 2002). It removes halves of a list before single elements, and large parts (time, faults,
//! clients) before small ones.
//!
//! # How the search works
//!
//! Each link, disk, client and fault has its own random stream, so removing one of them changes
//! little else in the run. A removal can still change which seeds fail, so each candidate is tried
//! with up to 16 seeds.
//!
//! The search has two kinds of rounds. It starts with *coarse* rounds, which divide a fixed number
//! of runs among the candidates. It continues with *fine* rounds, which try all 16 seeds. It ends
//! when a fine round changes nothing.
//!
//! A failure to recover needs a long continuation, so a candidate that is *suspected* of the same
//! bug is accepted without one. Every few improvements and the result are confirmed. If one of those
//! recovers, the search returns to the last confirmed candidate, and confirms all later ones.

mod aims;
mod failing_run;
mod preemptions;
mod search;
pub mod shorten;
mod simplify;

pub use failing_run::FailingRun;
pub use search::{Found, SEEDS, Search, Trials};
pub use simplify::{Simplification, Simplifications, simplify_faults};

use crate::edit::without_faults;
use crate::subject::Subject;
use std::cell::RefCell;

/// The approximate number of runs that a coarse round divides among one list of candidates.
const COARSE_RUNS: u64 = 64;

/// The number of seeds to try for a candidate that is simpler but not smaller. It is low because
/// missing a simplification costs little.
const SEEDS_FOR_SIMPLER: u64 = 4;

/// The number of seeds to try for a candidate that only rounds a time, which is cosmetic.
const SEEDS_FOR_ROUNDER: u64 = 1;

/// The number of suspected improvements after which the best scenario is confirmed and reported.
const UNCONFIRMED_MAX: u32 = 6;

/// The number of candidates built at a time. Smaller batches leave threads idle more often, and
/// larger ones use more memory.
const BATCH: usize = 8;

/// The point at which shrinking ends.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Goal {
    /// No part can be removed, shortened or simplified.
    Minimal,
    /// No fault can be removed. That takes a small share of the runs.
    FewestFaults,
}

/// The steps that depend on the kind of scenario. The provided methods change only faults.
pub trait Passes<S: Subject> {
    /// Whether `candidate` is valid and differs from `best`.
    fn is_worth_trying(&self, best: &S, candidate: &S) -> bool;

    /// Tries the reductions that precede the rounds.
    fn begin(&self, shrinker: &mut Shrinker<'_, S>);

    /// Returns candidates that list the operations of the best run, instead of generating them.
    fn explicit_candidates(&self, _best: &Found<S>) -> Vec<S> {
        Vec::new()
    }

    /// Removes parts other than faults. See [`Shrinker::remove_chunks`] for `seeds`.
    fn remove_parts(&self, _shrinker: &mut Shrinker<'_, S>, _seeds: fn(usize) -> u64) {}

    /// Returns the simplifications to try.
    fn simplifications(&self, scenario: &S) -> Vec<Simplification<S>> {
        let mut all = Simplifications(Vec::new());
        simplify_faults(scenario, &mut all);
        all.0
    }
}

/// A sequence of candidates, as [`Shrinker::try_candidates`] describes.
type Candidates<'a, S> = dyn Fn(&Found<S>, usize) -> Option<Option<S>> + 'a;

/// The state of a shrink in progress.
pub struct Shrinker<'a, S> {
    /// Executes the candidates and tracks the budget.
    pub search: Search<'a, S>,
    /// The steps for this kind of scenario.
    pub passes: &'a dyn Passes<S>,
    /// The smallest failing scenario so far. It lists its random faults.
    pub best: Found<S>,
    /// Receives the first scenario and each better one, and returns false to stop the search.
    pub on_improved: &'a mut dyn FnMut(&Found<S>) -> bool,
}

impl<S: Subject> Shrinker<'_, S> {
    /// Shrinks the failure of the `original` run, and leaves the result in `self.best`.
    pub fn shrink(&mut self, original: &FailingRun, goal: Goal) {
        self.report();
        self.search.accept_suspects(true);
        self.remove_aims(original);
        self.list_preemptions();
        self.passes.begin(self);
        self.run_rounds(goal);
        if !self.confirm() {
            self.run_rounds(goal);
        }
        self.search.accept_suspects(false);
    }

    fn run_rounds(&mut self, goal: Goal) {
        if goal == Goal::FewestFaults {
            self.cut_fault_period(1);
            self.remove_parts(|_| 1);
            while self.run_round(|shrinker| shrinker.remove_faults(|_| SEEDS_FOR_SIMPLER)) {}
        } else {
            // Runs are expensive while the scenario is large, so the coarse rounds use few seeds. The
            // fine rounds retry the parts that remain.
            while self.run_round(Shrinker::coarse_round) {}
            // A round that changes nothing has tried every candidate.
            while self.run_round(Shrinker::fine_round) {}
        }
        self.remove_branching();
    }

    /// Tries to remove the warm-up and the branch points.
    pub fn remove_branching(&mut self) {
        self.try_one(SEEDS_FOR_SIMPLER, |best| {
            let mut out = best.scenario.clone();
            out.plan_mut().branching = Default::default();
            Some(out)
        });
    }

    /// Runs one round. Returns true if it improved the scenario and runs remain.
    fn run_round(&mut self, round: fn(&mut Self)) -> bool {
        let before = self.best.runs;
        round(self);
        self.best.runs != before && !self.search.is_budget_exhausted()
    }

    /// Tries the large reductions, with few seeds for each candidate.
    fn coarse_round(&mut self) {
        self.cut_fault_period(SEEDS_FOR_SIMPLER);
        self.make_explicit();
        self.remove_parts(|candidates| (COARSE_RUNS / candidates.max(1) as u64).clamp(1, SEEDS));
        self.try_one(SEEDS_FOR_SIMPLER, |best| {
            shorten::halve_all_times(&best.scenario)
        });
    }

    /// Tries every reduction. Candidates that affect 1-minimality get all seeds.
    fn fine_round(&mut self) {
        self.cut_fault_period(SEEDS);
        self.make_explicit();
        self.remove_parts(|_| SEEDS);
        self.shorten_times();
        self.simplify_parts();
    }

    /// Tries to end the period in which faults occur (`safety_us`) just after the violation, or at
    /// half its length.
    fn cut_fault_period(&mut self, seeds: u64) {
        self.try_candidates(seeds, &|best, at| match at {
            0 => Some(shorten::truncate_at(
                &best.scenario,
                ((best.failure.violation.at_ms + 1) * 1_000)
                    .saturating_sub(best.scenario.start_us()),
            )),
            1 => Some(shorten::truncate_at(
                &best.scenario,
                best.scenario.plan().safety_us / 2,
            )),
            _ => None,
        });
    }

    /// Tries to remove the random preemptions, and otherwise to replace them with faults. Any other
    /// change would make the seed choose different ones.
    fn list_preemptions(&mut self) {
        if self.best.failure.preemptions.is_empty() {
            return;
        }
        let listed = |all| preemptions::with_listed(&self.best.scenario, all);
        let (none, all) = (listed(&[]), listed(&self.best.failure.preemptions));
        // Most failures need no preemption, and another seed shows that more cheaply than removing
        // hundreds of them does.
        if !self.accept_first(vec![none], SEEDS_FOR_SIMPLER)
            && self.accept_first(vec![all], SEEDS_FOR_SIMPLER)
        {
            self.remove_late_preemptions();
            // Few of them matter, and the same seed is the most likely to fail again.
            self.remove_chunks(|_| 1, preemptions::count, preemptions::without);
        }
    }

    /// Tries to replace random preemptions with faults, and workloads with the operations that they
    /// issued.
    fn make_explicit(&mut self) {
        self.list_preemptions();
        let explicit = self.passes.explicit_candidates(&self.best);
        if let Some(found) = self.search.first_failing(&explicit, self.best.seed, SEEDS) {
            self.accept(found);
        }
    }

    /// Removes the parts that the failure does not need. `seeds` maps a number of candidates to the
    /// number of seeds for each.
    fn remove_parts(&mut self, seeds: fn(usize) -> u64) {
        self.remove_faults(seeds);
        self.passes.remove_parts(self, seeds);
    }

    /// Like [`Self::remove_chunks`], for the faults.
    pub fn remove_faults(&mut self, seeds: fn(usize) -> u64) {
        self.remove_chunks(seeds, |s| s.plan().faults.len(), without_faults);
    }

    /// Tries to halve all scheduled times, each gap between them and each duration. Then tries to
    /// round them.
    fn shorten_times(&mut self) {
        self.try_one(SEEDS, |best| shorten::halve_all_times(&best.scenario));
        self.try_candidates(SEEDS, &|best, at| {
            let points = shorten::scheduled_times(&best.scenario).len();
            (at < points).then(|| shorten::halve_gap(&best.scenario, at))
        });
        self.try_candidates(SEEDS, &|best, at| {
            let durations = shorten::duration_count(&best.scenario);
            (at < durations).then(|| shorten::halve_duration(&best.scenario, at))
        });
        self.try_candidates(SEEDS_FOR_ROUNDER, &|best, at| {
            let roundings = shorten::rounding_count(&best.scenario);
            (at < roundings).then(|| shorten::round_down(&best.scenario, at))
        });
    }

    /// Tries each simplification of a setting, fault, operation or workload.
    fn simplify_parts(&mut self) {
        // Most simplifications are rejected, so cache the list until the best scenario changes. The
        // cache key is `best.runs`, which differs for each new best scenario.
        let (cache, passes) = (RefCell::new(None::<(u64, Vec<_>)>), self.passes);
        self.try_candidates(SEEDS_FOR_SIMPLER, &|best, at| {
            let mut cache = cache.borrow_mut();
            let (_, simplifications) = match &mut *cache {
                Some(cached) if cached.0 == best.runs => cached,
                outdated => outdated.insert((best.runs, passes.simplifications(&best.scenario))),
            };
            let simplification = simplifications.get(at)?;
            let mut scenario = best.scenario.clone();
            simplification(&mut scenario);
            Some(Some(scenario))
        });
    }

    /// Tries to remove a whole list, then its halves, and so on down to single elements. `length`
    /// returns the list's length, and `without` returns the scenario without a range of the list.
    /// `seeds` maps a number of candidates to the number of seeds for each.
    pub fn remove_chunks(
        &mut self,
        seeds: fn(usize) -> u64,
        length: fn(&S) -> usize,
        without: fn(&S, std::ops::Range<usize>) -> S,
    ) {
        let mut chunk = length(&self.best.scenario);
        while chunk > 0 {
            let candidates = length(&self.best.scenario).div_ceil(chunk);
            self.try_candidates(seeds(candidates), &|best, at| {
                let (first, all) = (at * chunk, length(&best.scenario));
                let last = all.min(first + chunk);
                (first < all).then(|| Some(without(&best.scenario, first..last)))
            });
            chunk = match chunk {
                1 => 0,
                more => more.div_ceil(2),
            };
        }
    }

    /// Tries `candidate(best)` with up to `seeds` seeds, and repeats that after each success. A
    /// candidate *succeeds* if it fails with the original fingerprint.
    pub fn try_one(&mut self, seeds: u64, candidate: fn(&Found<S>) -> Option<S>) {
        self.try_candidates(seeds, &|best, at| (at == 0).then(|| candidate(best)));
    }

    /// Tries `candidate(best, 0)`, `candidate(best, 1)` and so on, each with up to `seeds` seeds.
    /// `None` ends the sequence, and `Some(None)` skips an index. After a success, continues at the
    /// same index with the new best scenario. Returns whether any candidate succeeded.
    pub fn try_candidates(&mut self, seeds: u64, candidate: &Candidates<'_, S>) -> bool {
        let (mut at, mut found_any) = (0, false);
        while !self.search.is_budget_exhausted() {
            let (mut batch, mut indices) = (Vec::new(), Vec::new());
            let mut is_last = false;
            while batch.len() < BATCH && !is_last {
                match candidate(&self.best, at) {
                    None => is_last = true,
                    Some(Some(scenario))
                        if self.passes.is_worth_trying(&self.best.scenario, &scenario) =>
                    {
                        batch.push(scenario);
                        indices.push(at);
                    }
                    Some(_) => {}
                }
                at += usize::from(!is_last);
            }
            match self.search.first_failing(&batch, self.best.seed, seeds) {
                Some(found) => {
                    at = indices[found.index];
                    found_any = true;
                    self.accept(found);
                }
                None if is_last => break,
                None => {}
            }
        }
        found_any
    }

    /// Accepts the first of `candidates` that fails with one of `seeds` seeds. Returns whether there
    /// is one.
    fn accept_first(&mut self, mut candidates: Vec<S>, seeds: u64) -> bool {
        candidates.retain(|candidate| self.passes.is_worth_trying(&self.best.scenario, candidate));
        let found = self
            .search
            .first_failing(&candidates, self.best.seed, seeds);
        found.map(|found| self.accept(found)).is_some()
    }

    /// Accepts `candidate` if it fails with `seed`. It need not be derived from the best scenario.
    pub fn try_unrelated(&mut self, candidate: S, seed: u64) -> bool {
        let found = self.search.first_failing(&[candidate], seed, 1);
        found.map(|found| self.accept(found)).is_some()
    }

    fn accept(&mut self, found: Found<S>) {
        let earlier = std::mem::replace(&mut self.best, found);
        if !self.best.failure.is_suspected {
            self.search.fallback = None;
            return self.report();
        }
        let (_, improvements) = self.search.fallback.get_or_insert((earlier, 0));
        *improvements += 1;
        if *improvements == UNCONFIRMED_MAX && self.confirm() {
            self.search.accept_suspects(true);
        }
    }

    /// Confirms the best scenario if it is only suspected. Returns `false` if it had to be replaced by
    /// the last confirmed one.
    fn confirm(&mut self) -> bool {
        let Some((fallback, _)) = self.search.fallback.take() else {
            return true;
        };
        let confirmed = self.search.confirm(&self.best);
        let is_confirmed = confirmed.is_some();
        self.best = confirmed.unwrap_or(fallback);
        if is_confirmed {
            self.report();
        }
        is_confirmed
    }

    fn report(&mut self) {
        if !(self.on_improved)(&self.best) {
            self.search.stop();
        }
    }
}
