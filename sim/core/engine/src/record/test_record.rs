//! The facts about a test's run that are not part of its report.

use crate::spec::Aim;
use std::collections::BTreeMap;
use std::sync::Arc;
use zabsim_client::{Place, Sharing};
use zabsim_types::Time;
use zabsim_types::run::{CheckReport, Finding};

/// The faults, processes and checks of a test's run. It is empty for any other run.
#[derive(Clone, Debug, Default)]
pub struct TestRecord {
    /// The names of the test's processes.
    pub processes: Vec<String>,
    /// The faults that the run aimed at the processes, each with the time of its choice.
    pub aims: Vec<(Time, Aim)>,
    /// The time, the resource and the line of code of each claim.
    pub claim_places: Vec<(Time, Arc<str>, &'static std::panic::Location<'static>)>,
    /// The claims that are not exclusive, by their time, their resource and their holder.
    pub sharings: BTreeMap<(Time, Arc<str>, Arc<str>), Sharing>,
    /// The name of each client or of its process, in the order of their IDs.
    pub client_names: Vec<String>,
    /// Where the named processes and clients still wait, and where they have lost requests. Only a
    /// recorded run has them.
    pub places: Vec<(String, Place)>,
    /// The `tracing` events of the test's code, each with its time and its process. Only a recorded
    /// run has them.
    pub events: Vec<(Time, String, String)>,
    /// Whether the run has reached each situation that `Sim::sometimes` has named.
    pub marks: BTreeMap<String, bool>,
    /// Whether a process has returned `Ok`.
    pub has_finished_process: bool,
    /// Whether processes have sent messages over madsim's network.
    pub has_peer_traffic: bool,
    /// Whether a process has failed the test after a fault, with an error that no fault can cause.
    pub has_unexplained_error: bool,
    /// The time at which the test's body returned.
    pub body_end: Time,
    /// Whether aimed faults replaced the generated faults of the plan.
    pub has_replaced_faults: bool,
    /// Whether a random or scripted fault has fired, as opposed to one that the test's code
    /// injects.
    pub has_planned_faults: bool,
    /// The results of the checks of the test's own code.
    pub checks: Vec<TestCheck>,
    /// The time at which the test's body and its processes had all stopped.
    pub end: Time,
    /// The source locations of the test's partitions that separated nothing.
    pub idle_partitions: Vec<String>,
    /// A resource that has lost its holder, if the control run could not tell whether that is
    /// wrong.
    pub unchecked_vacancy: Option<String>,
}

/// The result of a check of the test's own code: its entry in the report, and its finding if any.
pub type TestCheck = (CheckReport, Option<Finding>);
