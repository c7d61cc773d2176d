//! Follows the programs' watches through a history. A *host* is one copy of a program.
//!
//! A host needs no watch on a node while it owns or polls that node, so both count like a watch.

use super::observation::{Connections, Observation, owned_nodes};
use super::series::{Period, Sighting};
use crate::evaluation::index::activity::{Activity, path_shape};
use crate::evaluation::index::watches::{ALL_KINDS, WatchChange};
use std::collections::{BTreeMap, BTreeSet};
use zabsim_engine::spec::Signal;
use zabsim_types::{HistoryKind, SessionChange, SessionId, Time, WatcherType};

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
        if !activity.is_lasting(path) {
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
        let is_copy =
            |host: &usize| *host != owner && seen.hosts[*host].program == seen.hosts[owner].program;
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
        series
            .sightings
            .push(Sighting::new(0, host_of(session), (at, at)));
    }
}

impl<'a> Watches<'a> {
    fn of(activity: &Activity<'a>) -> Self {
        let mut watches = Watches::default();
        let events = activity.history.iter();
        for event in events.filter(|it| activity.sessions.contains_key(&it.session)) {
            let (session, at) = (event.session, event.time);
            activity.watch_changes(&event.kind, |path, change| {
                watches.apply(session, at, path, change)
            });
            // A server forgets the watches of a connection.
            if let HistoryKind::Session { change } = &event.kind
                && !matches!(
                    change,
                    SessionChange::WatchesNamed(_) | SessionChange::WatchesSet { .. }
                )
            {
                watches.remove_all(session, at);
            }
        }
        for session in activity.sessions.keys() {
            watches.remove_all(*session, activity.end);
        }
        watches
    }

    fn apply(&mut self, session: SessionId, at: Time, path: &'a str, change: WatchChange) {
        let pending = self.pending.entry(session).or_default();
        match change {
            WatchChange::Set(kind) => _ = pending.entry((path, kind)).or_insert(at),
            WatchChange::Listed(kind) => _ = pending.insert((path, kind), at),
            WatchChange::Read | WatchChange::Created => {
                self.polls.entry((session, path)).or_default().push(at)
            }
            WatchChange::Fired(kinds) => {
                self.remove(session, at, path, kinds);
                self.notifications.push((session, path, at));
            }
            WatchChange::Removed => self.remove(session, at, path, ALL_KINDS),
            WatchChange::Checked => {}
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
