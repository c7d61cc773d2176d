//! Finds the clusters of known systems in a deployment, and writes the workload of each.

use super::declarations::may_delay_faults;
use super::system::{Scope, System};
use super::trial::{Trial, host_names};
use std::collections::{BTreeMap, BTreeSet};
use zabsim_format::format::Scenario;
use zabsim_simulator::ProgramSpec;
use zabsim_simulator::spec::{ProgramKind, aliases};
use zabsim_types::Error;
use zabsim_types::machine::FileSystem;
use zabsim_types::text::quoted;

/// One address of a service.
#[derive(Clone, PartialEq)]
pub(super) struct Server {
    program: String,
    pub(super) host: String,
    port: u16,
    pub(super) file_system: FileSystem,
}

impl Server {
    fn new(program: &ProgramSpec, host: String, port: u16) -> Server {
        Server {
            program: program.name.clone(),
            host,
            port,
            file_system: program.host.selected_file_system(),
        }
    }

    pub(super) fn address(&self) -> String {
        format!("{}:{}", self.host, self.port)
    }
}

/// A workload that may fit some services.
pub(super) struct Candidate {
    pub(super) system: System,
    pub(super) servers: Vec<Server>,
    /// The position among the candidates of the same system, from 1.
    number: usize,
    /// The reason why its commands cannot start, if that is known.
    pub(super) problem: Option<String>,
    /// Whether it got a response in the trial.
    pub(super) has_started: bool,
}

/// Adds a candidate for each group of `servers` with the same key, in order.
fn add_groups<K: PartialEq>(
    candidates: &mut Vec<Candidate>,
    system: &System,
    mut servers: Vec<(K, Server)>,
) {
    while !servers.is_empty() {
        let (key, first) = servers.remove(0);
        let others = servers
            .extract_if(.., |(other, _)| *other == key)
            .map(|(_, server)| server);
        candidates.push(Candidate {
            system: system.clone(),
            servers: [first].into_iter().chain(others).collect(),
            number: 1 + candidates
                .iter()
                .filter(|other| other.system.name == system.name)
                .count(),
            problem: None,
            has_started: false,
        });
    }
}

/// Returns all names of each host.
fn names_of_hosts(scenario: &Scenario) -> BTreeMap<String, Vec<String>> {
    let hosts = host_names(scenario);
    let mut names =
        BTreeMap::from_iter(hosts.iter().map(|host| (host.clone(), vec![host.clone()])));
    for (alias, index) in aliases(&scenario.plan.deployment, &hosts, &scenario.programs) {
        names.entry(hosts[index].clone()).or_default().push(alias);
    }
    names
}

/// Returns the copies of `program` that are servers of `system`.
fn servers_of(
    system: &System,
    program: &ProgramSpec,
    names: &BTreeMap<String, Vec<String>>,
    trial: Option<&Trial>,
) -> Vec<Server> {
    let own = program.names().into_iter().filter_map(|host| {
        let declared = system.port_of(program, &names[&host]);
        let port = match trial {
            Some(trial) => system.observed_port(program, &host, trial, declared)?,
            None => system.is_server(program).then_some(declared)?,
        };
        Some(Server::new(program, host, port))
    });
    own.collect()
}

fn published_ports(program: &ProgramSpec) -> Vec<Server> {
    let mut servers = Vec::new();
    for host in program.names() {
        let ports = BTreeSet::from_iter(&program.host.ports).into_iter();
        servers.extend(ports.map(|port| Server::new(program, host.clone(), *port)));
    }
    servers
}

impl Candidate {
    /// Returns a candidate for the servers of each system that have the same credentials, and one for
    /// the remaining published ports. Without a `trial`, names and commands suggest the servers.
    pub(super) fn find(
        scenario: &Scenario,
        trial: Option<&Trial>,
    ) -> Result<Vec<Candidate>, Error> {
        let mut remaining = scenario.resolve()?.0.programs;
        // A workload expects each of its servers both at the start and at the end.
        remaining.retain(|program| !program.host.layers.common.is_scaled());
        let names = names_of_hosts(scenario);
        let mut candidates = Vec::new();
        for system in System::recognized() {
            let mut servers = Vec::new();
            for program in std::mem::take(&mut remaining) {
                let own = servers_of(&system, &program, &names, trial);
                if own.is_empty() {
                    remaining.push(program);
                    continue;
                }
                let credentials = system.variables_of(&program);
                servers.extend(own.into_iter().map(|server| (credentials.clone(), server)));
            }
            add_groups(&mut candidates, &system, servers);
        }
        let published = remaining.iter().flat_map(published_ports);
        let published = published.map(|server| ((), server)).collect();
        add_groups(&mut candidates, &System::http(), published);
        Ok(candidates)
    }

    /// Divides the candidates into the clusters that their surveys have found. The servers that did not
    /// respond join a sole cluster, whose workload then checks them.
    pub(super) fn by_cluster(candidates: &[Candidate], trial: &Trial) -> Vec<Candidate> {
        let mut divided = Vec::new();
        for candidate in candidates {
            let lines = trial.lines(&candidate.reader()).iter();
            let members = lines.filter_map(|line| line.strip_prefix("member ")?.split_once(' '));
            let members = BTreeMap::from_iter(members);
            let is_divided = BTreeSet::from_iter(members.values()).len() > 1;
            let servers = candidate.servers.iter().map(|server| {
                (
                    members.get(&*server.address()).filter(|_| is_divided),
                    server.clone(),
                )
            });
            add_groups(&mut divided, &candidate.system, servers.collect());
        }
        divided
    }

    pub(super) fn is_http(&self) -> bool {
        self.system.scope == Scope::PublishedPorts
    }

    pub(super) fn writer(&self) -> String {
        self.name_of("writer")
    }

    pub(super) fn reader(&self) -> String {
        self.name_of("reader")
    }

    fn name_of(&self, role: &str) -> String {
        match (self.system.name.to_lowercase(), self.number) {
            (system, 1) => format!("{system}-{role}"),
            (system, number) => format!("{system}-{number}-{role}"),
        }
    }

    pub(super) fn programs(&self) -> Vec<&str> {
        let mut names = Vec::from_iter(self.servers.iter().map(|server| &*server.program));
        names.dedup();
        names
    }

    pub(super) fn description(&self) -> String {
        let (name, programs) = (&self.system.name, self.programs().join(", "));
        format!("added the {name} workload for {programs}; `zabsim init` writes it out")
    }

    /// Returns the fragment, in which each program has the keys that depend on the deployment.
    pub(super) fn text(&self, scenario: &Scenario) -> String {
        let addresses = Vec::from_iter(self.servers.iter().map(Server::address));
        let mut keys = format!("environment.SERVERS = {}\n", quoted(&addresses.join(" ")));
        let first = scenario
            .programs
            .iter()
            .find(|program| program.name == self.servers[0].program);
        if let Some(first) = first.filter(|_| !self.is_http()) {
            let image = first.host.layers.common.image.as_deref();
            keys.insert_str(
                0,
                &format!("image = {}\n", quoted(image.unwrap_or_default())),
            );
            let found = self.system.variables_of(first);
            for name in self.system.variables.keys() {
                keys += &match found.iter().find(|(own, _)| own == name) {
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
        let fragment = ["writer", "reader"].iter().fold(fragment, |text, role| {
            let first = format!("{}-{role}", self.system.name.to_lowercase());
            text.replace(&quoted(&first), &quoted(&self.name_of(role)))
        });
        format!(
            "\n{}",
            fragment
                .replace("# {settings}\n", &keys)
                .replace("# {functions}\n", &self.system.functions)
        )
    }

    /// Changes one of the fragment's programs for the trial.
    pub(super) fn adapt_to_trial(&self, program: &mut ProgramSpec) {
        let host = &mut program.host;
        (host.ready, host.after, host.expectations) = Default::default();
        if host.kind == Some(ProgramKind::Check) {
            let script = self.system.functions.clone() + &self.system.survey;
            let command = ["sh", "-c", &script].map(String::from).to_vec();
            match &mut host.layers.common.entrypoint {
                Some(entrypoint) => *entrypoint = command,
                None => program.run = command,
            }
        }
    }
}
