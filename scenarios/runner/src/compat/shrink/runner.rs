//! The released [`Runner`], and its adapter to the engine's trait.

use crate::internal::shrink::{self as engine, Attempt, Threads};
use zabsim_format::format::Scenario;
use zabsim_format::internal::format::Scenario as EngineScenario;
use zabsim_simulator::internal::ambient;
use zabsim_types::fingerprint::Fingerprint;
use zabsim_types::internal::released::{Released, expect_exactly};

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
    engine::attempt(&candidate.to_engine(), seed, target, ambient::context())
}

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
    ) -> Attempt {
        self.0
            .attempt(worker, &expect_exactly(candidate), seed, target)
    }

    fn has_checkpoints(&self) -> bool {
        self.0.has_checkpoints()
    }

    fn attempt_without_checkpoint(
        &self,
        candidate: &EngineScenario,
        seed: u64,
        target: &Fingerprint,
    ) -> Attempt {
        self.0
            .attempt_without_checkpoint(&expect_exactly(candidate), seed, target)
    }

    fn is_over(&self) -> bool {
        self.0.is_over()
    }
}
