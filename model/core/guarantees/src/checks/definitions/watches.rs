//! The brute-force definition of the watch guarantees, used as a test oracle for the `watches`
//! check. For each event that a client receives, the definition scans all transactions.
//!
//! A *trigger* is a change that fires watches. An event is *due* if a watch has been triggered and
//! the client has not received the event yet. A *catch-up event* is an event that a server sends
//! when a client re-registers a watch and has missed a change while disconnected.

use super::Input;
use super::responses::parent_or_root;
use crate::committed_log::TxnKind;
use crate::reference::{grants, watch_of};
use std::collections::{BTreeMap, BTreeSet};
use zabsim_types::{
    AddWatchMode, ErrorCode, HistoryKind, Op, Perms, ProcessId, Reply, SessionChange, SessionId,
    WatchEvent, WatchKind, WatcherType, ZPath, Zxid,
};

/// A trigger: a change that fires data watches, child watches or both. A delete fires both with a
/// single event.
#[derive(Clone, Debug)]
struct Fired {
    zxid: Zxid,
    kind: WatchKind,
    path: ZPath,
    /// Whether the change fires data watches.
    data: bool,
    /// Whether the change fires child watches.
    child: bool,
}

/// All triggers in the log.
fn all_fired(input: &Input<'_>) -> Vec<Fired> {
    let mut owned: Vec<(SessionId, ZPath)> = Vec::new();
    let mut fired = Vec::new();
    for (txn, part) in input.parts() {
        let mut fire = |kind, path: &str, data, child| {
            let path = path.into();
            let zxid = txn.zxid;
            fired.push(Fired {
                zxid,
                kind,
                path,
                data,
                child,
            });
        };
        let mut deleted_paths = Vec::new();
        match part {
            TxnKind::Create {
                path, ephemeral, ..
            } => {
                if *ephemeral {
                    owned.push((txn.session, path.clone()));
                }
                fire(WatchKind::NodeCreated, path, true, false);
                fire(
                    WatchKind::NodeChildrenChanged,
                    parent_or_root(path),
                    false,
                    true,
                );
            }
            TxnKind::SetData { path, .. } => fire(WatchKind::NodeDataChanged, path, true, false),
            TxnKind::Delete { path } => deleted_paths.push(path.clone()),
            TxnKind::CloseSession => {
                let session_nodes = owned.iter().filter(|(owner, _)| *owner == txn.session);
                deleted_paths.extend(session_nodes.map(|(_, path)| path.clone()));
            }
            _ => {}
        }
        for path in deleted_paths {
            fire(WatchKind::NodeDeleted, &path, true, true);
            fire(
                WatchKind::NodeChildrenChanged,
                parent_or_root(&path),
                false,
                true,
            );
            owned.retain(|(_, other)| *other != path);
        }
    }
    fired
}

/// The kind of a watch. `Data` and `Child` watches are one-shot.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Kind {
    Data,
    Child,
    Persistent,
    Recursive,
}

impl Kind {
    fn is_persistent(self) -> bool {
        matches!(self, Kind::Persistent | Kind::Recursive)
    }
}

/// A watch that a client has set.
#[derive(Clone, Debug)]
struct Watch {
    kind: Kind,
    path: ZPath,
    /// Only changes after this zxid trigger the watch.
    since: Zxid,
    /// Whether the node existed when the watch was set.
    present: bool,
    /// The triggers that the watch has reported, as indexes into the result of `all_fired`.
    reported: Vec<usize>,
}

impl Watch {
    fn is_triggered_by(&self, fired: &Fired) -> bool {
        let here = fired.path == self.path;
        match self.kind {
            Kind::Data => fired.data && here,
            Kind::Child => fired.child && here,
            Kind::Persistent => here,
            Kind::Recursive => {
                let below = if &*self.path == "/" {
                    "/".to_owned()
                } else {
                    format!("{}/", self.path)
                };
                fired.data && (here || fired.path.starts_with(&below))
            }
        }
    }

    /// Whether a removeWatches or checkWatches request matches this watch.
    fn matches_request(&self, path: &ZPath, kind: WatcherType) -> bool {
        self.path == *path
            && match kind {
                WatcherType::Any => true,
                WatcherType::Data => self.kind == Kind::Data,
                WatcherType::Children => self.kind == Kind::Child,
                WatcherType::Persistent => self.kind == Kind::Persistent,
                WatcherType::PersistentRecursive => self.kind == Kind::Recursive,
            }
    }

    /// The indexes of the triggers that the watch must still report. A one-shot watch reports only
    /// the first matching trigger, and a persistent watch reports all of them.
    fn due(&self, fired: &[Fired]) -> Vec<usize> {
        let after = fired.partition_point(|fired| fired.zxid <= self.since);
        let due = (after..fired.len())
            .filter(|at| self.is_triggered_by(&fired[*at]) && !self.reported.contains(at));
        let limit = if self.kind.is_persistent() {
            usize::MAX
        } else {
            1
        };
        due.take(limit).collect()
    }

    /// The catch-up event that is due if the watch is re-registered at zxid `now` by a client that
    /// last saw `seen`, or `None` if no event is due. The server derives the event from the tree at
    /// `now`.
    fn expected_catch_up(&self, fired: &[Fired], seen: Zxid, now: Zxid) -> Option<WatchKind> {
        let seen = seen.max(self.since);
        let of_node = |fired: &&Fired| fired.zxid <= now && fired.data && fired.path == self.path;
        let last = fired.iter().rfind(of_node);
        let is_deleted = last.is_some_and(|last| last.kind == WatchKind::NodeDeleted);
        let creation = fired
            .iter()
            .filter(of_node)
            .rfind(|fired| fired.kind == WatchKind::NodeCreated);
        let of_children = |fired: &&Fired| {
            fired.zxid <= now
                && fired.path == self.path
                && fired.kind == WatchKind::NodeChildrenChanged
        };
        let children = fired.iter().rfind(of_children);
        let is_unseen = |fired: Option<&Fired>| fired.is_some_and(|fired| fired.zxid > seen);
        match self.kind {
            Kind::Persistent | Kind::Recursive => None,
            Kind::Data if !self.present => {
                (last.is_some() && !is_deleted).then_some(WatchKind::NodeCreated)
            }
            _ if is_deleted => Some(WatchKind::NodeDeleted),
            Kind::Data => is_unseen(last).then_some(WatchKind::NodeDataChanged),
            Kind::Child => (is_unseen(children) || is_unseen(creation))
                .then_some(WatchKind::NodeChildrenChanged),
        }
    }
}

/// The watch state of one client.
#[derive(Default)]
struct Client {
    session: SessionId,
    /// Whether the client has disconnected and has not yet re-registered its watches.
    detached: bool,
    watches: Vec<Watch>,
    /// The catch-up events received on this connection, with the watches that they consumed.
    catch_up_events: Vec<(Watch, WatchKind)>,
    /// The paths whose deletion may be reported a second time.
    repeatable_deletes: BTreeSet<ZPath>,
}

/// Whether every ACL in the history lets anyone read. Servers withhold events about a node from
/// clients that may not read it.
fn all_acls_allow_reads(input: &Input<'_>) -> bool {
    fn restricts_reads(op: &Op) -> bool {
        match op {
            Op::SetAcl { acl, .. } | Op::Create { acl, .. } => {
                !grants(acl, Perms::READ, &[], Default::default())
            }
            Op::Multi { ops } => ops.iter().any(restricts_reads),
            _ => false,
        }
    }
    !input
        .history
        .calls
        .iter()
        .any(|call| restricts_reads(call.op()))
}

/// Whether every client received exactly the events that its watches required, each before any
/// response or event that shows a later state. Histories with restrictive ACLs always pass.
pub(super) fn watches(input: &Input<'_>) -> bool {
    if !all_acls_allow_reads(input) {
        return true;
    }
    let fired = all_fired(input);
    let mut clients: BTreeMap<ProcessId, Client> = BTreeMap::new();
    for event in input.history.events {
        let client = clients.entry(event.process).or_default();
        let is_valid = match &event.kind {
            HistoryKind::Ok { id, .. } | HistoryKind::Fail { id, .. } => {
                let call = input.history.call(*id).expect("the call was invoked");
                let response = call.observed();
                response.is_none_or(|response| {
                    client.check_response(&fired, call.op(), call.zxid, response)
                })
            }
            HistoryKind::Watch { zxid, event, .. } => match zxid {
                Some(zxid) => client.check_event(&fired, *zxid, event),
                None => client.catch_up(event),
            },
            HistoryKind::Session { change } => match change {
                SessionChange::Connected { .. } => {
                    let survive = input.options.watches_survive_reconnect;
                    client.on_connected(event.session, survive);
                    true
                }
                SessionChange::WatchesSet { relative, zxid, .. } => {
                    client.check_restored_watches(&fired, *relative, *zxid)
                }
                SessionChange::Disconnected => {
                    client.detach();
                    true
                }
                // Only external clients produce this event, and the generated histories have none.
                SessionChange::WatchesNamed(_) => true,
                _ => {
                    client.watches.clear();
                    client.catch_up_events.clear();
                    true
                }
            },
            _ => true,
        };
        if !is_valid {
            return false;
        }
    }
    !input.options.quiet_end
        || clients
            .values()
            .all(|client| client.detached || client.none_due(&fired, |_| true))
}

impl Client {
    /// Records that the client lost its connection. The server then forgets the client's watches.
    fn detach(&mut self) {
        self.detached = true;
        self.catch_up_events.clear();
        self.repeatable_deletes.clear();
    }

    /// Handles a new connection. The watches remain only if `survive` is set and the session is the
    /// same.
    fn on_connected(&mut self, session: SessionId, survive: bool) {
        self.detach();
        if session != self.session || !survive {
            self.watches.clear();
        }
        self.session = session;
    }

    /// Whether no watch is still waiting for an event whose zxid satisfies `predicate`.
    fn none_due(&self, fired: &[Fired], predicate: impl Fn(Zxid) -> bool) -> bool {
        let mut due = self.watches.iter().flat_map(|watch| watch.due(fired));
        due.all(|at| !predicate(fired[at].zxid))
    }

    /// Returns whether all events due up to a response's zxid arrived before the response. Also
    /// applies the request's changes to the client's watches.
    fn check_response(
        &mut self,
        fired: &[Fired],
        op: &Op,
        zxid: Zxid,
        response: Result<&Reply, ErrorCode>,
    ) -> bool {
        if self.detached && !self.watches.is_empty() {
            return false;
        }
        self.detached = false;
        if !self.none_due(fired, |due| due <= zxid) {
            return false;
        }
        // removeWatches and checkWatches succeed only if a matching watch exists.
        if let Op::RemoveWatches { path, kind } | Op::CheckWatches { path, kind } = op {
            let has_matching_watch =
                (self.watches.iter()).any(|watch| watch.matches_request(path, *kind));
            if response.is_ok() != has_matching_watch {
                return false;
            }
        }
        match (op, response) {
            (Op::AddWatch { path, mode }, Ok(_)) => {
                let kind = match mode {
                    AddWatchMode::Persistent => Kind::Persistent,
                    AddWatchMode::PersistentRecursive => Kind::Recursive,
                };
                self.add_watch(kind, path, zxid, true);
            }
            (Op::RemoveWatches { path, kind }, Ok(_)) => {
                self.watches
                    .retain(|watch| !watch.matches_request(path, *kind));
            }
            (op, response) => {
                self.add_watch_from_read(op, zxid, response.is_ok(), response.as_ref().err())
            }
        }
        true
    }

    /// Adds the one-shot watch that the read `op` set at `zxid`, if any. `present` is whether the
    /// read found its node.
    fn add_watch_from_read(
        &mut self,
        op: &Op,
        zxid: Zxid,
        present: bool,
        error: Option<&ErrorCode>,
    ) {
        if !present && error != Some(&ErrorCode::NoNode) {
            return;
        }
        if let Some((list, path)) = watch_of(op, present) {
            let kind = match list {
                crate::reference::WatchList::Data => Kind::Data,
                crate::reference::WatchList::Child => Kind::Child,
            };
            self.add_watch(kind, path, zxid, present);
        }
    }

    /// Adds a watch that was set at zxid `since`, unless the client already has one of this kind on
    /// `path`. `present` is whether the node existed then.
    fn add_watch(&mut self, kind: Kind, path: &ZPath, since: Zxid, present: bool) {
        let mut all = self.watches.iter();
        if all.any(|watch| watch.kind == kind && watch.path == *path) {
            return;
        }
        self.watches.push(Watch {
            kind,
            path: path.clone(),
            since,
            present,
            reported: Vec::new(),
        });
    }

    /// Consumes an event. Returns whether a watch was waiting for the event and no event of an
    /// earlier transaction is still due.
    fn check_event(&mut self, fired: &[Fired], zxid: Zxid, event: &WatchEvent) -> bool {
        if self.detached || !self.none_due(fired, |due| due < zxid) {
            return false;
        }
        let matches_event = |at: &usize| {
            let fired = &fired[*at];
            fired.zxid == zxid && fired.kind == event.kind && fired.path == event.path
        };
        let due = self.watches.iter().flat_map(|watch| watch.due(fired));
        let Some(trigger_index) = due.filter(matches_event).min() else {
            return false;
        };
        // One event satisfies all watches that wait for it.
        self.watches.retain_mut(|watch| {
            let waits = watch.due(fired).contains(&trigger_index);
            if waits {
                watch.reported.push(trigger_index);
            }
            !waits || watch.kind.is_persistent()
        });
        true
    }

    /// Records a catch-up event, and returns whether it could be valid. The event carries no zxid,
    /// so `check_restored_watches` later verifies it against the server's state.
    fn catch_up(&mut self, event: &WatchEvent) -> bool {
        let is_consumed = |watch: &Watch| {
            watch.path == event.path
                && match event.kind {
                    WatchKind::NodeChildrenChanged => watch.kind == Kind::Child,
                    WatchKind::NodeDeleted => !watch.kind.is_persistent(),
                    _ => watch.kind == Kind::Data,
                }
        };
        let (consumed, left): (Vec<Watch>, Vec<Watch>) = std::mem::take(&mut self.watches)
            .into_iter()
            .partition(is_consumed);
        self.watches = left;
        // A server may report a delete twice: for the data watch and for the child watch.
        if consumed.is_empty() {
            return event.kind == WatchKind::NodeDeleted
                && self.repeatable_deletes.remove(&event.path);
        }
        if event.kind == WatchKind::NodeDeleted && consumed.len() == 2 {
            self.repeatable_deletes.insert(event.path.clone());
        }
        let consumed = consumed.into_iter().map(|watch| (watch, event.kind));
        self.catch_up_events.extend(consumed);
        self.detached
    }

    /// Re-registers the watches at zxid `now` for a client that last saw `seen`. Returns whether
    /// the client received exactly the expected catch-up events.
    fn check_restored_watches(&mut self, fired: &[Fired], seen: Zxid, now: Zxid) -> bool {
        for (watch, kind) in std::mem::take(&mut self.catch_up_events) {
            if watch.expected_catch_up(fired, seen, now) != Some(kind) {
                return false;
            }
        }
        self.detached = false;
        self.repeatable_deletes.clear();
        for watch in &mut self.watches {
            // Events up to the client's last seen zxid must already have been delivered.
            let lost = watch.due(fired).iter().any(|at| fired[*at].zxid <= seen);
            if lost || watch.expected_catch_up(fired, seen, now).is_some() {
                return false;
            }
            watch.since = now;
            watch.reported.clear();
        }
        true
    }
}
