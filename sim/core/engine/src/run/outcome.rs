//! The results of a run.

use crate::environment::external::{ExternalInput, RecordedInputs};
use crate::environment::host_event::HostEvent;
use crate::record::redaction::Redaction;
use crate::record::test_record::TestRecord;
use crate::record::trace::TraceLine;
use crate::spec::Inference;
use crate::spec::limits::Captured;
use std::any::Any;
use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use zabsim_guarantees::{CommittedLog, InitialTree, Options};
use zabsim_types::recording::Recording;
use zabsim_types::run::{Finding, RunReport, Verdict};
use zabsim_types::{HistoryEvent, ProgramId};

/// The check name for a part of a scenario that a run did not exercise or could not evaluate.
pub const NOT_EXERCISED: &str = "not-exercised";

/// The results of a run.
#[derive(Clone, Debug)]
pub struct RunOutcome {
    /// The report, including the verdict.
    pub report: RunReport,
    /// The history of client-visible events.
    pub history: Vec<HistoryEvent>,
    /// The options of the history checks, which describe the servers and the end of the run.
    pub options: Options,
    /// The committed log against which the history was checked. `None` if there was no such check,
    /// as after a panic.
    pub log: Option<CommittedLog>,
    /// The trace, or `None` unless `keep_trace` was set.
    pub trace: Option<Trace>,
    /// The run's diagram, or `None` unless `record` was set.
    pub recording: Option<Recording>,
    /// The inputs of external clients, from which the run can be replayed. `None` if the run did
    /// not accept external clients.
    pub inputs: Option<RecordedInputs>,
    /// The output of real servers, keyed by file name, such as `s1.log`.
    pub server_logs: BTreeMap<String, Vec<u8>>,
    /// The data that the context's capture left out or collected.
    pub captured: Captured,
    /// The tree that precedes `log`. `None` if the servers started empty. Servers that lose all
    /// their data start from this tree again.
    pub starting_tree: Option<Arc<InitialTree>>,
    /// The data that the run's extension keeps for its later checks, if any.
    pub evaluation: Option<Arc<dyn Any + Send + Sync>>,
    /// The facts about a test's faults and processes.
    pub test: TestRecord,
    /// The secrets that were removed from `inputs`.
    pub redaction: Redaction,
}

impl RunOutcome {
    /// Returns the result of the comparison with a fault-free run, if there was one.
    pub fn inference(&self) -> Option<&Inference> {
        self.inputs.as_ref()?.inference()
    }

    /// Records `found` as the last input, in place of an earlier inference.
    pub fn set_inference(&mut self, found: Inference) {
        if let Some(inputs) = &mut self.inputs {
            if inputs.inference().is_some() {
                inputs.inputs.pop();
            }
            let event = HostEvent::Inferred(Box::new(found)).into();
            (inputs.inputs).push((inputs.end, ExternalInput::Program(ProgramId(1), event)));
            self.report.inputs = Some(inputs.inputs.len() as u64);
        }
    }

    /// Calls [`RunReport::decide`], and updates the recording.
    pub fn decide(&mut self, findings: Vec<Finding>, expected: Verdict) {
        self.report.decide(findings, expected);
        let violation = self.report.violation.clone();
        if let Some(recording) = &mut self.recording
            && recording.violation != violation
        {
            recording.violation = violation;
            recording.evidence.clear();
        }
    }
}

/// The simulator's events in readable form. `Display` prints one per line.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Trace {
    /// The events in execution order.
    pub lines: Vec<TraceLine>,
}

impl fmt::Display for Trace {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.lines.iter().try_for_each(|line| writeln!(f, "{line}"))
    }
}
