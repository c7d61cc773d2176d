//! Limits on the wall-clock time of a set of runs.

use std::time::{Duration, Instant};
use zabsim_engine::internal::environment::real_time as wall;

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

/// Parses a duration such as `90s`, `1m30s` or `1.5h`, as Go does, and saturates at 584 years.
/// Returns `None` if it is invalid.
pub fn parse_time_limit(text: &str) -> Option<Duration> {
    let is_numeric = |it: char| it.is_ascii_digit() || it == '.';
    let (mut rest, mut total_ns) = (text.strip_prefix('+').unwrap_or(text), 0_u64);
    loop {
        let (number, tail) = rest.split_at(rest.find(|it| !is_numeric(it))?);
        let (unit, tail) = tail.split_at(tail.find(is_numeric).unwrap_or(tail.len()));
        let unit_ns = match unit {
            "ns" => 1.0,
            "us" | "\u{b5}s" | "\u{3bc}s" => 1e3,
            "ms" => 1e6,
            "s" => 1e9,
            "m" => 60e9,
            "h" => 3600e9,
            _ => return None,
        };
        total_ns = total_ns.saturating_add((number.parse::<f64>().ok()? * unit_ns).round() as u64);
        if tail.is_empty() {
            return Some(Duration::from_nanos(total_ns));
        }
        rest = tail;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_may_have_fractions_and_several_units() {
        for text in ["90s", "1m30s", "1.5m", ".025h", "+90000ms", "89s1000000us"] {
            assert_eq!(
                parse_time_limit(text),
                Some(Duration::from_secs(90)),
                "{text}"
            );
        }
        for text in ["", "90", "s", "1m30", "-1s", "1 s", "1..5s", "1e3s", "1d"] {
            assert_eq!(parse_time_limit(text), None, "{text}");
        }
    }

    #[test]
    fn a_passed_deadline_admits_only_the_first_run() {
        let passed = Deadline::after(Some(Duration::ZERO));
        assert!(passed.admits(0) && !passed.admits(1));
        assert!(Deadline::after(parse_time_limit("99999999999999999999h")).admits(1));
    }
}
