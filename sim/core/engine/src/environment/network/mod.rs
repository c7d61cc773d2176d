//! The simulated network. It carries two kinds of traffic and guarantees no more than ZAB requires.
//!
//! - **Connections** (learner to leader, client to server) behave like TCP: FIFO and lossless until
//!   they break. A break can lose the last items sent, and one end may learn of the break late or
//!   never (half-open). A partition holds both in-flight and new items. Delivery resumes if the
//!   partition ends before either side gives up. Connecting through a partition times out. A
//!   process crash notifies the peer, but a machine crash does not. The peer then relies on its own
//!   timeout, or on the reset that its next packet causes once the machine is back.
//! - **Election messages** are independent datagrams and can be reordered. A partition keeps the
//!   newest message for each pair of servers and delivers it when the partition ends, like the
//!   one-element queue in ZooKeeper's `QuorumCnxManager`. The `election-loss` fault drops and
//!   duplicates election messages.
//!
//! Each direction between two processes is a *path* with its own random stream for latencies
//! (`paths.rs`). The two kinds of traffic (`connections.rs`, `datagrams.rs`) are independent of
//! each other.

mod connections;
mod datagrams;
mod paths;
#[cfg(test)]
mod tests;

pub use connections::Arrival;
pub use connections::Item;
pub use connections::LinkKind;
pub use connections::Termination;
pub(crate) use datagrams::Datagram;

use crate::environment::event_queue::Queue;
use crate::spec::Environment;
use connections::Connections;
use datagrams::Datagrams;
use paths::Paths;
use zabsim_types::Time;

/// The zero-based index of a process. Servers come first, then clients.
pub type Node = u32;

/// The simulated network between all servers and clients.
#[derive(Debug)]
pub struct Net {
    paths: Paths,
    connections: Connections,
    datagrams: Datagrams,
    /// Whether a path may have been blocked or reopened since the last `take_cuts_changed`.
    cuts_changed: bool,
}

impl Net {
    /// Creates a network of `servers` and `clients` with all paths open.
    pub(crate) fn new(
        seed: u64,
        servers: u32,
        clients: u32,
        environment: &Environment,
        connect_timeout_us: u64,
    ) -> Net {
        let mut net = Net {
            paths: Paths::new(seed, servers, environment),
            connections: Connections::new(seed, servers, connect_timeout_us),
            datagrams: Datagrams::new(seed),
            cuts_changed: false,
        };
        for _ in 0..clients {
            net.add_client();
        }
        net
    }

    /// Adds a client node.
    pub(crate) fn add_client(&mut self) {
        self.paths.add_client();
        self.connections.add_process();
    }

    /// Overrides the latency range between a client and all servers, in microseconds.
    pub(crate) fn set_latency(&mut self, client: Node, latency_us: (u64, u64)) {
        self.paths.set_latency(client, latency_us);
    }

    // Fault injection. An `injection` parameter is the ID by which `clear_delays` removes a fault's
    // effects.

    /// Blocks the path from one process to another. The path stays closed until every `block` has
    /// been matched by an `unblock`.
    pub(crate) fn block(&mut self, from: Node, to: Node) {
        self.cuts_changed = true;
        self.paths.between(from, to).blocked += 1;
    }

    /// Removes one block from a path.
    pub(crate) fn unblock(&mut self, queue: &mut Queue, now: Time, from: Node, to: Node) {
        self.cuts_changed = true;
        let blocked = &mut self.paths.between(from, to).blocked;
        assert!(*blocked > 0, "the path is not cut");
        *blocked -= 1;
        self.resume_delivery(queue, now, from, to);
    }

    /// Stalls the path from one process to another. A stall holds traffic as a block does, but is
    /// counted separately. The path stays closed until every `stall` has been matched by an
    /// `unstall`.
    pub(crate) fn stall(&mut self, from: Node, to: Node) {
        self.cuts_changed = true;
        self.paths.between(from, to).stalled += 1;
    }

    /// Removes one stall from a path.
    pub(crate) fn unstall(&mut self, queue: &mut Queue, now: Time, from: Node, to: Node) {
        self.cuts_changed = true;
        let stalled = &mut self.paths.between(from, to).stalled;
        assert!(*stalled > 0, "the path is not stalled");
        *stalled -= 1;
        self.resume_delivery(queue, now, from, to);
    }

    /// Whether the path from one process to another is blocked or stalled.
    pub(crate) fn is_cut(&self, from: Node, to: Node) -> bool {
        !self.paths.is_open(from, to)
    }

    /// Returns the time from which no fault has affected the traffic from one server to another, or
    /// `None` if the path is cut. The time is in the future while delayed traffic is in flight.
    pub(crate) fn clear_since(&self, from: Node, to: Node) -> Option<Time> {
        self.paths.clear_since(from, to)
    }

    /// Returns whether the result of [`is_cut`](Net::is_cut) may have changed since the last call.
    pub(crate) fn take_cuts_changed(&mut self) -> bool {
        std::mem::take(&mut self.cuts_changed)
    }

    /// Describes the effects of faults that remain in the network.
    pub(crate) fn remaining_fault_effects(&self) -> Vec<String> {
        let mut remaining = self.paths.remaining_fault_effects();
        if !self.datagrams.loss.is_empty() {
            remaining.push("election messages are lost".to_string());
        }
        remaining
    }

    /// Resumes delivery on a path if it is now open.
    fn resume_delivery(&mut self, queue: &mut Queue, now: Time, from: Node, to: Node) {
        if self.paths.between(from, to).is_open() {
            self.paths.reopen(now, from, to);
            self.resume_connections(queue, now, from, to);
            self.resume_datagrams(queue, now, from, to);
        }
    }

    /// Adds latency to a path for `injection`.
    pub(crate) fn delay(&mut self, injection: u32, from: Node, to: Node, extra_us: (u64, u64)) {
        self.paths
            .between(from, to)
            .delays
            .push((injection, extra_us));
    }

    /// Limits the bandwidth of a path for `injection`.
    pub(crate) fn limit(&mut self, injection: u32, from: Node, to: Node, bytes_per_s: u64) {
        self.paths
            .between(from, to)
            .limits
            .push((injection, bytes_per_s));
    }

    /// Drops and duplicates election messages for `injection`.
    pub(crate) fn set_election_loss(
        &mut self,
        injection: u32,
        lost_per_mille: u32,
        repeated_per_mille: u32,
    ) {
        self.datagrams
            .loss
            .push((injection, (lost_per_mille, repeated_per_mille)));
    }

    /// Removes the delays, bandwidth limits and message loss of `injection`.
    pub(crate) fn clear_delays(&mut self, injection: u32) {
        self.paths.clear_delays(injection);
        self.datagrams.loss.retain(|(by, _)| *by != injection);
    }
}
