//! Detects watches that a program lost with a connection or session and never set again. A *host*
//! is one copy of a program, identified by its index.

use super::misuse::{Detected, Misuse};
use crate::evaluation::index::activity::{Activity, path_shape};
use crate::evaluation::index::watches::{ALL_KINDS, WatchChange};
use std::collections::{BTreeMap, BTreeSet};
use zabsim_types::text::quoted;
use zabsim_types::{SessionId, Time, WatcherType};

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
pub(super) fn detect_lost<'a>(activity: &Activity<'a>) -> Detected<'a> {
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
    Detected {
        examined: watches.watched.len() as u64,
        misuses: misuses.collect(),
    }
}

/// Whether `host` still needs a watch on `path` at the end of the run.
fn still_needs_watch(activity: &Activity<'_>, host: usize, path: &str) -> bool {
    let owner = activity
        .latest_node(path)
        .and_then(|node| activity.sessions.get(&node.owner?));
    activity.is_lasting(path) && owner.is_none_or(|owner| owner.host != host)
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
        let mut watches = Watches::default();
        for event in activity.history {
            let (id, at) = (event.session, event.time);
            let Some(session) = activity.sessions.get(&id) else {
                continue;
            };
            activity.watch_changes(&event.kind, |path, change| match change {
                WatchChange::Set(kind) => {
                    watches.reads.insert((session.host, path), at);
                    watches.watched.insert((session.host, path));
                    watches.pending.insert((id, path, kind), at);
                }
                WatchChange::Listed(kind) => _ = watches.pending.insert((id, path, kind), at),
                WatchChange::Read => _ = watches.reads.insert((session.host, path), at),
                WatchChange::Fired(kinds) => watches.remove(id, path, kinds),
                WatchChange::Removed | WatchChange::Checked => watches.remove(id, path, ALL_KINDS),
                WatchChange::Created => {}
            });
        }
        watches
    }

    fn remove(&mut self, session: SessionId, path: &'a str, kinds: &[WatcherType]) {
        for kind in kinds {
            self.pending.remove(&(session, path, *kind));
        }
    }
}
