//! Collects what the programs of one run did: their connections, the faults that hit them, and the
//! items that their properties examined.

use crate::environment::external::{ExternalInput, ProgramEvent, RecordedInputs};
use crate::environment::host_event::HostEvent;
use crate::run::properties::property_checks;
use crate::spec::programs::ProgramSpec;
use crate::spec::{Fault, Plan};
use std::collections::{BTreeMap, BTreeSet};
use zabsim_types::internal::run::{RunReport, Topic};
use zabsim_types::timeline::TimelineEvent;
use zabsim_types::{HistoryEvent, HistoryKind, Time};

/// The connections, faults and examined items of the programs in one run.
#[derive(Debug, Default)]
pub struct Activity {
    /// The copies that connected to a server or communicated with a peer.
    pub(super) connected: BTreeSet<String>,
    /// The number of faults that were active while a tested program was running, by kind.
    pub(super) faults: BTreeMap<String, u64>,
    /// The number of items that each property examined, by the name of its check. The entry
    /// `claims` counts the claims.
    pub(super) examined: BTreeMap<String, u64>,
    /// Whether a copy of a tested program ended by itself.
    pub(super) has_finished: bool,
}

impl Activity {
    /// Examines a run of `programs`. `plan` has the run's generated faults. `is_tested` selects the
    /// programs for which faults count.
    pub(super) fn of(
        (programs, plan): (&[ProgramSpec], &Plan),
        is_tested: impl Fn(&ProgramSpec) -> bool,
        (report, history): (&RunReport, &[HistoryEvent]),
        inputs: &RecordedInputs,
    ) -> Activity {
        let mut activity = Activity::default();
        let copies = copies(programs);
        // The first start and the final exit of each tested copy, by its index.
        let mut lifetimes: BTreeMap<usize, (Time, Time)> = BTreeMap::new();
        for (at, input) in &inputs.inputs {
            let (ExternalInput::Connect(id, _) | ExternalInput::Program(id, _)) = input else {
                continue;
            };
            let index = id.0 as usize - 1;
            let Some((name, program)) = copies.get(index) else {
                continue;
            };
            match input {
                _ if is_connection(input) => _ = activity.connected.insert(name.clone()),
                ExternalInput::Program(_, ProgramEvent::Starts(_)) if is_tested(program) => {
                    lifetimes.entry(index).or_insert((*at, inputs.end));
                }
                ExternalInput::Program(_, ProgramEvent::Ends(_)) => {
                    if let Some((_, end)) = lifetimes.get_mut(&index) {
                        (*end, activity.has_finished) = (*at, true);
                    }
                }
                _ => {}
            }
        }
        for period in fault_periods(plan, report) {
            let mut lifetimes = lifetimes.values();
            if lifetimes.any(|(start, end)| period.start <= *end && *start <= period.end) {
                let kind = period.fault.kind().to_string();
                *activity.faults.entry(kind).or_default() += 1;
            }
        }
        let declared = property_checks(programs);
        for check in &report.checks {
            let is_declared = declared.iter().any(|it| it.name() == check.name);
            if is_declared || check.name == "assertions" || check.name.starts_with("never-prints:")
            {
                activity.examined.insert(check.name.clone(), check.examined);
            }
        }
        let is_claim = |event: &&HistoryEvent| match &event.kind {
            HistoryKind::Claim(claim) => claim.held,
            _ => false,
        };
        if let claims @ 1.. = history.iter().filter(is_claim).count() {
            activity.examined.insert("claims".into(), claims as u64);
        }
        activity
    }

    /// Whether any property or claim gave a check something to verify.
    pub(super) fn has_examined(&self) -> bool {
        self.examined.values().any(|count| *count > 0)
    }
}

/// Returns the name and the program of each copy, in the order of their IDs.
pub(super) fn copies(programs: &[ProgramSpec]) -> Vec<(String, &ProgramSpec)> {
    let copies = programs.iter().flat_map(|program| {
        let names = program.names().into_iter();
        names.map(move |name| (name, program))
    });
    copies.collect()
}

/// Whether `input` shows that a program reached a server or a peer.
pub(super) fn is_connection(input: &ExternalInput) -> bool {
    use HostEvent::{Connected, Contacted};
    matches!(
        input,
        ExternalInput::Connect(..)
            | ExternalInput::Program(_, ProgramEvent::Host(Connected(_) | Contacted))
    )
}

/// The time in which a fault was active. A fault without a lasting effect ends when it starts.
pub(super) struct FaultPeriod<'a> {
    pub(super) fault: &'a Fault,
    pub(super) start: Time,
    pub(super) end: Time,
}

/// Returns the periods of the faults of `plan` that were injected, in the order of their start.
pub(super) fn fault_periods<'a>(plan: &'a Plan, report: &RunReport) -> Vec<FaultPeriod<'a>> {
    let faults = plan.faults.iter();
    let faults: BTreeMap<&str, &Fault> = faults.map(|fault| (&*fault.label, fault)).collect();
    let mut periods: Vec<FaultPeriod<'a>> = Vec::new();
    let entries = report.timeline.iter();
    for entry in entries.filter(|entry| matches!(entry.topic, Topic::Fault | Topic::FaultOver)) {
        match entry.event() {
            TimelineEvent::FaultInjected { label, .. } => {
                periods.extend(faults.get(&*label).map(|fault| FaultPeriod {
                    fault,
                    start: entry.at,
                    end: entry.at,
                }));
            }
            TimelineEvent::FaultEnded { label, .. } => {
                if let Some(period) = periods.iter_mut().rfind(|it| it.fault.label == label) {
                    period.end = entry.at;
                }
            }
            _ => {}
        }
    }
    periods
}
