//! A virtual clock that a test advances in explicit steps.

use mio::Waker;
use std::sync::{Condvar, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

/// The state shared by the test's thread and the socket loop.
pub(crate) struct Steps {
    state: Mutex<State>,
    changed: Condvar,
    waker: Waker,
}

#[derive(Clone, Copy, Default)]
struct State {
    /// The virtual time since serving began.
    passed: Duration,
    /// The number of steps requested. `done` is the number completed.
    pending: u64,
    done: u64,
    is_over: bool,
}

impl Steps {
    pub(crate) fn new(waker: Waker) -> Steps {
        Steps {
            state: Mutex::default(),
            changed: Condvar::new(),
            waker,
        }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn passed(&self) -> Duration {
        self.state().passed
    }

    pub(crate) fn is_over(&self) -> bool {
        self.state().is_over
    }

    /// Returns the step that the test is waiting for, if any.
    pub(crate) fn pending(&self) -> Option<u64> {
        let state = self.state();
        (state.pending > state.done).then_some(state.pending)
    }

    /// Completes `step`. The loop calls this once it has processed all input and written all
    /// output.
    pub(crate) fn done(&self, step: u64) {
        self.state().done = step;
        self.changed.notify_all();
    }

    pub(crate) fn pass(&self, time: Duration) {
        let mut state = self.state();
        state.passed += time;
        state.pending += 1;
        let pending = state.pending;
        drop(state);
        self.wake();
        let waits = |state: &mut State| state.done < pending && !state.is_over;
        let waited = self.changed.wait_while(self.state(), waits);
        drop(waited.unwrap_or_else(PoisonError::into_inner));
    }

    pub(crate) fn end(&self) {
        self.state().is_over = true;
        self.changed.notify_all();
        self.wake();
    }

    fn wake(&self) {
        self.waker.wake().expect("the event loop can be woken");
    }
}
