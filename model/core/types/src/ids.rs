//! Distinct types for zxids, IDs and times, so that they cannot be confused.

use serde::{Deserialize, Serialize};
use std::fmt;
use std::ops;
use std::time::Duration;

/// A ZooKeeper transaction ID, `epoch << 32 | counter`. Zxids are totally ordered, and zero
/// precedes all transactions.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Zxid(pub u64);

impl Zxid {
    /// Before the first transaction.
    pub const ZERO: Zxid = Zxid(0);

    /// The header zxid (−1 on the wire) of a reply that reflects no state, as for a check outside a
    /// multi. It is greater than every other zxid, so it also serves as an infinite upper bound.
    pub const NO_STATE: Zxid = Zxid(u64::MAX);

    /// The zxid of transaction `counter` in `epoch`.
    pub const fn new(epoch: u32, counter: u32) -> Zxid {
        Zxid((epoch as u64) << 32 | counter as u64)
    }

    /// The epoch: the high 32 bits.
    pub const fn epoch(self) -> u32 {
        (self.0 >> 32) as u32
    }

    /// The counter within the epoch: the low 32 bits.
    pub const fn counter(self) -> u32 {
        self.0 as u32
    }
}

/// Formats as `⟨epoch,counter⟩`, like the ZAB papers.
impl fmt::Display for Zxid {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "⟨{},{}⟩", self.epoch(), self.counter())
    }
}

impl fmt::Debug for Zxid {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// Identifies a server of the ensemble (ZooKeeper's `myid`), starting at 1.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct ServerId(pub u8);

impl ServerId {
    /// The highest valid server ID. ZooKeeper has no such limit.
    pub const MAX: u8 = 127;
}

impl fmt::Display for ServerId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "s{}", self.0)
    }
}

impl fmt::Debug for ServerId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// Identifies a client session. As in ZooKeeper, the top byte is the creating server's ID, and the
/// value is signed. Zero means no session.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub struct SessionId(pub i64);

impl SessionId {
    /// No session (the owner of a persistent node).
    pub const NONE: SessionId = SessionId(0);
}

impl fmt::Display for SessionId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:#x}", self.0)
    }
}

impl fmt::Debug for SessionId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// A request's number on its connection. Replies arrive in this order.
///
/// Requests use positive numbers. ZooKeeper reserves −1 for watch events, −2 for pings, −4 for
/// `addAuth` and −8 for `setWatches`.
#[derive(
    Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Debug, Serialize, Deserialize,
)]
#[serde(transparent)]
pub struct Xid(pub i32);

/// A point in time, in microseconds. Each use specifies the clock: virtual time, which starts at
/// zero, or a server's own skewed clock.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Time(pub u64);

impl Time {
    /// The start.
    pub const ZERO: Time = Time(0);

    /// `ms` milliseconds after the start.
    pub const fn from_ms(ms: u64) -> Time {
        Time(ms.saturating_mul(1_000))
    }

    /// Whole milliseconds since the start.
    pub const fn as_ms(self) -> u64 {
        self.0 / 1_000
    }

    /// Converts a duration to microseconds, saturating at `u64::MAX`.
    pub const fn micros(span: Duration) -> u64 {
        let micros = span.as_micros();
        if micros > u64::MAX as u128 {
            return u64::MAX;
        }
        micros as u64
    }

    /// This time plus `micros` microseconds, saturating on overflow.
    pub const fn plus(self, micros: u64) -> Time {
        Time(self.0.saturating_add(micros))
    }

    /// Formats the interval from this time to `end` for reports, as in `0.371 to 0.377 s`.
    pub fn until(self, end: Time) -> String {
        let (from, to) = (self.to_string(), end.to_string());
        let last = to.replace('s', " s");
        match from == to {
            true => last,
            false => format!("{} to {last}", from.trim_end_matches('s')),
        }
    }

    /// Microseconds from `earlier` to this time; zero if `earlier` is later.
    pub const fn since(self, earlier: Time) -> u64 {
        self.0.saturating_sub(earlier.0)
    }
}

/// Saturates on overflow.
impl ops::Add<Duration> for Time {
    type Output = Time;

    fn add(self, span: Duration) -> Time {
        self.plus(Time::micros(span))
    }
}

impl ops::AddAssign<Duration> for Time {
    fn add_assign(&mut self, span: Duration) {
        *self = *self + span;
    }
}

/// Saturates at [`Time::ZERO`].
impl ops::Sub<Duration> for Time {
    type Output = Time;

    fn sub(self, span: Duration) -> Time {
        Time(self.0.saturating_sub(Time::micros(span)))
    }
}

/// The difference is zero if the second time is later.
impl ops::Sub for Time {
    type Output = Duration;

    fn sub(self, earlier: Time) -> Duration {
        Duration::from_micros(self.since(earlier))
    }
}

/// Seconds with three decimals, as timelines print it: `12.345s`.
impl fmt::Display for Time {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{:03}s", self.0 / 1_000_000, self.0 / 1_000 % 1_000)
    }
}

impl fmt::Debug for Time {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn arithmetic_with_durations_saturates() {
        let (mut time, second) = (Time::from_ms(500), Duration::from_secs(1));
        assert_eq!(
            (time - second, time + Duration::MAX),
            (Time::ZERO, Time(u64::MAX))
        );
        time += second;
        assert_eq!(time - Time::from_ms(500), second);
        assert_eq!(Time::ZERO - time, Duration::ZERO);
    }

    #[test]
    fn an_interval_prints_its_unit_once() {
        let (from, to) = (Time(371_000), Time(377_999));
        assert_eq!(from.until(to), "0.371 to 0.377 s");
        assert_eq!(from.until(Time(371_999)), "0.371 s");
    }
}
