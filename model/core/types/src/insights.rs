//! The results of a campaign that its released summary has no fields for.

use super::fault_coverage::FaultCoverage;
use crate::campaign::{FailedRun, Failure, Spread};
use crate::run::behavior::{Behavior, Location, title};
use crate::run::circumstances::Acceptance;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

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
    /// The results of the declared and inferred properties of programs, by name.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub properties: BTreeMap<String, PropertyCounts>,
    /// The same for the latest earlier campaign, if one was given that recorded them.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub earlier_properties: BTreeMap<String, PropertyCounts>,
    /// The number of runs that used each `[[accept]]` entry, by its label.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub accepted: BTreeMap<String, u64>,
    /// The number of runs that were only suspected of a confirmed bug, by its behavior. They have no
    /// verdict.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub suspected: BTreeMap<String, u64>,
    /// The faults that were aimed at programs. They have their own file.
    #[serde(skip)]
    pub coverage: FaultCoverage,
}

fn is_empty(spread: &Spread) -> bool {
    spread.0.is_empty()
}

impl Insights {
    /// Returns the causes of the failure with this fingerprint. Empty unless it is an application's.
    pub fn causes(&self, fingerprint: &str) -> &[FailureCause] {
        self.failures.get(fingerprint).map_or(&[], |it| &it.causes)
    }

    /// Returns the cause of an entry of [`Insights::by_cause`], if it is an application's.
    pub fn cause_of(&self, entry: &Failure) -> Option<&FailureCause> {
        let id = &entry.fingerprint;
        let mut all = self.failures.values().flat_map(|details| &details.causes);
        (all.find(|cause| cause.fingerprint == *id)).or(self.causes(id).first())
    }

    /// Returns what else went wrong in the runs of a failure, each with its behavior, or else its symptom.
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
    /// The other failures in these runs, by behavior or else by symptom.
    pub others: BTreeMap<String, OtherFailure>,
    /// The description of an application's bug, or nothing. An earlier release stored several.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub causes: Vec<FailureCause>,
}

/// The runs with one bug of an application.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct FailureCause {
    /// The ID of the bug, which depends only on its behavior.
    pub fingerprint: String,
    /// The most common trigger, or `None` if the runs need none to fail.
    pub circumstance: Option<String>,
    /// How often passing runs had that trigger.
    pub evidence: CauseEvidence,
    /// The number of runs.
    pub runs: u64,
    /// The runs with the fewest events, starting with the one that represents the cause.
    pub seeds: Vec<FailedRun>,
    /// The violation message of the first run in `seeds`.
    pub message: String,
    /// As [`Failure::saved`].
    pub saved: Option<String>,
    /// As [`Failure::minimal`].
    pub minimal: Option<String>,
    /// As [`Failure::is_minimal`].
    pub is_minimal: bool,
    /// The entry that would accept these runs.
    pub acceptance: Option<Acceptance>,
    /// The hashes of all circumstances of these runs.
    pub seen: BTreeSet<u32>,
    /// Whether earlier campaigns were given, and had the failure only with other causes.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_new: bool,
    /// The behavior, with the longest duration and all claims. `None` for runs of an earlier release.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub behavior: Option<Behavior>,
    /// The code of the bug, if its saved run has any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub location: Option<Location>,
    /// The most common triggers, each with its number of runs.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub triggers: Vec<(String, u64)>,
    /// The properties that the runs report.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub properties: BTreeSet<String>,
    /// The entries for the properties that `acceptance` does not cover.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub further_acceptances: Vec<Acceptance>,
    /// The distinct runs, as an earlier release would identify them. They are not stored.
    #[serde(skip)]
    pub members: Vec<Member>,
}

impl FailureCause {
    /// Returns the behavior with its place in the code, unless an earlier release stored the cause.
    pub fn title(&self) -> Option<String> {
        Some(title(self.behavior.as_ref()?, self.location.as_ref()))
    }
}

/// A failed run, as an earlier release identifies it.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Member {
    /// The symptom of its first failure.
    pub symptom: String,
    /// The hashes of its circumstances.
    pub circumstances: BTreeSet<u32>,
}

/// The relation of a trigger to the runs that passed.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum CauseEvidence {
    /// An earlier release took it for a cause in itself.
    Decisive,
    /// Some runs passed.
    Statistics {
        /// The number of passing runs that had it too.
        passed_with: u64,
        /// The number of all passing runs.
        passed: u64,
    },
    /// There is nothing to compare.
    #[default]
    None,
}

/// The result of one property in one run, the most notable first.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum PropertyStatus {
    /// It had a violation that no entry accepts.
    Failed,
    /// It had only accepted violations.
    Accepted,
    /// It had a violation that only gives a warning.
    Warned,
    /// It was not observed to hold, for this reason.
    Unchecked(String),
    /// The run gave its check nothing to examine.
    NotExercised,
    /// It was checked, and had no violation.
    Held,
}

/// The number of runs with each [`PropertyStatus`] of one property.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct PropertyCounts {
    /// The runs in which it held.
    pub held: u64,
    /// The runs in which it failed.
    pub failed: u64,
    /// The runs in which it had only accepted violations.
    pub accepted: u64,
    /// The runs in which it had a violation that only gives a warning.
    #[serde(default)]
    pub warned: u64,
    /// The other runs of its scenario.
    pub not_exercised: u64,
    /// Why one of those left it unchecked, if any did.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
}

impl PropertyCounts {
    /// Returns the result of all runs together.
    pub fn status(&self) -> PropertyStatus {
        match &self.reason {
            _ if self.failed > 0 => PropertyStatus::Failed,
            _ if self.accepted > 0 => PropertyStatus::Accepted,
            _ if self.warned > 0 => PropertyStatus::Warned,
            Some(reason) => PropertyStatus::Unchecked(reason.clone()),
            None if self.held > 0 => PropertyStatus::Held,
            None => PropertyStatus::NotExercised,
        }
    }

    /// Returns the number of runs with each result, in the order of the fields.
    pub fn all(&self) -> [u64; 5] {
        [
            self.held,
            self.failed,
            self.accepted,
            self.warned,
            self.not_exercised,
        ]
    }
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
    /// The symptom of the failure, if it is listed by its behavior.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub symptom: Option<String>,
    /// That behavior, with its longest duration in the campaign.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub behavior: Option<Behavior>,
}
