//! A minimal simulator for testing the `zab` crate: links, disks, applications and clocks, with an
//! oracle that checks every step.
//!
//! The project's real simulator depends on this crate, so it cannot be used here.

#![allow(dead_code, reason = "each test binary uses a part")]

mod app;
mod links;
mod oracle;
pub mod solo;
mod transcript;

pub use app::{App, decode};
pub use oracle::Oracle;
pub use transcript::{describe, describe_effect};

use app::Queued;
use links::{Arrival, Link};
use std::collections::{BTreeMap, VecDeque};
use zab::{
    Config, DiskOp, Effect, Input, LinkId, MemoryDisk, Note, Notification, Payload, Peer, PeerId,
    PeerState, Phase, QuorumConfig, ReconfigureRefusal, SnapshotId, SyncId, Time, Timer, Zxid,
};

/// SplitMix64, implemented here so that its output never changes.
pub struct Rng(pub u64);

impl Rng {
    pub fn next(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut z = self.0;
        z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        z ^ (z >> 31)
    }

    /// Returns a random number in `0..n`, or 0 if `n` is 0.
    pub fn below(&mut self, n: u64) -> u64 {
        self.next() % n.max(1)
    }

    /// Returns true with probability 1/`n`, or never if `n` is 0.
    pub fn one_in(&mut self, n: u64) -> bool {
        n > 0 && self.below(n) == 0
    }
}

/// Fault probabilities. A value of n means "one in n", and 0 means never.
#[derive(Clone, Copy, Default)]
pub struct Faults {
    /// Whether latencies vary, with occasional long delays.
    pub jitter: bool,
    /// The chance that a server crashes after each effect.
    pub crash: u64,
    /// The chance that a link breaks after each message.
    pub breaks: u64,
    /// The chance that an election notification is lost.
    pub loss: u64,
    /// The chance that a connection attempt is refused.
    pub refuse: u64,
    /// The chance that a server pauses before each event.
    pub pause: u64,
    /// The chance that a crash also wipes the disk. At most one server is ever wiped, so that the
    /// ensemble can survive the damage.
    pub wipe: u64,
}

/// A simulated server.
pub struct Node {
    pub id: PeerId,
    pub config: Config,
    /// The running peer, or `None` while the server is down.
    pub peer: Option<Peer>,
    pub disk: MemoryDisk,
    pub app: App,
    /// Increases with each restart. Events for an earlier incarnation are ignored.
    incarnation: u64,
    disk_queue: VecDeque<DiskOp>,
    /// The time at which the disk finishes its last queued operation.
    disk_free_at_us: u64,
    /// The current deadline of each timer that is set.
    timers: BTreeMap<Timer, Time>,
    /// The server handles no events before this time, in microseconds.
    paused_until: u64,
    /// The events that arrived during a pause.
    backlog: VecDeque<Event>,
    /// Whether the server's disk has ever been wiped.
    pub wiped: bool,
    /// Whether the server starts as a non-member with a blank disk.
    pub joiner: bool,
    /// The number of transactions proposed since the last role change.
    proposed: u32,
}

impl Node {
    pub fn peer(&self) -> &Peer {
        self.peer.as_ref().expect("the server is running")
    }

    /// Whether the server is an established leader.
    pub fn leads(&self) -> bool {
        self.peer.as_ref().is_some_and(|peer| {
            peer.role().state == PeerState::Leading && peer.role().phase == Phase::Broadcast
        })
    }

    /// Whether the server is running and in the broadcast phase.
    pub fn serves(&self) -> bool {
        self.peer
            .as_ref()
            .is_some_and(|peer| peer.role().phase == Phase::Broadcast)
    }
}

/// A scheduled event. An event with an `incarnation` is ignored if its server has restarted.
enum Event {
    /// Something arrives at the end of `link` with the index `end`.
    AtLink {
        link: LinkId,
        end: usize,
        arrival: Arrival,
    },
    /// An election notification arrives.
    Datagram {
        to: PeerId,
        from: PeerId,
        notification: Notification,
    },
    /// The disk performs its next queued operation.
    Disk { server: PeerId, incarnation: u64 },
    /// The application processes the next entry of its apply queue.
    Apply { server: PeerId, incarnation: u64 },
    /// The application serializes the next chunk of a snapshot.
    Chunk {
        server: PeerId,
        incarnation: u64,
        snapshot: SnapshotId,
    },
    /// A timer reaches `deadline`. The event is ignored if the timer has been set again.
    Timer {
        server: PeerId,
        incarnation: u64,
        timer: Timer,
        deadline: Time,
    },
    /// A connection attempt of `server` reaches the server `to`.
    Connect {
        server: PeerId,
        incarnation: u64,
        to: PeerId,
    },
    /// A crashed server restarts.
    Start { server: PeerId },
    /// A pause ends.
    Resume { server: PeerId, incarnation: u64 },
}

/// The simulator: servers, links and an event queue.
pub struct Bus {
    pub nodes: BTreeMap<PeerId, Node>,
    pub rng: Rng,
    pub faults: Faults,
    pub oracle: Oracle,
    /// The virtual time, in microseconds.
    pub now: u64,
    /// The lines of the transcript, or `None` if it is not being recorded.
    pub transcript: Option<Vec<String>>,
    /// Whether to also print each transcript line immediately.
    pub verbose: bool,
    /// The scheduled events, by time and then by `sequence`.
    events: BTreeMap<(u64, u64), Event>,
    /// The number of events scheduled so far. It orders the events that have the same time.
    sequence: u64,
    links: BTreeMap<LinkId, Link>,
    next_link: u64,
    next_sync: u64,
    /// Partitioned pairs of servers. They can neither connect nor exchange notifications.
    pub partitions: Vec<(PeerId, PeerId)>,
    /// Whether the one permitted random disk wipe has happened.
    wiped: bool,
}

/// Shorthand for a server ID: `s(1)` is s1.
pub fn s(id: u8) -> PeerId {
    PeerId(id)
}

/// Returns the settings for server `id`, with short timeouts.
pub fn config(id: u8, quorum: &QuorumConfig) -> Config {
    Config {
        id: s(id),
        quorum: quorum.clone(),
        tick_us: 100_000,
        init_limit: 10,
        sync_limit: 5,
        finalize_wait_us: 20_000,
        notify_us: (20_000, 200_000),
        commit_log_count: 500,
        disk_diff_bytes_max: 0,
        snap_count: 1_000_000,
        counter_max: u32::MAX,
        snap_retain: 3,
        bugs: zab::InjectedBugs::NONE,
    }
}

impl Bus {
    /// Returns an ensemble of stopped servers. Members have formatted disks and the others have
    /// blank ones.
    pub fn new(seed: u64, configs: impl IntoIterator<Item = Config>) -> Bus {
        let nodes: BTreeMap<PeerId, Node> = configs
            .into_iter()
            .map(|config| {
                let member = config.quorum.members().any(|id| id == config.id);
                let node = Node {
                    id: config.id,
                    config,
                    peer: None,
                    disk: if member {
                        MemoryDisk::formatted()
                    } else {
                        MemoryDisk::blank()
                    },
                    joiner: !member,
                    app: App::default(),
                    incarnation: 0,
                    disk_queue: VecDeque::new(),
                    disk_free_at_us: 0,
                    timers: BTreeMap::new(),
                    paused_until: 0,
                    backlog: VecDeque::new(),
                    wiped: false,
                    proposed: 0,
                };
                (node.id, node)
            })
            .collect();
        let quorum = nodes
            .values()
            .next()
            .expect("the ensemble is not empty")
            .config
            .quorum
            .clone();
        Bus {
            nodes,
            rng: Rng(seed),
            faults: Faults::default(),
            oracle: Oracle::new(quorum),
            now: 0,
            transcript: None,
            verbose: false,
            events: BTreeMap::new(),
            sequence: 0,
            links: BTreeMap::new(),
            next_link: 0,
            next_sync: 0,
            partitions: Vec::new(),
            wiped: false,
        }
    }

    /// Returns a majority ensemble of `voters` servers, plus `joiners` non-members.
    pub fn with_joiners(seed: u64, voters: u8, joiners: u8) -> Bus {
        let quorum = QuorumConfig::majority((1..=voters).map(PeerId));
        Bus::new(seed, (1..=voters + joiners).map(|id| config(id, &quorum)))
    }

    /// Returns a majority ensemble of `voters` servers. `adjust` changes each server's settings.
    pub fn majority(seed: u64, voters: u8, adjust: impl Fn(&mut Config)) -> Bus {
        let quorum = QuorumConfig::majority((1..=voters).map(PeerId));
        Bus::new(
            seed,
            (1..=voters).map(|id| {
                let mut config = config(id, &quorum);
                adjust(&mut config);
                config
            }),
        )
    }

    pub fn start_all(&mut self) {
        for id in self.ids() {
            self.start(id);
        }
    }

    pub fn ids(&self) -> Vec<PeerId> {
        self.nodes.keys().copied().collect()
    }

    /// Boots a server from its disk, unless it is already running.
    pub fn start(&mut self, id: PeerId) {
        let node = self.nodes.get_mut(&id).expect("the server exists");
        if node.peer.is_some() {
            return;
        }
        node.incarnation += 1;
        node.peer = Some(Peer::new(node.config.clone()));
        node.app = App::default();
        node.disk_queue.clear();
        node.disk_free_at_us = self.now;
        node.timers.clear();
        node.paused_until = 0;
        node.backlog.clear();
        self.step(id, Input::Boot);
    }

    /// Crashes a server. It loses all its unsynced data or, if `Faults::jitter` is set, a random
    /// suffix of each file's unsynced data.
    pub fn crash(&mut self, id: PeerId) {
        let Bus { nodes, rng, .. } = self;
        let node = nodes.get_mut(&id).expect("the server exists");
        if node.peer.take().is_none() {
            return;
        }
        let jitter = self.faults.jitter;
        node.disk.crash(|volatile| {
            if jitter {
                rng.below(volatile as u64 + 1) as usize
            } else {
                0
            }
        });
        let links: Vec<LinkId> = self.links.keys().copied().collect();
        for link in links {
            for end in 0..2 {
                if self.links[&link].ends[end].0 == id {
                    self.close_end(link, end);
                }
            }
        }
        self.oracle.check_disks(&self.nodes);
    }

    /// Replaces the disk of a stopped server with a blank one.
    pub fn wipe(&mut self, id: PeerId) {
        let node = self.nodes.get_mut(&id).expect("the server exists");
        assert!(node.peer.is_none(), "the server must be stopped first");
        node.disk = MemoryDisk::blank();
        node.wiped = true;
    }

    /// Returns `base`, plus a random delay if `Faults::jitter` is set.
    fn sample_latency_us(&mut self, base: u64) -> u64 {
        if !self.faults.jitter {
            return base;
        }
        match self.rng.below(50) {
            0 => base + self.rng.below(300_000),
            1..=5 => base + self.rng.below(20_000),
            _ => base + self.rng.below(2_000),
        }
    }

    fn schedule(&mut self, at: u64, event: Event) {
        self.sequence += 1;
        self.events.insert((at, self.sequence), event);
    }

    /// Adds the result of `line` to the transcript, if a transcript is being recorded.
    fn record_line(&mut self, line: impl FnOnce() -> Option<String>) {
        if let Some(lines) = &mut self.transcript {
            lines.extend(line());
        }
    }

    /// Passes an input to a peer and performs the resulting effects.
    pub fn step(&mut self, id: PeerId, input: Input) {
        let node = self.nodes.get_mut(&id).expect("the server exists");
        let Some(peer) = &mut node.peer else { return };
        let mut effects = Vec::new();
        peer.step(Time(self.now), input, &mut effects);
        let incarnation = node.incarnation;
        for effect in effects {
            let node = &self.nodes[&id];
            if node.incarnation != incarnation || node.peer.is_none() {
                return;
            }
            self.perform(id, incarnation, effect);
            if self.rng.one_in(self.faults.crash) {
                self.crash(id);
                let wipes = !self.wiped && self.rng.one_in(self.faults.wipe);
                if wipes {
                    self.wiped = true;
                    self.wipe(id);
                }
                let at = self.now + self.rng.below(1_500_000);
                self.schedule(at, Event::Start { server: id });
                return;
            }
        }
    }

    /// Performs one effect of server `id`.
    fn perform(&mut self, id: PeerId, incarnation: u64, effect: Effect) {
        if self.transcript.is_some() {
            let peer_of = |link: LinkId| {
                let link = self.links.get(&link)?;
                let other = usize::from(link.ends[0].0 == id);
                Some(link.ends[other].0)
            };
            let line = describe_effect(id, &effect, peer_of);
            if self.verbose && line.is_some() {
                eprintln!("{:>9} {}", self.now, line.clone().unwrap_or_default());
            }
            self.record_line(|| line);
        }
        match effect {
            Effect::Notify { to, notification } => {
                if self.nodes.contains_key(&to)
                    && !self.is_partitioned(id, to)
                    && !self.rng.one_in(self.faults.loss)
                {
                    let at = self.now + self.sample_latency_us(1_000);
                    self.schedule(
                        at,
                        Event::Datagram {
                            to,
                            from: id,
                            notification,
                        },
                    );
                }
            }
            Effect::Connect { peer } => {
                let at = self.now + self.sample_latency_us(1_000);
                self.schedule(
                    at,
                    Event::Connect {
                        server: id,
                        incarnation,
                        to: peer,
                    },
                );
            }
            Effect::Send { link, message } => self.send(id, link, Arrival::Message(message)),
            Effect::CloseLink { link } => {
                let end = self.end_of(id, link);
                self.close_end(link, end);
            }
            Effect::Disk(op) => {
                let latency = self.sample_latency_us(100);
                let node = self.nodes.get_mut(&id).expect("the server exists");
                node.disk_queue.push_back(op);
                let at = node.disk_free_at_us.max(self.now) + latency / 2;
                node.disk_free_at_us = at;
                self.schedule(
                    at,
                    Event::Disk {
                        server: id,
                        incarnation,
                    },
                );
            }
            Effect::SetTimer { timer, at } => {
                let node = self.nodes.get_mut(&id).expect("the server exists");
                node.timers.insert(timer, at);
                self.schedule(
                    at.0,
                    Event::Timer {
                        server: id,
                        incarnation,
                        timer,
                        deadline: at,
                    },
                );
            }
            Effect::Deliver { txn, delivery } => {
                self.nodes
                    .get_mut(&id)
                    .expect("the server exists")
                    .app
                    .queue
                    .push_back(Queued::Txn(txn, delivery));
                let at = self.now + self.sample_latency_us(10);
                self.schedule(
                    at,
                    Event::Apply {
                        server: id,
                        incarnation,
                    },
                );
            }
            Effect::SyncDone { id: sync } => {
                self.nodes
                    .get_mut(&id)
                    .expect("the server exists")
                    .app
                    .queue
                    .push_back(Queued::SyncDone(sync));
                let at = self.now + self.sample_latency_us(10);
                self.schedule(
                    at,
                    Event::Apply {
                        server: id,
                        incarnation,
                    },
                );
            }
            Effect::SyncLost { .. } => {}
            Effect::Restore { zxid, chunks } => {
                let app = &mut self.nodes.get_mut(&id).expect("the server exists").app;
                app.queue.clear();
                app.state = decode(&chunks);
                self.oracle.on_restore(id, zxid, &app.state);
            }
            Effect::BeginSnapshot { snapshot, .. } => {
                self.nodes
                    .get_mut(&id)
                    .expect("the server exists")
                    .app
                    .snapshots
                    .insert(snapshot, 0);
                let at = self.now + self.sample_latency_us(200);
                self.schedule(
                    at,
                    Event::Chunk {
                        server: id,
                        incarnation,
                        snapshot,
                    },
                );
            }
            Effect::AbandonSnapshot { snapshot } => {
                self.nodes
                    .get_mut(&id)
                    .expect("the server exists")
                    .app
                    .snapshots
                    .remove(&snapshot);
            }
            Effect::RequestReceived { .. }
            | Effect::FromLearner { .. }
            | Effect::FromLeader { .. } => {}
            Effect::RoleChanged(_) => {
                self.nodes.get_mut(&id).expect("the server exists").proposed = 0
            }
            Effect::Fatal { reason } => panic!("{id} stopped: {reason}"),
            Effect::Note(note) => {
                let node = &self.nodes[&id];
                self.oracle.on_note(node, &note);
            }
        }
    }

    /// Processes the next event. Returns false if there is none.
    pub fn advance(&mut self) -> bool {
        let Some(((at, _), event)) = self.events.pop_first() else {
            return false;
        };
        self.now = self.now.max(at);
        let target = match &event {
            Event::AtLink { link, end, .. } => self.links[link].ends[*end].0,
            Event::Datagram { to, .. } => *to,
            Event::Disk { server: id, .. }
            | Event::Apply { server: id, .. }
            | Event::Chunk { server: id, .. }
            | Event::Timer { server: id, .. }
            | Event::Connect { server: id, .. }
            | Event::Resume { server: id, .. }
            | Event::Start { server: id } => *id,
        };
        let pause = self
            .rng
            .one_in(self.faults.pause)
            .then(|| self.rng.below(1_200_000));
        let node = self.nodes.get_mut(&target).expect("the server exists");
        if let (Some(pause), true) = (pause, node.paused_until <= self.now) {
            node.paused_until = self.now + pause;
            let (at, incarnation) = (node.paused_until, node.incarnation);
            self.schedule(
                at,
                Event::Resume {
                    server: target,
                    incarnation,
                },
            );
        }
        let node = self.nodes.get_mut(&target).expect("the server exists");
        match event {
            Event::Start { .. } => self.handle(event),
            Event::Resume { incarnation, .. } if node.incarnation == incarnation => {
                node.paused_until = 0;
                for event in std::mem::take(&mut node.backlog) {
                    self.handle(event);
                }
            }
            // Queue the event until the server resumes.
            _ if node.paused_until > self.now || !node.backlog.is_empty() => {
                node.backlog.push_back(event);
            }
            _ => self.handle(event),
        }
        true
    }

    /// Whether server `id` is running and has not restarted since `incarnation`.
    fn is_alive(&self, id: PeerId, incarnation: u64) -> bool {
        let node = &self.nodes[&id];
        node.incarnation == incarnation && node.peer.is_some()
    }

    fn handle(&mut self, event: Event) {
        match event {
            Event::AtLink { link, end, arrival } => self.arrive(link, end, arrival),
            Event::Datagram {
                to,
                from,
                notification,
            } => {
                self.step(to, Input::Notification { from, notification });
            }
            Event::Disk {
                server: id,
                incarnation,
            } if self.is_alive(id, incarnation) => {
                let node = self.nodes.get_mut(&id).expect("the server exists");
                let op = node
                    .disk_queue
                    .pop_front()
                    .expect("each disk event has a queued operation");
                if let Some(completion) = node.disk.perform(op) {
                    self.step(id, completion);
                }
            }
            Event::Apply {
                server: id,
                incarnation,
            } if self.is_alive(id, incarnation) => self.apply(id),
            Event::Chunk {
                server: id,
                incarnation,
                snapshot,
            } if self.is_alive(id, incarnation) => {
                self.send_snapshot_chunk(id, incarnation, snapshot)
            }
            Event::Timer {
                server: id,
                incarnation,
                timer,
                deadline: at,
            } if self.is_alive(id, incarnation) => {
                let node = self.nodes.get_mut(&id).expect("the server exists");
                if node.timers.get(&timer) == Some(&at) {
                    node.timers.remove(&timer);
                    self.step(id, Input::Timer(timer));
                }
            }
            Event::Connect {
                server: id,
                incarnation,
                to: peer,
            } if self.is_alive(id, incarnation) => self.connect(id, peer),
            Event::Start { server: id } => self.start(id),
            _ => {}
        }
    }

    /// Proposes a transaction at the leader with the highest epoch, if there is a leader.
    pub fn propose(&mut self) -> Option<Zxid> {
        let leader = self
            .nodes
            .values()
            .filter(|node| node.leads())
            .max_by_key(|node| node.peer().role().epoch)?
            .id;
        self.propose_at(leader)
    }

    /// Proposes a transaction at `leader`. Returns `None` if it is paused or may not propose.
    pub fn propose_at(&mut self, leader: PeerId) -> Option<Zxid> {
        let node = self.nodes.get_mut(&leader)?;
        if !node.backlog.is_empty()
            || node.paused_until > self.now
            || node.peer().proposals_left() == 0
        {
            return None;
        }
        node.proposed += 1;
        let zxid = Zxid::new(node.peer().role().epoch, node.proposed);
        let payload: Payload = format!("{leader} {zxid}").into_bytes().into();
        self.step(leader, Input::Propose { zxid, payload });
        Some(zxid)
    }

    /// Proposes a reconfiguration at the leader with the highest epoch.
    pub fn reconfigure(&mut self, quorum: QuorumConfig) -> Result<Zxid, ReconfigureRefusal> {
        let leader = self.nodes.values_mut().filter(|node| node.leads());
        let leader = leader.max_by_key(|node| node.peer().role().epoch);
        let node = leader.ok_or(ReconfigureRefusal::NotLeading)?;
        let peer = node.peer();
        if !node.backlog.is_empty() || node.paused_until > self.now || peer.proposals_left() == 0 {
            return Err(ReconfigureRefusal::NotLeading);
        }
        peer.may_reconfigure(&quorum)?;
        let zxid = Zxid::new(peer.role().epoch, node.proposed + 1);
        node.proposed += 1;
        let input = Input::Reconfigure {
            zxid,
            quorum,
            payload: b"reconfigured"[..].into(),
        };
        let id = node.id;
        self.step(id, input);
        Ok(zxid)
    }

    /// Requests a sync barrier at a server. `quorum` requires the leader to confirm its leadership
    /// first. The oracle records what must be visible after the barrier.
    pub fn sync_at(&mut self, id: PeerId, quorum: bool) {
        self.next_sync += 1;
        let sync = SyncId(self.next_sync);
        if self.nodes[&id].peer.is_some() && self.nodes[&id].paused_until <= self.now {
            self.oracle.on_sync_requested(sync, quorum);
            self.step(id, Input::Sync { id: sync, quorum });
        }
    }

    /// Runs for `us` microseconds of virtual time.
    pub fn run_for(&mut self, us: u64) {
        let end = self.now + us;
        while self
            .events
            .first_key_value()
            .is_some_and(|((at, _), _)| *at <= end)
        {
            self.advance();
        }
        self.now = end;
    }

    /// Runs until `done` returns true.
    ///
    /// # Panics
    ///
    /// Panics with each server's state if `done` is still false after `us` microseconds. `what`
    /// describes the condition in that message.
    pub fn run_until(&mut self, us: u64, what: &str, mut done: impl FnMut(&Bus) -> bool) {
        let end = self.now + us;
        while !done(self) {
            let in_time = self
                .events
                .first_key_value()
                .is_some_and(|((at, _), _)| *at <= end);
            assert!(
                in_time,
                "timed out waiting until {what}\n{}",
                self.describe_servers()
            );
            self.advance();
        }
    }

    /// Whether all servers are serving and have applied the leader's whole log.
    pub fn settled(&self) -> bool {
        let leader = self.nodes.values().find(|node| node.leads());
        leader.is_some_and(|leader| {
            let last = leader.peer().last_logged();
            self.nodes.values().all(|node| {
                node.serves()
                    && node.peer().role().epoch == leader.peer().role().epoch
                    && node.app.state.last().map_or(Zxid::ZERO, |txn| txn.zxid) == last
                    && node.app.queue.is_empty()
            })
        })
    }

    /// Runs until `settled` returns true, then checks the disks.
    pub fn settle(&mut self) {
        self.run_until(60_000_000, "all serve and agree", Bus::settled);
        self.oracle.check_disks(&self.nodes);
    }

    /// Describes each server's state and what it is waiting for.
    pub fn describe_servers(&self) -> String {
        let mut text = String::new();
        for node in self.nodes.values() {
            let line = match &node.peer {
                None => "down".to_string(),
                Some(peer) => {
                    let role = peer.role();
                    format!(
                        "{:?} {:?} {} follows {:?}, logged {}, committed {}, {}: waits for {}",
                        role.state,
                        role.phase,
                        role.epoch,
                        role.leader,
                        peer.last_logged(),
                        peer.last_committed(),
                        peer.membership(),
                        peer.waiting_for()
                    )
                }
            };
            text += &format!("{}: {line}\n", node.id);
        }
        text
    }

    /// Returns the transcript since the last call.
    pub fn take_transcript(&mut self) -> String {
        let lines = self.transcript.replace(Vec::new()).unwrap_or_default();
        lines.join("\n")
    }
}

/// Whether `note` is the coverage mark `name`.
pub fn is_mark(note: &Note, name: &str) -> bool {
    matches!(note, Note::Mark(mark) if *mark == name)
}
