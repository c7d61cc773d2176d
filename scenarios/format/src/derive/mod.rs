//! Derives new scenarios from those that reached rare states. Each way to derive one is a *move*,
//! and a guided campaign chooses among the moves.
//!
//! The *subject* is the scenario that the user asked to search. A *parent* is a scenario that was
//! generated or derived from the subject. A [`Landmark`] is an event in a parent's run from which a
//! derived run can differ.
//!
//! Parents and derived scenarios are *concrete*: they list their seed and all their faults, so
//! their files reproduce their runs. A move adds only faults that the ensemble can survive, and
//! leaves the subject's script and expectations unchanged.

#[cfg(test)]
mod tests;

use super::edit::remove::without_faults;
use super::format::Scenario;
use super::{mutation, random};
use std::borrow::Cow;
use zabsim_driver::{Derivable, Moves};
use zabsim_simulator::guide::StepFault;
use zabsim_simulator::spec::limits::Landmark;
use zabsim_simulator::spec::{Branching, FaultGoal, ScriptedOp};
use zabsim_simulator::{PlanEntry, Stream, validate_entries};
use zabsim_support::streams;

/// Returns the earliest time at which a scenario derived from `subject` may differ, in
/// microseconds.
///
/// No random fault fires in the first few ticks of a run. A derived scenario keeps that fault-free
/// start if the subject has a script, or real processes that are still starting, because either may
/// rely on it.
pub fn earliest_branch_us(subject: &Scenario) -> u64 {
    let has_started = match subject.programs.is_empty() {
        true => !subject.has_processes() || subject.plan.branching.warm_up.is_some(),
        false => subject.waits_for_programs(),
    };
    let profile = subject.random.as_deref().unwrap_or("calm");
    match has_started && !subject.has_script() {
        true => 0,
        false => zabsim_simulator::fault_free_start_us(profile, &subject.plan),
    }
}

impl Derivable for Scenario {
    fn seed(&self) -> Option<u64> {
        self.seed
    }

    fn profile(&self) -> Option<&str> {
        self.random.as_deref()
    }

    fn is_aimed(&self) -> bool {
        self.aims_faults()
    }

    fn goals_mut(&mut self) -> &mut Vec<FaultGoal> {
        &mut self.fault_selection.goals
    }

    fn may_shorten(&self, parent: &Scenario) -> bool {
        !self.has_script() && self.programs.is_empty() && parent.holds.is_empty()
    }

    fn may_add_ops(&self) -> bool {
        self.generate_all
    }

    fn add_op(&mut self, op: ScriptedOp) {
        self.plan.ops.push(op);
        (self.expect.outcomes).resize(self.plan.ops.len(), Vec::new());
    }

    fn finish(mut self, seed: u64) -> Option<Scenario> {
        self.seed = Some(seed);
        if_valid(self)
    }
}

/// Derives the scenario of one run. Each move returns `None` if it does not apply or finds no valid
/// result.
pub struct Deriver<'a> {
    subject: Cow<'a, Scenario>,
    seed: u64,
    stream: Stream,
}

impl<'a> Deriver<'a> {
    /// Creates the deriver for the run with `seed`, which also determines its choices.
    pub fn new(subject: &'a Scenario, seed: u64) -> Deriver<'a> {
        Deriver::of(Cow::Borrowed(subject), seed)
    }

    pub(crate) fn of(subject: Cow<'a, Scenario>, seed: u64) -> Deriver<'a> {
        let stream = Stream::new(seed, streams::SEARCH_DERIVATION, 0);
        Deriver {
            subject,
            seed,
            stream,
        }
    }

    fn moves(&mut self) -> Moves<'_, Scenario> {
        Moves {
            subject: &self.subject,
            seed: self.seed,
            stream: &mut self.stream,
        }
    }

    /// Follows `parent` up to `landmark`, and continues with a new seed and new random faults.
    pub fn branch(&mut self, parent: &Scenario, landmark: &Landmark) -> Option<Scenario> {
        self.moves().branch(parent, landmark)
    }

    /// Follows `parent` up to the time of the first of `goals`, and continues with those goals and a
    /// new seed.
    pub fn steer(&mut self, parent: &Scenario, goals: Vec<FaultGoal>) -> Option<Scenario> {
        self.moves().steer(parent, goals)
    }

    /// Follows `parent` up to `landmark`, and injects a few faults there.
    pub fn interrupt(&mut self, parent: &Scenario, landmark: &Landmark) -> Option<Scenario> {
        self.moves().interrupt(parent, landmark)
    }

    /// Follows `parent` up to the disk step `landmark`, and injects `fault` there.
    pub fn disturb_step(
        &mut self,
        parent: &Scenario,
        landmark: &Landmark,
        fault: StepFault,
    ) -> Option<Scenario> {
        self.moves().disturb_step(parent, landmark, fault)
    }

    /// Changes some faults or settings of `parent`, and may copy faults from `donor`. The subject
    /// must be fully generated.
    pub fn mutate(&mut self, parent: &Scenario, donor: &Scenario) -> Option<Scenario> {
        let count = mutation::sample_count(&mut self.stream);
        let mut start = self.without_branch_points(parent)?;
        // Sometimes sample the client options again. The parent may come from a hand-written
        // situation, and no situation enables `wire` or `varied_clients`.
        if !start.has_processes() && self.stream.per_mille(500) {
            random::regenerate_client_options(&mut start, &mut self.stream);
        }
        let mutated = mutation::mutate(start, &[donor], count, &mut self.stream);
        if_valid(mutation::finish(mutated, &self.subject, self.seed))
    }

    /// Combines the settings and workloads of `parent` with those faults of `donor` that are valid
    /// there. The subject must be fully generated.
    pub fn cross(&mut self, parent: &Scenario, donor: &Scenario) -> Option<Scenario> {
        let mut crossed = self.without_branch_points(parent)?;
        crossed.plan.faults.clone_from(&donor.plan.faults);
        crossed.retain_ops(|_, op| op.at.predecessor().is_none());
        remove_invalid_faults(&mut crossed)?;
        crossed.plan.faults.first()?;
        if_valid(mutation::finish(crossed, &self.subject, self.seed))
    }

    /// Returns a copy of `parent` that keeps its warm-up but has no branch points. Returns `None`
    /// unless the subject is fully generated, because a move must not change settings that the user
    /// specified.
    fn without_branch_points(&self, parent: &Scenario) -> Option<Scenario> {
        let mut copy = self.subject.generate_all.then(|| parent.clone())?;
        let mut branching = Branching::default();
        branching.warm_up = parent.plan.branching.warm_up;
        copy.plan.branching = branching;
        Some(copy)
    }
}

/// Returns `scenario` if its TOML parses as a valid scenario.
fn if_valid(scenario: Scenario) -> Option<Scenario> {
    let is_valid = Scenario::parse("derived", &scenario.to_toml()).is_ok();
    is_valid.then_some(scenario)
}

/// Removes the faults that do not fit the scenario, such as those for a missing server. Returns
/// `None` if a part other than a fault is invalid.
fn remove_invalid_faults(scenario: &mut Scenario) -> Option<()> {
    while let Err(invalid) = validate_entries(&scenario.plan) {
        let PlanEntry::Fault(index, _) = invalid.entry? else {
            return None;
        };
        *scenario = without_faults(scenario, index..index + 1);
    }
    Some(())
}
