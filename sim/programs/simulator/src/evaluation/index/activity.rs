//! Indexes the sessions, calls and nodes of a run's programs.

use super::{Host, Index};
use std::collections::BTreeMap;
use zabsim_model::{CommittedLog, CommittedTxn, InitialTree, TxnKind};
use zabsim_types::{
    CallId, HistoryEvent, HistoryKind, Op, SessionChange, SessionId, Time, Xid, Zxid,
};

/// The fault-free time that a program gets to restore a node or a watch, in microseconds.
const RESTORE_US: u64 = 15_000_000;

/// The number of digits that ZooKeeper appends to the name of a sequential node.
const SEQUENCE_DIGITS: usize = 10;

/// A program's session.
#[derive(Default)]
pub(crate) struct Session {
    /// An index into [`Activity::hosts`].
    pub(crate) host: usize,
    /// The number of times that the host's program had started when it opened the session.
    pub(crate) incarnation: usize,
    /// The session timeout that the server granted.
    pub(crate) timeout_us: u64,
    /// The times at which the session lost its connection.
    pub(crate) disconnects: Vec<Time>,
    /// Whether the program asked to close the session.
    pub(crate) is_closed: bool,
}

/// A program's request.
pub(crate) struct Call<'a> {
    pub(crate) session: SessionId,
    /// The time of the invocation.
    pub(crate) at: Time,
    pub(crate) request: &'a Op,
    /// The event that ended the call, or `None` if it was still in flight at the end.
    pub(crate) end: Option<&'a HistoryEvent>,
    /// The call's transaction, or `None` if it has none in the committed log.
    pub(crate) txn: Option<&'a CommittedTxn>,
}

impl<'a> Call<'a> {
    /// The parts of a multi, or else the request itself.
    pub(crate) fn ops(&self) -> &'a [Op] {
        match self.request {
            Op::Multi { ops } | Op::MultiRead { ops } => ops,
            op => std::slice::from_ref(op),
        }
    }

    /// Iterates over the committed effects of the operations in [`ops`](Self::ops), each with the
    /// zxid of the call's transaction.
    pub(crate) fn effects(&self) -> impl Iterator<Item = (Zxid, &'a TxnKind)> + use<'a> {
        let txn = self.txn.into_iter();
        txn.flat_map(|txn| txn.parts().iter().map(|part| (txn.zxid, part)))
    }
}

/// The lifetime of a znode.
pub(crate) struct Node<'a> {
    pub(crate) path: &'a str,
    /// The zxid of the transaction that created the node.
    pub(crate) created: Zxid,
    /// The session of an ephemeral node, or `None` for other nodes.
    pub(crate) owner: Option<SessionId>,
    /// The transaction that deleted the node or closed its session, if any.
    pub(crate) removal: Option<&'a CommittedTxn>,
}

impl Node<'_> {
    /// Whether the node had not been removed as of `zxid`.
    pub(crate) fn outlives(&self, zxid: Zxid) -> bool {
        self.removal.is_none_or(|removal| removal.zxid > zxid)
    }

    /// Whether the node's own session deleted it with a request.
    pub(crate) fn is_released(&self) -> bool {
        self.removal
            .is_some_and(|txn| txn.what.is_of_client() && Some(txn.session) == self.owner)
    }
}

/// The programs' use of ZooKeeper during one run.
#[derive(Default)]
pub(crate) struct Activity<'a> {
    pub(crate) history: &'a [HistoryEvent],
    pub(crate) hosts: &'a [Host],
    pub(crate) sessions: BTreeMap<SessionId, Session>,
    /// The calls in the order of their invocation.
    pub(crate) calls: Vec<Call<'a>>,
    /// The index of each call in `calls`.
    call_indexes: BTreeMap<CallId, usize>,
    /// For each path, the nodes that have existed there, in order of creation.
    nodes: BTreeMap<&'a str, Vec<Node<'a>>>,
    /// The time at which all faults ended, or `None` if the run stopped earlier.
    healed: Option<Time>,
    /// The time at which the programs were stopped.
    pub(crate) end: Time,
}

impl<'a> Activity<'a> {
    /// Indexes the programs' part of `history`. `tree` precedes `log`.
    pub(crate) fn new(
        index: &'a Index,
        history: &'a [HistoryEvent],
        tree: Option<&'a InitialTree>,
        log: &'a CommittedLog,
    ) -> Self {
        let mut activity = Activity {
            history,
            hosts: &index.hosts,
            healed: index.healed,
            end: index.end,
            ..Activity::default()
        };
        activity.read_history(log, index);
        if let Some(tree) = tree {
            activity.read_tree(tree);
        }
        activity.read_log(log);
        activity
    }

    /// Records the sessions and calls, and matches each call with its transaction in `log`.
    fn read_history(&mut self, log: &'a CommittedLog, index: &Index) {
        let mut txns = BTreeMap::<(SessionId, Xid), _>::new();
        txns.extend(log.txns.iter().map(|txn| ((txn.session, txn.cxid), txn)));
        for event in self.history {
            let has_session = event.session != SessionId::NONE;
            let Some(&host) = index.clients.get(&event.process).filter(|_| has_session) else {
                continue;
            };
            let starts = &self.hosts[host].starts;
            let session = self
                .sessions
                .entry(event.session)
                .or_insert_with(|| Session {
                    host,
                    incarnation: starts.partition_point(|start| *start <= event.time),
                    ..Session::default()
                });
            match &event.kind {
                HistoryKind::Session { change } => match change {
                    SessionChange::Connected { timeout_ms, .. } => {
                        session.timeout_us = u64::from(*timeout_ms) * 1_000;
                    }
                    SessionChange::Disconnected => session.disconnects.push(event.time),
                    _ => {}
                },
                HistoryKind::Invoke { id, request } => {
                    session.is_closed |= *request == Op::CloseSession;
                    self.call_indexes.insert(*id, self.calls.len());
                    self.calls.push(Call {
                        session: event.session,
                        at: event.time,
                        request,
                        end: None,
                        txn: None,
                    });
                }
                HistoryKind::Ok { id, xid, .. }
                | HistoryKind::Fail { id, xid, .. }
                | HistoryKind::Info {
                    id, xid: Some(xid), ..
                } => {
                    if let Some(&index) = self.call_indexes.get(id) {
                        let call = &mut self.calls[index];
                        call.end = Some(event);
                        call.txn = txns.get(&(call.session, *xid)).copied();
                    }
                }
                _ => {}
            }
        }
    }

    /// Records the nodes of the starting tree that a call names. Omits ephemeral nodes, because
    /// their sessions are unknown, and may be earlier sessions of the same program.
    fn read_tree(&mut self, tree: &'a InitialTree) {
        let ops = self.calls.iter().flat_map(Call::ops);
        let named = ops.filter_map(|op| tree.node(op.path()?));
        for initial in named.filter(|node| node.owner == SessionId::NONE) {
            let node = Node {
                path: &initial.path,
                created: initial.czxid,
                owner: None,
                removal: None,
            };
            self.nodes.insert(node.path, vec![node]);
        }
    }

    /// Records the creation and removal of each node.
    fn read_log(&mut self, log: &'a CommittedLog) {
        let mut closes = BTreeMap::new();
        for txn in &log.txns {
            for part in txn.parts() {
                match part {
                    TxnKind::Create {
                        path, ephemeral, ..
                    } => {
                        self.nodes.entry(path).or_default().push(Node {
                            path,
                            created: txn.zxid,
                            owner: ephemeral.then_some(txn.session),
                            removal: None,
                        });
                    }
                    TxnKind::Delete { path } => {
                        let nodes = self.nodes.get_mut(&**path);
                        if let Some(node) = nodes.and_then(|nodes| nodes.last_mut()) {
                            node.removal = Some(txn);
                        }
                    }
                    TxnKind::CloseSession => {
                        closes.entry(txn.session).or_insert(txn);
                    }
                    _ => {}
                }
            }
        }
        for node in self.nodes.values_mut().flatten() {
            node.removal = node.removal.or_else(|| closes.get(&node.owner?).copied());
        }
    }

    pub(crate) fn call(&self, id: CallId) -> Option<&Call<'a>> {
        Some(&self.calls[*self.call_indexes.get(&id)?])
    }

    pub(crate) fn nodes(&self) -> impl Iterator<Item = &Node<'a>> + Clone {
        self.nodes.values().flatten()
    }

    /// Returns the most recent node at `path`, even if it was removed.
    pub(crate) fn latest_node(&self, path: &str) -> Option<&Node<'a>> {
        self.nodes.get(path)?.last()
    }

    /// Returns the last node at `path` that was created before `zxid`.
    pub(crate) fn node_before(&self, path: &str, zxid: Zxid) -> Option<&Node<'a>> {
        let nodes = self.nodes.get(path)?;
        nodes[..nodes.partition_point(|node| node.created < zxid)].last()
    }

    /// Whether `path` names a node that exists at the end, and has no sequence number. A correct
    /// lock or barrier stops watching any other node.
    pub(crate) fn is_lasting(&self, path: &str) -> bool {
        let digits = path.bytes().rev().take_while(u8::is_ascii_digit).count();
        let exists = (self.latest_node(path)).is_some_and(|node| node.removal.is_none());
        path == "/" || exists && digits < SEQUENCE_DIGITS
    }

    /// Whether the session was opened since its program last started.
    pub(crate) fn is_of_last_incarnation(&self, session: &Session) -> bool {
        session.incarnation == self.hosts[session.host].starts.len()
    }

    /// Whether the host's program ran without faults for long enough to restore a node or watch
    /// that it lost at the time `loss`.
    pub(crate) fn had_time_to_restore(&self, host: usize, loss: Time) -> bool {
        let host = &self.hosts[host];
        let (Some(healed), Some(&start)) = (self.healed, host.starts.last()) else {
            return false;
        };
        host.is_running && loss.max(healed).max(start).plus(RESTORE_US) <= self.end
    }
}

/// Replaces each path component that contains a digit with `*`. Such a component is usually a
/// sequence number, a UUID, an address or the name of a program's copy, and so varies between runs.
pub(crate) fn path_shape(path: &str) -> String {
    let components =
        path.split('/')
            .map(|name| match name.contains(|c: char| c.is_ascii_digit()) {
                true => "*",
                false => name,
            });
    components.collect::<Vec<_>>().join("/")
}
