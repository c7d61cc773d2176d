//! The facts about a test's run that are not part of its report.

use crate::spec::Aim;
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
    pub claim_places: Vec<(
        Time,
        std::sync::Arc<str>,
        &'static std::panic::Location<'static>,
    )>,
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
