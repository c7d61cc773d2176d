//! Guides a test's search with the planner and the moves of a campaign.

use super::case::Case;
use crate::derive::{Derivable, Moves};
use crate::subject::Subject;
use std::sync::Arc;
use zabsim_engine::guide::{Move, Planner, Strategy};
use zabsim_engine::spec::{Fault, Trigger};
use zabsim_random::Stream;

/// The name of the random stream from which a move makes its choices.
const STREAM: &str = "test derivation";

/// Returns the planner for a test, or `None` if it has no random faults.
pub(super) fn planner(test: &Case, seed: u64) -> Option<Planner<Arc<Case>>> {
    test.profile()?;
    let strategies = if test.is_aimed() {
        Strategy::AIMING
    } else {
        Strategy::KEEPING_SETTINGS
    };
    Some(Planner::new(strategies.into(), true, seed))
}

/// Returns the case with `seed` that a move produces, or `None` if it has no valid result.
pub(super) fn derive(subject: &Case, chosen: Move<Arc<Case>>, seed: u64) -> Option<Arc<Case>> {
    let stream = &mut Stream::new(seed, STREAM, 0);
    let mut moves = Moves {
        subject,
        seed,
        stream,
    };
    let (case, parent) = match chosen {
        Move::Steer(parent, goals) => (moves.steer(&parent, goals), parent),
        Move::Branch(at) => (moves.branch(&at.parent, &at.landmark), at.parent),
        Move::Interrupt(at) => (moves.interrupt(&at.parent, &at.landmark), at.parent),
        Move::DiskStep(at, fault) => (
            moves.disturb_step(&at.parent, &at.landmark, fault),
            at.parent,
        ),
        Move::Generate(_) | Move::Mutate(..) => return None,
    };
    let mut case = case?;
    if case.programs().is_empty() && !case.is_aimed() {
        end_new_faults_in_time(&mut case, &parent.plan.faults)?;
    }
    Some(Arc::new(case))
}

/// Shortens the faults that would outlast the period of faults. Unlike a scenario, a test continues
/// after that period without a heal, and may expect a healthy ensemble. Returns `None` if a fault
/// would start too late.
fn end_new_faults_in_time(case: &mut Case, inherited: &[Fault]) -> Option<()> {
    let (plan, mut starts_us) = (&mut case.plan, Vec::<(&str, u64)>::new());
    for fault in &mut plan.faults {
        let before = starts_us
            .iter()
            .rfind(|it| Some(it.0) == fault.trigger.predecessor());
        let before_us = before.map_or(0, |it| it.1);
        let start_us = match fault.trigger {
            Trigger::After { delay_us, .. } => before_us + delay_us,
            Trigger::At(at) | Trigger::On { not_before: at, .. } => before_us.max(at.0),
        };
        if inherited.iter().all(|it| it.label != fault.label) {
            let left_us = plan.safety_us.checked_sub(start_us).filter(|it| *it > 0)?;
            fault.lasts_us = fault.lasts_us.map(|it| it.min(left_us));
        }
        starts_us.push((&fault.label, start_us));
    }
    Some(())
}
