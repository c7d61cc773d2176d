//! Collects facts about a program from the trial run of `zabsim init`, which has no faults.

use std::collections::BTreeSet;
use zabsim_model::TxnKind;
use zabsim_reports::internal::{reason, visible};
use zabsim_runner::internal::run::Finished;
use zabsim_simulator::internal::{ExternalInput, HostEvent, ProgramEnd, ProgramEvent};
use zabsim_types::text::{quoted, short};
use zabsim_types::{Time, parent_of};

/// The maximum number of items in each list of facts.
const LISTED_MAX: usize = 5;

/// The maximum number of characters in a fact.
const FACT_CHARS_MAX: usize = 200;

/// The lowest port that the system assigns dynamically. A scenario cannot rely on such a port.
const FIRST_DYNAMIC_PORT: u16 = 32_768;

/// The facts about a program from which `zabsim init` derives its starter scenario.
#[derive(Default)]
pub(super) struct Observations<'a> {
    pub(super) uses_zookeeper: bool,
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
    /// The simulator's warnings about the program.
    warnings: Vec<String>,
}

impl<'a> Observations<'a> {
    pub(super) fn of(finished: &'a Finished) -> Self {
        let report = &finished.report;
        let mut seen = Observations {
            failure: report.violation.as_ref().map(|_| reason(report)),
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

    /// Records a listening port, a warning, a line of output or a successful exit.
    fn add_event(&mut self, at: Time, event: &'a ProgramEvent) {
        match event {
            ProgramEvent::Host(HostEvent::Listening(port)) if *port < FIRST_DYNAMIC_PORT => {
                self.ports.push(*port)
            }
            ProgramEvent::Host(HostEvent::Warning(warning)) => self.warnings.push(warning.clone()),
            ProgramEvent::Prints(line) | ProgramEvent::PrintsError(line) => self.lines.push(line),
            ProgramEvent::Ends(ProgramEnd::Exited(0)) => self.finished_at = Some(at),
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

    /// Describes the run in single lines that are safe in a terminal and in a TOML comment.
    pub(super) fn facts(&self) -> Vec<String> {
        let end = match &self.failure {
            Some(failure) => format!("failed: {failure}"),
            None if self.finished_at.is_some() => "exited with code 0".into(),
            None => "kept running".into(),
        };
        let zookeeper = match self.uses_zookeeper {
            true => "connected to ZooKeeper",
            false => "did not connect to ZooKeeper; if it should, pass it {servers}",
        };
        let mut facts = vec![end, zookeeper.into()];
        let ports = self.ports.iter().take(LISTED_MAX);
        facts.extend(ports.map(|port| format!("listened on port {port}")));
        let nodes = self.ephemerals.iter().take(LISTED_MAX);
        facts.extend(nodes.map(|path| format!("kept the ephemeral node {}", quoted(path))));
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
