//! Aggregates the states, strategies and downtime of runs.

use super::record::RunRecord;
use std::collections::BTreeMap;
use zabsim_types::downtime::{Downtime, SUBJECTS_MAX};
use zabsim_types::insights::Insights;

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
        if let Some(derived) = line.derived {
            let (runs, failed) = self
                .partial
                .strategies
                .entry(derived.strategy.name().into())
                .or_default();
            *runs += 1;
            *failed += u64::from(line.failure.is_some());
        }
        if let Some(bug) = &line.suspected {
            *self.partial.suspected.entry(bug.clone()).or_default() += 1;
        }
        self.add_downtime(&line.downtime);
    }

    fn add_downtime(&mut self, downtime: &Downtime) {
        let all = &mut self.partial;
        // A line without the ensemble's downtime may come from a release that counted no sessions.
        if downtime.ensemble.is_some() || downtime.expired_sessions > 0 {
            all.expired_sessions.add(downtime.expired_sessions);
        }
        if let Some(gaps) = downtime.ensemble {
            all.leaderless_ms.add(gaps.longest_ms);
        }
        for (spreads, measured) in [
            (&mut all.downtime_ms, &downtime.claims),
            (&mut all.service_downtime_ms, &downtime.services),
        ] {
            for (name, gaps) in measured {
                spreads
                    .entry(name.clone())
                    .or_default()
                    .add(gaps.longest_ms);
                if spreads.len() > SUBJECTS_MAX {
                    spreads.pop_last();
                }
            }
        }
        for (name, _) in downtime.claims.iter().filter(|(_, it)| it.lasts_to_end) {
            *all.unheld_at_end.entry(name.clone()).or_default() += 1;
        }
        (all.unheld_at_end).retain(|name, _| all.downtime_ms.contains_key(name));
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
