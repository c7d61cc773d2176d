//! Generates legal histories for the tests of the checks. A test corrupts such a history and
//! expects a check to detect the corruption.
//!
//! `TestEnsemble` has one reference model for the leader and one per replica. Each client connects
//! to a replica and has queues for requests and responses. The test decides when the leader
//! commits, when each replica applies and when each client receives.

pub(crate) mod initial_tree;
mod ops;
mod run;

use crate::Options;
use crate::reference::{
    AccessContext, InitialTree, Model, Settings, Stamp, WatchTable, digest, watch_of,
};
use crate::{CommittedLog, CommittedTxn, TxnKind};
pub(crate) use ops::*;
pub(crate) use run::{Run, report};
use std::collections::{BTreeMap, VecDeque};
use zabsim_types::*;

/// A log entry that replicas apply.
#[derive(Clone)]
enum Entry {
    CreateSession,
    CloseSession,
    /// The leader's attempt to remove this container or TTL node.
    Swept(ZPath),
    /// An update with its client's index, its call ID and its permissions.
    Request(Op, usize, CallId, Authorization),
}

/// The permissions with which the leader executed a request.
#[derive(Clone, Default)]
struct Authorization {
    ids: Vec<Id>,
    /// The earlier zxid whose ACLs the leader used, or `None` for the current ACLs.
    as_of: Option<Zxid>,
}

impl Authorization {
    fn rights(&self) -> AccessContext<'_> {
        AccessContext {
            ids: &self.ids,
            as_of: self.as_of,
        }
    }
}

#[derive(Clone)]
struct Replica {
    model: Model,
    watches: WatchTable,
    /// The number of log entries that the replica has applied.
    applied: usize,
}

/// A request that its replica has not responded to yet.
#[derive(Clone)]
struct Pending {
    call: CallId,
    op: Op,
    xid: Xid,
    /// Whether the leader has committed the update.
    proposed: bool,
    /// An update's result, or `None` until the replica has applied it.
    result: Option<OpResult>,
}

/// A client's state, including its queues on the replica and in the network.
#[derive(Clone)]
struct Client {
    session: SessionId,
    /// Whether the client knows that its session has ended.
    closed: bool,
    replica: usize,
    connected: bool,
    /// The number of the current connection, counting from 1.
    conn: u32,
    /// The xid of the last request on the current connection.
    xid: i32,
    /// The highest zxid in any reply or event. A replica with a lower zxid refuses the client.
    seen: Zxid,
    /// The zxid of the last reply, including a reply to `SetWatches`. The client re-registers its
    /// watches relative to this zxid.
    replied: Zxid,
    /// The requests that the replica has not responded to, oldest first.
    queue: VecDeque<Pending>,
    /// The replies and events that the client has not received yet, oldest first.
    inbox: VecDeque<HistoryKind>,
    /// The client's data watches, each with whether the node existed.
    data: BTreeMap<ZPath, bool>,
    /// The client's child watches.
    child: BTreeMap<ZPath, ()>,
    /// For each path, whether it has a persistent and a recursive watch.
    persistent: BTreeMap<ZPath, [bool; 2]>,
    /// The requests whose response the client has not received yet.
    in_flight: BTreeMap<CallId, Op>,
    /// The identities that the client has added.
    ids: Vec<Id>,
}

/// A simulated ensemble with its clients.
#[derive(Clone)]
pub(crate) struct TestEnsemble {
    leader: Model,
    /// The committed entries, for the replicas to apply.
    log: Vec<(Stamp, Entry)>,
    replicas: Vec<Replica>,
    clients: Vec<Client>,
    history: Vec<HistoryEvent>,
    /// The committed log in the form that the checks read.
    witness: CommittedLog,
    /// The last call ID assigned.
    calls: u64,
    /// The last session ID assigned.
    sessions: i64,
    now_ms: u64,
    /// The minimum epoch of the next transaction.
    epoch: u32,
    /// The earlier zxid whose ACLs the leader still uses, or `None` for the current ACLs.
    pub acls_as_of: Option<Zxid>,
}

impl TestEnsemble {
    /// Creates an ensemble and opens a session for each client. Clients are numbered from 1 and
    /// replicas from 0. Client `i` starts on replica `(i − 1) % replicas`.
    pub fn new(clients: usize, replicas: usize) -> TestEnsemble {
        TestEnsemble::with_model(Model::new(), 0, clients, replicas)
    }

    /// Like `new`, for one replica with these settings.
    pub fn with(settings: Settings, clients: usize) -> TestEnsemble {
        TestEnsemble::with_model(Model::with(settings), 0, clients, 1)
    }

    /// Like `new`, for one replica that starts from `tree`.
    pub fn starting_from(tree: &InitialTree, clients: usize) -> TestEnsemble {
        let model = Model::with_tree(Options::default().settings, tree);
        TestEnsemble::with_model(model, tree.zxid().epoch() + 1, clients, 1)
    }

    /// Like `new`, for servers that start from `model` and commit in `epoch`.
    fn with_model(model: Model, epoch: u32, clients: usize, replicas: usize) -> TestEnsemble {
        let replica = Replica {
            model: model.clone(),
            watches: WatchTable::default(),
            applied: 0,
        };
        let client = Client {
            session: SessionId::NONE,
            closed: true,
            replica: 0,
            connected: false,
            conn: 0,
            xid: 0,
            seen: Zxid::ZERO,
            replied: Zxid::ZERO,
            queue: VecDeque::new(),
            inbox: VecDeque::new(),
            data: BTreeMap::new(),
            child: BTreeMap::new(),
            persistent: BTreeMap::new(),
            in_flight: BTreeMap::new(),
            ids: Vec::new(),
        };
        let mut ensemble = TestEnsemble {
            leader: model,
            log: Vec::new(),
            replicas: vec![replica; replicas],
            clients: vec![client; clients],
            history: Vec::new(),
            witness: CommittedLog::default(),
            calls: 0,
            sessions: 0x100,
            now_ms: 0,
            epoch,
            acls_as_of: None,
        };
        for at in 0..clients {
            ensemble.open_session(at as u32 + 1, at % replicas);
        }
        ensemble
    }

    /// A run that exercises most kinds of operations.
    pub fn sample_run() -> Run {
        let mut ensemble = TestEnsemble::new(3, 2);
        ensemble.execute(1, create("/a"));
        ensemble.execute(1, watch("/a"));
        ensemble.execute(2, create("/a"));
        ensemble.execute(2, set("/a", "1"));
        ensemble.execute(1, get("/a"));
        ensemble.execute(2, multi([set("/a", "2"), create("/b")]));
        ensemble.execute(3, list("/"));
        ensemble.execute(3, sequential("/b/n-"));
        ensemble.execute(3, ephemeral("/b/e"));
        ensemble.execute(1, list("/b"));
        ensemble.execute(1, watch_children("/b"));
        ensemble.execute(1, delete("/b"));
        ensemble.execute(3, sync(SyncMode::Leader));
        ensemble.execute(3, exists("/none"));
        ensemble.invoke(3, set("/a", "lost"));
        ensemble.propose(3);
        ensemble.disconnect(3);
        ensemble.reconnect(3, 0);
        ensemble.execute(3, get("/a"));
        ensemble.execute(3, Op::CloseSession);
        ensemble.execute(1, list("/b"));
        ensemble.finish()
    }

    pub fn finish(self) -> Run {
        Run {
            history: self.history,
            witness: self.witness,
            options: Options {
                settings: self.leader.settings().clone(),
                ..Options::default()
            },
        }
    }

    /// Executes a request to completion and returns its reply's zxid.
    pub fn execute(&mut self, client: u32, op: Op) -> Zxid {
        let replica = self.client_mut(client).replica;
        self.catch_up(replica);
        let update = op.is_update();
        self.invoke(client, op);
        if update {
            self.propose(client);
            self.catch_up(replica);
        }
        self.deliver_all(client);
        self.client_mut(client).seen
    }

    /// Executes a read without letting the client's replica catch up.
    pub fn read_without_catch_up(&mut self, client: u32, op: Op) {
        self.invoke(client, op);
        self.deliver_all(client);
    }

    /// Sends a request. The replica serves a read as soon as the client's earlier requests
    /// complete. An update waits for `propose`.
    pub fn invoke(&mut self, client: u32, op: Op) -> CallId {
        self.calls += 1;
        let id = CallId(self.calls);
        let request = op.clone();
        self.record(client, HistoryKind::Invoke { id, request });
        let own = self.client_mut(client);
        assert!(own.connected, "client {client} is not connected");
        own.xid += 1;
        own.in_flight.insert(id, op.clone());
        let pending = Pending {
            call: id,
            op,
            xid: Xid(own.xid),
            proposed: false,
            result: None,
        };
        own.queue.push_back(pending);
        self.serve(client);
        id
    }

    /// Commits the client's first unproposed update at the leader. Returns whether there was one.
    pub fn propose(&mut self, client: u32) -> bool {
        let session = self.client_mut(client).session;
        let mut queue = self.client_mut(client).queue.iter_mut();
        let Some(pending) = queue.find(|pending| pending.op.is_update() && !pending.proposed)
        else {
            return false;
        };
        pending.proposed = true;
        let (op, call, xid) = (pending.op.clone(), pending.call, pending.xid);
        let stamp = self.next_stamp(session);
        let authorization = Authorization {
            ids: self.client_mut(client).ids.clone(),
            as_of: self.acls_as_of,
        };
        let result = self.leader.write_as(&op, stamp, authorization.rights());
        self.append_txn(stamp, xid, effect_of(&op, Some(&result)));
        let entry = Entry::Request(op, client as usize - 1, call, authorization);
        self.log.push((stamp, entry));
        true
    }

    /// Grants the client an identity without recording an `addAuth`.
    pub fn grant_identity(&mut self, client: u32, scheme: &str) {
        self.client_mut(client).ids.push(Id::new(scheme, ""));
    }

    /// Makes the leader try to remove a node, as it does for empty containers and expired TTL
    /// nodes.
    pub fn sweep(&mut self, path: &str) {
        let stamp = self.next_stamp(SessionId::NONE);
        let path: ZPath = path.into();
        let op = Op::DeleteContainer { path: path.clone() };
        let result = self.leader.write(&op, stamp);
        self.append_txn(stamp, Xid(0), effect_of(&op, Some(&result)));
        self.log.push((stamp, Entry::Swept(path)));
    }

    /// Applies the replica's next transaction. Returns whether there was one.
    pub fn apply_one(&mut self, replica: usize) -> bool {
        let own = &mut self.replicas[replica];
        let Some((stamp, entry)) = self.log.get(own.applied).cloned() else {
            return false;
        };
        own.applied += 1;
        let response = match entry {
            Entry::CreateSession => {
                own.model.create_session(stamp);
                None
            }
            Entry::CloseSession => {
                own.model.close_session(stamp);
                None
            }
            Entry::Request(op, client, call, authorization) => {
                let result = own.model.write_as(&op, stamp, authorization.rights());
                Some((client, call, result))
            }
            Entry::Swept(path) => {
                let _ = own.model.write(&Op::DeleteContainer { path }, stamp);
                None
            }
        };
        // Send events only for nodes with the open ACL. This assumes that the watching clients are
        // unauthenticated.
        let fired = own
            .watches
            .fire(own.model.triggers(), |_, acl| acl.is_open());
        for (session, event) in fired {
            let to = self.clients.iter_mut().find(|client| {
                client.connected && client.replica == replica && client.session == session
            });
            if let Some(client) = to {
                client.inbox.push_back(HistoryKind::Watch {
                    zxid: Some(stamp.zxid),
                    conn: client.conn,
                    event,
                });
            }
        }
        if let Some((client, call, result)) = response
            && self.clients[client].replica == replica
        {
            let mut queue = self.clients[client].queue.iter_mut();
            if let Some(pending) = queue.find(|pending| pending.call == call) {
                pending.result = Some(result);
            }
        }
        for client in 0..self.clients.len() {
            if self.clients[client].replica == replica {
                self.serve(client as u32 + 1);
            }
        }
        true
    }

    /// Applies all committed transactions on `replica`.
    pub fn catch_up(&mut self, replica: usize) {
        while self.apply_one(replica) {}
    }

    /// Delivers the client's next reply or event. Returns whether there was one.
    pub fn deliver(&mut self, client: u32) -> bool {
        let own = self.client_mut(client);
        let Some(kind) = own.inbox.pop_front() else {
            return false;
        };
        own.on_frame(&kind);
        self.record(client, kind);
        true
    }

    /// Executes and delivers everything pending.
    pub fn settle(&mut self) {
        for client in 1..=self.clients.len() as u32 {
            while self.propose(client) {}
        }
        for replica in 0..self.replicas.len() {
            self.catch_up(replica);
        }
        for client in 1..=self.clients.len() as u32 {
            self.deliver_all(client);
        }
    }

    /// Reconnects all clients, completes everything pending and ends the run.
    pub fn quiesce_and_finish(mut self) -> Run {
        self.quiesce();
        self.finish()
    }

    /// Like `quiesce_and_finish`, without ending the run.
    pub fn quiesce(&mut self) {
        for client in 1..=self.clients.len() as u32 {
            while !self.is_connected(client) {
                self.catch_up(0);
                self.deliver_all(client);
                self.reconnect(client, 0);
            }
        }
        self.settle();
    }

    /// Breaks the client's connection, losing everything in flight.
    pub fn disconnect(&mut self, client: u32) {
        let own = self.client_mut(client);
        let (session, replica) = (own.session, own.replica);
        own.inbox.clear();
        own.connected = false;
        own.queue.clear();
        let lost: Vec<CallId> = std::mem::take(&mut own.in_flight).into_keys().collect();
        self.replicas[replica].watches.forget(session);
        for id in lost {
            let error = ErrorCode::ConnectionLoss;
            let sent = true;
            let xid = None;
            self.record(
                client,
                HistoryKind::Info {
                    id,
                    error,
                    sent,
                    xid,
                },
            );
        }
        let change = SessionChange::Disconnected;
        self.record(client, HistoryKind::Session { change });
    }

    /// Reconnects the client to `replica`. If the client's session has expired, only notifies the
    /// client, and the next `reconnect` opens a new session. Returns false if the replica refuses
    /// the client because the client has seen a newer zxid.
    pub fn reconnect(&mut self, client: u32, replica: usize) -> bool {
        if self.client_mut(client).closed {
            self.open_session(client, replica);
            return true;
        }
        let own = self.client_mut(client);
        let (session, seen) = (own.session, own.seen);
        if !self.leader.has_session(session) {
            self.client_mut(client).closed = true;
            let change = SessionChange::Expired;
            self.record(client, HistoryKind::Session { change });
            return true;
        }
        let is_lagging = self.replicas[replica].model.last_zxid() < seen;
        if !is_lagging {
            self.reconnect_unchecked(client, replica);
        }
        !is_lagging
    }

    /// Like `reconnect`, but without checking that the session is alive and the replica is up to
    /// date.
    pub fn reconnect_unchecked(&mut self, client: u32, replica: usize) {
        self.connect(client, replica, true);
        self.set_watches(client, replica);
        self.deliver_all(client);
    }

    /// Attaches the client to an existing session, such as one of an initial tree.
    pub fn resume_session(&mut self, client: u32, session: SessionId) {
        self.client_mut(client).session = session;
        self.reconnect_unchecked(client, 0);
    }

    /// Expires the client's session.
    pub fn expire(&mut self, client: u32) {
        let session = self.client_mut(client).session;
        self.expire_session(session);
    }

    /// Like `expire`, for a session that need not have a client, such as one of an initial tree.
    pub fn expire_session(&mut self, session: SessionId) {
        let stamp = self.next_stamp(session);
        self.leader.close_session(stamp);
        self.append_txn(stamp, Xid(0), TxnKind::CloseSession);
        self.log.push((stamp, Entry::CloseSession));
    }

    pub fn is_connected(&self, client: u32) -> bool {
        self.clients[client as usize - 1].connected
    }

    /// The number of the client's in-flight requests.
    pub fn outstanding(&self, client: u32) -> usize {
        self.clients[client as usize - 1].in_flight.len()
    }

    /// Records a recipe step.
    pub fn step(&mut self, client: u32, object: &str, step: RecipeStep) {
        let object = object.into();
        self.record(client, HistoryKind::Recipe(RecipeEvent { object, step }));
    }

    /// Advances virtual time by `ms` milliseconds.
    pub fn pause(&mut self, ms: u64) {
        self.now_ms += ms;
    }

    fn open_session(&mut self, client: u32, replica: usize) {
        self.sessions += 1;
        let session = SessionId(self.sessions);
        let stamp = self.next_stamp(session);
        self.leader.create_session(stamp);
        self.append_txn(stamp, Xid(0), TxnKind::CreateSession { timeout_ms: 4_000 });
        self.log.push((stamp, Entry::CreateSession));
        self.catch_up(replica);
        let own = self.client_mut(client);
        own.session = session;
        own.closed = false;
        (own.seen, own.replied) = (Zxid::ZERO, Zxid::ZERO);
        own.data.clear();
        own.child.clear();
        own.persistent.clear();
        self.connect(client, replica, false);
        self.deliver_all(client);
    }

    /// Opens a connection to `replica`, and queues the client's `Connected` event. `reattached` is
    /// whether the client resumes an existing session.
    fn connect(&mut self, client: u32, replica: usize, reattached: bool) {
        let own = self.client_mut(client);
        own.replica = replica;
        own.connected = true;
        own.conn += 1;
        own.xid = 0;
        let change = SessionChange::Connected {
            server: ServerId(replica as u8 + 1),
            conn: own.conn,
            timeout_ms: 4_000,
            reattached,
            read_only: false,
        };
        own.inbox.push_back(HistoryKind::Session { change });
    }

    /// Re-registers the client's watches on `replica`, and queues an event for each change that the
    /// client missed.
    fn set_watches(&mut self, client: u32, replica: usize) {
        let server = &mut self.replicas[replica];
        let own = &mut self.clients[client as usize - 1];
        if own.data.is_empty() && own.child.is_empty() && own.persistent.is_empty() {
            return;
        }
        for (path, modes) in &own.persistent {
            let all = [AddWatchMode::Persistent, AddWatchMode::PersistentRecursive];
            for (mode, _) in all.into_iter().zip(modes).filter(|(_, set)| **set) {
                server.watches.add(own.session, path, mode);
            }
        }
        let stat = |path: &ZPath| {
            let path = path.clone();
            match server.model.read(&Op::Exists { path, watch: false }) {
                Ok(Reply::Exists { stat }) => Some(stat),
                _ => None,
            }
        };
        // For each one-shot watch: its path, the event that the client missed (if any), and the
        // read that sets the watch again if there is no such event.
        let mut catch_ups = Vec::new();
        for (path, present) in &own.data {
            let kind = match stat(path) {
                None if *present => Some(WatchKind::NodeDeleted),
                Some(stat) if *present && stat.mzxid > own.replied => {
                    Some(WatchKind::NodeDataChanged)
                }
                Some(_) if !present => Some(WatchKind::NodeCreated),
                _ => None,
            };
            catch_ups.push((path.clone(), kind, watch(path)));
        }
        for path in own.child.keys() {
            let kind = match stat(path) {
                None => Some(WatchKind::NodeDeleted),
                Some(stat) if stat.pzxid > own.replied => Some(WatchKind::NodeChildrenChanged),
                _ => None,
            };
            catch_ups.push((path.clone(), kind, watch_children(path)));
        }
        let has_delete_event = |path: &ZPath, inbox: &VecDeque<HistoryKind>| {
            inbox.iter().any(|kind| {
                matches!(kind, HistoryKind::Watch { zxid: None, event, .. }
                    if event.path == *path && event.kind == WatchKind::NodeDeleted)
            })
        };
        for (path, kind, op) in catch_ups {
            match kind {
                Some(kind) => {
                    // The client library reports one delete event for a node's data watch and child
                    // watch.
                    if kind == WatchKind::NodeDeleted && has_delete_event(&path, &own.inbox) {
                        continue;
                    }
                    let event = WatchEvent { kind, path };
                    let (zxid, conn) = (None, own.conn);
                    own.inbox
                        .push_back(HistoryKind::Watch { zxid, conn, event });
                }
                None => {
                    let found = Ok(Reply::Checked);
                    server.watches.register(own.session, &op, &found);
                }
            }
        }
        let change = SessionChange::WatchesSet {
            relative: own.replied,
            zxid: server.model.last_zxid(),
            conn: own.conn,
        };
        own.inbox.push_back(HistoryKind::Session { change });
    }

    /// Responds to the client's queued requests, up to the first update that the replica has not
    /// applied.
    fn serve(&mut self, client: u32) {
        let own = &mut self.clients[client as usize - 1];
        let server = &mut self.replicas[own.replica];
        while own.connected {
            let Some(first) = own.queue.front() else {
                return;
            };
            let result = if first.op.is_update() {
                match first.result.clone() {
                    Some(result) => result,
                    None => return,
                }
            } else {
                let rights = AccessContext {
                    ids: &own.ids,
                    as_of: None,
                };
                let result = match &first.op {
                    Op::AddAuth { scheme, auth } => {
                        let id = zabsim_types::authentication::verified_identity(scheme, auth);
                        own.ids
                            .push(id.unwrap_or_else(|| Id::new("digest", &digest(auth))));
                        Ok(Reply::AuthAdded)
                    }
                    Op::RemoveWatches { path, kind } => {
                        match server.watches.remove(own.session, path, *kind) {
                            true => Ok(Reply::WatchesRemoved),
                            false => Err(ErrorCode::NoWatcher),
                        }
                    }
                    op => server.model.read_as(op, own.session, rights),
                };
                server.watches.register(own.session, &first.op, &result);
                result
            };
            let pending = own.queue.pop_front().expect("the entry exists");
            let (id, xid, conn) = (pending.call, pending.xid, own.conn);
            let zxid = match pending.op {
                Op::AddAuth { .. } => Zxid::ZERO,
                _ => server.model.last_zxid(),
            };
            let closes = pending.op == Op::CloseSession;
            own.inbox
                .push_back(HistoryKind::answered(id, (xid, conn, zxid), result));
            if closes {
                let change = SessionChange::Closed;
                own.inbox.push_back(HistoryKind::Session { change });
                own.connected = false;
                server.watches.forget(own.session);
            }
        }
    }

    /// Starts a new epoch with the next transaction.
    pub fn new_epoch(&mut self) {
        self.epoch = self.leader.last_zxid().epoch() + 1;
    }

    pub fn deliver_all(&mut self, client: u32) {
        while self.deliver(client) {}
    }

    /// Appends an event to the history, 1 ms after the previous one.
    fn record(&mut self, client: u32, kind: HistoryKind) {
        self.now_ms += 1;
        self.history.push(HistoryEvent {
            time: Time::from_ms(self.now_ms),
            process: ProcessId(client),
            session: self.clients[client as usize - 1].session,
            kind,
        });
    }

    fn append_txn(&mut self, stamp: Stamp, cxid: Xid, what: TxnKind) {
        self.witness.txns.push(CommittedTxn {
            zxid: stamp.zxid,
            session: stamp.session,
            cxid,
            time_ms: stamp.time_ms,
            what,
        });
    }

    /// The session, zxid and time of the leader's next transaction.
    fn next_stamp(&self, session: SessionId) -> Stamp {
        let next = Zxid(self.leader.last_zxid().0 + 1);
        Stamp {
            session,
            zxid: next.max(Zxid::new(self.epoch, 1)),
            time_ms: 1_000_000 + self.now_ms as i64,
        }
    }

    fn client_mut(&mut self, client: u32) -> &mut Client {
        &mut self.clients[client as usize - 1]
    }
}

impl Client {
    /// Updates the client library's state for a received reply or event.
    fn on_frame(&mut self, kind: &HistoryKind) {
        match kind {
            HistoryKind::Ok { id, zxid, .. } | HistoryKind::Fail { id, zxid, .. } => {
                self.seen = self.seen.max(*zxid);
                if *zxid != Zxid::ZERO {
                    self.replied = *zxid;
                }
                let op = self.in_flight.remove(id).expect("the request was sent");
                let found = matches!(kind, HistoryKind::Ok { .. });
                self.apply_watch_request(&op, found);
                match watch_of(&op, found) {
                    Some((crate::WatchList::Data, path)) => {
                        self.data.entry(path.clone()).or_insert(found);
                    }
                    Some((crate::WatchList::Child, path)) => {
                        self.child.insert(path.clone(), ());
                    }
                    None => {}
                }
            }
            HistoryKind::Watch { zxid, event, .. } => {
                self.seen = self.seen.max(zxid.unwrap_or_default());
                match event.kind {
                    WatchKind::NodeChildrenChanged => {
                        self.child.remove(&event.path);
                    }
                    WatchKind::NodeDeleted => {
                        self.data.remove(&event.path);
                        self.child.remove(&event.path);
                    }
                    _ => {
                        self.data.remove(&event.path);
                    }
                }
            }
            HistoryKind::Session {
                change: SessionChange::WatchesSet { zxid, .. },
            } => {
                self.seen = self.seen.max(*zxid);
                self.replied = *zxid;
            }
            HistoryKind::Session {
                change: SessionChange::Closed,
            } => self.closed = true,
            _ => {}
        }
    }

    /// Updates the client's watches after an addWatch or removeWatches. `done` is whether the
    /// request succeeded.
    fn apply_watch_request(&mut self, op: &Op, done: bool) {
        match op {
            Op::AddWatch { path, mode } if done => {
                let modes = self.persistent.entry(path.clone()).or_default();
                modes[usize::from(*mode == AddWatchMode::PersistentRecursive)] = true;
            }
            Op::RemoveWatches { path, kind } if done => {
                let any = *kind == WatcherType::Any;
                if any || *kind == WatcherType::Data {
                    self.data.remove(path);
                }
                if any || *kind == WatcherType::Children {
                    self.child.remove(path);
                }
                let modes = self.persistent.entry(path.clone()).or_default();
                modes[0] &= !any && *kind != WatcherType::Persistent;
                modes[1] &= !any && *kind != WatcherType::PersistentRecursive;
                if *modes == [false; 2] {
                    self.persistent.remove(path);
                }
            }
            _ => {}
        }
    }
}
