//! The interface through which shrinking and guidance edit a run's description.

use zabsim_engine::spec::{Plan, ProgramOutline, ScriptedOp};

/// A *scenario* in the general sense: a scenario file, or the faults of a Cargo test's run. The
/// provided methods suit one that has nothing to edit besides its faults.
pub trait Subject: Clone + 'static {
    /// Returns the plan with the faults that may be edited.
    fn plan(&self) -> &Plan;

    /// Returns the same plan for editing.
    fn plan_mut(&mut self) -> &mut Plan;

    /// Returns the unmodified programs.
    fn programs(&self) -> Vec<ProgramOutline>;

    /// Keeps the scripted operations that `keep` accepts. It also receives their indices.
    fn keep_ops(&mut self, _keep: &dyn Fn(usize, &ScriptedOp) -> bool) {}

    /// Removes the references outside the plan to a fault that has been removed.
    fn forget_fault(&mut self, _label: &str) {}

    /// Removes the steps outside the plan that start after `end_us`.
    fn forget_after(&mut self, _end_us: u64) {}

    /// Visits the scheduled times outside the plan, in microseconds.
    fn each_other_time(&mut self, _visit: &mut dyn FnMut(&mut u64)) {}

    /// Visits the durations that may be shortened, except those of faults, in microseconds.
    fn each_other_duration(&mut self, _visit: &mut dyn FnMut(&mut [&mut u64])) {}

    /// Returns the time at which the built-in clients start, in microseconds.
    fn start_us(&self) -> u64 {
        0
    }
}
