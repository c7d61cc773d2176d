//! Computes the zxid intervals in which a watched node cannot have changed.
//!
//! A watch event arrives before any response that reflects its change. If a watching client sees
//! later states without an event, the node therefore did not change, unless the servers lost the
//! event.
//!
//! The search for a transaction log uses these intervals to prune its guesses. A guess that implies
//! a lost event would make the `watches` check fail, although the fault may be in the guess and not
//! in the servers. The search allows lost events only if it finds no other log, and the `watches`
//! check then reports the loss.

use crate::reference::{Trigger, WatchList};
use std::collections::BTreeMap;
use zabsim_collections::{CompactSort, Lookup, LookupSet};
use zabsim_guarantees::history::{Call, History, Step};
use zabsim_guarantees::watch_of;
use zabsim_types::{
    AddWatchMode, ErrorCode, HistoryKind, Op, ProcessId, Reply, SessionChange, WatchEvent,
    WatchKind, WatcherType, ZPath, Zxid, parent_of,
};

/// The type of a watch.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum Kind {
    Data,
    Child,
    Persistent,
    Recursive,
}

/// A registered watch.
#[derive(Clone, Copy)]
struct Watch {
    /// The start of the current interval: the watch has not fired for any change after this zxid.
    /// It is `NO_STATE` after an event without a zxid, until the next response.
    since: Zxid,
    /// Whether the node existed when the watch was set.
    present: bool,
}

/// One client's watches.
#[derive(Default)]
struct Client<'a> {
    /// The active watches, by type and path.
    watches: BTreeMap<(Kind, &'a str), Watch>,
    /// The highest zxid seen on the current connection.
    highest_seen: Zxid,
    /// Whether the watches are not registered on any server, because the connection is new or
    /// closed.
    detached: bool,
    /// Whether an event without a zxid has arrived since the last response. The next response's
    /// zxid then starts the new interval of the persistent watches that fired.
    awaits_zxid_bound: bool,
}

/// For each path and watch type, the intervals (exclusive start, inclusive end) without events.
#[derive(Default)]
pub(crate) struct UnchangedSpans {
    spans: Lookup<ZPath, Vec<(Kind, Zxid, Zxid)>>,
    /// The nodes whose ACL may deny reading. A server may consume a one-shot watch on such a node
    /// without an event, so the absence of an event proves nothing.
    restricted_paths: LookupSet<ZPath>,
    /// Like `restricted_paths`, for sequential nodes, of which only the requested prefix is known.
    restricted_prefixes: Vec<ZPath>,
}

impl UnchangedSpans {
    pub fn new(history: &History<'_>) -> UnchangedSpans {
        let mut unchanged = UnchangedSpans::default();
        for call in &history.calls {
            unchanged.record_restricted_paths(call.op(), history);
        }
        let mut clients: BTreeMap<ProcessId, Client<'_>> = BTreeMap::new();
        for (_, step) in history.steps() {
            let event = match step {
                Step::Done(call) => {
                    let call = &history.calls[call as usize];
                    if call.is_definite() {
                        unchanged.on_reply(clients.entry(call.process()).or_default(), call);
                    }
                    continue;
                }
                Step::Event(event) => event,
            };
            let client = clients.entry(event.process).or_default();
            match &event.kind {
                HistoryKind::Watch { zxid, event, .. } => {
                    unchanged.on_watch_event(client, *zxid, event)
                }
                HistoryKind::Session { change } => match change {
                    SessionChange::Connected { .. } | SessionChange::Disconnected => {
                        unchanged.detach(client);
                    }
                    SessionChange::WatchesSet { zxid, .. } => {
                        unchanged.on_watches_set(client, *zxid)
                    }
                    // An external client re-registers its watches itself, so discard what is known
                    // about them.
                    SessionChange::WatchesNamed(_) => {
                        unchanged.detach(client);
                        client.watches.clear();
                    }
                    SessionChange::Expired | SessionChange::AuthFailed | SessionChange::Closed => {
                        unchanged.detach(client);
                        client.watches.clear();
                    }
                },
                _ => {}
            }
        }
        for client in clients.values_mut() {
            unchanged.detach(client);
        }
        for spans in unchanged.spans.values_in_any_order() {
            spans.compact_sort();
            // Replace each interval's end with the maximum end so far for its watch type. A lookup
            // then needs to examine only the last interval that starts before a zxid.
            let mut before: Option<(Kind, Zxid)> = None;
            for (kind, _, to) in spans {
                if let Some((_, max_end)) = before.filter(|(other, _)| *other == *kind) {
                    *to = max_end.max(*to);
                }
                before = Some((*kind, *to));
            }
        }
        unchanged
    }

    /// Whether `trigger` cannot have happened at zxid `at`, because a watching client would have
    /// received an event and did not. Always false for nodes that clients may be unable to read.
    pub fn forbids(&self, at: Zxid, trigger: &Trigger, history: &History<'_>) -> bool {
        let list = match trigger.list {
            WatchList::Data => Kind::Data,
            WatchList::Child => Kind::Child,
        };
        let path = &trigger.path;
        let mut forbidden =
            self.is_unchanged(path, list, at) || self.is_unchanged(path, Kind::Persistent, at);
        if trigger.list == WatchList::Data {
            let mut above = Some(&**path);
            while let (Some(path), false) = (above, forbidden) {
                forbidden = self.is_unchanged(path, Kind::Recursive, at);
                above = parent_of(path);
            }
        }
        forbidden && history.may_read(&trigger.acl, history.common())
    }

    /// Whether `at` is in an interval in which a watch of this `kind` on `path` did not fire.
    fn is_unchanged(&self, path: &str, kind: Kind, at: Zxid) -> bool {
        let Some(spans) = self.spans.get(path) else {
            return false;
        };
        let started = spans.partition_point(|(other, from, _)| (*other, *from) < (kind, at));
        let last = started.checked_sub(1).map(|last| spans[last]);
        last.is_some_and(|(other, _, to)| other == kind && at <= to)
    }

    /// Records the nodes to which `op` gives an ACL that may deny reading.
    fn record_restricted_paths(&mut self, op: &Op, history: &History<'_>) {
        match op {
            Op::Multi { ops } => ops
                .iter()
                .for_each(|op| self.record_restricted_paths(op, history)),
            Op::Create {
                path, acl, mode, ..
            } if !history.may_read(acl, history.common()) => {
                if mode.is_sequential() {
                    self.restricted_prefixes.push(path.clone());
                } else {
                    self.restricted_paths.insert(path.clone());
                }
            }
            Op::SetAcl { path, acl, .. } if !history.may_read(acl, history.common()) => {
                self.restricted_paths.insert(path.clone());
            }
            _ => {}
        }
    }

    /// Whether a server may consume this watch without an event, because the watch is one-shot and
    /// the client may be unable to read the node.
    fn may_be_consumed_silently(&self, kind: Kind, path: &str) -> bool {
        matches!(kind, Kind::Data | Kind::Child)
            && (self.restricted_paths.contains(path)
                || self
                    .restricted_prefixes
                    .iter()
                    .any(|begin| path.starts_with(&**begin)))
    }

    /// Records that a watch did not fire after `from`, up to and including `to`.
    fn record_span(&mut self, (kind, path): (Kind, &str), from: Zxid, to: Zxid) {
        if from < to && !self.may_be_consumed_silently(kind, path) {
            let spans = self.spans.entry(path.into()).or_default();
            spans.push((kind, from, to));
        }
    }

    /// Handles the reply to `call`: advances the client's highest seen zxid, and sets or removes
    /// the watches that the request specifies.
    fn on_reply<'a>(&mut self, client: &mut Client<'a>, call: &Call<'a>) {
        if client.detached {
            // The watches were not re-registered, so the new connection has none.
            client.watches.clear();
            client.detached = false;
        }
        client.highest_seen = client.highest_seen.max(call.zxid);
        if std::mem::take(&mut client.awaits_zxid_bound) {
            let pending = client.watches.values_mut();
            pending
                .filter(|watch| watch.since == Zxid::NO_STATE)
                .for_each(|watch| watch.since = client.highest_seen);
        }
        if let Some(observed) = call.observed() {
            self.apply_watch_request(client, call.op(), observed, call.zxid);
        }
    }

    /// Sets or removes the watches that `op` specifies, unless its result prevents that.
    fn apply_watch_request<'a>(
        &mut self,
        client: &mut Client<'a>,
        op: &'a Op,
        observed: Result<&'a Reply, ErrorCode>,
        zxid: Zxid,
    ) {
        let present = match observed {
            Ok(_) => true,
            Err(ErrorCode::NoNode) => false,
            Err(_) => return,
        };
        let key = match (op, observed) {
            (Op::AddWatch { path, mode }, Ok(_)) => match mode {
                AddWatchMode::Persistent => (Kind::Persistent, &**path),
                AddWatchMode::PersistentRecursive => (Kind::Recursive, &**path),
            },
            (Op::RemoveWatches { path, kind }, Ok(_)) => {
                for kind in removed_kinds(*kind) {
                    self.remove_watch(client, (*kind, path), client.highest_seen);
                }
                return;
            }
            _ => match watch_of(op, present) {
                Some((WatchList::Data, path)) => (Kind::Data, &**path),
                Some((WatchList::Child, path)) => (Kind::Child, &**path),
                None => return,
            },
        };
        let since = zxid;
        client
            .watches
            .entry(key)
            .or_insert(Watch { since, present });
    }

    /// Removes a watch, and records that it did not fire up to and including `upto`.
    fn remove_watch<'a>(&mut self, client: &mut Client<'a>, key: (Kind, &'a str), upto: Zxid) {
        if let Some(watch) = client.watches.remove(&key).filter(|_| !client.detached) {
            self.record_span(key, watch.since, upto);
        }
    }

    /// Ends the current interval of each watch that `event` may belong to. `zxid` is the zxid of
    /// the change, or `None` if the event carries none.
    fn on_watch_event<'a>(
        &mut self,
        client: &mut Client<'a>,
        zxid: Option<Zxid>,
        event: &'a WatchEvent,
    ) {
        let path: &'a str = &event.path;
        // The last zxid before the change. An event that reports a change missed during a
        // disconnect has no zxid, so it yields no interval.
        let before = zxid.map_or(Zxid::ZERO, |zxid| Zxid(zxid.0.saturating_sub(1)));
        client.highest_seen = client.highest_seen.max(before);
        if event.kind != WatchKind::NodeChildrenChanged {
            self.remove_watch(client, (Kind::Data, path), before);
        }
        if matches!(
            event.kind,
            WatchKind::NodeChildrenChanged | WatchKind::NodeDeleted
        ) {
            self.remove_watch(client, (Kind::Child, path), before);
        }
        // Before ZooKeeper 3.9, no event has a zxid. For such an event, the only known bound is
        // that the change follows the highest zxid that the client has seen.
        let (before, zxid) = match zxid {
            Some(zxid) => (before, zxid),
            None => (client.highest_seen, Zxid::NO_STATE),
        };
        client.awaits_zxid_bound |= zxid == Zxid::NO_STATE;
        // Advance the persistent watch on the node, and then the recursive watches on the node and
        // on each of its ancestors.
        let mut above = Some(path);
        let mut kind = Kind::Persistent;
        while let Some(watched_path) = above {
            self.advance_persistent_watch(client, (kind, watched_path), before, zxid);
            if kind == Kind::Persistent {
                kind = Kind::Recursive;
            } else {
                above = parent_of(watched_path);
            }
        }
    }

    /// Records that a persistent watch had no event up to `before`, and then fired at `zxid`.
    fn advance_persistent_watch<'a>(
        &mut self,
        client: &mut Client<'a>,
        key: (Kind, &'a str),
        before: Zxid,
        zxid: Zxid,
    ) {
        if let Some(watch) = client.watches.get_mut(&key) {
            let since = watch.since;
            watch.since = zxid.max(since);
            self.record_span(key, since, before);
        }
    }

    /// Closes the intervals of a client whose connection ended.
    fn detach(&mut self, client: &mut Client<'_>) {
        if !client.detached {
            for (key, watch) in &mut client.watches {
                self.record_span(*key, watch.since, client.highest_seen);
                watch.since = client.highest_seen.max(watch.since);
            }
        }
        (client.detached, client.highest_seen) = (true, Zxid::ZERO);
    }

    /// Handles a `setWatches` reply at `zxid`. The server sent an event for each watched node that
    /// had changed, so the remaining nodes are unchanged up to `zxid`.
    fn on_watches_set(&mut self, client: &mut Client<'_>, zxid: Zxid) {
        for (key, watch) in &mut client.watches {
            // Two kinds of watches prove nothing here. A watch on an absent node misses a creation
            // that is followed by a deletion, and persistent watches get no events for missed
            // changes.
            let server_checked = match key.0 {
                Kind::Data => watch.present,
                Kind::Child => true,
                Kind::Persistent | Kind::Recursive => false,
            };
            if server_checked {
                self.record_span(*key, watch.since, zxid);
            }
            watch.since = zxid;
        }
        (client.detached, client.highest_seen) = (false, zxid);
    }
}

/// The watch types that a removeWatches request of this `kind` removes.
fn removed_kinds(kind: WatcherType) -> &'static [Kind] {
    match kind {
        WatcherType::Children => &[Kind::Child],
        WatcherType::Data => &[Kind::Data],
        WatcherType::Any => &[Kind::Data, Kind::Child, Kind::Persistent, Kind::Recursive],
        WatcherType::Persistent => &[Kind::Persistent],
        WatcherType::PersistentRecursive => &[Kind::Recursive],
    }
}
