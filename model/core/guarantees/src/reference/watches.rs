//! The reference model's table of one-shot, persistent and recursive watches. It corresponds to
//! ZooKeeper's `WatchManager`.

use super::model::{Trigger, WatchList};
use zabsim_collections::{Lookup, SortedMap};
use zabsim_types::{
    Acl, AddWatchMode, Op, OpResult, SessionId, WatchEvent, WatchKind, WatcherType, ZPath,
    parent_of,
};

/// The modes in which a session watches one path in one list. A change yields one event, even if
/// several modes are set.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
struct Modes {
    one_shot: bool,
    persistent: bool,
    recursive: bool,
}

impl Modes {
    fn is_none(self) -> bool {
        self == Modes::default()
    }

    /// The flag that a removeWatches or checkWatches request of this `kind` refers to, or `None` if
    /// it refers to all flags.
    fn flag_for(&mut self, kind: WatcherType) -> Option<&mut bool> {
        match kind {
            WatcherType::Any => None,
            WatcherType::Children | WatcherType::Data => Some(&mut self.one_shot),
            WatcherType::Persistent => Some(&mut self.persistent),
            WatcherType::PersistentRecursive => Some(&mut self.recursive),
        }
    }

    fn has(mut self, kind: WatcherType) -> bool {
        match self.flag_for(kind) {
            Some(mode) => *mode,
            None => !self.is_none(),
        }
    }
}

/// The data watches or the child watches: the watching sessions and their modes, by path.
type List = Lookup<ZPath, SortedMap<SessionId, Modes>>;

/// All registered watches. Setting an existing watch again has no effect.
#[derive(Clone, Debug, Default)]
pub struct WatchTable {
    data: List,
    child: List,
    /// The number of recursive watches. While it is 0, firing can skip the ancestors of a changed
    /// node.
    recursive: usize,
}

impl WatchTable {
    /// Sets the watch that `op` requests, if its result allows that. `exists` also watches absent
    /// nodes. Watch flags in a multiRead are ignored.
    pub fn register(&mut self, session: SessionId, op: &Op, result: &OpResult) {
        match (op, result) {
            (Op::AddWatch { path, mode }, Ok(_)) => self.add(session, path, *mode),
            _ => {
                // An absent node can be watched, but an unreadable one cannot.
                let node_exists = match result {
                    Ok(_) => Some(true),
                    Err(zabsim_types::ErrorCode::NoNode) => Some(false),
                    Err(_) => None,
                };
                if let Some((list, path)) = node_exists.and_then(|found| watch_of(op, found)) {
                    self.arm(session, list, path);
                }
            }
        }
    }

    /// Sets a one-shot watch.
    pub fn arm(&mut self, session: SessionId, list: WatchList, path: &ZPath) {
        self.modes(session, list, path).one_shot = true;
    }

    /// Sets a persistent or recursive watch. A recursive watch reports no child events, so it goes
    /// only in the data list.
    pub fn add(&mut self, session: SessionId, path: &ZPath, mode: AddWatchMode) {
        match mode {
            AddWatchMode::Persistent => {
                self.modes(session, WatchList::Data, path).persistent = true;
                self.modes(session, WatchList::Child, path).persistent = true;
            }
            AddWatchMode::PersistentRecursive => {
                let modes = self.modes(session, WatchList::Data, path);
                let new = !std::mem::replace(&mut modes.recursive, true);
                self.recursive += usize::from(new);
            }
        }
    }

    /// Removes a session's watches of `kind` at `path`. Returns whether there were any.
    pub fn remove(&mut self, session: SessionId, path: &str, kind: WatcherType) -> bool {
        let mut found = false;
        for list in lists_of(kind) {
            let watchers = self.list(*list).get_mut(path);
            let Some(modes) = watchers.and_then(|watchers| watchers.get_mut(&session)) else {
                continue;
            };
            if !modes.has(kind) {
                continue;
            }
            found = true;
            let was_recursive = modes.recursive;
            match modes.flag_for(kind) {
                Some(mode) => *mode = false,
                None => *modes = Modes::default(),
            }
            let is_recursive = modes.recursive;
            self.recursive -= usize::from(was_recursive && !is_recursive);
            self.drop_empty_entries(*list, path);
        }
        found
    }

    /// Whether a session has a watch of `kind` at `path`.
    pub fn has(&self, session: SessionId, path: &str, kind: WatcherType) -> bool {
        lists_of(kind).iter().any(|list| {
            let list = match list {
                WatchList::Data => &self.data,
                WatchList::Child => &self.child,
            };
            let modes = list.get(path).and_then(|watchers| watchers.get(&session));
            modes.is_some_and(|modes| modes.has(kind))
        })
    }

    /// Fires the watches that one transaction triggers, in order, and removes the one-shot ones.
    ///
    /// A session that has both a data and a child watch on a deleted node gets one event. A session
    /// that `may_read` rejects gets no event, but its watch is still consumed.
    pub fn fire(
        &mut self,
        triggers: &[Trigger],
        may_read: impl Fn(SessionId, &Acl) -> bool,
    ) -> Vec<(SessionId, WatchEvent)> {
        let mut fired = Vec::new();
        // The sessions whose data watch has reported the current deletion. A delete triggers the
        // data list and then the child list, where these sessions must not get a second event.
        let mut observed_deleted: Vec<(SessionId, &ZPath)> = Vec::new();
        for trigger in triggers {
            let sessions = self.take_watchers(trigger);
            let deletion = trigger.kind == WatchKind::NodeDeleted;
            for session in sessions {
                match trigger.list {
                    WatchList::Data if deletion => observed_deleted.push((session, &trigger.path)),
                    WatchList::Child
                        if deletion && observed_deleted.contains(&(session, &trigger.path)) =>
                    {
                        continue;
                    }
                    _ => {}
                }
                if may_read(session, &trigger.acl) {
                    let event = WatchEvent {
                        kind: trigger.kind,
                        path: trigger.path.clone(),
                    };
                    fired.push((session, event));
                }
            }
            if trigger.list == WatchList::Child {
                observed_deleted.clear();
            }
        }
        fired
    }

    /// The sessions whose watches a trigger fires. Consumes their one-shot watches.
    fn take_watchers(&mut self, trigger: &Trigger) -> Vec<SessionId> {
        let mut sessions: Vec<SessionId> = Vec::new();
        if let Some(watchers) = self.list(trigger.list).get_mut(&trigger.path) {
            sessions.extend(watchers.keys());
            for modes in watchers.values_mut() {
                modes.one_shot = false;
            }
            self.drop_empty_entries(trigger.list, &trigger.path);
        }
        if trigger.list == WatchList::Data && self.recursive > 0 {
            let mut ancestor = parent_of(&trigger.path);
            while let Some(path) = ancestor {
                let watchers = self.data.get(path).into_iter().flatten();
                for (session, modes) in watchers {
                    if modes.recursive && !sessions.contains(session) {
                        sessions.push(*session);
                    }
                }
                ancestor = parent_of(path);
            }
        }
        sessions
    }

    /// Removes all watches of a session. This scans the whole table, but is rarely needed.
    pub fn forget(&mut self, session: SessionId) {
        for watchers in (self.data.values_in_any_order()).chain(self.child.values_in_any_order()) {
            let modes = watchers.remove(&session).unwrap_or_default();
            self.recursive -= usize::from(modes.recursive);
        }
    }

    fn list(&mut self, list: WatchList) -> &mut List {
        match list {
            WatchList::Data => &mut self.data,
            WatchList::Child => &mut self.child,
        }
    }

    /// The session's modes for `path` in `list`. Inserts an empty entry if there is none.
    fn modes(&mut self, session: SessionId, list: WatchList, path: &ZPath) -> &mut Modes {
        let watchers = self.list(list).entry(path.clone()).or_default();
        watchers.entry(session).or_default()
    }

    /// Drops a path's entries that have no mode left.
    fn drop_empty_entries(&mut self, list: WatchList, path: &str) {
        if let Some(watchers) = self.list(list).get_mut(path) {
            watchers.retain(|_, modes| !modes.is_none());
            if watchers.is_empty() {
                self.list(list).remove(path);
            }
        }
    }
}

/// The lists that store watches of this `kind`.
fn lists_of(kind: WatcherType) -> &'static [WatchList] {
    match kind {
        WatcherType::Children => &[WatchList::Child],
        WatcherType::Data | WatcherType::PersistentRecursive => &[WatchList::Data],
        WatcherType::Any | WatcherType::Persistent => &[WatchList::Data, WatchList::Child],
    }
}

/// The list and path of the one-shot watch that a read sets, if any. `found` means that the node
/// exists.
pub fn watch_of(op: &Op, found: bool) -> Option<(WatchList, &ZPath)> {
    match op {
        Op::GetData { path, watch: true } if found => Some((WatchList::Data, path)),
        Op::Exists { path, watch: true } => Some((WatchList::Data, path)),
        Op::GetChildren {
            path, watch: true, ..
        } if found => Some((WatchList::Child, path)),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ME: SessionId = SessionId(1);

    fn trigger(list: WatchList, kind: WatchKind, path: &str) -> Trigger {
        Trigger {
            list,
            kind,
            path: path.into(),
            acl: Acl::OPEN,
        }
    }

    fn kinds(fired: &[(SessionId, WatchEvent)]) -> Vec<WatchKind> {
        fired.iter().map(|(_, event)| event.kind).collect()
    }

    #[test]
    fn a_persistent_watch_outlives_a_one_shot_on_the_same_path() {
        let mut table = WatchTable::default();
        let path: ZPath = "/a".into();
        table.add(ME, &path, AddWatchMode::Persistent);
        table.arm(ME, WatchList::Data, &path);
        let set = [trigger(WatchList::Data, WatchKind::NodeDataChanged, "/a")];
        for _ in 0..2 {
            assert_eq!(table.fire(&set, |_, _| true).len(), 1);
        }
        assert!(!table.has(ME, "/a", WatcherType::Data));
        assert!(table.has(ME, "/a", WatcherType::Persistent));
    }

    #[test]
    fn a_recursive_watch_reports_descendants_without_child_events() {
        let mut table = WatchTable::default();
        table.add(ME, &"/a".into(), AddWatchMode::PersistentRecursive);
        let create = [
            trigger(WatchList::Data, WatchKind::NodeCreated, "/a/b/c"),
            trigger(WatchList::Child, WatchKind::NodeChildrenChanged, "/a/b"),
        ];
        let fired = table.fire(&create, |_, _| true);
        assert_eq!(kinds(&fired), [WatchKind::NodeCreated]);
        let sibling = [trigger(WatchList::Data, WatchKind::NodeCreated, "/ab")];
        assert!(table.fire(&sibling, |_, _| true).is_empty());
        assert!(table.remove(ME, "/a", WatcherType::PersistentRecursive));
        assert!(table.fire(&create, |_, _| true).is_empty());
        assert!(!table.remove(ME, "/a", WatcherType::Any));
    }

    #[test]
    fn an_unreadable_change_consumes_the_watch_silently() {
        let mut table = WatchTable::default();
        table.arm(ME, WatchList::Data, &"/a".into());
        let set = [trigger(WatchList::Data, WatchKind::NodeDataChanged, "/a")];
        assert!(table.fire(&set, |_, _| false).is_empty());
        assert!(!table.has(ME, "/a", WatcherType::Any));
    }

    #[test]
    fn a_delete_yields_one_event_for_overlapping_watches() {
        let mut table = WatchTable::default();
        let path: ZPath = "/a/b".into();
        table.arm(ME, WatchList::Child, &path);
        table.add(ME, &"/".into(), AddWatchMode::PersistentRecursive);
        let deletion = [
            trigger(WatchList::Data, WatchKind::NodeDeleted, "/a/b"),
            trigger(WatchList::Child, WatchKind::NodeDeleted, "/a/b"),
        ];
        assert_eq!(table.fire(&deletion, |_, _| true).len(), 1);
        table.forget(ME);
        assert!(table.fire(&deletion, |_, _| true).is_empty());
    }
}
