//! Shrinks the faults of a case. The test's code, settings and declared faults stay as they are.

use super::case::{Case, Code};
use crate::deadline::Deadline;
use crate::pool::Job;
use crate::shrink::{FailingRun, Found, Passes, Search, Shrinker, Trials};
use std::cell::Cell;
use zabsim_types::fingerprint::Fingerprint;

/// The number of faults up to which a script is short.
const SHORT_FAULTS_MAX: usize = 3;

/// The number of seeds with which a removal is tried before the rounds.
const REMOVAL_SEEDS: u64 = 4;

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
        earliest_us: case.earliest_us(),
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
    search.keep_cause(&failure.circumstances, None);
    let mut shrinker = Shrinker {
        search,
        passes: cases,
        best: Found {
            scenario: case.clone(),
            index: 0,
            seed: case.seed,
            failure: failure.clone(),
            runs: 0,
        },
        on_improved: &mut |best| {
            cases.faults.set(best.scenario.plan.faults.len());
            on_improved(&describe(best))
        },
    };
    shrinker.shrink(failure);
    Shrunk {
        runs: shrinker.search.runs,
        is_minimal: !shrinker.search.is_budget_exhausted(),
        ..describe(&shrinker.best)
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
        self.has_tried_removals.set(true);
    }
}
