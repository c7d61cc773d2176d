//! The client's clocks. A simulator sets them, and a driver of real sockets supplies a function.
//!
//! A real process can be suspended between any two instructions, so its driver may not have noticed
//! yet that the session is in doubt. The port therefore compares the clock with the end of the
//! session's *lease* whenever the program asks about the session or a lock.
#![expect(
    clippy::disallowed_types,
    reason = "a simulated client derives the value from virtual time"
)]

use super::{Caller, Inner, PollBudget, Port, SessionState, wake};
use crate::Outcome;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::task::Waker;
use std::time::{Duration, SystemTime};
use zabsim_types::{ErrorCode, SessionChange, Time};

/// The state that only a client with real sockets has.
pub(super) struct RealTime {
    now: fn() -> Time,
    /// The time until which the servers cannot have expired the session.
    lease_end: Time,
    /// The task that performs the commands.
    pub(super) driver: Waker,
    /// Whether the driver records claims and the steps of recipes.
    keeps_history: bool,
    /// Whether the driver has ended, as it does with its runtime.
    has_ended: bool,
}

/// The outcome of a request that no driver performs.
pub(super) const WITHOUT_DRIVER: Outcome = Outcome::Lost {
    error: ErrorCode::SessionExpired,
    sent: true,
    xid: None,
};

/// A virtual clock that many ports follow, so that setting it costs the same for any number of them.
#[derive(Clone, Default)]
pub struct SharedClock(Arc<Reading>);

#[derive(Default)]
struct Reading {
    now_us: AtomicU64,
    /// The number of times that the clock was set.
    version: AtomicU64,
}

impl SharedClock {
    /// Has the effect of [`Port::set_now`] on each port that follows this clock. Only one thread may
    /// call it.
    #[inline]
    pub fn set(&self, now: Time) {
        self.0.now_us.store(now.0, Relaxed);
        self.0.version.store(self.version() + 1, Relaxed);
    }

    #[inline]
    fn version(&self) -> u64 {
        self.0.version.load(Relaxed)
    }
}

/// The difference between a simulated wall clock and virtual time.
#[derive(Clone, Copy, Default, Debug)]
pub struct WallClock {
    /// The difference at the time `since`, in microseconds.
    offset_us: i64,
    /// The drift in parts per million.
    ppm: i32,
    since: Time,
}

impl WallClock {
    /// Moves the clock by this number of microseconds.
    pub fn jump(&mut self, by_us: i64) {
        self.offset_us += by_us;
    }

    /// Makes the clock drift by `ppm` parts per million from `now` on.
    pub fn drift(&mut self, now: Time, ppm: i32) {
        *self = WallClock {
            offset_us: self.offset_at(now),
            ppm,
            since: now,
        };
    }

    fn offset_at(&self, now: Time) -> i64 {
        self.offset_us
            + (i128::from(now.since(self.since)) * i128::from(self.ppm) / 1_000_000) as i64
    }
}

impl Port {
    /// Makes the client read the time from `now`. With `keeps_history`, its commands include claims
    /// and the steps of recipes.
    pub fn use_real_time(&self, now: fn() -> Time, keeps_history: bool) {
        let (lease_end, driver) = (Time::ZERO, Waker::noop().clone());
        self.lock().real = Some(RealTime {
            now,
            lease_end,
            driver,
            keeps_history,
            has_ended: false,
        });
    }

    /// Makes the next command wake `driver`. Needs [`Port::use_real_time`].
    pub fn wake_for_commands(&self, driver: &Waker) {
        if let Some(real) = &mut self.lock().real {
            real.driver.clone_from(driver);
        }
    }

    /// Sets the time from which the client no longer trusts its session. Needs
    /// [`Port::use_real_time`].
    pub fn renew_lease(&self, end: Time) {
        if let Some(real) = &mut self.lock().real {
            real.lease_end = end;
        }
    }

    /// Ends the session and fails every request, now and later. Needs [`Port::use_real_time`].
    pub fn end_driver(&self) {
        let mut inner = self.lock();
        inner.real.iter_mut().for_each(|real| real.has_ended = true);
        let session = inner.session;
        let mut wakers = inner.on_session_change(session, &SessionChange::Expired);
        let is_open = |caller: &Caller| !matches!(caller, Caller::Program { wait, .. } if wait.value.is_some());
        let open = inner.calls.iter().filter(|(_, caller)| is_open(caller));
        for call in Vec::from_iter(open.map(|(call, _)| *call)) {
            wakers.extend(inner.complete(call, WITHOUT_DRIVER));
        }
        drop(inner);
        wake(wakers);
    }

    /// Whether the program has dropped its clients, and everything that they returned.
    pub fn is_unused(&self) -> bool {
        Arc::strong_count(&self.inner) == 1
    }

    /// Makes the port follow the later settings of `clock`, or of no clock.
    pub fn follow(&self, clock: Option<&SharedClock>) {
        self.lock().followed = clock.map(|clock| (clock.clone(), clock.version()));
    }

    /// Sets the wall clock of a simulated client.
    pub fn set_wall_clock(&self, clock: WallClock) {
        self.lock().wall_clock = clock;
    }

    /// Makes the wall clock and the times of nodes appear later by `by_ms` milliseconds.
    pub fn shift_dates(&self, by_ms: i64) {
        self.lock().date_shift_ms = by_ms;
    }

    /// Whether the program has called [`Client::system_time`](crate::Client::system_time).
    pub fn has_read_wall_clock(&self) -> bool {
        self.lock().has_read_wall_clock
    }

    /// Implements `Client::system_time`.
    pub(crate) fn system_time(&self) -> SystemTime {
        let mut port = self.lock();
        if port.real.is_some() {
            return SystemTime::now();
        }
        port.has_read_wall_clock = true;
        port.note_place(super::Activity::ReadsWallClock);
        let micros = port.now.0.saturating_add_signed(
            port.wall_clock.offset_at(port.now) + port.date_shift_ms * 1_000,
        );
        SystemTime::UNIX_EPOCH + Duration::from_micros(micros)
    }
}

impl Inner {
    #[inline]
    pub(super) fn has_lost_driver(&self) -> bool {
        self.real.as_ref().is_some_and(|real| real.has_ended)
    }

    /// Applies the latest setting of the clock that the port follows.
    #[inline]
    pub(super) fn catch_up(&mut self) {
        if let Some((clock, version)) = &mut self.followed
            && std::mem::replace(version, clock.version()) != *version
        {
            (self.now, self.budget) = (Time(clock.0.now_us.load(Relaxed)), PollBudget::default());
        }
    }

    pub(crate) fn current_time(&self) -> Time {
        self.real.as_ref().map_or(self.now, |real| (real.now)())
    }

    /// Whether no checker reads the client's history.
    pub(crate) fn is_in_production(&self) -> bool {
        self.real.as_ref().is_some_and(|real| !real.keeps_history)
    }

    /// Whether the lease has ended, so that the driver is about to report a disconnection.
    pub(super) fn has_lapsed(&self) -> bool {
        self.real
            .as_ref()
            .is_some_and(|real| (real.now)() >= real.lease_end)
    }

    /// Returns the session's state, in which a connection without a lease does not count.
    pub(crate) fn trusted_state(&self) -> SessionState {
        match self.state.is_connected() && self.has_lapsed() {
            true => SessionState::Connecting,
            false => self.state,
        }
    }
}
