//! The periods in which faults were active, for checks that apply only without faults. An
//! *injection* is one firing of a fault, and is identified by its number.

use zabsim_collections::Lookup;
use zabsim_types::{ProgramId, Time};

/// The reason for a period.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(super) enum Period {
    Injection(usize),
    /// Crashes have left too few servers for a quorum.
    NoQuorum,
    /// A fault has sent SIGTERM to this program, which has not stopped yet.
    Shutdown(ProgramId),
}

/// The start and end times of all periods.
#[derive(Debug, Default)]
pub(crate) struct FaultPeriods {
    /// The start and end of each period. The end is `None` while the fault is active.
    spans: Vec<(Time, Option<Time>)>,
    /// The index in `spans` of each period that is still active.
    open: Lookup<Period, usize>,
}

impl FaultPeriods {
    /// Records the start of a period. Unless `lasts` is set, the period also ends
    /// immediately, although its effects may be noticed later.
    pub(super) fn record_start(&mut self, period: Period, now: Time, lasts: bool) {
        self.record_end(period, now);
        if lasts {
            self.open.insert(period, self.spans.len());
        }
        self.spans.push((now, (!lasts).then_some(now)));
    }

    /// Records a period whose end is known at its start.
    pub(crate) fn record_span(&mut self, now: Time, until: Time) {
        self.spans.push((now, Some(until)));
    }

    /// Records the end of a period.
    pub(super) fn record_end(&mut self, period: Period, now: Time) {
        if let Some(span) = self.open.remove(&period) {
            self.spans[span].1 = Some(now);
        }
    }

    /// Returns the periods in order of their start. Those that are still active end at `now`.
    pub(crate) fn spans(&self, now: Time) -> Vec<(Time, Time)> {
        let span = |(from, until): &(Time, Option<Time>)| (*from, until.unwrap_or(now));
        self.spans.iter().map(span).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_span_lasts_until_its_injection_is_undone() {
        let mut fault_periods = FaultPeriods::default();
        fault_periods.record_start(Period::Injection(0), Time(10), true);
        fault_periods.record_start(Period::Injection(1), Time(20), false);
        fault_periods.record_start(Period::Injection(2), Time(30), true);
        fault_periods.record_end(Period::Injection(0), Time(40));
        fault_periods.record_end(Period::Injection(1), Time(50));
        let spans = [(10, 40), (20, 20), (30, 60)].map(|(from, to)| (Time(from), Time(to)));
        assert_eq!(fault_periods.spans(Time(60)), spans);
    }
}
