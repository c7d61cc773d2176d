//! Limits on the wall-clock time of a set of runs.

use std::time::{Duration, Instant};
use zabsim_engine::environment::real_time as wall;

/// The time after which no run starts. Runs in flight still finish. The default has no limit.
#[derive(Clone, Copy, Default, Debug)]
pub struct Deadline(Option<Instant>);

impl Deadline {
    /// Returns the deadline `limit` from now. `None` means no limit.
    pub fn after(limit: Option<Duration>) -> Deadline {
        Deadline(limit.and_then(|it| wall::now().checked_add(it)))
    }

    /// Returns the remaining time, or `None` if there is no limit.
    pub fn left(self) -> Option<Duration> {
        Some(self.0?.saturating_duration_since(wall::now()))
    }

    /// Whether no time is left.
    pub fn has_passed(self) -> bool {
        self.left() == Some(Duration::ZERO)
    }

    /// Whether a test may start a run after `started` others. Its first run always starts, because
    /// a test without runs could not fail.
    pub fn admits(self, started: u64) -> bool {
        started == 0 || !self.has_passed()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_passed_deadline_admits_only_the_first_run() {
        let passed = Deadline::after(Some(Duration::ZERO));
        assert!(passed.admits(0) && !passed.admits(1));
        assert!(Deadline::after(Some(Duration::from_micros(u64::MAX))).admits(1));
    }
}
