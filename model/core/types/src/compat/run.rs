//! The schema of a run's report, as in `run.json` and the output of `--json`. It is versioned, and
//! a reader rejects versions that it does not know.

pub use super::check_report::CheckReport;
pub use super::timeline_entry::{TimelineEntry, Topic, fault_description};
pub use crate::report::{
    ClientOps, ELECTED, FaultRecord, HOLDERS_NOT_JUDGED, LIMITATION, LONE_CHECK, RUN_SCHEMA,
    Reached, STARTS_AGAIN, Verdict, Violation, checks_holders, timeline,
};

use crate::Time;
use crate::cause::{Cause, Diagnosis};
use crate::engine::released::Released;
use crate::fault_labels::implies_generated;
use crate::fingerprint::Fingerprint;
use crate::report as engine;
use serde::{Deserialize, Serialize};

/// The result of one run.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct RunReport {
    /// `RUN_SCHEMA` of the writer.
    pub schema: u32,
    /// The writer's version and source commit, as in `0.1.0+2759423…`. Version 0.1.0 wrote no
    /// commit.
    pub version: String,
    /// The scenario's name.
    pub scenario: String,
    /// A one-sentence description of the scenario.
    pub about: String,
    /// The seed, as `0x` and 16 hexadecimal digits.
    pub seed: String,
    /// The IDs of the injected bugs. Omitted from JSON if empty.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub planted: Vec<String>,
    /// The injected bugs whose code path the run reached. The others cannot have had any effect.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub consulted: Vec<String>,
    /// How the run ended.
    pub verdict: Verdict,
    /// Whether the outcome matches the scenario's expectations.
    pub as_expected: bool,
    /// Descriptions of the scenario's expectations that the run did not meet.
    #[serde(default)]
    pub unmet: Vec<String>,
    /// The trace hash: 16 hexadecimal digits.
    pub trace_hash: String,
    /// The number of events in the trace.
    pub events: u64,
    /// Virtual time simulated, in milliseconds.
    pub virtual_ms: u64,
    /// Wall time from the start to the verdict, in milliseconds.
    pub wall_ms: f64,
    /// The fraction of the wall time spent in checks, from 0 to 1.
    pub checks_share: f64,
    /// The fraction of the wall time spent checking the client history. It is included in
    /// `checks_share`.
    #[serde(default)]
    pub history_share: f64,
    /// Number of servers: voters and observers.
    pub servers: u32,
    /// Number of clients.
    pub clients: u32,
    /// The number of client operations, by outcome.
    pub client_ops: ClientOps,
    /// The number of times that a leader was established.
    pub elections: u32,
    /// Faults applied, in order.
    pub faults: Vec<FaultRecord>,
    /// Disk faults that were skipped, because no correct system could survive them or there was
    /// nothing to damage.
    pub refused: Vec<RefusalRecord>,
    /// The triggers of scripted faults whose condition never occurred, as the scenario names them.
    pub untriggered: Vec<String>,
    /// The coverage marks that the run reached, with their counts.
    pub reached: Vec<Reached>,
    /// The notable events, in time order.
    pub timeline: Vec<TimelineEntry>,
    /// Each check's verdict.
    pub checks: Vec<CheckReport>,
    /// The first violation or the reason why the run is stuck, if any.
    pub violation: Option<Violation>,
    /// The command that reproduces this run.
    pub reproduce: String,
    /// The number of inputs from external clients, or `None` if the run accepted none. They are
    /// stored in `inputs.jsonl` next to the report, and are needed to reproduce the run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub inputs: Option<u64>,
    /// The scenario as TOML, before any random values were generated. It lets the run be replayed
    /// from the report alone.
    pub scenario_toml: String,
}

impl Released for RunReport {
    type Engine = engine::RunReport;

    fn to_engine(&self) -> engine::RunReport {
        let mut report = engine::RunReport::of_released(self.verdict, self.as_expected);
        report.schema = self.schema;
        report.version = self.version.clone();
        report.scenario = self.scenario.clone();
        report.about = self.about.clone();
        report.seed = self.seed.clone();
        report.injected_bugs = self.planted.clone();
        report.reached_bugs = self.consulted.clone();
        report.unmet = self.unmet.clone();
        report.trace_hash = self.trace_hash.clone();
        report.events = self.events;
        report.virtual_ms = self.virtual_ms;
        report.wall_ms = self.wall_ms;
        report.checks_share = self.checks_share;
        report.history_share = self.history_share;
        report.servers = self.servers;
        report.clients = self.clients;
        report.client_ops = self.client_ops;
        report.elections = self.elections;
        report.faults = self.faults.clone();
        report.refused = self.refused.to_engine();
        report.untriggered = self.untriggered.clone();
        report.reached = self.reached.clone();
        report.timeline = self.timeline.to_engine();
        report.checks = self.checks.to_engine();
        report.violation = self.violation.clone().map(Into::into);
        report.reproduce = self.reproduce.clone();
        report.inputs = self.inputs;
        report.scenario_toml = self.scenario_toml.clone();
        report
    }

    fn from_engine(engine: &engine::RunReport) -> RunReport {
        RunReport {
            schema: engine.schema,
            version: engine.version.clone(),
            scenario: engine.scenario.clone(),
            about: engine.about.clone(),
            seed: engine.seed.clone(),
            planted: engine.injected_bugs.clone(),
            consulted: engine.reached_bugs.clone(),
            verdict: engine.verdict(),
            as_expected: engine.as_expected(),
            unmet: engine.unmet.clone(),
            trace_hash: engine.trace_hash.clone(),
            events: engine.events,
            virtual_ms: engine.virtual_ms,
            wall_ms: engine.wall_ms,
            checks_share: engine.checks_share,
            history_share: engine.history_share,
            servers: engine.servers,
            clients: engine.clients,
            client_ops: engine.client_ops,
            elections: engine.elections,
            faults: engine.faults.clone(),
            refused: Released::from_engine(&engine.refused),
            untriggered: engine.untriggered.clone(),
            reached: engine.reached.clone(),
            timeline: Released::from_engine(&engine.timeline),
            checks: Released::from_engine(&engine.checks),
            violation: engine.violation.clone().map(Into::into),
            reproduce: engine.reproduce.clone(),
            inputs: engine.inputs,
            scenario_toml: engine.scenario_toml.clone(),
        }
    }
}

impl RunReport {
    /// Records a violation that was found after the run ended, and sets the verdict.
    pub fn record_violation(&mut self, check: &str, at: Time, message: String, verdict: Verdict) {
        self.edit(|report| {
            if let Some(known) = report.checks.iter_mut().find(|known| known.name == check) {
                (known.ok, known.cause) = (true, None);
            }
            report.mark_violated(&check.into(), &message);
            report.add_violation_entry(check, at);
        });
        self.verdict = verdict;
        self.violation = Some(Violation {
            check: check.into(),
            at_ms: at.as_ms(),
            message,
        });
    }

    /// Like [`RunReport::record_violation`], and also records the cause.
    #[doc(hidden)]
    pub fn record_violation_with(
        &mut self,
        check: &str,
        at: Time,
        found: Diagnosis,
        verdict: Verdict,
    ) {
        self.record_violation(check, at, found.message, verdict);
        self.set_cause(found.cause);
    }

    /// The cause of the run's violation. Returns `None` if there is no violation, or if the report
    /// was stored before violations had codes.
    pub fn cause(&self) -> Option<Cause> {
        let violation = self.violation.as_ref()?;
        let checks = self.checks.iter();
        let mut violated = checks.filter(|check| check.name == violation.check);
        violated.find_map(|check| check.text_and_cause().1)
    }

    /// Records the cause of the run's violation, and adds the violated check to the list of checks
    /// if it is missing. Does nothing if there is no violation.
    pub fn set_cause(&mut self, cause: Cause) {
        self.edit(|report| report.set_cause(cause));
    }

    #[doc(hidden)]
    pub fn blame(&mut self, check: &str, at: Time, message: String, verdict: Verdict) {
        self.record_violation(check, at, message, verdict)
    }

    fn edit(&mut self, change: impl FnOnce(&mut engine::RunReport)) {
        let mut report = self.to_engine();
        change(&mut report);
        *self = RunReport::from_engine(&report);
    }
}

impl Fingerprint {
    /// The fingerprint of a failed run, or `None` if it passed or has no violation.
    ///
    /// A report that was stored before violations had codes keeps its original fingerprint, which
    /// is made from its message.
    pub fn of(report: &RunReport) -> Option<Fingerprint> {
        report.to_engine().fingerprint()
    }
}

/// A disk fault that was skipped.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct RefusalRecord {
    /// When the fault was due, in milliseconds of virtual time.
    pub at_ms: u64,
    /// The fault's label.
    pub fault: String,
    /// The fault kind: `wipe`, `bit-rot`, `bad-read`.
    pub kind: String,
    /// Why the fault was skipped.
    pub reason: String,
}

impl Released for RefusalRecord {
    type Engine = engine::RefusalRecord;

    fn to_engine(&self) -> engine::RefusalRecord {
        engine::RefusalRecord {
            at_ms: self.at_ms,
            fault: self.fault.clone(),
            kind: self.kind.clone(),
            reason: self.reason.clone(),
            generated: implies_generated(&self.fault),
        }
    }

    fn from_engine(engine: &engine::RefusalRecord) -> RefusalRecord {
        RefusalRecord {
            at_ms: engine.at_ms,
            fault: engine.fault.clone(),
            kind: engine.kind.clone(),
            reason: engine.reason.clone(),
        }
    }
}

// Former names.
#[doc(hidden)]
pub use self::{checks_holders as judges_holders, fault_description as fault_in_words};
