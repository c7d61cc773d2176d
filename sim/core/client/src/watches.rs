//! Watch bookkeeping: which watches a reply adds or removes, and which ones an event consumes.
//!
//! The session uses these rules to re-register watches on a new connection, and the program's
//! mailbox (`Port`) uses them to wake waiting tasks.
//!
//! Source: the `WatchRegistration` subclasses, `ZKWatchManager.materialize` and
//! `ZKWatchManager.removeWatcher` in ZooKeeper 3.9.

use std::collections::BTreeSet;
use zabsim_types::{
    AddWatchMode, ClientFrame, ErrorCode, Op, OpResult, WatchEvent, WatchKind, WatcherType, ZPath,
    Zxid,
};

/// The lists in which a client keeps its watches.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum WatchList {
    /// One-time watches on existing nodes.
    Data,
    /// One-time watches on absent nodes.
    Exists,
    /// One-time watches on a node's children.
    Child,
    /// Persistent watches on one node.
    Persistent,
    /// Persistent watches on a subtree.
    Recursive,
}

impl WatchList {
    /// Returns the kind and path of the watch that `op` requests, or `None` if it is not a read
    /// with a watch.
    pub(crate) fn requested_by(op: &Op) -> Option<(WatchRead, &ZPath)> {
        match op {
            Op::GetData { path, watch: true } => Some((WatchRead::Data, path)),
            Op::Exists { path, watch: true } => Some((WatchRead::Exists, path)),
            Op::GetChildren {
                path, watch: true, ..
            } => Some((WatchRead::Child, path)),
            _ => None,
        }
    }

    /// Returns the lists of the watches that an event of this kind ends.
    pub(crate) const fn consumed_by(kind: WatchKind) -> &'static [WatchList] {
        match kind {
            WatchKind::NodeCreated | WatchKind::NodeDataChanged | WatchKind::DataWatchRemoved => {
                &[WatchList::Data, WatchList::Exists]
            }
            WatchKind::NodeChildrenChanged | WatchKind::ChildWatchRemoved => &[WatchList::Child],
            WatchKind::NodeDeleted => &[WatchList::Data, WatchList::Exists, WatchList::Child],
            WatchKind::PersistentWatchRemoved => &[WatchList::Persistent, WatchList::Recursive],
        }
    }

    /// Returns the lists that a `removeWatches` of this type affects, grouped by the event that
    /// their watchers receive.
    const fn removed_by(kind: WatcherType) -> &'static [(WatchKind, &'static [WatchList])] {
        const DATA: (WatchKind, &[WatchList]) = (
            WatchKind::DataWatchRemoved,
            &[WatchList::Data, WatchList::Exists],
        );
        const CHILD: (WatchKind, &[WatchList]) =
            (WatchKind::ChildWatchRemoved, &[WatchList::Child]);
        const PERSISTENT: WatchKind = WatchKind::PersistentWatchRemoved;
        match kind {
            WatcherType::Data => &[DATA],
            WatcherType::Children => &[CHILD],
            WatcherType::Persistent => &[(PERSISTENT, &[WatchList::Persistent])],
            WatcherType::PersistentRecursive => &[(PERSISTENT, &[WatchList::Recursive])],
            WatcherType::Any => &[
                DATA,
                CHILD,
                (PERSISTENT, &[WatchList::Persistent, WatchList::Recursive]),
            ],
        }
    }
}

impl From<AddWatchMode> for WatchList {
    fn from(mode: AddWatchMode) -> WatchList {
        match mode {
            AddWatchMode::Persistent => WatchList::Persistent,
            AddWatchMode::PersistentRecursive => WatchList::Recursive,
        }
    }
}

/// Whether a persistent watch on `path` matches `event`. A recursive watch matches the whole
/// subtree, but no `NodeChildrenChanged` events.
pub(crate) fn matches_event(path: &str, mode: AddWatchMode, event: &WatchEvent) -> bool {
    match mode {
        AddWatchMode::Persistent => *event.path == *path,
        AddWatchMode::PersistentRecursive => {
            let below = event.path.strip_prefix(path);
            event.kind != WatchKind::NodeChildrenChanged
                && below.is_some_and(|rest| path == "/" || rest.is_empty() || rest.starts_with('/'))
        }
    }
}

/// The kind of read that requested a watch. The reply determines the watch's list.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum WatchRead {
    Data,
    Exists,
    Child,
}

impl WatchRead {
    /// Returns the list for the watch, given the read's result. A failed read sets no watch, except
    /// for `exists` on an absent node.
    pub(crate) const fn registered_by(self, result: &OpResult) -> Option<WatchList> {
        match (self, result) {
            (WatchRead::Data | WatchRead::Exists, Ok(_)) => Some(WatchList::Data),
            (WatchRead::Exists, Err(ErrorCode::NoNode)) => Some(WatchList::Exists),
            (WatchRead::Child, Ok(_)) => Some(WatchList::Child),
            _ => None,
        }
    }
}

/// How a request's reply changes the session's watches.
#[derive(Debug)]
pub(crate) enum WatchChange {
    None,
    /// A read that sets a one-time watch.
    Read(WatchRead, ZPath),
    /// An `addWatch`, which sets a persistent watch.
    Add(AddWatchMode, ZPath),
    /// A `removeWatches`.
    Remove(WatcherType, ZPath),
}

impl WatchChange {
    pub(crate) fn of(op: &Op) -> WatchChange {
        match op {
            Op::AddWatch { path, mode } => WatchChange::Add(*mode, path.clone()),
            Op::RemoveWatches { path, kind } => WatchChange::Remove(*kind, path.clone()),
            read => match WatchList::requested_by(read) {
                Some((watch_read, path)) => WatchChange::Read(watch_read, path.clone()),
                None => WatchChange::None,
            },
        }
    }
}

/// The paths that a session watches, with one set for each `WatchList`.
#[derive(Default, Debug)]
pub(crate) struct Watches {
    data: BTreeSet<ZPath>,
    exists: BTreeSet<ZPath>,
    child: BTreeSet<ZPath>,
    persistent: BTreeSet<ZPath>,
    recursive: BTreeSet<ZPath>,
}

impl Watches {
    fn list_mut(&mut self, list: WatchList) -> &mut BTreeSet<ZPath> {
        match list {
            WatchList::Data => &mut self.data,
            WatchList::Exists => &mut self.exists,
            WatchList::Child => &mut self.child,
            WatchList::Persistent => &mut self.persistent,
            WatchList::Recursive => &mut self.recursive,
        }
    }

    fn register(&mut self, list: WatchList, path: ZPath) {
        self.list_mut(list).insert(path);
    }

    /// Applies a request's result. Calls `on_removed` with a local event for each kind of watch
    /// that the request removed.
    pub(crate) fn apply_reply(
        &mut self,
        watch_change: WatchChange,
        result: &OpResult,
        on_removed: &mut impl FnMut(WatchEvent),
    ) {
        match (watch_change, result) {
            (WatchChange::Read(watch_read, path), result) => {
                if let Some(list) = watch_read.registered_by(result) {
                    self.register(list, path);
                }
            }
            (WatchChange::Add(mode, path), Ok(_)) => self.register(mode.into(), path),
            (WatchChange::Remove(kind, path), Ok(_)) => {
                for (kind, lists) in WatchList::removed_by(kind) {
                    // `|` does not short-circuit, so the path is removed from every list.
                    let found = lists.iter().fold(false, |found, list| {
                        self.list_mut(*list).remove(&path) | found
                    });
                    if found {
                        let (kind, path) = (*kind, path.clone());
                        on_removed(WatchEvent { kind, path });
                    }
                }
            }
            _ => {}
        }
    }

    /// Removes the watches on `path` that an event of this kind ends.
    pub(crate) fn consume(&mut self, kind: WatchKind, path: &str) {
        for list in WatchList::consumed_by(kind) {
            self.list_mut(*list).remove(path);
        }
    }

    pub(crate) fn clear(&mut self) {
        *self = Watches::default();
    }

    /// Returns the frame that re-registers all watches on a new connection, or `None` if there are
    /// no watches. The server fires the one-time watches whose nodes changed after the zxid
    /// `relative`.
    pub(crate) fn set_watches(&self, relative: Zxid) -> Option<ClientFrame> {
        let lists = [
            &self.data,
            &self.exists,
            &self.child,
            &self.persistent,
            &self.recursive,
        ];
        if lists.iter().all(|list| list.is_empty()) {
            return None;
        }
        let [data, exists, child, persistent, recursive] =
            lists.map(|list| list.iter().cloned().collect());
        Some(ClientFrame::SetWatches {
            relative,
            data,
            exists,
            child,
            persistent,
            recursive,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use zabsim_types::{Reply, Stat};

    #[test]
    fn only_an_exists_request_sets_a_watch_on_an_absent_node() {
        let absent: OpResult = Err(ErrorCode::NoNode);
        let present: OpResult = Ok(Reply::Exists {
            stat: Stat::default(),
        });
        assert_eq!(WatchRead::Data.registered_by(&absent), None);
        assert_eq!(WatchRead::Child.registered_by(&absent), None);
        assert_eq!(
            WatchRead::Exists.registered_by(&absent),
            Some(WatchList::Exists)
        );
        assert_eq!(
            WatchRead::Exists.registered_by(&present),
            Some(WatchList::Data)
        );
    }

    #[test]
    fn a_deletion_consumes_all_watches_but_a_child_event_consumes_only_child_watches() {
        let mut watches = Watches::default();
        let a: ZPath = "/a".into();
        for list in [WatchList::Data, WatchList::Exists, WatchList::Child] {
            watches.register(list, a.clone());
        }
        watches.consume(WatchKind::NodeChildrenChanged, "/a");
        assert_eq!(
            watches.set_watches(Zxid(7)),
            Some(ClientFrame::SetWatches {
                relative: Zxid(7),
                data: vec![a.clone()],
                exists: vec![a.clone()],
                child: vec![],
                persistent: vec![],
                recursive: vec![],
            })
        );
        watches.register(WatchList::Child, a);
        watches.consume(WatchKind::NodeDeleted, "/a");
        assert_eq!(watches.set_watches(Zxid(7)), None);
    }

    #[test]
    fn removal_emits_one_event_per_removed_kind() {
        let path: ZPath = "/a".into();
        let all = || {
            let mut watches = Watches::default();
            for list in [
                WatchList::Data,
                WatchList::Exists,
                WatchList::Child,
                WatchList::Persistent,
                WatchList::Recursive,
            ] {
                watches.register(list, path.clone());
            }
            watches
        };
        let removed = |watches: &mut Watches, kind| {
            let mut events = Vec::new();
            let watch_change = WatchChange::Remove(kind, path.clone());
            watches.apply_reply(watch_change, &Ok(Reply::WatchesRemoved), &mut |event| {
                events.push(event.kind);
            });
            events
        };
        use WatchKind::{ChildWatchRemoved, DataWatchRemoved, PersistentWatchRemoved};
        let mut watches = all();
        assert_eq!(removed(&mut watches, WatcherType::Data), [DataWatchRemoved]);
        assert_eq!(removed(&mut watches, WatcherType::Data), []);
        assert_eq!(
            removed(&mut watches, WatcherType::Persistent),
            [PersistentWatchRemoved]
        );
        assert_eq!(
            removed(&mut watches, WatcherType::Any),
            [ChildWatchRemoved, PersistentWatchRemoved],
            "the recursive watch remains"
        );
        assert_eq!(watches.set_watches(Zxid(1)), None);
        assert_eq!(
            removed(&mut all(), WatcherType::Any),
            [DataWatchRemoved, ChildWatchRemoved, PersistentWatchRemoved]
        );
        let mut watches = all();
        let refused = Err(ErrorCode::NoWatcher);
        let watch_change = WatchChange::Remove(WatcherType::Any, path.clone());
        watches.apply_reply(watch_change, &refused, &mut |event| {
            panic!("unexpected event {event:?}")
        });
        assert!(watches.set_watches(Zxid(1)).is_some());
    }

    #[test]
    fn a_recursive_watch_matches_a_subtree_and_a_persistent_watch_matches_one_node() {
        let event = |kind, path: &str| WatchEvent {
            kind,
            path: path.into(),
        };
        let created = |path| event(WatchKind::NodeCreated, path);
        let recursive = AddWatchMode::PersistentRecursive;
        assert!(matches_event("/a", recursive, &created("/a")));
        assert!(matches_event("/a", recursive, &created("/a/b/c")));
        assert!(!matches_event("/a", recursive, &created("/ab")));
        assert!(matches_event("/", recursive, &created("/ab")));
        let children = event(WatchKind::NodeChildrenChanged, "/a");
        assert!(!matches_event("/a", recursive, &children));
        assert!(matches_event("/a", AddWatchMode::Persistent, &children));
        assert!(!matches_event(
            "/a",
            AddWatchMode::Persistent,
            &created("/a/b")
        ));
    }

    #[test]
    fn a_multi_read_sets_no_watches() {
        let read = |path: &str| Op::GetData {
            path: path.into(),
            watch: true,
        };
        let watch_change = WatchChange::of(&Op::MultiRead {
            ops: vec![read("/there"), read("/absent")],
        });
        let present = Ok(Reply::Data {
            data: None,
            stat: Stat::default(),
        });
        let results = vec![present, Err(ErrorCode::NoNode)];
        let mut watches = Watches::default();
        watches.apply_reply(watch_change, &Ok(Reply::MultiRead { results }), &mut |_| {});
        assert_eq!(watches.set_watches(Zxid(1)), None);
    }
}
