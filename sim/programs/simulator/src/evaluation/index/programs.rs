//! Indexes the recorded data of a run of programs: the events of each copy of a program, and the
//! periods in which faults were active.

use crate::spec::programs::ProgramSpec;
use std::collections::{BTreeMap, BTreeSet};
use zabsim_engine::environment::external::{ExternalInput, ProgramEvent, RecordedInputs};
use zabsim_engine::environment::host_event::HostEvent;
use zabsim_engine::spec::Action;
use zabsim_engine::spec::{Fault, Plan};
use zabsim_types::run::{RunReport, Topic};
use zabsim_types::timeline::TimelineEvent;
use zabsim_types::{ClientFrame, Time};

/// The copies of a run's programs, their recorded inputs, and the run's faults.
pub(crate) struct ProgramEvents<'a> {
    /// The name and the program of each copy, in the order of their IDs.
    copies: Vec<(String, &'a ProgramSpec)>,
    pub(crate) inputs: &'a RecordedInputs,
    /// The faults that were injected, in the order of their start.
    pub(crate) faults: Vec<FaultPeriod>,
}

/// A connection or another event of one copy of a program.
pub(crate) struct Step<'a> {
    pub(crate) at: Time,
    /// The position among the run's inputs.
    pub(crate) position: usize,
    /// The index of the copy among those of all programs.
    pub(crate) index: usize,
    pub(crate) name: &'a str,
    pub(crate) program: &'a ProgramSpec,
    /// `None` for a connection to a server.
    pub(crate) event: Option<&'a ProgramEvent>,
}

impl<'a> ProgramEvents<'a> {
    /// Indexes a run of `programs`. `plan` has the run's generated faults.
    pub(crate) fn of(
        programs: &'a [ProgramSpec],
        plan: &'a Plan,
        report: &RunReport,
        inputs: &'a RecordedInputs,
    ) -> ProgramEvents<'a> {
        let copies = programs.iter().flat_map(|program| {
            let names = program.names().into_iter();
            names.map(move |name| (name, program))
        });
        ProgramEvents {
            copies: copies.collect(),
            inputs,
            faults: fault_periods(plan, inputs, report),
        }
    }

    /// Iterates over the events of all copies, in time order.
    pub(crate) fn of_copies(&self) -> impl Iterator<Item = Step<'_>> {
        let inputs = self.inputs.inputs.iter().enumerate();
        inputs.filter_map(|(position, (at, input))| {
            let (id, event) = match input {
                ExternalInput::Connect(id, _) => (id, None),
                ExternalInput::Program(id, event) => (id, Some(event)),
                _ => return None,
            };
            let (at, index) = (*at, id.0 as usize - 1);
            let (name, program) = self.copies.get(index)?;
            Some(Step {
                at,
                position,
                index,
                name,
                program,
                event,
            })
        })
    }

    /// The indexes of the copies that sent a ZooKeeper request to a server. A script that only waits
    /// for the port to open sends none.
    pub(crate) fn zookeeper_clients(&self) -> BTreeSet<usize> {
        // The copy that opened each connection, in the order of the connections' IDs.
        let (mut openers, mut clients) = (Vec::new(), BTreeSet::new());
        for (_, input) in &self.inputs.inputs {
            match input {
                ExternalInput::Open(_) => openers.push(None),
                ExternalInput::Connect(id, _) => openers.push(Some(id.0 as usize - 1)),
                ExternalInput::Frame(connection, ClientFrame::Connect(_)) => {
                    let opener = openers.get((connection.0 as usize).wrapping_sub(1));
                    clients.extend(opener.copied().flatten());
                }
                _ => {}
            }
        }
        clients
    }
}

impl Step<'_> {
    /// Whether the copy reached a server or a peer.
    pub(crate) fn is_connection(&self) -> bool {
        use HostEvent::{Connected, Contacted};
        matches!(
            self.event,
            None | Some(ProgramEvent::Host(Connected(_) | Contacted))
        )
    }
}

/// The time in which a fault was active. A fault without a lasting effect ends when it starts.
pub(crate) struct FaultPeriod {
    pub(crate) fault: Fault,
    pub(crate) start: Time,
    pub(crate) end: Time,
}

/// Returns the periods of the planned and aimed faults that fired, in the order of their start.
fn fault_periods(plan: &Plan, inputs: &RecordedInputs, report: &RunReport) -> Vec<FaultPeriod> {
    let aimed = Vec::from_iter(inputs.aims().flat_map(|(_, aim)| aim.faults()));
    let faults = plan.faults.iter().chain(&aimed);
    let faults: BTreeMap<&str, &Fault> = faults.map(|fault| (&*fault.label, fault)).collect();
    let mut periods: Vec<FaultPeriod> = Vec::new();
    // A crash lasts until its server restarts. For each server that is down, the index of its fault.
    let mut down = BTreeMap::new();
    let is_relevant = |topic| matches!(topic, Topic::Fault | Topic::FaultOver | Topic::Process);
    for entry in report
        .timeline
        .iter()
        .filter(|entry| is_relevant(entry.topic))
    {
        for index in down.values() {
            let period: &mut FaultPeriod = &mut periods[*index];
            period.end = entry.at;
        }
        match entry.event() {
            TimelineEvent::FaultInjected { label, .. } => {
                periods.extend(faults.get(&*label).map(|fault| FaultPeriod {
                    fault: (*fault).clone(),
                    start: entry.at,
                    end: entry.at,
                }));
            }
            TimelineEvent::FaultEnded { label, .. } => {
                if let Some(period) = periods.iter_mut().rfind(|it| it.fault.label == label) {
                    period.end = entry.at;
                }
            }
            TimelineEvent::Crashed { .. } => {
                let is_crash =
                    |period: &FaultPeriod| matches!(period.fault.action, Action::Crash { .. });
                down.extend(
                    periods
                        .iter()
                        .rposition(is_crash)
                        .map(|index| (&entry.who, index)),
                );
            }
            TimelineEvent::Restarted => _ = down.remove(&entry.who),
            _ => {}
        }
    }
    periods
}
