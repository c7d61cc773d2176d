//! Chooses the scenario of each run of a guided campaign, from the results of the earlier runs.
//!
//! The planner performs no I/O. Its choices depend only on the *subject* (the user's scenario), the
//! seeds and the order of the results.

use super::frontier::Frontier;
use super::yields::Yields;
use crate::insights::program_key;
use crate::strategy::Strategy;
use crate::worker::RunResult;
use std::mem::take;
use std::sync::Arc;
use zabsim_format::internal::Family;
use zabsim_format::internal::corpus::Corpus;
use zabsim_format::internal::derive::Deriver;
use zabsim_format::internal::format::Scenario;
use zabsim_simulator::internal::spec::WarmUp;
use zabsim_simulator::internal::{Enumeration, Stream};
use zabsim_support::streams;
use zabsim_types::internal::fault_coverage::FaultCoverage;

/// The number of runs with aimed faults that precede the first derived one. These two cycles of the
/// seeds' themes find most bugs, and do not spend time on repeating a run.
const PLAIN_AIMED_RUNS: u64 = 22;

/// A derived scenario, and the strategy that produced it.
pub(super) struct PlannedRun {
    pub(super) strategy: Strategy,
    pub(super) scenario: Arc<Scenario>,
}

/// The state from which a campaign chooses the next run of one scenario.
pub(super) struct Planner {
    pub(super) subject: Scenario,
    /// The strategies that apply to `subject`.
    strategies: Vec<Strategy>,
    /// The states that earlier runs have reached.
    pub(super) frontier: Frontier,
    enumeration: Enumeration<Arc<Scenario>>,
    /// The rate at which each strategy has recently found new states.
    yields: Yields,
    /// The only warm-up of derived runs, so that they all continue from one checkpoint. It is that
    /// of the first run with a warm-up.
    warm_up: Option<WarmUp>,
    /// The number of runs that must start before one is derived.
    plain_runs_left: u64,
    stream: Stream,
}

impl Planner {
    /// Creates a planner whose choices derive from `seed`. Earlier runs have achieved `coverage`.
    pub(super) fn new(subject: Scenario, seed: u64, coverage: &FaultCoverage) -> Planner {
        let mut strategies = match subject.generate_all {
            true => Strategy::CHANGING_SETTINGS.to_vec(),
            false if subject.aims_faults() => Strategy::AIMING.to_vec(),
            false => Strategy::KEEPING_SETTINGS.to_vec(),
        };
        strategies.retain(|it| {
            !matches!(it, Strategy::Focus | Strategy::Burst) || subject.may_be_focused()
        });
        let mut enumeration = Enumeration::default();
        for program in &subject.programs {
            if let Some(sites) = coverage
                .0
                .get(&program_key(&program.name, &subject.plan.name))
            {
                enumeration.add_coverage(&program.name, sites);
            }
        }
        Planner {
            plain_runs_left: if subject.aims_faults() {
                PLAIN_AIMED_RUNS
            } else {
                1
            },
            subject,
            strategies,
            frontier: Frontier::default(),
            enumeration,
            yields: Yields::default(),
            warm_up: None,
            stream: Stream::new(seed, streams::SEARCH_PLANNER, 0),
        }
    }

    /// Chooses the run with `seed`. Returns `None` if the seed alone should generate it.
    pub(super) fn plan(&mut self, seed: u64) -> Option<PlannedRun> {
        if let Some(left) = self.plain_runs_left.checked_sub(1) {
            self.plain_runs_left = left;
            return None;
        }
        let mut untried = self.strategies.clone();
        loop {
            let strategy = self.yields.choose(&untried, &mut self.stream);
            let derived = self.derive(strategy, seed).map(Arc::new);
            if derived.is_some() || strategy == Strategy::Generate {
                return derived.map(|scenario| PlannedRun { strategy, scenario });
            }
            untried.retain(|it| *it != strategy);
        }
    }

    /// Returns the scenario that `strategy` produces. Returns `None` if the strategy derives
    /// nothing, or finds no valid scenario.
    fn derive(&mut self, strategy: Strategy, seed: u64) -> Option<Scenario> {
        let (frontier, stream) = (&mut self.frontier, &mut self.stream);
        let mut deriver = Deriver::new(&self.subject, seed);
        match strategy {
            Strategy::Generate | Strategy::Cross => None,
            Strategy::Enumerate => {
                let (parent, goals) = self.enumeration.next(stream)?;
                deriver.steer(&parent, goals)
            }
            Strategy::Situation => Some(self.subject.generate_from(Family::Situation, seed)),
            Strategy::Focus => Some(self.subject.generate_from(Family::Focused, seed)),
            Strategy::Burst => Some(self.subject.generate_from(Family::Bursty, seed)),
            Strategy::Branch => {
                let start = frontier.select(stream)?;
                deriver.branch(&start.parent, &start.landmark)
            }
            Strategy::Interrupt => {
                let start = frontier.select(stream)?;
                deriver.interrupt(&start.parent, &start.landmark)
            }
            Strategy::Crash => {
                let (start, point) = frontier.next_crash(stream)?;
                deriver.crash(&start.parent, &start.landmark, point)
            }
            Strategy::Mutate => {
                let (start, donor) = (frontier.select(stream)?, frontier.select(stream)?);
                deriver.mutate(&start.parent, &donor.parent)
            }
        }
    }

    /// Takes the feedback out of `result`, and credits the run's strategy. `derived` is the result
    /// of [`Self::plan`]. Returns the hashes of the new states.
    pub(super) fn learn(
        &mut self,
        derived: Option<PlannedRun>,
        result: &mut RunResult,
        corpus: Option<&Corpus>,
    ) -> Vec<u64> {
        let (landmarks, opportunities) =
            (take(&mut result.landmarks), take(&mut result.opportunities));
        let (strategy, scenario) = derived.map(|it| (it.strategy, it.scenario)).unzip();
        let branch = scenario
            .as_ref()
            .and_then(|it| it.plan.branching.points.last());
        self.enumeration
            .add_trials(&opportunities, branch.map_or(0, |it| it.at_us + 1));
        let (line, mut new_states) = (&result.line, Vec::new());
        // Runs that continue from a failed one would mostly have the same failure.
        if line.failure.is_none() && !(landmarks.is_empty() && opportunities.is_empty()) {
            let scenario = scenario
                .unwrap_or_else(|| Arc::new(crate::generate(&self.subject, corpus, line.seed)));
            let warm_up = scenario.plan.branching.warm_up;
            if warm_up.is_none_or(|own| *self.warm_up.get_or_insert(own) == own) {
                new_states = self.frontier.add(&scenario, landmarks);
                new_states.extend(self.enumeration.add_run(&scenario, opportunities));
            }
        }
        let strategy = strategy.unwrap_or(Strategy::Generate);
        self.yields
            .record(strategy, new_states.len() as u64, line.events);
        new_states
    }
}
