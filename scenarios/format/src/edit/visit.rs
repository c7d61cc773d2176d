//! Visitors for the editable parts of a scenario: fault targets, client lists, times and durations.

pub use zabsim_driver::edit::{each_client_list, each_duration, each_target, each_time, ends};

use crate::format::Scenario;
use zabsim_driver::Subject;
use zabsim_driver::edit::visit_duration;
use zabsim_simulator::spec::settings::{ENVIRONMENT, SETTINGS};
use zabsim_simulator::spec::{Plan, ScriptedOp, Trigger};
use zabsim_simulator::{ProgramOutline, ProgramSpec};
use zabsim_types::{CreateMode, Op};
use zabsim_workloads::Workload;

impl Subject for Scenario {
    fn plan(&self) -> &Plan {
        &self.plan
    }

    fn plan_mut(&mut self) -> &mut Plan {
        &mut self.plan
    }

    fn programs(&self) -> Vec<ProgramOutline> {
        ProgramSpec::outlines(&self.programs)
    }

    fn keep_ops(&mut self, keep: &dyn Fn(usize, &ScriptedOp) -> bool) {
        self.retain_ops(keep);
    }

    fn forget_fault(&mut self, label: &str) {
        self.expect.faults.remove(label);
    }

    fn forget_after(&mut self, end_us: u64) {
        self.retain_holds(|_, hold| hold.at_us <= end_us);
    }

    fn each_other_time(&mut self, visit: &mut dyn FnMut(&mut u64)) {
        self.holds
            .iter_mut()
            .for_each(|hold| visit(&mut hold.at_us));
    }

    fn each_other_duration(&mut self, visit: &mut dyn FnMut(&mut [&mut u64])) {
        each_other_duration(self, visit);
    }

    fn start_us(&self) -> u64 {
        self.clients_start_us()
    }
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

/// Visits the durations of non-default settings, holds, TTLs and the triggers of operations.
fn each_other_duration(scenario: &mut Scenario, visit: &mut dyn FnMut(&mut [&mut u64])) {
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
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::format::spelling::FAULTS;
    use std::collections::BTreeSet;
    use zabsim_simulator::spec::{Action, Fault};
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
        text +=
            "[[fault]]\nlabel = \"label\"\nat = \"1s\"\ndo = { pause = \"s1\" }\nfor = \"1s\"\n";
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
