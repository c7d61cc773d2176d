//! Chooses the scenario of each run of a search, from the results of the earlier runs.
//!
//! The planner performs no I/O. Its choices depend only on the *subject* (the scenario that the
//! user asked to search), the seeds and the order of the results.

use super::frontier::Frontier;
use super::strategy::{Strategy, Yields};
use std::sync::Arc;
use zabsim_format::internal::Family;
use zabsim_format::internal::derive::Deriver;
use zabsim_format::internal::format::Scenario;
use zabsim_simulator::internal::Stream;
use zabsim_simulator::internal::spec::SEEDS_PER_WARM_UP;
use zabsim_simulator::internal::spec::limits::Landmark;
use zabsim_support::streams;

/// A concrete scenario to run, and the strategy that produced it.
pub(super) struct PlannedRun {
    pub(super) strategy: Strategy,
    pub(super) scenario: Arc<Scenario>,
}

/// The state from which a search chooses its next run.
pub(super) struct Planner {
    /// The scenario that the user asked to search.
    subject: Scenario,
    /// The strategies that apply to `subject`.
    strategies: Vec<Strategy>,
    /// The states that earlier runs have reached.
    pub(super) frontier: Frontier,
    /// The rate at which each strategy has recently found new states.
    yields: Yields,
    stream: Stream,
}

impl Planner {
    /// Creates the planner of the search that starts with `first_seed`.
    pub(super) fn new(mut subject: Scenario, first_seed: u64) -> Planner {
        // Give all runs the same warm-up seed, so that they can all continue from one checkpoint.
        if let Some(warm_up) = &mut subject.plan.branching.warm_up {
            warm_up.seed.get_or_insert(first_seed / SEEDS_PER_WARM_UP);
        }
        // The search may change settings only if the subject is fully generated (`generate_all`).
        let mut strategies = match subject.generate_all {
            true => Strategy::ALL.to_vec(),
            false => Strategy::KEEPING_SETTINGS.to_vec(),
        };
        strategies.retain(|it| *it != Strategy::Focus || subject.may_be_focused());
        Planner {
            subject,
            strategies,
            frontier: Frontier::default(),
            yields: Yields::default(),
            stream: Stream::new(first_seed, streams::SEARCH_PLANNER, 0),
        }
    }

    /// Chooses the run with `seed`. If a strategy produces no scenario, chooses among the others.
    /// [`Strategy::Generate`] always produces one.
    pub(super) fn plan(&mut self, seed: u64) -> PlannedRun {
        let mut untried = self.strategies.clone();
        loop {
            let strategy = self.yields.choose(&untried, &mut self.stream);
            if let Some(scenario) = self.derive(strategy, seed) {
                let scenario = Arc::new(scenario);
                return PlannedRun { strategy, scenario };
            }
            untried.retain(|it| *it != strategy);
        }
    }

    /// Returns the scenario that `strategy` produces. Returns `None` if the strategy needs an
    /// earlier run's state and finds no valid scenario.
    fn derive(&mut self, strategy: Strategy, seed: u64) -> Option<Scenario> {
        let (frontier, stream) = (&mut self.frontier, &mut self.stream);
        let mut deriver = Deriver::new(&self.subject, seed);
        match strategy {
            Strategy::Generate => Some(self.subject.generate_from(Family::General, seed)),
            Strategy::Situation => Some(self.subject.generate_from(Family::Situation, seed)),
            Strategy::Focus => Some(self.subject.generate_from(Family::Focused, seed)),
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
            Strategy::Cross => {
                let (start, donor) = (frontier.select(stream)?, frontier.select(stream)?);
                deriver.cross(&start.parent, &donor.parent)
            }
        }
    }

    /// Adds a finished run's landmarks to the frontier, and credits the run's strategy. `events` is
    /// the run's number of simulator events. Returns the number of new states.
    pub(super) fn learn(&mut self, run: &PlannedRun, events: u64, landmarks: Vec<Landmark>) -> u64 {
        let new_states = self.frontier.add(&run.scenario, landmarks);
        self.yields.record(run.strategy, new_states, events);
        new_states
    }
}
