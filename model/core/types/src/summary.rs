//! The schema of a campaign's `summary.json`.
//!
//! The same runs produce the same summary, regardless of their order or division among workers.
//! Only wall-clock times, and runs stopped by a wall-clock limit, can differ.

use crate::campaign::{Failure, ScenarioSummary, SlowRun, Spread};
use crate::cause::digest;
use crate::insights::{FailureCause, Insights, OtherFailure, PropertyCounts};
use crate::run::behavior::Behavior;
use crate::symptom::{has_other_failures, symptom};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The results of a campaign.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
pub struct Summary {
    /// `CAMPAIGN_SCHEMA` of the writer.
    pub schema: u32,
    /// The writer's crate version.
    pub version: String,
    /// The source commit, followed by `+` and a hash of the sources if they had uncommitted
    /// changes. Merged campaigns list all of their commits, sorted.
    pub commit: String,
    /// Why requested runs or shrinking were skipped, or `None` if the campaign completed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cut_short: Option<String>,
    /// The number of finished runs.
    pub runs: u64,
    /// The number of runs by verdict. `hung` counts runs stopped by the wall-clock limit.
    pub verdicts: BTreeMap<String, u64>,
    /// The number of runs that were executed twice to compare their trace hashes.
    pub rechecked: u64,
    /// The scenarios that were run.
    pub scenarios: Vec<ScenarioSummary>,
    /// Distinct failures, the most frequent first.
    pub failures: Vec<Failure>,
    /// The fingerprints that occur in none of the earlier campaigns given with `--after`. `None` if
    /// there was no comparison.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub new_failures: Option<Vec<String>>,
    /// How often each coverage mark (a named, rarely executed code path) was reached in all runs,
    /// including marks with a count of 0.
    pub probes: BTreeMap<String, u64>,
    /// The coverage marks that no run reached.
    pub never_reached: Vec<String>,
    /// The number of pairs of coverage marks that were both reached in one run.
    pub pairs: u64,
    /// The number of runs that reached a new mark or pair of marks. These runs are added to the
    /// corpus, the set of runs from which the campaign derives new ones.
    #[serde(default)]
    pub discovered: u64,
    /// The total number of events in all runs.
    pub events: u64,
    /// The total virtual time of all runs, in milliseconds.
    pub virtual_ms: u64,
    /// The wall-clock duration in milliseconds, summed over merged campaigns.
    pub wall_ms: u64,
    /// The total number of client operations that got a response.
    #[serde(default)]
    pub ops: u64,
    /// The distribution over runs of completed operations per second of virtual time.
    #[serde(default)]
    pub ops_per_second: Spread,
    /// The distribution of leaderless periods in milliseconds. A period starts with the run or the
    /// loss of a leader, and ends when a leader is established.
    #[serde(default)]
    pub election_ms: Spread,
    /// The recovery times in milliseconds, by kind of fault. A recovery starts with the fault, and
    /// ends at the first acknowledged write. Only writes invoked after the fault count. A fault is
    /// omitted if the run ended before its recovery.
    #[serde(default)]
    pub recovery_ms: BTreeMap<String, Spread>,
    /// The runs that took longest by the wall clock, the slowest first.
    #[serde(default)]
    pub slowest: Vec<SlowRun>,
    /// The symptoms of the other failures in each group's runs, by the group's fingerprint. This
    /// field and the next four repeat [`Insights`] for `--after`, because nightly jobs keep only
    /// the summary.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub other_symptoms: BTreeMap<String, Vec<String>>,
    /// The behaviors of those failures, by the group's fingerprint.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub other_behaviors: BTreeMap<String, Vec<String>>,
    /// The bound of each of those behaviors that has one, in microseconds, by its text.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub other_bounds_us: BTreeMap<String, u64>,
    /// The causes of each group of an application, by the group's fingerprint.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub causes: BTreeMap<String, Vec<FailureCause>>,
    /// The results of the programs' properties, by name.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub properties: BTreeMap<String, PropertyCounts>,
    /// The names of the sibling directories that `--after` named.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub after: Vec<String>,
}

impl Summary {
    /// Returns the ID under which reports show the bug of `failure`. Unlike the fingerprint, it is
    /// the same in every campaign, and differs between two bugs.
    pub fn bug_id(&self, failure: &Failure) -> String {
        let id = &failure.fingerprint;
        match self.causes.get(id).and_then(|causes| causes.first()) {
            Some(cause) => cause.fingerprint.clone(),
            // `Insights::by_cause` gives a later cause an entry under its own ID.
            None if (self.causes.values().flatten()).any(|cause| cause.fingerprint == *id) => {
                id.clone()
            }
            None => symptom(&failure.check, &failure.shape, &failure.phase)
                .filter(|_| !has_other_failures(&failure.shape))
                .map_or_else(|| id.clone(), |symptom| digest([&*symptom])),
        }
    }

    /// Copies the parts of `insights` that a later campaign compares.
    pub fn add_insights(&mut self, insights: &Insights) {
        self.properties.clone_from(&insights.properties);
        for (id, details) in &insights.failures {
            let (mut symptoms, mut behaviors) = (Vec::new(), Vec::new());
            for (key, other) in &details.others {
                symptoms.push(other.symptom.as_ref().unwrap_or(key).clone());
                behaviors.extend(other.symptom.as_ref().map(|_| key.clone()));
                let bound_us = other.behavior.as_ref().and_then(Behavior::bound_us);
                (self.other_bounds_us).extend(bound_us.map(|us| (key.clone(), us)));
            }
            self.other_symptoms.insert(id.clone(), symptoms);
            self.other_behaviors.insert(id.clone(), behaviors);
            self.causes.insert(id.clone(), details.causes.clone());
        }
        self.other_symptoms.retain(|_, list| !list.is_empty());
        self.other_behaviors.retain(|_, list| !list.is_empty());
        self.causes.retain(|_, list| !list.is_empty());
    }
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
        let causes = self.failures.values().flat_map(|details| &details.causes);
        let bugs = Vec::from_iter(causes.filter_map(|cause| Some(&cause.behavior.as_ref()?.text)));
        let others = self.other_failures(&failure.fingerprint);
        let unlisted = others.filter(|(key, _)| !listed.contains(key) && !bugs.contains(key));
        unlisted.map(|(_, other)| other).collect()
    }

    /// Returns `summary` with one failure for each cause. Only an earlier release stored several. The first cause of a failure keeps that
    /// failure's fingerprint, and the others have their own.
    pub fn by_cause(&self, mut summary: Summary) -> Summary {
        for failure in std::mem::take(&mut summary.failures) {
            let causes = self.causes(&failure.fingerprint);
            if causes.len() < 2 {
                summary.failures.push(failure);
                continue;
            }
            let mut new = summary.new_failures.as_mut();
            let is_new = (new.as_ref()).is_some_and(|it| it.contains(&failure.fingerprint));
            let has_new_cause = causes.iter().any(|it| it.is_new);
            for (index, cause) in causes.iter().enumerate() {
                let id = match index {
                    0 => &failure.fingerprint,
                    _ => &cause.fingerprint,
                };
                if let Some(new) = new.as_mut().filter(|_| is_new) {
                    new.retain(|it| it != id);
                    new.extend((cause.is_new || !has_new_cause).then(|| id.clone()));
                }
                summary.failures.push(Failure {
                    fingerprint: id.clone(),
                    runs: cause.runs,
                    seeds: cause.seeds.clone(),
                    message: cause.message.clone(),
                    saved: cause.saved.clone(),
                    minimal: cause.minimal.clone(),
                    is_minimal: cause.is_minimal,
                    ..failure.clone()
                });
            }
        }
        (summary.failures).sort_by_key(|it| std::cmp::Reverse(it.runs));
        summary
    }
}
