//! Deterministic `select` and `join` for any executor.
//!
//! Futures are always polled in argument order. The macros of common runtimes randomize that order,
//! which a deterministic program cannot allow.

use std::collections::BTreeSet;
use std::future::{Future, poll_fn};
use std::pin::{Pin, pin};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, Wake, Waker};

/// The output of whichever future finished first in a [`select`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Either<A, B> {
    /// The first argument finished, or both were ready.
    First(A),
    /// The second argument finished.
    Second(B),
}

/// Waits for either future and drops the other. If both are ready, `first` wins.
pub async fn select<A: Future, B: Future>(first: A, second: B) -> Either<A::Output, B::Output> {
    let (mut first, mut second) = (pin!(first), pin!(second));
    poll_fn(|cx| {
        if let Poll::Ready(value) = first.as_mut().poll(cx) {
            return Poll::Ready(Either::First(value));
        }
        second.as_mut().poll(cx).map(Either::Second)
    })
    .await
}

/// Waits for any of the futures and drops the rest. If several are ready, the earliest in the list
/// wins. Never resolves if the list is empty.
pub async fn select_all<F: Future>(futures: impl IntoIterator<Item = F>) -> F::Output {
    let mut all: Vec<Pin<Box<F>>> = futures.into_iter().map(Box::pin).collect();
    poll_fn(|cx| {
        let mut ready = all.iter_mut().map(|future| future.as_mut().poll(cx));
        ready.find(Poll::is_ready).unwrap_or(Poll::Pending)
    })
    .await
}

/// Waits for both futures and returns both outputs.
pub async fn join<A: Future, B: Future>(first: A, second: B) -> (A::Output, B::Output) {
    let (mut first, mut second) = (pin!(first), pin!(second));
    let (mut a, mut b) = (None, None);
    poll_fn(|cx| {
        poll_unless_done(&mut a, first.as_mut(), cx);
        poll_unless_done(&mut b, second.as_mut(), cx);
        match (a.take(), b.take()) {
            (Some(a), Some(b)) => Poll::Ready((a, b)),
            (not_yet_a, not_yet_b) => {
                (a, b) = (not_yet_a, not_yet_b);
                Poll::Pending
            }
        }
    })
    .await
}

/// Waits for all futures and returns their outputs in the same order.
pub async fn join_all<F: Future>(futures: impl IntoIterator<Item = F>) -> Vec<F::Output> {
    let mut all: Vec<Pin<Box<F>>> = futures.into_iter().map(Box::pin).collect();
    let mut values: Vec<Option<F::Output>> = all.iter().map(|_| None).collect();
    let (count, mut pending) = (all.len(), all.len());
    let mut members = (count > POLLED_TOGETHER_MAX).then(|| Members::new(count));
    poll_fn(|cx| {
        let mut poll = |index: usize, cx: &mut Context<'_>| {
            if values[index].is_none() {
                poll_unless_done(&mut values[index], all[index].as_mut(), cx);
                pending -= usize::from(values[index].is_some());
            }
        };
        match &mut members {
            Some(members) => members.poll_woken(cx.waker(), poll),
            None => (0..count).for_each(|index| poll(index, cx)),
        }
        match pending {
            0 => Poll::Ready(values.iter_mut().filter_map(Option::take).collect()),
            _ => Poll::Pending,
        }
    })
    .await
}

/// The number of futures up to which polling all of them is cheaper than tracking their wake-ups.
const POLLED_TOGETHER_MAX: usize = 32;

/// The wakers of the futures of a [`join_all`].
struct Members {
    woken: Arc<Mutex<Woken>>,
    wakers: Vec<Waker>,
}

struct Woken {
    /// The indexes of the futures that need a poll.
    indexes: BTreeSet<usize>,
    /// The task that polls them.
    task: Waker,
}

/// Wakes the future with this index.
struct Member(Arc<Mutex<Woken>>, usize);

fn lock(woken: &Mutex<Woken>) -> MutexGuard<'_, Woken> {
    woken.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Members {
    fn new(count: usize) -> Members {
        let woken = Arc::new(Mutex::new(Woken {
            indexes: (0..count).collect(),
            task: Waker::noop().clone(),
        }));
        let wakers = (0..count)
            .map(|index| Arc::new(Member(woken.clone(), index)).into())
            .collect();
        Members { woken, wakers }
    }

    /// Makes one pass over the woken futures, in ascending order.
    fn poll_woken(&mut self, task: &Waker, mut poll: impl FnMut(usize, &mut Context<'_>)) {
        lock(&self.woken).task.clone_from(task);
        let take_next = |from: usize| {
            lock(&self.woken)
                .indexes
                .extract_if(from.., |_| true)
                .next()
        };
        let mut from = 0;
        while let Some(index) = take_next(from) {
            poll(index, &mut Context::from_waker(&self.wakers[index]));
            from = index + 1;
        }
    }
}

impl Wake for Member {
    fn wake(self: Arc<Self>) {
        let mut woken = lock(&self.0);
        woken.indexes.insert(self.1);
        let task = woken.task.clone();
        drop(woken);
        task.wake();
    }
}

/// Polls `future` into `value`, unless it has already finished.
fn poll_unless_done<F: Future>(
    value: &mut Option<F::Output>,
    future: Pin<&mut F>,
    cx: &mut Context<'_>,
) {
    if value.is_none()
        && let Poll::Ready(ready) = future.poll(cx)
    {
        *value = Some(ready);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::future::{pending, ready};
    use std::task::{Context, Waker};

    fn poll_now<F: Future>(future: F) -> Option<F::Output> {
        match pin!(future).poll(&mut Context::from_waker(Waker::noop())) {
            Poll::Ready(value) => Some(value),
            Poll::Pending => None,
        }
    }

    #[test]
    fn select_prefers_the_first_argument() {
        assert_eq!(poll_now(select(ready(1), ready(2))), Some(Either::First(1)));
        assert_eq!(
            poll_now(select(pending::<u8>(), ready(2))),
            Some(Either::Second(2))
        );
    }

    #[test]
    fn a_join_waits_for_all_and_keeps_the_order() {
        assert_eq!(poll_now(join(ready(1), ready(2))), Some((1, 2)));
        assert_eq!(poll_now(join(ready(1), pending::<u8>())), None);
        assert_eq!(poll_now(join_all([ready(3), ready(1)])), Some(vec![3, 1]));
    }
}
