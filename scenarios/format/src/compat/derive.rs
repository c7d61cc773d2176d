//! Derives a new scenario from a run that reached an interesting state.

use super::scenario::Scenario;
use crate::engine::derive as engine;
use std::borrow::Cow;
use zabsim_simulator::internal::guide::StepFault;
use zabsim_simulator::plan::limits::Landmark;
use zabsim_types::internal::released::{Released, expect_exactly};

/// The moment and kind of a crash at a *disk step*, which is one disk operation. With `PowerLoss`
/// and `Kill`, a server crashes directly after it has issued the step, and a program crashes one
/// microsecond after the step.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum CrashPoint {
    /// The machine loses power, and all unsynced writes are lost.
    PowerLoss,
    /// The process is killed, and all unsynced writes survive.
    Kill,
    /// The machine loses power when the step has had time to complete. The seed decides which
    /// unsynced writes survive.
    AfterStep,
}

impl CrashPoint {
    /// The crashes that together cover one disk step.
    pub const ALL: [CrashPoint; 3] = [Self::PowerLoss, Self::Kill, Self::AfterStep];
}

/// Returns the earliest time at which a scenario derived from `subject` may differ, in
/// microseconds.
///
/// No random fault fires in the first few ticks of a run. A derived scenario keeps that fault-free
/// start if the subject has a script, or real processes that are still starting, because either may
/// rely on it.
pub fn earliest_branch_us(subject: &Scenario) -> u64 {
    engine::earliest_branch_us(&subject.to_engine())
}

/// Derives the scenario of one run. Each move returns `None` if it does not apply or finds no valid
/// result.
pub struct Deriver<'a>(engine::Deriver<'a>);

impl<'a> Deriver<'a> {
    /// Creates the deriver for the run with `seed`, which also determines its choices.
    pub fn new(subject: &'a Scenario, seed: u64) -> Deriver<'a> {
        Deriver(engine::Deriver::of(Cow::Owned(subject.to_engine()), seed))
    }

    /// Follows `parent` up to `landmark`, and continues with a new seed and new random faults.
    pub fn branch(&mut self, parent: &Scenario, landmark: &Landmark) -> Option<Scenario> {
        expect_exactly(&self.0.branch(&parent.to_engine(), landmark))
    }

    /// Follows `parent` up to `landmark`, and injects a few faults there.
    pub fn interrupt(&mut self, parent: &Scenario, landmark: &Landmark) -> Option<Scenario> {
        expect_exactly(&self.0.interrupt(&parent.to_engine(), landmark))
    }

    /// Follows `parent` up to `landmark`, and crashes the landmark's process there.
    pub fn crash(
        &mut self,
        parent: &Scenario,
        landmark: &Landmark,
        point: CrashPoint,
    ) -> Option<Scenario> {
        let fault = match point {
            CrashPoint::PowerLoss => StepFault::PowerLoss,
            CrashPoint::Kill => StepFault::Kill,
            CrashPoint::AfterStep => StepFault::PowerLossAfter,
        };
        expect_exactly(&self.0.disturb_step(&parent.to_engine(), landmark, fault))
    }

    /// Changes some faults or settings of `parent`, and may copy faults from `donor`. The subject
    /// must be fully generated.
    pub fn mutate(&mut self, parent: &Scenario, donor: &Scenario) -> Option<Scenario> {
        expect_exactly(&self.0.mutate(&parent.to_engine(), &donor.to_engine()))
    }

    /// Combines the settings and workloads of `parent` with those faults of `donor` that are valid
    /// there. The subject must be fully generated.
    pub fn cross(&mut self, parent: &Scenario, donor: &Scenario) -> Option<Scenario> {
        expect_exactly(&self.0.cross(&parent.to_engine(), &donor.to_engine()))
    }
}
