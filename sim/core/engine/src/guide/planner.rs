//! Chooses each run of a guided search, from the results of the earlier runs.
//!
//! The planner performs no I/O. Its choices depend only on its seed and the order of the results.

use super::disk_steps::{DiskSteps, Pair, StepFault};
use super::frontier::{Frontier, Start};
use super::strategy::Strategy;
use super::yields::Yields;
use crate::faults::aimed::Enumeration;
use crate::spec::limits::opportunity::Opportunity;
use crate::spec::limits::{Captured, Landmark};
use crate::spec::{FaultGoal, streams};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::mem::take;
use zabsim_random::Stream;
use zabsim_types::fault_coverage::{DISK_STEPS, SiteCoverage, Trial};

/// The number of runs with aimed faults that precede the first derived one. These two cycles of the
/// seeds' themes find most bugs, and do not spend time on repeating a run.
const PLAIN_AIMED_RUNS: u64 = 22;

/// The way in which the caller should derive a run.
pub enum Move<Run> {
    /// Generate a run of this strategy's family from the seed alone.
    Generate(Strategy),
    /// Follow the run up to the first goal, and continue with these goals.
    Steer(Run, Vec<FaultGoal>),
    /// Continue with a new seed.
    Branch(Start<Run>),
    /// Inject a few random faults.
    Interrupt(Start<Run>),
    /// Inject this fault at a disk step.
    DiskStep(Start<Run>, StepFault),
    /// Change the first run's faults or settings, possibly to the second one's.
    Mutate(Run, Run),
}

/// Records how a run was derived.
#[derive(Clone, Copy)]
pub struct Choice {
    /// The strategy that derived the run.
    pub strategy: Strategy,
    /// The time from which aimed faults are the run's own and not its parent's, in microseconds.
    own_from_us: u64,
    /// The fault that the run tries at a disk step, if any.
    pair: Option<Pair>,
}

/// The observations of one run.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
pub struct Feedback {
    /// The states that the run reached.
    pub landmarks: Vec<Landmark>,
    /// The names of the servers' disk steps, by site.
    pub disk_steps: BTreeMap<u64, String>,
    opportunities: Vec<Opportunity>,
    /// The number of events, which estimates the run's cost.
    events: u64,
    has_passed: bool,
}

impl Feedback {
    /// Takes the feedback of a run with this number of events.
    pub fn take(captured: &mut Captured, events: u64, has_passed: bool) -> Feedback {
        Feedback {
            landmarks: take(&mut captured.landmarks),
            disk_steps: take(&mut captured.disk_steps),
            opportunities: take(&mut captured.opportunities),
            events,
            has_passed,
        }
    }
}

/// The state from which a search chooses its next run. `Run` describes how to repeat a run.
pub struct Planner<Run> {
    strategies: Vec<Strategy>,
    frontier: Frontier<Run>,
    disk_steps: DiskSteps,
    has_built_in_servers: bool,
    enumeration: Enumeration<Run>,
    /// The rate at which each strategy has recently found new states.
    yields: Yields,
    /// The number of runs that must start before one is derived.
    plain_runs_left: u64,
    stream: Stream,
}

impl<Run: Clone> Planner<Run> {
    /// Creates a planner that uses `strategies`.
    pub fn new(strategies: Vec<Strategy>, has_built_in_servers: bool, seed: u64) -> Self {
        let aims_faults = strategies.contains(&Strategy::Enumerate);
        Planner {
            plain_runs_left: if aims_faults { PLAIN_AIMED_RUNS } else { 1 },
            strategies,
            frontier: Frontier::new(),
            disk_steps: DiskSteps::default(),
            has_built_in_servers,
            enumeration: Enumeration::default(),
            yields: Yields::default(),
            stream: Stream::new(seed, streams::PLANNER, 0),
        }
    }

    /// Counts the faults that an earlier process tried in `program`, which can be [`DISK_STEPS`].
    pub fn add_coverage(&mut self, program: &str, sites: &BTreeMap<String, SiteCoverage>) {
        match program {
            DISK_STEPS => self.disk_steps.earlier.clone_from(sites),
            _ => self.enumeration.add_coverage(program, sites),
        }
    }

    /// Takes the disk steps that were reached or tried since the previous call.
    pub fn take_disk_coverage(&mut self) -> BTreeMap<String, SiteCoverage> {
        take(&mut self.disk_steps.unreported)
    }

    /// Returns the number of kinds of events that the runs have reached.
    pub fn site_count(&self) -> usize {
        self.frontier.site_count()
    }

    /// Chooses the next run. Returns `None` if its seed alone should generate it. `derive` returns
    /// `None` if a move has no valid result.
    pub fn plan(&mut self, derive: impl Fn(Move<Run>) -> Option<Run>) -> Option<(Choice, Run)> {
        if let Some(left) = self.plain_runs_left.checked_sub(1) {
            self.plain_runs_left = left;
            return None;
        }
        let has_untried_steps = self.disk_steps.has_untried();
        let mut untried = self.strategies.clone();
        loop {
            let strategy = self
                .yields
                .choose(&untried, has_untried_steps, &mut self.stream);
            let mut choice = Choice {
                strategy,
                own_from_us: 0,
                pair: None,
            };
            let derived = self.next_move(&mut choice).and_then(&derive);
            if derived.is_some() || strategy == Strategy::Generate {
                return derived.map(|run| (choice, run));
            }
            untried.retain(|it| *it != strategy);
        }
    }

    /// Returns a move of the strategy in `choice` if there is one, and completes `choice`.
    fn next_move(&mut self, choice: &mut Choice) -> Option<Move<Run>> {
        let (frontier, stream) = (&mut self.frontier, &mut self.stream);
        Some(match choice.strategy {
            Strategy::Generate | Strategy::Cross => return None,
            Strategy::Situation | Strategy::Focus | Strategy::Burst => {
                Move::Generate(choice.strategy)
            }
            Strategy::Enumerate => {
                let (parent, goals) = self.enumeration.next(stream)?;
                choice.own_from_us = goals.first()?.after_us + 1;
                Move::Steer(parent, goals)
            }
            Strategy::Branch => {
                let start = frontier.select(stream)?;
                choice.own_from_us = start.landmark.at_us + 1;
                Move::Branch(start)
            }
            Strategy::Interrupt => Move::Interrupt(frontier.select(stream)?),
            Strategy::Crash => {
                let (site, fault) = *choice.pair.insert(self.disk_steps.next(stream)?);
                Move::DiskStep(frontier.select_of(site, stream)?, fault)
            }
            Strategy::Mutate => Move::Mutate(
                frontier.select(stream)?.parent,
                frontier.select(stream)?.parent,
            ),
        })
    }

    /// Learns from the run with `seed`, and returns the hashes of its new states. `choice` comes
    /// from [`Self::plan`]. `run` returns the run, or `None` if none should be derived from it.
    pub fn learn(
        &mut self,
        seed: u64,
        choice: Option<Choice>,
        feedback: Feedback,
        run: impl FnOnce() -> Option<Run>,
    ) -> Vec<u64> {
        let own_from_us = choice.map_or(0, |it| it.own_from_us);
        self.enumeration
            .add_trials(&feedback.opportunities, own_from_us);
        if let Some(pair) = choice.and_then(|it| it.pair) {
            let trial = if feedback.has_passed {
                Trial::Tried
            } else {
                Trial::Failed
            };
            self.disk_steps.record(pair, trial(seed));
        }
        let mut new_states = Vec::new();
        // Runs that continue from a failed one would mostly have the same failure.
        if feedback.has_passed
            && let Some(run) = run()
        {
            for step in feedback.landmarks.iter().filter(|it| it.is_disk_step()) {
                let faults = StepFault::all_at(&step.event, self.has_built_in_servers);
                self.disk_steps.add(
                    step.site,
                    feedback.disk_steps.get(&step.site),
                    &faults,
                    seed,
                );
            }
            new_states = self.frontier.add(&run, feedback.landmarks);
            new_states.extend(self.enumeration.add_run(&run, feedback.opportunities));
        }
        let strategy = choice.map_or(Strategy::Generate, |it| it.strategy);
        self.yields
            .record(strategy, new_states.len() as u64, feedback.events);
        new_states
    }
}
