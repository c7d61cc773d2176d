//! Checks the history of a run in which the servers lost all their data and formed a new ensemble.
//!
//! Each session belongs to one ensemble, and its events are checked against that ensemble's log.
//! Claims to hold a resource are made by the application, and can outlast an ensemble. All claims
//! are therefore checked together, with the events of the last ensemble.

use crate::record::committed_log::LostEnsemble;
use crate::simulator::Inspector;
use std::cmp::Ordering;
use zabsim_collections::Lookup;
use zabsim_guarantees::checks::Diagnosed;
use zabsim_guarantees::{CommittedLog, Options, TxnKind};
use zabsim_types::run::CheckReport;
use zabsim_types::{ErrorCode, HistoryEvent, HistoryKind, Op, SessionId, Time};

/// Runs every history check on each ensemble of the run, and returns one merged report for each
/// check. `log` is the current ensemble's log. Only violations at or after `since` count.
pub(super) fn check(
    run: &Inspector<'_>,
    history: &[HistoryEvent],
    lost: &[LostEnsemble],
    log: &CommittedLog,
    options: &Options,
    since: Time,
) -> Vec<Diagnosed> {
    let ensembles = ensemble_of_events(history, lost);
    let mut merged: Vec<Diagnosed> = Vec::new();
    let logs = lost.iter().map(|lost| &lost.log).chain([log]);
    for (ensemble, log) in logs.enumerate() {
        let (mut indexes, mut events) = (Vec::new(), Vec::new());
        for (at, event) in history.iter().enumerate() {
            match ensembles[at].cmp(&ensemble) {
                Ordering::Less => events.extend(repeated_login(event).into_iter().flatten()),
                Ordering::Equal => events.push(event.clone()),
                Ordering::Greater => {}
            }
            indexes.resize(events.len(), at);
        }
        let options = Options {
            quiet_end: options.quiet_end && ensemble == lost.len(),
            ..options.clone()
        };
        let mut pieces = match lost.get(ensemble) {
            Some(lost) => run.servers.pieces_from(run.plan, lost.start.as_ref()),
            None => run.servers.new_pieces(run.plan),
        };
        let (reports, _) = pieces.diagnose(&events, log, &options, since, false);
        for mut found in reports {
            let report = &mut found.report;
            for at in &mut report.about {
                *at = indexes.get(*at as usize).map_or(u32::MAX, |at| *at as u32);
            }
            match merged
                .iter_mut()
                .find(|earlier| earlier.report.name == report.name)
            {
                None => merged.push(found),
                Some(earlier) => {
                    let examined = earlier.report.examined + report.examined;
                    if earlier.report.ok() && (!report.ok() || report.examined > 0) {
                        *earlier = found;
                    }
                    earlier.report.examined = examined;
                }
            }
        }
    }
    merged
}

/// Returns a call with an unknown outcome if `event` begins an `addAuth`, because a client presents
/// its credentials to the next ensemble too.
fn repeated_login(event: &HistoryEvent) -> Option<[HistoryEvent; 2]> {
    let HistoryKind::Invoke {
        id,
        request: Op::AddAuth { .. },
    } = event.kind
    else {
        return None;
    };
    let mut events = [event.clone(), event.clone()];
    events
        .iter_mut()
        .for_each(|it| it.session = SessionId::NONE);
    events[1].kind = HistoryKind::Info {
        id,
        error: ErrorCode::ConnectionLoss,
        sent: true,
        xid: None,
    };
    Some(events)
}

/// Adds the `examined` counts of the lost ensembles' invariant checks to `checks`. Those checks all
/// passed, because a violation would have ended the run.
pub(super) fn add_invariant_counts(lost: &[LostEnsemble], checks: &mut [CheckReport]) {
    for lost in lost {
        for (check, earlier) in checks.iter_mut().zip(&lost.checks) {
            check.examined += earlier.examined;
        }
    }
}

/// Returns, for each event of the history, the index of its ensemble. The current ensemble has the
/// index `lost.len()`.
fn ensemble_of_events(history: &[HistoryEvent], lost: &[LostEnsemble]) -> Vec<usize> {
    let mut of_session = Lookup::new();
    for (ensemble, lost) in lost.iter().enumerate() {
        for txn in &lost.log.txns {
            if matches!(txn.what, TxnKind::CreateSession { .. }) {
                of_session.insert(txn.session, ensemble);
            }
        }
    }
    let mut ensembles = Vec::with_capacity(history.len());
    let mut invoked = Lookup::new();
    for (at, event) in history.iter().enumerate() {
        let current = lost.partition_point(|lost| lost.history_len <= at);
        let ensemble = match (&event.kind, event.session) {
            (HistoryKind::Claim(_), _) => lost.len(),
            (_, SessionId::NONE) => current,
            // A session that no lost log created, such as a local session, belongs to the ensemble
            // in which it first appears.
            (_, session) => *of_session.entry(session).or_insert(current),
        };
        ensembles.push(ensemble);
        match &event.kind {
            HistoryKind::Invoke { id, .. } => _ = invoked.insert((event.process, *id), at),
            // A client may queue a request before it has a session, so the invocation belongs to
            // the ensemble of its outcome.
            HistoryKind::Ok { id, .. }
            | HistoryKind::Fail { id, .. }
            | HistoryKind::Info { id, .. } => {
                if let Some(invocation) = invoked.remove(&(event.process, *id)) {
                    ensembles[invocation] = ensemble;
                }
            }
            _ => {}
        }
    }
    ensembles
}
