//! Visits, generates and removes the faults of a scenario.

use crate::subject::Subject;
use std::collections::BTreeSet;
use std::ops::{Range, RangeInclusive};
use zabsim_engine::faults::{generate_faults, generate_host_faults};
use zabsim_engine::spec::fields::Field;
use zabsim_engine::spec::{Action, Aim, EventPattern, Fault, Target, Trigger};
use zabsim_types::Time;

/// Visits every target of a fault. A list of targets is visited before its members.
pub fn each_target(fault: &mut Fault, visit: &mut dyn FnMut(&mut Target)) {
    if let Trigger::On { event, .. } = &mut fault.trigger {
        let (one, other) = ends(event);
        for target in [one, other].into_iter().flatten().flatten() {
            visit_target(target, visit);
        }
    }
    for keyed in fault.action.fields() {
        match keyed.field {
            Field::Servers(target)
            | Field::OtherEnd(target)
            | Field::MaybeServers(Some(target)) => {
                visit_target(target, visit);
            }
            Field::Groups(groups) => {
                for target in groups.iter_mut().flatten() {
                    visit_target(target, visit);
                }
            }
            _ => {}
        }
    }
}

fn visit_target(target: &mut Target, visit: &mut dyn FnMut(&mut Target)) {
    visit(target);
    if let Target::Several(targets) = target {
        for target in targets {
            visit_target(target, visit);
        }
    }
}

/// Returns the server filters of an event pattern: its sender and receiver, or its only server.
pub fn ends(
    event: &mut EventPattern,
) -> (Option<&mut Option<Target>>, Option<&mut Option<Target>>) {
    match event {
        EventPattern::Send { from, to, .. } | EventPattern::Receive { from, to, .. } => {
            (Some(from), Some(to))
        }
        EventPattern::Disk { at, .. }
        | EventPattern::Note { at, .. }
        | EventPattern::Site { at, .. } => (Some(at), None),
        EventPattern::Reply { .. } | EventPattern::Notified { .. } => (None, None),
    }
}

/// Visits the action's list of clients, if it has one.
pub fn each_client_list(action: &mut Action, visit: &mut dyn FnMut(&mut Vec<u32>)) {
    for keyed in action.fields() {
        if let Field::Clients(clients, _) = keyed.field {
            visit(clients);
        }
    }
}

/// Visits every scripted time in microseconds. The end of the fault period comes last.
pub fn each_time<S: Subject>(scenario: &mut S, visit: &mut dyn FnMut(&mut u64)) {
    let plan = scenario.plan_mut();
    let faults = plan.faults.iter_mut().map(|fault| &mut fault.trigger);
    let ops = plan.ops.iter_mut().map(|op| &mut op.at);
    for trigger in faults.chain(ops) {
        if let Trigger::At(at) = trigger {
            visit(&mut at.0);
        }
    }
    scenario.each_other_time(visit);
    visit(&mut scenario.plan_mut().safety_us);
}

/// Visits every duration in microseconds. Both ends of a range are passed together, so that they
/// stay ordered.
pub fn each_duration<S: Subject>(scenario: &mut S, visit: &mut dyn FnMut(&mut [&mut u64])) {
    scenario.each_other_duration(visit);
    for fault in &mut scenario.plan_mut().faults {
        match &mut fault.trigger {
            Trigger::After { delay_us, .. } => visit(&mut [delay_us]),
            Trigger::On { not_before, .. } => visit(&mut [&mut not_before.0]),
            Trigger::At(_) => {}
        }
        if let Some(duration_us) = &mut fault.lasts_us {
            visit(&mut [duration_us]);
        }
        for keyed in fault.action.fields() {
            visit_duration(keyed.field, visit);
        }
    }
}

/// Visits `field` in microseconds if it is a duration or a range of durations.
pub fn visit_duration(field: Field<'_>, visit: &mut dyn FnMut(&mut [&mut u64])) {
    match field {
        Field::Micros(us) => visit(&mut [us]),
        Field::Millis(ms) | Field::MaybeMillis(Some(ms)) => {
            let mut us = u64::from(*ms) * 1_000;
            visit(&mut [&mut us]);
            *ms = (us / 1_000) as u32;
        }
        Field::Range((min, max)) => visit(&mut [min, max]),
        _ => {}
    }
}

/// Returns the scenario without the faults at these indices.
pub fn without_faults<S: Subject>(scenario: &S, indices: Range<usize>) -> S {
    let mut out = scenario.clone();
    let selected = scenario.plan().faults.iter().take(indices.end);
    for fault in selected.skip(indices.start) {
        remove_fault(&mut out, &fault.label);
    }
    out
}

/// Returns the scenario without the faults of `aims`.
pub fn without_aims<'a, S: Subject>(scenario: &S, aims: impl Iterator<Item = &'a Aim>) -> S {
    let mut out = scenario.clone();
    for fault in aims.flat_map(Aim::faults) {
        remove_fault(&mut out, &fault.label);
    }
    out
}

/// Removes the fault with this label, if any. Also removes the *orphans*: the faults and operations
/// that waited for the removed fault and cannot inherit its trigger.
pub fn remove_fault<S: Subject>(scenario: &mut S, label: &str) {
    let Some(at) = (scenario.plan().faults.iter()).position(|it| it.label == label) else {
        return;
    };
    let removed = scenario.plan_mut().faults.remove(at);
    scenario.forget_fault(&removed.label);
    let mut orphans = Vec::new();
    for fault in &mut scenario.plan_mut().faults {
        let ends_removed = fault.action.ended_label() == Some(&removed.label);
        if ends_removed || !inherit_trigger(&mut fault.trigger, &removed) {
            orphans.push(fault.label.clone());
        }
    }
    let ops = scenario.plan_mut().ops.iter_mut();
    let is_kept: Vec<bool> = ops
        .map(|op| inherit_trigger(&mut op.at, &removed))
        .collect();
    scenario.keep_ops(&|place, _| is_kept[place]);
    while let Some(orphan) = orphans.pop() {
        remove_fault(scenario, &orphan);
    }
}

/// Makes a trigger that refers to `removed` inherit that fault's trigger. Returns false if that is
/// impossible, in which case the trigger's owner must be removed.
fn inherit_trigger(trigger: &mut Trigger, removed: &Fault) -> bool {
    match trigger {
        Trigger::After { label, delay_us } if *label == removed.label => {
            let extra_delay_us = *delay_us;
            *trigger = match &removed.trigger {
                Trigger::At(at) => Trigger::At(Time(at.0 + extra_delay_us)),
                Trigger::After { label, delay_us } => Trigger::After {
                    label: label.clone(),
                    delay_us: delay_us + extra_delay_us,
                },
                Trigger::On { .. } => return false,
            };
            true
        }
        Trigger::On {
            after, not_before, ..
        } if after.as_ref() == Some(&removed.label) => {
            *after = match &removed.trigger {
                Trigger::At(at) => {
                    *not_before = (*not_before).max(*at);
                    None
                }
                other => other.predecessor().map(String::from),
            };
            true
        }
        _ => true,
    }
}

/// Generates the random faults of the servers, clients and programs for a whole run.
pub fn faults_of_seed<S: Subject>(scenario: &S, profile: &str, seed: u64) -> Vec<Fault> {
    let mut faults = generate_faults(seed, profile, scenario.plan());
    faults.extend(generate_host_faults(
        seed,
        profile,
        scenario.plan(),
        &scenario.programs(),
    ));
    faults
}

/// Keeps the faults that fire, or start to wait for their event, within `period_us`. Also keeps
/// each fault whose trigger waits for a kept fault.
pub fn retain_starting_in(faults: &mut Vec<Fault>, period_us: RangeInclusive<u64>) {
    let mut kept = BTreeSet::<String>::new();
    faults.retain(|fault| {
        let is_kept = match fault.trigger.predecessor() {
            Some(label) => kept.contains(label),
            None => (fault.trigger.start_time()).is_some_and(|at| period_us.contains(&at.0)),
        };
        is_kept && kept.insert(fault.label.clone())
    });
}

/// Appends `suffix` to the fault's label and to the labels that it waits for or ends.
pub fn relabel(fault: &mut Fault, suffix: &str) {
    fault.label += suffix;
    if let Some(label) = fault.trigger.predecessor_mut() {
        *label += suffix;
    }
    if let Action::End { label: Some(label) } = &mut fault.action {
        *label = format!("{label}{suffix}").into();
    }
}
