//! Sequential specification of a FIFO queue with a `drain` operation.
//!
//! A drain is one call that returns a list of dequeued elements. It is not atomic. As in Jepsen's
//! clients, it is a sequence of dequeues within its interval, and other operations may interleave.
//! Jepsen's `expand-queue-drain-ops` instead places all those dequeues at the drain's completion,
//! which rejects legal histories with concurrent dequeues.
//!
//! As in Jepsen, a drain does not assert that the queue became empty.
//! `zabsim_histories::intake::leftovers` reports the elements that remained.

use super::queue::{Queue, QueueAction, QueueState};
use crate::trie::{Arrays, EMPTY, Name};
use crate::{Call, InferredOutcome, Position, Spec};

/// A FIFO queue of numbered elements that supports drains.
#[derive(Clone, Debug)]
pub struct Drained {
    queue: Queue,
    /// The arena for the `progress` arrays of all states.
    progress: Arrays,
}

/// An operation on a [`Drained`] queue with its result.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum DrainAction {
    /// An ordinary queue operation.
    Queue(QueueAction),
    /// A drain dequeued an element. The actions of one drain must take effect in `place` order.
    Taken {
        /// The number of the drain, counted from 0.
        drain: u32,
        /// The element's index in the drain's result.
        place: u32,
        /// The dequeued element.
        element: u32,
    },
}

/// The state of a `Drained` queue.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct DrainState {
    queue: QueueState,
    /// For each drain, the `place` of the last element that it has dequeued.
    progress: Name,
}

impl Drained {
    /// Creates a queue for at most `enqueued` elements and `drains` drains.
    pub fn new(enqueued: usize, drains: usize) -> Drained {
        Drained {
            queue: Queue::new(enqueued),
            progress: Arrays::new(drains),
        }
    }
}

impl DrainAction {
    /// The equivalent action on the underlying queue.
    fn queue_action(&self) -> QueueAction {
        match *self {
            DrainAction::Queue(action) => action,
            DrainAction::Taken { element, .. } => QueueAction::Dequeue(element),
        }
    }
}

fn to_queue_calls(calls: &[Call<DrainAction>]) -> Vec<Call<QueueAction>> {
    let calls = calls.iter().cloned();
    calls
        .map(|call| call.map(|action| action.queue_action()))
        .collect()
}

impl Spec for Drained {
    type State = DrainState;
    type Action = DrainAction;

    fn initial(&mut self) -> DrainState {
        DrainState {
            queue: self.queue.initial(),
            progress: self.progress.empty(),
        }
    }

    fn step(&mut self, state: DrainState, action: &DrainAction, known: bool) -> Option<DrainState> {
        let DrainState { queue, progress } = state;
        match *action {
            DrainAction::Queue(action) => Some(DrainState {
                queue: self.queue.step(queue, &action, known)?,
                progress,
            }),
            DrainAction::Taken {
                drain,
                place,
                element,
            } => {
                let last = self.progress.get(progress, drain);
                if last != EMPTY && last >= place {
                    return None;
                }
                Some(DrainState {
                    queue: (self.queue).step(queue, &QueueAction::Dequeue(element), known)?,
                    progress: self.progress.with(progress, drain, place),
                })
            }
        }
    }

    fn is_pure(&self, action: &DrainAction, known: bool) -> bool {
        match action {
            DrainAction::Queue(action) => self.queue.is_pure(action, known),
            DrainAction::Taken { .. } => false,
        }
    }

    fn settle(&self, calls: &[Call<DrainAction>]) -> Vec<(u32, InferredOutcome)> {
        self.queue.settle(&to_queue_calls(calls))
    }

    fn foresee(&mut self, calls: &[Call<DrainAction>]) -> Result<(), u32> {
        self.queue.foresee(&to_queue_calls(calls))
    }

    fn opens(&self, action: &DrainAction) -> Position {
        self.queue.opens(&action.queue_action())
    }

    fn comes_before(&self, first: &DrainAction, then: &DrainAction) -> bool {
        self.queue
            .comes_before(&first.queue_action(), &then.queue_action())
    }

    fn is_futile(&self, state: DrainState, action: &DrainAction) -> bool {
        self.queue.is_futile(state.queue, &action.queue_action())
    }

    fn rank(&self, action: &DrainAction) -> Option<(u8, Position)> {
        self.queue.rank(&action.queue_action())
    }

    fn bytes(&self) -> usize {
        self.queue.bytes() + self.progress.bytes()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Call, Effort, History, Outcome, check};

    /// Whether the calls, each given as invocation, completion and action, are linearizable.
    fn is_legal(calls: &[(u32, u32, DrainAction)]) -> bool {
        let calls = calls.iter().map(|(call, ret, action)| Call {
            call: *call,
            ret: *ret,
            known: true,
            action: *action,
        });
        let history = History::new(calls.collect());
        match check(&mut Drained::new(8, 2), &history, Effort::default()) {
            Outcome::Legal(_) => true,
            Outcome::Illegal(_) => false,
            Outcome::Unknown { .. } => panic!("a small history must be decided"),
        }
    }

    fn put(element: u32) -> DrainAction {
        DrainAction::Queue(QueueAction::Enqueue(element))
    }

    fn taken(drain: u32, place: u32, element: u32) -> DrainAction {
        DrainAction::Taken {
            drain,
            place,
            element,
        }
    }

    /// A drain's result must match the order of the enqueues, unless those were concurrent.
    #[test]
    fn a_drain_dequeues_in_the_order_of_its_result() {
        let drained = |first: u32, second: u32, concurrent: bool| {
            let ret = if concurrent { 4 } else { 2 };
            is_legal(&[
                (1, ret, put(1)),
                (3, 5, put(2)),
                (6, 8, taken(0, 0, first)),
                (7, 9, taken(0, 1, second)),
            ])
        };
        assert!(drained(1, 2, false) && drained(1, 2, true) && drained(2, 1, true));
        assert!(!drained(2, 1, false), "1 was enqueued before 2");
        assert!(!drained(1, 1, false), "enqueued once, dequeued twice");
    }

    /// A dequeue or a second drain may take an element in the middle of a drain.
    #[test]
    fn other_dequeues_may_interleave_with_a_drain() {
        let put = [(1, 2, put(1)), (3, 4, put(2)), (5, 6, put(3))];
        let other = DrainAction::Queue(QueueAction::Dequeue(2));
        let rest = [(7, 11, taken(0, 0, 1)), (8, 12, taken(0, 1, 3))];
        assert!(is_legal(&[&put[..], &[(9, 10, other)], &rest].concat()));
        let second = [(9, 10, taken(1, 0, 2))];
        assert!(is_legal(&[&put[..], &rest, &second].concat()));
        let late = [(13, 14, taken(1, 0, 2))];
        assert!(
            !is_legal(&[&put[..], &rest, &late].concat()),
            "3 was enqueued after 2"
        );
    }
}
