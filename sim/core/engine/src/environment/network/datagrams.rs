//! Election messages, modeled as datagrams. Faults can drop or duplicate them, and a blocked path
//! keeps only the newest message. A duplicate can arrive long after its sender has changed its
//! vote. Such stale votes can make the wrong server win, which tests that ZAB stays safe whichever
//! server is elected.

use super::{Net, Node};
use crate::environment::event_queue::{Event, Queue};
use crate::spec::streams;
use zabsim_random::Stream;
use zabsim_types::Time;

/// An in-flight election message.
#[derive(Clone, Debug)]
pub(crate) struct Datagram {
    /// The sending server.
    pub(crate) from: Node,
    /// The receiving server.
    pub(crate) to: Node,
    /// The message.
    pub(crate) notification: zab::Notification,
    /// The message's number in the run's diagram, if one is recorded.
    pub(crate) number: u32,
}

/// Upper bounds for the delay of a duplicate, in microseconds. One bound is picked at random for
/// each duplicate.
const DUPLICATE_DELAY_US_MAX: [u64; 3] = [0, 300_000, 5_000_000];

/// Duplication stops at this many in-flight messages. Servers reply to each other's notifications,
/// so duplicates would otherwise multiply without bound.
const IN_FLIGHT_MAX: usize = 256;

/// More in-flight messages than this mean that the servers multiply them without bound.
const STORM_IN_FLIGHT: usize = 20_000;

/// All in-flight election messages.
#[derive(Debug)]
pub(super) struct Datagrams {
    /// The messages by slot index. A delivery event refers to its message by that index.
    slots: Vec<Option<Datagram>>,
    /// The indexes of the empty slots.
    free: Vec<u32>,
    /// The active loss faults, as (injection ID, (loss rate, duplication rate)). Rates are per
    /// 1,000 messages.
    pub(super) loss: Vec<(u32, (u32, u32))>,
    /// Decides which messages are lost or duplicated.
    loss_stream: Stream,
}

impl Datagrams {
    pub(super) fn new(seed: u64) -> Datagrams {
        Datagrams {
            slots: Vec::new(),
            free: Vec::new(),
            loss: Vec::new(),
            loss_stream: Stream::new(seed, streams::ELECTION_LOSS, 0),
        }
    }

    fn in_flight(&self) -> usize {
        self.slots.len() - self.free.len()
    }

    /// Stores a message and returns the index of its slot.
    fn enqueue(&mut self, datagram: Datagram) -> u32 {
        let slot = match self.free.pop() {
            Some(slot) => slot,
            None => {
                self.slots.push(None);
                self.slots.len() as u32 - 1
            }
        };
        self.slots[slot as usize] = Some(datagram);
        slot
    }
}

impl Net {
    /// Sends an election message.
    pub(crate) fn notify(&mut self, queue: &mut Queue, now: Time, datagram: Datagram) {
        let path = self.paths.index(datagram.from, datagram.to);
        let path_state = self.paths.get(path);
        if !path_state.is_open() {
            path_state.waiting = Some(datagram);
            return;
        }
        let (mut lost, mut copies) = (false, 1);
        for (_, (lost_per_mille, repeated_per_mille)) in &self.datagrams.loss {
            lost |= self.datagrams.loss_stream.per_mille(*lost_per_mille);
            copies += u32::from(self.datagrams.loss_stream.per_mille(*repeated_per_mille));
        }
        if lost {
            path_state.impair(now);
            return;
        }
        if self.datagrams.in_flight() >= IN_FLIGHT_MAX {
            copies = 1;
        }
        for copy in 0..copies {
            let mut due = now.plus(self.paths.latency(path));
            if copy > 0 {
                let stream = &mut self.datagrams.loss_stream;
                let max = *stream.pick(&DUPLICATE_DELAY_US_MAX);
                due = due.plus(stream.range((0, max)));
                self.paths.get(path).impair(due);
            }
            self.paths.get(path).carry(due);
            let slot = self.datagrams.enqueue(datagram.clone());
            queue.push(due, Event::DatagramArrival { slot });
        }
    }

    /// Whether election messages multiply so fast that the run would never end.
    pub(crate) fn has_election_storm(&self) -> bool {
        self.datagrams.in_flight() > STORM_IN_FLIGHT
    }

    /// Takes the arriving election message out of `slot`. Returns `None` if its path was blocked
    /// after it was sent.
    pub(crate) fn take_datagram(&mut self, slot: u32) -> Option<Datagram> {
        let datagram = self.datagrams.slots[slot as usize].take()?;
        self.datagrams.free.push(slot);
        let path_state = self.paths.between(datagram.from, datagram.to);
        if path_state.is_open() {
            return Some(datagram);
        }
        path_state.waiting.get_or_insert(datagram);
        None
    }

    /// Sends the message that was held on a path that has reopened.
    pub(super) fn resume_datagrams(&mut self, queue: &mut Queue, now: Time, from: Node, to: Node) {
        if let Some(datagram) = self.paths.between(from, to).waiting.take() {
            self.notify(queue, now, datagram);
        }
    }
}
