//! Shrinks a failing run to a minimal scenario that fails in the same way.
//!
//! The shrinker turns the run's faults and preemptions into a list, and its workloads into explicit
//! operations. It then removes the time, faults, clients, operations and servers that the failure
//! does not need, and shortens and simplifies the rest. Each changed scenario that it tries is a
//! *candidate*. A candidate fails in the same way if one of 16 seeds produces the same
//! [`Fingerprint`], which identifies a failure independently of the seed.
//!
//! If the budget suffices, the result is **1-minimal**: after removing any one fault, client,
//! server or explicit operation, or halving any duration or gap between events, none of the 16
//! seeds produces the fingerprint.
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
//! - A [`Runner`] executes the runs, in threads if every run is known to terminate, and otherwise
//!   in worker processes. A run that hangs or aborts counts only if that is the failure being
//!   shrunk. Such a run reports no failure time and no history. Its workloads therefore cannot be
//!   converted to explicit operations, and can only be removed entirely.
//! - If the runner has checkpoints, a scenario with real processes first gets a warm-up or a branch
//!   point, so that its runs share a beginning (see `branching.rs`). The seeds then differ only
//!   after that beginning, and 1-minimality holds only for such runs. The last candidate tries to
//!   remove the warm-up or branch point again.
//! - User programs stay because they are under test, but their number of copies is reduced.
//! - Permission to lose data (`data_loss`) is removed first, because with that permission a few
//!   wiped disks can imitate any bug. A setting only moves toward its default or decreases. The
//!   tick is never shortened, because the checks' time limits are expressed in ticks, and even a
//!   correct ensemble fails with a tiny tick.
//! - Every change makes the scenario smaller, earlier or simpler in a well-founded order, so the
//!   search terminates.
//! - A fault that waited for a removed fault inherits the removed fault's trigger. A fault that
//!   waits for the 200th reply needs 200 operations, so the count in its trigger is reduced as
//!   operations are removed.
//! - Explicit operations come from the history of the last run. They do not capture everything that
//!   a recipe does, so if a recipe check fails, the workload may stay and be reduced instead.

mod aims;
mod branching;
mod comments;
mod expectations;
mod explicit;
mod first_failing;
pub(crate) mod output_file;
mod preemptions;
mod runner;
mod shorten;
mod simplify;
#[cfg(test)]
mod tests;

pub use crate::engine::header::{CAUSE_REMARK, SITUATION_REMARK, remark, remarks};
pub use comments::comment;
pub use comments::{header_fingerprint, name, sizes, text};
pub use first_failing::SEEDS;
pub use output_file::Kept;
pub use output_file::{is_final, is_minimal};
pub use runner::{Attempt, FailingRun, Runner, Threads, attempt};

use crate::engine::run::fingerprint::Fingerprint;
use crate::engine::verify::Situation;
use first_failing::{FailingCandidate, Search};
use simplify::Simplification;
use std::cell::RefCell;
use zabsim_format::internal::edit::remove;
use zabsim_format::internal::format::Scenario;
use zabsim_types::HistoryEvent;
use zabsim_types::internal::run::Violation;
use zabsim_types::timeline::Preemption;

/// The default maximum number of runs. A failure of the standard scenario needs a few hundred.
pub const BUDGET: u64 = 5_000;

/// The approximate number of runs that a coarse round divides among one list of candidates.
const COARSE_RUNS: u64 = 64;

/// The number of seeds to try for a candidate that is simpler but not smaller. It is low because
/// missing a simplification costs little.
const SEEDS_FOR_SIMPLER: u64 = 4;

/// The number of seeds to try for a candidate that only rounds a time, which is cosmetic.
const SEEDS_FOR_ROUNDER: u64 = 1;

/// The number of candidates built at a time. Smaller batches leave threads idle more often, and
/// larger ones use more memory.
const BATCH: usize = 8;

/// The failing run to shrink, and the resources for the search.
#[derive(Clone, Copy)]
pub struct Request<'a> {
    /// The scenario that failed.
    pub scenario: &'a Scenario,
    /// The scenario's name or path as the user gave it.
    pub named: &'a str,
    /// The seed with which the scenario failed.
    pub seed: u64,
    /// The maximum number of runs.
    pub budget: u64,
    /// Executes the runs. Its parallelism does not affect the result.
    pub runner: &'a dyn Runner,
}

/// The smallest failing scenario found so far.
#[derive(Clone, Debug)]
pub struct Shrunk {
    /// The shrunk scenario. It includes its seed, so it reproduces the failure by itself.
    pub scenario: Scenario,
    /// The seed with which the shrunk scenario fails.
    pub seed: u64,
    /// The fingerprint shared by the original failure and the shrunk one.
    pub fingerprint: Fingerprint,
    /// The violation in the shrunk scenario's run.
    pub violation: Violation,
    /// The conditions under which that run failed.
    pub situation: Situation,
    /// The run that shrinking started from.
    pub origin: Origin,
    /// The number of runs used so far.
    pub runs: u64,
    /// Whether the search has finished, and why.
    pub state: State,
}

impl Shrunk {
    /// Verifies that the scenario also fails without a checkpoint, as `zabsim run` executes it.
    pub fn verify_without_checkpoint(&self, runner: &dyn Runner) -> Result<(), String> {
        let is_cold = !runner.has_checkpoints() || self.scenario.plan.branching.is_empty();
        if is_cold || !self.scenario.has_processes() || runner.is_over() {
            return Ok(());
        }
        match runner.attempt_without_checkpoint(&self.scenario, self.seed, &self.fingerprint) {
            Attempt::Shows(_) | Attempt::NoRun => Ok(()),
            Attempt::Otherwise(_) => Err("the shrunk scenario fails only from a checkpoint\n\
                 hint: shrink it again with --cold --force, and report this bug in zabsim"
                .to_string()),
        }
    }

    /// Verifies that the scenario violates `check`, which the original run violated.
    ///
    /// [`shrink`] reduces whichever failure its first run shows. That failure can differ from the
    /// original one, for example if the run exceeds a time limit or starts other executables.
    pub fn verify_check(&self, check: &str) -> Result<(), String> {
        if self.fingerprint.check == check {
            return Ok(());
        }
        Err(format!(
            "the run now violates {} instead of {check}: {}\n\
             hint: shrink it in the directory and with the PATH of the original run",
            self.fingerprint.check,
            zabsim_reports::internal::in_words(&self.violation)
        ))
    }
}

/// The progress of a search.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum State {
    /// The search is in progress or was interrupted.
    UnderWay,
    /// The budget of runs is exhausted.
    Spent,
    /// The scenario is 1-minimal.
    Minimal,
}

/// The failing run that a shrunk scenario was derived from.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Origin {
    /// The original scenario's name or path as the user gave it.
    pub named: String,
    /// The original seed.
    pub seed: u64,
    /// The original size, as described by [`sizes`].
    pub size: String,
}

/// Why a run cannot be shrunk.
#[derive(Clone, Debug, thiserror::Error)]
pub enum NotShrunk {
    /// No check failed. The text, if any, names the expectations that the run did not exercise.
    #[error("{}, so there is nothing to shrink\n\
        hint: find a seed that violates a check with `zabsim run --seeds` or `zabsim campaign`", describe_pass(.0.as_deref()))]
    Passes(Option<String>),
    /// The initial run could not be executed or was interrupted.
    #[error("the initial run could not be executed or was interrupted")]
    NoRun,
    /// The scenario no longer fails once its random faults are listed explicitly. This indicates a
    /// bug in zabsim.
    #[error(
        "the run no longer fails when its random faults are listed explicitly\n\
         hint: this is a bug in zabsim; please report it"
    )]
    NotAsDrawn,
}

/// Describes a run without a violation. `unmet` names the expectations that it did not exercise, if
/// there are any.
fn describe_pass(unmet: Option<&str>) -> String {
    match unmet {
        None => "the run passes".to_string(),
        Some(unmet) => format!("the run fails only because something did not happen ({unmet})"),
    }
}

/// Shrinks a failing run. Calls `on_improved` with the initial scenario and with each improvement,
/// and stops early if that callback returns false.
pub fn shrink(
    request: &Request<'_>,
    on_improved: &mut dyn FnMut(&Shrunk) -> bool,
) -> Result<Shrunk, NotShrunk> {
    let (runner, seed) = (request.runner, request.seed);
    let original = match runner.attempt(0, request.scenario, seed, None) {
        Attempt::Shows(failure) => failure,
        Attempt::Otherwise(unmet) => return Err(NotShrunk::Passes(unmet)),
        Attempt::NoRun => return Err(NotShrunk::NoRun),
    };
    let fingerprint = original.fingerprint.clone();
    let mut search = Search::new(runner, fingerprint.clone(), seed, request.budget.max(1));
    let generated = expectations::keep_relevant(&request.scenario.generate(seed), &fingerprint);
    // A run that hung reports no aimed faults, so the last candidate leaves them to the seed.
    let aims = original.aims.iter().map(|(_, aim)| aim);
    let listed = (generated.aims_faults()).then(|| generated.with_listed_aims(aims));
    let mut candidates = Vec::from_iter(listed.into_iter().chain([generated]));
    let found = search.first_failing(&candidates, seed, 1);
    let FailingCandidate {
        index,
        failure,
        seed,
    } = found.ok_or(NotShrunk::NotAsDrawn)?;
    let generated = candidates.swap_remove(index);
    let origin = Origin {
        named: request.named.into(),
        seed: request.seed,
        size: sizes(&generated),
    };
    let shrunk = Shrunk {
        violation: failure.violation,
        situation: failure.situation,
        scenario: Scenario {
            seed: Some(seed),
            ..generated
        },
        seed,
        fingerprint,
        origin,
        runs: search.runs,
        state: State::UnderWay,
    };
    if !on_improved(&shrunk) {
        search.stop();
    }
    let mut work = Shrinker {
        search,
        best: shrunk,
        history: failure.history,
        preemptions: failure.preemptions,
        on_improved,
    };
    work.remove_aims(&original);
    work.shrink(runner.has_checkpoints());
    Ok(work.best)
}

/// Returns the scenario without permission to lose data.
fn without_data_loss(scenario: &Scenario) -> Scenario {
    let mut out = scenario.clone();
    out.plan.data_loss_allowed = false;
    out
}

/// Returns the first candidate that fails with `seed` and the fingerprint `target`.
pub fn first_failing<'a>(
    candidates: &'a [Scenario],
    seed: u64,
    target: &Fingerprint,
    runner: &dyn Runner,
) -> Option<&'a Scenario> {
    let runs = candidates.len() as u64;
    let mut search = Search::new(runner, target.clone(), seed, runs);
    let found = search.first_failing(candidates, seed, 1)?;
    Some(&candidates[found.index])
}

/// The state of a shrink in progress.
struct Shrinker<'a> {
    /// Executes the candidates and tracks the budget.
    search: Search<'a>,
    /// The smallest failing scenario so far.
    best: Shrunk,
    /// The client history of the best scenario's run.
    history: Vec<HistoryEvent>,
    /// The random preemptions of the best scenario's run, each with the name of its host.
    preemptions: Vec<(String, Preemption)>,
    /// Receives each new best scenario, and returns false to stop the search.
    on_improved: &'a mut dyn FnMut(&Shrunk) -> bool,
}

impl Shrinker<'_> {
    /// Runs the whole search, and leaves the result in `self.best`. `has_checkpoints` specifies
    /// whether runs are cheaper if they share their beginning.
    fn shrink(&mut self, has_checkpoints: bool) {
        self.list_preemptions();
        if has_checkpoints {
            self.try_one(SEEDS, |best| {
                branching::with_warm_up(&best.scenario, best.seed)
            });
            self.try_one(1, |best| {
                branching::with_branch_point(&best.scenario, best.seed)
            });
        }
        // A run with programs is expensive, and the known seed is the most likely to fail again.
        if !self.best.scenario.programs.is_empty() && expectations::count(&self.best.scenario) == 0
        {
            self.remove_chunks(|_| 1, |s| s.plan.faults.len(), remove::without_faults);
        }
        // Remove irrelevant expectations first, so that the search cannot drift to a scenario that
        // misses a different expectation in a similar way.
        self.remove_chunks(|_| 1, expectations::count, expectations::without);
        // If data loss is allowed, a few wiped disks can imitate any bug. Most failures do not need
        // that permission, so try to remove it before the search can exploit it.
        self.try_one(SEEDS, |best| Some(without_data_loss(&best.scenario)));
        // Runs are expensive while the scenario is large, so the coarse rounds use few seeds. The
        // fine rounds retry the parts that remain.
        while self.run_round(Shrinker::coarse_round) {}
        // A round that changes nothing has tried every candidate.
        while self.run_round(Shrinker::fine_round) {}
        self.try_one(SEEDS_FOR_SIMPLER, |best| {
            Some(branching::without_branching(&best.scenario))
        });
        self.best.state = match (self.search.is_stopped, self.search.is_budget_exhausted()) {
            (true, _) => State::UnderWay,
            (false, true) => State::Spent,
            (false, false) => State::Minimal,
        };
        self.best.runs = self.search.runs;
    }

    /// Runs one round. Returns true if it improved the scenario and runs remain.
    fn run_round(&mut self, round: fn(&mut Self)) -> bool {
        let before = self.best.scenario.clone();
        round(self);
        self.best.scenario != before && !self.search.is_budget_exhausted()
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
        self.try_candidates(seeds, |best, at| match at {
            0 => Some(shorten::truncate_at(
                &best.scenario,
                ((best.violation.at_ms + 1) * 1_000)
                    .saturating_sub(best.scenario.clients_start_us()),
            )),
            1 => Some(shorten::truncate_at(
                &best.scenario,
                best.scenario.plan.safety_us / 2,
            )),
            _ => None,
        });
    }

    /// Tries to remove the random preemptions, and otherwise to replace them with faults. Any other
    /// change would make the seed choose different ones.
    fn list_preemptions(&mut self) {
        if self.preemptions.is_empty() {
            return;
        }
        let listed = |all| preemptions::with_listed(&self.best.scenario, all);
        let (none, all) = (listed(&[]), listed(&self.preemptions));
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
        let mut explicit_scenarios =
            explicit::explicit_candidates(&self.best.scenario, &self.history);
        if let Some(found) = self
            .search
            .first_failing(&explicit_scenarios, self.best.seed, SEEDS)
        {
            self.accept(explicit_scenarios.swap_remove(found.index), found);
        }
    }

    /// Removes the parts that the failure does not need. `seeds` maps a number of candidates to the
    /// number of seeds for each.
    fn remove_parts(&mut self, seeds: fn(usize) -> u64) {
        self.remove_chunks(seeds, |s| s.plan.faults.len(), remove::without_faults);
        self.remove_chunks(seeds, |s| s.plan.clients as usize, remove::without_clients);
        self.try_candidates(seeds(1), |best, at| {
            remove::with_fewer_copies(&best.scenario, at)
        });
        self.try_candidates(seeds(1), |best, at| {
            let workloads = best.scenario.workloads.len();
            (at < workloads).then(|| Some(remove::without_workload(&best.scenario, at)))
        });
        self.try_candidates(seeds(1), |best, at| {
            let sizes = remove::fewer_servers(&best.scenario.plan);
            let size = *sizes.get(at)?;
            Some(Some(remove::with_servers(&best.scenario, size)))
        });
        self.try_one(seeds(1), |best| remove::with_fewer_joiners(&best.scenario));
        self.remove_chunks(seeds, |s| s.plan.ops.len(), remove::without_ops);
        self.remove_chunks(seeds, |s| s.holds.len(), remove::without_holds);
        // A fault that waits for the nth event needs n operations, so reduce n as they are removed.
        self.remove_chunks(seeds, |s| s.plan.ops.len(), remove::without_ops_and_events);
        self.try_candidates(seeds(1), |best, at| {
            remove::with_client_reassigned(&best.scenario, at).map(Some)
        });
    }

    /// Tries to halve all scheduled times, each gap between them and each duration. Then tries to
    /// round them.
    fn shorten_times(&mut self) {
        self.try_one(SEEDS, |best| shorten::halve_all_times(&best.scenario));
        self.try_candidates(SEEDS, |best, at| {
            let points = shorten::scheduled_times(&best.scenario).len();
            (at < points).then(|| shorten::halve_gap(&best.scenario, at))
        });
        self.try_candidates(SEEDS, |best, at| {
            let durations = shorten::duration_count(&best.scenario);
            (at < durations).then(|| shorten::halve_duration(&best.scenario, at))
        });
        self.try_candidates(SEEDS_FOR_ROUNDER, |best, at| {
            let roundings = shorten::rounding_count(&best.scenario);
            (at < roundings).then(|| shorten::round_down(&best.scenario, at))
        });
    }

    /// Tries each simplification of a setting, fault, operation or workload.
    fn simplify_parts(&mut self) {
        // Most simplifications are rejected, so cache the list until the best scenario changes. The
        // cache key is `best.runs`, which differs for each new best scenario.
        let cache: RefCell<Option<(u64, Vec<Simplification>)>> = RefCell::new(None);
        self.try_candidates(SEEDS_FOR_SIMPLER, |best, at| {
            let mut cache = cache.borrow_mut();
            let (_, simplifications) = match &mut *cache {
                Some(cached) if cached.0 == best.runs => cached,
                outdated => outdated.insert((best.runs, simplify::simplifications(&best.scenario))),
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
    fn remove_chunks(
        &mut self,
        seeds: fn(usize) -> u64,
        length: fn(&Scenario) -> usize,
        without: fn(&Scenario, std::ops::Range<usize>) -> Scenario,
    ) {
        let mut chunk = length(&self.best.scenario);
        while chunk > 0 {
            let candidates = length(&self.best.scenario).div_ceil(chunk);
            self.try_candidates(seeds(candidates), |best, at| {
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
    fn try_one(&mut self, seeds: u64, candidate: impl Fn(&Shrunk) -> Option<Scenario>) {
        self.try_candidates(seeds, |best, at| (at == 0).then(|| candidate(best)));
    }

    /// Tries `candidate(best, 0)`, `candidate(best, 1)` and so on, each with up to `seeds` seeds.
    /// `None` ends the sequence, and `Some(None)` skips an index. After a success, continues at the
    /// same index with the new best scenario. Returns whether any candidate succeeded.
    fn try_candidates(
        &mut self,
        seeds: u64,
        candidate: impl Fn(&Shrunk, usize) -> Option<Option<Scenario>>,
    ) -> bool {
        let (mut at, mut found_any) = (0, false);
        while !self.search.is_budget_exhausted() {
            let (mut batch, mut indices) = (Vec::new(), Vec::new());
            let mut is_last = false;
            while batch.len() < BATCH && !is_last {
                match candidate(&self.best, at) {
                    None => is_last = true,
                    Some(Some(scenario)) if self.is_worth_trying(&scenario) => {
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
                    self.accept(batch.swap_remove(found.index), found);
                }
                None if is_last => break,
                None => {}
            }
        }
        found_any
    }

    /// Accepts the first of `candidates` that fails with one of `seeds` seeds. Returns whether there
    /// is one.
    fn accept_first(&mut self, mut candidates: Vec<Scenario>, seeds: u64) -> bool {
        candidates.retain(|candidate| self.is_worth_trying(candidate));
        let found = self
            .search
            .first_failing(&candidates, self.best.seed, seeds);
        found
            .map(|found| self.accept(candidates.swap_remove(found.index), found))
            .is_some()
    }

    /// Whether the candidate is valid and differs from the best scenario.
    fn is_worth_trying(&self, candidate: &Scenario) -> bool {
        let (new, old) = (candidate, &self.best.scenario);
        let differs = (&new.plan, &new.workloads, &new.holds, &new.programs)
            != (&old.plan, &old.workloads, &old.holds, &old.programs)
            || expectations::count(new) != expectations::count(old);
        differs && zabsim_simulator::internal::validate(&new.plan).is_ok()
    }

    /// Makes `scenario` the best one so far and reports it.
    fn accept(&mut self, scenario: Scenario, found: FailingCandidate) {
        self.best.scenario = scenario;
        self.best.scenario.seed = Some(found.seed);
        self.best.seed = found.seed;
        self.best.violation = found.failure.violation;
        self.best.situation = found.failure.situation;
        self.best.runs = self.search.runs;
        (self.history, self.preemptions) = (found.failure.history, found.failure.preemptions);
        if !(self.on_improved)(&self.best) {
            self.search.stop();
        }
    }
}
