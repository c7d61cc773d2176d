//! The result of translating a history for a model, and helpers that all translations share.
//!
//! A translated history is split into parts, usually one for each key. It is linearizable if every
//! part is.

use super::calls::{CallOutcome, RawCall};
use super::error::InputError;
use super::keys::{CallInput, Group};
use crate::linear::models::{
    Bag, Bank, Counter, Drained, Etcd, Fenced, Mutex, Queue, Register, Registers, Set, Text,
};
use crate::linear::{Call, History, NEVER, Spec};

/// One independently checked part of a history.
#[derive(Clone, Debug)]
pub struct Part<S: Spec> {
    /// The key or element. Empty if the history has a single object.
    pub name: String,
    /// The sequential specification.
    pub spec: S,
    /// The actions on this part.
    pub history: History<S::Action>,
    /// For each action, the index of its call in the whole history.
    pub places: Vec<u32>,
}

/// A history translated into the actions of a model. The variant identifies the model, and holds
/// the history's independent parts.
#[derive(Clone, Debug)]
pub enum Bound {
    /// Registers, including those with compare-and-set and the keys of a store without appends.
    Registers(Vec<Part<Register>>),
    /// The keys of a key-value store whose history has appends.
    Texts(Vec<Part<Text>>),
    /// Counters.
    Counter(Vec<Part<Counter>>),
    /// Sets, either whole or split into single elements.
    Sets(Vec<Part<Set>>),
    /// FIFO queues without drains.
    Queue(Vec<Part<Queue>>),
    /// Queues whose histories contain drains.
    Drained(Vec<Part<Drained>>),
    /// Mutexes.
    Mutex(Vec<Part<Mutex>>),
    /// Mutexes with fencing tokens.
    Fenced(Vec<Part<Fenced>>),
    /// Mutexes that any process may release.
    OwnerlessMutex(Vec<Part<Mutex>>),
    /// Mutexes with fencing tokens that any process may release.
    OwnerlessFenced(Vec<Part<Fenced>>),
    /// Unordered queues, either whole or split into single elements.
    Bags(Vec<Part<Bag>>),
    /// Groups of registers that transactions access together.
    Transactions(Vec<Part<Registers>>),
    /// Banks, each with one part for every candidate for its initial balances.
    Banks(Vec<Vec<Part<Bank>>>),
    /// etcd's store.
    Etcd(Vec<Part<Etcd>>),
}

/// An action, and whether its outcome is known.
pub(super) type ModelAction<A> = (A, bool);

/// A call's index in the whole history, the call, and its action.
pub(super) type IndexedCall<'a, A> = (u32, CallInput<'a>, ModelAction<A>);

/// Builds a part from its translated calls.
pub(super) fn part<S: Spec>(
    name: String,
    spec: S,
    actions: Vec<IndexedCall<'_, S::Action>>,
) -> Part<S> {
    let places = actions.iter().map(|(place, ..)| *place).collect();
    let calls = (actions.into_iter()).map(|(_, raw, action)| with_interval(&raw, action));
    Part {
        name,
        spec,
        history: History::new(calls.collect()),
        places,
    }
}

/// Attaches the interval of `raw` to an action.
pub(super) fn with_interval<A>(raw: &RawCall, (action, known): ModelAction<A>) -> Call<A> {
    Call {
        call: raw.call,
        ret: if known { raw.ret } else { NEVER },
        known,
        action,
    }
}

/// Translates each call with `action`, dropping those for which it returns `None`.
pub(super) fn translate_each<'a, A>(
    calls: &Group<'a>,
    mut action: impl FnMut(CallInput<'a>) -> Result<Option<ModelAction<A>>, InputError>,
) -> Result<Vec<IndexedCall<'a, A>>, InputError> {
    let mut actions = Vec::with_capacity(calls.len());
    for (place, call) in calls {
        if let Some(reported) = action(*call)? {
            actions.push((*place, *call, reported));
        }
    }
    Ok(actions)
}

/// The action of an update according to its outcome. `None` if the update had no effect.
pub(super) fn update_action<A>(call: &CallInput<'_>, action: A) -> Option<ModelAction<A>> {
    match call.fate {
        CallOutcome::Ok => Some((action, true)),
        CallOutcome::Refused => None,
        CallOutcome::Unknown => Some((action, false)),
    }
}
