//! The event queue. Events are ordered by time and then by insertion, so the order of simultaneous
//! events is deterministic.

use std::cmp::Ordering;
use std::collections::binary_heap::{BinaryHeap, PeekMut};
use zabsim_types::Time;

/// A scheduled event. Events are small because payloads stay in their links, disks and ports.
///
/// `server` and `client` are zero-based indexes. An event that could outlive a restart carries the
/// process's `incarnation`, which each crash increments. Likewise, a timer event carries the
/// timer's `generation`. An event with an outdated value is ignored.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Event {
    /// The first item in one direction of a link arrives.
    Link { link: u32, direction: u8 },
    /// A connection attempt times out, unless it has already succeeded.
    ConnectTimeout { link: u32 },
    /// An election message arrives. `slot` is its index among the in-flight messages.
    Datagram { slot: u32 },
    /// A server's timer expires.
    Timer {
        server: u8,
        timer: u8,
        generation: u32,
    },
    /// A stage of a server's pipeline runs.
    Stage {
        server: u8,
        stage: u8,
        incarnation: u32,
    },
    /// A disk's oldest queued operation completes.
    Disk { server: u8, incarnation: u32 },
    /// A host (the machine of a program or real server) has a packet, an effect, a timer or a step
    /// due.
    Host { host: u32 },
    /// The simulator has frames, or instructions to apply faults, to pass to the hosts of programs.
    Exchange,
    /// The supervisor, which restarts stopped processes, starts a server.
    Start { server: u8, incarnation: u32 },
    /// A client's session timer expires.
    ClientTimer { client: u32, generation: u32 },
    /// A program's sleep ends. `sleeper` identifies the sleep.
    Wake {
        client: u32,
        incarnation: u32,
        sleeper: u32,
    },
    /// The fault with this index fires.
    Inject { fault: u32 },
    /// An active fault ends. `injection` identifies one firing of a fault.
    Undo { injection: u32 },
    /// The next step of a multi-step fault (rolling restart, flapping) is due.
    Continue { injection: u32, step: u32 },
    /// A scripted operation is passed to its client.
    Op { op: u32 },
    /// A second connection that a fault opened for a client's session closes.
    CloseDuplicate { link: u32 },
}

/// A queue entry. The *greater* entry is due first, because `BinaryHeap` is a max-heap.
#[derive(Clone, Copy, Debug)]
struct Entry {
    at: Time,
    /// The insertion sequence number. It is unique, so the event itself never affects the order.
    number: u64,
    event: Event,
}

impl Entry {
    /// Packs the sort key into one integer, because comparisons dominate the cost of the queue.
    #[inline]
    fn sort_key(&self) -> u128 {
        u128::from(self.at.0) << 64 | u128::from(self.number)
    }
}

impl Ord for Entry {
    #[inline]
    fn cmp(&self, other: &Entry) -> Ordering {
        other.sort_key().cmp(&self.sort_key())
    }
}

impl PartialOrd for Entry {
    #[inline]
    fn partial_cmp(&self, other: &Entry) -> Option<Ordering> {
        Some(self.cmp(other))
    }
    // `BinaryHeap` compares only with `<=`, so a direct implementation speeds up the queue.
    #[inline]
    fn le(&self, other: &Entry) -> bool {
        other.sort_key() <= self.sort_key()
    }
}

impl PartialEq for Entry {
    fn eq(&self, other: &Entry) -> bool {
        self.sort_key() == other.sort_key()
    }
}

impl Eq for Entry {}

/// A priority queue of events. Most events are due soon, while hundreds of timers and sleeps are
/// due much later, so imminent events use a short sorted list and bypass the heap.
#[derive(Debug, Default)]
pub(crate) struct Queue {
    /// Imminent events, sorted so that the last is due first.
    soon: Vec<Entry>,
    /// All other events.
    later: BinaryHeap<Entry>,
    /// The time of the most recently popped event.
    now: Time,
    /// Number of events scheduled so far, which is the source of sequence numbers.
    scheduled: u64,
}

/// An event enters the short list, `Queue::soon`, only if it is due within this many microseconds.
/// This limit affects only speed, never the order.
const SOON_US: u64 = 10_000;
/// Maximum length of the short list. This limit affects only speed, never the order.
const SOON_MAX: usize = 64;

/// A flag in a sequence number that orders an event after the ordinary events with the same time.
const ORDER_LAST_FLAG: u64 = 1 << 63;

impl Queue {
    /// Schedules `event` after all ordinary events at time `at`, even those that are pushed later.
    /// An ordinary event is one that `push` scheduled.
    pub(crate) fn push_last(&mut self, at: Time, event: Event) {
        self.scheduled += 1;
        self.later.push(Entry {
            at,
            number: ORDER_LAST_FLAG | self.scheduled,
            event,
        });
    }

    /// Whether an event from [`push`](Self::push) is due at `now`.
    pub(crate) fn has_ordinary_due(&self, now: Time) -> bool {
        let next = self.soon.last().max(self.later.peek());
        next.is_some_and(|due| due.at <= now && due.number < ORDER_LAST_FLAG)
    }

    /// Removes the events for which `keeps` returns false.
    pub(crate) fn retain(&mut self, keeps: impl Fn(&Event) -> bool) {
        self.soon.retain(|due| keeps(&due.event));
        self.later.retain(|due| keeps(&due.event));
    }

    /// Schedules `event` at time `at`.
    #[inline]
    pub(crate) fn push(&mut self, at: Time, event: Event) {
        self.scheduled += 1;
        let due = Entry {
            at,
            number: self.scheduled,
            event,
        };
        if at.0.saturating_sub(self.now.0) > SOON_US || self.soon.len() == SOON_MAX {
            return self.later.push(due);
        }
        let mut index = self.soon.len();
        self.soon.push(due);
        while index > 0 && self.soon[index - 1].at <= at {
            self.soon[index] = self.soon[index - 1];
            index -= 1;
        }
        self.soon[index] = due;
    }

    /// Iterates over all pending events in unspecified order.
    pub(crate) fn events(&self) -> impl Iterator<Item = &Event> {
        self.soon.iter().chain(&self.later).map(|due| &due.event)
    }

    /// Returns the time of the next event, or `None` if the queue is empty.
    pub(crate) fn next_at(&self) -> Option<Time> {
        self.soon.last().max(self.later.peek()).map(|due| due.at)
    }

    /// Removes and returns the next event if it is due at or before `until`.
    #[inline]
    pub(crate) fn pop(&mut self, until: Time) -> Option<(Time, Event)> {
        let due = match self.soon.last() > self.later.peek() {
            true => self.soon.pop_if(|due| due.at <= until)?,
            false => PeekMut::pop(self.later.peek_mut().filter(|due| due.at <= until)?),
        };
        self.now = due.at;
        Some((due.at, due.event))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        /// Covers delays on both sides of `SOON_US`, equal times, and more than `SOON_MAX` events.
        #[test]
        fn the_short_list_preserves_event_order(rounds in prop::collection::vec((prop::collection::vec(0..8u64, 0..150), 0..8u64), 1..8)) {
            let (mut queue, mut expected) = (Queue::default(), Vec::new());
            let (mut now, mut op) = (0, 0);
            for (delays, wait) in rounds {
                for delay in delays {
                    op += 1;
                    let at = Time(now + delay * SOON_US / 4);
                    queue.push(at, Event::Op { op });
                    expected.push((at, Event::Op { op }));
                }
                now += wait * SOON_US / 4;
                expected.sort_by_key(|(at, _)| *at);
                let due: Vec<_> = expected.extract_if(.., |(at, _)| at.0 <= now).collect();
                let taken: Vec<_> = std::iter::from_fn(|| queue.pop(Time(now))).collect();
                prop_assert_eq!(taken, due);
                prop_assert_eq!(queue.next_at(), expected.first().map(|(at, _)| *at));
                prop_assert_eq!(queue.events().count(), expected.len());
            }
        }
    }

    #[test]
    fn events_are_ordered_by_time_then_insertion() {
        let mut queue = Queue::default();
        let op = |op| Event::Op { op };
        for (at, name) in [(5, 1), (3, 2), (5, 3), (3, 4), (9, 5)] {
            queue.push(Time(at), op(name));
        }
        let mut order = Vec::new();
        while let Some((at, event)) = queue.pop(Time(5)) {
            order.push((at.0, event));
        }
        assert_eq!(order, [(3, op(2)), (3, op(4)), (5, op(1)), (5, op(3))]);
        assert_eq!(queue.next_at(), Some(Time(9)));
        assert!(size_of::<Entry>() <= 32, "entries must be cheap to move");
    }
}
