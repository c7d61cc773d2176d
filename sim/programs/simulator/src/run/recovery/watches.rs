//! Follows the programs' watches through a history. A *host* is one copy of a program.
//!
//! A host needs no watch on a node while it owns or polls that node, so both count like a watch.

use super::observation::{Connections, Observation, owned_nodes};
use super::series::{Period, Sighting};
use crate::record::activity::{Activity, SEQUENCE_DIGITS, path_shape};
use std::collections::{BTreeMap, BTreeSet};
use zabsim_engine::internal::spec::Signal;
use zabsim_types::WatcherType::{self, Children, Data, Persistent};
use zabsim_types::{ErrorCode, HistoryKind, Op, SessionChange, SessionId, Time, WatchKind};

/// The watches of a run.
#[derive(Default)]
struct Watches<'a> {
    /// The time at which each session set each of its current watches.
    pending: BTreeMap<SessionId, BTreeMap<(&'a str, WatcherType), Time>>,
    /// The watches that have ended.
    ended: Vec<(SessionId, &'a str, Period)>,
    /// The times at which each session read each path without setting a watch.
    polls: BTreeMap<(SessionId, &'a str), Vec<Time>>,
    notifications: Vec<(SessionId, &'a str, Time)>,
}

/// Adds the sightings of [`Signal::Watch`], with their notifications, to `seen`.
pub(super) fn add_watches(
    seen: &mut Observation,
    activity: &Activity<'_>,
    connections: &Connections,
) {
    let watches = Watches::of(activity);
    let host_of = |session| activity.sessions[&session].host;
    let add = |seen: &mut Observation, (host, path), period, is_substitute| {
        let member = seen.member(format!("{host} {path}"));
        let subject = (Signal::Watch, seen.subjects.of_path(path));
        seen.add(subject, (member, host), period).is_substitute = is_substitute;
    };
    let mut watchers = BTreeMap::<&str, BTreeSet<usize>>::new();
    for &(session, path, period) in &watches.ended {
        let host = host_of(session);
        watchers.entry(path).or_default().insert(host);
        add(seen, (host, path), period, false);
        // A host that waits for a notification needs to send no requests.
        (seen.add(seen.any_request(host), (host, host), period)).is_substitute = true;
    }
    for path in watchers.keys() {
        let digits = path.bytes().rev().take_while(u8::is_ascii_digit).count();
        let exists = *path == "/"
            || activity
                .latest_node(path)
                .is_some_and(|it| it.removal.is_none());
        if digits >= SEQUENCE_DIGITS || !exists {
            seen.transient.insert(seen.subjects.of_path(path));
        }
    }
    for (&(session, path), times) in &watches.polls {
        if let [first, .., last] = times[..]
            && watchers.contains_key(path)
        {
            add(seen, (host_of(session), path), (first, last), true);
        }
    }
    for (path, owner, period) in owned_nodes(activity, connections) {
        let is_copy = |host: &usize| *host != owner && seen.hosts[*host].1 == seen.hosts[owner].1;
        if watchers.get(path).is_some_and(|it| it.iter().any(is_copy)) && path_shape(path) == path {
            seen.contended.insert(seen.subjects.of_path(path));
            add(seen, (owner, path), period, false);
        }
    }
    for (session, path, at) in watches.notifications {
        let series = seen
            .notifications
            .entry(seen.subjects.of_path(path))
            .or_default();
        series.sightings.push(Sighting {
            member: 0,
            host: host_of(session),
            period: (at, at),
            is_substitute: false,
        });
    }
}

impl<'a> Watches<'a> {
    fn of(activity: &Activity<'a>) -> Self {
        let mut watches = Watches::default();
        let events = activity.history.iter();
        for event in events.filter(|it| activity.sessions.contains_key(&it.session)) {
            let (session, at) = (event.session, event.time);
            match &event.kind {
                HistoryKind::Ok { id, .. }
                | HistoryKind::Fail {
                    id,
                    error: ErrorCode::NoNode,
                    ..
                } => {
                    let exists = matches!(event.kind, HistoryKind::Ok { .. });
                    for op in activity.call(*id).into_iter().flat_map(|call| call.ops()) {
                        watches.apply(session, at, op, exists);
                    }
                }
                HistoryKind::Watch { event, .. } => {
                    let fired: &[_] = match event.kind {
                        WatchKind::NodeChildrenChanged => &[Children],
                        WatchKind::NodeDeleted => &[Data, Children],
                        _ => &[Data],
                    };
                    watches.remove(session, at, &event.path, fired);
                    watches.notifications.push((session, &event.path, at));
                }
                HistoryKind::Session {
                    change: SessionChange::WatchesNamed(named),
                } => {
                    let pending = watches.pending.entry(session).or_default();
                    for (paths, kind) in [
                        (&named.data, Data),
                        (&named.exists, Data),
                        (&named.child, Children),
                        (&named.persistent, Persistent),
                        (&named.recursive, Persistent),
                    ] {
                        pending.extend(paths.iter().map(|path| ((&**path, kind), at)));
                    }
                }
                HistoryKind::Session {
                    change: SessionChange::WatchesSet { .. },
                } => {}
                // A server forgets the watches of a connection.
                HistoryKind::Session { .. } => watches.remove_all(session, at),
                _ => {}
            }
        }
        for session in activity.sessions.keys() {
            watches.remove_all(*session, activity.end);
        }
        watches
    }

    /// Applies a completed `op`. `exists` is false if the result was `NoNode`.
    fn apply(&mut self, session: SessionId, at: Time, op: &'a Op, exists: bool) {
        let (path, kind, is_set) = match op {
            Op::Exists { path, watch } => (path, Data, *watch),
            Op::GetData { path, watch } => (path, Data, *watch && exists),
            Op::GetChildren { path, watch, .. } => (path, Children, *watch && exists),
            Op::AddWatch { path, .. } => (path, Persistent, true),
            Op::Create { path, .. } => (path, Data, false),
            Op::RemoveWatches { path, .. } => {
                return self.remove(session, at, path, &[Data, Children, Persistent]);
            }
            _ => return,
        };
        if is_set {
            let pending = self.pending.entry(session).or_default();
            pending.entry((path, kind)).or_insert(at);
        } else {
            self.polls.entry((session, path)).or_default().push(at);
        }
    }

    fn remove(&mut self, session: SessionId, at: Time, path: &'a str, kinds: &[WatcherType]) {
        let pending = self.pending.entry(session).or_default();
        let removed = kinds.iter().filter_map(|it| pending.remove(&(path, *it)));
        (self.ended).extend(removed.map(|since| (session, path, (since, at))));
    }

    fn remove_all(&mut self, session: SessionId, at: Time) {
        let removed = self.pending.remove(&session).into_iter().flatten();
        (self.ended).extend(removed.map(|((path, _), since)| (session, path, (since, at))));
    }
}
