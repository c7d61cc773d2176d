//! Chooses the workloads for a deployment that declares no property, and writes their scenario
//! text.

use super::system::{Loss, System};
use regex::Regex;
use std::collections::BTreeSet;
use zabsim_format::internal::format::{Expect, Scenario, zookeeper_workload};
use zabsim_simulator::internal::ProgramSpec;
use zabsim_simulator::internal::spec::{Action, Plan, ProgramKind, Readiness, aliases};
use zabsim_types::internal::circumstances::{ANY_FAULT, Acceptance};
use zabsim_types::text::{quoted, short};

/// The maximum length of a quoted error, in characters.
const ERROR_CHARS_MAX: usize = 200;

/// One address of a service.
struct Server {
    program: String,
    /// `HOST:PORT`.
    address: String,
}

/// A workload that may fit some services.
pub(super) struct Candidate {
    system: System,
    servers: Vec<Server>,
    /// The reason why its commands cannot start, if that is known.
    pub(super) problem: Option<String>,
    /// Whether it got a response in the trial.
    pub(super) has_started: bool,
}

/// Whether the program's output or history is checked.
pub(super) fn has_property(program: &ProgramSpec) -> bool {
    let host = &program.host;
    !program.claims.is_empty()
        || !host.expectations.is_empty()
        || host.history.is_some()
        || host.ready == Some(Readiness::Sdk)
}

/// Whether the scenario has its own property or workload. A job that others wait for is a setup.
pub(super) fn declares_property(scenario: &Scenario) -> bool {
    let awaited = BTreeSet::from_iter(scenario.programs.iter().flat_map(|it| &it.host.after));
    let is_test = |program: &ProgramSpec| match program.host.kind {
        None | Some(ProgramKind::Service) => has_property(program),
        Some(ProgramKind::Job) => has_property(program) || !awaited.contains(&program.name),
        Some(_) => true,
    };
    let is_lasting = |it: &&ProgramSpec| !it.host.layers.common.is_scaled();
    scenario.programs.iter().filter(is_lasting).any(is_test)
        || scenario.plan.clients > 0
        || scenario.expect != Expect::default()
}

/// Whether the faults may wait for more programs. Scripted faults keep their times, except for the
/// rollouts of an upgrade.
pub(super) fn may_delay_faults(scenario: &Scenario) -> bool {
    let mut faults = scenario.plan.faults.iter();
    faults.all(|it| matches!(it.action, Action::Rollout { .. }))
}

impl Candidate {
    /// Returns a candidate for each recognized system, and one for the remaining published ports.
    pub(super) fn find(scenario: &Scenario) -> Result<Vec<Candidate>, String> {
        let mut remaining = scenario.resolve()?.0.programs;
        // A workload expects each of its servers both at the start and at the end.
        remaining.retain(|it| !it.host.layers.common.is_scaled());
        let servers = (1..=scenario.plan.ensemble.servers()).map(|id| format!("s{id}"));
        let hosts = Vec::from_iter(servers.chain(ProgramSpec::all_names(&scenario.programs)));
        let aliases = aliases(&scenario.plan.deployment, &hosts, &scenario.programs);
        let names_of = |host: &String| {
            let own = aliases.iter().filter(|it| hosts[it.1] == *host);
            Vec::from_iter(own.map(|it| it.0.clone()).chain([host.clone()]))
        };
        let server = |program: &ProgramSpec, host: &str, port| Server {
            program: program.name.clone(),
            address: format!("{host}:{port}"),
        };
        let mut candidates = Vec::new();
        for system in System::recognized() {
            let mut servers = Vec::new();
            for program in remaining.extract_if(.., |it| system.is_server(it)) {
                for host in program.names() {
                    servers.push(server(
                        &program,
                        &host,
                        system.port_of(&program, &names_of(&host)),
                    ));
                }
            }
            candidates.push((system, servers));
        }
        let published = remaining.iter().flat_map(|program| {
            let ports = BTreeSet::from_iter(program.host.ports.iter().copied());
            let hosts = program.names().into_iter();
            hosts.flat_map(move |host| {
                Vec::from_iter(ports.iter().map(|it| server(program, &host, *it)))
            })
        });
        candidates.push((System::http(), published.collect()));
        candidates.retain(|it| !it.1.is_empty());
        Ok(Vec::from_iter(candidates.into_iter().map(
            |(system, servers)| Candidate {
                system,
                servers,
                problem: None,
                has_started: false,
            },
        )))
    }

    pub(super) fn is_http(&self) -> bool {
        self.system.image.is_none()
    }

    pub(super) fn writer(&self) -> String {
        format!("{}-writer", self.system.name.to_lowercase())
    }

    fn reader(&self) -> String {
        format!("{}-reader", self.system.name.to_lowercase())
    }

    fn programs(&self) -> Vec<&str> {
        let mut names = Vec::from_iter(self.servers.iter().map(|it| &*it.program));
        names.dedup();
        names
    }

    pub(super) fn description(&self) -> String {
        let (name, programs) = (&self.system.name, self.programs().join(", "));
        format!("added the {name} workload for {programs}; `zabsim init` writes it out")
    }

    /// Returns the fragment, in which each program has the keys that depend on the deployment.
    pub(super) fn text(&self, scenario: &Scenario) -> String {
        let addresses = Vec::from_iter(self.servers.iter().map(|it| &*it.address));
        let mut keys = format!("environment.SERVERS = {}\n", quoted(&addresses.join(" ")));
        let first = scenario
            .programs
            .iter()
            .find(|it| it.name == self.servers[0].program);
        if let Some(first) = first.filter(|_| !self.is_http()) {
            let image = first.host.layers.common.image.as_deref();
            keys.insert_str(
                0,
                &format!("image = {}\n", quoted(image.unwrap_or_default())),
            );
            let found = self.system.variables_of(first);
            for name in self.system.variables.keys() {
                keys += &match found.iter().find(|it| it.0 == *name) {
                    Some((_, value)) => format!("environment.{name} = {}\n", quoted(value)),
                    None => format!("# environment.{name} = \"\"\n"),
                };
            }
        }
        let after = Vec::from_iter(self.programs().into_iter().map(quoted)).join(", ");
        let ready = may_delay_faults(scenario).then(|| {
            let pattern = &self.system.acknowledgment;
            format!("after = [{after}]\nready = {{ line = '{pattern}' }}\n")
        });
        let fragment = (self.system.fragment).replace("# {ready}\n", &ready.unwrap_or_default());
        format!("\n{}", fragment.replace("# {settings}\n", &keys))
    }

    /// Changes one of the fragment's programs for the trial.
    pub(super) fn adapt_to_trial(&self, program: &mut ProgramSpec) {
        let host = &mut program.host;
        (host.ready, host.after, host.expectations) = Default::default();
        if host.kind == Some(ProgramKind::Check) {
            let script = self.system.losses.as_deref().unwrap_or_default();
            let command = ["sh", "-c", script].map(String::from).to_vec();
            match &mut host.layers.common.entrypoint {
                Some(entrypoint) => *entrypoint = command,
                None => program.run = command,
            }
        }
    }

    /// Returns an `[[accept]]` entry for each documented loss in the reader's trial output.
    fn documented_losses(&self, output: &[String]) -> String {
        let of_servers = |predicates: &[&str]| {
            let of = |name| predicates.iter().map(move |text| format!("{name} {text}"));
            Vec::from_iter(self.programs().into_iter().flat_map(of))
        };
        let entry = |(loss, reason): (Loss, &str)| {
            let (fault, explained_by) = match loss {
                Loss::Power => ("a power loss", of_servers(&["lost power"])),
                Loss::Restart => (
                    "a restart",
                    of_servers(&["lost power", "was killed", "restarted"]),
                ),
                Loss::AnyFault => (ANY_FAULT, vec![ANY_FAULT.into()]),
            };
            let entry = Acceptance {
                behavior: None,
                at_most_us: None,
                property: format!("items:{}", self.writer()),
                violation: [("code".into(), "never-processed".into())].into(),
                when: None,
                explained_by,
                reason: format!("documented loss after {fault}: {reason}"),
            };
            format!("\n{}", entry.to_toml())
        };
        let losses = BTreeSet::from_iter(output.iter().filter_map(|line| Loss::parse(line)));
        losses.into_iter().map(entry).collect()
    }
}

/// Returns the text of the candidates that got a response in the trial, and warns about the
/// services that remain idle. `output_of` returns a program's lines in the trial.
pub(super) fn select<'a>(
    scenario: &Scenario,
    candidates: &mut [Candidate],
    output_of: impl Fn(&str) -> &'a [String],
    warnings: &mut Vec<String>,
) -> String {
    let mut text = String::new();
    for candidate in candidates {
        let lines = output_of(&candidate.writer());
        let pattern = Regex::new(&candidate.system.acknowledgment).expect("the pattern is valid");
        let responses = Vec::from_iter(lines.iter().filter(|line| pattern.is_match(line)));
        let all = candidate.programs().join(", ");
        if candidate.is_http() {
            let has_responded = |it: &Server| {
                responses
                    .iter()
                    .any(|line| line.ends_with(&format!(" {}", it.address)))
            };
            candidate.servers.retain(has_responded);
            let checked = match candidate.servers.is_empty() {
                true => "its process is",
                false => "its process and its responses to plain HTTP requests are",
            };
            warnings.push(format!(
                "no client of yours uses {all}, so only {checked} checked\n\
                 hint: add your own workload (docs/guides/compose.md)"
            ));
        } else if responses.is_empty() {
            let last = lines
                .last()
                .map(|it| quoted(&short(it.clone(), ERROR_CHARS_MAX)));
            let printed = last.map(|it| format!("it printed {it}"));
            let reason = candidate.problem.clone().or(printed);
            warnings.push(format!(
                "the {} workload cannot start, so these services stay idle: {all}; {}\n\
                 hint: write it out with `zabsim init`, and add credentials or other settings",
                candidate.system.name,
                reason.unwrap_or("it got no response".into())
            ));
        }
        candidate.has_started = !responses.is_empty();
        if candidate.has_started {
            text += &candidate.text(scenario);
            text += &candidate.documented_losses(output_of(&candidate.reader()));
        }
    }
    text
}

/// Gives the scenario built-in clients if it has ZooKeeper servers, and returns their workload.
pub(super) fn keep_zookeepers(scenario: &mut Scenario) -> String {
    let has_servers = scenario.plan.ensemble.servers() > 0;
    if has_servers {
        scenario.plan.clients = Plan::of(3, 3).clients;
    }
    String::from_iter(has_servers.then(zookeeper_workload))
}

/// Returns the scenario with the further tables in `text`.
pub(super) fn append(scenario: &Scenario, text: &str) -> Result<Scenario, String> {
    let whole = scenario.to_toml() + text;
    Scenario::parse(&scenario.plan.name, &whole).map_err(|error| error.message)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_fragment_is_a_valid_part_of_a_scenario() {
        let images = ["clickhouse", "kafka", "patroni", "redis", "solr", "other"];
        let programs = images.map(|name| {
            format!("[[program]]\nname = '{name}'\nimage = './images:{name}'\nports = [80]\n")
        });
        let scenario = Scenario::parse("test", &format!("name = 'test'\n{}", programs.concat()));
        let scenario = scenario.unwrap();
        let candidates = Candidate::find(&scenario).unwrap();
        assert_eq!(candidates.len(), images.len());
        for (candidate, image) in candidates.iter().zip(images) {
            let extended = append(&scenario, &candidate.text(&scenario)).unwrap();
            let [writer, reader] = &extended.programs[images.len()..] else {
                panic!("{image} needs two programs");
            };
            assert_eq!(
                [&writer.name, &reader.name],
                [&candidate.writer(), &candidate.reader()]
            );
            assert_eq!(writer.host.after, [image]);
            let acknowledgment = Regex::new(&candidate.system.acknowledgment).unwrap();
            assert!(!acknowledgment.is_match("error"));
            let script = candidate.system.losses.as_deref().unwrap_or_default();
            for (at, _) in script.match_indices("loss ") {
                assert!(script[..at].ends_with('-') || Loss::parse(&script[at..]).is_some());
            }
        }
    }
}
