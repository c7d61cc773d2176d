//! A minimal simulator for testing the `zab` crate: links, disks, applications and clocks, with an
//! oracle that checks every step.
//!
//! The project's real simulator depends on this crate, so it cannot be used here.

mod app;
mod effects;
mod events;
mod faults;
mod links;
mod node;
mod oracle;
mod requests;
mod rng;
mod run;
pub mod solo;
mod transcript;

pub use app::{App, decode};
pub use faults::Faults;
pub use node::Node;
pub use oracle::Oracle;
pub use rng::Rng;
pub use transcript::{describe, describe_effect};

use events::Event;
use links::Link;
use std::collections::{BTreeMap, VecDeque};
use zab::{Config, Input, LinkId, MemoryDisk, Peer, PeerId, QuorumConfig};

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

    /// Returns the transcript since the last call.
    pub fn take_transcript(&mut self) -> String {
        let lines = self.transcript.replace(Vec::new()).unwrap_or_default();
        lines.join("\n")
    }
}
