//! Sequential specifications of a non-reentrant mutex, with and without fencing tokens.
//!
//! The state is the holder. `Acquire` requires a free lock, only the holder can `Release`, and
//! `Refused` requires a held lock. With fencing, each token must exceed all earlier ones. An
//! acquisition with unknown outcome places no constraint on later tokens.
//!
//! Sources: the mutex of Knossos; Burrows, "The Chubby lock service", OSDI 2006, section 2.4;
//! Kleppmann, "How to do distributed locking", 2016.

use crate::{NONE, Spec, Value};

/// A mutex that is initially free. Clients are numbered from 1.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Mutex {
    /// The highest client number.
    pub clients: u32,
}

/// An operation on a [`Mutex`] with its result.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum MutexAction {
    /// The client acquired the lock.
    Acquire(Value),
    /// The client released the lock.
    Release(Value),
    /// An acquisition failed because the lock was held.
    Refused,
}

/// The state of a lock that no client holds.
const FREE: Value = 0;

impl Spec for Mutex {
    type State = Value;
    type Action = MutexAction;

    fn initial(&mut self) -> Value {
        FREE
    }

    fn step(&mut self, state: Value, action: &MutexAction, known: bool) -> Option<Value> {
        match *action {
            MutexAction::Acquire(client) => (state == FREE).then_some(client),
            MutexAction::Release(client) => (state == client).then_some(FREE),
            MutexAction::Refused => (state != FREE && known).then_some(state),
        }
    }

    fn is_pure(&self, action: &MutexAction, _known: bool) -> bool {
        *action == MutexAction::Refused
    }

    fn values(&self) -> usize {
        self.clients as usize + 1
    }

    fn sight(&self, state: Value) -> Value {
        state
    }

    fn needs(&self, action: &MutexAction) -> Value {
        match *action {
            MutexAction::Acquire(_) => FREE,
            MutexAction::Release(client) => client,
            MutexAction::Refused => NONE,
        }
    }

    fn shuns(&self, action: &MutexAction) -> Value {
        match action {
            MutexAction::Refused => FREE,
            _ => NONE,
        }
    }

    fn makes(&self, action: &MutexAction) -> Value {
        match *action {
            MutexAction::Acquire(client) => client,
            MutexAction::Release(_) => FREE,
            MutexAction::Refused => NONE,
        }
    }
}

/// A mutex that returns strictly increasing fencing tokens.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub struct Fenced;

/// An operation on a [`Fenced`] mutex with its result.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum FencedAction {
    /// The client acquired the lock and received this token.
    Acquire(Value, i64),
    /// The client released the lock.
    Release(Value),
    /// An acquisition failed because the lock was held.
    Refused,
}

impl Spec for Fenced {
    /// The holder, or 0 if the lock is free, and the last token.
    type State = (Value, i64);
    type Action = FencedAction;

    fn initial(&mut self) -> (Value, i64) {
        (FREE, i64::MIN)
    }

    fn step(
        &mut self,
        (holder, last): (Value, i64),
        action: &FencedAction,
        known: bool,
    ) -> Option<(Value, i64)> {
        match *action {
            // If the outcome is unknown, the token is also unknown, so the state keeps the last
            // known token.
            FencedAction::Acquire(client, token) => {
                let token = if known { token } else { last };
                (holder == FREE && (token > last || !known)).then_some((client, token))
            }
            FencedAction::Release(client) => (holder == client).then_some((FREE, last)),
            FencedAction::Refused => (holder != FREE && known).then_some((holder, last)),
        }
    }

    fn is_pure(&self, action: &FencedAction, _known: bool) -> bool {
        *action == FencedAction::Refused
    }
}
