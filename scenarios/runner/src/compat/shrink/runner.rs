//! The released [`Runner`], and its adapter to the engine's trait.

use crate::engine::shrink::{self as engine};
use serde::{Deserialize, Serialize};
use zabsim_format::format::Scenario;
use zabsim_format::internal::format::Scenario as EngineScenario;
use zabsim_simulator::internal::ambient;
use zabsim_types::HistoryEvent;
use zabsim_types::fingerprint::Fingerprint;
use zabsim_types::internal::released::{Released, expect_exactly};
use zabsim_types::run::Violation;

/// The outcome of one attempt to make a smaller scenario fail in the same way.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Attempt {
    /// The run failed with the wanted fingerprint.
    Shows(Box<FailingRun>),
    /// The run passed, or failed with another fingerprint. The text, if any, lists expectations
    /// that it did not exercise.
    Otherwise(Option<String>),
    /// The run was not executed or was interrupted.
    NoRun,
}

/// The details of a failed run that the shrinker needs.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct FailingRun {
    /// The identity of the failure.
    pub fingerprint: Fingerprint,
    /// The violated check, with its time and message.
    pub violation: Violation,
    /// The client history. Its times count from `Scenario::clients_start_us`, like the times of
    /// explicit operations. Empty if the scenario has no workload to convert to operations, or if
    /// the run hung or aborted its process.
    pub history: Vec<HistoryEvent>,
}

impl Released for Attempt {
    type Engine = engine::Attempt;

    fn to_engine(&self) -> engine::Attempt {
        match self.clone() {
            Attempt::Shows(run) => engine::Attempt::Shows(Box::new(engine::FailingRun {
                is_suspected: false,
                fingerprint: run.fingerprint,
                violation: run.violation.into(),
                history: run.history,
                preemptions: Vec::new(),
                aims: Vec::new(),
                situation: Default::default(),
                bug: None,
            })),
            Attempt::Otherwise(unmet) => engine::Attempt::Otherwise(unmet),
            Attempt::NoRun => engine::Attempt::NoRun,
        }
    }

    /// Omits the preemptions and aimed faults, because a released scenario cannot list them.
    fn from_engine(engine: &engine::Attempt) -> Attempt {
        match engine.clone() {
            engine::Attempt::Shows(run) => Attempt::Shows(Box::new(FailingRun {
                fingerprint: run.fingerprint,
                violation: run.violation.into(),
                history: run.history,
            })),
            engine::Attempt::Otherwise(unmet) => Attempt::Otherwise(unmet),
            engine::Attempt::NoRun => Attempt::NoRun,
        }
    }
}

/// Executes candidate scenarios in parallel.
pub trait Runner: Sync {
    /// The maximum number of concurrent runs.
    fn count(&self) -> usize;

    /// Runs `candidate` with `seed` in slot `worker`, which is less than [`Runner::count`]. Only a
    /// failure with the fingerprint `target` counts, or any failure if that is `None`.
    fn attempt(
        &self,
        worker: usize,
        candidate: &Scenario,
        seed: u64,
        target: Option<&Fingerprint>,
    ) -> Attempt;

    /// Whether runs continue from checkpoints. The shrinker then makes them share their beginning.
    fn has_checkpoints(&self) -> bool {
        false
    }

    /// Like [`Runner::attempt`], but the run starts its processes even if there is a checkpoint.
    fn attempt_without_checkpoint(
        &self,
        candidate: &Scenario,
        seed: u64,
        target: &Fingerprint,
    ) -> Attempt {
        self.attempt(0, candidate, seed, Some(target))
    }

    /// Whether the search must stop, for example after a signal or a deadline.
    fn is_over(&self) -> bool {
        false
    }
}

/// Runs `candidate` with `seed` in the current process. See [`Runner::attempt`].
pub fn attempt(candidate: &Scenario, seed: u64, target: Option<&Fingerprint>) -> Attempt {
    let attempt = engine::attempt(&candidate.to_engine(), seed, target, ambient::context());
    Attempt::from_engine(&attempt)
}

/// A [`Runner`] with the given number of threads in the current process.
#[derive(Clone, Copy, Debug)]
pub struct Threads(pub usize);

impl Runner for Threads {
    fn count(&self) -> usize {
        self.0.max(1)
    }

    fn attempt(
        &self,
        _worker: usize,
        candidate: &Scenario,
        seed: u64,
        target: Option<&Fingerprint>,
    ) -> Attempt {
        attempt(candidate, seed, target)
    }
}

impl engine::Runner for Threads {
    fn count(&self) -> usize {
        Runner::count(self)
    }

    fn attempt(
        &self,
        worker: usize,
        candidate: &EngineScenario,
        seed: u64,
        target: Option<&Fingerprint>,
    ) -> engine::Attempt {
        Adapter(self).attempt(worker, candidate, seed, target)
    }
}

/// A released runner, as the engine calls it.
#[derive(Clone, Copy)]
pub(in crate::compat) struct Adapter<'a>(pub(in crate::compat) &'a dyn Runner);

impl engine::Runner for Adapter<'_> {
    fn count(&self) -> usize {
        self.0.count()
    }

    fn attempt(
        &self,
        worker: usize,
        candidate: &EngineScenario,
        seed: u64,
        target: Option<&Fingerprint>,
    ) -> engine::Attempt {
        self.0
            .attempt(worker, &expect_exactly(candidate), seed, target)
            .to_engine()
    }

    fn has_checkpoints(&self) -> bool {
        self.0.has_checkpoints()
    }

    fn attempt_without_checkpoint(
        &self,
        candidate: &EngineScenario,
        seed: u64,
        target: &Fingerprint,
    ) -> engine::Attempt {
        self.0
            .attempt_without_checkpoint(&expect_exactly(candidate), seed, target)
            .to_engine()
    }

    fn is_over(&self) -> bool {
        self.0.is_over()
    }
}
