//! Concurrent tasks and timeouts.

use super::sim::Sim;
use crate::simulator::test_requests::{ProcessEnd, ProcessExit, TestRequest};
use send_wrapper::SendWrapper;
use std::any::Any;
use std::future::{Future, poll_fn};
use std::io;
use std::panic::Location;
use std::pin::{Pin, pin};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, Waker};
use std::time::Duration;
use zabsim_client::{ClientError, Either, Error, select};

impl Sim {
    /// Spawns a concurrent task. It belongs to the process that spawns it, if any, and is paused
    /// and dropped with that process. A panic in the task fails the test. If the task returns an error
    /// and its handle is dropped, the error counts like one of its process or of the test's body.
    /// That applies to `Result<(), E>` with zabsim's errors, I/O errors and boxed errors.
    #[track_caller]
    pub fn spawn<T: Send + 'static>(
        &self,
        future: impl Future<Output = T> + Send + 'static,
    ) -> Task<T> {
        let (task, future) = Task::of(self, future);
        self.spawn_detached(future);
        task
    }

    /// Like [`spawn`](Self::spawn), for a future that is not `Send`.
    #[track_caller]
    pub fn spawn_local<T: 'static>(&self, future: impl Future<Output = T> + 'static) -> Task<T> {
        self.require_run_thread();
        let (task, future) = Task::of(self, future);
        self.spawn_detached(SendWrapper::new(future));
        task
    }

    #[track_caller]
    fn spawn_detached(&self, future: impl Future<Output = ()> + Send + 'static) {
        let (process, caller) = (self.channel.current_process(), Location::caller());
        (self.channel).command(TestRequest::Spawn(Box::pin(future), process, Some(caller)));
    }

    /// Waits for `future` for at most `limit` of virtual time. Otherwise drops it, and returns an
    /// error of the kind [`TimedOut`](io::ErrorKind::TimedOut). A request that was sent may still
    /// take effect.
    pub async fn timeout<F: IntoFuture>(
        &self,
        limit: Duration,
        future: F,
    ) -> io::Result<F::Output> {
        match select(future.into_future(), self.sleep(limit)).await {
            Either::First(value) => Ok(value),
            Either::Second(()) => Err(io::Error::new(
                io::ErrorKind::TimedOut,
                format!("timed out after {limit:?}"),
            )),
        }
    }
}

/// A handle to a spawned task. Awaiting it yields the task's result. Dropping it lets the task run.
pub struct Task<T> {
    slot: Arc<Mutex<Slot<T>>>,
}

/// Passes a spawned task's result to its [`Task`] handle.
struct Slot<T> {
    value: Option<T>,
    /// The task that awaits the handle, if any.
    waker: Option<Waker>,
    is_aborted: bool,
    /// The spawned task, once it has been polled.
    own_waker: Option<Waker>,
    /// Receives a result that no handle has taken.
    unclaimed: Option<Box<dyn FnOnce(T) + Send>>,
}

impl<T> Drop for Slot<T> {
    fn drop(&mut self) {
        if let (Some(value), Some(unclaimed)) = (self.value.take(), self.unclaimed.take()) {
            unclaimed(value);
        }
    }
}

/// Returns the error in a task's result, if the result has one of the usual types.
fn error_in(result: &mut dyn Any) -> Option<Error> {
    fn take<E: Into<Error> + 'static>(result: &mut dyn Any) -> Option<Error> {
        let result = result.downcast_mut::<Result<(), E>>()?;
        std::mem::replace(result, Ok(())).err().map(Into::into)
    }
    (take::<Error>(result))
        .or_else(|| take::<ClientError>(result))
        .or_else(|| take::<io::Error>(result))
        .or_else(|| take::<Box<dyn std::error::Error + Send + Sync>>(result))
}

impl<T> Task<T> {
    /// Returns a handle for `future`, and the future to spawn.
    #[track_caller]
    fn of<F: Future<Output = T>>(
        sim: &Sim,
        future: F,
    ) -> (Task<T>, impl Future<Output = ()> + use<T, F>)
    where
        T: 'static,
    {
        let (channel, client, place) = (
            sim.channel.clone(),
            sim.channel.current_client(),
            Location::caller(),
        );
        let unclaimed = move |mut value: T| {
            if let Some(error) = error_in(&mut value) {
                let end = ProcessEnd::failed_in_task(&error, place);
                channel.report_exit(ProcessExit { client, end });
            }
        };
        let slot = Arc::new(Mutex::new(Slot {
            unclaimed: Some(Box::new(unclaimed)),
            value: None,
            waker: None,
            is_aborted: false,
            own_waker: None,
        }));
        let own = Task { slot: slot.clone() };
        let spawned = async move {
            let value = own.unless_aborted(future).await;
            let waker = {
                let mut slot = own.lock();
                slot.value = value;
                slot.waker.take()
            };
            waker.into_iter().for_each(Waker::wake);
        };
        (Task { slot }, spawned)
    }

    async fn unless_aborted(&self, future: impl Future<Output = T>) -> Option<T> {
        let mut future = pin!(future);
        poll_fn(|context| {
            let mut slot = self.lock();
            if slot.is_aborted {
                return Poll::Ready(None);
            }
            slot.own_waker
                .get_or_insert_with(|| context.waker().clone());
            drop(slot);
            future.as_mut().poll(context).map(Some)
        })
        .await
    }

    fn lock(&self) -> MutexGuard<'_, Slot<T>> {
        self.slot.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Whether the task has finished and its result has not been taken yet.
    pub fn is_done(&self) -> bool {
        self.lock().value.is_some()
    }

    /// Stops the task. It never runs again, and its future is dropped when the caller next waits.
    pub fn abort(self) {
        let mut slot = self.lock();
        slot.is_aborted = true;
        let waker = slot.own_waker.take();
        drop(slot);
        waker.into_iter().for_each(Waker::wake);
    }
}

impl<T> Future for Task<T> {
    type Output = T;

    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<T> {
        let mut slot = self.lock();
        match slot.value.take() {
            Some(value) => Poll::Ready(value),
            None => {
                slot.waker = Some(context.waker().clone());
                Poll::Pending
            }
        }
    }
}
