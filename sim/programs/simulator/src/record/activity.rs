//! An index of the hosts, sessions, calls and nodes of a finished run. All detectors share the
//! index. A *detector* looks for one kind of ZooKeeper misuse in the programs' requests, and
//! reports it as a *hint*.

use std::collections::BTreeMap;
use zabsim_engine::internal::environment::external::{ExternalInput, ProgramEvent};
use zabsim_engine::internal::environment::host_event::HostEvent;
use zabsim_engine::internal::spec::{Hint, HintLevel};
use zabsim_model::{CommittedLog, CommittedTxn, InitialTree, TxnKind};
use zabsim_types::recording::ProgramLane;
use zabsim_types::{
    CallId, HistoryEvent, HistoryKind, Op, SessionChange, SessionId, Time, Xid, Zxid,
};

/// The fault-free time that a program gets to restore a node or a watch, in microseconds.
const RESTORE_US: u64 = 15_000_000;

/// The number of digits that ZooKeeper appends to the name of a sequential node.
pub(crate) const SEQUENCE_DIGITS: usize = 10;

/// The result of one detector.
#[derive(Default)]
pub(crate) struct Findings<'a> {
    /// The number of items that the detector examined. [`Hint::unit`] describes what an item is.
    pub(crate) examined: u64,
    pub(crate) misuses: Vec<Misuse<'a>>,
}

/// One occurrence of the misuse that a detector looks for.
pub(crate) struct Misuse<'a> {
    /// An index into [`Activity::hosts`].
    pub(crate) host: usize,
    pub(crate) at: Time,
    /// The path of the affected node.
    pub(crate) path: &'a str,
    /// A description without its subject. The report prepends the host's name.
    pub(crate) message: String,
}

/// One copy of a program, which runs on its own simulated machine.
#[derive(Default)]
pub(crate) struct Host {
    /// The name of the copy, such as `db-1`.
    pub(crate) name: String,
    /// The name of the program, such as `db`.
    pub(crate) program: String,
    /// The severities that the scenario sets for hints.
    levels: Vec<(Hint, HintLevel)>,
    /// The times at which the copy started or restarted.
    starts: Vec<Time>,
    /// Whether the program was running at the end of the run.
    is_running: bool,
    /// The numbers of threads and descriptors at each time that they were recorded.
    pub(crate) resources: Vec<(Time, u32, u32)>,
}

impl Host {
    /// Returns the severity of `hint` for this host.
    pub(crate) fn level(&self, hint: Hint) -> HintLevel {
        hint.level(&self.levels)
    }
}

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
        txn.flat_map(|txn| parts(txn).iter().map(|part| (txn.zxid, part)))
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
    pub(crate) hosts: Vec<Host>,
    pub(crate) sessions: BTreeMap<SessionId, Session>,
    /// The calls in the order of their invocation.
    pub(crate) calls: Vec<Call<'a>>,
    /// The index of each call in `calls`.
    call_indexes: BTreeMap<CallId, usize>,
    /// For each path, the nodes that have existed there, in order of creation.
    nodes: BTreeMap<&'a str, Vec<Node<'a>>>,
    /// The time at which all faults ended, or `None` if the run stopped earlier.
    healed: Option<Time>,
    /// Whether the run is compared with a fault-free run, which finds lost nodes and watches.
    pub(crate) infers: bool,
    /// The time at which the programs were stopped.
    pub(crate) end: Time,
}

impl<'a> Activity<'a> {
    /// Indexes a run up to the time `end`. `lanes` lists the copies of the programs, each with its clients.
    pub(crate) fn new(
        history: &'a [HistoryEvent],
        (tree, log): (Option<&'a InitialTree>, &'a CommittedLog),
        (inputs, end): (&[(Time, ExternalInput)], Time),
        lanes: &[ProgramLane],
    ) -> Self {
        let host = |lane: &ProgramLane| Host {
            name: lane.name.clone(),
            program: lane.name.clone(),
            ..Host::default()
        };
        let mut activity = Activity {
            history,
            hosts: lanes.iter().map(host).collect(),
            end,
            ..Activity::default()
        };
        activity.read_inputs(inputs);
        activity.read_history(log, lanes);
        if let Some(tree) = tree {
            activity.read_tree(tree);
        }
        activity.read_log(log);
        activity
    }

    /// Records the end of the faults, and each host's declaration, starts and exits.
    fn read_inputs(&mut self, inputs: &[(Time, ExternalInput)]) {
        for (at, input) in inputs {
            if matches!(input, ExternalInput::Heal) {
                self.healed = Some(*at);
            }
            let ExternalInput::Program(id, event) = input else {
                continue;
            };
            let host = &mut self.hosts[id.0 as usize - 1];
            match event {
                ProgramEvent::Host(HostEvent::Declared { program, .. }) => {
                    host.program.clone_from(program)
                }
                ProgramEvent::Host(HostEvent::Infers) => self.infers = true,
                ProgramEvent::Host(HostEvent::HintLevels(levels)) => host.levels.clone_from(levels),
                &ProgramEvent::Host(HostEvent::Resources {
                    threads,
                    descriptors,
                }) => {
                    host.resources.push((*at, threads, descriptors));
                }
                ProgramEvent::Starts(_) => {
                    host.starts.push(*at);
                    host.is_running = true;
                }
                ProgramEvent::Stops(_) | ProgramEvent::Ends(_) => host.is_running = false,
                _ => {}
            }
        }
    }

    /// Records the sessions and calls, and matches each call with its transaction in `log`.
    fn read_history(&mut self, log: &'a CommittedLog, lanes: &[ProgramLane]) {
        let mut hosts = BTreeMap::new();
        for (host, lane) in lanes.iter().enumerate() {
            hosts.extend(lane.clients.iter().map(|client| (*client, host)));
        }
        let mut txns = BTreeMap::<(SessionId, Xid), _>::new();
        txns.extend(log.txns.iter().map(|txn| ((txn.session, txn.cxid), txn)));
        for event in self.history {
            let has_session = event.session != SessionId::NONE;
            let Some(&host) = hosts.get(&event.process).filter(|_| has_session) else {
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
            for part in parts(txn) {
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

/// The parts of a multi, or else the transaction itself.
fn parts(txn: &CommittedTxn) -> &[TxnKind] {
    match &txn.what {
        TxnKind::Multi { parts } => parts,
        what => std::slice::from_ref(what),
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
