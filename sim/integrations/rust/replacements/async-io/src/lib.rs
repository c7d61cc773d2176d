//! The part of `async-io` that `zookeeper-client` uses: its timer, in virtual time.

use madsim::time::{Sleep, sleep_until};
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::{Duration, Instant};

#[cfg(not(madsim))]
compile_error!(
    "zabsim's replacement of `async-io` works only in a simulation\n\
     hint: keep the `[patch]` section in a separate workspace for the tests, and set \
     `rustflags = [\"--cfg\", \"madsim\", \"--cfg\", \"tokio_unstable\"]` under `[build]` in its \
     .cargo/config.toml"
);

/// Lets `zabsim-bridge` verify that this crate is in use.
pub const IS_REPLACED: bool = true;

/// Resolves to the current time when it fires. A timer with a period can be polled again.
pub struct Timer {
    /// `None` if the timer never fires.
    sleep: Option<Pin<Box<Sleep>>>,
    period: Option<Duration>,
}

#[expect(clippy::disallowed_methods, reason = "madsim simulates this clock")]
fn now() -> Instant {
    Instant::now()
}

impl Timer {
    /// Returns a timer that never fires.
    pub fn never() -> Timer {
        Timer {
            sleep: None,
            period: None,
        }
    }

    /// Returns a timer that fires at `deadline`.
    pub fn at(deadline: Instant) -> Timer {
        Timer {
            sleep: Some(Box::pin(sleep_until(deadline))),
            period: None,
        }
    }

    /// Returns a timer that fires after `duration`.
    pub fn after(duration: Duration) -> Timer {
        now()
            .checked_add(duration)
            .map_or_else(Timer::never, Timer::at)
    }

    /// Returns a timer that fires after each `period`.
    pub fn interval(period: Duration) -> Timer {
        Timer {
            period: Some(period),
            ..Timer::after(period)
        }
    }
}

impl Future for Timer {
    type Output = Instant;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Instant> {
        let Some(sleep) = &mut self.sleep else {
            return Poll::Pending;
        };
        ready!(sleep.as_mut().poll(cx));
        *self = self.period.map_or_else(Timer::never, Timer::interval);
        Poll::Ready(now())
    }
}
