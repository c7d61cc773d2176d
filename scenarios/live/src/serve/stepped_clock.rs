//! A virtual clock that a test advances in explicit steps.

use mio::Waker;
use std::sync::{Condvar, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

/// The state shared by the test's thread and the socket loop.
pub(crate) struct SteppedClock {
    state: Mutex<State>,
    /// Notified when a step completes or the run ends.
    changed: Condvar,
    /// Interrupts the socket loop's poll.
    waker: Waker,
}

#[derive(Clone, Copy, Default)]
struct State {
    /// The virtual time since serving began.
    passed: Duration,
    /// The number of calls to [`SteppedClock::pass`] so far.
    requested_steps: u64,
    /// The number of those calls that the socket loop has caught up with.
    completed_steps: u64,
    is_over: bool,
}

impl SteppedClock {
    pub(crate) fn new(waker: Waker) -> SteppedClock {
        SteppedClock {
            state: Mutex::default(),
            changed: Condvar::new(),
            waker,
        }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the virtual time since serving began.
    pub(crate) fn passed(&self) -> Duration {
        self.state().passed
    }

    pub(crate) fn is_over(&self) -> bool {
        self.state().is_over
    }

    /// Returns the number of the step that the test is waiting for, if any.
    pub(crate) fn pending(&self) -> Option<u64> {
        let state = self.state();
        (state.requested_steps > state.completed_steps).then_some(state.requested_steps)
    }

    /// Completes `step`. The loop calls this once it has processed all input and written all
    /// output.
    pub(crate) fn done(&self, step: u64) {
        self.state().completed_steps = step;
        self.changed.notify_all();
    }

    /// Advances virtual time by `time`, and blocks until the socket loop has caught up or ended.
    pub(crate) fn pass(&self, time: Duration) {
        let mut state = self.state();
        state.passed += time;
        state.requested_steps += 1;
        let pending = state.requested_steps;
        drop(state);
        self.wake();
        let is_waiting = |state: &mut State| state.completed_steps < pending && !state.is_over;
        let waited = self.changed.wait_while(self.state(), is_waiting);
        drop(waited.unwrap_or_else(PoisonError::into_inner));
    }

    /// Stops the socket loop and unblocks the test.
    pub(crate) fn end(&self) {
        self.state().is_over = true;
        self.changed.notify_all();
        self.wake();
    }

    fn wake(&self) {
        self.waker.wake().expect("the event loop can be woken");
    }
}
