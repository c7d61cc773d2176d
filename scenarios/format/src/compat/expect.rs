//! The released [`Expect`]. It has no fields for the limits on downtime.

use crate::engine::format::{
    self as engine, Allowed, ExpectedNode, FaultOutcome, HoldOutcome, RequiredHolder,
};
use std::collections::BTreeMap;
use zabsim_types::internal::released::Released;
use zabsim_types::internal::run::Verdict;

/// The expectations that a run of the scenario must meet.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Expect {
    /// The expected verdict.
    pub verdict: Verdict,
    /// Coverage marks that the run must reach.
    pub reach: Vec<String>,
    /// Checks that must each examine at least one item.
    pub examine: Vec<String>,
    /// Whether every trigger of the script must fire in each run.
    pub every_trigger: bool,
    /// The allowed outcomes of each explicit operation, in order. An empty list allows any outcome.
    pub outcomes: Vec<Vec<Allowed>>,
    /// The allowed outcomes of holds, by index. A hold without an entry may have any outcome.
    pub holds: BTreeMap<usize, Vec<HoldOutcome>>,
    /// Whether a fault must or must not fire, by label.
    pub faults: BTreeMap<String, FaultOutcome>,
    /// The resources that must have a holder during fault-free periods.
    pub held: Vec<RequiredHolder>,
    /// The expected final state of nodes, by path.
    pub tree: BTreeMap<String, ExpectedNode>,
    /// Whether it is a failure if a queue element is processed twice.
    pub worked_on_once: bool,
}

impl Default for Expect {
    fn default() -> Self {
        Expect::from_engine(&engine::Expect::default())
    }
}

impl Released for Expect {
    type Engine = engine::Expect;

    fn to_engine(&self) -> engine::Expect {
        engine::Expect {
            verdict: self.verdict,
            reach: self.reach.clone(),
            examine: self.examine.clone(),
            every_trigger: self.every_trigger,
            outcomes: self.outcomes.clone(),
            holds: self.holds.clone(),
            faults: self.faults.clone(),
            held: self.held.clone(),
            tree: self.tree.clone(),
            worked_on_once: self.worked_on_once,
            ..engine::Expect::default()
        }
    }

    fn from_engine(engine: &engine::Expect) -> Expect {
        Expect {
            verdict: engine.verdict,
            reach: engine.reach.clone(),
            examine: engine.examine.clone(),
            every_trigger: engine.every_trigger,
            outcomes: engine.outcomes.clone(),
            holds: engine.holds.clone(),
            faults: engine.faults.clone(),
            held: engine.held.clone(),
            tree: engine.tree.clone(),
            worked_on_once: engine.worked_on_once,
        }
    }
}
