//! The state of one test server: its peer, disk, application, timers and pause.

use super::{App, Event};
use std::collections::{BTreeMap, VecDeque};
use zab::{Config, DiskOp, MemoryDisk, Peer, PeerId, PeerState, Phase, Time, Timer};

/// A simulated server.
pub struct Node {
    pub id: PeerId,
    pub config: Config,
    /// The ZAB state machine, or `None` while the server is down.
    pub peer: Option<Peer>,
    pub disk: MemoryDisk,
    /// The test application, which applies the transactions that the peer delivers.
    pub app: App,
    /// Increases with each restart. Events for an earlier incarnation are ignored.
    pub(super) incarnation: u64,
    /// The disk operations that the peer has issued and the disk has not yet performed.
    pub(super) disk_queue: VecDeque<DiskOp>,
    /// The time at which the disk finishes its last queued operation.
    pub(super) disk_free_at_us: u64,
    /// The current deadline of each timer that is set.
    pub(super) timers: BTreeMap<Timer, Time>,
    /// The server handles no events before this time, in microseconds.
    pub(super) paused_until: u64,
    /// The events that arrived during a pause.
    pub(super) backlog: VecDeque<Event>,
    /// Whether the server's disk has ever been wiped.
    pub wiped: bool,
    /// Whether the server starts as a non-member with a blank disk.
    pub joiner: bool,
    /// The number of transactions proposed since the last role change.
    pub(super) proposed: u32,
}

impl Node {
    /// Returns the running peer. Panics if the server is down.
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
