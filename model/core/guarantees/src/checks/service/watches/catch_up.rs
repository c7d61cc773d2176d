//! Checks catch-up events. When a client reconnects, it restores its watches with a `SetWatches`
//! request, and the server sends a catch-up event for each watch whose node changed meanwhile.
//!
//! The request carries the *relative zxid*, which is the zxid of the client's last reply. The
//! events carry no zxid, so they are verified when the `SetWatches` reply reveals the server's
//! zxid.

use super::client::{Client, Due, Key, Kind, Watch, keys_of};
use super::{Scan, Visibility};
use crate::reference::WatchList;
use zabsim_types::release::Change;
use zabsim_types::{HistoryEvent, ProcessId, WatchEvent, WatchKind, Zxid, diagnosis};

impl<'a> Scan<'_, 'a> {
    /// Records the catch-up event `watch_event` from `history_event`, and consumes the matching
    /// watches. `check_restored_watches` verifies the event once the server's zxid is known.
    pub(super) fn on_catch_up_event(
        &mut self,
        client: &mut Client<'a>,
        watch_event: &'a WatchEvent,
        history_event: &HistoryEvent,
    ) {
        let keys: Vec<Key> = keys_of(self.replay, watch_event)
            .filter(|key| client.active.contains_key(key))
            .collect();
        // The server may have consumed a watch without an event, because the client lacked read
        // permission. The event may then belong to that watch or to a newer one on the same path.
        let mut silently_consumed = keys_of(self.replay, watch_event);
        if let Some(key) = silently_consumed.find(|key| client.silently_consumed.contains_key(key))
            && client.detached
        {
            if client.disarm(key).is_none() {
                client.silently_consumed.remove(&key);
            }
            return;
        }
        // A server may report a delete twice: for the data watch and for the child watch.
        if watch_event.kind == WatchKind::NodeDeleted {
            if client.repeatable_deletes.remove(&*watch_event.path) {
                return;
            }
            if keys.len() == 2 {
                client.repeatable_deletes.insert(&watch_event.path);
            }
        }
        if keys.is_empty() && client.consume_uncertain_watches(self.replay, watch_event) {
            return;
        }
        if keys.is_empty() || !client.detached {
            self.report_unexpected_event(client, None, watch_event, history_event);
        }
        for key in keys {
            if let Some(watch) = client.disarm(key) {
                client.catch_up_events.push((key, watch, watch_event.kind));
            }
        }
    }

    /// Verifies the catch-up events when the `SetWatches` reply arrives, and sets the remaining
    /// watches at the server's zxid.
    pub(super) fn check_restored_watches(
        &mut self,
        client: &mut Client<'a>,
        relative_zxid: Zxid,
        server_zxid: Zxid,
        history_event: &HistoryEvent,
    ) {
        let zxids = (relative_zxid, server_zxid);
        for (key, watch, kind) in std::mem::take(&mut client.catch_up_events) {
            let expected = self.expected_catch_up(key, &watch, relative_zxid, server_zxid);
            let expected = self.unless_hidden(expected, key, server_zxid, client.process);
            if expected != Some(kind) {
                self.report_wrong_catch_up((key, &watch), (kind, expected), zxids, history_event);
            }
        }
        let active_watches = std::mem::take(&mut client.active);
        client
            .silently_consumed
            .values_mut()
            .for_each(|restored| *restored = true);
        client.due.clear();
        client.repeatable_deletes.clear();
        client.detached = false;
        for (key, watch) in active_watches {
            self.restore_watch(client, (key, watch), zxids, history_event);
        }
    }

    /// Whether a server at `server_zxid` sends `process` the catch-up event `kind` for `key`.
    fn catch_up_visibility(
        &self,
        kind: WatchKind,
        key: Key,
        server_zxid: Zxid,
        process: ProcessId,
    ) -> Visibility {
        let (history, settings) = (self.history, self.replay.tree.settings());
        let acls = &self.replay.triggers[key.1 as usize].1.acls;
        let Some((_, acl)) = acls[..acls.partition_point(|(zxid, _)| *zxid <= server_zxid)].last()
        else {
            return Visibility::Yes;
        };
        if kind == WatchKind::NodeDeleted
            || !settings.may_have(Change::HidesUnreadableCatchUp)
            || history.may_read(acl, history.identities_without_auth(process))
        {
            Visibility::Yes
        } else if settings.may_lack(Change::HidesUnreadableCatchUp)
            || history.may_read(acl, history.all_identities(process))
        {
            Visibility::Maybe
        } else {
            Visibility::No
        }
    }

    /// Returns the catch-up event `expected`, unless the server must hide it from `process`.
    pub(super) fn unless_hidden(
        &self,
        expected: Option<WatchKind>,
        key: Key,
        server_zxid: Zxid,
        process: ProcessId,
    ) -> Option<WatchKind> {
        let visibility = |kind| self.catch_up_visibility(kind, key, server_zxid, process);
        expected.filter(|kind| visibility(*kind) != Visibility::No)
    }

    /// Reports that a restored watch got the catch-up event `kind` instead of `expected`.
    pub(super) fn report_wrong_catch_up(
        &mut self,
        (key, watch): (Key, &Watch),
        (kind, expected): (WatchKind, Option<WatchKind>),
        (relative_zxid, server_zxid): (Zxid, Zxid),
        history_event: &HistoryEvent,
    ) {
        let about = self.evidence_positions(watch.set_at, None);
        self.finding
            .fail_with_events(history_event.time, &about, || {
                diagnosis!(
                    WrongEventOnSetWatches,
                    "client {} received {kind} for {} when it restored its watches at \
                         {server_zxid} relative to {relative_zxid}; expected {}",
                    history_event.process.0,
                    self.replay.path(key.1),
                    expected.map_or("nothing".to_owned(), |kind| kind.to_string())
                )
                .about((
                    history_event.process,
                    self.replay.path(key.1),
                    server_zxid,
                    relative_zxid,
                ))
                .with("event", kind)
            });
    }

    /// Sets a watch that got no catch-up event at the server's zxid, or reports the missing event.
    pub(super) fn restore_watch(
        &mut self,
        client: &mut Client<'a>,
        (key, mut watch): (Key, Watch),
        (relative_zxid, server_zxid): (Zxid, Zxid),
        history_event: &HistoryEvent,
    ) {
        self.finding.examined += 1;
        // If the watch was due at a zxid that the client had already seen, the event should
        // have arrived before the disconnect and is lost (ZOOKEEPER-1412).
        let next = if matches!(key.0, Kind::OneShot(_)) {
            let search_hints = &mut watch.search_hints;
            self.first_trigger_after(
                key,
                Due::after_txn(watch.since),
                client.process,
                search_hints,
            )
        } else {
            watch.due.first().copied()
        };
        let next = next.filter(|due| due.zxid <= relative_zxid);
        if let Some(due) =
            next.filter(|due| self.visibility(*due, history_event.process) == Visibility::Yes)
        {
            let about = self.evidence_positions(watch.set_at, Some(due.zxid));
            self.finding
                .fail_with_events(history_event.time, &about, || {
                    diagnosis!(
                        EventLostOnReconnect,
                        "client {} restored its watches relative to {relative_zxid}, but never \
                         received the watch event for transaction {} on {}",
                        history_event.process.0,
                        due.zxid,
                        self.replay.path(key.1)
                    )
                    .about((
                        history_event.process,
                        relative_zxid,
                        due.zxid,
                        self.replay.path(key.1),
                    ))
                });
            return;
        }
        if let Some(kind) = self.expected_catch_up(key, &watch, relative_zxid, server_zxid) {
            if self.catch_up_visibility(kind, key, server_zxid, client.process) != Visibility::Yes {
                client.silently_consumed.insert(key, false);
                return;
            }
            let about = self.evidence_positions(watch.set_at, None);
            self.finding
                .fail_with_events(history_event.time, &about, || {
                    diagnosis!(
                        EventMissingOnSetWatches,
                        "client {} restored its watches at {server_zxid} relative to \
                         {relative_zxid}, but did not receive {kind} for {}",
                        history_event.process.0,
                        self.replay.path(key.1)
                    )
                    .about((
                        history_event.process,
                        server_zxid,
                        relative_zxid,
                        self.replay.path(key.1),
                    ))
                    .with("event", kind)
                });
            return;
        }
        if !client.active.contains_key(&key) {
            watch.since = server_zxid;
            self.update_due_changes(key, server_zxid, client.process, &mut watch);
            client.arm(key, watch);
        }
    }

    /// The catch-up event, if any, that a server at `server_zxid` must send for a watch
    /// re-registered with `relative_zxid`. Changes from before the watch was set never count, even
    /// if `relative_zxid` is lower.
    pub(super) fn expected_catch_up(
        &self,
        key: Key,
        watch: &Watch,
        relative_zxid: Zxid,
        server_zxid: Zxid,
    ) -> Option<WatchKind> {
        let relative_zxid = relative_zxid.max(watch.since);
        // Persistent watches get no catch-up events.
        let Kind::OneShot(list) = key.0 else {
            return None;
        };
        let (_, triggers) = &self.replay.triggers[key.1 as usize];
        let applied_triggers = |list| {
            let triggers = triggers.of(list);
            &triggers[..triggers.partition_point(|(zxid, ..)| *zxid <= server_zxid)]
        };
        // A node without any logged change is either absent or unchanged since the initial tree.
        let last = applied_triggers(WatchList::Data).last();
        let is_deleted = last.is_some_and(|(_, kind, _)| *kind == WatchKind::NodeDeleted);
        let is_unseen = |last: Option<&(Zxid, WatchKind, u32)>| {
            last.is_some_and(|(zxid, ..)| *zxid > relative_zxid)
        };
        match list {
            WatchList::Data if !watch.present => {
                last.filter(|_| !is_deleted).map(|_| WatchKind::NodeCreated)
            }
            _ if is_deleted => Some(WatchKind::NodeDeleted),
            WatchList::Data => is_unseen(last).then_some(WatchKind::NodeDataChanged),
            WatchList::Child => {
                // A server compares the node's pzxid, which creating the node also sets. A
                // recreated node therefore counts as a change of children.
                let creation = applied_triggers(WatchList::Data)
                    .iter()
                    .rfind(|(_, kind, _)| *kind == WatchKind::NodeCreated);
                (is_unseen(applied_triggers(WatchList::Child).last()) || is_unseen(creation))
                    .then_some(WatchKind::NodeChildrenChanged)
            }
        }
    }
}
