//! Builds a scenario that equals its parent up to a branch point, and then differs. A *branch
//! point* is a time at which a run changes its seed. The *subject* is the scenario that the user
//! asked to search, and the *parent* is the generated or derived scenario that the branch starts
//! from.

use crate::engine::edit::remove::without_faults;
use crate::engine::format::Scenario;
use crate::engine::generate::{relabel, retain_starting_in};
use std::collections::BTreeSet;
use zabsim_simulator::internal::guide::branch_at;
use zabsim_simulator::internal::spec::{Action, Fault, Trigger};
use zabsim_simulator::internal::{PlanEntry, RANDOM_PREFIX, Stream, validate_entries};

/// The range of the time from the branch point to the end of all faults, in ticks.
const CONTINUATION_TICKS: (u64, u64) = (6, 24);

/// The number of branches per 1,000 that keep their parent's later faults.
const KEEP_FAULTS_PER_MILLE: u32 = 250;

/// A derived scenario that is being built.
pub(super) struct Branch {
    pub(super) scenario: Scenario,
    /// The time of the branch point in microseconds.
    at_us: u64,
    /// A label suffix that no fault of the parent has.
    suffix: String,
}

impl Branch {
    /// Starts a branch of `parent` at `at_us`. Returns `None` if `parent` has no seed, has too many
    /// earlier branch points, or has ended its faults by then.
    ///
    /// Most branches drop the parent's later random faults. Such a branch also ends its faults a
    /// few ticks after `at_us`, unless the scenario has a script, programs or holds, which may
    /// depend on the duration.
    pub(super) fn new(
        subject: &Scenario,
        parent: &Scenario,
        at_us: u64,
        stream: &mut Stream,
    ) -> Option<Branch> {
        // Aimed faults can outlast the duration.
        if at_us >= parent.plan.safety_us && !parent.aims_faults() {
            return None;
        }
        let mut scenario = parent.clone();
        let goals = &mut scenario.fault_selection.goals;
        branch_at(
            &mut scenario.plan.branching.points,
            goals,
            parent.seed?,
            at_us,
        )?;

        let mut suffixes = (1..).map(|number| format!("-search-{number}"));
        let is_used =
            |suffix: &str| (parent.plan.faults.iter()).any(|it| it.label.ends_with(suffix));
        let suffix = suffixes.find(|suffix| !is_used(suffix))?;
        let mut branch = Branch {
            scenario,
            at_us,
            suffix,
        };
        if !stream.per_mille(KEEP_FAULTS_PER_MILLE) {
            branch.remove_later_random_faults();
            if !subject.has_script() && subject.programs.is_empty() && parent.holds.is_empty() {
                branch.end_after(stream.range(CONTINUATION_TICKS) * branch.tick_us());
            }
        }
        Some(branch)
    }

    /// Returns ZooKeeper's `tickTime` in microseconds.
    pub(super) fn tick_us(&self) -> u64 {
        u64::from(self.scenario.plan.ensemble.tick_ms) * 1_000
    }

    /// Returns the time from the branch point to the end of all faults, in microseconds.
    pub(super) fn remaining_us(&self) -> u64 {
        self.scenario.plan.safety_us.saturating_sub(self.at_us)
    }

    /// Adds a random fault whose label contains `name`, and returns the label.
    pub(super) fn add_fault(
        &mut self,
        name: &str,
        trigger: Trigger,
        (action, lasts_us): (Action, Option<u64>),
    ) -> String {
        let label = format!("{RANDOM_PREFIX}{name}{}", self.suffix);
        self.scenario.plan.faults.push(Fault {
            label: label.clone(),
            trigger,
            action,
            lasts_us,
            generated: true,
        });
        label
    }

    /// Adds random faults of `profile`, shifted so that the first starts within a tick of the
    /// branch point. Aimed faults need no addition, because the new seed chooses them.
    pub(super) fn add_random_faults(&mut self, profile: &str, stream: &mut Stream) {
        if self.scenario.aims_faults() {
            return;
        }
        let mut faults = self.scenario.faults_of_seed(profile, stream.next_u64());
        let independent = faults
            .iter()
            .filter(|it| it.trigger.predecessor().is_none());
        let first_us = independent.filter_map(|it| it.trigger.start_time()).min();
        let first_us = first_us.map_or(0, |time| time.0);
        let start_us = self.at_us + 1 + stream.below(self.tick_us());
        for fault in &mut faults {
            relabel(fault, &self.suffix);
            if let Trigger::At(at) | Trigger::On { not_before: at, .. } = &mut fault.trigger {
                at.0 = at.0.saturating_sub(first_us) + start_us;
            }
        }
        retain_starting_in(&mut faults, 0..=self.scenario.plan.safety_us);
        self.scenario.plan.faults.append(&mut faults);
    }

    /// Returns the scenario of the run with `seed`, or `None` if it is invalid.
    pub(super) fn finish(mut self, seed: u64) -> Option<Scenario> {
        self.scenario.seed = Some(seed);
        super::if_valid(self.scenario)
    }

    /// Removes the random faults that start after the branch point, and the operations that wait
    /// for them.
    fn remove_later_random_faults(&mut self) {
        let faults = &mut self.scenario.plan.faults;
        let mut started = faults.clone();
        retain_starting_in(&mut started, 0..=self.at_us);
        let started: BTreeSet<String> = started.into_iter().map(|it| it.label).collect();
        let later = faults
            .iter()
            .filter(|it| it.generated && !started.contains(&it.label));
        let later: BTreeSet<String> = later.map(|it| it.label.clone()).collect();
        let is_kept = |label: &str| !later.contains(label);
        faults.retain(|fault| is_kept(&fault.label));
        (self.scenario).retain_ops(|_, op| op.at.predecessor().is_none_or(is_kept));
    }

    /// Ends all faults `duration_us` after the branch point, and removes later operations.
    fn end_after(&mut self, duration_us: u64) {
        let end_us = self.at_us + duration_us;
        self.scenario.plan.safety_us = end_us;
        (self.scenario).retain_ops(|_, op| !matches!(op.at, Trigger::At(at) if at.0 > end_us));
    }
}

/// Removes the faults that do not fit the scenario, such as those for a missing server. Returns
/// `None` if a part other than a fault is invalid.
pub(super) fn remove_invalid_faults(scenario: &mut Scenario) -> Option<()> {
    while let Err(invalid) = validate_entries(&scenario.plan) {
        let PlanEntry::Fault(index, _) = invalid.entry? else {
            return None;
        };
        *scenario = without_faults(scenario, index..index + 1);
    }
    Some(())
}
