//! The expected watch state of one client: its active watches, and the changes that they must
//! report.
//!
//! A change is *due* if a watch must report it next. A *catch-up* event reports a change that the
//! client missed while disconnected. An *external* client uses its own client library.

use crate::checks::replay::Replay;
use crate::checks::replay::history::At;
use crate::reference::WatchList;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use zabsim_types::{ProcessId, SessionId, WatchEvent, WatchKind, WatcherType, Zxid};

/// Identifies a watch by its kind and by its path's index in `Replay::triggers`.
pub(super) type Key = (Kind, u32);

/// The kind of a watch.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum Kind {
    /// A data or child watch, which its first event consumes.
    OneShot(WatchList),
    /// An `addWatch` watch on one node, which stays active after an event.
    Persistent,
    /// An `addWatch` watch on a whole subtree, which stays active after an event.
    Recursive,
}

/// A change that a watch must report next. Changes sort in log order.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) struct Due {
    /// The transaction that made the change.
    pub(super) zxid: Zxid,
    /// The change's index in `Replay::fired`.
    pub(super) trigger_index: u32,
}

/// The watches that a client should have on its server.
#[derive(Default)]
pub(super) struct Client<'a> {
    pub(super) process: ProcessId,
    pub(super) session: SessionId,
    /// Whether a read-only server created the session. The watches of such a session carry over to
    /// the client's next session.
    pub(super) provisional: bool,
    /// Whether the watches are not registered on any server, because the connection is broken or
    /// new.
    pub(super) detached: bool,
    /// Whether the current connection has had no `WatchesNamed` event yet. The first such event
    /// only clears the watches of the previous connection.
    pub(super) is_new_connection: bool,
    /// The watches that are currently set.
    pub(super) active: BTreeMap<Key, Watch>,
    /// The due changes of all active watches, in zxid order. Each is paired with its watch's key.
    pub(super) due: BTreeSet<(Due, Key)>,
    /// The `SetWatches` requests that await their replies, oldest first. Only external clients
    /// have any.
    pub(super) pending_set_watches: VecDeque<SetWatches>,
    /// The catch-up events to verify when the `SetWatches` reply arrives. Each entry holds the key
    /// and state of the consumed watch, and the event's type.
    pub(super) catch_up_events: Vec<(Key, Watch, WatchKind)>,
    /// The one-shot watches that the server may have consumed without an event, because the client
    /// lacked read permission. The value is true if the client has since re-registered the watch on
    /// its current connection.
    pub(super) silently_consumed: BTreeMap<Key, bool>,
    /// The paths whose catch-up `NodeDeleted` event may arrive a second time. If a node had both a
    /// data and a child watch, a server may report its deletion once for each watch.
    pub(super) repeatable_deletes: BTreeSet<&'a str>,
    /// The watches that may or may not be set, because they were involved in an ignored violation
    /// (see `Scan::since`).
    pub(super) uncertain: BTreeSet<Key>,
}

/// The entries of an external client's `SetWatches` request, by path index.
pub(super) type SetWatches = BTreeMap<u32, Vec<ListedWatch>>;

/// One entry of a `SetWatches` request.
pub(super) struct ListedWatch {
    pub(super) kind: Kind,
    pub(super) watch: Watch,
    /// The catch-up event that the client has received for this entry, if any.
    pub(super) event: Option<WatchKind>,
}

/// The state of one active watch.
#[derive(Clone)]
pub(super) struct Watch {
    /// Only changes after this zxid trigger the watch.
    pub(super) since: Zxid,
    /// Whether the node existed when the watch was set.
    pub(super) present: bool,
    /// The history position of the response or `SetWatches` request that set the watch.
    pub(super) set_at: At,
    /// The changes that the watch must report next. A one-shot watch has at most one due change.
    /// For a persistent watch, all matching changes of a transaction are due together, so that
    /// their events may arrive in any order. A closeSession needs this, because it deletes nodes in
    /// unspecified order.
    pub(super) due: Vec<Due>,
    /// The indexes at which the last searches of the path's trigger lists ended. They speed up the
    /// next search. Only `Kind::Persistent` uses the second index, for child triggers.
    pub(super) search_hints: [usize; 2],
}

impl Due {
    /// A search bound that sorts after every change of the transaction `zxid`.
    pub(super) fn after_txn(zxid: Zxid) -> Due {
        Due {
            zxid,
            trigger_index: u32::MAX,
        }
    }
}

impl Client<'_> {
    pub(super) fn new(process: ProcessId) -> Self {
        Client {
            process,
            ..Client::default()
        }
    }

    /// Adds an active watch and its due changes.
    pub(super) fn arm(&mut self, key: Key, watch: Watch) {
        for due in &watch.due {
            self.due.insert((*due, key));
        }
        self.active.insert(key, watch);
    }

    /// Removes a watch and its due changes. Returns the watch, or `None` if it was not active.
    pub(super) fn disarm(&mut self, key: Key) -> Option<Watch> {
        let watch = self.active.remove(&key)?;
        for due in &watch.due {
            self.due.remove(&(*due, key));
        }
        Some(watch)
    }

    /// Applies a successful removeWatches request to the path with this index.
    pub(super) fn remove(&mut self, path_index: u32, kind: WatcherType) {
        for kind in kinds_of(kind) {
            self.disarm((*kind, path_index));
            self.silently_consumed.remove(&(*kind, path_index));
        }
    }

    /// Consumes the uncertain watches that match `event`. Returns whether there were any.
    pub(super) fn consume_uncertain_watches(
        &mut self,
        replay: &Replay<'_>,
        event: &WatchEvent,
    ) -> bool {
        let mut consumed_any = false;
        for key in keys_of(replay, event) {
            consumed_any |= self.uncertain.remove(&key);
        }
        consumed_any
    }

    /// Handles a disconnect. The client keeps its watches, but no event is due until it
    /// re-registers them.
    pub(super) fn detach(&mut self) {
        self.detached = true;
        self.silently_consumed
            .values_mut()
            .for_each(|restored| *restored = false);
        self.due.clear();
        self.catch_up_events.clear();
        self.pending_set_watches.clear();
        self.repeatable_deletes.clear();
    }

    /// Discards all of the client's watches, for example because its session has ended.
    pub(super) fn clear_watches(&mut self) {
        self.active.clear();
        self.silently_consumed.clear();
        self.due.clear();
        self.catch_up_events.clear();
        self.uncertain.clear();
    }
}

/// The keys of the one-shot watches that could produce `event`, whether or not they are active.
pub(super) fn keys_of(
    replay: &Replay<'_>,
    event: &WatchEvent,
) -> impl Iterator<Item = Key> + use<> {
    let data = event.kind != WatchKind::NodeChildrenChanged;
    let child = matches!(
        event.kind,
        WatchKind::NodeChildrenChanged | WatchKind::NodeDeleted
    );
    let path_index = replay.path_index(&event.path);
    let lists = [
        data.then_some(Kind::OneShot(WatchList::Data)),
        child.then_some(Kind::OneShot(WatchList::Child)),
    ];
    let kinds = lists.into_iter().flatten();
    kinds.filter_map(move |kind| path_index.map(|path_index| (kind, path_index)))
}

/// The watch kinds that a removeWatches or checkWatches request refers to.
pub(super) const fn kinds_of(kind: WatcherType) -> &'static [Kind] {
    const DATA: Kind = Kind::OneShot(WatchList::Data);
    const CHILD: Kind = Kind::OneShot(WatchList::Child);
    match kind {
        WatcherType::Children => &[CHILD],
        WatcherType::Data => &[DATA],
        WatcherType::Any => &[DATA, CHILD, Kind::Persistent, Kind::Recursive],
        WatcherType::Persistent => &[Kind::Persistent],
        WatcherType::PersistentRecursive => &[Kind::Recursive],
    }
}
