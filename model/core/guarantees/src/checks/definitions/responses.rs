//! Brute-force definitions of the service guarantees that concern single responses or pairs of
//! responses, used as test oracles for the checks.
//!
//! Each function that is named after a check returns whether the history satisfies the property in
//! the function's comment.

use super::Input;
use crate::checks::replay::history::{Call, Outcome};
use crate::checks::stat_of;
use crate::committed_log::{TxnKind, sequence_of};
use zabsim_types::{
    ErrorCode, HistoryEvent, HistoryKind, Op, Reply, ServerId, SessionChange, SessionId, SyncMode,
    Zxid, parent_of,
};

/// Every pair of elements, with the earlier element first.
fn pairs<T>(all: &[T]) -> impl Iterator<Item = (&T, &T)> {
    let after = |at: usize| all[at + 1..].iter();
    all.iter()
        .enumerate()
        .flat_map(move |(at, one)| after(at).map(move |other| (one, other)))
}

/// Every zxid that a client saw is in the log. A read may also carry ⟨e,0⟩, the start of an epoch.
pub(super) fn durability(input: &Input<'_>) -> bool {
    let is_in_log = |zxid: Zxid| input.log.iter().any(|txn| txn.zxid == zxid);
    let answers = input
        .answers()
        .all(|call| is_in_log(call.zxid) || !call.is_update() && call.zxid.counter() == 0);
    answers
        && input.history.events.iter().all(|event| match &event.kind {
            HistoryKind::Watch {
                zxid: Some(zxid), ..
            } => is_in_log(*zxid),
            HistoryKind::Session {
                change: SessionChange::WatchesSet { zxid, .. },
            } => is_in_log(*zxid) || zxid.counter() == 0,
            _ => true,
        })
}

/// A session's responses arrive in request order, and its requests take effect in that order.
pub(super) fn fifo_client_order(input: &Input<'_>) -> bool {
    let answers: Vec<&Call<'_>> = input.answers().collect();
    // An update is a transaction, so its zxid is nonzero.
    let numbered = |call: &&Call<'_>| !call.is_update() || call.zxid > Zxid::ZERO;
    answers.iter().all(numbered)
        && pairs(&answers).all(|(first, second)| {
            if first.session != second.session {
                return true;
            }
            // A session can move to another client, which numbers its connections independently.
            // Connection numbers and xids are therefore comparable only within one client.
            let changed_client = first.process() != second.process();
            let numbered = (first.conn, first.xid) < (second.conn, second.xid);
            let made = first.invoked < second.invoked;
            let took_effect = match (first.is_update(), second.is_update()) {
                (_, true) => first.zxid < second.zxid,
                (true, false) => first.zxid <= second.zxid,
                (false, false) => true,
            };
            (changed_client || numbered && made) && took_effect
        })
}

/// Within a session, no reply carries a lower zxid than an earlier reply or event.
pub(super) fn monotonic_session(input: &Input<'_>) -> bool {
    let events = input.history.events;
    // The session and zxid of each reply and watch event, and whether it is a watch event.
    let mut shown: Vec<(SessionId, Zxid, bool)> = Vec::new();
    for event in events {
        let (zxid, is_event) = match &event.kind {
            HistoryKind::Ok { id, zxid, .. } | HistoryKind::Fail { id, zxid, .. } => {
                let call = input.history.call(*id).expect("the call was invoked");
                if !call.is_definite() || matches!(call.op(), Op::AddAuth { .. }) {
                    continue;
                }
                (*zxid, false)
            }
            HistoryKind::Watch {
                zxid: Some(zxid), ..
            } => (*zxid, true),
            HistoryKind::Session {
                change: SessionChange::WatchesSet { zxid, .. },
            } => (*zxid, false),
            _ => continue,
        };
        shown.push((event.session, zxid, is_event));
    }
    pairs(&shown).all(|((one, before, _), (other, zxid, is_event))| {
        one != other || *is_event || before <= zxid
    })
}

/// After a sync, a session sees every zxid that any client had seen when the sync was invoked.
pub(super) fn sync_barrier(input: &Input<'_>) -> bool {
    let answers: Vec<&Call<'_>> = input.answers().collect();
    let mut syncs = answers
        .iter()
        .enumerate()
        .filter_map(|(at, call)| match call.op() {
            Op::Sync { mode, .. } => Some((at, *call, *mode)),
            _ => None,
        });
    // `lagging` holds the epoch and server of each sync that returned a stale state. ZooKeeper's
    // leader completes its own clients' syncs from its applied tree, which may lag. Only the leader
    // may lag in this way, and an epoch has one leader, so all stale syncs of an epoch must come
    // from one server.
    let mut lagging: Vec<(u32, ServerId)> = Vec::new();
    let all_hold = syncs.all(|(at, sync, mode)| {
        let before = answers.iter().filter(|call| call.done < sync.invoked);
        let promised = before.map(|call| call.zxid).max().unwrap_or_default();
        // A deposed leader may complete a sync from its stale state (ZOOKEEPER-1675).
        let deposed = mode == SyncMode::Leader
            && sync.zxid < promised
            && sync.zxid.epoch() < promised.epoch();
        let lags = input.options.leader_may_lag && sync.zxid < promised && !deposed;
        if lags {
            let connected = |event: &HistoryEvent| match event.kind {
                HistoryKind::Session {
                    change: SessionChange::Connected { server, .. },
                } if event.process == sync.process() => Some(server),
                _ => None,
            };
            let mut before = input.history.events[..sync.done as usize].iter().rev();
            let server = before.find_map(connected).expect("a server responded");
            lagging.push((sync.zxid.epoch(), server));
        }
        let own = |call: &&&Call<'_>| call.session == sync.session;
        let mut after = answers[at..].iter().filter(own);
        deposed || lags || after.all(|call| call.zxid >= promised)
    });
    let one = |(one, other): (&(u32, ServerId), &(u32, ServerId))| one.0 != other.0 || one == other;
    all_hold && pairs(&lagging).all(one)
}

/// A response reflects every response that arrived at least the staleness bound earlier, unless a
/// fault was active in between.
pub(super) fn timeliness(input: &Input<'_>) -> bool {
    let Some(staleness) = &input.options.staleness else {
        return true;
    };
    let bound_us = staleness.bound_ms * 1_000;
    let read_only = |call: &Call<'_>| {
        let by = |event: &HistoryEvent| {
            event.process == call.process()
                && matches!(event.kind, HistoryKind::Session {
                    change: SessionChange::Connected { conn, read_only: true, .. },
                } if conn == call.conn)
        };
        input.history.events.iter().any(by)
    };
    input.answers().all(|call| {
        let now = input.history.time(call.done);
        let mut unrest = staleness.unrest.iter();
        let disturbed = unrest.any(|(from, until)| *from <= now && now <= until.plus(bound_us));
        let old = |other: &Call<'_>| input.history.time(other.done).plus(bound_us) <= now;
        disturbed
            || read_only(call)
            || input
                .answers()
                .all(|other| !old(other) || other.zxid <= call.zxid)
    })
}

/// A later sequential node has a higher number, unless its parent was recreated in between.
pub(super) fn sequence_names(input: &Input<'_>) -> bool {
    // Each entry is ((zxid, index in the multi), parent, sequence number).
    let mut sequential_nodes: Vec<((Zxid, usize), &str, i32)> = Vec::new();
    for call in input.answers() {
        let parts: Vec<(&Op, &Reply)> = match (call.op(), call.outcome()) {
            (Op::Multi { ops }, Outcome::Ok(Reply::Multi { results })) => {
                ops.iter().zip(results).collect()
            }
            (op, Outcome::Ok(reply)) => vec![(op, reply)],
            _ => continue,
        };
        for (part, (op, reply)) in parts.into_iter().enumerate() {
            if let (
                Op::Create {
                    path: requested,
                    mode,
                    ..
                },
                Reply::Created { path, .. },
            ) = (op, reply)
                && mode.is_sequential()
                && let Some(number) = sequence_of(path, requested)
            {
                sequential_nodes.push(((call.zxid, part), parent_or_root(requested), number));
            }
        }
    }
    let created_between = |parent: &str, from: (Zxid, usize), to: (Zxid, usize)| {
        input.log.iter().any(|txn| {
            let parts = match &txn.what {
                TxnKind::Multi { parts } => &parts[..],
                one => std::slice::from_ref(one),
            };
            parts.iter().enumerate().any(|(part, what)| {
                let here = (txn.zxid, part);
                let made = matches!(what, TxnKind::Create { path, .. } if &**path == parent);
                made && from <= here && here < to
            })
        })
    };
    // The sort is stable, so responses with the same zxid stay in arrival order. Another check
    // reports two updates that share a zxid.
    sequential_nodes.sort_by_key(|(when, ..)| *when);
    sequential_nodes
        .iter()
        .enumerate()
        .all(|(at, (first, parent, number))| {
            sequential_nodes[at + 1..]
                .iter()
                .all(|(second, other, greater)| {
                    parent != other
                        || greater.wrapping_sub(*number) > 0
                        || created_between(parent, *first, *second)
                })
        })
}

/// A multi has one result per operation, is one transaction, and is visible entirely or not at all.
pub(super) fn multi_atomicity(input: &Input<'_>) -> bool {
    let multis: Vec<(&Call<'_>, &[Op], &Reply)> = input
        .answers()
        .filter_map(|call| match (call.op(), call.outcome()) {
            (Op::Multi { ops }, Outcome::Ok(reply)) => Some((call, &ops[..], reply)),
            _ => None,
        })
        .collect();
    let are_well_formed = multis.iter().all(|(call, ops, reply)| {
        let logged = input.log.iter().find(|txn| txn.zxid == call.zxid);
        match reply {
            Reply::Multi { results } => {
                let fits = |(op, reply): (&Op, &Reply)| match op {
                    Op::Create { .. } => matches!(reply, Reply::Created { .. }),
                    Op::Delete { .. } => *reply == Reply::Deleted,
                    Op::SetData { .. } => matches!(reply, Reply::Set { .. }),
                    Op::Check { .. } => *reply == Reply::Checked,
                    _ => false,
                };
                let one = |what: &TxnKind| matches!(what, TxnKind::Multi { parts } if parts.len() == ops.len());
                ops.len() == results.len()
                    && ops.iter().zip(results).all(fits)
                    && logged.is_none_or(|txn| one(&txn.what))
            }
            Reply::MultiFailed { errors } => {
                let after = |code: &ErrorCode| *code == ErrorCode::RuntimeInconsistency;
                let shape = (0..errors.len()).any(|at| {
                    errors[..at].iter().all(|code| *code == ErrorCode::Ok)
                        && errors[at] != ErrorCode::Ok
                        && !after(&errors[at])
                        && errors[at + 1..].iter().all(after)
                });
                ops.len() == errors.len()
                    && shape
                    && logged.is_none_or(|txn| matches!(txn.what, TxnKind::Error { .. }))
            }
            _ => false,
        }
    });
    let touches = |ops: &[Op], reply: &Reply, path: &str| {
        let Reply::Multi { results } = reply else {
            return false;
        };
        ops.iter()
            .zip(results)
            .any(|(op, reply)| match (op, reply) {
                (_, Reply::Created { path: made, .. }) => &**made == path,
                (Op::Delete { path: at, .. } | Op::SetData { path: at, .. }, _) => &**at == path,
                _ => false,
            })
    };
    are_well_formed
        && input.answers().all(|call| {
            let stat = call.observed().and_then(Result::ok).and_then(stat_of);
            let Some(stat) = stat else { return true };
            let past = [stat.czxid, stat.mzxid, stat.pzxid];
            let seen = match call.op() {
                Op::GetData { path, .. }
                | Op::Exists { path, .. }
                | Op::GetChildren { path, .. } => multis.iter().all(|(multi, ops, reply)| {
                    multi.zxid > call.zxid || !touches(ops, reply, path) || stat.mzxid >= multi.zxid
                }),
                _ => true,
            };
            seen && past.iter().all(|zxid| *zxid <= call.zxid)
        })
}

/// A session is active only between its createSession and its first closeSession.
pub(super) fn sessions(input: &Input<'_>) -> bool {
    let local = input.options.settings.local_sessions;
    let made = |session: SessionId| {
        let makes = |txn: &&crate::committed_log::CommittedTxn| {
            txn.session == session && matches!(txn.what, TxnKind::CreateSession { .. })
        };
        input.log.iter().find(makes).map(|txn| txn.zxid)
    };
    let closed = |session: SessionId| {
        let closes = |txn: &&crate::committed_log::CommittedTxn| {
            txn.session == session
                && txn.what == TxnKind::CloseSession
                && made(session).is_some_and(|made| made < txn.zxid)
        };
        input.log.iter().find(closes).map(|txn| txn.zxid)
    };
    let is_closed_at =
        |session: SessionId, zxid: Zxid| closed(session).is_some_and(|end| end <= zxid);
    let log_is_valid = input.log.iter().all(|txn| {
        let swept = matches!(txn.what, TxnKind::Delete { .. } | TxnKind::Error { .. });
        let rejection = TxnKind::Error {
            code: ErrorCode::SessionExpired,
        };
        if txn.session == SessionId::NONE && swept || txn.what == rejection {
            return true;
        }
        let made = made(txn.session);
        match &txn.what {
            TxnKind::CreateSession { timeout_ms } => {
                let granted = input
                    .history
                    .events
                    .iter()
                    .find_map(|event| match event.kind {
                        HistoryKind::Session {
                            change:
                                SessionChange::Connected {
                                    timeout_ms,
                                    reattached: false,
                                    ..
                                },
                        } if event.session == txn.session => Some(timeout_ms),
                        _ => None,
                    });
                made == Some(txn.zxid) && granted.is_none_or(|granted| granted == *timeout_ms)
            }
            TxnKind::CloseSession => closed(txn.session) == Some(txn.zxid),
            _ => match made {
                Some(made) => made < txn.zxid && !is_closed_at(txn.session, txn.zxid),
                None => local,
            },
        }
    });
    let responses_are_valid = input.answers().all(|call| {
        let alive = match made(call.session) {
            Some(_) => !is_closed_at(call.session, call.zxid),
            None => local,
        };
        let stat = call.observed().and_then(Result::ok).and_then(stat_of);
        let owner = stat.map_or(SessionId::NONE, |stat| stat.ephemeral_owner);
        let owned =
            owner == SessionId::NONE || made(owner).is_some() && !is_closed_at(owner, call.zxid);
        // A read that was in flight when the client's own close completed may still succeed.
        let ends = input
            .answers()
            .filter(|end| end.session == call.session && *end.op() == Op::CloseSession);
        let ended = ends.map(|end| end.done).min();
        let in_flight = !call.op().is_update() && ended.is_some_and(|ended| call.invoked < ended);
        (alive || in_flight || *call.op() == Op::CloseSession) && owned
    });
    let notifications_are_valid = input.history.events.iter().all(|event| match &event.kind {
        HistoryKind::Watch {
            zxid: Some(zxid), ..
        } => closed(event.session).is_none_or(|end| end >= *zxid),
        HistoryKind::Session {
            change: SessionChange::Connected { .. },
        } => local || made(event.session).is_some(),
        HistoryKind::Session {
            change: SessionChange::Expired,
        } => {
            let unlogged = local && made(event.session).is_none();
            event.session == SessionId::NONE
                || unlogged
                || !input.options.quiet_end
                || closed(event.session).is_some()
        }
        _ => true,
    });
    log_is_valid && responses_are_valid && notifications_are_valid
}

/// The parent of `path`, or `/` for the root.
pub(super) fn parent_or_root(path: &str) -> &str {
    parent_of(path).unwrap_or("/")
}
