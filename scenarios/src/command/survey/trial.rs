//! Runs a deployment once without faults, together with its candidate workloads.

use super::candidate::Candidate;
use super::workloads::append;
use std::collections::BTreeMap;
use zabsim_format::internal::format::{RunningServer, RunningServers, Scenario};
use zabsim_runner::internal::run::{RunSettings, run_as};
use zabsim_simulator::internal::recovery::Basis;
use zabsim_simulator::internal::spec::ProcessSettings;
use zabsim_simulator::internal::spec::ProgramKind;
use zabsim_simulator::internal::spec::limits::listener::Listener;
use zabsim_simulator::internal::{HostEvent, ProgramEnd, ProgramEvent, ProgramSpec};
use zabsim_types::internal::run::Verdict;

/// The seed of the trial. It is fixed, so that every command completes a scenario in the same way.
const SEED: u64 = 1;

/// The shortest duration of a trial with workloads, in microseconds. The recovery period follows
/// it.
const WORKLOAD_START_US: u64 = 60_000_000;

/// The longest duration of a trial that has only ZooKeeper servers, in microseconds.
const SERVER_START_US: u64 = 30_000_000;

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
    /// Runs the trial. Marks the candidates whose commands cannot start.
    pub(super) fn run(scenario: &Scenario, candidates: &mut [Candidate]) -> Result<Trial, String> {
        loop {
            let trial = Trial::execute(&without_faults(scenario, candidates)?)?;
            // A command that cannot start ends the run if the faults wait for a health check.
            let mut is_to_blame = false;
            for candidate in candidates.iter_mut().filter(|it| it.problem.is_none()) {
                let writer = trial.copies.get(&candidate.writer());
                if let Some(ProgramEnd::Failed(reason)) = writer.and_then(|it| it.end.as_ref()) {
                    candidate.problem = Some(format!("it {reason}"));
                    is_to_blame = true;
                }
            }
            if trial.is_complete || !is_to_blame {
                return Ok(trial);
            }
        }
    }

    fn execute(scenario: &Scenario) -> Result<Trial, String> {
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
            || finished.inputs.is_some_and(|inputs| inputs.healed_at().is_some());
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
            let server = RunningServer::of(listener.java_options(), &listener.files)?;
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

    /// Returns the last of the program's published ports to open, among those of all its copies.
    pub(super) fn last_published_port(&self, program: &ProgramSpec) -> Option<u16> {
        let first = self.copies.get(program.names().first()?)?;
        first.ports.iter().copied().rfind(|port| {
            program.host.ports.contains(port) && self.all(program, |it| it.ports.contains(port))
        })
    }

    /// Returns the output of the copy `name`.
    pub(super) fn lines(&self, name: &str) -> &[String] {
        self.copies.get(name).map_or(&[], |it| &it.lines)
    }
}

/// Returns the name and the first settings of each host. A built-in server has no settings.
pub(super) fn hosts(scenario: &Scenario) -> Vec<(String, ProcessSettings)> {
    let ensemble = &scenario.plan.ensemble;
    let servers = (1..=ensemble.servers()).map(|id| {
        let settings = ensemble
            .real_servers
            .as_ref()
            .map(|real| real.versions(id).remove(0));
        (format!("s{id}"), settings.unwrap_or_default())
    });
    let copies = scenario.programs.iter().flat_map(|program| {
        let names = (1..).zip(program.names());
        names.map(|(index, name)| (name, program.versions(index).remove(0)))
    });
    servers.chain(copies).collect()
}

/// Returns the scenario of the trial. A candidate's writer delays nothing, and its reader is
/// replaced by the script that finds its clusters and documented losses.
fn without_faults(scenario: &Scenario, candidates: &mut [Candidate]) -> Result<Scenario, String> {
    let mut trial = scenario.clone();
    if !std::mem::take(&mut trial.plan.faults).is_empty() {
        // These can refer to the faults.
        trial.retain_ops(|_, _| false);
        trial.retain_holds(|_, _| false);
    }
    if scenario.programs.is_empty() {
        trial.plan.safety_us = trial.plan.safety_us.min(SERVER_START_US);
    } else if !candidates.is_empty() {
        trial.plan.safety_us = trial.plan.safety_us.max(WORKLOAD_START_US);
    }
    (trial.random, trial.fault_selection) = Default::default();
    (trial.plan.branching, trial.expect) = Default::default();
    for candidate in candidates.iter_mut().filter(|it| it.problem.is_none()) {
        let extended = append(&trial, &candidate.text(scenario)).and_then(|mut extended| {
            let added = &mut extended.programs[trial.programs.len()..];
            added.iter_mut().for_each(|it| candidate.adapt_to_trial(it));
            extended.check_resolved(|it| ProgramSpec::check_all(&it.programs))?;
            Ok(extended)
        });
        match extended {
            Ok(extended) => trial = extended,
            Err(error) => candidate.problem = error.lines().next().map(String::from),
        }
    }
    // The deployment's own check commands would only cost time.
    let is_needed = |it: &ProgramSpec| it.host.kind != Some(ProgramKind::Check);
    if candidates.is_empty() && scenario.programs.iter().any(is_needed) {
        let checks = trial.programs.iter_mut().filter(|it| !is_needed(it));
        checks.for_each(|it| it.host.start_timeout_us = Some(1_000));
    }
    // A run that expects a failure does not end at the first one.
    trial.expect.verdict = Verdict::Fail;
    Ok(trial)
}
