//! The expected watch state of one client: which watches are set, and which change each is waiting
//! for.

use crate::checks::replay::Replay;
use crate::checks::replay::history::At;
use crate::reference::WatchList;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use zabsim_collections::LookupSet;
use zabsim_types::{ProcessId, SessionId, WatchEvent, WatchKind, WatcherType, Zxid};

/// Identifies a watch by its kind and the index of its path.
pub(super) type Key = (Kind, u32);

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum Kind {
    Once(WatchList),
    Persistent,
    Recursive,
}

/// A change that a watch is waiting for. `place` is its index in `Replay::fired`.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) struct Due {
    pub(super) zxid: Zxid,
    pub(super) place: u32,
}

/// The watches that a client should have on its server.
#[derive(Default)]
pub(super) struct Client<'a> {
    pub(super) process: ProcessId,
    pub(super) session: SessionId,
    /// Whether the session is provisional, so that its watches carry over to the next one.
    pub(super) provisional: bool,
    /// Whether the watches are not registered on any server, because the connection is broken or
    /// new.
    pub(super) detached: bool,
    /// Whether the connection is new and has had no `WatchesNamed` event.
    pub(super) is_new_connection: bool,
    /// The watches that are currently set.
    pub(super) set: BTreeMap<Key, Watch>,
    /// The due changes with their watches, in zxid order.
    pub(super) due: BTreeSet<(Due, Key)>,
    /// An external client's pending `SetWatches` requests, each as a client with only those
    /// watches.
    pub(super) named: VecDeque<Client<'a>>,
    /// The catch-up events on this connection, with the watches that they consumed.
    pub(super) caught_up: Vec<(Key, Watch, WatchKind)>,
    /// The watches consumed without an event, and whether the client has re-registered each since.
    pub(super) unnotified: BTreeMap<Key, bool>,
    /// The last deleted path that had both kinds of watch. Its catch-up event may come twice.
    pub(super) may_repeat: Option<&'a str>,
    /// The watches that may or may not be set, because of a violation before the checked period.
    pub(super) in_doubt: BTreeSet<Key>,
    /// Whether this is one `SetWatches` request of an external client.
    pub(super) is_named: bool,
    /// The paths listed as both present and absent. Each may get an extra Created event.
    pub(super) named_twice: LookupSet<u32>,
}

#[derive(Clone)]
pub(super) struct Watch {
    /// Only changes after this zxid trigger the watch.
    pub(super) since: Zxid,
    /// Whether the node existed when the watch was set.
    pub(super) present: bool,
    /// The position of the response that set the watch.
    pub(super) set_at: At,
    /// The changes that the watch is waiting for. A one-shot watch has at most one. A persistent
    /// watch has all those of one transaction, because a closeSession deletes nodes in unspecified
    /// order.
    pub(super) due: Vec<Due>,
    /// The last search position in each trigger list, as a hint for the next search.
    pub(super) near: [usize; 2],
}

impl Due {
    /// A position after all triggers of the transaction `zxid`.
    pub(super) fn after_txn(zxid: Zxid) -> Due {
        Due {
            zxid,
            place: u32::MAX,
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

    pub(super) fn arm(&mut self, key: Key, watch: Watch) {
        for due in &watch.due {
            self.due.insert((*due, key));
        }
        self.set.insert(key, watch);
    }

    pub(super) fn disarm(&mut self, key: Key) -> Option<Watch> {
        let watch = self.set.remove(&key)?;
        for due in &watch.due {
            self.due.remove(&(*due, key));
        }
        Some(watch)
    }

    pub(super) fn remove(&mut self, place: u32, kind: WatcherType) {
        for kind in kinds_of(kind) {
            self.disarm((*kind, place));
            self.unnotified.remove(&(*kind, place));
        }
    }

    /// Consumes the uncertain watches that match `event`. Returns whether there were any.
    pub(super) fn consume_uncertain_watches(
        &mut self,
        replay: &Replay<'_>,
        event: &WatchEvent,
    ) -> bool {
        let mut is_one = false;
        for key in keys_of(replay, event) {
            is_one |= self.in_doubt.remove(&key);
        }
        is_one
    }

    /// Handles a disconnect. The client keeps its watches, but no event is due until it
    /// re-registers them.
    pub(super) fn detach(&mut self) {
        self.detached = true;
        self.unnotified.values_mut().for_each(|set| *set = false);
        self.due.clear();
        self.caught_up.clear();
        self.named.clear();
        self.may_repeat = None;
    }

    pub(super) fn clear_watches(&mut self) {
        self.set.clear();
        self.unnotified.clear();
        self.due.clear();
        self.caught_up.clear();
        self.in_doubt.clear();
    }
}

/// The one-shot watches that `event` could belong to.
pub(super) fn keys_of(
    replay: &Replay<'_>,
    event: &WatchEvent,
) -> impl Iterator<Item = Key> + use<> {
    let data = event.kind != WatchKind::NodeChildrenChanged;
    let child = matches!(
        event.kind,
        WatchKind::NodeChildrenChanged | WatchKind::NodeDeleted
    );
    let place = replay.place(&event.path);
    let lists = [
        data.then_some(Kind::Once(WatchList::Data)),
        child.then_some(Kind::Once(WatchList::Child)),
    ];
    let kinds = lists.into_iter().flatten();
    kinds.filter_map(move |kind| place.map(|place| (kind, place)))
}

/// The watch kinds that a removeWatches or checkWatches request refers to.
pub(super) const fn kinds_of(kind: WatcherType) -> &'static [Kind] {
    const DATA: Kind = Kind::Once(WatchList::Data);
    const CHILD: Kind = Kind::Once(WatchList::Child);
    match kind {
        WatcherType::Children => &[CHILD],
        WatcherType::Data => &[DATA],
        WatcherType::Any => &[DATA, CHILD, Kind::Persistent, Kind::Recursive],
        WatcherType::Persistent => &[Kind::Persistent],
        WatcherType::PersistentRecursive => &[Kind::Recursive],
    }
}
