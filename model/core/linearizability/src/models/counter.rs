//! Sequential specification of a counter.
//!
//! The state is a wrapping 64-bit integer, initially 0. Every read must be exact, which is stricter
//! than the bounds that Jepsen's counter checker applies.

use crate::Spec;

/// A counter that starts at 0.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub struct Counter;

/// An operation on a [`Counter`] with its result.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum CounterAction {
    /// This amount, which may be negative, was added.
    Add(i64),
    /// The first field was added to the counter, and the call returned the second as the new value.
    AddAndGet(i64, i64),
    /// A read returned this value.
    Read(i64),
}

impl Spec for Counter {
    type State = i64;
    type Action = CounterAction;

    fn initial(&mut self) -> i64 {
        0
    }

    fn step(&mut self, state: i64, action: &CounterAction, known: bool) -> Option<i64> {
        match *action {
            CounterAction::Add(amount) => {
                (known || amount != 0).then(|| state.wrapping_add(amount))
            }
            CounterAction::AddAndGet(amount, sum) => {
                let after = state.wrapping_add(amount);
                (if known { after == sum } else { amount != 0 }).then_some(after)
            }
            CounterAction::Read(value) => (state == value && known).then_some(state),
        }
    }

    fn is_pure(&self, action: &CounterAction, _known: bool) -> bool {
        match *action {
            CounterAction::Add(amount) | CounterAction::AddAndGet(amount, _) => amount == 0,
            CounterAction::Read(_) => true,
        }
    }
}
