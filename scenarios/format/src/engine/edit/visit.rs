//! Visitors for the editable parts of a scenario: fault targets, client lists, times and durations.

use crate::engine::format::Scenario;
use zabsim_simulator::internal::spec::fields::Field;
use zabsim_simulator::internal::spec::settings::{ENVIRONMENT, SETTINGS};
use zabsim_simulator::internal::spec::{Action, EventPattern, Fault, Plan, Target, Trigger};
use zabsim_types::{CreateMode, Op};
use zabsim_workloads::Workload;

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
pub fn each_time(scenario: &mut Scenario, visit: &mut dyn FnMut(&mut u64)) {
    let plan = &mut scenario.plan;
    let faults = plan.faults.iter_mut().map(|fault| &mut fault.trigger);
    let ops = plan.ops.iter_mut().map(|op| &mut op.at);
    for trigger in faults.chain(ops) {
        if let Trigger::At(at) = trigger {
            visit(&mut at.0);
        }
    }
    scenario
        .holds
        .iter_mut()
        .for_each(|hold| visit(&mut hold.at_us));
    visit(&mut plan.safety_us);
}

/// Visits the duration settings that differ from their defaults, passing both ends of a range
/// together. The shrinker uses this to lower settings. Skipping defaults ensures that the shrinker
/// leaves a setting alone after resetting it to its default.
///
/// The tick is excluded. The time limits that the checks enforce are expressed in ticks, so with a
/// tiny tick even a correct ensemble would fail.
fn each_setting(scenario: &mut Scenario, visit: &mut dyn FnMut(&mut [&mut u64])) {
    let mut plain = Plan::of(scenario.plan.ensemble.voters, scenario.plan.clients);
    let settings = SETTINGS.iter().chain(ENVIRONMENT);
    for setting in settings.filter(|setting| setting.key != "tick") {
        let field = (setting.of)(&mut scenario.plan);
        if (setting.of)(&mut plain).assign(&field) {
            visit_duration(field, visit);
        }
    }
    for workload in &mut scenario.workloads {
        let plain = Workload::of(workload.kind);
        for (range, default) in [
            (&mut workload.think_us, plain.think_us),
            (&mut workload.hold_us, plain.hold_us),
        ] {
            if *range != default {
                visit(&mut [&mut range.0, &mut range.1]);
            }
        }
    }
}

/// Visits every duration in microseconds: non-default settings, holds, TTLs, trigger delays, and
/// the durations of faults and their actions. Both ends of a range are passed together, so that
/// they stay ordered.
pub fn each_duration(scenario: &mut Scenario, visit: &mut dyn FnMut(&mut [&mut u64])) {
    each_setting(scenario, visit);
    for hold in &mut scenario.holds {
        visit(&mut [&mut hold.for_us]);
    }
    let plan = &mut scenario.plan;
    for scripted in &mut plan.ops {
        if let Trigger::After { delay_us, .. } = &mut scripted.at {
            visit(&mut [delay_us]);
        }
        if let Op::Create { mode, .. } = &mut scripted.op
            && let CreateMode::PersistentWithTtl { ttl_ms }
            | CreateMode::PersistentSequentialWithTtl { ttl_ms } = mode
        {
            let mut ttl_us = ttl_ms.unsigned_abs() * 1_000;
            visit(&mut [&mut ttl_us]);
            *ttl_ms = (ttl_us / 1_000) as i64;
        }
    }
    for fault in &mut plan.faults {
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
fn visit_duration(field: Field<'_>, visit: &mut dyn FnMut(&mut [&mut u64])) {
    match field {
        Field::Micros(us) => visit(&mut [us]),
        Field::Millis(ms) => {
            let mut us = u64::from(*ms) * 1_000;
            visit(&mut [&mut us]);
            *ms = (us / 1_000) as u32;
        }
        Field::Range((min, max)) => visit(&mut [min, max]),
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::engine::format::spelling::FAULTS;
    use std::collections::BTreeSet;
    use zabsim_types::Time;

    /// Returns the names of an action's fields that have a value, taken from its `Debug` output.
    fn fields(action: &Action) -> Vec<String> {
        let text = format!("{action:?}").replace("to: None", "");
        let words = text.split([' ', '{', '(', '[']);
        let names = words.filter_map(|word| word.strip_suffix(':'));
        names.map(ToString::to_string).collect()
    }

    /// The shrinker must see every target, client list and time of each example fault. The test
    /// recognizes such fields by name, independently of the visitors.
    #[test]
    fn every_target_client_list_and_time_of_a_fault_is_visited() {
        let mut text =
            "name = \"all\"\nplatform = \"cloud\"\nclients = 3\n[[program]]\nname = \"worker\"\nrun = [\"a\"]\n"
                .to_string();
        for (_, lines) in FAULTS.iter().filter(|(_, lines)| lines.starts_with("do")) {
            text += &format!(
                "[[fault]]\nat = \"1s\"\n{}\n",
                lines.replace("\"any\"", "[1]")
            );
        }
        let every = Scenario::parse("all.toml", &text).expect("valid input");
        let durations = |fault: Option<&Fault>| {
            let mut scenario = every.clone();
            scenario.plan.faults = fault.into_iter().cloned().collect();
            let mut count = 0;
            each_duration(&mut scenario, &mut |_| count += 1);
            count
        };
        let mut kinds = BTreeSet::new();
        for fault in &every.plan.faults {
            let mut fault = fault.clone();
            (fault.trigger, fault.lasts_us) = (Trigger::At(Time(0)), None);
            let fields = fields(&fault.action);
            let of = |names: &[&str]| {
                let named = fields
                    .iter()
                    .filter(|field| names.contains(&field.as_str()));
                named.count()
            };
            let (mut targets, mut lists) = (0, 0);
            each_target(&mut fault, &mut |_| targets += 1);
            each_client_list(&mut fault.action, &mut |_| lists += 1);
            let named = of(&["target", "between", "and", "from", "to", "groups"]);
            assert!(targets >= named, "{fault:?}: {targets} of {named} targets");
            assert_eq!(lists, of(&["clients"]), "{fault:?}: lists of clients");
            let times = fields.iter().filter(|field| field.ends_with("_us")).count();
            let visited = durations(Some(&fault)) - durations(None);
            assert_eq!(visited, times, "{fault:?}: times");
            let kind = format!("{:?}", fault.action);
            kinds.insert(kind.split(' ').next().map(ToString::to_string));
        }
        assert!(kinds.len() >= 28, "only {} kinds of faults", kinds.len());
    }
}
