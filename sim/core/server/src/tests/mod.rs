//! Tests the service with a fake ensemble instead of ZAB. Proposals commit immediately to a single
//! log, and each test controls when servers receive them. The fake asserts that zxids are
//! consecutive, as a real ZAB peer does.

mod access_control;
mod connecting;
mod corrupt_input;
mod fuzzy_snapshots;
mod limits;
mod local_sessions;
mod ordering;
mod read_only;
mod sessions;
mod watching;

use crate::service::{Out, Service};
use crate::{Config, ConnId, Effect, Note, Rules, Stage, Timer};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use zab::{Delivery, Epoch, Payload, PeerId, PeerState, Phase, Role, Time, Zxid};
use zabsim_types::{
    Acl, ClientFrame, ConnectReply, ConnectRequest, CreateMode, ErrorCode, Op, OpResult, Reply,
    ServerFrame, SessionId, Xid,
};

/// The length of the fake ensemble's tick.
const TICK_MS: u64 = 500;
/// The session timeout that test clients request.
const TIMEOUT_MS: u32 = 4_000;

/// Returns the configuration of the server `id` in an ensemble of three voters.
fn config(id: u8) -> Config {
    Config {
        zab: zab::Config {
            id: PeerId(id),
            quorum: zab::QuorumConfig {
                voters: (1..=3).map(PeerId).collect(),
                observers: BTreeSet::new(),
                rule: zab::QuorumRule::Majority,
            },
            tick_us: TICK_MS * 1_000,
            init_limit: 10,
            sync_limit: 5,
            finalize_wait_us: 200_000,
            notify_us: (200_000, 60_000_000),
            commit_log_count: 500,
            disk_diff_bytes_max: 0,
            snap_count: 1_000,
            counter_max: u32::MAX,
            snap_retain: 3,
            bugs: zab::InjectedBugs::NONE,
        },
        session_timeout_ms: (1_000, 10_000),
        apply_batch: 100,
        snapshot_chunk_nodes: 2,
        password_salt: 7,
        sweep_interval_ms: 1_000,
        rules: Rules::default(),
        local_sessions: false,
        upgrade_local_sessions: true,
        read_only_mode: false,
    }
}

/// A fake ensemble. Methods identify servers by index, and index 0 (server 1) is the leader.
struct Ensemble {
    now: Time,
    servers: Vec<Server>,
    /// The committed transactions.
    log: Vec<(Zxid, Payload)>,
    /// The frames that each connection has received since the test last took them.
    inbox: BTreeMap<ConnId, Vec<ServerFrame>>,
    /// The connections that a server closed.
    closed: BTreeSet<ConnId>,
    server_of_conn: BTreeMap<ConnId, usize>,
    /// The notes (event reports) of all servers, in order.
    notes: Vec<Note>,
    last_xid: i32,
    /// Whether syncs stay pending until the test completes them.
    hold_syncs: bool,
    /// The pending syncs, each with the index of its server.
    held_syncs: VecDeque<(usize, zab::SyncId)>,
}

/// A service, with the work that it has requested from its peer and its driver.
struct Server {
    service: Service,
    /// The inputs that the service has produced for its ZAB peer and that are not handled yet.
    inputs: VecDeque<zab::Input>,
    /// The stages that the service has asked to run.
    stages: VecDeque<Stage>,
    /// The number of log entries delivered to this server.
    delivered: usize,
    /// Whether commits are withheld from this server.
    commits_withheld: bool,
    timers: BTreeMap<Timer, Time>,
}

impl Ensemble {
    fn new(servers: u8) -> Ensemble {
        Ensemble::with_config(servers, |_| {})
    }

    /// An ensemble whose configuration is adjusted by `adjust`.
    fn with_config(servers: u8, adjust: impl Fn(&mut Config)) -> Ensemble {
        let config = |id| {
            let mut config = config(id);
            adjust(&mut config);
            config
        };
        let mut ensemble = Ensemble {
            now: Time(1_000_000),
            servers: (1..=servers)
                .map(|id| Server {
                    service: Service::new(config(id)),
                    inputs: VecDeque::new(),
                    stages: VecDeque::new(),
                    delivered: 0,
                    commits_withheld: false,
                    timers: BTreeMap::new(),
                })
                .collect(),
            log: Vec::new(),
            inbox: BTreeMap::new(),
            closed: BTreeSet::new(),
            server_of_conn: BTreeMap::new(),
            notes: Vec::new(),
            last_xid: 0,
            hold_syncs: false,
            held_syncs: VecDeque::new(),
        };
        ensemble.establish(Epoch(1));
        ensemble
    }

    /// Makes server 1 the leader of `epoch` and all others its followers, and runs until they
    /// serve.
    fn establish(&mut self, epoch: Epoch) {
        for at in 0..self.servers.len() {
            let state = match at {
                0 => PeerState::Leading,
                _ => PeerState::Following,
            };
            self.set_role(at, state, Phase::Broadcast, epoch);
        }
        self.settle();
    }

    fn set_role(&mut self, at: usize, state: PeerState, phase: Phase, epoch: Epoch) {
        let role = Role {
            state,
            phase,
            epoch,
            leader: Some(PeerId(1)),
        };
        self.with_service(at, |service, now, out| service.on_role(role, now, out));
    }

    /// Calls a server's service and handles its effects.
    fn with_service(&mut self, at: usize, call: impl FnOnce(&mut Service, Time, &mut Out<'_>)) {
        let mut effects = Vec::new();
        let server = &mut self.servers[at];
        let mut out = Out {
            effects: &mut effects,
            zab: &mut server.inputs,
        };
        call(&mut server.service, self.now, &mut out);
        for effect in effects {
            match effect {
                Effect::Schedule(stage) => self.servers[at].stages.push_back(stage),
                Effect::SetTimer { timer, at: when } => {
                    self.servers[at].timers.insert(timer, when);
                }
                Effect::Frame { conn, frame } => {
                    assert!(
                        !self.closed.contains(&conn),
                        "a frame after the close: {frame:?}"
                    );
                    self.inbox.entry(conn).or_default().push(*frame);
                }
                Effect::CloseClient { conn } => {
                    assert!(self.closed.insert(conn), "{conn:?} is closed twice");
                }
                Effect::Note(note) => self.notes.push(note),
                Effect::Zab(other) => panic!("unexpected effect {other:?}"),
            }
        }
    }

    /// Performs one pending action. Returns false if there is none.
    fn step(&mut self) -> bool {
        for at in 0..self.servers.len() {
            if let Some(input) = self.servers[at].inputs.pop_front() {
                self.handle_peer_input(at, input);
                return true;
            }
        }
        for at in 0..self.servers.len() {
            let server = &mut self.servers[at];
            if server.delivered < self.log.len() && !server.commits_withheld {
                let (zxid, payload) = self.log[server.delivered].clone();
                server.delivered += 1;
                self.with_service(at, |service, _, out| {
                    service.deliver(zxid, &payload, Delivery::Committed, out);
                });
                return true;
            }
            if let Some(stage) = server.stages.pop_front() {
                self.with_service(at, |service, now, out| {
                    service.run(stage, now, &crate::prepare::Ensemble::FIXED, out)
                });
                return true;
            }
        }
        false
    }

    /// Runs until no action is pending, without advancing the clock.
    fn settle(&mut self) {
        while self.step() {}
    }

    /// Handles an input that server `at` produced for its peer, as ZAB would.
    fn handle_peer_input(&mut self, at: usize, input: zab::Input) {
        let from = PeerId(at as u8 + 1);
        match input {
            zab::Input::Propose { zxid, payload } => {
                assert_eq!(at, 0, "only the leader proposes");
                if let Some((last, _)) = self.log.last()
                    && last.epoch() == zxid.epoch()
                {
                    assert_eq!(zxid, last.next());
                } else {
                    assert_eq!(zxid.counter(), 1);
                }
                self.log.push((zxid, payload));
            }
            zab::Input::Request { payload } => {
                self.with_service(0, |service, _, out| service.on_request(&payload, out));
            }
            zab::Input::ToLeader { payload } => self.with_service(0, |service, now, out| {
                service.on_from_learner(from, &payload, now, out);
            }),
            zab::Input::ToLearner { peer, payload } => {
                self.with_service(usize::from(peer.0) - 1, |service, _, out| {
                    service.on_from_leader(&payload, out);
                });
            }
            zab::Input::Sync { id, .. } if self.hold_syncs => self.held_syncs.push_back((at, id)),
            zab::Input::Sync { id, .. } => {
                // The sync completes immediately, after the deliveries so far.
                self.with_service(at, |service, _, out| service.on_sync_done(id, out));
            }
            zab::Input::Applied { zxid } => {
                assert_eq!(zxid.0, self.servers[at].service.db.applied().0);
            }
            other => panic!("not expected here: {other:?}"),
        }
    }

    /// Advances the clock by `ms`, and fires the timers that become due.
    fn wait_ms(&mut self, ms: u64) {
        let end = Time(self.now.0 + ms * 1_000);
        while let Some((when, at, timer)) = self.next_timer().filter(|(when, ..)| *when <= end) {
            self.now = when;
            self.servers[at].timers.remove(&timer);
            self.with_service(at, |service, now, out| match timer {
                Timer::Sessions => service.on_sessions_timer(now, out),
                Timer::ReadOnly => service.on_read_only_timer(now, out),
                Timer::Zab(_) => unreachable!("the service alone sets no such timer"),
            });
            self.settle();
        }
        self.now = end;
    }

    /// The earliest timer of any server: its deadline, the server's index and its kind.
    fn next_timer(&self) -> Option<(Time, usize, Timer)> {
        let servers = self.servers.iter().enumerate();
        servers
            .flat_map(|(at, s)| {
                s.timers
                    .iter()
                    .map(move |(timer, when)| (*when, at, *timer))
            })
            .min()
    }

    /// Opens a connection and sends `request`, without running the ensemble.
    fn open(&mut self, conn: u64, server: usize, request: ConnectRequest) -> ConnId {
        let conn = ConnId(conn);
        self.server_of_conn.insert(conn, server);
        self.with_service(server, |service, _, out| {
            service.on_client_opened(conn, out)
        });
        self.send(conn, ClientFrame::Connect(request));
        conn
    }

    /// Opens a new session on the server with the index `server`, over a connection with the ID
    /// `conn`.
    fn connect(&mut self, conn: u64, server: usize) -> Client {
        let conn = self.open(conn, server, new_session_request());
        self.settle();
        let reply = self.take_connect_reply(conn);
        assert_eq!(reply.timeout_ms, TIMEOUT_MS);
        Client {
            conn,
            session: reply.session,
            password: reply.password,
        }
    }

    fn take_connect_reply(&mut self, conn: ConnId) -> ConnectReply {
        match self.take(conn).as_slice() {
            [ServerFrame::Connected(reply)] => reply.clone(),
            other => panic!("{other:?} instead of one Connected"),
        }
    }

    /// Sends a frame without running the ensemble.
    fn send(&mut self, conn: ConnId, frame: ClientFrame) {
        let server = self.server_of_conn[&conn];
        self.with_service(server, |service, now, out| {
            service.on_client_frame(conn, frame, now, out);
        });
    }

    /// Sends a request with the next xid, without running the ensemble.
    fn submit(&mut self, conn: ConnId, op: Op) -> Xid {
        self.last_xid += 1;
        let xid = Xid(self.last_xid);
        self.send(conn, ClientFrame::Request { xid, op });
        xid
    }

    /// Removes and returns the frames that the connection has received.
    fn take(&mut self, conn: ConnId) -> Vec<ServerFrame> {
        self.inbox.remove(&conn).unwrap_or_default()
    }

    /// Executes an operation and returns its result. Panics unless the client receives exactly one
    /// reply.
    fn op(&mut self, client: &Client, op: Op) -> OpResult {
        let xid = self.submit(client.conn, op);
        self.settle();
        match self.take(client.conn).as_slice() {
            [
                ServerFrame::Reply {
                    xid: reply_xid,
                    result,
                    ..
                },
            ] if *reply_xid == xid => result.clone(),
            other => panic!("{other:?} instead of one reply"),
        }
    }

    /// Executes an operation that must succeed.
    fn ok(&mut self, client: &Client, op: Op) -> Reply {
        self.op(client, op)
            .unwrap_or_else(|error| panic!("{error}"))
    }

    /// Takes the connection's received frames, summarized as one line each.
    fn received(&mut self, conn: ConnId) -> Vec<String> {
        self.take(conn).iter().map(summarize_frame).collect()
    }

    /// Asserts that all servers reported the same digest for each zxid.
    fn assert_digests_agree(&self) {
        let mut seen = BTreeMap::new();
        for note in &self.notes {
            if let Note::Applied { zxid, digest, .. } = note {
                assert_eq!(seen.entry(zxid).or_insert(digest), &digest, "{zxid}");
            }
        }
    }
}

/// An established session and its current connection.
struct Client {
    conn: ConnId,
    session: SessionId,
    password: [u8; 16],
}

impl Client {
    /// The connect request that reattaches this client's session.
    fn reattach(&self) -> ConnectRequest {
        ConnectRequest {
            session: self.session,
            password: self.password,
            ..new_session_request()
        }
    }
}

fn new_session_request() -> ConnectRequest {
    ConnectRequest {
        last_zxid_seen: zabsim_types::Zxid::ZERO,
        timeout_ms: TIMEOUT_MS,
        session: SessionId::NONE,
        password: [0; 16],
        read_only: false,
    }
}

/// Formats a frame as one line. `@N` is the counter of the frame's zxid.
fn summarize_frame(frame: &ServerFrame) -> String {
    match frame {
        ServerFrame::Connected(reply) => format!("connected {}", reply.timeout_ms),
        ServerFrame::Reply { zxid, result, .. } => {
            let description = match result {
                Ok(Reply::Created { path, .. }) => format!("created {path}"),
                Ok(Reply::Data { data, stat }) => {
                    let data = data.as_deref().unwrap_or_default();
                    format!("data {:?} v{}", String::from_utf8_lossy(data), stat.version)
                }
                Ok(Reply::Set { stat }) => format!("set v{}", stat.version),
                Ok(Reply::Exists { .. }) => "exists".to_owned(),
                Ok(Reply::Children { names, .. }) => format!("children {}", names.join(" ")),
                Ok(other) => format!("{other:?}").to_lowercase(),
                Err(error) => error.name().to_owned(),
            };
            format!("{description} @{}", zxid.counter())
        }
        ServerFrame::Event { zxid, event } => {
            let at = zxid.map_or("-".to_owned(), |z| z.counter().to_string());
            format!("{:?} {} @{at}", event.kind, event.path)
        }
        ServerFrame::Pong { zxid } => format!("pong @{}", zxid.counter()),
        ServerFrame::WatchesSet { zxid } => format!("watches set @{}", zxid.counter()),
    }
}

pub(crate) fn create(path: &str, mode: CreateMode) -> Op {
    create_with_acl(path, mode, Acl::OPEN)
}

pub(crate) fn create_with_acl(path: &str, mode: CreateMode, acl: Acl) -> Op {
    Op::Create {
        path: path.into(),
        data: Some(b"x".as_slice().into()),
        mode,
        with_stat: false,
        acl,
    }
}

fn set(path: &str, data: &str) -> Op {
    Op::SetData {
        path: path.into(),
        data: Some(data.as_bytes().into()),
        version: -1,
    }
}

fn delete(path: &str) -> Op {
    Op::Delete {
        path: path.into(),
        version: -1,
    }
}

fn get(path: &str, watch: bool) -> Op {
    let path = path.into();
    Op::GetData { path, watch }
}

fn exists(path: &str, watch: bool) -> Op {
    let path = path.into();
    Op::Exists { path, watch }
}

fn children(path: &str, watch: bool) -> Op {
    Op::GetChildren {
        path: path.into(),
        watch,
        with_stat: false,
    }
}

const NO_NODE: OpResult = Err(ErrorCode::NoNode);
