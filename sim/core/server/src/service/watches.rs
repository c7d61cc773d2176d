//! The watches of this server's connections.
//!
//! - A one-shot watch fires on the first matching change and is then removed. Data watches
//!   (getData, exists) and child watches (getChildren) are separate lists.
//! - A persistent watch reports data and child changes of one node. A recursive watch reports node
//!   events for a whole subtree, but no child events, which would be redundant.
//! - A connection gets one event per change of a node, however many of its watches match.
//! - Watches end with their connection. A client re-registers them with `SetWatches`.
//!
//! The caller must fire watches when it applies a change, before any reply from the same or a later
//! state. The caller must also drop the events for clients without read permission. Those clients'
//! one-shot watches are still consumed.
//!
//! Firing a change costs one lookup for the node and one for its parent. Other ancestors are looked
//! up only while recursive watches exist.
//!
//! Source: ZooKeeper 3.9 `WatchManager`,
//! `DataTree.createNode/deleteNode/setData/addWatch/removeWatch`.

use crate::ConnId;
use crate::database::tree::{PathMap, split};
use crate::database::{Change, ChangeKind};
use std::collections::BTreeSet;
use zabsim_collections::{SortedMap, SortedSet};
use zabsim_types::{AddWatchMode, WatchEvent, WatchKind, WatcherType, ZPath};

/// The kind of a watch. `Watches` keeps a separate list for each kind.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum WatchList {
    /// One-shot, set by getData and exists.
    Data,
    /// One-shot, set by getChildren.
    Child,
    Persistent,
    Recursive,
}

impl From<AddWatchMode> for WatchList {
    fn from(mode: AddWatchMode) -> WatchList {
        match mode {
            AddWatchMode::Persistent => WatchList::Persistent,
            AddWatchMode::PersistentRecursive => WatchList::Recursive,
        }
    }
}

impl WatchList {
    /// The lists that a removeWatches or checkWatches request refers to.
    const fn for_watcher_type(kind: WatcherType) -> &'static [WatchList] {
        match kind {
            WatcherType::Children => &[WatchList::Child],
            WatcherType::Data => &[WatchList::Data],
            WatcherType::Any => &[
                WatchList::Data,
                WatchList::Child,
                WatchList::Persistent,
                WatchList::Recursive,
            ],
            WatcherType::Persistent => &[WatchList::Persistent],
            WatcherType::PersistentRecursive => &[WatchList::Recursive],
        }
    }
}

/// All watches at this server. The first four maps hold the watching connections by path, with one
/// map for each `WatchList`.
#[derive(Default)]
pub(crate) struct Watches {
    data: PathMap<SortedSet<ConnId>>,
    child: PathMap<SortedSet<ConnId>>,
    persistent: PathMap<SortedSet<ConnId>>,
    recursive: PathMap<SortedSet<ConnId>>,
    /// The reverse index, for removing a connection's watches.
    by_conn: SortedMap<ConnId, BTreeSet<(WatchList, ZPath)>>,
    /// The connections to notify of the current change. The buffer is reused.
    to_notify: Vec<ConnId>,
}

impl Watches {
    pub(crate) fn add(&mut self, list: WatchList, path: &ZPath, conn: ConnId) {
        self.watchers_mut(list)
            .entry(path.clone())
            .or_default()
            .insert(conn);
        self.by_conn
            .entry(conn)
            .or_default()
            .insert((list, path.clone()));
    }

    /// Removes a connection's watches of `kind` at `path`. Returns whether there were any.
    pub(crate) fn remove(&mut self, kind: WatcherType, path: &ZPath, conn: ConnId) -> bool {
        let mut found = false;
        for list in WatchList::for_watcher_type(kind) {
            found |= self.remove_from_conn_index(conn, &(*list, path.clone()));
            self.remove_from_path_index(*list, path, conn);
        }
        found
    }

    /// The paths that each connection watches, with any kind of watch.
    pub(crate) fn by_connection(&self) -> Vec<(ConnId, Vec<ZPath>)> {
        let paths = |watches: &BTreeSet<(WatchList, ZPath)>| {
            let paths: BTreeSet<&ZPath> = watches.iter().map(|(_, path)| path).collect();
            paths.into_iter().cloned().collect()
        };
        let connections = self.by_conn.iter();
        connections
            .map(|(conn, watches)| (*conn, paths(watches)))
            .collect()
    }

    /// Whether a connection has a watch of `kind` at `path`.
    pub(crate) fn has(&self, kind: WatcherType, path: &ZPath, conn: ConnId) -> bool {
        self.by_conn.get(&conn).is_some_and(|watches| {
            let mut lists = WatchList::for_watcher_type(kind).iter();
            lists.any(|list| watches.contains(&(*list, path.clone())))
        })
    }

    pub(crate) fn remove_conn(&mut self, conn: ConnId) {
        for (list, path) in self.by_conn.remove(&conn).unwrap_or_default() {
            self.remove_from_path_index(list, &path, conn);
        }
    }

    /// Removes a watch from the index by path.
    fn remove_from_path_index(&mut self, list: WatchList, path: &str, conn: ConnId) {
        let watchers = self.watchers_mut(list);
        if let Some(conns) = watchers.get_mut(path) {
            conns.remove(&conn);
            if conns.is_empty() {
                watchers.remove(path);
            }
        }
    }

    /// Removes a watch from the reverse index. Returns whether it was present.
    fn remove_from_conn_index(&mut self, conn: ConnId, watch: &(WatchList, ZPath)) -> bool {
        let Some(by_conn) = self.by_conn.get_mut(&conn) else {
            return false;
        };
        let found = by_conn.remove(watch);
        if by_conn.is_empty() {
            self.by_conn.remove(&conn);
        }
        found
    }

    /// Fires the watches that a change triggers: first the node's, then the parent's.
    pub(crate) fn fire(&mut self, change: &Change, mut notify: impl FnMut(ConnId, WatchEvent)) {
        if self.by_conn.is_empty() {
            return;
        }
        let path = &*change.path;
        let (lists, kind): (&[WatchList], _) = match change.kind {
            ChangeKind::DataSet => (&[WatchList::Data], WatchKind::NodeDataChanged),
            ChangeKind::Created => (&[WatchList::Data], WatchKind::NodeCreated),
            ChangeKind::Deleted => (&[WatchList::Data, WatchList::Child], WatchKind::NodeDeleted),
        };
        self.collect_watchers(lists, path);
        self.collect_recursive_watchers(path);
        self.notify(&change.path, kind, &mut notify);
        if change.kind != ChangeKind::DataSet {
            let parent = parent(path);
            self.collect_watchers(&[WatchList::Child], parent);
            if !self.to_notify.is_empty() {
                self.notify(&parent.into(), WatchKind::NodeChildrenChanged, &mut notify);
            }
        }
    }

    /// Adds the persistent and `one_shot` watchers of `path` to `to_notify`, and consumes the
    /// one-shot watches.
    fn collect_watchers(&mut self, one_shot: &[WatchList], path: &str) {
        for list in one_shot {
            let Some((path, conns)) = self.watchers_mut(*list).remove_entry(path) else {
                continue;
            };
            let watch = (*list, path);
            for conn in &conns {
                self.remove_from_conn_index(*conn, &watch);
            }
            self.to_notify.extend(conns);
        }
        if !self.persistent.is_empty() {
            self.to_notify
                .extend(self.persistent.get(path).into_iter().flatten());
        }
    }

    /// Adds the recursive watchers of `path` and its ancestors to `to_notify`.
    fn collect_recursive_watchers(&mut self, path: &str) {
        if self.recursive.is_empty() {
            return;
        }
        let mut at = path;
        loop {
            self.to_notify
                .extend(self.recursive.get(at).into_iter().flatten());
            if at == "/" {
                return;
            }
            at = parent(at);
        }
    }

    /// Notifies each connection in `to_notify` once, in ID order, and clears the list.
    fn notify(
        &mut self,
        path: &ZPath,
        kind: WatchKind,
        notify: &mut impl FnMut(ConnId, WatchEvent),
    ) {
        self.to_notify.sort_unstable();
        self.to_notify.dedup();
        for conn in self.to_notify.drain(..) {
            let path = path.clone();
            notify(conn, WatchEvent { kind, path });
        }
    }

    fn watchers_mut(&mut self, list: WatchList) -> &mut PathMap<SortedSet<ConnId>> {
        match list {
            WatchList::Data => &mut self.data,
            WatchList::Child => &mut self.child,
            WatchList::Persistent => &mut self.persistent,
            WatchList::Recursive => &mut self.recursive,
        }
    }
}

fn parent(path: &str) -> &str {
    match split(path) {
        Some(("", _)) | None => "/",
        Some((parent, _)) => parent,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use zabsim_types::Acl;

    const A: ConnId = ConnId(1);
    const B: ConnId = ConnId(2);

    /// Fires a change, and returns each resulting event as "connection kind path".
    fn fire(watches: &mut Watches, kind: ChangeKind, path: &str) -> Vec<String> {
        let change = Change {
            kind,
            path: path.into(),
            acl: Acl::OPEN,
            parent_acl: Acl::OPEN,
        };
        let mut seen = Vec::new();
        watches.fire(&change, |conn, event| {
            seen.push(format!("{} {:?} {}", conn.0, event.kind, event.path));
        });
        seen
    }

    #[test]
    fn a_watch_fires_once() {
        let mut w = Watches::default();
        w.add(WatchList::Data, &"/a".into(), A);
        w.add(WatchList::Data, &"/a".into(), A);
        assert_eq!(
            fire(&mut w, ChangeKind::DataSet, "/a"),
            ["1 NodeDataChanged /a"]
        );
        assert!(fire(&mut w, ChangeKind::DataSet, "/a").is_empty());
    }

    #[test]
    fn a_create_fires_node_watches_before_parent_watches() {
        let mut w = Watches::default();
        w.add(WatchList::Child, &"/".into(), A);
        w.add(WatchList::Data, &"/a".into(), A);
        w.add(WatchList::Data, &"/".into(), A);
        let seen = fire(&mut w, ChangeKind::Created, "/a");
        assert_eq!(seen, ["1 NodeCreated /a", "1 NodeChildrenChanged /"]);
    }

    #[test]
    fn a_delete_yields_one_event_for_data_and_child_watches() {
        let mut w = Watches::default();
        w.add(WatchList::Data, &"/p".into(), A);
        w.add(WatchList::Child, &"/p".into(), A);
        w.add(WatchList::Child, &"/p".into(), B);
        w.add(WatchList::Child, &"/".into(), B);
        let seen = fire(&mut w, ChangeKind::Deleted, "/p");
        assert_eq!(
            seen,
            [
                "1 NodeDeleted /p",
                "2 NodeDeleted /p",
                "2 NodeChildrenChanged /"
            ]
        );
        assert!(
            fire(&mut w, ChangeKind::Deleted, "/p").is_empty(),
            "both watches have fired"
        );
    }

    #[test]
    fn watches_end_with_their_connection() {
        let mut w = Watches::default();
        w.add(WatchList::Data, &"/a".into(), A);
        w.add(WatchList::Data, &"/a".into(), B);
        w.remove_conn(A);
        assert_eq!(
            fire(&mut w, ChangeKind::DataSet, "/a"),
            ["2 NodeDataChanged /a"]
        );
    }

    #[test]
    fn a_persistent_and_a_one_shot_watch_yield_one_event() {
        let mut w = Watches::default();
        let a: ZPath = "/a".into();
        w.add(WatchList::Persistent, &a, A);
        w.add(WatchList::Data, &a, A);
        w.add(WatchList::Child, &a, A);
        for _ in 0..2 {
            let seen = fire(&mut w, ChangeKind::DataSet, "/a");
            assert_eq!(seen, ["1 NodeDataChanged /a"]);
            let seen = fire(&mut w, ChangeKind::Created, "/a/b");
            assert_eq!(seen, ["1 NodeChildrenChanged /a"]);
        }
        let gone = fire(&mut w, ChangeKind::Deleted, "/a");
        assert_eq!(
            gone,
            ["1 NodeDeleted /a"],
            "the persistent watch fires once"
        );
        let again = fire(&mut w, ChangeKind::Created, "/a");
        assert_eq!(again, ["1 NodeCreated /a"]);
    }

    #[test]
    fn a_recursive_watch_reports_its_subtree_without_child_events() {
        let mut w = Watches::default();
        w.add(WatchList::Recursive, &"/a".into(), A);
        w.add(WatchList::Recursive, &"/".into(), B);
        let seen = fire(&mut w, ChangeKind::Created, "/a/b/c");
        assert_eq!(seen, ["1 NodeCreated /a/b/c", "2 NodeCreated /a/b/c"]);
        let sibling = fire(&mut w, ChangeKind::DataSet, "/ab");
        assert_eq!(
            sibling,
            ["2 NodeDataChanged /ab"],
            "/ab is not a descendant of /a"
        );
        let root = fire(&mut w, ChangeKind::DataSet, "/");
        assert_eq!(root, ["2 NodeDataChanged /"]);
        // A connection that watches two levels gets one event. Its child watch fires separately.
        w.add(WatchList::Recursive, &"/a/b".into(), A);
        w.add(WatchList::Child, &"/a".into(), A);
        let seen = fire(&mut w, ChangeKind::Deleted, "/a/b");
        assert_eq!(
            seen,
            [
                "1 NodeDeleted /a/b",
                "2 NodeDeleted /a/b",
                "1 NodeChildrenChanged /a"
            ]
        );
    }

    #[test]
    fn removal_affects_only_the_given_watcher_type_and_connection() {
        use WatcherType::{Any, Children, Data, Persistent, PersistentRecursive};
        let mut w = Watches::default();
        let a: ZPath = "/a".into();
        let kinds = [
            (WatchList::Data, Data),
            (WatchList::Child, Children),
            (WatchList::Persistent, Persistent),
            (WatchList::Recursive, PersistentRecursive),
        ];
        assert!(!w.has(Any, &a, A) && !w.remove(Any, &a, A));
        for (list, _) in kinds {
            w.add(list, &a, A);
        }
        w.add(WatchList::Data, &a, B);
        for (_, kind) in kinds {
            assert!(w.has(kind, &a, A) && w.has(Any, &a, A));
            assert!(w.remove(kind, &a, A));
            assert!(!w.has(kind, &a, A) && !w.remove(kind, &a, A));
        }
        assert!(!w.has(Any, &a, A), "none is left");
        let others = fire(&mut w, ChangeKind::DataSet, "/a");
        assert_eq!(
            others,
            ["2 NodeDataChanged /a"],
            "other connections keep their watches"
        );
        for (list, _) in kinds {
            w.add(list, &a, A);
        }
        assert!(w.remove(Any, &a, A) && !w.has(Any, &a, A));
        assert!(fire(&mut w, ChangeKind::DataSet, "/a").is_empty());
    }

    #[test]
    fn persistent_watches_end_with_their_connection() {
        let mut w = Watches::default();
        w.add(WatchList::Persistent, &"/a".into(), A);
        w.add(WatchList::Recursive, &"/".into(), A);
        w.remove_conn(A);
        assert!(fire(&mut w, ChangeKind::DataSet, "/a").is_empty());
    }
}
