//! Collects facts about a program from the trial run of `zabsim init`, which has no faults.

use std::collections::BTreeSet;
use zabsim_model::TxnKind;
use zabsim_reports::{reason, visible};
use zabsim_runner::run::Finished;
use zabsim_simulator::recovery::evidence;
use zabsim_simulator::spec::{HintLevel, InferredProperty};
use zabsim_simulator::{ExternalInput, HostEvent, ProgramEnd, ProgramEvent};
use zabsim_types::text::{quoted, short};
use zabsim_types::{Time, parent_of};

/// The maximum number of items in each list of facts.
const LISTED_MAX: usize = 5;

/// The maximum number of characters in a fact.
const FACT_CHARS_MAX: usize = 200;

/// The lowest port that the system assigns dynamically. A scenario cannot rely on such a port.
const FIRST_DYNAMIC_PORT: u16 = 32_768;

/// The shortest job in which a fault at a fixed time reliably lands, in microseconds. The start
/// time of a job depends on the seed.
const TIMED_JOB_US_MIN: u64 = 1_000_000;

/// The facts about a program from which `zabsim init` derives its starter scenario.
#[derive(Default)]
pub(super) struct Observations<'a> {
    /// The number of copies that ran.
    pub(super) copies: usize,
    /// The number of copies that exited with code 0.
    exits: usize,
    pub(super) uses_zookeeper: bool,
    /// Whether the servers responded to an operation of the program.
    pub(super) has_operations: bool,
    /// The time at which the program started.
    pub(super) started_at: Time,
    /// The time at which the program exited with code 0, or `None` if it did not.
    pub(super) finished_at: Option<Time>,
    /// Why the run did not pass, or `None` if it did.
    pub(super) failure: Option<String>,
    /// The TCP ports on which the program listened, in order.
    pub(super) ports: Vec<u16>,
    /// The ephemeral nodes that the program created, except for children of `lock_parents`.
    pub(super) ephemerals: BTreeSet<&'a str>,
    /// The lines of the program's stdout and stderr.
    pub(super) lines: Vec<&'a str>,
    /// The parents of ephemeral nodes that the program deleted. Such nodes are probably locks.
    lock_parents: BTreeSet<Option<&'a str>>,
    /// The host names that did not resolve.
    unknown_names: Vec<&'a String>,
    /// The addresses outside the simulation to which the program tried to connect.
    missed_addresses: BTreeSet<&'a str>,
    /// The simulator's warnings about the program.
    warnings: Vec<String>,
    /// The properties that must hold again after faults.
    properties: &'a [InferredProperty],
}

impl<'a> Observations<'a> {
    pub(super) fn of(finished: &'a Finished, copies: usize) -> Self {
        let report = &finished.report;
        let inference = finished.inputs.as_ref().and_then(|it| it.inference());
        let mut seen = Observations {
            copies,
            failure: report.violation.as_ref().map(|_| reason(report)),
            has_operations: report.client_ops.ok + report.client_ops.failed > 0,
            properties: inference.map_or(&[], |it| &it.properties),
            unknown_names: Vec::from_iter(&finished.captured.unknown_names),
            ..Observations::default()
        };
        for (at, input) in finished.inputs.iter().flat_map(|all| &all.inputs) {
            match input {
                ExternalInput::Connect(..) => seen.uses_zookeeper = true,
                ExternalInput::Program(_, event) => seen.add_event(*at, event),
                _ => {}
            }
        }
        for txn in finished.log.iter().flat_map(|log| &log.txns) {
            seen.add_effect(&txn.what);
        }
        seen.ephemerals
            .retain(|path| !seen.lock_parents.contains(&parent_of(path)));
        seen
    }

    /// Describes each inferred property in one line.
    pub(super) fn inferred(&self) -> impl Iterator<Item = String> {
        self.properties.iter().map(|it| {
            let remark = match it.level {
                HintLevel::Error => "",
                _ => " (warning only)",
            };
            visible(&format!("{}{remark}: {}", quoted(&it.name()), evidence(it)))
        })
    }

    /// Whether the program works and creates ephemeral nodes, which suggests that it runs as several
    /// copies.
    pub(super) fn coordinates(&self) -> bool {
        self.failure.is_none() && !(self.ephemerals.is_empty() && self.lock_parents.is_empty())
    }

    /// Returns the trial with several copies if each ended as the single copy did, or else `self`.
    pub(super) fn compare(mut self, replicated: Self) -> Self {
        let Self { copies, exits, .. } = replicated;
        let problem = match &replicated.failure {
            None if exits == self.exits * copies => return replicated,
            None => format!("{exits} exited with code 0"),
            Some(failure) => failure.clone(),
        };
        self.warnings
            .insert(0, format!("with {copies} copies, {problem}"));
        self
    }

    /// Records a start, a port, a missed address, a warning, a line or a successful exit.
    fn add_event(&mut self, at: Time, event: &'a ProgramEvent) {
        match event {
            ProgramEvent::Host(HostEvent::Listening(port))
                if *port < FIRST_DYNAMIC_PORT && !self.ports.contains(port) =>
            {
                self.ports.push(*port)
            }
            ProgramEvent::Host(HostEvent::Warning(warning)) if !self.warnings.contains(warning) => {
                self.warnings.push(warning.clone())
            }
            ProgramEvent::Prints(line) | ProgramEvent::PrintsError(line) => self.lines.push(line),
            ProgramEvent::Ends(ProgramEnd::Exited(0)) => {
                self.finished_at = Some(at);
                self.exits += 1;
            }
            ProgramEvent::Misses(address) => _ = self.missed_addresses.insert(address),
            ProgramEvent::Starts(_) => self.started_at = at,
            _ => {}
        }
    }

    /// Records the ephemeral nodes that a committed transaction created or deleted.
    fn add_effect(&mut self, effect: &'a TxnKind) {
        match effect {
            TxnKind::Create {
                path,
                ephemeral: true,
                ..
            } => {
                self.ephemerals.insert(path);
            }
            TxnKind::Delete { path } if self.ephemerals.contains(&**path) => {
                self.lock_parents.insert(parent_of(path));
            }
            TxnKind::Multi { parts } => parts.iter().for_each(|part| self.add_effect(part)),
            _ => {}
        }
    }

    /// Returns the trigger of a fault that fires while the job is running. Returns `None` if the
    /// program is not a job, or ends too soon.
    pub(super) fn trigger_during_job(&self) -> Option<String> {
        let length_us = self.finished_at?.since(self.started_at);
        let middle_ms = self.started_at.plus(length_us / 2).as_ms();
        match length_us {
            TIMED_JOB_US_MIN.. => Some(format!("at = \"{middle_ms}ms\"")),
            _ if self.has_operations => Some("when = { reply = 0 }".into()),
            _ => None,
        }
    }

    /// Whether the program is a job that no fault can hit.
    pub(super) fn ends_too_soon(&self) -> bool {
        self.finished_at.is_some() && self.trigger_during_job().is_none()
    }

    /// Describes the run in single lines that are safe in a terminal and in a TOML comment.
    pub(super) fn facts(&self) -> Vec<String> {
        let end = match &self.failure {
            Some(failure) => format!("failed: {failure}"),
            None if self.ends_too_soon() => "exited with code 0, too soon for any fault".into(),
            None if self.finished_at.is_some() => "exited with code 0".into(),
            None => "kept running".into(),
        };
        let zookeeper = match self.uses_zookeeper {
            true => "connected to ZooKeeper",
            false => "did not connect to ZooKeeper; if it should, pass it {servers}",
        };
        let mut facts = vec![end, zookeeper.into()];
        facts.extend((self.copies > 1).then(|| format!("also worked as {} copies", self.copies)));
        let ports = self.ports.iter().take(LISTED_MAX);
        facts.extend(ports.map(|port| format!("listened on port {port}")));
        let nodes = self.ephemerals.iter().take(LISTED_MAX);
        facts.extend(nodes.map(|path| format!("kept the ephemeral node {}", quoted(path))));
        facts.extend(self.unknown_names.iter().take(LISTED_MAX).map(|name| {
            let name = quoted(name);
            format!("{name} did not resolve; run it as a [[program]], and name that in [names]")
        }));
        facts.extend(self.missed_addresses.iter().take(LISTED_MAX).map(|it| {
            format!("could not reach {it}; run it as a [[program]], and pass {{hosts:NAME}}")
        }));
        let warnings = self.warnings.iter().take(LISTED_MAX);
        facts.extend(warnings.map(|warning| format!("warning: {warning}")));
        if self.failure.is_some() {
            let last = &self.lines[self.lines.len().saturating_sub(LISTED_MAX)..];
            facts.extend(last.iter().map(|line| format!("printed: {line}")));
        }
        let sanitize = |fact| visible(&short(fact, FACT_CHARS_MAX)).replace(char::is_control, " ");
        facts.into_iter().map(sanitize).collect()
    }
}
