//! The periods in which faults were active, for checks that apply only without faults. An
//! *injection* is one firing of a fault, and is identified by its number.

use zabsim_collections::Lookup;
use zabsim_types::Time;

/// The start and end times of all fault injections.
#[derive(Debug, Default)]
pub(crate) struct FaultPeriods {
    /// The start and end of each injection. The end is `None` while the fault is active.
    spans: Vec<(Time, Option<Time>)>,
    /// The index in `spans` of each injection that is still active.
    open: Lookup<usize, usize>,
}

impl FaultPeriods {
    /// Records the start of an injection. Unless `lasts` is set, the injection also ends
    /// immediately, although its effects may be noticed later.
    pub(crate) fn record_start(&mut self, injection: usize, now: Time, lasts: bool) {
        if lasts {
            self.open.insert(injection, self.spans.len());
        }
        self.spans.push((now, (!lasts).then_some(now)));
    }

    /// Records a period whose end is known at its start.
    pub(crate) fn record_span(&mut self, now: Time, until: Time) {
        self.spans.push((now, Some(until)));
    }

    /// Records the end of an injection.
    pub(crate) fn record_end(&mut self, injection: usize, now: Time) {
        if let Some(span) = self.open.remove(&injection) {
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
        fault_periods.record_start(0, Time(10), true);
        fault_periods.record_start(1, Time(20), false);
        fault_periods.record_start(2, Time(30), true);
        fault_periods.record_end(0, Time(40));
        fault_periods.record_end(1, Time(50));
        let spans = [(10, 40), (20, 20), (30, 60)].map(|(from, to)| (Time(from), Time(to)));
        assert_eq!(fault_periods.spans(Time(60)), spans);
    }
}
