//! Turns the planner's moves into scenarios. The *subject* is the scenario that the user supplied.

use std::sync::{Arc, OnceLock};
use zabsim_format::Family;
use zabsim_format::corpus::Corpus;
use zabsim_format::derive::Deriver;
use zabsim_format::format::Scenario;
use zabsim_simulator::guide::{Move, Planner, Strategy};

/// A run that later runs can repeat.
pub(super) enum Run {
    /// A run that the strategy generates from the seed alone. The worker does that, so the
    /// supervisor needs the scenario only if the run fails or becomes a parent.
    Generated(Strategy, u64, OnceLock<Scenario>),
    Derived(Scenario),
}

impl Run {
    pub(super) fn generated(strategy: Strategy, seed: u64) -> Arc<Run> {
        Arc::new(Run::Generated(strategy, seed, OnceLock::new()))
    }
}

/// The inputs from which a campaign generates the runs of one scenario.
pub(super) struct Subject {
    pub(super) scenario: Scenario,
    pub(super) corpus: Option<Arc<Corpus>>,
}

impl Subject {
    /// Returns a planner with the strategies that apply to the scenario.
    pub(super) fn planner(&self, seed: u64) -> Planner<Arc<Run>> {
        let scenario = &self.scenario;
        let mut strategies = match scenario.generate_all {
            true => Strategy::CHANGING_SETTINGS.to_vec(),
            false if scenario.aims_faults() => Strategy::AIMING.to_vec(),
            false => Strategy::KEEPING_SETTINGS.to_vec(),
        };
        strategies.retain(|it| {
            !matches!(it, Strategy::Focus | Strategy::Burst) || scenario.may_be_focused()
        });
        Planner::new(
            strategies,
            scenario.plan.ensemble.real_servers.is_none(),
            seed,
        )
    }

    /// Returns the concrete scenario of `run`.
    pub(super) fn scenario_of<'a>(&self, run: &'a Run) -> &'a Scenario {
        match run {
            Run::Derived(scenario) => scenario,
            Run::Generated(strategy, seed, cache) => {
                cache.get_or_init(|| match Family::of_strategy(*strategy) {
                    Some(family) => self.scenario.generate_from(family, *seed),
                    None => crate::generate(&self.scenario, self.corpus.as_deref(), *seed),
                })
            }
        }
    }

    /// Returns the run with `seed` that a move produces, or `None` if it has no valid result.
    pub(super) fn derive(&self, chosen: Move<Arc<Run>>, seed: u64) -> Option<Arc<Run>> {
        let mut deriver = Deriver::new(&self.scenario, seed);
        let derived = match chosen {
            Move::Generate(strategy) => return Some(Run::generated(strategy, seed)),
            Move::Steer(parent, goals) => deriver.steer(self.scenario_of(&parent), goals),
            Move::Branch(at) => deriver.branch(self.scenario_of(&at.parent), &at.landmark),
            Move::Interrupt(at) => deriver.interrupt(self.scenario_of(&at.parent), &at.landmark),
            Move::DiskStep(at, fault) => {
                deriver.disturb_step(self.scenario_of(&at.parent), &at.landmark, fault)
            }
            Move::Mutate(parent, donor) => {
                deriver.mutate(self.scenario_of(&parent), self.scenario_of(&donor))
            }
        };
        Some(Arc::new(Run::Derived(derived?)))
    }
}
