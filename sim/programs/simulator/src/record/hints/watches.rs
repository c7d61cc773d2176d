//! Detects watches that a program lost with a connection or session and never set again. A *host*
//! is one copy of a program, identified by its index.

use crate::record::activity::{Activity, Findings, Misuse, SEQUENCE_DIGITS, path_shape};
use std::collections::{BTreeMap, BTreeSet};
use zabsim_types::text::quoted;
use zabsim_types::{
    ErrorCode, HistoryKind, Op, SessionChange, SessionId, Time, WatchKind, WatcherType,
};

/// The programs' watches and reads at the end of a run.
#[derive(Default)]
struct Watches<'a> {
    /// The time of the latest registration of each watch that has neither fired nor been removed.
    pending: BTreeMap<(SessionId, &'a str, WatcherType), Time>,
    /// Every path that was watched, as (host, path).
    watched: BTreeSet<(usize, &'a str)>,
    /// The time at which each host last read each path.
    reads: BTreeMap<(usize, &'a str), Time>,
}

/// Finds lost watches. A host is exempt if it later reads a path with the same [`path_shape`]. Such
/// a read shows that the host polls, or has moved on to the next round of a recipe.
pub(super) fn detect_lost<'a>(activity: &Activity<'a>) -> Findings<'a> {
    let watches = Watches::of(activity);
    let mut reads = BTreeMap::new();
    for ((host, path), at) in watches.reads {
        let last = reads.entry((host, path_shape(path))).or_insert(at);
        *last = at.max(*last);
    }
    let misuses = watches
        .pending
        .into_iter()
        .filter_map(|((id, path, _), set_at)| {
            let session = &activity.sessions[&id];
            let (host, loss) = (
                session.host,
                *session.disconnects.iter().find(|at| **at >= set_at)?,
            );
            let is_stale = !session.is_closed
                && activity.is_of_last_incarnation(session)
                && activity.had_time_to_restore(host, loss)
                && reads
                    .get(&(host, path_shape(path)))
                    .is_none_or(|read| *read <= loss)
                && still_needs_watch(activity, host, path)
                && !was_set_in_lost_role(activity, id, path, set_at);
            is_stale.then(|| Misuse {
                host,
                at: activity.end,
                path,
                message: format!(
                    "lost its watch on {} when it disconnected at {loss}, and never set it again",
                    quoted(path)
                ),
            })
        });
    Findings {
        examined: watches.watched.len() as u64,
        misuses: misuses.collect(),
    }
}

/// Whether `host` still needs a watch on `path` at the end of the run. A correct lock or barrier
/// stops watching absent nodes, predecessors in a queue, and nodes that the host now owns.
fn still_needs_watch(activity: &Activity<'_>, host: usize, path: &str) -> bool {
    let is_sequential =
        path.bytes().rev().take_while(u8::is_ascii_digit).count() >= SEQUENCE_DIGITS;
    let exists = activity.latest_node(path).is_some_and(|node| {
        let owner = node.owner.and_then(|owner| activity.sessions.get(&owner));
        node.removal.is_none() && owner.is_none_or(|owner| owner.host != host)
    });
    path == "/" || exists && !is_sequential
}

/// Whether `session` set its watch on `path` after it won an election, which another host has won
/// since. A former leader no longer needs a leader's watches, except the one on the election's node.
fn was_set_in_lost_role(
    activity: &Activity<'_>,
    session: SessionId,
    path: &str,
    set_at: Time,
) -> bool {
    let host_of = |owner: Option<SessionId>| Some(activity.sessions.get(&owner?)?.host);
    let mut owned = activity
        .nodes()
        .filter(|node| node.owner == Some(session) && node.path != path);
    owned.any(|node| {
        let successor = activity
            .latest_node(node.path)
            .and_then(|it| host_of(it.owner));
        let mut earlier = activity.calls.iter().take_while(|call| call.at <= set_at);
        successor.is_some()
            && successor != host_of(node.owner)
            && earlier.any(|call| call.txn.is_some_and(|txn| txn.zxid == node.created))
    })
}

impl<'a> Watches<'a> {
    /// Replays the history to find the watches that are still pending at its end.
    fn of(activity: &Activity<'a>) -> Self {
        use WatcherType::{Children, Data, Persistent};
        let mut watches = Watches::default();
        for event in activity.history {
            let (id, at) = (event.session, event.time);
            let Some(session) = activity.sessions.get(&id) else {
                continue;
            };
            match &event.kind {
                HistoryKind::Ok { id: call, .. }
                | HistoryKind::Fail {
                    id: call,
                    error: ErrorCode::NoNode,
                    ..
                } => {
                    let exists = matches!(event.kind, HistoryKind::Ok { .. });
                    for op in activity.call(*call).into_iter().flat_map(|call| call.ops()) {
                        watches.record_op((session.host, id), at, op, exists);
                    }
                }
                HistoryKind::Watch { event, .. } => {
                    let fired: &[_] = match event.kind {
                        WatchKind::NodeChildrenChanged => &[Children],
                        WatchKind::NodeDeleted => &[Data, Children],
                        _ => &[Data],
                    };
                    watches.remove(id, &event.path, fired);
                }
                HistoryKind::Session {
                    change: SessionChange::WatchesNamed(named),
                } => {
                    for (paths, kind) in [
                        (&named.data, Data),
                        (&named.exists, Data),
                        (&named.child, Children),
                        (&named.persistent, Persistent),
                        (&named.recursive, Persistent),
                    ] {
                        for path in paths {
                            watches.pending.insert((id, path, kind), at);
                        }
                    }
                }
                _ => {}
            }
        }
        watches
    }

    /// Records the read and the watch of a completed `op`. `exists` is false if the result was
    /// `NoNode`.
    fn record_op(
        &mut self,
        (host, session): (usize, SessionId),
        at: Time,
        op: &'a Op,
        exists: bool,
    ) {
        use WatcherType::{Children, Data, Persistent};
        let (path, kind, is_set) = match op {
            Op::Exists { path, watch } => (path, Data, *watch),
            Op::GetData { path, watch } => (path, Data, *watch && exists),
            Op::GetChildren { path, watch, .. } => (path, Children, *watch && exists),
            Op::AddWatch { path, .. } => (path, Persistent, true),
            // Treat `checkWatches` as a removal. To remove a single watcher, the Java client sends
            // only that request and removes the watcher locally.
            Op::RemoveWatches { path, .. } | Op::CheckWatches { path, .. } => {
                return self.remove(session, path, &[Data, Children, Persistent]);
            }
            _ => return,
        };
        self.reads.insert((host, path), at);
        if is_set {
            self.watched.insert((host, path));
            self.pending.insert((session, path, kind), at);
        }
    }

    fn remove(&mut self, session: SessionId, path: &'a str, kinds: &[WatcherType]) {
        for kind in kinds {
            self.pending.remove(&(session, path, *kind));
        }
    }
}
