//! Sequential specification of a set, initially empty.
//!
//! `Add` and `Remove` may report whether they changed the set. `Contains` checks one element, and
//! `Read` must match the whole set. Sources: Knossos's set; Herlihy and Shavit, "The Art of
//! Multiprocessor Programming", 2008, chapter 9.

mod constraints;

use crate::trie::{Arrays, EMPTY, Name};
use crate::{Call, InferredOutcome, Spec};
use constraints::SetConstraints;

/// A set of numbered elements.
#[derive(Clone, Debug)]
pub struct Set {
    /// The arena of states. Each state is an array with an entry for each present element.
    contents: Arrays,
    /// Constraints that are derived from the history to prune the search.
    constraints: SetConstraints,
}

/// An operation on a [`Set`] with its result.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum SetAction {
    /// The element was added. The flag is whether it was new, or `None` if the call did not report
    /// that.
    Add(u32, Option<bool>),
    /// The element was removed. The flag is whether it was present, or `None` if the call did not
    /// report that.
    Remove(u32, Option<bool>),
    /// A membership test and its result.
    Contains(u32, bool),
    /// A read of the whole set, interned by [`Set::content`].
    Read(Name),
}

impl Set {
    /// Creates a set for elements numbered below `elements`.
    pub fn new(elements: u32) -> Set {
        Set {
            contents: Arrays::new(elements as usize),
            constraints: SetConstraints::default(),
        }
    }

    /// Returns the identifier of the set that contains exactly `elements`.
    pub fn content(&mut self, elements: impl IntoIterator<Item = u32>) -> Name {
        let none = self.contents.empty();
        (elements.into_iter()).fold(none, |name, element| self.contents.with(name, element, 1))
    }
}

impl Spec for Set {
    type State = Name;
    type Action = SetAction;

    fn initial(&mut self) -> Name {
        self.contents.empty()
    }

    fn step(&mut self, state: Name, action: &SetAction, known: bool) -> Option<Name> {
        let (element, observed, is_add) = match *action {
            SetAction::Add(element, new) => (element, new.map(|new| !new), true),
            SetAction::Remove(element, is_present) => (element, is_present, false),
            SetAction::Contains(element, is_present) => {
                let legal = (self.contents.get(state, element) != EMPTY) == is_present;
                return (legal && known).then_some(state);
            }
            SetAction::Read(all) => return (state == all && known).then_some(state),
        };
        let is_present = self.contents.get(state, element) != EMPTY;
        if known && observed.is_some_and(|observed| observed != is_present) {
            None
        } else if is_present == is_add {
            known.then_some(state)
        } else {
            let value = if is_add { 1 } else { EMPTY };
            Some(self.contents.with(state, element, value))
        }
    }

    fn is_pure(&self, action: &SetAction, known: bool) -> bool {
        match action {
            SetAction::Add(_, observed) | SetAction::Remove(_, observed) => {
                known && *observed == Some(false)
            }
            SetAction::Contains(..) | SetAction::Read(_) => true,
        }
    }

    fn settle(&self, calls: &[Call<SetAction>]) -> Vec<(u32, InferredOutcome)> {
        constraints::settle(calls, &self.contents)
    }

    fn foresee(&mut self, calls: &[Call<SetAction>]) -> Result<(), u32> {
        self.constraints = SetConstraints::new(calls, &self.contents)?;
        Ok(())
    }

    fn comes_before(&self, first: &SetAction, then: &SetAction) -> bool {
        let SetAction::Add(element, _) = *then else {
            return false;
        };
        let missed = match *first {
            SetAction::Read(all) => self.contents.get(all, element) == EMPTY,
            SetAction::Contains(other, false) => other == element,
            _ => false,
        };
        missed && self.constraints.is_permanent(element)
    }

    fn bytes(&self) -> usize {
        self.contents.bytes()
    }
}
