//! Groups a campaign's failed runs by the [`symptom`] of their first failure.
//!
//! A group also lists its runs' other failures, so that a known failure hides no new one. It keeps
//! the runs with the fewest events as examples: four overall, and at least one per scenario.
//! Choosing them by wall-clock time would make the groups depend on the machine.

use super::MINIMAL;
use super::extras::{Derived, Extras};
use super::files::is_saved;
use super::journal::{FailureLine, RunLine};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use zabsim_reports::internal::typed;
use zabsim_runner::internal::shrink::is_minimal;
use zabsim_simulator::internal::parse_seed;
use zabsim_types::campaign::{FailedRun, Failure, SEEDS_KEPT};
use zabsim_types::fingerprint::EnsemblePhase;
use zabsim_types::internal::insights::{FailureDetails, OtherFailure};
use zabsim_types::internal::run::RunReport;
use zabsim_types::internal::symptom::{has_other_failures, symptom};

/// The number of a group's runs whose scenarios are kept, apart from the examples. One symptom can
/// have several causes.
pub(super) const FIRST_FAILURES_KEPT: u64 = 50;

/// The number of hexadecimal digits of a campaign's identity in the directory name of a saved run.
pub(crate) const IDENTITY_DIGITS: usize = 8;

/// The maximum length of the message of another failure in a journal line.
const OTHER_CHARS_MAX: usize = 300;

/// The failed runs of a campaign.
#[derive(Clone, Debug, Default)]
pub(super) struct Groups(BTreeMap<String, Group>);

#[derive(Clone, Debug, Default)]
struct Group {
    runs: u64,
    /// The example runs, smallest first. The first one represents the group.
    examples: BTreeMap<FailedRun, Example>,
    /// See [`FailureDetails::property`].
    property: Option<String>,
    /// The runs' other failures, by symptom.
    others: BTreeMap<String, (OtherFailure, Example)>,
}

/// How an example run failed.
#[derive(Clone, Debug)]
struct Example {
    failure: FailureLine,
    verdict: String,
    derived: Option<Derived>,
}

/// A failed run to save.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ToSave {
    /// The name of the scenario.
    pub scenario: String,
    /// The seed of the run.
    pub seed: u64,
    /// The destination, relative to the campaign's directory.
    pub dir: String,
    /// The content of `why.txt` if the run hung or aborted, in which case it is not executed again.
    pub abort_reason: Option<String>,
    /// The file with the scenario of a derived run, relative to the campaign's directory.
    pub derived_file: Option<String>,
}

/// Returns the key of a run's group. If the journal does not list the run's other failures, only
/// runs with the same fingerprint are known to be alike.
fn group_key(failure: &FailureLine, extras: &Extras) -> String {
    symptom(&failure.check, &failure.shape, &failure.phase)
        .filter(|_| !has_other_failures(&failure.shape) || !extras.other_failures.is_empty())
        .unwrap_or_else(|| failure.fingerprint.clone())
}

/// Returns the messages of a run's failures other than the one that it reports, by symptom.
pub(super) fn other_failures(report: &RunReport) -> BTreeMap<String, String> {
    let mut others = BTreeMap::new();
    let mut failures = report.failures().into_iter().filter_map(|(check, found)| {
        let phase = EnsemblePhase::Unknown.word();
        Some((symptom(&check, &found.cause.shape(), phase)?, found.message))
    });
    let first = failures.next().map(|(symptom, _)| symptom);
    for (symptom, message) in failures.filter(|(it, _)| Some(it) != first.as_ref()) {
        others
            .entry(symptom)
            .or_insert_with(|| message.chars().take(OTHER_CHARS_MAX).collect());
    }
    others
}

/// Returns the directory of a saved run, relative to the campaign's. It includes the run's
/// identity, because the same seed gives a different run with another scenario or build.
pub fn saved_run_dir(fingerprint: &str, run: &FailedRun) -> String {
    let identity = String::from_iter(run.of.chars().take(IDENTITY_DIGITS));
    // The parts may come from an untrusted file, so they must not add path components.
    let parts = [fingerprint, &run.seed, &identity]
        .map(|it| it.replace(|c: char| !c.is_ascii_alphanumeric(), "_"));
    format!("failures/{}", parts.join("-"))
}

impl Group {
    /// Returns the run that represents the group.
    fn representative(&self) -> (&FailedRun, &Example) {
        self.examples.first_key_value().expect("a group has a run")
    }
}

impl Groups {
    pub(super) fn count(&self) -> usize {
        self.0.len()
    }

    /// Whether a run of `scenario` that is about to be added is one of the first of its group, or
    /// may become an example.
    pub(super) fn is_notable(&self, scenario: &str, line: &RunLine, extras: &Extras) -> bool {
        line.failure.as_ref().is_some_and(|failure| {
            self.0.get(&group_key(failure, extras)).is_none_or(|group| {
                let examples = group.examples.keys().filter(|it| it.scenario == scenario);
                let smaller = examples.filter(|it| it.events < line.events);
                let mut others = (extras.other_failures.keys()).map(|it| group.others.get(it));
                group.runs < FIRST_FAILURES_KEPT
                    || smaller.count() < SEEDS_KEPT
                    || others.any(|kept| kept.is_none_or(|(it, _)| line.events <= it.run.events))
            })
        })
    }

    /// Adds a failed run.
    pub(super) fn add(
        &mut self,
        run: FailedRun,
        failure: &FailureLine,
        verdict: &str,
        extras: &Extras,
    ) {
        let group = self.0.entry(group_key(failure, extras)).or_default();
        group.runs += 1;
        group.property = group.property.take().max(extras.failed_property.clone());
        let example = Example {
            failure: failure.clone(),
            verdict: verdict.into(),
            derived: extras.derived,
        };
        for (symptom, message) in &extras.other_failures {
            if group.others.get(symptom).is_none_or(|(it, _)| run < it.run) {
                let other = OtherFailure {
                    run: run.clone(),
                    fingerprint: failure.fingerprint.clone(),
                    message: message.clone(),
                };
                group
                    .others
                    .insert(symptom.clone(), (other, example.clone()));
            }
        }
        group.examples.insert(run, example);
        // Reports use the examples to determine which scenarios failed. `retain` visits the runs in
        // ascending order.
        let (mut scenarios, mut rank) = (BTreeSet::new(), 0);
        group.examples.retain(|run, _| {
            rank += 1;
            scenarios.insert(run.scenario.clone()) || rank <= SEEDS_KEPT
        });
    }

    /// Returns the run that represents each group, and one for each failure without its own group.
    pub(super) fn to_save(&self) -> Vec<ToSave> {
        let to_save = |(run, example): (&FailedRun, &Example)| {
            let (FailureLine { check, message, .. }, verdict) =
                (&example.failure, &example.verdict);
            let reproduce = typed(&run.reproduce);
            Some(ToSave {
                scenario: run.scenario.clone(),
                seed: parse_seed(&run.seed).ok()?,
                dir: saved_run_dir(&example.failure.fingerprint, run),
                abort_reason: (run.events == 0)
                    .then(|| format!("{check} ({verdict}): {message}\nReproduce: {reproduce}")),
                derived_file: example.derived.map(Derived::file),
            })
        };
        let first = self.0.values().map(Group::representative);
        let others = self.0.values().flat_map(|it| &it.others);
        let others = others.filter(|(symptom, _)| !self.0.contains_key(*symptom));
        let runs = first.chain(others.map(|(_, (other, example))| (&other.run, example)));
        let mut dirs = BTreeSet::new();
        runs.filter_map(to_save)
            .filter(|it| dirs.insert(it.dir.clone()))
            .collect()
    }

    /// Returns the summary's entries. They refer to the saved runs and shrunk scenarios that exist
    /// in `campaign_dir`.
    pub(super) fn summarize(&self, campaign_dir: &Path) -> Vec<Failure> {
        let summarize = |group: &Group| {
            let (run, example) = group.representative();
            let saved = saved_run_dir(&example.failure.fingerprint, run);
            let Example {
                failure, verdict, ..
            } = example.clone();
            let minimal =
                Some(format!("{saved}/{MINIMAL}")).filter(|it| campaign_dir.join(it).exists());
            Failure {
                fingerprint: failure.fingerprint,
                check: failure.check,
                shape: failure.shape,
                phase: failure.phase,
                verdict,
                runs: group.runs,
                seeds: group.examples.keys().cloned().collect(),
                message: failure.message,
                saved: Some(saved).filter(|it| is_saved(&campaign_dir.join(it))),
                is_minimal: minimal
                    .as_ref()
                    .is_some_and(|it| is_minimal(&campaign_dir.join(it))),
                minimal,
            }
        };
        self.0.values().map(summarize).collect()
    }

    /// Returns the fingerprint that represents the group of a run, if the run was added.
    pub(super) fn fingerprint(&self, failure: &FailureLine, extras: &Extras) -> Option<&str> {
        let (_, example) = self.0.get(&group_key(failure, extras))?.representative();
        Some(&example.failure.fingerprint)
    }

    /// Returns the details of the groups that have any, by fingerprint.
    pub(super) fn details(&self) -> BTreeMap<String, FailureDetails> {
        let details = self.0.values().map(|group| {
            let others = group
                .others
                .iter()
                .map(|(symptom, (it, _))| (symptom.clone(), it.clone()));
            let details = FailureDetails {
                property: group.property.clone(),
                others: others.collect(),
            };
            (
                group.representative().1.failure.fingerprint.clone(),
                details,
            )
        });
        details
            .filter(|(_, it)| *it != FailureDetails::default())
            .collect()
    }
}
