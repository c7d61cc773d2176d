//! The clock and the random numbers of a real client.
#![expect(clippy::disallowed_types, reason = "this client runs in real time")]

use std::hash::{BuildHasher, RandomState};
use std::sync::LazyLock;
use std::time::{Duration, SystemTime};
use zabsim_types::Time;

/// Returns a monotonic reading that includes the time for which the machine was suspended.
#[cfg(unix)]
fn uptime() -> Duration {
    #[cfg(target_os = "linux")]
    let clock = rustix::time::ClockId::Boottime;
    // On macOS, this clock continues during sleep, unlike the one of `Instant`.
    #[cfg(not(target_os = "linux"))]
    let clock = rustix::time::ClockId::Monotonic;
    let time = rustix::time::clock_gettime(clock);
    Duration::new(time.tv_sec as u64, time.tv_nsec as u32)
}

#[cfg(not(unix))]
#[expect(clippy::disallowed_methods, reason = "this client runs in real time")]
fn uptime() -> Duration {
    static START: LazyLock<std::time::Instant> = LazyLock::new(std::time::Instant::now);
    START.elapsed()
}

/// Returns the monotonic time, which starts at the Unix time of the first call.
pub(crate) fn now() -> Time {
    static START: LazyLock<(Duration, Duration)> = LazyLock::new(|| {
        (
            SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default(),
            uptime(),
        )
    });
    let (unix_start, start) = *START;
    Time(Time::micros(unix_start + uptime().saturating_sub(start)))
}

/// Returns an unpredictable number. The operating system seeds the hasher's key.
pub(crate) fn random() -> u64 {
    RandomState::new().hash_one(())
}

pub(crate) fn shuffle<T>(items: &mut [T]) {
    items.sort_by_cached_key(|_| random());
}
