//! Measures the downtime of the ensemble, the claims and the services of a finished run, and
//! counts its expired sessions. It reads only recorded data, so a replay gives the same results.

use crate::environment::external::{ExternalInput, ProgramEvent, RecordedInputs};
use crate::environment::host_event::HostEvent;
use crate::spec::ProgramKind;
use crate::spec::programs::ProgramSpec;
use std::collections::BTreeSet;
use zabsim_collections::{CompactSort, Lookup};
use zabsim_model::holders::terms;
use zabsim_model::{CommittedLog, TxnKind};
use zabsim_types::internal::downtime::{Gaps, SUBJECTS_MAX};
use zabsim_types::internal::run::{RunReport, Topic};
use zabsim_types::timeline::TimelineEvent;
use zabsim_types::{HistoryEvent, HistoryKind, Op, ServerId, SessionChange, Time};

/// A server was paused or resumed.
#[derive(Clone, Copy, Debug)]
pub(crate) struct PauseChange {
    pub(crate) at: Time,
    pub(crate) server: ServerId,
    pub(crate) is_paused: bool,
}

fn first_fault(report: &RunReport) -> Option<Time> {
    report.faults.first().map(|it| Time::from_ms(it.at_ms))
}

/// Measures the periods in which the latest established leader had stepped down, had crashed or was
/// paused. Returns `None` if no leader was observed.
pub(crate) fn of_ensemble(report: &RunReport, pauses: &[PauseChange]) -> Option<Gaps> {
    // Each term has its leader, its start, and its end unless it lasts until the end of the run.
    let mut terms: Vec<(&str, Time, Option<Time>)> = Vec::new();
    for entry in &report.timeline {
        let is_established = entry.topic == Topic::Leader
            && matches!(entry.event(), TimelineEvent::LeaderEstablished { .. });
        let is_stop = matches!(entry.topic, Topic::Role | Topic::Crash);
        if let Some((leader, _, until @ None)) = terms.last_mut()
            && (is_established || is_stop && *leader == entry.who)
        {
            *until = Some(entry.at);
        }
        if is_established {
            terms.push((&entry.who, entry.at, None));
        }
    }
    let mut changes = Vec::new();
    for &(leader, from, until) in &terms {
        let own = pauses.iter().filter(|it| {
            (from..until.unwrap_or(Time(u64::MAX))).contains(&it.at)
                && it.server.to_string() == leader
        });
        changes.push((from, true));
        changes.extend(own.map(|it| (it.at, !it.is_paused)));
        changes.extend(until.map(|at| (at, false)));
    }
    let end = Time::from_ms(report.virtual_ms);
    (!terms.is_empty()).then(|| Gaps::measure(changes, first_fault(report), end))
}

/// Counts the sessions that the servers ended without their client's request. `teardown` is the
/// time at which zabsim disconnected the external clients, whose sessions then do not count.
pub(crate) fn expired_sessions(
    history: &[HistoryEvent],
    log: Option<&CommittedLog>,
    teardown: Option<Time>,
) -> u64 {
    // For each session that the log ends, whether that was an expiry. A session that no client
    // learned of is not in the history, and keeps `None`.
    let mut ended = Lookup::new();
    let txns = log.iter().flat_map(|log| &log.txns);
    let closes = Vec::from_iter(txns.filter(|txn| matches!(txn.what, TxnKind::CloseSession)));
    closes
        .iter()
        .for_each(|it| _ = ended.insert(it.session, None));
    // The log has no local sessions, so also count the expiries that clients have learned of.
    let mut expired = Vec::new();
    for event in history {
        let is_expiry = match &event.kind {
            HistoryKind::Session {
                change: SessionChange::Expired,
            } => {
                expired.push(event.session);
                continue;
            }
            HistoryKind::Session {
                change: SessionChange::Closed,
            }
            | HistoryKind::Invoke {
                request: Op::CloseSession,
                ..
            } => false,
            HistoryKind::Session { .. } => teardown.is_none_or(|at| event.time < at),
            _ => continue,
        };
        if let Some(known) = ended.get_mut(&event.session) {
            *known = Some(known.unwrap_or(true) && is_expiry);
        }
    }
    let sessions = closes.iter().map(|txn| txn.session);
    expired.extend(sessions.filter(|it| ended.get(it) == Some(&Some(true))));
    expired.compact_sort();
    expired.dedup();
    expired.len() as u64
}

/// Adds the downtime of the programs' claims and services to `report`. Also measures any other
/// claim, lock, election or program that is in `named`.
pub fn add_application_downtime(
    report: &mut RunReport,
    (history, inputs): (&[HistoryEvent], Option<&RecordedInputs>),
    programs: &[ProgramSpec],
    named: &[&str],
) {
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
    let mut first_id = 1;
    for program in programs {
        let is_service = program.host.kind == Some(ProgramKind::Service)
            && !program.host.layers.common.is_scaled();
        if let Some(inputs) = inputs.filter(|_| is_service || named.contains(&&*program.name)) {
            let changes = readiness_changes(program, first_id, inputs);
            let gaps = Gaps::measure(changes, first_fault, end);
            report.downtime.services.insert(program.name.clone(), gaps);
        }
        first_id += program.copies;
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

/// Returns whether `program` has a ready copy after each change of a copy. `first_id` is the ID of
/// its first copy.
fn readiness_changes(
    program: &ProgramSpec,
    first_id: u32,
    inputs: &RecordedInputs,
) -> Vec<(Time, bool)> {
    let (mut ready, mut changes) = (vec![false; program.copies as usize], Vec::new());
    for (at, input) in &inputs.inputs {
        if let ExternalInput::Program(id, event) = input
            && let Some(copy) = ready.get_mut(id.0.wrapping_sub(first_id) as usize)
        {
            *copy = match event {
                ProgramEvent::Starts(_) => program.host.ready.is_none(),
                ProgramEvent::Host(HostEvent::Ready | HostEvent::Healthy) => true,
                ProgramEvent::Host(HostEvent::Unhealthy(_)) => false,
                ProgramEvent::Stops(_) | ProgramEvent::Ends(_) => false,
                _ => continue,
            };
            changes.push((*at, ready.contains(&true)));
        }
    }
    changes
}
