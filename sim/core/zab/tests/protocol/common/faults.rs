//! The probabilities of random faults, and the faults that affect a server. `links.rs` has the
//! faults of links.

use super::Bus;
use zab::{LinkId, MemoryDisk, PeerId};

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

impl Bus {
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

    /// Returns `base` microseconds, plus a random delay if `Faults::jitter` is set. The delay is
    /// usually below 2 ms. One in ten is up to 20 ms, and one in fifty up to 300 ms.
    pub(super) fn sample_latency_us(&mut self, base: u64) -> u64 {
        if !self.faults.jitter {
            return base;
        }
        match self.rng.below(50) {
            0 => base + self.rng.below(300_000),
            1..=5 => base + self.rng.below(20_000),
            _ => base + self.rng.below(2_000),
        }
    }
}
