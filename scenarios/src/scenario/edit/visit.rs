//! The parts of a scenario that can be changed: all targets of a fault, all lists of clients, all times.

use crate::scenario::format::Scenario;
use crate::workload::Workload;
use zabsim::plan::{Action, EventPattern, Fault, Plan, ProgramFault, Target, Trigger};
use zabsim_types::{CreateMode, Op};

/// Every target that a fault names, whole lists before their members.
pub(crate) fn each_target(fault: &mut Fault, visit: &mut dyn FnMut(&mut Target)) {
    if let Trigger::On { event, .. } = &mut fault.trigger {
        let (one, other) = ends(event);
        for target in [one, other].into_iter().flatten().flatten() {
            visit_target(target, visit);
        }
    }
    match &mut fault.action {
        Action::Crash { target, .. }
        | Action::Restart { target }
        | Action::Pause { target }
        | Action::SlowDisk { target, .. }
        | Action::FsyncError { target }
        | Action::DiskErrorOnce { target }
        | Action::NewAddress { target }
        | Action::DiskFull { target }
        | Action::Wipe { target }
        | Action::BitRot { target, .. }
        | Action::BadRead { target }
        | Action::ClockJump { target, .. }
        | Action::ClockDrift { target, .. }
        | Action::SlowStage { target, .. }
        | Action::ClientMove {
            to: Some(target), ..
        } => visit_target(target, visit),
        Action::Partition { groups } => {
            for target in groups.iter_mut().flatten() {
                visit_target(target, visit);
            }
        }
        Action::OneWay {
            from: between,
            to: and,
        }
        | Action::Flap { between, and, .. }
        | Action::Reset { between, and, .. }
        | Action::Delay { between, and, .. }
        | Action::Stall { between, and }
        | Action::Bandwidth { between, and, .. } => {
            visit_target(between, visit);
            visit_target(and, visit);
        }
        Action::ClientMove { to: None, .. }
        | Action::RollingRestart { .. }
        | Action::ElectionLoss { .. }
        | Action::ClientCrash { .. }
        | Action::ClientPause { .. }
        | Action::ClientCut { .. }
        | Action::ClientDelay { .. }
        | Action::ClientStall { .. }
        | Action::ClientDuplicate { .. }
        | Action::Program { .. }
        | Action::Mark
        | Action::Heal => {}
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

/// What narrows an event down.
pub(crate) fn ends(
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

/// The list of clients that an action names, if it names any.
pub(crate) fn each_client_list(action: &mut Action, visit: &mut dyn FnMut(&mut Vec<u32>)) {
    match action {
        Action::ClientCrash { clients }
        | Action::ClientPause { clients }
        | Action::ClientMove { clients, .. }
        | Action::ClientCut { clients }
        | Action::ClientDelay { clients, .. }
        | Action::ClientStall { clients }
        | Action::ClientDuplicate { clients } => visit(clients),
        Action::Crash { .. }
        | Action::Restart { .. }
        | Action::Pause { .. }
        | Action::RollingRestart { .. }
        | Action::Partition { .. }
        | Action::OneWay { .. }
        | Action::Flap { .. }
        | Action::Reset { .. }
        | Action::Delay { .. }
        | Action::Stall { .. }
        | Action::Bandwidth { .. }
        | Action::ElectionLoss { .. }
        | Action::SlowDisk { .. }
        | Action::FsyncError { .. }
        | Action::DiskErrorOnce { .. }
        | Action::NewAddress { .. }
        | Action::DiskFull { .. }
        | Action::Wipe { .. }
        | Action::BitRot { .. }
        | Action::BadRead { .. }
        | Action::ClockJump { .. }
        | Action::ClockDrift { .. }
        | Action::SlowStage { .. }
        | Action::Program { .. }
        | Action::Mark
        | Action::Heal => {}
    }
}

/// Every point in time at which something is scripted, in microseconds, the end of the faults last.
pub(crate) fn each_time(scenario: &mut Scenario, visit: &mut dyn FnMut(&mut u64)) {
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

/// The durations of the settings that are not as they would be if nothing were said. Of a range both ends. Settings go one way: to
/// what they are when nothing is said, or to less. The tick is none of them: what is promised within so many ticks would be
/// another promise, which nobody keeps in a millisecond.
fn each_setting(scenario: &mut Scenario, visit: &mut dyn FnMut(&mut [&mut u64])) {
    let plain = Plan::of(scenario.plan.ensemble.voters, scenario.plan.clients);
    let plan = &mut scenario.plan;
    for (ms, default_ms) in [
        (&mut plan.session_timeout_ms, plain.session_timeout_ms),
        (
            &mut plan.ensemble.sweep_interval_ms,
            plain.ensemble.sweep_interval_ms,
        ),
    ] {
        if *ms != default_ms {
            let mut us = u64::from(*ms) * 1_000;
            visit(&mut [&mut us]);
            *ms = (us / 1_000) as u32;
        }
    }
    let (climate, mut default) = (&mut plan.climate, plain.climate);
    for (range, default) in climate.ranges_mut().into_iter().zip(default.ranges_mut()) {
        if *range != *default {
            visit(&mut [&mut range.0, &mut range.1]);
        }
    }
    if climate.clock_offset_us_max != default.clock_offset_us_max {
        visit(&mut [&mut climate.clock_offset_us_max]);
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

/// Every duration of the script: how long a fault lasts, how long after another it strikes, and what its action has of its
/// own; and those settings that stand in the file. Of a range both ends, which stay in order when both are treated alike.
pub(crate) fn each_duration(scenario: &mut Scenario, visit: &mut dyn FnMut(&mut [&mut u64])) {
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
        if let Some(lasts_us) = &mut fault.lasts_us {
            visit(&mut [lasts_us]);
        }
        match &mut fault.action {
            Action::RollingRestart { gap_us } => visit(&mut [gap_us]),
            Action::Flap { down_us, up_us, .. } => {
                visit(&mut [down_us]);
                visit(&mut [up_us]);
            }
            Action::Delay { extra_us, .. }
            | Action::ClientDelay { extra_us, .. }
            | Action::SlowDisk { extra_us, .. }
            | Action::SlowStage { extra_us, .. } => {
                visit(&mut [&mut extra_us.0, &mut extra_us.1]);
            }
            Action::ClockJump { by_us, .. } => visit(&mut [by_us]),
            Action::Program { fault, .. } => match fault {
                ProgramFault::Delay { extra_us } => {
                    visit(&mut [&mut extra_us.0, &mut extra_us.1]);
                }
                ProgramFault::ClockJump { by_us } => visit(&mut [by_us]),
                ProgramFault::Crash
                | ProgramFault::Pause
                | ProgramFault::Reset
                | ProgramFault::Cut
                | ProgramFault::Stall
                | ProgramFault::Expire => {}
            },
            Action::Crash { .. }
            | Action::Restart { .. }
            | Action::Pause { .. }
            | Action::Partition { .. }
            | Action::OneWay { .. }
            | Action::Reset { .. }
            | Action::Stall { .. }
            | Action::Bandwidth { .. }
            | Action::ElectionLoss { .. }
            | Action::FsyncError { .. }
            | Action::DiskErrorOnce { .. }
            | Action::NewAddress { .. }
            | Action::DiskFull { .. }
            | Action::Wipe { .. }
            | Action::BitRot { .. }
            | Action::BadRead { .. }
            | Action::ClockDrift { .. }
            | Action::ClientCrash { .. }
            | Action::ClientPause { .. }
            | Action::ClientMove { .. }
            | Action::ClientCut { .. }
            | Action::ClientStall { .. }
            | Action::ClientDuplicate { .. }
            | Action::Mark
            | Action::Heal => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::scenario::format::spelling::EVERY_KEY;
    use std::collections::BTreeSet;
    use zabsim_types::Time;

    /// The names of an action's fields that hold something, as `Debug` prints them.
    fn fields(action: &Action) -> Vec<String> {
        let text = format!("{action:?}").replace("to: None", "");
        let words = text.split([' ', '{', '(', '[']);
        let names = words.filter_map(|word| word.strip_suffix(':'));
        names.map(ToString::to_string).collect()
    }

    /// `format.toml` has each fault. A field that is a target, a list of clients or a time must be offered to the shrinker; by its
    /// name the test knows which is one, independently of the code above.
    #[test]
    fn every_target_client_list_and_time_of_a_fault_is_visited() {
        let every = Scenario::parse("format.toml", EVERY_KEY).expect("it is tested to be right");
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
