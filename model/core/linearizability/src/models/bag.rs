//! Sequential specification of an unordered queue, as in Knossos.
//!
//! The state is a multiset, initially empty. `Put(x)` adds `x`. `Take(x)` requires that `x` is
//! present, and removes one copy. `Empty` requires an empty queue.

use crate::trie::{Arrays, EMPTY, Name};
use crate::{Call, InferredOutcome, Spec};
use std::collections::BTreeSet;

/// An unordered queue of numbered elements.
#[derive(Clone, Debug)]
pub struct Bag {
    /// The arena of states. Each state is an array that holds the count of each element.
    counts: Arrays,
}

/// An operation on a [`Bag`] with its result.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum BagAction {
    /// The element was enqueued.
    Put(u32),
    /// The element was dequeued.
    Take(u32),
    /// A dequeue found the queue empty.
    Empty,
}

impl Bag {
    /// Creates a queue for elements numbered below `elements`.
    pub fn new(elements: usize) -> Bag {
        Bag {
            counts: Arrays::new(elements),
        }
    }
}

impl Spec for Bag {
    type State = Name;
    type Action = BagAction;

    fn initial(&mut self) -> Name {
        self.counts.empty()
    }

    fn step(&mut self, state: Name, action: &BagAction, known: bool) -> Option<Name> {
        // Each count is stored minus one, wrapping, so that an unset entry (`EMPTY`) means zero.
        match *action {
            BagAction::Put(element) => {
                let more = self.counts.get(state, element).wrapping_add(1);
                Some(self.counts.with(state, element, more))
            }
            BagAction::Take(element) => {
                let count = self.counts.get(state, element);
                (count != EMPTY).then(|| self.counts.with(state, element, count.wrapping_sub(1)))
            }
            BagAction::Empty => (state == self.counts.empty() && known).then_some(state),
        }
    }

    fn is_pure(&self, action: &BagAction, _known: bool) -> bool {
        *action == BagAction::Empty
    }

    /// Drops calls with unknown outcome that cannot matter. A put with unknown outcome matters only
    /// if its element was dequeued. A take with unknown outcome matters only if a dequeue found the
    /// queue empty.
    fn settle(&self, calls: &[Call<BagAction>]) -> Vec<(u32, InferredOutcome)> {
        let (mut put, mut taken, mut found_empty) = (BTreeSet::new(), BTreeSet::new(), false);
        for call in calls.iter().filter(|call| call.known) {
            match call.action {
                BagAction::Put(element) => drop(put.insert(element)),
                BagAction::Take(element) => drop(taken.insert(element)),
                BagAction::Empty => found_empty = true,
            }
        }
        let unknown = (0u32..).zip(calls).filter(|(_, call)| !call.known);
        let irrelevant = unknown.filter(|(_, call)| match call.action {
            BagAction::Put(element) => !taken.contains(&element),
            BagAction::Take(element) => !found_empty || !put.contains(&element),
            BagAction::Empty => true,
        });
        irrelevant
            .map(|(at, _)| (at, InferredOutcome::Nothing))
            .collect()
    }

    fn bytes(&self) -> usize {
        self.counts.bytes()
    }
}
