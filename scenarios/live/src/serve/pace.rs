//! Maps wall-clock time, or the explicit steps of a test, to the virtual time of a served run.

use super::stepped_clock::SteppedClock;
use std::sync::Arc;
use std::time::{Duration, Instant};
use zabsim_support::clock;
use zabsim_types::Time;

/// The poll timeout if a test advances time in explicit steps. The timeout is only a fallback,
/// because each step wakes the event loop.
const STEPPED_POLL_TIMEOUT: Duration = Duration::from_millis(250);

/// The clock that a served run follows.
pub(crate) struct Pace {
    /// The wall-clock time at which serving began.
    began: Instant,
    /// The virtual time at `began`.
    from: Time,
    /// The total wall-clock time spent in [`Pace::while_paused`].
    paused: Duration,
    /// The stepped clock, or `None` if virtual time follows the wall clock.
    pub(crate) steps: Option<Arc<SteppedClock>>,
}

impl Pace {
    pub(crate) fn new(from: Time, steps: Option<Arc<SteppedClock>>) -> Pace {
        Pace {
            began: clock::now(),
            from,
            paused: Duration::ZERO,
            steps,
        }
    }

    /// Returns the wall-clock time since serving began.
    pub(crate) fn elapsed(&self) -> Duration {
        self.began.elapsed()
    }

    /// Runs `work` without counting its duration as virtual time. No client is served during
    /// `work`, so counting that time could expire sessions.
    pub(crate) fn while_paused<T>(&mut self, work: impl FnOnce(&Pace) -> T) -> T {
        let since = clock::now();
        let result = work(self);
        self.paused += since.elapsed();
        result
    }

    /// Returns the virtual time that the run should advance to.
    pub(crate) fn now(&self) -> Time {
        let passed = match &self.steps {
            Some(steps) => steps.passed(),
            None => self.began.elapsed().saturating_sub(self.paused),
        };
        self.from.plus(Time::micros(passed))
    }

    /// Returns how long to wait until virtual time reaches `at`.
    pub(crate) fn until(&self, at: Time) -> Duration {
        match &self.steps {
            Some(_) => STEPPED_POLL_TIMEOUT,
            None => Duration::from_micros(at.0.saturating_sub(self.now().0)),
        }
    }
}
