//! Examines the processes of a finished run, if its work has stopped.

use super::Evaluation;
use super::behavior::Examination;
use super::behavior::departures::{Dumps, Habits};
use crate::spec::secrets::Mask;
use std::sync::{Mutex, PoisonError};
use zabsim_engine::run::RunOutcome;
use zabsim_engine::spec::Departure;
use zabsim_engine::spec::limits::HostDirectories;
use zabsim_types::run::{Class, Finding};

/// The processes that a run had at its end. They keep the run's directory, so release them before
/// another execution.
#[derive(Default)]
pub(crate) struct FinalProcesses {
    hosts: Mutex<Option<HostDirectories>>,
    secrets: Mask,
}

impl FinalProcesses {
    pub(crate) fn new(hosts: Option<HostDirectories>, secrets: Mask) -> FinalProcesses {
        FinalProcesses {
            hosts: hosts.into(),
            secrets,
        }
    }

    /// Gives up the processes, and returns them unless that has happened before.
    pub(crate) fn release(&self) -> Option<HostDirectories> {
        self.hosts
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .take()
    }

    /// Dumps the stacks of the processes, and releases them.
    pub(crate) fn dump(&self) -> Option<Dumps> {
        let stacks = self.release()?.take_stacks().into_iter();
        let dumps = stacks
            .filter_map(|host| Some((host.name, self.secrets.apply(&host.text?).into_owned())));
        Some(dumps.collect())
    }
}

/// Supplies what the programs of a run do without faults, which can take another execution.
#[derive(Clone, Copy, Default)]
pub struct Examiner<'a> {
    /// `None` if the run is not compared with a control run.
    pub(crate) habits: Option<&'a dyn Fn() -> Option<Habits>>,
}

impl Examiner<'_> {
    /// Returns the departures of the hosts, if the run still has its processes.
    pub(crate) fn departures(self, outcome: &RunOutcome) -> Option<Vec<Departure>> {
        let (evaluation, habits) = (Evaluation::of(outcome), self.habits?);
        let dumps = evaluation.processes.dump()?;
        Some(Examination::new(&evaluation, outcome).find_departures(&dumps, &habits()?))
    }

    /// Records the departures if one of `findings` needs them, and the run has none yet.
    pub(crate) fn examine(self, outcome: &mut RunOutcome, findings: &[Finding]) {
        if findings.is_empty()
            || outcome
                .inference()
                .is_some_and(|found| found.departures.is_some())
        {
            return;
        }
        let evaluation = Evaluation::of(outcome);
        let examination = Examination::new(&evaluation, outcome);
        let stalls = Vec::from_iter(
            findings
                .iter()
                .filter(|finding| examination.is_stall(finding)),
        );
        // A program that hangs without faults, or never finishes, has no habits to compare with.
        let has_habits = !outcome.report.faults.is_empty()
            && stalls.iter().all(|stall| stall.class != Class::Exit);
        let none = Examiner {
            habits: Some(&|| Some(Habits::default())),
        };
        let examiner = if has_habits { self } else { none };
        if let Some(departures) = (!stalls.is_empty())
            .then(|| examiner.departures(outcome))
            .flatten()
        {
            let mut found = outcome.inference().cloned().unwrap_or_default();
            found.departures = Some(departures);
            outcome.set_inference(found);
        }
    }
}
