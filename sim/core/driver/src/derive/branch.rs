//! Builds a scenario that equals its parent up to a branch point, and then differs. A *branch
//! point* is a time at which a run changes its seed. The *subject* is the scenario that the user
//! asked to search, and the *parent* is the generated or derived scenario that the branch starts
//! from.

use crate::edit::{faults_of_seed, relabel, retain_starting_in};
use crate::subject::Subject;
use std::collections::BTreeSet;
use zabsim_engine::guide::branch_at;
use zabsim_engine::spec::{Action, Fault, FaultGoal, ScriptedOp, Trigger};
use zabsim_random::Stream;
use zabsim_types::RANDOM_PREFIX;

/// The range of the time from the branch point to the end of all faults, in ticks.
const CONTINUATION_TICKS: (u64, u64) = (6, 24);

/// The number of branches per 1,000 that keep their parent's later faults.
const KEEP_FAULTS_PER_MILLE: u32 = 250;

/// A scenario from which a guided search can derive others.
pub trait Derivable: Subject {
    /// Returns the seed, or `None` if the scenario does not describe one run.
    fn seed(&self) -> Option<u64>;

    /// Returns the profile of the random faults, if there are any.
    fn profile(&self) -> Option<&str>;

    /// Whether a run chooses its random faults from what the programs do.
    fn is_aimed(&self) -> bool;

    /// Returns the goals of the aimed faults.
    fn goals_mut(&mut self) -> &mut Vec<FaultGoal>;

    /// Whether a branch of `parent` may have a shorter period of faults than this subject.
    fn may_shorten(&self, parent: &Self) -> bool;

    /// Whether a branch may send additional requests. They would change a user's own workload.
    fn may_add_ops(&self) -> bool {
        false
    }

    /// Adds an operation that may have any outcome. See [`Self::may_add_ops`].
    fn add_op(&mut self, _op: ScriptedOp) {}

    /// Returns the scenario of the run with `seed`, or `None` if it is invalid.
    fn finish(self, seed: u64) -> Option<Self>;
}

/// A derived scenario that is being built.
pub(super) struct Branch<S> {
    pub(super) scenario: S,
    pub(super) may_add_ops: bool,
    /// The time of the branch point in microseconds.
    at_us: u64,
    /// A label suffix that no fault of the parent has.
    suffix: String,
}

impl<S: Derivable> Branch<S> {
    /// Starts a branch of `parent` at `at_us`. Returns `None` if `parent` has no seed, has too many
    /// earlier branch points, or has ended its faults by then.
    ///
    /// Most branches drop the parent's later random faults. Such a branch also ends its faults a
    /// few ticks after `at_us`, unless the scenario has a script, programs or holds, which may
    /// depend on the duration.
    pub(super) fn new(subject: &S, parent: &S, at_us: u64, stream: &mut Stream) -> Option<Self> {
        // Aimed faults can outlast the duration.
        if at_us >= parent.plan().safety_us && !parent.is_aimed() {
            return None;
        }
        let mut scenario = parent.clone();
        let mut points = parent.plan().branching.points.clone();
        branch_at(&mut points, scenario.goals_mut(), parent.seed()?, at_us)?;
        scenario.plan_mut().branching.points = points;

        let mut suffixes = (1..).map(|number| format!("-search-{number}"));
        let is_used =
            |suffix: &str| (parent.plan().faults.iter()).any(|it| it.label.ends_with(suffix));
        let suffix = suffixes.find(|suffix| !is_used(suffix))?;
        let mut branch = Branch {
            scenario,
            may_add_ops: subject.may_add_ops(),
            at_us,
            suffix,
        };
        if !stream.per_mille(KEEP_FAULTS_PER_MILLE) {
            branch.remove_later_random_faults();
            if subject.may_shorten(parent) {
                branch.end_after(stream.range(CONTINUATION_TICKS) * branch.tick_us());
            }
        }
        Some(branch)
    }

    /// Returns ZooKeeper's `tickTime` in microseconds.
    pub(super) fn tick_us(&self) -> u64 {
        u64::from(self.scenario.plan().ensemble.tick_ms) * 1_000
    }

    /// Returns the time from the branch point to the end of all faults, in microseconds.
    pub(super) fn remaining_us(&self) -> u64 {
        self.scenario.plan().safety_us.saturating_sub(self.at_us)
    }

    /// Adds a random fault whose label contains `name`, and returns the label.
    pub(super) fn add_fault(
        &mut self,
        name: &str,
        trigger: Trigger,
        (action, lasts_us): (Action, Option<u64>),
    ) -> String {
        let label = format!("{RANDOM_PREFIX}{name}{}", self.suffix);
        self.scenario.plan_mut().faults.push(Fault {
            label: label.clone(),
            trigger,
            action,
            lasts_us,
            generated: true,
            aim: None,
        });
        label
    }

    /// Adds random faults of `profile`, shifted so that the first starts within a tick of the
    /// branch point. Aimed faults need no addition, because the new seed chooses them.
    pub(super) fn add_random_faults(&mut self, profile: &str, stream: &mut Stream) {
        if self.scenario.is_aimed() {
            return;
        }
        let mut faults = faults_of_seed(&self.scenario, profile, stream.next_u64());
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
        retain_starting_in(&mut faults, 0..=self.scenario.plan().safety_us);
        self.scenario.plan_mut().faults.append(&mut faults);
    }

    /// Removes the random faults that start after the branch point, and the operations that wait
    /// for them.
    fn remove_later_random_faults(&mut self) {
        let faults = &mut self.scenario.plan_mut().faults;
        let mut started = faults.clone();
        retain_starting_in(&mut started, 0..=self.at_us);
        let started: BTreeSet<String> = started.into_iter().map(|it| it.label).collect();
        let later = faults
            .iter()
            .filter(|it| it.generated && !started.contains(&it.label));
        let later: BTreeSet<String> = later.map(|it| it.label.clone()).collect();
        let is_kept = |label: &str| !later.contains(label);
        faults.retain(|fault| is_kept(&fault.label));
        (self.scenario).keep_ops(&|_, op| op.at.predecessor().is_none_or(is_kept));
    }

    /// Ends all faults `duration_us` after the branch point, and removes later operations.
    fn end_after(&mut self, duration_us: u64) {
        let end_us = self.at_us + duration_us;
        self.scenario.plan_mut().safety_us = end_us;
        (self.scenario).keep_ops(&|_, op| !matches!(op.at, Trigger::At(at) if at.0 > end_us));
    }
}
