//! The trait through which another crate adds programs, real servers and their checks to a run.

use super::outcome::RunOutcome;
use crate::environment::host_event::HostOrder;
use crate::simulator::Inspector;
use crate::simulator::Simulator;
use crate::spec::Plan;
use std::collections::BTreeMap;
use zabsim_guarantees::checks::Check;
use zabsim_guarantees::{CommittedLog, Options};
use zabsim_types::cause::Diagnosis;
use zabsim_types::recording::ProgramLane;
use zabsim_types::run::{CheckReport, Finding};
use zabsim_types::{ProgramId, Time};

/// The additions to one execution of a run. The engine calls the methods in this order, and all but
/// the first on the run's own thread. None is called while the event loop runs.
pub trait Extension: Send {
    /// Whether the run executes or replays unmodified programs.
    fn has_programs(&self) -> bool;

    /// Adds hosts, a codec or checkpoints to a simulation in which nothing has started.
    fn attach(&mut self, simulator: &mut Simulator);

    /// Stops the hosts at the end of the run. Returns the output of real servers, by file name.
    fn stop_hosts(&self, simulator: &mut Simulator) -> BTreeMap<String, Vec<u8>>;

    /// Returns the checks of the applications that built-in clients can run.
    fn application_checks(&self) -> &'static [Check];

    /// Searches for a log that explains the clients' history, if the servers do not use ZAB.
    /// Appends each check's result to `checks`. The finding is undecided if such a log may exist.
    fn search_log(
        &self,
        run: &Inspector<'_>,
        options: &Options,
        checks: &mut Vec<CheckReport>,
    ) -> Result<CommittedLog, Box<Finding>>;

    /// Takes the problem of the real machine that has disturbed the run, if any.
    fn take_machine_problem(&self) -> Option<Diagnosis>;

    /// Decides the outcome from the findings in `facts`, and from its own checks of programs.
    fn evaluate(&self, outcome: &mut RunOutcome, facts: RunFacts<'_>);
}

/// The facts about a finished run that its outcome does not keep.
pub struct RunFacts<'a> {
    /// The plan, with the faults that the run added.
    pub plan: &'a Plan,
    /// The name and the clients of each copy of a program.
    pub lanes: &'a [ProgramLane],
    /// The instructions that faults gave to the programs' hosts, with their times.
    pub orders: &'a [(Time, ProgramId, HostOrder)],
    /// The periods in which only an overload was active.
    pub overloads: &'a [(Time, Time)],
    /// The findings of the simulation, including the accepted ones.
    pub findings: Vec<Finding>,
}
