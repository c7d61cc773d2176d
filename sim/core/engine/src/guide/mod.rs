//! Guides a search: derives some of its runs from the states that earlier runs reached. Campaigns
//! and Cargo tests share this module, and each supplies its own description of a run.
//!
//! Each run reports its *landmarks*, the first occurrences of abstract states and of code, and its
//! opportunities for aimed faults. A *derived* run repeats an earlier one up to such a point, and
//! then differs. The design follows greybox fuzzers for distributed systems, such as Mallory (Meng
//! et al., CCS 2023) and CrashFuzz (Gao et al., ICSE 2023).

mod disk_steps;
mod frontier;
mod planner;
mod strategy;
mod yields;

pub use disk_steps::StepFault;
pub use frontier::Start;
pub use planner::{Choice, Feedback, Move, Planner};
pub use strategy::Strategy;

use crate::spec::{BranchPoint, FaultGoal};

/// The maximum number of branch points of a derived run.
const BRANCH_POINTS_MAX: usize = 12;

/// Changes the branch points and goals of the run with `seed` to those of a run that follows it up
/// to `at_us`. Returns `None` if there would be too many branch points.
pub fn branch_at(
    points: &mut Vec<BranchPoint>,
    goals: &mut Vec<FaultGoal>,
    seed: u64,
    at_us: u64,
) -> Option<()> {
    let earlier = points.partition_point(|it| it.at_us < at_us);
    let parent_seed = points.get(earlier).map_or(seed, |it| it.parent_seed);
    points.truncate(earlier);
    points.push(BranchPoint::new(at_us, parent_seed));
    goals.retain(|it| it.after_us <= at_us);
    (points.len() <= BRANCH_POINTS_MAX).then_some(())
}

/// Replaces the `goals` from `at_us` on with `new` ones.
pub fn replace_goals(goals: &mut Vec<FaultGoal>, at_us: u64, new: Vec<FaultGoal>) {
    goals.retain(|it| it.after_us < at_us);
    goals.extend(new);
}
