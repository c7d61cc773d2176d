//! Measures the downtime of the ensemble, the claims and the services of a finished run, and
//! counts its expired sessions. It reads only recorded data, so a replay gives the same results.

use zabsim_collections::{CompactSort, Lookup};
use zabsim_guarantees::{CommittedLog, TxnKind};
use zabsim_types::downtime::Gaps;
use zabsim_types::run::{RunReport, Topic};
use zabsim_types::timeline::TimelineEvent;
use zabsim_types::{HistoryEvent, HistoryKind, Op, ServerId, SessionChange, Time};

/// A server was paused or resumed.
#[derive(Clone, Copy, Debug)]
pub(crate) struct PauseChange {
    pub(crate) at: Time,
    pub(crate) server: ServerId,
    pub(crate) is_paused: bool,
}

/// Returns the time of the run's first fault, or `None` if it had none.
pub fn first_fault(report: &RunReport) -> Option<Time> {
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
        let is_stop = matches!(entry.topic, Topic::Role | Topic::Death);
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
