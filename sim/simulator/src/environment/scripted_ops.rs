//! The plan's explicit operations as programs see them: when a client asks for one, and what comes of it. So a program can go by what
//! a script does beside it.

use std::future::Future;
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, Waker};
use zabsim_client::Outcome;
use zabsim_collections::{Lookup, LookupSet};

/// What has become of the operations by now. Clones are the same.
#[derive(Clone, Default, Debug)]
pub(crate) struct ScriptedOps(Arc<Mutex<Inner>>);

#[derive(Default, Debug)]
struct Inner {
    asked: LookupSet<usize>,
    outcomes: Lookup<usize, Outcome>,
    /// What was not asked for by now never is.
    is_over: bool,
    waiting: Vec<Waker>,
}

impl ScriptedOps {
    fn lock(&self) -> MutexGuard<'_, Inner> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// A client asks for that one. Whether a program was waiting for news.
    pub(crate) fn asked(&self, op: usize) -> bool {
        self.change(|inner| {
            inner.asked.insert(op);
        })
    }

    /// That one came out so.
    pub(crate) fn done(&self, op: usize, outcome: Outcome) -> bool {
        self.change(|inner| {
            inner.outcomes.insert(op, outcome);
        })
    }

    /// No other one will be asked for.
    pub(crate) fn end(&self) -> bool {
        self.change(|inner| inner.is_over = true)
    }

    fn change(&self, how: impl FnOnce(&mut Inner)) -> bool {
        let waiting = {
            let mut inner = self.lock();
            how(&mut inner);
            std::mem::take(&mut inner.waiting)
        };
        let is_news = !waiting.is_empty();
        waiting.into_iter().for_each(Waker::wake);
        is_news
    }
}

/// An explicit operation of the plan, for a program that goes by it.
#[derive(Clone, Debug)]
pub struct ScriptedOpWatch {
    pub(crate) ops: ScriptedOps,
    pub(crate) op: usize,
}

impl ScriptedOpWatch {
    /// Resolves when its client asks for it; `false`: the run comes to its end without it.
    pub fn asked(&self) -> impl Future<Output = bool> + Send + use<> {
        self.until(|inner, op| match inner.asked.contains(&op) {
            true => Some(true),
            false => inner.is_over.then_some(false),
        })
    }

    /// Resolves with what came of it; `None`: the run comes to its end without it.
    pub fn outcome(&self) -> impl Future<Output = Option<Outcome>> + Send + use<> {
        self.until(|inner, op| match inner.outcomes.get(&op) {
            Some(outcome) => Some(Some(outcome.clone())),
            None => (inner.is_over && !inner.asked.contains(&op)).then_some(None),
        })
    }

    /// Resolves when the script is over: the world has healed, and no operation will be asked for any more.
    pub fn script_ends(&self) -> impl Future<Output = ()> + Send + use<> {
        self.until(|inner, _| inner.is_over.then_some(()))
    }

    fn until<T>(&self, look: fn(&Inner, usize) -> Option<T>) -> Until<T> {
        let ScriptedOpWatch { ops, op } = self.clone();
        Until { ops, op, look }
    }
}

struct Until<T> {
    ops: ScriptedOps,
    op: usize,
    look: fn(&Inner, usize) -> Option<T>,
}

impl<T> Future for Until<T> {
    type Output = T;

    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<T> {
        let mut inner = self.ops.lock();
        match (self.look)(&inner, self.op) {
            Some(value) => Poll::Ready(value),
            None => {
                inner.waiting.push(context.waker().clone());
                Poll::Pending
            }
        }
    }
}
