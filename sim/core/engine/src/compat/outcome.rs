//! The released results of a run.

use super::ambient;
use super::inputs::RecordedInputs;
use crate::run::{self as engine, Trace};
use std::collections::BTreeMap;
use zabsim_guarantees::{CommittedLog, Options};
use zabsim_types::HistoryEvent;
use zabsim_types::internal::released::Released;
use zabsim_types::recording::Recording;
use zabsim_types::run::RunReport;

/// The results of a run.
#[derive(Clone, Debug)]
pub struct RunOutcome {
    /// The report, including the verdict.
    pub report: RunReport,
    /// The history of client-visible events.
    #[doc(hidden)]
    pub history: Vec<HistoryEvent>,
    /// The options of the history checks, which describe the servers and the end of the run.
    #[doc(hidden)]
    pub options: Options,
    /// The committed log against which the history was checked. `None` if there was no such check,
    /// as after a panic or the use of a raw connection.
    #[doc(hidden)]
    pub log: Option<CommittedLog>,
    /// The trace, or `None` unless `keep_trace` was set.
    #[doc(hidden)]
    pub trace: Option<Trace>,
    /// The run's diagram, or `None` unless `draw` was set.
    #[doc(hidden)]
    pub picture: Option<Recording>,
    /// The inputs of external clients, from which the run can be replayed. `None` if the run did
    /// not accept external clients.
    #[doc(hidden)]
    pub inputs: Option<RecordedInputs>,
    /// The output of real servers, keyed by file name, such as `s1.log`.
    pub server_logs: BTreeMap<String, Vec<u8>>,
}

/// Also passes the captured data to the enclosing `Capture::during`.
impl From<engine::RunOutcome> for RunOutcome {
    fn from(mut outcome: engine::RunOutcome) -> RunOutcome {
        ambient::deliver(std::mem::take(&mut outcome.captured));
        RunOutcome {
            report: Released::from_engine(&outcome.report),
            history: outcome.history,
            options: outcome.options,
            log: outcome.log,
            trace: outcome.trace,
            picture: outcome.recording,
            inputs: Released::from_engine(&outcome.inputs),
            server_logs: outcome.server_logs,
        }
    }
}
