//! Sequential specification of a register with compare-and-set, also used for one key of a store.
//!
//! The state is an interned value, initially 0. Sources: Lamport, "On interprocess communication",
//! 1986, extended to multiple writers; Jepsen's `cas-register`.

use crate::{NONE, Spec, Value};

/// A register whose initial value is 0.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Register {
    /// The number of distinct values, including the initial one.
    pub values: u32,
}

/// An operation on a [`Register`] with its result.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum RegisterAction {
    /// A read returned this value.
    Read(Value),
    /// This value was written.
    Write(Value),
    /// A compare-and-set replaced the first value with the second.
    Swap(Value, Value),
    /// A compare-and-set failed because the register did not hold this value.
    Refuse(Value),
}

impl Spec for Register {
    type State = Value;
    type Action = RegisterAction;

    fn initial(&mut self) -> Value {
        0
    }

    fn step(&mut self, state: Value, action: &RegisterAction, known: bool) -> Option<Value> {
        let after = match *action {
            RegisterAction::Read(value) => (state == value).then_some(state),
            RegisterAction::Write(value) => Some(value),
            RegisterAction::Swap(from, to) => (state == from).then_some(to),
            RegisterAction::Refuse(value) => (state != value).then_some(state),
        };
        after.filter(|after| known || *after != state)
    }

    fn is_pure(&self, action: &RegisterAction, _known: bool) -> bool {
        matches!(action, RegisterAction::Read(_) | RegisterAction::Refuse(_))
    }

    fn values(&self) -> usize {
        self.values as usize
    }

    fn sight(&self, state: Value) -> Value {
        state
    }

    fn needs(&self, action: &RegisterAction) -> Value {
        match *action {
            RegisterAction::Read(value) | RegisterAction::Swap(value, _) => value,
            _ => NONE,
        }
    }

    fn shuns(&self, action: &RegisterAction) -> Value {
        match *action {
            RegisterAction::Refuse(value) => value,
            _ => NONE,
        }
    }

    fn makes(&self, action: &RegisterAction) -> Value {
        match *action {
            RegisterAction::Write(value) | RegisterAction::Swap(_, value) => value,
            _ => NONE,
        }
    }
}
