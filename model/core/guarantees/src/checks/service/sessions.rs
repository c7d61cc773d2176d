//! Sessions: a session acts only during its lifetime, and its ephemerals end with it.
//!
//! A session lives from its createSession transaction to its closeSession transaction.
//!
//! - Its ID is created once, with the timeout that its client was granted.
//! - It has no transaction outside its lifetime, except `SessionExpired` errors. A second close is
//!   a violation too, although ZooKeeper would commit it as a no-op.
//! - No response carries a zxid at or after the session's close, and no watch event carries a zxid
//!   after the close. The close itself and reads in flight during the close are exempt. Read-only
//!   servers are exempt too, because they cannot know whether a session is alive.
//! - An ephemeral node is visible only while its owner lives. The `snapshot-reads` check verifies
//!   that the node does not vanish earlier.
//! - If a client is notified that its session expired, the close is in the log. This rule applies
//!   only if the run ended with a fault-free period (`Options::quiet_end`).
//! - A client that gets `NotReadOnly` was notified on connecting that the server is read-only. The
//!   notification matters because a read-only server's responses can be arbitrarily stale.
//!
//! Two kinds of sessions are not in the log. A *local* session exists on one server until it is
//! upgraded to a global session, and the replay verifies that it has no ephemerals before the
//! upgrade. A *provisional* session is created by a read-only server, stays on that server and has
//! no transactions.
//!
//! The server invariants `session-timeout` and `session-expiry` check that sessions expire on time.
//!
//! Source: ZooKeeper's guarantees on sessions and ephemerals; `SessionTrackerImpl`,
//! `DataTree.killSession`.

use super::linearizable_writes::describe_call;
use crate::checks::replay::history::{StatSummary, Step};
use crate::checks::{Check, Evidence, Finding, Skipped};
use crate::committed_log::{CommittedLog, TxnKind};
use zabsim_collections::{Lookup, LookupSet};
use zabsim_types::{
    ErrorCode, HistoryKind, Op, ProcessId, ServerId, SessionChange, SessionId, Zxid, diagnosis,
};

pub(crate) const CHECK: Check = Check {
    name: "sessions",
    about: "A session acts only during its lifetime, and its ephemeral nodes are deleted when it \
            ends.",
    run,
};

/// The lifetime of each session, by session ID.
type Lifetimes = Lookup<i64, Lifetime>;

/// The zxids that created a session and, if it has ended, closed it.
struct Lifetime {
    created: Zxid,
    closed: Option<Zxid>,
}

impl Lifetime {
    fn is_closed_at(&self, zxid: Zxid) -> bool {
        self.closed.is_some_and(|closed| closed <= zxid)
    }
}

fn run(evidence: &Evidence<'_>) -> Result<Finding, Skipped> {
    let replay = evidence.completed_replay()?;
    let mut finding = evidence.finding();
    let handshakes = Handshakes::new(evidence);
    let lifetimes = collect_lifetimes(evidence, replay.witness, &handshakes, &mut finding);
    check_responses(evidence, &lifetimes, &handshakes, &mut finding);
    check_notifications(evidence, &lifetimes, &handshakes, &mut finding);
    let closed = (lifetimes.in_any_order()).filter(|(_, lifetime)| lifetime.closed.is_some());
    let closed = closed.count();
    let detail = format!(
        "events of {} sessions, {closed} of them closed",
        lifetimes.len()
    );
    Ok(finding.with_detail(detail))
}

/// The session properties that servers reported to clients on connect.
struct Handshakes {
    /// The timeout granted with each new session.
    timeouts_ms: Lookup<SessionId, u32>,
    /// Sessions created in read-only mode.
    provisional: LookupSet<SessionId>,
    /// Whether the servers are configured with local sessions.
    local_sessions: bool,
}

impl Handshakes {
    fn new(evidence: &Evidence<'_>) -> Handshakes {
        let mut handshakes = Handshakes {
            timeouts_ms: Lookup::new(),
            provisional: LookupSet::new(),
            local_sessions: evidence.options.settings.local_sessions,
        };
        for (_, event) in evidence.history.notifications() {
            if let HistoryKind::Session {
                change:
                    SessionChange::Connected {
                        timeout_ms,
                        reattached: false,
                        read_only,
                        ..
                    },
            } = event.kind
            {
                handshakes
                    .timeouts_ms
                    .entry(event.session)
                    .or_insert(timeout_ms);
                if read_only {
                    handshakes.provisional.insert(event.session);
                }
            }
        }
        handshakes
    }

    /// Whether a session may be absent from the log.
    fn may_be_unlogged(&self, session: SessionId) -> bool {
        self.local_sessions || self.provisional.contains(&session)
    }
}

/// Collects the sessions' lifetimes from the log, and reports transactions that contradict them.
fn collect_lifetimes(
    evidence: &Evidence<'_>,
    witness: &CommittedLog,
    handshakes: &Handshakes,
    finding: &mut Finding,
) -> Lifetimes {
    let mut lifetimes = Lifetimes::default();
    for session in &evidence.initial_sessions {
        let (created, closed) = (evidence.initial_zxid, None);
        lifetimes.insert(session.0, Lifetime { created, closed });
    }
    // Skip the leader's removals of container and TTL nodes, which have no session. The replay
    // validates them.
    let needs_session =
        |what: &TxnKind| !matches!(what, TxnKind::Delete { .. } | TxnKind::Error { .. });
    let txns = witness.txns.iter();
    for txn in txns.filter(|txn| txn.session != SessionId::NONE || needs_session(&txn.what)) {
        let (created, closed) = (txn.zxid, None);
        if handshakes.provisional.contains(&txn.session) {
            finding.fail(evidence.seen(txn.zxid), || {
                diagnosis!(
                    ReadOnlySessionInLog,
                    "session {} was created by a server without a quorum, but has transaction {}",
                    txn.session,
                    txn.zxid
                )
                .about((txn.session, txn.zxid))
            });
        }
        if let TxnKind::CreateSession { timeout_ms } = &txn.what
            && let Some(granted_ms) = handshakes.timeouts_ms.get(&txn.session)
            && granted_ms != timeout_ms
        {
            finding.fail(evidence.seen(txn.zxid), || {
                diagnosis!(
                    TimeoutDiffers,
                    "session {} was created at {} with a timeout of {timeout_ms} ms, but its \
                     client was granted {granted_ms} ms",
                    txn.session,
                    txn.zxid
                )
                .about((txn.session, txn.zxid))
            });
        }
        match (&txn.what, lifetimes.get_mut(&txn.session.0)) {
            (TxnKind::CreateSession { .. }, None) => {
                finding.examined += 1;
                lifetimes.insert(txn.session.0, Lifetime { created, closed });
            }
            (TxnKind::CreateSession { .. }, Some(lifetime)) => {
                finding.fail(evidence.seen(txn.zxid), || {
                    let first = lifetime.created;
                    diagnosis!(
                        SessionCreatedTwice,
                        "session {} was created at {first} and again at {}",
                        txn.session,
                        txn.zxid
                    )
                    .about((txn.session, first, txn.zxid))
                });
            }
            (TxnKind::CloseSession, Some(lifetime)) if lifetime.closed.is_none() => {
                finding.examined += 1;
                lifetime.closed = Some(txn.zxid);
            }
            (
                TxnKind::Error {
                    code: ErrorCode::SessionExpired,
                },
                _,
            ) => {}
            (_, Some(lifetime)) if !lifetime.is_closed_at(txn.zxid) => {}
            // A local session may write. The replay verifies that it creates no ephemerals.
            (what, None) if handshakes.local_sessions && *what != TxnKind::CloseSession => {}
            (_, lifetime) => {
                let when = match lifetime {
                    Some(_) => "after it ended",
                    None => "before it was created",
                };
                finding.fail(evidence.seen(txn.zxid), || {
                    diagnosis!(
                        TransactionOutsideSession,
                        "session {} has transaction {} {when}",
                        txn.session,
                        txn.zxid
                    )
                    .about((txn.session, txn.zxid))
                    .with(
                        "session",
                        if lifetime.is_some() {
                            "ended"
                        } else {
                            "not-created"
                        },
                    )
                });
            }
        }
    }
    lifetimes
}

/// Checks that each response's session, and the owner of each ephemeral node in a response, were
/// alive at the response's zxid.
fn check_responses(
    evidence: &Evidence<'_>,
    lifetimes: &Lifetimes,
    handshakes: &Handshakes,
    finding: &mut Finding,
) {
    let history = &evidence.history;
    for session in &history.sessions {
        let lifetime = lifetimes.get(&session.session.0);
        let calls = || {
            session
                .answered
                .iter()
                .map(|at| &history.calls[*at as usize])
        };
        // A read that was in flight during the session's close may still succeed.
        let close_done_at = calls()
            .filter(|call| call.is_close())
            .map(|call| call.done)
            .min();
        for at in &session.answered {
            let call = &history.calls[*at as usize];
            let is_outside_lifetime = match lifetime {
                Some(lifetime) => lifetime.is_closed_at(call.zxid),
                None => !handshakes.may_be_unlogged(call.session),
            };
            finding.examined += 1;
            let connection = (call.process(), call.conn);
            let was_in_flight = !call.op().is_update()
                && close_done_at.is_some_and(|close_done_at| call.invoked < close_done_at);
            if is_outside_lifetime
                && !was_in_flight
                && *call.op() != Op::CloseSession
                && !history.read_only_connections().contains(&connection)
            {
                finding.fail_with_events(history.time(call.done), &[call.done], || {
                    diagnosis!(
                        ReplyOutsideSession,
                        "{} returned at zxid {} for session {}, which was not alive at that zxid",
                        describe_call(call),
                        call.zxid,
                        call.session
                    )
                    .about((call, call.zxid, call.session))
                });
            }
        }
    }
    let owned = history.stat_summaries.iter();
    for StatSummary { call, owner, .. } in owned.filter(|summary| summary.owner != SessionId::NONE)
    {
        let call = &history.calls[*call as usize];
        finding.examined += 1;
        if lifetimes
            .get(&owner.0)
            .is_none_or(|lifetime| lifetime.is_closed_at(call.zxid))
        {
            finding.fail_with_events(history.time(call.done), &[call.done], || {
                diagnosis!(
                    EphemeralOutsideSession,
                    "{} at zxid {} observed a node of session {owner}, which was not alive at \
                     that zxid",
                    describe_call(call),
                    call.zxid
                )
                .about((call, call.zxid, owner))
            });
        }
    }
}

/// Checks the session events, watch events and rejections that clients received.
fn check_notifications(
    evidence: &Evidence<'_>,
    lifetimes: &Lifetimes,
    handshakes: &Handshakes,
    finding: &mut Finding,
) {
    // The server that holds each session that is not in the log.
    let mut home_servers: Lookup<SessionId, ServerId> = Lookup::new();
    let mut read_only_clients: LookupSet<ProcessId> = LookupSet::new();
    let history = &evidence.history;
    for (position, step) in history.steps() {
        let event = match step {
            Step::Event(event) => event,
            Step::Done(call) if history.calls[call as usize].is_refused() => {
                &history.events[position as usize]
            }
            _ => continue,
        };
        match event.kind {
            HistoryKind::Session {
                change: SessionChange::Connected { read_only, .. },
            } => match read_only {
                true => drop(read_only_clients.insert(event.process)),
                false => drop(read_only_clients.remove(&event.process)),
            },
            HistoryKind::Fail {
                error: ErrorCode::NotReadOnly,
                ..
            } => {
                finding.examined += 1;
                if !read_only_clients.contains(&event.process) {
                    finding.fail_with_events(event.time, &[position], || {
                        let client = event.process.0;
                        diagnosis!(
                            ReadOnlyNotAnnounced,
                            "a read-only server rejected a write, but client {client} was not \
                             notified that the server is read-only"
                        )
                        .about(ProcessId(client))
                    });
                }
            }
            _ => {}
        }
        let lifetime = || lifetimes.get(&event.session.0);
        let change = match &event.kind {
            HistoryKind::Session { change } => change,
            HistoryKind::Watch {
                zxid: Some(zxid), ..
            } => {
                finding.examined += 1;
                let end = lifetime().and_then(|lifetime| lifetime.closed);
                if let Some(end) = end.filter(|end| end < zxid) {
                    finding.fail_with_events(event.time, &[position], || {
                        let (client, session) = (event.process.0, event.session);
                        diagnosis!(
                            EventAfterSessionEnd,
                            "client {client} observed zxid {zxid} in session {session}, which had \
                             ended at {end}"
                        )
                        .about((ProcessId(client), zxid, session, end))
                    });
                }
                continue;
            }
            _ => continue,
        };
        let unlogged = lifetime().is_none() && handshakes.may_be_unlogged(event.session);
        if let SessionChange::Connected {
            server, read_only, ..
        } = change
            && unlogged
        {
            // A read-only server accepts a local session from any other server, so this connection
            // does not count as a move.
            let provisional = handshakes.provisional.contains(&event.session);
            if *read_only && !provisional {
                continue;
            }
            finding.examined += 1;
            let home = *home_servers.entry(event.session).or_insert(*server);
            if home != *server || provisional && !read_only {
                finding.fail_with_events(event.time, &[position], || {
                    let (client, session) = (event.process.0, event.session);
                    diagnosis!(
                        LocalSessionMoved,
                        "session {session} is local to {home} and not in the log, but client \
                         {client} resumed it on {server}"
                    )
                    .about((session, home, ProcessId(client), server))
                });
            }
            continue;
        }
        let unlogged_state = match change {
            SessionChange::Connected { .. } => lifetime().is_none().then_some("connected"),
            SessionChange::Expired if unlogged => None,
            SessionChange::Expired if event.session != SessionId::NONE => {
                // A client declares its own session expired after 4/3 of the timeout without
                // contact (ZOOKEEPER-4508). The leader may close the session later, so the close is
                // required only if the run ended with a fault-free period.
                let closed = lifetime().is_some_and(|lifetime| lifetime.closed.is_some());
                (!closed && evidence.options.quiet_end).then_some("expired")
            }
            _ => continue,
        };
        finding.examined += 1;
        if let Some(reported_state) = unlogged_state {
            // `reported_state` is also the value of a structured field, so do not reword its
            // values.
            finding.fail_with_events(event.time, &[position], || {
                let (client, session) = (event.process.0, event.session);
                diagnosis!(
                    SessionStateNotInLog,
                    "client {client} was notified that session {session} is {reported_state}, but the log \
                     has no record of that"
                ).about((ProcessId(client), session))
                .with("state", reported_state)
            });
        }
    }
}

#[cfg(test)]
mod tests;
