//! Derives constraints on each element of a set, to prune the linearizability search. A call
//! *observes* an element if its result shows that the element was present.
//!
//! An element that is added once and never removed is absent before the add and present after it. A
//! read that misses the element must therefore precede the add. It is a violation if a read sees
//! the element before the add is invoked, or misses the element after it was added or seen.
//! Jepsen's `set-full` checker reports the same anomalies.

use super::SetAction;
use crate::trie::Arrays;
use crate::{Call, InferredOutcome, NEVER, Position};
use zabsim_collections::CompactSort;

/// The operations on one element.
#[derive(Clone, Copy, Debug)]
struct Element {
    /// The number of adds.
    add_count: u32,
    /// The call index of the last add.
    add: u32,
    /// Whether any call removes the element.
    is_removed: bool,
    /// The earliest completion of a call that observed the element, or [`NEVER`].
    first_observed_at: Position,
    /// The index of the call that completed at `first_observed_at`.
    first_observer: u32,
    /// The earliest invocation of a call that observed the element.
    first_observer_invoked: Position,
}

/// The observations of all elements.
#[derive(Clone, Default, Debug)]
pub(super) struct SetConstraints {
    elements: Vec<Element>,
}

impl SetConstraints {
    /// Collects the adds, removals and observations of each element.
    fn from_calls(calls: &[Call<SetAction>], contents: &Arrays) -> SetConstraints {
        let mut constraints = SetConstraints::default();
        for (at, call) in (0u32..).zip(calls) {
            match call.action {
                SetAction::Add(element, new) => {
                    let found = constraints.element_mut(element);
                    (found.add_count, found.add) = (found.add_count + 1, at);
                    if new == Some(false) {
                        constraints.record_observation(element, at, call);
                    }
                }
                SetAction::Remove(element, was_present) => {
                    constraints.element_mut(element).is_removed = true;
                    if was_present == Some(true) {
                        constraints.record_observation(element, at, call);
                    }
                }
                SetAction::Contains(element, true) => {
                    constraints.record_observation(element, at, call)
                }
                SetAction::Contains(_, false) => {}
                SetAction::Read(all) => {
                    contents.each(all, &mut |element| {
                        constraints.record_observation(element, at, call)
                    });
                }
            }
        }
        constraints
    }

    fn element_mut(&mut self, element: u32) -> &mut Element {
        /// An element that no call has mentioned yet.
        const UNMENTIONED: Element = Element {
            add_count: 0,
            add: 0,
            is_removed: false,
            first_observed_at: NEVER,
            first_observer: 0,
            first_observer_invoked: NEVER,
        };
        let at = element as usize;
        if self.elements.len() <= at {
            self.elements.resize(at + 1, UNMENTIONED);
        }
        &mut self.elements[at]
    }

    /// Records that `call`, whose index is `at`, found `element` present. Ignores a call with
    /// unknown outcome.
    fn record_observation(&mut self, element: u32, at: u32, call: &Call<SetAction>) {
        let element = self.element_mut(element);
        if call.known {
            element.first_observer_invoked = element.first_observer_invoked.min(call.call);
            if call.ret < element.first_observed_at {
                (element.first_observed_at, element.first_observer) = (call.ret, at);
            }
        }
    }

    /// Analyzes the calls. An error holds the index of a call that cannot be linearized.
    pub fn new(calls: &[Call<SetAction>], contents: &Arrays) -> Result<SetConstraints, u32> {
        let constraints = SetConstraints::from_calls(calls, contents);
        // The position from which each element is certainly present.
        let mut present_from = vec![NEVER; constraints.elements.len()];
        for (element, present_from) in constraints.elements.iter().zip(&mut present_from) {
            if element.first_observed_at != NEVER && element.add_count == 0 {
                return Err(element.first_observer);
            }
            if element.add_count != 1 {
                continue;
            }
            let add = &calls[element.add as usize];
            if element.first_observed_at < add.call {
                return Err(element.first_observer);
            }
            if !element.is_removed {
                let added = if add.known { add.ret } else { NEVER };
                *present_from = added.min(element.first_observed_at);
            }
        }
        let mut in_order: Vec<Position> = present_from.clone();
        in_order.retain(|present_from| *present_from != NEVER);
        in_order.compact_sort();
        for (at, call) in (0u32..).zip(calls).filter(|(_, call)| call.known) {
            let misses = match call.action {
                SetAction::Contains(element, false) => present_from
                    .get(element as usize)
                    .is_some_and(|present_from| *present_from < call.call),
                SetAction::Read(all) => {
                    let expected =
                        in_order.partition_point(|present_from| *present_from < call.call);
                    let mut found = 0;
                    contents.each(all, &mut |element| {
                        found += usize::from(present_from[element as usize] < call.call);
                    });
                    found < expected
                }
                _ => false,
            };
            if misses {
                return Err(at);
            }
        }
        Ok(constraints)
    }

    /// Whether the element is added exactly once and never removed.
    pub fn is_permanent(&self, element: u32) -> bool {
        (self.elements.get(element as usize))
            .is_some_and(|element| element.add_count == 1 && !element.is_removed)
    }
}

/// Resolves adds with unknown outcome. An add is irrelevant if its element was never observed. It
/// took effect if the element was observed and no other call could have added it.
pub(super) fn settle(calls: &[Call<SetAction>], contents: &Arrays) -> Vec<(u32, InferredOutcome)> {
    let constraints = SetConstraints::from_calls(calls, contents);
    let additions = (0u32..).zip(calls).filter(|(_, call)| !call.known);
    let resolved = additions.filter_map(|(at, call)| {
        let SetAction::Add(element, new) = call.action else {
            return None;
        };
        let element = &constraints.elements[element as usize];
        if element.first_observed_at == NEVER {
            Some((at, InferredOutcome::Nothing))
        } else {
            let is_only_cause = element.add_count == 1 && new != Some(false);
            // The add can be delayed until the first observer is invoked.
            let (by, from) = (element.first_observer, element.first_observer_invoked);
            is_only_cause.then_some((at, InferredOutcome::Seen { by, from }))
        }
    });
    resolved.collect()
}
