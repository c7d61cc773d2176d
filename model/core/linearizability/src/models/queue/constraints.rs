//! Derives constraints on the order of a FIFO queue's elements, to prune the linearizability
//! search.
//!
//! An element is *unique* if it is certainly enqueued exactly once. A unique element A precedes a
//! unique element B in three cases: A's enqueue completed before B's was invoked, A's dequeue
//! completed before B's was invoked, or A was dequeued and B was not.
//!
//! A history of unique elements is linearizable exactly if three conditions hold (Henzinger, Sezgin
//! and Vafeiadis, "Aspect-oriented linearizability proofs", CONCUR 2013, section 4). First, the
//! precedence relation is acyclic. Second, no element is dequeued before it is enqueued. Third,
//! each dequeue that found the queue empty overlaps an instant at which no element is certainly
//! present.
//!
//! Any order that satisfies these constraints works, so the search need not backtrack. Duplicate
//! elements and dequeues with unknown outcome yield fewer constraints and are left to the search.

use super::{ANY, QueueAction};
use crate::{Call, NEVER, Position};
use zabsim_collections::CompactSort;

/// The operations on one element and the bounds that they imply.
#[derive(Clone, Copy, Debug)]
struct Element {
    /// The number of enqueues.
    enqueue_count: u32,
    /// The call index of the last enqueue.
    enqueue: u32,
    /// The number of successful dequeues.
    dequeue_count: u32,
    /// The call index of the last successful dequeue.
    dequeue: u32,
    /// The earliest invocation of a dequeue of this element with unknown outcome, or [`NEVER`].
    uncertain_dequeue_from: Position,
    /// The position from which the element is certainly in the queue, or [`NEVER`] if the element
    /// is not unique.
    present_from: Position,
    /// The earliest position at which the element may be dequeued, or 0 if there is no bound.
    dequeue_from: Position,
    /// The position by which the element must be dequeued, or [`NEVER`]. Dequeues of elements that
    /// were enqueued later also set this deadline.
    dequeue_by: Position,
    /// The earliest position at which the element's enqueue can take effect. This is the latest
    /// enqueue invocation among the elements that must precede it.
    opens: Position,
}

/// The known constraints on the order of elements.
#[derive(Clone, Default, Debug)]
pub(super) struct QueueConstraints {
    elements: Vec<Element>,
}

impl Element {
    /// Whether the element is certainly enqueued exactly once, and dequeued at most once.
    fn is_unique(&self) -> bool {
        self.present_from != NEVER
    }

    /// Whether the element has exactly one enqueue and one successful dequeue.
    fn is_claimed(&self) -> bool {
        self.enqueue_count == 1 && self.dequeue_count == 1
    }
}

impl QueueConstraints {
    /// Analyzes the calls. An error holds the index of a call that cannot be linearized.
    pub fn new(calls: &[Call<QueueAction>]) -> Result<QueueConstraints, u32> {
        let mut constraints = QueueConstraints::count(calls)?;
        let has_wildcard_dequeue =
            (calls.iter()).any(|call| !call.known && call.action == QueueAction::Dequeue(ANY));
        constraints.compute_dequeue_bounds(calls, has_wildcard_dequeue)?;
        constraints.compute_enqueue_bounds(calls)?;
        constraints.check_empty_results(calls)?;
        Ok(constraints)
    }

    /// Counts the operations on each element. Fails with the index of a dequeue if an element is
    /// dequeued more often than it is enqueued.
    fn count(calls: &[Call<QueueAction>]) -> Result<QueueConstraints, u32> {
        let elements = calls.iter().filter_map(|call| match call.action {
            QueueAction::Enqueue(element) => Some(element),
            QueueAction::Dequeue(element) if call.known || element != ANY => Some(element),
            _ => None,
        });
        let unused_element = Element {
            enqueue_count: 0,
            enqueue: 0,
            dequeue_count: 0,
            dequeue: 0,
            uncertain_dequeue_from: NEVER,
            present_from: NEVER,
            dequeue_from: 0,
            dequeue_by: NEVER,
            opens: 0,
        };
        let count = elements.max().map_or(0, |last| last as usize + 1);
        let mut elements = vec![unused_element; count];
        for (at, call) in (0u32..).zip(calls) {
            match call.action {
                QueueAction::Enqueue(element) => {
                    let element = &mut elements[element as usize];
                    (element.enqueue_count, element.enqueue) = (element.enqueue_count + 1, at);
                }
                QueueAction::Dequeue(element) if call.known => {
                    let element = &mut elements[element as usize];
                    (element.dequeue_count, element.dequeue) = (element.dequeue_count + 1, at);
                }
                QueueAction::Dequeue(element) if element != ANY => {
                    let element = &mut elements[element as usize];
                    element.uncertain_dequeue_from = element.uncertain_dequeue_from.min(call.call);
                }
                _ => {}
            }
        }
        match elements
            .iter()
            .find(|element| element.dequeue_count > element.enqueue_count)
        {
            Some(element) => Err(element.dequeue),
            None => Ok(QueueConstraints { elements }),
        }
    }

    /// Computes when each unique element is certainly present, and the deadline for its dequeue.
    /// `has_wildcard_dequeue` is whether a dequeue with unknown outcome may have removed any
    /// element. Fails with the index of a dequeue that completed too early.
    fn compute_dequeue_bounds(
        &mut self,
        calls: &[Call<QueueAction>],
        has_wildcard_dequeue: bool,
    ) -> Result<(), u32> {
        for element in &mut self.elements {
            let enqueue = &calls[element.enqueue as usize];
            if element.is_claimed() {
                let dequeue = &calls[element.dequeue as usize];
                if dequeue.ret < enqueue.call {
                    return Err(element.dequeue);
                }
                element.present_from = enqueue.ret.min(dequeue.ret);
                element.dequeue_from = dequeue.call.max(enqueue.call);
            } else if element.enqueue_count == 1 && enqueue.known {
                element.present_from = enqueue.ret;
                element.dequeue_from = match has_wildcard_dequeue {
                    true => 0,
                    false => element.uncertain_dequeue_from.max(enqueue.call),
                };
            }
        }
        // An element must be dequeued before any element that was enqueued after it.
        let call = |element: &Element| calls[element.enqueue as usize].call;
        let mut by_enqueue: Vec<&Element> = self.unique_elements().collect();
        by_enqueue.compact_sort_by_key(|element| call(element));
        let mut dequeue_by = vec![(NEVER, 0); by_enqueue.len() + 1];
        for (at, element) in by_enqueue.iter().enumerate().rev() {
            let own = match element.dequeue_count {
                0 => (NEVER, 0),
                _ => (calls[element.dequeue as usize].ret, element.dequeue),
            };
            dequeue_by[at] = own.min(dequeue_by[at + 1]);
        }
        let invocations: Vec<Position> = by_enqueue.iter().map(|element| call(element)).collect();
        for element in self
            .elements
            .iter_mut()
            .filter(|element| element.is_unique())
        {
            let after = invocations.partition_point(|enqueue| *enqueue < element.present_from);
            let (by, dequeue) = dequeue_by[after];
            if by < element.dequeue_from {
                return Err(dequeue);
            }
            element.dequeue_by = match element.dequeue_count {
                0 => by,
                _ => by.min(calls[element.dequeue as usize].ret),
            };
        }
        Ok(())
    }

    /// Computes the earliest enqueue position of each unique element. If an element is certainly
    /// present before that position, fails with the index of its enqueue.
    fn compute_enqueue_bounds(&mut self, calls: &[Call<QueueAction>]) -> Result<(), u32> {
        let mut by_deadline: Vec<(Position, Position)> = (self.unique_elements())
            .map(|element| (element.dequeue_by, calls[element.enqueue as usize].call))
            .collect();
        by_deadline.compact_sort();
        let mut latest = 0;
        for (_, call) in &mut by_deadline {
            latest = latest.max(*call);
            *call = latest;
        }
        for element in self
            .elements
            .iter_mut()
            .filter(|element| element.is_unique())
        {
            let before = by_deadline.partition_point(|(by, _)| *by < element.dequeue_from);
            element.opens = before.checked_sub(1).map_or(0, |last| by_deadline[last].1);
            if element.opens > element.present_from {
                return Err(element.enqueue);
            }
        }
        Ok(())
    }

    /// Checks that each dequeue that found the queue empty overlaps an instant at which no element
    /// is certainly present.
    fn check_empty_results(&self, calls: &[Call<QueueAction>]) -> Result<(), u32> {
        let is_empty = |call: &Call<QueueAction>| call.action == QueueAction::Empty && call.known;
        if !calls.iter().any(is_empty) {
            return Ok(());
        }
        let ends = calls.iter().flat_map(|call| [call.call, call.ret]);
        let last = ends.filter(|end| *end != NEVER).max().unwrap_or(0) as usize;
        // The change in the number of certainly present elements at each position.
        let mut change = vec![0i32; last + 2];
        for element in self
            .unique_elements()
            .filter(|element| element.present_from < element.dequeue_from)
        {
            change[element.present_from as usize] += 1;
            change[(element.dequeue_from as usize).min(last + 1)] -= 1;
        }
        let (mut present, mut maybe_empty) = (0, 0u32);
        // For each position, the number of earlier positions at which the queue may be empty.
        let mut maybe_empty_before: Vec<u32> = Vec::with_capacity(last + 2);
        for change in change {
            maybe_empty_before.push(maybe_empty);
            present += change;
            maybe_empty += u32::from(present == 0);
        }
        let mut calls = (0u32..).zip(calls);
        let unexplained = calls.find(|(_, call)| {
            is_empty(call)
                && maybe_empty_before[call.call as usize] == maybe_empty_before[call.ret as usize]
        });
        unexplained.map_or(Ok(()), |(at, _)| Err(at))
    }

    fn unique_elements(&self) -> impl Iterator<Item = &Element> {
        self.elements.iter().filter(|element| element.is_unique())
    }

    /// The element that `action` enqueues, or `None` unless it enqueues a unique element.
    fn unique_enqueued(&self, action: &QueueAction) -> Option<&Element> {
        match action {
            QueueAction::Enqueue(element) => {
                let element = self.elements.get(*element as usize)?;
                element.is_unique().then_some(element)
            }
            _ => None,
        }
    }

    /// The earliest position at which `action` can take effect.
    pub fn opens(&self, action: &QueueAction) -> Position {
        self.unique_enqueued(action)
            .map_or(0, |element| element.opens)
    }

    /// Whether `first` precedes `then` in every linearization.
    pub fn comes_before(&self, first: &QueueAction, then: &QueueAction) -> bool {
        match (self.unique_enqueued(first), self.unique_enqueued(then)) {
            (Some(first), Some(then)) => first.dequeue_by < then.dequeue_from,
            _ => false,
        }
    }

    /// The search priority of `action` as a class and a tie-breaker, lowest first. Dequeues come
    /// first, and then enqueues of unique elements in order of their dequeue deadline. `None` for
    /// any other action.
    pub fn rank(&self, action: &QueueAction) -> Option<(u8, Position)> {
        match action {
            QueueAction::Dequeue(_) => Some((0, 0)),
            action => Some((2, self.unique_enqueued(action)?.dequeue_by)),
        }
    }

    /// Whether `element` has exactly one enqueue and one successful dequeue. If so, no dequeue with
    /// an unknown outcome can have removed the element.
    pub fn is_claimed(&self, element: u32) -> bool {
        (self.elements.get(element as usize)).is_some_and(Element::is_claimed)
    }
}

/// Resolves enqueues with unknown outcome. An enqueue is irrelevant if its element was never
/// dequeued. It took effect if the element was dequeued and has no other enqueue.
pub(super) fn settle(calls: &[Call<QueueAction>]) -> Vec<(u32, crate::InferredOutcome)> {
    use crate::InferredOutcome;
    let Ok(QueueConstraints { elements }) = QueueConstraints::count(calls) else {
        return Vec::new();
    };
    let mut resolved = Vec::new();
    for (at, call) in (0u32..).zip(calls) {
        let QueueAction::Enqueue(element) = call.action else {
            continue;
        };
        let element = &elements[element as usize];
        if call.known {
            continue;
        }
        if element.dequeue_count == 0 {
            resolved.push((at, InferredOutcome::Nothing));
        } else if element.is_claimed() {
            let (by, from) = (element.dequeue, 0);
            resolved.push((at, InferredOutcome::Seen { by, from }));
        }
    }
    resolved
}
