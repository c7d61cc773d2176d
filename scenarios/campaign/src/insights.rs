//! Aggregates the states, strategies and downtime of runs.

use super::record::RunRecord;
use super::run_metrics::CLAIMS_MAX;
use std::collections::BTreeMap;
use zabsim_types::internal::insights::Insights;

/// The totals, which do not depend on the order of the runs.
#[derive(Clone, Debug, Default)]
pub(super) struct InsightTotals {
    partial: Insights,
    /// The earliest campaign time at which each state was reached, in milliseconds.
    first_reached_ms: BTreeMap<u32, u64>,
    /// The campaign time at which the last run finished, in milliseconds.
    end_ms: u64,
}

impl InsightTotals {
    pub(super) fn add(&mut self, line: &RunRecord) {
        self.end_ms = self.end_ms.max(line.at_ms);
        for state in &line.new.states {
            let first_ms = self.first_reached_ms.entry(*state).or_insert(u64::MAX);
            *first_ms = line.at_ms.min(*first_ms);
        }
        let Insights {
            strategies,
            downtime_ms,
            ..
        } = &mut self.partial;
        if let Some(derived) = line.derived {
            let (runs, failed) = strategies
                .entry(derived.strategy.name().into())
                .or_default();
            *runs += 1;
            *failed += u64::from(line.failure.is_some());
        }
        for (what, ms) in &line.downtime_ms {
            downtime_ms.entry(what.clone()).or_default().add(*ms);
            if downtime_ms.len() > CLAIMS_MAX {
                downtime_ms.pop_last();
            }
        }
    }

    /// Returns the insights, without failures and coverage.
    pub(super) fn finish(&self) -> Insights {
        let mut insights = self.partial.clone();
        let times_ms = self.first_reached_ms.values();
        insights.states = times_ms.len() as u64;
        insights.late_states = times_ms.filter(|ms| **ms > self.end_ms / 4 * 3).count() as u64;
        insights
    }
}
