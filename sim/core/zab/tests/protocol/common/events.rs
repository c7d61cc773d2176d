//! The event queue. Events are handled in order of time, except that a paused server defers its
//! events until it resumes.

use super::Bus;
use super::links::Arrival;
use zab::{Input, LinkId, Notification, PeerId, SnapshotId, Time, Timer};

/// A scheduled event. An `incarnation` identifies one start of a server. An event that has one is
/// ignored if its server has restarted since.
pub(super) enum Event {
    /// `arrival` reaches one end of `link`. `end` is 0 for the learner and 1 for the leader.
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

impl Bus {
    /// Schedules `event` at the time `at`, in microseconds. Events with equal times keep their
    /// order.
    pub(super) fn schedule(&mut self, at: u64, event: Event) {
        self.sequence += 1;
        self.events.insert((at, self.sequence), event);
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
        // Sample whether the server pauses now, and for how long (up to 1.2 seconds).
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
    pub(super) fn is_alive(&self, id: PeerId, incarnation: u64) -> bool {
        let node = &self.nodes[&id];
        node.incarnation == incarnation && node.peer.is_some()
    }

    /// Handles an event immediately, regardless of pauses.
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
}
