//! Shrinks the faults of a case. The test's code, settings and declared faults stay as they are.

use super::case::{Case, Code};
use crate::deadline::Deadline;
use crate::pool::Job;
use crate::shrink::{FailingRun, Found, Goal, Passes, Search, Shrinker, Trials};
use crate::subject::Subject;
use std::cell::Cell;
use zabsim_engine::spec::Fault;
use zabsim_types::fingerprint::Fingerprint;

/// The number of faults up to which a script is short.
const SHORT_FAULTS_MAX: usize = 3;

/// The number of seeds with which a removal is tried before the rounds.
const REMOVAL_SEEDS: u64 = 4;

/// The periods of faults that [`Cases::try_short_runs`] uses in turn, in microseconds.
const SHORT_PERIODS_US: [u64; 3] = [3_000_000, 6_000_000, 12_000_000];

/// The number of its seeds. They combine each period with each theme of faults ten times.
const SHORT_RUNS: u64 = 330;

/// The number of runs that reduce one of its failures.
const REDUCTION_RUNS: u64 = 32;

/// The resources for shrinking.
#[derive(Clone, Copy, Default)]
pub struct Limits {
    /// The maximum number of runs.
    pub runs: u64,
    /// The maximum number of concurrent runs.
    pub threads: usize,
    /// The end of the search.
    pub deadline: Deadline,
    /// The end of the search once the script is short, and no fault can be removed.
    pub deadline_if_short: Deadline,
}

/// The result of shrinking.
pub struct Shrunk {
    /// The smallest failing case.
    pub case: Case,
    /// Its failure.
    pub failure: FailingRun,
    /// The number of runs used.
    pub runs: u64,
    /// Whether the search ended within its limits.
    pub is_minimal: bool,
}

struct Cases<'a> {
    code: Code<'a>,
    limits: Limits,
    earliest_us: u64,
    /// The failure of the case before shrinking.
    original: FailingRun,
    /// The number of faults of the best case.
    faults: Cell<usize>,
    /// Whether the search has tried to remove each fault of a short script.
    has_tried_removals: Cell<bool>,
}

/// Shrinks a `case` that lists its faults and has this `failure`. Calls `on_improved` with each
/// result so far, and stops if that returns false.
pub fn shrink(
    case: &Case,
    failure: &FailingRun,
    code: Code<'_>,
    limits: Limits,
    on_improved: &mut dyn FnMut(&Shrunk) -> bool,
) -> Shrunk {
    let cases = &Cases {
        code,
        limits,
        // Aimed faults start with the processes, so their code expects them at any time.
        earliest_us: if failure.aims.is_empty() {
            case.earliest_us()
        } else {
            0
        },
        original: failure.clone(),
        faults: Cell::new(0),
        has_tried_removals: Cell::new(false),
    };
    let describe = |best: &Found<Case>| {
        let mut case = best.scenario.clone();
        case.seed = best.seed;
        Shrunk {
            case,
            failure: best.failure.clone(),
            runs: best.runs,
            is_minimal: false,
        }
    };
    let mut search = Search::new(cases, failure.fingerprint.clone(), case.seed, limits.runs);
    search.keep_bug(failure);
    let mut shrinker = Shrinker {
        search,
        passes: cases,
        best: unshrunk(case.clone(), failure),
        on_improved: &mut |best| {
            cases.faults.set(best.scenario.plan.faults.len());
            on_improved(&describe(best))
        },
    };
    shrinker.shrink(failure, Goal::Minimal);
    Shrunk {
        runs: shrinker.search.runs,
        is_minimal: !shrinker.search.is_budget_exhausted(),
        ..describe(&shrinker.best)
    }
}

impl Cases<'_> {
    /// Searches new runs of a test's processes, with few faults each, for the same failure.
    ///
    /// Many faults only shift the processes' loops, so that the cause hits the right step. No
    /// removal then succeeds. A run of programs would cost a hundred times more, so they are not
    /// searched.
    fn try_short_runs(&self, shrinker: &mut Shrinker<'_, Case>) {
        let best = &shrinker.best;
        let test = best.scenario.random_test();
        let Some(mut test) = test.filter(|test| test.programs().is_empty()) else {
            return;
        };
        let (first_seed, full_us) = (best.seed, test.plan.safety_us);
        let mut fewest = count_aims(&best.scenario, &self.original);
        for (count, period_us) in (1..=SHORT_RUNS).zip(SHORT_PERIODS_US.iter().cycle()) {
            if fewest <= 1 || self.is_over() {
                return;
            }
            test.plan.safety_us = full_us.min(*period_us);
            if let Some((found, aims)) =
                self.reduced(&test.generate(first_seed.wrapping_add(count)))
                && aims < fewest
                && shrinker.try_unrelated(found.scenario, found.seed)
            {
                fewest = aims;
            }
        }
    }

    /// If `case` has the original failure, returns it with the faults that it needs, and their
    /// number.
    fn reduced(&self, case: &Case) -> Option<(Found<Case>, usize)> {
        let (wanted, seed) = (&self.original.fingerprint, case.seed);
        let outcome = (self.code)(case.variation())(None, false);
        let is_comparable =
            |found: &FailingRun| outcome.test.has_replaced_faults && found.matches(wanted);
        let failure = case.failure(&outcome).filter(is_comparable)?;
        let mut shrinker = Shrinker {
            search: Search::new(self, wanted.clone(), seed, REDUCTION_RUNS),
            passes: self,
            best: unshrunk(case.listed(&outcome), &failure),
            on_improved: &mut |_| true,
        };
        shrinker.remove_faults(|_| 1);
        let aims = count_aims(&shrinker.best.scenario, &failure);
        Some((shrinker.best, aims))
    }
}

/// Counts the aimed faults of `run` that `case` still lists. Each can have several entries.
fn count_aims(case: &Case, run: &FailingRun) -> usize {
    let listed = &case.plan.faults;
    let has_label = |own: Fault| listed.iter().any(|fault| fault.label == own.label);
    let aims = run
        .aims
        .iter()
        .filter(|(_, aim)| aim.faults().into_iter().any(has_label));
    aims.count()
}

fn unshrunk(case: Case, failure: &FailingRun) -> Found<Case> {
    Found {
        seed: case.seed,
        scenario: case,
        index: 0,
        failure: failure.clone(),
        runs: 0,
    }
}

impl Trials<Case> for Cases<'_> {
    fn threads(&self) -> usize {
        self.limits.threads
    }

    fn prepare<'a>(
        &'a self,
        candidate: &'a Case,
        seed: u64,
        wanted: &'a Fingerprint,
    ) -> Job<'a, Option<FailingRun>> {
        let execute = (self.code)(candidate.generate(seed).variation());
        Box::new(move |_| {
            candidate
                .failure(&execute(None, false))
                .filter(|it| it.matches(wanted))
        })
    }

    fn is_over(&self) -> bool {
        match self.faults.get() {
            ..=SHORT_FAULTS_MAX if self.has_tried_removals.get() => {
                !self.limits.deadline_if_short.admits(1)
            }
            _ => !self.limits.deadline.admits(1),
        }
    }
}

impl Passes<Case> for Cases<'_> {
    fn is_worth_trying(&self, best: &Case, candidate: &Case) -> bool {
        // Without faults, the search could only shorten the test.
        let has_work =
            !best.plan.faults.is_empty() || candidate.plan.safety_us == best.plan.safety_us;
        has_work
            && candidate.plan != best.plan
            && candidate.earliest_us() >= self.earliest_us
            && candidate.validate().is_ok()
    }

    fn begin(&self, shrinker: &mut Shrinker<'_, Case>) {
        // The limits may be tight, and the known seed is the most likely to fail again.
        shrinker.remove_faults(|_| 1);
        shrinker.remove_branching();
        // One fault less explains more than any shorter time, so it gets the longer deadline.
        shrinker.remove_faults(|_| REMOVAL_SEEDS);
        self.try_short_runs(shrinker);
        self.has_tried_removals.set(true);
    }
}
