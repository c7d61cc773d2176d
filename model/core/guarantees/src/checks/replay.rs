//! Replays the committed log through the reference model, and compares each response with the state
//! at its zxid. Most checks share this replay.
//!
//! *Session order* means that a session's requests take effect in the order in which they were
//! sent. Transactions are matched to requests as follows:
//!
//! - A reply to an update identifies its transaction by the zxid in the reply's header.
//! - Any other client transaction belongs to a request of its session that got no reply. Session
//!   order limits the candidates to a range of the session's requests. The range starts after the
//!   last update that completed at an earlier zxid, and ends before the first request that
//!   completed at the same or a later zxid. The replay takes the first candidate that could have
//!   caused the transaction. That candidate was invoked earliest and leaves the most candidates for
//!   later transactions, so the choice never causes a legal history to be rejected.
//! - An error transaction belongs to a request that fails with that error in that state. A
//!   rejection for an expired or moved session may also belong to a request that received that
//!   error.
//! - Older releases log a `check` outside a multi. Its transaction has the request's xid, and needs
//!   no call, because it changes nothing.
//!
//! Replaying a given order avoids the search of Wing and Gong ("Testing and verifying concurrent
//! objects", JPDC 1993). An accepted log proves linearizability (Herlihy and Wing, TOPLAS 1990).
//! Session order is ZooKeeper's FIFO client order (Hunt et al., ATC'10) with its
//! `SessionMovedException`.
//!
//! The replay stops at the first transaction that contradicts the model, because later states could
//! not be compared. The exception is a contradiction before the time `since` at which checking
//! starts: the replay then applies the transaction as logged and continues.

pub(crate) mod addresses;
pub(crate) mod api;
pub(crate) mod call;
pub(crate) mod contenders;
pub(crate) mod effects;
pub mod history;
mod index;
pub mod node_lifetimes;
pub(crate) mod permissions;
pub(crate) mod prefetch;
mod providers;
pub mod starting_nodes;
mod system_nodes;
mod writes;

use crate::committed_log::{CommittedLog, CommittedTxn, TxnKind, position_near};
use crate::reference::{
    AccessContext, Model, Settings, Stamp, Trigger, WatchList, grants, watch_of,
};
use contenders::{Contender, ContenderTracker};
use history::{Call, History};
use permissions::{Mismatch, could_return};
use starting_nodes::StartingNodes;
use zabsim_collections::{CompactSort, Lookup};
use zabsim_types::text::{contrast, differences};
use zabsim_types::{
    Acl, AddWatchMode, HistoryKind, Op, Perms, SessionChange, SessionId, Time, WatchKind, ZPath,
    Zxid, parent_of,
};

/// The origin of a transaction.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum TxnOrigin {
    /// The call with this index, matched by its reply or by session order.
    Call(u32),
    /// No call is needed, because the servers generated the transaction or rejected the session.
    Server,
    /// The transaction needs a call, but none matches.
    Missing(UnmatchedCause),
}

/// The most likely explanation of a transaction that matches no call.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum UnmatchedCause {
    /// The call with this index has the same effect, but its reply names another transaction. The
    /// request was apparently applied twice.
    Twice(u32),
    /// The call with this index has the same effect and no reply, but session order forbids the
    /// transaction's position in the log.
    OutOfOrder(u32),
    /// The call with this index has the same effect, but was never sent.
    Unsent(u32),
    /// No call of the session is similar.
    NoSimilarCall,
}

/// A transaction whose zxid appears in no reply to an update, with the unanswered requests that
/// could have caused it.
#[derive(Clone, PartialEq, Debug)]
pub(crate) struct Unanswered {
    /// The transaction's index in the log.
    pub position: u32,
    /// The session's index in the history.
    pub session_index: u32,
    /// The index in the session's calls of the first call that session order allows as the cause.
    pub range_start: u32,
    /// The calls that match by session order, xid and effect, in invocation order.
    pub candidates: Vec<u32>,
}

/// A trigger: a change that fires watches.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Fired {
    pub zxid: Zxid,
    pub kind: WatchKind,
    pub path: ZPath,
    /// Whether the change fires data watches. A delete fires both data and child watches with a
    /// single event.
    pub data: bool,
    /// Whether the change fires child watches.
    pub child: bool,
    /// The node's ACL, or `None` if anyone may read it. A watcher without read permission gets no
    /// event, but its watch is still consumed.
    pub guard: Option<Acl>,
}

/// The triggers at a watched path, in log order. Each is the zxid of the change, the kind of its
/// event and its index in `Replay::fired`.
#[derive(Clone, Debug, Default)]
pub(crate) struct PathTriggers {
    /// The triggers of data watches on the path.
    pub data: Vec<(Zxid, WatchKind, u32)>,
    /// The triggers of child watches on the path.
    pub child: Vec<(Zxid, WatchKind, u32)>,
    /// The triggers in the path's whole subtree. Filled only if it has a recursive watch.
    pub within: Vec<(Zxid, WatchKind, u32)>,
    /// The node's `mzxid` and `pzxid` before the log, or `None` if it did not exist then.
    pub initial_zxids: Option<(Zxid, Zxid)>,
    /// Each ACL that the node has had, with the zxid that set it. The initial one has zxid zero.
    pub acls: Vec<(Zxid, Acl)>,
}

impl PathTriggers {
    /// The triggers of the one-shot watches in `list`.
    pub fn of(&self, list: WatchList) -> &[(Zxid, WatchKind, u32)] {
        match list {
            WatchList::Data => &self.data,
            WatchList::Child => &self.child,
        }
    }
}

/// The one-shot watch that a read requests.
#[derive(Clone, Copy, Debug)]
pub(crate) struct WatchRequest {
    /// Whether the request is for a data watch or a child watch.
    pub list: WatchList,
    /// The path's index in [`Replay::triggers`].
    pub path_index: u32,
    /// Whether the watch is set even if the node does not exist.
    pub applies_if_absent: bool,
}

/// The result of the replay.
#[derive(Debug)]
pub struct Replay<'a> {
    /// The committed log that was replayed.
    pub witness: &'a CommittedLog,
    /// The origin of each transaction.
    pub(crate) origins: Vec<TxnOrigin>,
    /// For each call, its transaction's index in the log, if it has one.
    pub txn_of: Vec<Option<u32>>,
    /// The client transactions whose zxid appears in no reply to an update, in log order.
    pub(crate) unanswered: Vec<Unanswered>,
    /// The write at which the replay stopped, or `None` if it completed.
    pub wrong_write: Option<Mismatch>,
    /// The reads whose response differs from the state at their zxid, in zxid order.
    pub wrong_reads: Vec<Mismatch>,
    /// The number of writes compared with the model.
    pub writes: u64,
    /// The number of reads compared with the model.
    pub reads: u64,
    /// The triggers at watched paths, in log order. Includes the triggers of all paths if any watch
    /// is recursive.
    pub(crate) fired: Vec<Fired>,
    /// The index in `triggers` of each path with a recursive watch. If this map is not empty,
    /// `fired` includes the triggers of all paths.
    subtrees: Lookup<&'a str, u32>,
    /// For each call, the one-shot watch that it requests, if any.
    pub(crate) watch_requests: Vec<Option<WatchRequest>>,
    /// The index in `triggers` of each watched path.
    watched: Lookup<&'a str, u32>,
    /// Each watched path with its triggers.
    pub(crate) triggers: Vec<(&'a str, PathTriggers)>,
    /// The ephemeral children of the paths that recipe steps name, such as locks, in creation
    /// order.
    pub(crate) contenders: Vec<Contender>,
    /// The nodes that existed before the log's first transaction.
    pub starting: StartingNodes,
    /// The model's tree and sessions when the replay ended.
    pub tree: Model,
}

impl<'a> Replay<'a> {
    /// The call that caused the transaction `zxid`, if known.
    pub fn author<'h>(&self, history: &'h History<'a>, zxid: Zxid) -> Option<&'h Call<'a>> {
        match self.origins.get(self.witness.position(zxid)?)? {
            TxnOrigin::Call(at) => history.calls.get(*at as usize),
            TxnOrigin::Server | TxnOrigin::Missing(_) => None,
        }
    }

    /// Returns an empty database in which `sessions` are already open.
    pub fn tree_with(settings: &Settings, sessions: &[SessionId]) -> Model {
        let mut tree = Model::with(settings.clone());
        for session in sessions {
            tree.create_session(Stamp {
                session: *session,
                zxid: Zxid::ZERO,
                time_ms: 0,
            });
        }
        tree
    }

    /// Replays `witness` starting from `tree`. Contradictions before `since` do not stop the
    /// replay.
    pub fn new(
        history: &History<'a>,
        witness: &'a CommittedLog,
        tree: Model,
        since: Time,
    ) -> Replay<'a> {
        let mut replay = Replay {
            witness,
            origins: vec![TxnOrigin::Server; witness.txns.len()],
            txn_of: vec![None; history.calls.len()],
            unanswered: Vec::new(),
            wrong_write: None,
            wrong_reads: Vec::new(),
            writes: 0,
            reads: 0,
            fired: Vec::new(),
            subtrees: Lookup::default(),
            watch_requests: vec![None; history.calls.len()],
            watched: Lookup::default(),
            triggers: Vec::new(),
            contenders: Vec::new(),
            starting: StartingNodes::of(&tree),
            tree,
        };
        let calls = history.calls.iter().enumerate();
        let watching: Vec<(usize, &Call<'a>)> = calls.filter(|(_, call)| call.watches()).collect();
        let batch = watching.chunks(prefetch::BATCH_SIZE);
        let prefetched =
            batch.inspect(|batch| prefetch::requests(batch.iter().map(|(_, call)| *call)));
        for (at, call) in prefetched.flatten().copied() {
            if let Some((list, path)) = watch_of(call.op(), true) {
                replay.watch_requests[at] = Some(WatchRequest {
                    list,
                    path_index: replay.watch(path),
                    applies_if_absent: watch_of(call.op(), false).is_some(),
                });
                continue;
            }
            if let Op::AddWatch { path, mode } = call.op() {
                let path_index = replay.watch(path);
                if *mode == AddWatchMode::PersistentRecursive {
                    replay.subtrees.insert(path, path_index);
                }
            }
        }
        for (_, event) in history.notifications() {
            if let HistoryKind::Session {
                change: SessionChange::WatchesNamed(watches),
            } = &event.kind
            {
                for path in watches.paths() {
                    replay.watch(path);
                }
                for path in &watches.recursive {
                    let path_index = replay.watch(path);
                    replay.subtrees.insert(path, path_index);
                }
            }
        }
        replay.match_txns_by_reply(history);
        replay.run(history, since);
        replay
    }

    /// Registers a watched path and returns its index in `triggers`.
    fn watch(&mut self, path: &'a str) -> u32 {
        let next = self.triggers.len() as u32;
        let path_index = *self.watched.entry(path).or_insert(next);
        if path_index == next {
            let node = self.tree.node(path).ok();
            let triggers = PathTriggers {
                initial_zxids: node.map(|node| (node.mzxid, node.pzxid)),
                acls: Vec::from_iter(node.map(|node| (Zxid::ZERO, node.acl.clone()))),
                ..PathTriggers::default()
            };
            self.triggers.push((path, triggers));
        }
        path_index
    }

    /// The index of a path in `triggers`, or `None` if no client watches it.
    pub fn path_index(&self, path: &str) -> Option<u32> {
        self.watched.get(path).copied()
    }

    /// The path at an index in `triggers`.
    pub fn path(&self, path_index: u32) -> &'a str {
        self.triggers[path_index as usize].0
    }

    /// Matches each answered update to the transaction whose zxid is in its reply.
    fn match_txns_by_reply(&mut self, history: &History<'a>) {
        let mut search_hint = 0;
        for at in &history.answered {
            let call = &history.calls[*at as usize];
            if !call.is_update() {
                continue;
            }
            if let Some(position) = position_near(self.witness, search_hint, call.zxid) {
                search_hint = position;
                // If two replies name one transaction, keep the first match. `linearizable-writes`
                // reports the second reply.
                if self.origins[position] == TxnOrigin::Server {
                    self.origins[position] = TxnOrigin::Call(*at);
                }
                self.txn_of[*at as usize] = Some(position as u32);
            }
        }
    }

    /// Applies each transaction to the model, and checks each read against the state at its zxid.
    /// Stops at the first contradicting write at or after `since`.
    fn run(&mut self, history: &History<'a>, since: Time) {
        let mut model = std::mem::take(&mut self.tree);
        if since > Time::ZERO {
            model.keep_journal();
        }
        let mut reads: Vec<(Zxid, u32)> = history
            .answered
            .iter()
            .map(|at| (history.calls[*at as usize].zxid, *at))
            .filter(|(_, at)| history.calls[*at as usize].is_read())
            .collect();
        // The reads are already nearly sorted.
        reads.compact_sort();
        let call = |(_, at): &(Zxid, u32)| &history.calls[*at as usize];
        let batch = reads.chunks(prefetch::BATCH_SIZE);
        let prefetched = batch.inspect(|batch| prefetch::calls(batch.iter().map(call)));
        let mut reads = prefetched.flatten().copied().peekable();
        let witness = self.witness;
        let mut cursors = vec![Cursor::default(); history.sessions.len()];
        let mut tracker = ContenderTracker::new(history, &self.starting);
        for (position, txn) in witness.txns.iter().enumerate() {
            if position.is_multiple_of(prefetch::BATCH_SIZE) {
                self.prefetch_writes(history, position);
            }
            while let Some((_, at)) = reads.next_if(|(zxid, _)| *zxid < txn.zxid) {
                self.check_read(history, &model, at);
            }
            let before = model.mark();
            if let Err(wrong) = self.replay_txn(history, &mut model, position, &mut cursors) {
                let call = wrong.call.map(|at| &history.calls[at as usize]);
                let at =
                    call.map_or_else(|| history.seen(txn.zxid), |call| history.time(call.done));
                if at >= since {
                    self.wrong_write = Some(wrong);
                    break;
                }
                model.roll_back_to(before);
                writes::force_apply(&mut model, txn, history, call);
            }
            model.clear_journal();
            self.record_triggers(&model, txn);
            tracker.record_txn(&model, txn);
        }
        model.stop_journal();
        self.contenders = tracker.all;
        if self.wrong_write.is_none() {
            for (_, at) in reads {
                self.check_read(history, &model, at);
            }
        }
        self.tree = model;
    }

    /// Prefetches the next batch of writes into the CPU cache.
    fn prefetch_writes(&self, history: &History<'a>, position: usize) {
        let end = self.origins.len().min(position + prefetch::BATCH_SIZE);
        let calls = self.origins[position..end].iter();
        prefetch::calls(calls.filter_map(|origin| match origin {
            TxnOrigin::Call(at) => Some(&history.calls[*at as usize]),
            _ => None,
        }));
        let txns = self.witness.txns[position..end].iter();
        prefetch::txns(txns.map(|txn| &txn.what));
    }

    /// Compares the response to the read with call index `at` with `model`, and records a
    /// difference in `wrong_reads`.
    fn check_read(&mut self, history: &History<'a>, model: &Model, at: u32) {
        let call = &history.calls[at as usize];
        let Some(observed) = call.observed() else {
            return;
        };
        self.reads += 1;
        if !could_return(model, history, call, observed) {
            let rights = AccessContext {
                ids: history.identities(call).0,
                as_of: None,
            };
            let model_result = model.read_as(call.op(), call.session, rights);
            let kinds = permissions::result_kinds(&model_result, observed);
            let facts = Box::new(permissions::differing_facts(&model_result, observed));
            let (observed, expected) = contrast(&differences(observed, &model_result));
            self.wrong_reads.push(Mismatch {
                call: Some(at),
                zxid: call.zxid,
                expected,
                observed,
                kinds,
                facts,
            });
        }
    }

    /// Records the triggers of `txn`, which `model` has just applied, in `fired` and `triggers`.
    fn record_triggers(&mut self, model: &Model, txn: &CommittedTxn) {
        if let TxnKind::SetAcl { path, .. } = &txn.what
            && let (Some(watched), Ok(node)) = (self.watched.get(&**path), model.node(path))
        {
            let (_, triggers) = &mut self.triggers[*watched as usize];
            triggers.acls.push((txn.zxid, node.acl.clone()));
        }
        let first = self.fired.len();
        for Trigger {
            list,
            kind,
            path,
            acl,
        } in model.triggers()
        {
            let watched = self.watched.get(&**path);
            if watched.is_none() && self.subtrees.is_empty() {
                continue;
            }
            // Merge a delete's child trigger with its data trigger, because a client receives a
            // single event for both.
            let same = |fired: &Fired| {
                fired.kind == WatchKind::NodeDeleted && !fired.child && fired.path == *path
            };
            let data_trigger = match (list, kind) {
                (WatchList::Child, WatchKind::NodeDeleted) => {
                    self.fired[first..].iter().rposition(same)
                }
                _ => None,
            };
            let fired_index = data_trigger.map_or(self.fired.len(), |offset| first + offset);
            if data_trigger.is_none() {
                self.fired.push(Fired {
                    zxid: txn.zxid,
                    kind: *kind,
                    path: path.clone(),
                    data: false,
                    child: false,
                    guard: (!grants(acl, Perms::READ, &[], model.access)).then(|| acl.clone()),
                });
            }
            let trigger = (txn.zxid, *kind, fired_index as u32);
            match list {
                WatchList::Data => self.fired[fired_index].data = true,
                WatchList::Child => self.fired[fired_index].child = true,
            }
            if *list == WatchList::Data && !self.subtrees.is_empty() {
                let ancestors = std::iter::successors(Some(&**path), |path| parent_of(path));
                for subtree in ancestors.filter_map(|path| self.subtrees.get(path)) {
                    self.triggers[*subtree as usize].1.within.push(trigger);
                }
            }
            if let Some(watched) = watched {
                let (_, triggers) = &mut self.triggers[*watched as usize];
                if *kind == WatchKind::NodeCreated {
                    triggers.acls.push((txn.zxid, acl.clone()));
                }
                match list {
                    WatchList::Data => triggers.data.push(trigger),
                    WatchList::Child => triggers.child.push(trigger),
                }
            }
        }
    }
}

/// The replay's position in a session's calls.
#[derive(Clone, Copy, Default)]
struct Cursor {
    /// The index in the session's calls just after the last update that completed at a zxid below
    /// the current transaction's.
    range_start: usize,
    /// The index in the session's calls just after the last unanswered call that was matched to a
    /// transaction.
    matched_end: usize,
}
