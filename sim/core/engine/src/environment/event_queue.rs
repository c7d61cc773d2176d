//! The event queue. Events are ordered by time and then by insertion, so the order of simultaneous
//! events is deterministic.
//!
//! [`Queue::push`] schedules an *ordinary* event. [`Queue::push_last`] schedules an event that
//! follows all ordinary events with the same time.

use std::cmp::Ordering;
use std::collections::binary_heap::{BinaryHeap, PeekMut};
use zabsim_types::Time;

/// A scheduled event. Events are small because payloads stay in their links, disks and ports.
///
/// `server`, `client` and `host` are zero-based indexes. `link` is the number of a connection.
///
/// Two counters identify obsolete events. Each crash increments a server's `incarnation`, and a
/// timer's `generation` identifies its current event. The simulator ignores an event whose counter
/// is out of date.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[expect(
    missing_docs,
    reason = "each variant's documentation covers its fields"
)]
pub enum Event {
    // The network.
    /// The oldest in-flight item in one direction of a connection arrives. Direction 0 leads away
    /// from the process that opened the connection, and direction 1 leads back to it.
    LinkArrival { link: u32, direction: u8 },
    /// A connection attempt times out, unless it has already succeeded.
    ConnectTimeout { link: u32 },
    /// An election message arrives. `slot` is its index among the in-flight messages.
    DatagramArrival { slot: u32 },

    // Servers.
    /// A server's timer expires. `timer` is an index into `server_process::TIMERS`.
    ServerTimer {
        server: u8,
        timer: u8,
        generation: u32,
    },
    /// A stage of a server's request pipeline runs. `stage` is an index into
    /// `server_process::STAGES`.
    RunStage {
        server: u8,
        stage: u8,
        incarnation: u32,
    },
    /// The oldest queued operation on a server's disk completes.
    DiskCompletion { server: u8, incarnation: u32 },
    /// A server that is down starts again.
    RestartServer { server: u8, incarnation: u32 },
    /// An overloaded server has spent the service time of its next request.
    ServeRequest { server: u8 },

    // Hosts. A host is a simulated machine that runs an unmodified program or a real server.
    /// The simulator advances a host. It delivers the packets that have arrived, performs the
    /// sends and file writes that are due, and lets the host's processes run.
    AdvanceHost { host: u32 },
    /// The simulator passes its queued output to the unmodified programs. That output consists of
    /// the servers' responses and the instructions to start or end faults.
    DeliverToPrograms,

    // Simulated clients and tests.
    /// A client's session timer expires.
    ClientTimer { client: u32, generation: u32 },
    /// A client's async code wakes from a sleep.
    WakeClient { client: u32, sleep_id: u32 },
    /// A client whose session has ended opens a new one.
    ReopenSession { client: u32 },
    /// A client submits the scripted operation `Plan::ops[op]`.
    ScriptedOp { op: u32 },
    /// The test that drives the run wakes from the sleep that it requested with `request_id`.
    WakeTest { request_id: u32 },
    /// The simulator looks at the test's processes, and may aim a fault at one.
    PollProcesses,
    /// A test's process starts or resumes, if no fault prevents that any longer.
    UpdateProcess { index: u32 },

    // Faults. Each firing of a fault is an injection, and has its own number.
    /// The fault `Plan::faults[fault]` fires.
    FireFault { fault: u32 },
    /// An injection ends, and the simulator undoes its effects.
    EndFault { injection: u32 },
    /// A multi-step fault, such as a rolling restart, takes its next step.
    ContinueFault { injection: u32 },
    /// The simulator closes an extra connection that a fault opened for a client's session.
    CloseDuplicate { link: u32 },
    /// The warm-up ends, and the faults begin.
    EndWarmUp,
}

/// A queue entry. The *greater* entry is due first, because `BinaryHeap` is a max-heap.
#[derive(Clone, Copy, Debug)]
struct Entry {
    at: Time,
    /// The position in insertion order, combined with `ORDER_LAST_FLAG` for an event from
    /// `push_last`. It is unique, so the event itself never affects the order.
    sequence: u64,
    event: Event,
}

impl Entry {
    /// Packs the sort key into one integer, because comparisons dominate the cost of the queue.
    #[inline]
    fn sort_key(&self) -> u128 {
        u128::from(self.at.0) << 64 | u128::from(self.sequence)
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
pub struct Queue {
    /// Imminent events, sorted so that the last is due first.
    soon: Vec<Entry>,
    /// All other events.
    later: BinaryHeap<Entry>,
    /// The time of the most recently popped event.
    now: Time,
    /// Number of events scheduled so far, which is the source of sequence numbers.
    push_count: u64,
}

/// An event enters the short list, `Queue::soon`, only if it is due within this many microseconds.
/// This limit affects only speed, never the order.
const SOON_WITHIN_US: u64 = 10_000;
/// Maximum length of the short list. This limit affects only speed, never the order.
const SOON_LEN_MAX: usize = 64;

/// A flag in a sequence number that orders an event after the ordinary events with the same time.
const ORDER_LAST_FLAG: u64 = 1 << 63;

impl Queue {
    /// Schedules `event` after all ordinary events at time `at`, even those that are pushed later.
    pub fn push_last(&mut self, at: Time, event: Event) {
        self.push_count += 1;
        self.later.push(Entry {
            at,
            sequence: ORDER_LAST_FLAG | self.push_count,
            event,
        });
    }

    /// Whether an ordinary event is due at `now`.
    pub fn has_ordinary_due(&self, now: Time) -> bool {
        let next = self.soon.last().max(self.later.peek());
        next.is_some_and(|entry| entry.at <= now && entry.sequence < ORDER_LAST_FLAG)
    }

    /// Removes the events for which `keep` returns false.
    pub(crate) fn retain(&mut self, keep: impl Fn(&Event) -> bool) {
        self.soon.retain(|entry| keep(&entry.event));
        self.later.retain(|entry| keep(&entry.event));
    }

    /// Schedules `event` at time `at`, as an ordinary event.
    #[inline(always)]
    pub fn push(&mut self, at: Time, event: Event) {
        self.push_count += 1;
        let entry = Entry {
            at,
            sequence: self.push_count,
            event,
        };
        if at.0.saturating_sub(self.now.0) > SOON_WITHIN_US || self.soon.len() == SOON_LEN_MAX {
            return self.later.push(entry);
        }
        let mut index = self.soon.len();
        self.soon.push(entry);
        while index > 0 && self.soon[index - 1].at <= at {
            self.soon[index] = self.soon[index - 1];
            index -= 1;
        }
        self.soon[index] = entry;
    }

    /// Iterates over all pending events in unspecified order.
    pub(crate) fn events(&self) -> impl Iterator<Item = &Event> {
        self.soon
            .iter()
            .chain(&self.later)
            .map(|entry| &entry.event)
    }

    /// Returns the time of the next event, or `None` if the queue is empty.
    pub fn next_at(&self) -> Option<Time> {
        self.soon
            .last()
            .max(self.later.peek())
            .map(|entry| entry.at)
    }

    /// Removes and returns the next event if it is due at or before `until`.
    #[inline]
    pub(crate) fn pop(&mut self, until: Time) -> Option<(Time, Event)> {
        let entry = match self.soon.last() > self.later.peek() {
            true => self.soon.pop_if(|entry| entry.at <= until)?,
            false => PeekMut::pop(self.later.peek_mut().filter(|entry| entry.at <= until)?),
        };
        self.now = entry.at;
        Some((entry.at, entry.event))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        /// Covers delays on both sides of `SOON_WITHIN_US`, equal times, and more than
        /// `SOON_LEN_MAX` events.
        #[test]
        fn the_short_list_preserves_event_order(rounds in prop::collection::vec((prop::collection::vec(0..8u64, 0..150), 0..8u64), 1..8)) {
            let (mut queue, mut expected) = (Queue::default(), Vec::new());
            let (mut now, mut op) = (0, 0);
            for (delays, wait) in rounds {
                for delay in delays {
                    op += 1;
                    let at = Time(now + delay * SOON_WITHIN_US / 4);
                    queue.push(at, Event::ScriptedOp { op });
                    expected.push((at, Event::ScriptedOp { op }));
                }
                now += wait * SOON_WITHIN_US / 4;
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
        let op = |op| Event::ScriptedOp { op };
        for (at, index) in [(5, 1), (3, 2), (5, 3), (3, 4), (9, 5)] {
            queue.push(Time(at), op(index));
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
