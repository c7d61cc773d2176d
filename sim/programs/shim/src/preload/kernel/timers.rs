//! The state of POSIX timers, interval timers and `timerfd`.

use super::clock::{Clock, Deadline};
use super::ids::Pid;
use super::signal::SignalInfo;

/// The times at which a timer expires.
#[derive(Clone, Copy, Default)]
pub struct Schedule {
    /// The first expiration that has not been consumed, or `None` if the timer is disarmed.
    pub next: Option<Deadline>,
    /// The period in nanoseconds, or 0 for a one-shot timer.
    pub interval: u64,
}

/// A timer that sends a signal. POSIX timers have IDs from 0. The ID of a built-in timer, such as
/// that of `alarm`, is its negated signal number.
#[derive(Clone, Copy)]
pub struct SignalTimer {
    pub clock: Clock,
    pub schedule: Schedule,
    /// The signal to send. Its number is 0 for `SIGEV_NONE`.
    pub info: SignalInfo,
    /// The thread to signal, or `None` for the whole process.
    pub thread: Option<Pid>,
    /// The number of additional expirations that the last signal represents.
    pub overruns: u32,
}

/// The state of a `timerfd`.
#[derive(Clone, Copy)]
pub struct TimerFd {
    pub clock: Clock,
    pub schedule: Schedule,
    /// With `TFD_TIMER_CANCEL_ON_SET`, the wall clock's offset from virtual time when the timer was
    /// set. A different offset means that the clock has jumped. `None` without that flag.
    pub epoch: Option<u64>,
    /// Increases when the timer is set or read, so that edge-triggered `epoll` reports the next
    /// expiration as a new event.
    pub generation: u64,
}
