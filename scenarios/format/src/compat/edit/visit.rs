//! Visits the targets, clients, times and durations of a scenario, for editing.

use crate::compat::scenario::Scenario;
use crate::engine::edit::visit as engine;
use zabsim_simulator::plan::{Action, EventPattern, Fault, Target};
use zabsim_types::internal::released::Released;

/// Visits every target of a fault. A list of targets is visited before its members.
pub fn each_target(fault: &mut Fault, visit: &mut dyn FnMut(&mut Target)) {
    let mut edited = fault.to_engine();
    engine::each_target(&mut edited, &mut |target| {
        let mut released = Target::from_engine(target);
        visit(&mut released);
        *target = released.to_engine();
    });
    *fault = Fault::from_engine(&edited);
}

/// Returns the server filters of an event pattern: its sender and receiver, or its only server.
pub fn ends(
    event: &mut EventPattern,
) -> (Option<&mut Option<Target>>, Option<&mut Option<Target>>) {
    match event {
        EventPattern::Send { from, to, .. } | EventPattern::Receive { from, to, .. } => {
            (Some(from), Some(to))
        }
        EventPattern::Disk { at, .. } | EventPattern::Note { at, .. } => (Some(at), None),
        EventPattern::Reply { .. } | EventPattern::Told { .. } => (None, None),
    }
}

/// Visits the action's list of clients, if it has one.
pub fn each_client_list(action: &mut Action, visit: &mut dyn FnMut(&mut Vec<u32>)) {
    let mut edited = action.to_engine();
    engine::each_client_list(&mut edited, visit);
    *action = Action::from_engine(&edited);
}

/// Visits every scripted time in microseconds. The end of the fault period comes last.
pub fn each_time(scenario: &mut Scenario, visit: &mut dyn FnMut(&mut u64)) {
    scenario.edit(|scenario| engine::each_time(scenario, visit));
}

/// Visits every duration in microseconds: non-default settings, holds, TTLs, trigger delays, and
/// the durations of faults and their actions. Both ends of a range are passed together, so that
/// they stay ordered.
pub fn each_duration(scenario: &mut Scenario, visit: &mut dyn FnMut(&mut [&mut u64])) {
    scenario.edit(|scenario| engine::each_duration(scenario, visit));
}
