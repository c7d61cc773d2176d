//! Tests ensembles of three or five complete servers under crashes, broken links and moving
//! clients.
//!
//! The assertions need no reference model. Equal zxids must have equal digests on all servers,
//! across restarts and when rebuilt from disk. Replies must be in order. After the faults end, all
//! servers must agree and serve new requests.
//!
//! The simulator depends on this crate, so the test uses its own minimal event loop.

mod clients;

use std::collections::{BTreeMap, VecDeque};
use zab::{DiskOp, LinkId, MemoryDisk, Message, Notification, PeerId, QuorumConfig};
use zabsim_server::{Config, ConnId, Effect, Input, Note, Rules, Server, Stage, Timer, digest_of};
use zabsim_types::{ClientFrame, ServerFrame, SessionId, Xid, Zxid};

/// A SplitMix64 generator. It is implemented here so that its output never changes with a library
/// version.
struct Rng(u64);

impl Rng {
    fn next(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut z = self.0;
        z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        z ^ (z >> 31)
    }

    fn below(&mut self, n: u64) -> u64 {
        self.next() % n.max(1)
    }

    /// True with probability 1/`n`, and never if `n` is 0.
    fn one_in(&mut self, n: u64) -> bool {
        n > 0 && self.below(n) == 0
    }
}

/// One machine: a server process and its disk.
struct Node {
    config: Config,
    /// The running server, or `None` after a crash.
    server: Option<Server>,
    disk: MemoryDisk,
    /// Increases with each restart. Events for an earlier incarnation are ignored.
    incarnation: u64,
    disk_queue: VecDeque<DiskOp>,
    timers: BTreeMap<Timer, zab::Time>,
}

/// A connection between two servers.
struct Link {
    /// The learner and the leader, each with its incarnation when the link was opened.
    ends: [(PeerId, u64); 2],
    /// The arrival time of the last message at each end. Later messages arrive no earlier, which
    /// keeps the link FIFO.
    last_arrival_us: [u64; 2],
    closed: bool,
}

/// A connection between a client and one incarnation of a server.
struct Conn {
    client: usize,
    server: PeerId,
    incarnation: u64,
    /// The arrival time of the last frame at the client and at the server, which keeps the
    /// connection FIFO.
    last_arrival_us: [u64; 2],
    closed: bool,
}

/// A client that keeps a few requests in flight and checks the order of its replies.
struct Client {
    conn: Option<ConnId>,
    session: SessionId,
    password: [u8; 16],
    /// Whether the handshake on `conn` has completed.
    connected: bool,
    /// The highest zxid in any reply so far.
    last_zxid: Zxid,
    next_xid: i32,
    in_flight: VecDeque<Xid>,
    replies_received: u32,
}

/// A scheduled event. The first `PeerId` is the server that handles it, and a `u64` is that
/// server's incarnation. A `usize` is the index of a link's end or of a client.
enum Event {
    /// An election notification arrives from the second server.
    Datagram(PeerId, PeerId, Notification),
    /// The first server opens a link to the second.
    Connect(PeerId, u64, PeerId),
    LinkOpened(LinkId, usize),
    LinkMessage(LinkId, usize, Message),
    LinkBroken(LinkId, usize),
    /// The server's oldest pending disk operation completes.
    Disk(PeerId, u64),
    /// A timer reaches the given deadline. The event is ignored if the timer has been reset since.
    Timer(PeerId, u64, Timer, zab::Time),
    Run(PeerId, u64, Stage),
    ToServer(ConnId, ClientFrame),
    ToClient(ConnId, ServerFrame),
    /// The client notices that its connection has ended.
    ClientLost(ConnId),
    /// The client performs its next action.
    StepClient(usize),
    Start(PeerId),
}

/// The servers, the clients and the event loop that connects them.
struct Cluster {
    rng: Rng,
    /// The virtual time, in microseconds.
    now: u64,
    /// The number of events scheduled so far.
    sequence: u64,
    /// The scheduled events, by time and then by `sequence`.
    events: BTreeMap<(u64, u64), Event>,
    nodes: BTreeMap<PeerId, Node>,
    links: BTreeMap<LinkId, Link>,
    conns: BTreeMap<ConnId, Conn>,
    clients: Vec<Client>,
    next_link: u64,
    next_conn: u64,
    /// A server crashes after an effect with probability 1/`crash_one_in`. 0 means never.
    crash_one_in: u64,
    /// A link breaks after a message with probability 1/`break_one_in`. 0 means never.
    break_one_in: u64,
    /// The first digest reported for each zxid.
    digests: BTreeMap<Zxid, u64>,
    crashes: u32,
    /// The number of snapshots that servers have restored.
    restored: u32,
    /// The number of states that `check_disk` has rebuilt.
    rebuilt: u32,
}

const TICK_US: u64 = 100_000;

fn config(id: u8, quorum: &QuorumConfig) -> Config {
    Config {
        zab: zab::Config {
            id: PeerId(id),
            quorum: quorum.clone(),
            tick_us: TICK_US,
            init_limit: 10,
            sync_limit: 5,
            finalize_wait_us: 20_000,
            notify_us: (20_000, 200_000),
            commit_log_count: 20,
            disk_diff_bytes_max: 0,
            snap_count: 25,
            counter_max: 400,
            snap_retain: 3,
            bugs: zab::InjectedBugs::NONE,
        },
        session_timeout_ms: (200, 2_000),
        apply_batch: 3,
        snapshot_chunk_nodes: 3,
        password_salt: 1,
        sweep_interval_ms: 500,
        rules: Rules::default(),
        local_sessions: false,
        upgrade_local_sessions: true,
        read_only_mode: false,
    }
}

impl Cluster {
    fn new(seed: u64, servers: u8, clients: usize) -> Cluster {
        let quorum = QuorumConfig::majority((1..=servers).map(PeerId));
        let node = |id: u8| Node {
            config: config(id, &quorum),
            server: None,
            disk: MemoryDisk::formatted(),
            incarnation: 0,
            disk_queue: VecDeque::new(),
            timers: BTreeMap::new(),
        };
        let client = |_| Client {
            conn: None,
            session: SessionId::NONE,
            password: [0; 16],
            connected: false,
            last_zxid: Zxid::ZERO,
            next_xid: 0,
            in_flight: VecDeque::new(),
            replies_received: 0,
        };
        let mut cluster = Cluster {
            rng: Rng(seed),
            now: 0,
            sequence: 0,
            events: BTreeMap::new(),
            nodes: (1..=servers).map(|id| (PeerId(id), node(id))).collect(),
            links: BTreeMap::new(),
            conns: BTreeMap::new(),
            clients: (0..clients).map(client).collect(),
            next_link: 0,
            next_conn: 0,
            crash_one_in: 0,
            break_one_in: 0,
            digests: BTreeMap::new(),
            crashes: 0,
            restored: 0,
            rebuilt: 0,
        };
        for id in 1..=servers {
            cluster.schedule(0, Event::Start(PeerId(id)));
        }
        for client in 0..clients {
            cluster.schedule(10_000, Event::StepClient(client));
        }
        cluster
    }

    /// Schedules `event` for `after` microseconds from now.
    fn schedule(&mut self, after: u64, event: Event) {
        self.sequence += 1;
        self.events.insert((self.now + after, self.sequence), event);
    }

    fn schedule_at(&mut self, at: u64, event: Event) {
        self.schedule(at.saturating_sub(self.now), event);
    }

    /// Samples a latency of one to two times `base`. One sample in 40 is instead up to 100 ms
    /// longer than `base`.
    fn sample_latency_us(&mut self, base: u64) -> u64 {
        match self.rng.below(40) {
            0 => base + self.rng.below(100_000),
            _ => base + self.rng.below(base),
        }
    }

    fn run_until(&mut self, end: u64) {
        while let Some(entry) = self.events.first_entry()
            && entry.key().0 <= end
        {
            let ((at, _), event) = entry.remove_entry();
            self.now = self.now.max(at);
            self.handle_event(event);
        }
        self.now = end;
    }

    fn is_alive(&self, id: PeerId, incarnation: u64) -> bool {
        self.nodes[&id].incarnation == incarnation && self.nodes[&id].server.is_some()
    }

    fn handle_event(&mut self, event: Event) {
        match event {
            Event::Start(id) => self.start(id),
            Event::StepClient(client) => self.step_client(client),
            Event::Datagram(to, from, notification) => {
                let input = zab::Input::Notification { from, notification };
                self.step(to, Input::Zab(input));
            }
            Event::Connect(id, incarnation, peer) if self.is_alive(id, incarnation) => {
                self.connect_link(id, peer)
            }
            Event::LinkOpened(link, end) => {
                let ends = self.links[&link].ends;
                let input = zab::Input::LinkOpened {
                    link,
                    peer: ends[1 - end].0,
                    outgoing: end == 0,
                };
                self.link_input(link, end, input);
            }
            Event::LinkMessage(link, end, message) if !self.links[&link].closed => {
                self.link_input(link, end, zab::Input::Message { link, message });
            }
            Event::LinkBroken(link, end) => {
                self.link_input(link, end, zab::Input::LinkBroken { link });
            }
            Event::Disk(id, incarnation) if self.is_alive(id, incarnation) => {
                let node = self.nodes.get_mut(&id).unwrap();
                let op = node.disk_queue.pop_front().unwrap();
                if let Some(completion) = node.disk.perform(op) {
                    self.step(id, Input::Zab(completion));
                }
            }
            Event::Timer(id, incarnation, timer, at) if self.is_alive(id, incarnation) => {
                let node = self.nodes.get_mut(&id).unwrap();
                if node.timers.get(&timer) == Some(&at) {
                    node.timers.remove(&timer);
                    self.step(id, Input::Timer(timer));
                }
            }
            Event::Run(id, incarnation, stage) if self.is_alive(id, incarnation) => {
                self.step(id, Input::Run(stage))
            }
            Event::ToServer(conn, frame) => {
                let state = &self.conns[&conn];
                if !state.closed && self.is_alive(state.server, state.incarnation) {
                    let frame = Box::new(frame);
                    self.step(state.server, Input::ClientFrame { conn, frame });
                }
            }
            Event::ToClient(conn, frame) => self.receive(conn, frame),
            Event::ClientLost(conn) => self.on_connection_lost(conn),
            _ => {}
        }
    }

    fn start(&mut self, id: PeerId) {
        let node = self.nodes.get_mut(&id).unwrap();
        if node.server.is_none() {
            node.incarnation += 1;
            node.server = Some(Server::new(node.config.clone()));
            self.step(id, Input::Zab(zab::Input::Boot));
        }
    }

    /// Crashes a server, which loses some of its unsynced writes, and checks what its disk would
    /// recover.
    fn crash(&mut self, id: PeerId) {
        self.crashes += 1;
        let Cluster { nodes, rng, .. } = self;
        let node = nodes.get_mut(&id).unwrap();
        node.server = None;
        node.disk_queue.clear();
        node.timers.clear();
        node.disk
            .crash(|volatile| rng.below(volatile as u64 + 1) as usize);
        for link in self.links_of(id) {
            self.break_link(link, None);
        }
        let server_conns = self.conns.iter().filter(|(_, conn)| conn.server == id);
        for conn in server_conns.map(|(id, _)| *id).collect::<Vec<_>>() {
            self.close_conn(conn);
        }
        self.check_disk(id);
    }

    /// Rebuilds a server's state from its disk, and asserts that the digest equals every other
    /// digest at the same zxid.
    fn check_disk(&mut self, id: PeerId) {
        let files = self.nodes[&id].disk.durable_files();
        let found = zab::recover_offline(&files).unwrap();
        let txns = found.txns.iter().map(|txn| (txn.zxid, txn.payload()));
        let (zxid, digest) = digest_of(zab::InjectedBugs::NONE, None, &found.chunks, txns).unwrap();
        self.rebuilt += 1;
        self.assert_same_digest(Zxid(zxid.0), digest);
    }

    /// Returns a server that is not serving, with a description of what it waits for. `None` if all
    /// are serving.
    fn first_non_serving_server(&self) -> Option<(PeerId, String)> {
        self.nodes.iter().find_map(|(id, node)| {
            let server = node.server.as_ref().expect("all servers have restarted");
            (!server.is_serving()).then(|| (*id, server.waiting_for()))
        })
    }

    /// Asserts that `digest` equals the first digest that was reported for `zxid`.
    fn assert_same_digest(&mut self, zxid: Zxid, digest: u64) {
        let first = *self.digests.entry(zxid).or_insert(digest);
        assert_eq!(first, digest, "two states of {zxid}");
    }

    fn links_of(&self, id: PeerId) -> Vec<LinkId> {
        let is_open_at_server =
            |link: &Link| !link.closed && link.ends.iter().any(|end| end.0 == id);
        let links = self
            .links
            .iter()
            .filter(|(_, link)| is_open_at_server(link));
        links.map(|(id, _)| *id).collect()
    }

    /// Breaks a link. After a delay, notifies each end other than `closed_by`.
    fn break_link(&mut self, link: LinkId, closed_by: Option<PeerId>) {
        if std::mem::replace(&mut self.links.get_mut(&link).unwrap().closed, true) {
            return;
        }
        for end in 0..2 {
            if closed_by != Some(self.links[&link].ends[end].0) {
                let after = self.sample_latency_us(500);
                self.schedule(after, Event::LinkBroken(link, end));
            }
        }
    }

    /// Passes `input` to the server at end `end` of `link`, unless that server has crashed since
    /// the link opened.
    fn link_input(&mut self, link: LinkId, end: usize, input: zab::Input) {
        let (id, incarnation) = self.links[&link].ends[end];
        if self.is_alive(id, incarnation) {
            self.step(id, Input::Zab(input));
        }
    }

    fn connect_link(&mut self, id: PeerId, peer: PeerId) {
        if self.nodes[&peer].server.is_none() {
            self.step(id, Input::Zab(zab::Input::ConnectFailed { peer }));
            return;
        }
        self.next_link += 1;
        let link = LinkId(self.next_link);
        let ends = [id, peer].map(|id| (id, self.nodes[&id].incarnation));
        let last_arrival_us = [self.now + 300; 2];
        let state = Link {
            ends,
            last_arrival_us,
            closed: false,
        };
        self.links.insert(link, state);
        for end in 0..2 {
            self.schedule(300, Event::LinkOpened(link, end));
        }
    }

    /// Passes `input` to a server and performs its effects. The server may crash after any effect.
    /// Each server's clock is ahead of virtual time by 77 ms times its ID, so that no two clocks
    /// agree.
    fn step(&mut self, id: PeerId, input: Input) {
        let now = zab::Time(self.now + u64::from(id.0) * 77_000);
        let node = self.nodes.get_mut(&id).unwrap();
        let Some(server) = &mut node.server else {
            return;
        };
        let incarnation = node.incarnation;
        let mut effects = Vec::new();
        server.step(now, input, &mut effects);
        for effect in effects {
            self.perform_effect(id, incarnation, effect);
            if self.rng.one_in(self.crash_one_in) {
                self.crash(id);
                let after = self.rng.below(600_000);
                self.schedule(after, Event::Start(id));
                return;
            }
        }
    }

    fn perform_effect(&mut self, id: PeerId, incarnation: u64, effect: Effect) {
        match effect {
            Effect::Zab(effect) => self.perform_peer_effect(id, incarnation, effect),
            Effect::SetTimer { timer, at } => {
                self.nodes.get_mut(&id).unwrap().timers.insert(timer, at);
                // Remove the clock offset that `step` adds.
                let virtual_time = at.0.saturating_sub(u64::from(id.0) * 77_000);
                self.schedule_at(virtual_time, Event::Timer(id, incarnation, timer, at));
            }
            Effect::Schedule(stage) => {
                let after = self.sample_latency_us(50);
                self.schedule(after, Event::Run(id, incarnation, stage));
            }
            Effect::Frame { conn, frame } => {
                let after = self.sample_latency_us(1_000);
                let state = self.conns.get_mut(&conn).unwrap();
                let at = state.last_arrival_us[0].max(self.now + after);
                state.last_arrival_us[0] = at;
                self.schedule_at(at, Event::ToClient(conn, *frame));
            }
            Effect::CloseClient { conn } => {
                let at = self.conns[&conn].last_arrival_us[0];
                self.conns.get_mut(&conn).unwrap().closed = true;
                self.schedule_at(at, Event::ClientLost(conn));
            }
            Effect::Note(Note::Applied { zxid, digest, .. }) => {
                if let Some(digest) = digest {
                    self.assert_same_digest(zxid, digest);
                }
            }
            Effect::Note(Note::Restored { .. }) => self.restored += 1,
            Effect::Note(Note::Mark(mark)) => {
                assert!(
                    ![
                        "client-out-of-turn",
                        "ephemeral-of-unknown-session",
                        "restore-failed"
                    ]
                    .contains(&mark),
                    "{mark}"
                );
            }
            Effect::Note(_) => {}
        }
    }

    fn perform_peer_effect(&mut self, id: PeerId, incarnation: u64, effect: zab::Effect) {
        match effect {
            zab::Effect::Notify { to, notification } => {
                let after = self.sample_latency_us(1_000);
                self.schedule(after, Event::Datagram(to, id, notification));
            }
            zab::Effect::Connect { peer } => {
                self.schedule(500, Event::Connect(id, incarnation, peer))
            }
            zab::Effect::Send { link, message } => {
                let after = self.sample_latency_us(500);
                let state = self.links.get_mut(&link).unwrap();
                let end = usize::from(state.ends[0].0 == id);
                let at = state.last_arrival_us[end].max(self.now + after);
                state.last_arrival_us[end] = at;
                self.schedule_at(at, Event::LinkMessage(link, end, message));
                if self.rng.one_in(self.break_one_in) {
                    self.break_link(link, None);
                }
            }
            zab::Effect::CloseLink { link } => self.break_link(link, Some(id)),
            zab::Effect::Disk(op) => {
                self.nodes.get_mut(&id).unwrap().disk_queue.push_back(op);
                // A constant delay keeps disk operations in order.
                self.schedule(200, Event::Disk(id, incarnation));
            }
            zab::Effect::Fatal { reason } => panic!("{id}: {reason}"),
            zab::Effect::Note(zab::Note::IllegalMessage { message, why, .. }) => {
                panic!("{id}: {message}: {why}");
            }
            zab::Effect::RoleChanged(_) | zab::Effect::Note(_) => {}
            other => panic!("the server must handle {other:?} internally"),
        }
    }
}

/// Ends all faults, then asserts that all servers serve, clients make progress and disks agree.
fn assert_recovers(cluster: &mut Cluster) {
    cluster.crash_one_in = 0;
    cluster.break_one_in = 0;
    let end = cluster.now + 6_000_000;
    cluster.run_until(end);
    for client in &cluster.clients {
        assert!(client.replies_received > 0, "every client received a reply");
    }
    let before: u32 = cluster.clients.iter().map(|c| c.replies_received).sum();
    let end = cluster.now + 2_000_000;
    cluster.run_until(end);
    let after: u32 = cluster.clients.iter().map(|c| c.replies_received).sum();
    // The epoch's counter occasionally runs out (`counter_max`), so allow time for an election.
    let deadline = cluster.now + 3_000_000;
    while let Some((id, waits)) = cluster.first_non_serving_server() {
        assert!(cluster.now < deadline, "{id} waits for: {waits}");
        let end = cluster.now + 20_000;
        cluster.run_until(end);
    }
    assert!(
        after > before + 50,
        "{before} replies before, {after} after"
    );
    for id in cluster.nodes.keys().copied().collect::<Vec<_>>() {
        cluster.check_disk(id);
    }
}

#[test]
fn a_fault_free_ensemble_serves_clients() {
    let mut cluster = Cluster::new(1, 3, 4);
    assert_recovers(&mut cluster);
    assert!(cluster.digests.len() > 100);
}

#[test]
fn crashes_and_broken_links_preserve_consistency() {
    let (mut crashes, mut restored, mut digests) = (0, 0, 0);
    for seed in 0..12 {
        let mut cluster = Cluster::new(seed, 3 + 2 * (seed % 2) as u8, 4);
        cluster.crash_one_in = 4_000;
        cluster.break_one_in = 3_000;
        cluster.run_until(15_000_000);
        assert_recovers(&mut cluster);
        crashes += cluster.crashes;
        restored += cluster.restored;
        digests += cluster.digests.len();
    }
    assert!(crashes > 20, "{crashes} crashes");
    assert!(restored > crashes, "{restored} snapshots restored");
    assert!(digests > 2_000, "{digests} states compared");
}
