//! Builds shrinking candidates whose runs share a beginning, so that they can continue from one
//! checkpoint.
//!
//! The shared beginning is either a *warm-up*, a fault-free period in which the system starts, or
//! the time before a [`BranchPoint`], at which a run changes its seed.

use zabsim_format::format::Scenario;
use zabsim_simulator::spec::{BranchPoint, Branching};

/// Returns the scenario with a warm-up that uses `seed`. Returns `None` unless the scenario has
/// real servers, no programs and no branching yet. The failure may not survive this change, because
/// the faults then start after the ensemble is running.
pub(super) fn with_warm_up(scenario: &Scenario, seed: u64) -> Option<Scenario> {
    let mut out = copy_if_branchable(scenario).filter(|it| it.programs.is_empty())?;
    out.add_warm_up(Some(seed));
    Some(out)
}

/// Returns the scenario with a branch point before its first fault. The run with `seed` stays the
/// same. Returns `None` if no time precedes that fault, or if `copy_if_branchable` rejects the
/// scenario.
pub(super) fn with_branch_point(scenario: &Scenario, seed: u64) -> Option<Scenario> {
    let mut out = copy_if_branchable(scenario)?;
    let starts = (out.plan.faults.iter()).filter_map(|it| it.trigger.start_time());
    let at_us = match out.waits_for_programs() {
        // Fault times count from when the programs are ready, so a branch point at 0 shares their
        // startup. Shrinking cannot move a fault before that point.
        true => 0,
        false => starts.min()?.0.checked_sub(1)?,
    };
    let mut branching = Branching::default();
    branching.points.push(BranchPoint::new(at_us, seed));
    out.plan.branching = branching;
    Some(out)
}

/// Returns a copy of the scenario if it has real processes, and no branching yet.
fn copy_if_branchable(scenario: &Scenario) -> Option<Scenario> {
    (scenario.has_processes() && scenario.plan.branching.is_empty()).then(|| scenario.clone())
}
