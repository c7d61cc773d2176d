//! Tracks what each program has used since its last start, for the detectors of leaks, growth and
//! bursts.

use super::series::Series;
use crate::evaluation::index::activity::{Activity, Call, Node};
use crate::evaluation::index::watches::{ALL_KINDS, WatchChange};
use std::collections::{BTreeMap, BTreeSet};
use zabsim_engine::environment::external::RecordedInputs;
use zabsim_model::TxnKind;
use zabsim_types::{HistoryEvent, HistoryKind, SessionChange, SessionId, Time, WatcherType};

/// A connection that followed the loss of another one.
pub(super) struct Reconnection {
    /// The time of the loss.
    pub(super) lost: Time,
    /// The time of the new connection.
    pub(super) at: Time,
    pub(super) has_new_session: bool,
    /// The number of watches that the client listed on the new connection.
    pub(super) listed_watches: u64,
}

/// The usage of one host's last process.
#[derive(Default)]
pub(super) struct Usage<'a> {
    /// The time of the first connection, or `None` if there was none.
    pub(super) since: Option<Time>,
    pub(super) reconnections: Vec<Reconnection>,
    pub(super) calls: Vec<&'a Call<'a>>,
    pub(super) threads: Series,
    pub(super) descriptors: Series,
    /// The sessions that have a connection.
    pub(super) sessions: Series,
    pub(super) watches: Series,
    /// The nodes that the process created and that exist at the end.
    pub(super) nodes: Series,
    /// The total size of the recorded output and logs.
    pub(super) output_bytes: Series,
}

/// Returns the usage of each host, in the order of [`Activity::hosts`].
pub(super) fn measure<'a>(activity: &'a Activity<'a>, inputs: &RecordedInputs) -> Vec<Usage<'a>> {
    let mut trackers = Vec::from_iter(activity.hosts.iter().map(|_| Tracker::default()));
    let host_of = |id: &SessionId| {
        let session = activity.sessions.get(id)?;
        (activity.is_of_last_incarnation(session)).then_some(session.host)
    };
    for event in activity.history.iter().filter(|it| it.time < activity.end) {
        if let Some(host) = host_of(&event.session) {
            trackers[host].observe(event, activity);
        }
    }
    let mut all = Vec::from_iter(trackers.into_iter().map(|it| it.usage));
    for call in &activity.calls {
        if let Some(host) = host_of(&call.session) {
            all[host].calls.push(call);
            let created = remaining_nodes(activity, call).count();
            all[host].nodes.add(call.at, created as u64);
        }
    }
    for event in inputs.events() {
        if let Some(line) = event.line() {
            (all[event.copy].output_bytes).add(event.at, line.len() as u64 + 1);
        }
    }
    for (usage, host) in all.iter_mut().zip(activity.hosts) {
        for &(at, threads, descriptors) in &host.resources {
            usage.threads.set(at, threads.into());
            usage.descriptors.set(at, descriptors.into());
        }
    }
    all
}

/// Iterates over the creations in `call` whose nodes exist at the end of the run.
pub(super) fn remaining_nodes<'a>(
    activity: &Activity<'a>,
    call: &Call<'a>,
) -> impl Iterator<Item = &'a TxnKind> {
    let session = call.session;
    // The end of the run closes the sessions that are still connected.
    let is_connected =
        move || activity.sessions[&session].disconnects.last() >= Some(&activity.end);
    let remains = move |node: &Node<'_>| {
        (node.removal).is_none_or(|txn| txn.what == TxnKind::CloseSession && is_connected())
    };
    call.effects().filter_map(move |(zxid, effect)| {
        let TxnKind::Create { path, .. } = effect else {
            return None;
        };
        let node = activity.latest_node(path)?;
        (node.created == zxid && remains(node)).then_some(effect)
    })
}

/// Builds a [`Usage`] from the history events of one process.
#[derive(Default)]
struct Tracker<'a> {
    usage: Usage<'a>,
    /// The time of the first connection loss that no connection has followed yet.
    lost: Option<Time>,
    /// The watches of each connected session.
    connected: BTreeMap<SessionId, BTreeSet<(&'a str, WatcherType)>>,
}

impl<'a> Tracker<'a> {
    fn observe(&mut self, event: &'a HistoryEvent, activity: &Activity<'a>) {
        if let HistoryKind::Session { change } = &event.kind {
            self.observe_session(event, change);
        }
        let Some(watches) = self.connected.get_mut(&event.session) else {
            return;
        };
        let before = watches.len();
        activity.watch_changes(&event.kind, |path, change| match change {
            WatchChange::Set(kind) | WatchChange::Listed(kind) => _ = watches.insert((path, kind)),
            WatchChange::Fired(kinds) => kinds
                .iter()
                .for_each(|kind| _ = watches.remove(&(path, *kind))),
            WatchChange::Removed => ALL_KINDS
                .iter()
                .for_each(|kind| _ = watches.remove(&(path, *kind))),
            _ => {}
        });
        // A lost connection keeps the count, because most clients set their watches again.
        if watches.len() != before {
            let count: usize = self.connected.values().map(BTreeSet::len).sum();
            self.usage.watches.set(event.time, count as u64);
        }
    }

    fn observe_session(&mut self, event: &HistoryEvent, change: &SessionChange) {
        let (usage, at) = (&mut self.usage, event.time);
        match change {
            SessionChange::Connected { reattached, .. } => {
                usage.since.get_or_insert(at);
                self.connected.insert(event.session, BTreeSet::new());
                let reconnection = self.lost.take().map(|lost| Reconnection {
                    lost,
                    at,
                    has_new_session: !reattached,
                    listed_watches: 0,
                });
                usage.reconnections.extend(reconnection);
            }
            SessionChange::Disconnected => {
                self.lost.get_or_insert(at);
                self.connected.remove(&event.session);
            }
            SessionChange::Closed | SessionChange::Expired => {
                self.connected.remove(&event.session);
            }
            SessionChange::WatchesNamed(named) => {
                if let Some(last) = usage.reconnections.last_mut() {
                    last.listed_watches += named.paths().count() as u64;
                }
            }
            _ => {}
        }
        usage.sessions.set(at, self.connected.len() as u64);
    }
}
