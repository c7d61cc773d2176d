//! Serializes a scenario to TOML.

use super::key_names::KeyNames;
use super::{Scenario, action, claims, duration_text, field, outcome, quoted, trigger};
use zabsim_simulator::seed_text;
use zabsim_simulator::spec::Plan;
use zabsim_simulator::spec::settings::{ENVIRONMENT, SETTINGS, Setting};
use zabsim_types::release::Release;
use zabsim_types::{OpKind, ServerId, SyncMode, text};
use zabsim_workloads::{MIXED, Workload};

impl Scenario {
    /// Formats the scenario as TOML. [`Scenario::parse`] reads it back as an equal scenario.
    pub fn to_toml(&self) -> String {
        self.to_toml_in(KeyNames::Current)
    }

    pub(crate) fn to_toml_in(&self, names: KeyNames) -> String {
        let plan = &self.plan;
        let mut out = format!(
            "name = {}\nabout = {}\n",
            quoted(&plan.name),
            quoted(&plan.about)
        );
        let mut line = |text: String| {
            out.push_str(&text);
            out.push('\n');
        };
        if let Some(seed) = self.seed {
            line(format!("seed = \"{}\"", seed_text(seed)));
        }
        if let Some(strict) = self.strict {
            line(format!("strict = {strict}"));
        }
        if !plan.bugs.is_empty() {
            let ids: Vec<&str> = plan.bugs.members().map(|bug| bug.entry().id).collect();
            line(format!("bugs = {ids:?}"));
        }
        if plan.ensemble.rules.release != Release::LATEST {
            line(format!("release = \"{}\"", plan.ensemble.rules.release));
        }
        if let Some(path) = &self.tree {
            line(format!("tree = {}", quoted(path)));
        }
        if !self.generate_all {
            self.write_plan(names, &mut out);
        }
        out.push_str(&super::variables::write(&self.variables));
        if let Some(server) = &plan.ensemble.real_servers {
            out.push_str(&super::server::write(server));
        }
        for program in &self.programs {
            out.push_str(&super::program::write(program));
        }
        out.push_str(&super::branching::write(&plan.branching));
        if let Some(profile) = &self.random {
            let profile = if profile == "calm" { "none" } else { profile };
            out.push_str(&format!("\n[random]\nprofile = {}\n", quoted(profile)));
            out.push_str(&super::fault_selection::write(&self.fault_selection));
            if self.generate_all {
                out.push_str("generate_all = true\n");
            }
        }
        self.write_expect(&mut out);
        out + &super::accept::write(&self.accepted)
    }

    /// Writes the ensemble, settings, workloads and script. Omits defaults, except for `servers`,
    /// `clients` and `duration`, which people expect to see.
    fn write_plan(&self, names: KeyNames, out: &mut String) {
        let (plan, ensemble) = (&self.plan, &self.plan.ensemble);
        let mut line = |text: String| {
            out.push_str(&text);
            out.push('\n');
        };
        line(format!("servers = {}", ensemble.voters));
        if !plan.deployment.client_ports.is_empty() {
            line(format!("client_ports = {:?}", plan.deployment.client_ports));
        }
        for (key, value, default) in [
            ("observers", ensemble.observers, 0),
            ("joiners", ensemble.joiners, 0),
        ] {
            if value != default {
                line(format!("{key} = {value}"));
            }
        }
        line(format!("clients = {}", plan.clients));
        line(format!("duration = \"{}\"", duration_text(plan.safety_us)));
        non_default_settings(SETTINGS, plan)
            .into_iter()
            .for_each(&mut line);
        super::client_options::write(plan.client_options).for_each(&mut line);
        if !plan.read_only_clients.is_empty() {
            line(format!("read_only_clients = {:?}", plan.read_only_clients));
        }
        if !ensemble.groups.is_empty() {
            let group = |g: &Vec<ServerId>| {
                format!(
                    "[{}]",
                    g.iter()
                        .map(|s| format!("\"{s}\""))
                        .collect::<Vec<_>>()
                        .join(", ")
                )
            };
            line(format!(
                "groups = [{}]",
                ensemble
                    .groups
                    .iter()
                    .map(group)
                    .collect::<Vec<_>>()
                    .join(", ")
            ));
        }
        if !ensemble.weights.is_empty() {
            let weights = ensemble
                .weights
                .iter()
                .map(|(server, weight)| format!("[\"{server}\", {weight}]"));
            line(format!(
                "weights = [{}]",
                weights.collect::<Vec<_>>().join(", ")
            ));
        }
        let environment = non_default_settings(ENVIRONMENT, plan);
        if !environment.is_empty() {
            line(format!("\n[environment]\n{}", environment.join("\n")));
        }
        out.push_str(&super::names::write(&plan.deployment));
        for workload in &self.workloads {
            out.push_str(&workload_toml(workload));
        }
        for (position, hold) in self.holds.iter().enumerate() {
            out.push_str(&format!(
                "\n[[hold]]\nclient = {}\nat = \"{}\"\n{} = {}\nfor = \"{}\"\n",
                hold.client,
                duration_text(hold.at_us),
                hold.recipe.word(),
                quoted(&hold.path),
                duration_text(hold.for_us)
            ));
            self.expect.write_hold(position, out);
        }
        let no_outcomes = Vec::new();
        for (index, scripted) in plan.ops.iter().enumerate() {
            out.push_str(&format!("\n[[op]]\nclient = {}\n", scripted.client));
            trigger::write(&scripted.at, names.pick("notification", "told"), out);
            out.push_str(&format!("do = {}\n", text::op(&scripted.op)));
            let allowed = self.expect.outcomes.get(index).unwrap_or(&no_outcomes);
            if !allowed.is_empty() {
                out.push_str(&format!("expect = {}\n", outcome::write(allowed)));
            }
            if let Some(claim) = self.op_claims.get(&index) {
                claims::write(claim, names, out);
            }
        }
        for fault in &plan.faults {
            out.push_str(&format!("\n[[fault]]\nlabel = {}\n", quoted(&fault.label)));
            super::fault_origin::write(fault, names, out);
            trigger::write(&fault.trigger, names.pick("notification", "told"), out);
            out.push_str(&format!("do = {}\n", action::write(&fault.action)));
            if let Some(duration_us) = fault.lasts_us {
                out.push_str(&format!("for = \"{}\"\n", duration_text(duration_us)));
            }
            self.expect.write_fault(&fault.label, out);
        }
    }

    fn write_expect(&self, out: &mut String) {
        let body = self.expect.write(self.plan.data_loss_allowed);
        if !body.is_empty() {
            out.push_str("\n[expect]\n");
            out.push_str(&body);
        }
    }
}

/// Returns a line for each of `settings` that differs from its default.
fn non_default_settings(settings: &[Setting], plan: &Plan) -> Vec<String> {
    let (mut defaults, mut plan) = (Plan::of(plan.ensemble.voters, plan.clients), plan.clone());
    let line = |setting: &Setting| {
        let text = field::write(&(setting.of)(&mut plan));
        let differs = text != field::write(&(setting.of)(&mut defaults));
        text.filter(|_| differs)
            .map(|text| format!("{} = {text}", setting.key))
    };
    settings.iter().filter_map(line).collect()
}

fn workload_toml(workload: &Workload) -> String {
    let defaults = Workload::of(workload.kind);
    let mut out = format!("\n[[workload]]\nkind = \"{}\"\n", workload.kind.name());
    let mut line = |text: String| {
        out.push_str(&text);
        out.push('\n');
    };
    if !workload.ops.is_empty() {
        let word = |kind: &OpKind| {
            let found = MIXED.iter().find(|(_, known)| known == kind);
            quoted(found.expect("every mixed operation has a keyword").0)
        };
        let ops: Vec<String> = workload.ops.iter().map(word).collect();
        line(format!("ops = [{}]", ops.join(", ")));
    }
    if workload.keys != defaults.keys {
        line(format!("keys = {}", workload.keys));
    }
    if !workload.clients.is_empty() {
        line(format!("clients = {:?}", workload.clients));
    }
    if workload.is_open {
        line(format!("every = {}", field::range(workload.think_us)));
    } else if workload.think_us != defaults.think_us {
        line(format!("think = {}", field::range(workload.think_us)));
    }
    if workload.hold_us != defaults.hold_us {
        line(format!("hold = {}", field::range(workload.hold_us)));
    }
    if workload.sync == SyncMode::Leader {
        line("sync = \"leader\"".to_string());
    }
    out
}
