//! Checks the `SetWatches` requests of external clients, which list the watches to restore.
//!
//! A server handles each entry of a request separately: it sends one catch-up event or sets the
//! watch. A path may appear in several lists, several times in one list, and in several requests.
//! Each event must therefore have its own entry. Entries of one request that are due the same event
//! may share it, because a client library notifies all of their watchers at the first one.
//!
//! Source: `DataTree.setWatches`.

use super::client::{Client, Key, Kind, ListedWatch, SetWatches, Watch};
use super::{Scan, Visibility};
use crate::checks::replay::history::{At, History};
use crate::reference::WatchList;
use zabsim_collections::Lookup;
use zabsim_types::{
    CONFIG_NODE, HistoryEvent, HistoryKind, NamedWatches, ProcessId, SessionChange, WatchEvent,
    WatchKind, Zxid,
};

const DATA: Kind = Kind::OneShot(WatchList::Data);
const CHILD: Kind = Kind::OneShot(WatchList::Child);

/// For each client, the history positions at which a pending `SetWatches` request ends. Each has
/// the zxid of the reply, or `None` if the connection ended instead.
pub(super) type RestorationEnds = Lookup<ProcessId, Vec<(At, Option<Zxid>)>>;

fn restoration_ends(history: &History<'_>) -> RestorationEnds {
    let mut ends = RestorationEnds::new();
    for (at, event) in history.notifications() {
        let HistoryKind::Session { change } = &event.kind else {
            continue;
        };
        let zxid = match change {
            SessionChange::WatchesNamed(_) => continue,
            SessionChange::WatchesSet { zxid, .. } => Some(*zxid),
            _ => None,
        };
        ends.entry(event.process)
            .or_default()
            .push((at as At, zxid));
    }
    ends
}

impl ListedWatch {
    /// Whether the entry can still get a catch-up event of this kind.
    fn accepts(&self, event: WatchKind) -> bool {
        self.event.is_none()
            && matches!(
                (self.kind, self.watch.present, event),
                (DATA, false, WatchKind::NodeCreated)
                    | (DATA, true, WatchKind::NodeDataChanged)
                    | (CHILD, true, WatchKind::NodeChildrenChanged)
                    | (DATA | CHILD, true, WatchKind::NodeDeleted)
            )
    }
}

impl<'a> Scan<'_, 'a> {
    /// Records the watches that an external client re-registers. Each connection of such a client
    /// starts with an empty `WatchesNamed` event, which clears the old watches. Each later event
    /// stands for one `SetWatches` request.
    pub(super) fn on_watches_named(&self, client: &mut Client<'a>, watches: &NamedWatches) {
        if std::mem::take(&mut client.is_new_connection) {
            return client.clear_watches();
        }
        let mut request = SetWatches::new();
        for (paths, kind, present) in [
            (&watches.data, DATA, true),
            (&watches.exists, DATA, false),
            (&watches.child, CHILD, true),
            (&watches.persistent, Kind::Persistent, true),
            (&watches.recursive, Kind::Recursive, true),
        ] {
            for path in paths {
                let index = self.replay.path_index(path);
                let index = index.expect("the replay tracks every watched path");
                let watch = Watch {
                    since: watches.relative,
                    present,
                    set_at: self.now,
                    search_hints: [0; 2],
                    due: Vec::new(),
                };
                request.entry(index).or_default().push(ListedWatch {
                    kind,
                    watch,
                    event: None,
                });
            }
        }
        client.pending_set_watches.push_back(request);
    }

    /// Returns an entry of the client's oldest pending request that can get `event`, if any.
    fn entry_for<'c>(
        &self,
        client: &'c mut Client<'a>,
        event: &WatchEvent,
    ) -> Option<&'c mut ListedWatch> {
        let request = client.pending_set_watches.front_mut()?;
        let entries = request.get_mut(&self.replay.path_index(&event.path)?)?;
        entries.iter_mut().find(|entry| entry.accepts(event.kind))
    }

    /// Whether an event without a zxid belongs to a pending request, although an active watch must
    /// report the same event for the transaction `due`.
    pub(super) fn is_catch_up(
        &self,
        client: &mut Client<'a>,
        event: &WatchEvent,
        due: Zxid,
    ) -> bool {
        if self.entry_for(client, event).is_none() {
            return false;
        }
        let ends = self
            .restoration_ends
            .get_or_init(|| restoration_ends(self.history));
        let ends = ends.get(&client.process).map_or(&[][..], Vec::as_slice);
        match ends.get(ends.partition_point(|(at, _)| *at < self.now)) {
            // The events of the transactions that the server has applied come first.
            Some((_, Some(server_zxid))) => due > *server_zxid,
            // Without a reply, either is possible unless the event would overtake another one.
            _ => {
                let mut earlier = client.due.iter().take_while(|(it, _)| it.zxid < due);
                earlier.any(|(it, _)| self.visibility(*it, client.process) == Visibility::Yes)
            }
        }
    }

    /// Assigns a catch-up event to an entry of the oldest pending request.
    pub(super) fn on_listed_watch_event(
        &mut self,
        client: &mut Client<'a>,
        event: &WatchEvent,
        history_event: &HistoryEvent,
    ) {
        match self.entry_for(client, event) {
            Some(entry) => entry.event = Some(event.kind),
            None => self.report_unexpected_event(client, None, event, history_event),
        }
    }

    /// Verifies a request's catch-up events when its reply arrives, and sets the remaining watches.
    /// `zxids` are the request's relative zxid and the server's zxid.
    pub(super) fn check_listed_watches(
        &mut self,
        client: &mut Client<'a>,
        request: SetWatches,
        zxids: (Zxid, Zxid),
        reply: &HistoryEvent,
    ) {
        client.detached = false;
        for (path_index, entries) in request {
            let received: Vec<WatchKind> = entries.iter().filter_map(|it| it.event).collect();
            for ListedWatch { kind, watch, event } in entries {
                let key = (kind, path_index);
                let expected = self.expected_catch_up(key, &watch, zxids.0, zxids.1);
                let expected = expected.or_else(|| self.initial_catch_up(key, &watch, zxids));
                let expected = self.unless_hidden(expected, key, zxids.1, client.process);
                match event {
                    Some(_) if event == expected => {}
                    // ZooKeeper 3.4 has no configuration node.
                    Some(WatchKind::NodeDeleted)
                        if self.history.may_lack_config
                            && self.replay.path(path_index) == CONFIG_NODE => {}
                    Some(event) => {
                        self.report_wrong_catch_up((key, &watch), (event, expected), zxids, reply)
                    }
                    None if expected.is_some_and(|it| received.contains(&it)) => {}
                    None => self.restore_watch(client, (key, watch), zxids, reply),
                }
            }
        }
    }

    /// The catch-up event, if any, that follows from a node's state before the log. A request may
    /// list a node that never existed, or one of the initial tree.
    fn initial_catch_up(
        &self,
        (kind, path_index): Key,
        watch: &Watch,
        (relative_zxid, server_zxid): (Zxid, Zxid),
    ) -> Option<WatchKind> {
        let (_, triggers) = &self.replay.triggers[path_index as usize];
        let is_unchanged = triggers.data.first().is_none_or(|it| it.0 > server_zxid);
        match (kind, watch.present, triggers.initial_zxids) {
            (DATA | CHILD, true, None) if is_unchanged => Some(WatchKind::NodeDeleted),
            (DATA, false, Some(_)) if is_unchanged => Some(WatchKind::NodeCreated),
            (DATA, true, Some((mzxid, _))) if mzxid > relative_zxid => {
                Some(WatchKind::NodeDataChanged)
            }
            (CHILD, true, Some((_, pzxid))) if pzxid > relative_zxid => {
                Some(WatchKind::NodeChildrenChanged)
            }
            _ => None,
        }
    }
}
