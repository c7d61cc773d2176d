//! Sequential specification of a FIFO queue (Herlihy and Wing, TOPLAS 1990, sections 1 and 2).
//!
//! The state is a sequence, initially empty, that may contain duplicates. `Enqueue(x)` appends `x`.
//! `Dequeue(x)` requires `x` at the head and removes it. `Empty` requires an empty queue.

mod constraints;

use crate::trie::{Arrays, EMPTY, Name};
use crate::{Call, InferredOutcome, Position, Spec};
use constraints::QueueConstraints;

/// The result of a dequeue with unknown outcome, which matches any element.
pub const ANY: u32 = u32::MAX;

/// A FIFO queue of numbered elements.
#[derive(Clone, Debug)]
pub struct Queue {
    /// The arena for the `content` arrays of all states.
    contents: Arrays,
    /// Ordering constraints that are derived from the history to prune the search.
    constraints: QueueConstraints,
}

/// An operation on a [`Queue`] with its result.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum QueueAction {
    /// The element was enqueued.
    Enqueue(u32),
    /// This element was dequeued, or [`ANY`] if the outcome is unknown.
    Dequeue(u32),
    /// A dequeue found the queue empty.
    Empty,
}

/// The state of a `Queue`. The queue holds the elements of `content` at the indexes `first..end`.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct QueueState {
    /// The elements, indexed by enqueue order.
    content: Name,
    first: u32,
    end: u32,
}

impl Queue {
    /// Creates a queue for at most `enqueued` enqueue operations.
    pub fn new(enqueued: usize) -> Queue {
        Queue {
            contents: Arrays::new(enqueued),
            constraints: QueueConstraints::default(),
        }
    }
}

impl Spec for Queue {
    type State = QueueState;
    type Action = QueueAction;

    fn initial(&mut self) -> QueueState {
        QueueState {
            content: self.contents.empty(),
            first: 0,
            end: 0,
        }
    }

    fn step(&mut self, state: QueueState, action: &QueueAction, known: bool) -> Option<QueueState> {
        let QueueState {
            content,
            first,
            end,
        } = state;
        match *action {
            QueueAction::Enqueue(element) => Some(QueueState {
                content: self.contents.with(content, end, element),
                first,
                end: end + 1,
            }),
            QueueAction::Dequeue(element) => {
                let is_at_head = || self.contents.get(content, first) == element;
                let is_legal = first < end && (!known && element == ANY || is_at_head());
                is_legal.then(|| QueueState {
                    content: self.contents.with(content, first, EMPTY),
                    first: first + 1,
                    end,
                })
            }
            QueueAction::Empty => (first == end && known).then_some(state),
        }
    }

    fn is_pure(&self, action: &QueueAction, _known: bool) -> bool {
        *action == QueueAction::Empty
    }

    fn settle(&self, calls: &[Call<QueueAction>]) -> Vec<(u32, InferredOutcome)> {
        constraints::settle(calls)
    }

    fn foresee(&mut self, calls: &[Call<QueueAction>]) -> Result<(), u32> {
        self.constraints = QueueConstraints::new(calls)?;
        Ok(())
    }

    fn opens(&self, action: &QueueAction) -> Position {
        self.constraints.opens(action)
    }

    fn comes_before(&self, first: &QueueAction, then: &QueueAction) -> bool {
        self.constraints.comes_before(first, then)
    }

    fn is_futile(&self, state: QueueState, action: &QueueAction) -> bool {
        matches!(action, QueueAction::Dequeue(_))
            && self
                .constraints
                .is_claimed(self.contents.get(state.content, state.first))
    }

    fn rank(&self, action: &QueueAction) -> Option<(u8, Position)> {
        self.constraints.rank(action)
    }

    fn bytes(&self) -> usize {
        self.contents.bytes()
    }
}
