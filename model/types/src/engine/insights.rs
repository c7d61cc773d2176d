//! The results of a campaign that its released summary has no fields for.

use super::fault_coverage::FaultCoverage;
use super::symptom::symptom;
use crate::campaign::{FailedRun, Failure, Spread, Summary};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The availability of a campaign's servers and programs, and the progress of its search.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Insights {
    /// For each claimed resource, each run's longest time without a holder, in milliseconds.
    pub downtime_ms: BTreeMap<String, Spread>,
    /// For each claimed resource, the number of runs in which that time lasted until the end.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub unheld_at_end: BTreeMap<String, u64>,
    /// For each service, each run's longest time without a ready copy, in milliseconds.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub service_downtime_ms: BTreeMap<String, Spread>,
    /// Each run's longest time without a leader, in milliseconds.
    #[serde(default, skip_serializing_if = "is_empty")]
    pub leaderless_ms: Spread,
    /// Each run's number of expired sessions.
    #[serde(default, skip_serializing_if = "is_empty")]
    pub expired_sessions: Spread,
    /// The numbers of derived runs and of failed ones, by strategy.
    pub strategies: BTreeMap<String, (u64, u64)>,
    /// The number of distinct states that the runs reached. It is 0 unless the campaign is guided.
    pub states: u64,
    /// The number of those states that first appeared in the last quarter of the campaign's time.
    pub late_states: u64,
    /// Further facts about the summary's failures, by fingerprint.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub failures: BTreeMap<String, FailureDetails>,
    /// The faults that were aimed at programs. They have their own file.
    #[serde(skip)]
    pub coverage: FaultCoverage,
}

fn is_empty(spread: &Spread) -> bool {
    spread.0.is_empty()
}

impl Insights {
    /// Returns what else failed in the runs of `failure`, unless `summary` lists it separately.
    pub fn unlisted_failures(&self, summary: &Summary, failure: &Failure) -> Vec<&OtherFailure> {
        let listed = Vec::from_iter(summary.failures.iter().filter_map(|it| {
            // A summary for display names the group of a check command after its property.
            let is_command =
                (self.failures.get(&it.fingerprint)).is_some_and(|it| it.property.is_some());
            symptom(
                if is_command { "program" } else { &it.check },
                &it.shape,
                &it.phase,
            )
        }));
        let others = self.other_failures(&failure.fingerprint);
        let unlisted = others.filter(|(symptom, _)| !listed.contains(symptom));
        unlisted.map(|(_, other)| other).collect()
    }

    /// Returns what else went wrong in the runs of a failure, each with its symptom.
    pub fn other_failures(
        &self,
        fingerprint: &str,
    ) -> impl Iterator<Item = (&String, &OtherFailure)> {
        self.failures
            .get(fingerprint)
            .into_iter()
            .flat_map(|it| &it.others)
    }
}

/// Further facts about a group of failed runs.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct FailureDetails {
    /// The property that the failed program checks, if it is a check command.
    pub property: Option<String>,
    /// The other failures in these runs, by symptom.
    pub others: BTreeMap<String, OtherFailure>,
}

/// A failure that a run had in addition to the one that it reports.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct OtherFailure {
    /// The run with the fewest events that had both failures.
    pub run: FailedRun,
    /// That run's fingerprint.
    pub fingerprint: String,
    /// The failure in one line.
    pub message: String,
}
