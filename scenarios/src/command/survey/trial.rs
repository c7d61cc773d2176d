//! The observations of one run of a deployment without faults.

use std::collections::BTreeMap;
use zabsim_format::format::{RunningServer, RunningServers, Scenario};
use zabsim_runner::run::{RunSettings, run_as};
use zabsim_simulator::recovery::Basis;
use zabsim_simulator::spec::ProcessSettings;
use zabsim_simulator::spec::limits::listener::Listener;
use zabsim_simulator::{HostEvent, ProgramEnd, ProgramEvent, ProgramSpec};
use zabsim_types::Error;

/// The seed of the trial. It is fixed, so that every command completes a scenario in the same way.
const SEED: u64 = 1;

/// The observations of one copy of a program.
#[derive(Default)]
struct Observed {
    /// The ports on which it listened, in the order of their first use.
    ports: Vec<u16>,
    /// Its stdout and stderr, in which secrets are masked.
    lines: Vec<String>,
    /// Its final exit, or `None` if it was still running or restarting at the end.
    end: Option<ProgramEnd>,
}

/// The observations of a trial run.
pub(super) struct Trial {
    /// Whether the run reached its recovery period. Otherwise the deployment fails to start, which its
    /// real runs will report.
    pub(super) is_complete: bool,
    /// The processes in images that have listened.
    pub(super) listeners: Vec<Listener>,
    copies: BTreeMap<String, Observed>,
}

impl Trial {
    /// Runs a scenario that has no faults.
    pub(super) fn execute(scenario: &Scenario) -> Result<Trial, Error> {
        let mut settings = RunSettings {
            basis: Basis::Nothing,
            ..RunSettings::default()
        };
        settings.context.capture.keeps_listeners = true;
        let finished = run_as(scenario, &scenario.plan.name, SEED, settings);
        if let Some(problem) = finished.report.machine_problem() {
            return Err(problem.into());
        }
        let names = ProgramSpec::all_names(&scenario.programs);
        let mut copies = BTreeMap::<_, Observed>::new();
        for recorded in finished.inputs.iter().flat_map(|inputs| inputs.events()) {
            let copy = copies.entry(names[recorded.copy].clone()).or_default();
            match recorded.event {
                ProgramEvent::Host(HostEvent::Listening(port)) => copy.ports.push(*port),
                ProgramEvent::Ends(end) => copy.end = Some(end.clone()),
                _ => copy.lines.extend(recorded.line().map(String::from)),
            }
        }
        let is_complete = scenario.programs.is_empty()
            || finished
                .inputs
                .is_some_and(|inputs| inputs.healed_at().is_some());
        Ok(Trial {
            is_complete,
            listeners: finished.captured.listeners,
            copies,
        })
    }

    /// Returns the ZooKeeper servers among the listeners, each as it first ran.
    pub(super) fn zookeeper_servers(&self, scenario: &Scenario) -> RunningServers {
        let hosts = hosts(scenario);
        let servers = self.listeners.iter().rev().filter_map(|listener| {
            let (name, settings) = hosts.iter().find(|(name, _)| *name == listener.host)?;
            let mut server = RunningServer::of(listener.java_options(), &listener.files)?;
            let mut neighbors = self
                .listeners
                .iter()
                .filter(|other| other.host == listener.host);
            server.is_alone = neighbors.all(|other| other.arguments == listener.arguments);
            Some((settings.hostname.as_ref().unwrap_or(name).clone(), server))
        });
        servers.collect()
    }

    fn all(&self, program: &ProgramSpec, test: impl Fn(&Observed) -> bool) -> bool {
        let names = program.names();
        names
            .iter()
            .all(|it| self.copies.get(it).is_some_and(&test))
    }

    /// Whether no copy of the program ended for good.
    pub(super) fn keeps_running(&self, program: &ProgramSpec) -> bool {
        self.all(program, |it| it.end.is_none())
    }

    /// Whether every copy of the program exited with code 0.
    pub(super) fn succeeds(&self, program: &ProgramSpec) -> bool {
        self.all(program, |it| it.end == Some(ProgramEnd::Exited(0)))
    }

    /// Whether every copy of the program has failed for good.
    pub(super) fn fails(&self, program: &ProgramSpec) -> bool {
        self.all(program, |copy| {
            copy.end
                .as_ref()
                .is_some_and(|end| *end != ProgramEnd::Exited(0))
        })
    }

    /// Returns the last of the program's published ports to open, among those of all its copies.
    pub(super) fn last_published_port(&self, program: &ProgramSpec) -> Option<u16> {
        let first = self.copies.get(program.names().first()?)?;
        first.ports.iter().copied().rfind(|port| {
            program.host.ports.contains(port) && self.all(program, |it| it.ports.contains(port))
        })
    }

    /// Returns the reason why the command of the copy `name` could not start, if it could not.
    pub(super) fn start_failure(&self, name: &str) -> Option<&str> {
        match self.copies.get(name)?.end.as_ref()? {
            ProgramEnd::Failed(reason) => Some(reason),
            _ => None,
        }
    }

    /// Returns the output of the copy `name`.
    pub(super) fn lines(&self, name: &str) -> &[String] {
        self.copies.get(name).map_or(&[], |it| &it.lines)
    }
}

/// Returns the name of each host, the servers first.
pub(super) fn host_names(scenario: &Scenario) -> Vec<String> {
    let servers = (1..=scenario.plan.ensemble.servers()).map(|id| format!("s{id}"));
    servers
        .chain(ProgramSpec::all_names(&scenario.programs))
        .collect()
}

/// Returns the name and the first settings of each host. A built-in server has no settings.
pub(super) fn hosts(scenario: &Scenario) -> Vec<(String, ProcessSettings)> {
    let ensemble = &scenario.plan.ensemble;
    let servers = (1..=ensemble.servers()).map(|id| {
        let real = ensemble.real_servers.as_ref();
        real.map_or_else(Default::default, |real| real.versions(id).remove(0))
    });
    let copies = (scenario.programs.iter())
        .flat_map(|program| (1..=program.copies).map(|index| program.versions(index).remove(0)));
    host_names(scenario)
        .into_iter()
        .zip(servers.chain(copies))
        .collect()
}
