//! A client's watches, as its server must see them: which are set, and which change each of them waits for.

use crate::checks::replay::Replay;
use crate::checks::replay::history::At;
use crate::reference::WatchList;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use zabsim_collections::LookupSet;
use zabsim_types::{ProcessId, SessionId, WatchEvent, WatchKind, WatcherType, Zxid};

/// A watch: of which kind, and the place of its path among those that are watched.
pub(super) type Key = (Kind, u32);

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum Kind {
    Once(WatchList),
    Persistent,
    Recursive,
}

/// A change that a watch waits for, by its place among all that fired.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) struct Due {
    pub(super) zxid: Zxid,
    pub(super) place: u32,
}

/// What a client's watches are, as its server must see them.
#[derive(Default)]
pub(super) struct Client<'a> {
    pub(super) process: ProcessId,
    pub(super) session: SessionId,
    /// The session was made by a server without a quorum: its watches go on in the next one.
    pub(super) provisional: bool,
    /// The connection broke or is new: the watches are not set on any server.
    pub(super) detached: bool,
    /// The connection is new, and nothing was named on it.
    pub(super) begins: bool,
    pub(super) set: BTreeMap<Key, Watch>,
    /// Those that have become due, by their transaction.
    pub(super) due: BTreeSet<(Due, Key)>,
    /// What a client from outside has named to be set again, by request: each as a client that has these watches alone.
    pub(super) named: VecDeque<Client<'a>>,
    /// The events without a zxid since the connection began.
    pub(super) caught_up: Vec<(Key, Watch, WatchKind)>,
    /// Those that were used up unheard, and whether the client has set them again since.
    pub(super) unheard: BTreeMap<Key, bool>,
    /// Of those caught up the last path that was gone and watched in both lists: it may be told of once more.
    pub(super) may_repeat: Option<&'a str>,
    /// Those of which something was wrong before the time that is judged: they may be set, or not.
    pub(super) in_doubt: BTreeSet<Key>,
    /// These are watches that a client from outside has named.
    pub(super) is_named: bool,
    /// Places that it has named as there and as absent: that they are there is news of its own.
    pub(super) named_twice: LookupSet<u32>,
}

#[derive(Clone)]
pub(super) struct Watch {
    /// The state behind which it watches.
    pub(super) since: Zxid,
    /// Whether the node was there.
    pub(super) present: bool,
    /// When the read that left it was answered.
    pub(super) left: At,
    /// The changes that it waits for: one, or of one that stays all of one transaction, whose order is open where a session's
    /// end removes several nodes.
    pub(super) due: Vec<Due>,
    /// Where in its list of changes, or in its two lists, it found the last of these: the next one is near.
    pub(super) near: [usize; 2],
}

impl Due {
    /// Behind everything of that transaction.
    pub(super) fn behind(zxid: Zxid) -> Due {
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
            self.unheard.remove(&(*kind, place));
        }
    }

    /// Whether an event may be for a watch that was in doubt, which it ends.
    pub(super) fn takes_doubtful(&mut self, replay: &Replay<'_>, event: &WatchEvent) -> bool {
        let mut is_one = false;
        for key in keys_of(replay, event) {
            is_one |= self.in_doubt.remove(&key);
        }
        is_one
    }

    /// No server has the watches now: nothing is due, though the client keeps them.
    pub(super) fn detach(&mut self) {
        self.detached = true;
        self.unheard.values_mut().for_each(|set| *set = false);
        self.due.clear();
        self.caught_up.clear();
        self.named.clear();
        self.may_repeat = None;
    }

    pub(super) fn forget(&mut self) {
        self.set.clear();
        self.unheard.clear();
        self.due.clear();
        self.caught_up.clear();
        self.in_doubt.clear();
    }
}

/// The watches that an event may be for.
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

/// The watches that a request to remove or to check means.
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
