//! Finds, for each fault of a run, the earliest branch point whose branches inherit the fault. The
//! parent module defines branches.
//!
//! A branch inherits a random fault if the fault started to wait for its trigger before the branch
//! point. The branch also inherits the faults that are chained to that fault. Such a fault can make
//! a failure likely well before the fault fires and appears in the timeline.

use std::collections::BTreeMap;
use zabsim_simulator::spec::{Aim, Plan};
use zabsim_types::Time;
use zabsim_types::run::{TimelineEntry, Topic};
use zabsim_types::timeline::TimelineEvent;

/// A fault that fired in a run.
#[derive(Clone, Debug)]
pub(super) struct FiredFault {
    /// The earliest branch point whose branches have the fault in their plan. `None` for a scripted
    /// fault, because all branches have it.
    pub(super) scheduled: Option<Time>,
    /// The fault's entry in the timeline.
    pub(super) entry: TimelineEntry,
}

/// Returns the faults in `timeline`. `plan` is the run's generated plan, and its faults began at
/// `origin`. `has_random_faults` specifies whether branches generate their own faults.
/// `aims` has the aimed faults, each with the time at which the run chose it.
pub(super) fn fired_faults<'a>(
    plan: &Plan,
    aims: impl Iterator<Item = (Time, &'a Aim)>,
    timeline: &[TimelineEntry],
    origin: Time,
    has_random_faults: bool,
) -> Vec<FiredFault> {
    let mut starts: BTreeMap<String, Time> = BTreeMap::new();
    for (at, aim) in aims {
        starts.extend(aim.faults().into_iter().map(|fault| (fault.label, at)));
    }
    for fault in &plan.faults {
        let start = match fault.trigger.predecessor() {
            Some(label) => starts.get(label).copied(),
            None => fault.trigger.start_time().map(|at| origin.plus(at.0)),
        };
        if let Some(start) = start
            && has_random_faults
            && fault.generated
        {
            starts.insert(fault.label.clone(), start);
        }
    }
    let mut fired = Vec::new();
    for entry in timeline.iter().filter(|entry| entry.topic == Topic::Fault) {
        if let TimelineEvent::FaultInjected { label, .. } = entry.event() {
            fired.push(FiredFault {
                scheduled: starts.get(label.as_str()).copied(),
                entry: entry.clone(),
            });
        }
    }
    fired
}
