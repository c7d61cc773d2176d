//! FIFO links between servers. A break can lose in-flight messages, and the two ends may notice it
//! at different times.

use super::{Bus, Event};
use zab::{Input, LinkId, Message, PeerId};

/// A connection between a learner and a leader. Each array has the learner's end at index 0.
pub(super) struct Link {
    /// The server at each end, with its incarnation (restart count) when the link was opened.
    pub(super) ends: [(PeerId, u64); 2],
    /// Whether each end is still open.
    pub(super) open: [bool; 2],
    /// The latest scheduled arrival at each end, which keeps the link FIFO.
    pub(super) last_arrival_us: [u64; 2],
    /// Whether the link has broken.
    pub(super) broken: bool,
}

/// An event that reaches one end of a link.
pub(super) enum Arrival {
    Opened,
    Message(Message),
    Broken,
}

impl Bus {
    /// Returns the index of `id`'s end of the link: 0 for the learner and 1 for the leader.
    pub(super) fn end_of(&self, id: PeerId, link: LinkId) -> usize {
        let ends = &self.links[&link].ends;
        usize::from(ends[0].0 != id)
    }

    /// Schedules `arrival` at the other end of the link, and may break the link at random.
    pub(super) fn send(&mut self, from: PeerId, link: LinkId, arrival: Arrival) {
        let latency = self.sample_latency_us(1_000);
        let breaks = self.rng.one_in(self.faults.breaks);
        let to = 1 - self.end_of(from, link);
        let state = self.links.get_mut(&link).expect("the link exists");
        let at = state.last_arrival_us[to].max(self.now + latency);
        state.last_arrival_us[to] = at;
        self.schedule(
            at,
            Event::AtLink {
                link,
                end: to,
                arrival,
            },
        );
        if breaks {
            self.break_link(link);
        }
    }

    /// Breaks the link. In-flight messages may be lost, and each end notices after its own delay.
    pub fn break_link(&mut self, link: LinkId) {
        if self.links[&link].broken {
            return;
        }
        let in_flight: Vec<(u64, u64)> = self
            .events
            .iter()
            .filter(|(_, event)| matches!(event, Event::AtLink { link: id, .. } if *id == link))
            .map(|(key, _)| *key)
            .collect();
        // `kept` is the number of events that still arrive. `cut` records which ends have lost one.
        let mut kept = self.rng.below(in_flight.len() as u64 + 1);
        let mut cut = [false; 2];
        for key in in_flight {
            // A prefix of each direction still arrives.
            let end = match &self.events[&key] {
                Event::AtLink { end, .. } => *end,
                _ => unreachable!(),
            };
            if kept == 0 || cut[end] {
                cut[end] = true;
                self.events.remove(&key);
            } else {
                kept -= 1;
            }
        }
        for end in 0..2 {
            let latency = self.sample_latency_us(1_000);
            let state = self.links.get_mut(&link).expect("the link exists");
            let at = state.last_arrival_us[end].max(self.now + latency);
            state.last_arrival_us[end] = at;
            self.schedule(
                at,
                Event::AtLink {
                    link,
                    end,
                    arrival: Arrival::Broken,
                },
            );
        }
        self.links.get_mut(&link).expect("the link exists").broken = true;
    }

    /// Closes one end. The other end receives a prefix of what was sent, then sees the break.
    pub(super) fn close_end(&mut self, link: LinkId, end: usize) {
        let state = self.links.get_mut(&link).expect("the link exists");
        if !std::mem::replace(&mut state.open[end], false) || state.broken {
            return;
        }
        self.break_link(link);
    }

    pub(super) fn is_partitioned(&self, a: PeerId, b: PeerId) -> bool {
        self.partitions.contains(&(a, b)) || self.partitions.contains(&(b, a))
    }

    /// Partitions two servers from each other.
    pub fn partition(&mut self, a: PeerId, b: PeerId) {
        self.partitions.push((a, b));
        let links: Vec<LinkId> = self
            .links
            .iter()
            .filter(|(_, link)| {
                let ends = [link.ends[0].0, link.ends[1].0];
                ends == [a, b] || ends == [b, a]
            })
            .map(|(id, _)| *id)
            .collect();
        for link in links {
            self.break_link(link);
        }
    }

    /// Opens a link from the learner `id` to `peer`, or reports to the learner that connecting
    /// failed.
    pub(super) fn connect(&mut self, id: PeerId, peer: PeerId) {
        let target = self.nodes.get(&peer);
        let refused = target.is_none_or(|node| node.peer.is_none())
            || self.is_partitioned(id, peer)
            || self.rng.one_in(self.faults.refuse);
        if refused {
            self.step(id, Input::ConnectFailed { peer });
            return;
        }
        self.next_link += 1;
        let link = LinkId(self.next_link);
        let ends = [id, peer].map(|id| (id, self.nodes[&id].incarnation));
        self.links.insert(
            link,
            Link {
                ends,
                open: [true; 2],
                last_arrival_us: [self.now; 2],
                broken: false,
            },
        );
        for end in 0..2 {
            let latency = self.sample_latency_us(500);
            let state = self
                .links
                .get_mut(&link)
                .expect("the link was just inserted");
            let at = state.last_arrival_us[end].max(self.now + latency);
            state.last_arrival_us[end] = at;
            self.schedule(
                at,
                Event::AtLink {
                    link,
                    end,
                    arrival: Arrival::Opened,
                },
            );
        }
    }

    /// Passes `arrival` to the server at `end`, unless that server has closed the link or crashed.
    pub(super) fn arrive(&mut self, link: LinkId, end: usize, arrival: Arrival) {
        let state = &self.links[&link];
        let (id, incarnation) = state.ends[end];
        if !state.open[end] || !self.is_alive(id, incarnation) {
            return;
        }
        let input = match arrival {
            Arrival::Opened => Input::LinkOpened {
                link,
                peer: state.ends[1 - end].0,
                outgoing: end == 0,
            },
            Arrival::Message(message) => Input::Message { link, message },
            Arrival::Broken => {
                self.links.get_mut(&link).expect("the link exists").open[end] = false;
                Input::LinkBroken { link }
            }
        };
        self.step(id, input);
    }
}
