//! Measures for how long the programs of a run were unavailable.

use super::check::Requirements;
use crate::spec::ProgramKind;
use crate::spec::programs::ProgramSpec;
use std::collections::BTreeSet;
use zabsim_engine::environment::external::{CopyEvent, ProgramEvent, RecordedInputs};
use zabsim_engine::environment::host_event::HostEvent;
use zabsim_engine::record::downtime::first_fault;
use zabsim_engine::run::RunOutcome;
use zabsim_model::holders::terms;
use zabsim_types::downtime::{Gaps, SUBJECTS_MAX};
use zabsim_types::run::Topic;
use zabsim_types::timeline::TimelineEvent;
use zabsim_types::{HistoryEvent, HistoryKind, Time};

/// Adds the downtime of the programs' claims and services to the report.
pub(crate) fn add_application_downtime(required: &Requirements<'_>, outcome: &mut RunOutcome) {
    let (programs, named) = (required.programs, &required.measured);
    let (report, history, inputs) = (
        &mut outcome.report,
        &outcome.history[..],
        outcome.inputs.as_ref(),
    );
    let first_fault = first_fault(report);
    // Built-in clients stop competing when the faults end.
    let end = inputs.map(|it| it.end).or_else(|| {
        let mut phases = report.timeline.iter().filter(|it| it.topic == Topic::Phase);
        let healed = phases.find(|it| matches!(it.event(), TimelineEvent::FaultsEnded));
        healed.map(|it| it.at)
    });
    let end = end.unwrap_or(Time::from_ms(report.virtual_ms));
    let rules = programs.iter().flat_map(|program| &program.claims);
    let declared = BTreeSet::from_iter(rules.filter_map(|rule| rule.what.as_deref()));
    let mut claimed = declared.clone();
    for event in if programs.is_empty() { &[] } else { history } {
        if let HistoryKind::Claim(claim) = &event.kind {
            claimed.insert(&*claim.what);
        }
    }
    for &what in claimed.iter().take(SUBJECTS_MAX).chain(named) {
        let changes = holder_changes(history, what);
        // A declared claim that was never held is down even in a run without faults.
        let since = match changes.is_empty() {
            true if !declared.contains(what) => continue,
            true => first_fault.or(Some(Time::ZERO)),
            false => first_fault,
        };
        (report.downtime.claims).insert(what.into(), Gaps::measure(changes, since, end));
    }
    let mut first_copy = 0;
    for program in programs {
        let is_service = program.host.kind == Some(ProgramKind::Service)
            && !program.host.layers.common.is_scaled();
        if let Some(inputs) = inputs.filter(|_| is_service || named.contains(&&*program.name)) {
            let changes = readiness_changes(program, first_copy, inputs);
            let gaps = Gaps::measure(changes, first_fault, end);
            report.downtime.services.insert(program.name.clone(), gaps);
        }
        first_copy += program.copies as usize;
    }
}

/// Returns the times at which `what` gets a holder, and at which it loses its last one.
fn holder_changes(history: &[HistoryEvent], what: &str) -> Vec<(Time, bool)> {
    let mut changes = Vec::new();
    for term in terms(history, what) {
        let mut until = term.until.unwrap_or(Time(u64::MAX));
        match changes.pop_if(|(released, _)| term.from <= *released) {
            Some((released, _)) => until = until.max(released),
            None => changes.push((term.from, true)),
        }
        changes.push((until, false));
    }
    changes
}

/// Returns whether `program` has a ready copy after each change of a copy. `first_copy` is the
/// index of its first copy.
fn readiness_changes(
    program: &ProgramSpec,
    first_copy: usize,
    inputs: &RecordedInputs,
) -> Vec<(Time, bool)> {
    let (mut ready, mut changes) = (vec![false; program.copies as usize], Vec::new());
    for CopyEvent {
        at, copy, event, ..
    } in inputs.events()
    {
        if let Some(copy) = ready.get_mut(copy.wrapping_sub(first_copy)) {
            *copy = match event {
                ProgramEvent::Starts(_) => program.host.ready.is_none(),
                ProgramEvent::Host(HostEvent::Ready | HostEvent::Healthy) => true,
                ProgramEvent::Host(HostEvent::Unhealthy(_)) => false,
                ProgramEvent::Stops(_) | ProgramEvent::Ends(_) => false,
                _ => continue,
            };
            changes.push((at, ready.contains(&true)));
        }
    }
    changes
}
