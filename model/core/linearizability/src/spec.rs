//! The interface between the linearizability search and an object's sequential specification.
//!
//! The search builds a linearization by *placing* one action after another. A *successful* action
//! is one whose outcome is known.

use super::Outcome;
use super::budget::Budget;
use super::history::{Call, History, Position};
use std::hash::Hash;

/// An interned value of the object.
pub type Value = u32;

/// The absence of a value.
pub const NONE: Value = Value::MAX;

/// The resolution of an operation with unknown outcome, inferred from the results of other calls.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum InferredOutcome {
    /// The operation is irrelevant: if a linearization exists, one exists without it.
    Nothing,
    /// The operation took effect before a successful call that observed it.
    Seen {
        /// The index of the observing call.
        by: u32,
        /// The operation can be delayed until this position without losing a linearization. 0 means
        /// that no delay is known to be safe.
        from: Position,
    },
}

/// A sequential specification.
///
/// An action is an operation with its observed result. The methods with defaults are optional hints
/// for pruning. The defaults are always correct but may be slow.
///
/// [`needs`](Spec::needs), [`makes`](Spec::makes) and [`sight`](Spec::sight) describe objects whose
/// whole state is one visible value, such as a register or the holder of a mutex. They must agree
/// with [`step`](Spec::step):
///
/// - An action that needs `v` is legal only while `v` is visible.
/// - An action that makes `v` leaves `v` visible.
/// - An action that makes nothing leaves the visible value unchanged, if there is one.
/// - Values that no action needs or [`shuns`](Spec::shuns) (requires to be absent) are
///   interchangeable.
pub trait Spec {
    /// The object's state. It must be cheap to copy, so large states are interned.
    type State: Copy + Eq + Hash;
    /// An operation with its observed result.
    type Action: Clone + PartialEq;

    /// The state before the first operation.
    fn initial(&mut self) -> Self::State;

    /// The state after `action`, or `None` if the action is illegal in `state`. `known` is whether
    /// the action's outcome is known. If it is not, this method may also return `None` for an
    /// action that would change nothing.
    fn step(
        &mut self,
        state: Self::State,
        action: &Self::Action,
        known: bool,
    ) -> Option<Self::State>;

    /// Whether the action is read-only in every state in which it is legal.
    fn is_pure(&self, action: &Self::Action, known: bool) -> bool;

    /// The memory in bytes that stores the states reached so far. It counts toward the search's
    /// limit.
    fn bytes(&self) -> usize {
        0
    }

    /// Resolves calls with unknown outcome from the results of the other calls. Returns the index
    /// and the resolution of each call that could be resolved.
    fn settle(&self, _calls: &[Call<Self::Action>]) -> Vec<(u32, InferredOutcome)> {
        Vec::new()
    }

    /// Analyzes a history before it is searched, in preparation for [`opens`](Spec::opens),
    /// [`comes_before`](Spec::comes_before), [`is_futile`](Spec::is_futile) and
    /// [`rank`](Spec::rank).
    ///
    /// # Errors
    /// The index of a call that cannot be linearized.
    fn foresee(&mut self, _calls: &[Call<Self::Action>]) -> Result<(), u32> {
        Ok(())
    }

    /// Checks a history that passed [`foresee`](Spec::foresee) with an algorithm specific to this
    /// object, and deducts the steps used from `budget`. `None` leaves the history to the general
    /// search. The outcome must not be a certificate.
    #[doc(hidden)]
    fn specialized_search(
        &self,
        _history: &History<Self::Action>,
        _budget: &mut Budget,
    ) -> Option<Outcome> {
        None
    }

    /// The position of the earliest event at which the action can be placed.
    fn opens(&self, _action: &Self::Action) -> Position {
        0
    }

    /// Whether one successful action precedes another in every linearization.
    fn comes_before(&self, _first: &Self::Action, _then: &Self::Action) -> bool {
        false
    }

    /// Whether placing this action, whose outcome is unknown, in this state would make a successful
    /// action impossible.
    fn is_futile(&self, _state: Self::State, _action: &Self::Action) -> bool {
        false
    }

    /// A heuristic priority, as a class and a tie-breaker. Lower ranks are tried first. `None`
    /// leaves the ranking to the search.
    fn rank(&self, _action: &Self::Action) -> Option<(u8, Position)> {
        None
    }

    /// An exclusive upper bound on the values, or 0 if the object has no single visible value.
    fn values(&self) -> usize {
        0
    }

    /// The value that the object holds in a state, which is what a read would see. [`NONE`] if the
    /// object has no single visible value.
    fn sight(&self, _state: Self::State) -> Value {
        NONE
    }

    /// The value that must be visible for the action to be legal, or [`NONE`].
    fn needs(&self, _action: &Self::Action) -> Value {
        NONE
    }

    /// The value that must *not* be visible, or [`NONE`]. Only read-only actions may have one.
    fn shuns(&self, _action: &Self::Action) -> Value {
        NONE
    }

    /// The value that the action writes, which is visible afterward. [`NONE`] if it writes none.
    fn makes(&self, _action: &Self::Action) -> Value {
        NONE
    }
}
