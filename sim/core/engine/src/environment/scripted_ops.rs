//! Exposes the progress of scripted operations to client programs, so that a program can
//! synchronize with them. The *script* is the plan's list of operations, each of which is
//! identified by its index.

use std::future::Future;
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, Waker};
use zabsim_client::Outcome;
use zabsim_collections::{Lookup, LookupSet};

/// The state of all scripted operations. Clones share it.
#[derive(Clone, Default, Debug)]
pub(crate) struct ScriptedOps(Arc<Mutex<Inner>>);

/// The state that all clones of a `ScriptedOps` share. Operations are keyed by their index.
#[derive(Default, Debug)]
struct Inner {
    submitted: LookupSet<usize>,
    outcomes: Lookup<usize, Outcome>,
    /// Whether the script has ended, so that no further operation will be submitted.
    is_over: bool,
    /// The programs to wake at the next change.
    waiting: Vec<Waker>,
}

impl ScriptedOps {
    fn lock(&self) -> MutexGuard<'_, Inner> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Records that a client submitted `op`. Returns whether this woke a program.
    pub(crate) fn mark_submitted(&self, op: usize) -> bool {
        self.change(|inner| {
            inner.submitted.insert(op);
        })
    }

    /// Records the outcome of `op`. Returns whether this woke a program.
    pub(crate) fn mark_completed(&self, op: usize, outcome: Outcome) -> bool {
        self.change(|inner| {
            inner.outcomes.insert(op, outcome);
        })
    }

    /// Records the end of the script. Returns whether this woke a program.
    pub(crate) fn end(&self) -> bool {
        self.change(|inner| inner.is_over = true)
    }

    /// Applies `update` to the state and wakes all waiting programs. Returns whether there were
    /// any.
    fn change(&self, update: impl FnOnce(&mut Inner)) -> bool {
        let waiting = {
            let mut inner = self.lock();
            update(&mut inner);
            std::mem::take(&mut inner.waiting)
        };
        let has_waiters = !waiting.is_empty();
        waiting.into_iter().for_each(Waker::wake);
        has_waiters
    }
}

/// A handle with which a program waits for one scripted operation.
#[derive(Clone, Debug)]
pub struct ScriptedOpWatch {
    pub(crate) ops: ScriptedOps,
    pub(crate) op: usize,
}

impl ScriptedOpWatch {
    /// Resolves to `true` when the operation is submitted, or to `false` if the script ends first.
    pub fn asked(&self) -> impl Future<Output = bool> + Send + use<> {
        self.until(|inner, op| match inner.submitted.contains(&op) {
            true => Some(true),
            false => inner.is_over.then_some(false),
        })
    }

    /// Resolves to the operation's outcome, or to `None` if the script ends without submitting it.
    pub fn outcome(&self) -> impl Future<Output = Option<Outcome>> + Send + use<> {
        self.until(|inner, op| match inner.outcomes.get(&op) {
            Some(outcome) => Some(Some(outcome.clone())),
            None => (inner.is_over && !inner.submitted.contains(&op)).then_some(None),
        })
    }

    /// Resolves when all faults have been healed and no further operation will be submitted.
    pub fn script_ends(&self) -> impl Future<Output = ()> + Send + use<> {
        self.until(|inner, _| inner.is_over.then_some(()))
    }

    /// Returns a future that resolves once `query` returns a value for this operation.
    fn until<T>(&self, query: fn(&Inner, usize) -> Option<T>) -> QueryFuture<T> {
        let ScriptedOpWatch { ops, op } = self.clone();
        QueryFuture { ops, op, query }
    }
}

/// A future that resolves once `query` returns a value for the operation `op`.
struct QueryFuture<T> {
    ops: ScriptedOps,
    op: usize,
    query: fn(&Inner, usize) -> Option<T>,
}

impl<T> Future for QueryFuture<T> {
    type Output = T;

    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<T> {
        let mut inner = self.ops.lock();
        match (self.query)(&inner, self.op) {
            Some(value) => Poll::Ready(value),
            None => {
                inner.waiting.push(context.waker().clone());
                Poll::Pending
            }
        }
    }
}
