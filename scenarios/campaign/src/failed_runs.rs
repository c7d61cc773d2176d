//! Presents the driver's groups of failed runs in a campaign's results.
//!
//! The examples of a group are its runs with the fewest events. Choosing them by wall-clock time
//! would make the results depend on the machine.

use super::MINIMAL;
use super::bug_tags::{Extents, PassingRuns, Tags};
use super::files::is_saved;
use super::record::{Derived, FailureRecord, RunRecord};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Arc;
use zabsim_driver::{Example, Group, Groups, Symptoms};
use zabsim_reports::typed;
use zabsim_runner::location;
use zabsim_runner::shrink::is_minimal;
use zabsim_types::campaign::{FailedRun, Failure};
use zabsim_types::cause::digest;
use zabsim_types::insights::{FailureCause, FailureDetails, OtherFailure};

/// The number of a group's runs whose scenarios are kept, apart from the examples.
pub(super) const FIRST_FAILURES_KEPT: u64 = 50;

/// The number of hexadecimal digits of a campaign's identity in the directory name of a saved run.
pub(crate) const IDENTITY_DIGITS: usize = 8;

/// The failed runs of a campaign.
#[derive(Debug, Default)]
pub(super) struct FailedRuns {
    groups: Groups<Failed>,
    /// The [`FailureDetails::property`] of each group that has one, by its identity.
    properties: BTreeMap<String, String>,
    /// The causes of each group of an application, by its identity. A group with a behavior has one.
    /// Other runs stay divided as their release divided them.
    causes: BTreeMap<String, Causes>,
    /// The circumstances of the passing runs, by the name of their scenario.
    passing: BTreeMap<String, PassingRuns>,
    extents: Extents,
}

/// The causes of one group.
#[derive(Debug, Default)]
struct Causes {
    runs: Groups<Failed>,
    /// The tags of each cause, by its identity.
    tags: BTreeMap<String, Tags>,
}

/// A failed run. Runs are ordered by their number of events.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
struct Failed {
    run: FailedRun,
    seed: u64,
    /// Shared, because a group keeps a copy of the run for each of its other failures.
    failure: Arc<FailureRecord>,
    verdict: String,
    derived_file: Option<String>,
}

impl Example for Failed {
    fn seed(&self) -> u64 {
        self.seed
    }

    fn test(&self) -> &str {
        &self.run.scenario
    }
}

impl Failed {
    fn of(run: FailedRun, record: &RunRecord, failure: &FailureRecord) -> Failed {
        Failed {
            run,
            seed: record.seed,
            failure: failure.clone().into(),
            verdict: record.verdict.clone(),
            derived_file: record.derived.map(Derived::file),
        }
    }

    /// Returns the paths of the saved run and of its shrunk scenario if they exist in `campaign_dir`,
    /// and whether that scenario is minimal.
    fn files(&self, campaign_dir: &Path) -> (Option<String>, Option<String>, bool) {
        let saved = saved_run_dir(&self.failure.fingerprint, &self.run);
        let minimal =
            Some(format!("{saved}/{MINIMAL}")).filter(|it| campaign_dir.join(it).exists());
        let is_minimal = (minimal.as_ref()).is_some_and(|it| is_minimal(&campaign_dir.join(it)));
        let saved = Some(saved).filter(|it| is_saved(&campaign_dir.join(it)));
        (saved, minimal, is_minimal)
    }

    fn to_save(&self) -> ToSave {
        let Failed {
            run,
            failure,
            verdict,
            ..
        } = self;
        let (FailureRecord { check, message, .. }, reproduce) = (&**failure, typed(&run.reproduce));
        ToSave {
            scenario: run.scenario.clone(),
            seed: self.seed,
            dir: saved_run_dir(&failure.fingerprint, run),
            abort_reason: (run.events == 0)
                .then(|| format!("{check} ({verdict}): {message}\nReproduce: {reproduce}")),
            derived_file: self.derived_file.clone(),
        }
    }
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

/// Returns the directory of a saved run, relative to the campaign's. It includes the run's
/// identity, because the same seed gives a different run with another scenario or build.
pub fn saved_run_dir(fingerprint: &str, run: &FailedRun) -> String {
    let identity = String::from_iter(run.of.chars().take(IDENTITY_DIGITS));
    // The parts may come from an untrusted file, so they must not add path components.
    let parts = [fingerprint, &run.seed, &identity]
        .map(|it| it.replace(|c: char| !c.is_ascii_alphanumeric(), "_"));
    format!("failures/{}", parts.join("-"))
}

impl FailedRuns {
    /// Returns the number of groups.
    pub(super) fn count(&self) -> usize {
        self.groups.all().len()
    }

    /// Whether a run that is about to be added has a failure that no earlier run had.
    pub(super) fn is_new(&self, failure: &FailureRecord) -> bool {
        self.groups.is_new(&failure.symptoms())
    }

    /// Whether a run that is about to be added is one of the first of its group, or may become an
    /// example. `describe` names the run.
    pub(super) fn is_notable(&self, record: &RunRecord, describe: impl Fn() -> FailedRun) -> bool {
        record.failure.as_ref().is_some_and(|failure| {
            let (symptoms, run) = (failure.symptoms(), Failed::of(describe(), record, failure));
            let group = self.groups.get(&symptoms.first);
            group.is_none_or(|it| it.runs < FIRST_FAILURES_KEPT || it.may_keep(&run, &symptoms))
        })
    }

    /// Adds a run of `scenario`. `describe` names the run.
    pub(super) fn add(
        &mut self,
        scenario: &str,
        record: &RunRecord,
        describe: impl Fn() -> FailedRun,
    ) {
        let Some(failure) = &record.failure else {
            if record.has_passed() && !record.properties.is_empty() {
                let passing = self.passing.entry(scenario.into()).or_default();
                passing.add(&record.circumstances);
            }
            return;
        };
        let (symptoms, run) = (failure.symptoms(), Failed::of(describe(), record, failure));
        if failure.behavior.is_some() || !failure.circumstances.is_empty() {
            let first = match failure.behavior {
                Some(_) => symptoms.first.clone(),
                None => format!(
                    "{}\0{}",
                    symptoms.first,
                    failure.circumstance().unwrap_or_default()
                ),
            };
            let causes = self.causes.entry(symptoms.first.clone()).or_default();
            causes.tags.entry(first.clone()).or_default().add(failure);
            let others = BTreeMap::new();
            causes.runs.insert(run.clone(), &Symptoms { first, others });
        }
        self.groups.insert(run, &symptoms);
        self.extents.add(failure);
        if let Some(property) = &failure.property {
            let kept = self.properties.entry(symptoms.first).or_default();
            *kept = property.max(kept).clone();
        }
    }

    /// Returns the run that represents each cause, and one for each failure without its own group. The
    /// shortest come first, because an interrupted campaign has time to save only those.
    pub(super) fn to_save(&self) -> Vec<ToSave> {
        let causes = self
            .causes
            .values()
            .flat_map(|causes| causes.runs.to_save());
        let runs = BTreeSet::from_iter(self.groups.to_save().into_iter().chain(causes));
        runs.into_iter().map(Failed::to_save).collect()
    }

    /// Returns each group with the ID of its entry: the fingerprint of its first run, unless another
    /// bug has a lower run with that fingerprint.
    fn entries(&self) -> Vec<(String, &Group<Failed>)> {
        let (mut groups, mut taken) = (Vec::from_iter(self.groups.all()), BTreeSet::new());
        groups.sort_by_key(|group| group.representative());
        Vec::from_iter(groups.into_iter().map(|group| {
            let fingerprint = &group.representative().failure.fingerprint;
            match taken.insert(fingerprint) {
                true => (fingerprint.clone(), group),
                false => (digest([&*group.symptom]), group),
            }
        }))
    }

    /// Returns the summary's entries. They refer to the saved runs and shrunk scenarios that exist
    /// in `campaign_dir`.
    pub(super) fn summarize(&self, campaign_dir: &Path) -> Vec<Failure> {
        let summarize = |(fingerprint, group): (String, &Group<Failed>)| {
            let Failed {
                failure, verdict, ..
            } = group.representative().clone();
            let failure = Arc::unwrap_or_clone(failure);
            let (saved, minimal, is_minimal) = group.representative().files(campaign_dir);
            Failure {
                fingerprint,
                check: failure.check.into(),
                shape: failure.shape,
                phase: failure.phase,
                verdict,
                runs: group.runs,
                seeds: group.examples.iter().map(|it| it.run.clone()).collect(),
                message: failure.message,
                saved,
                is_minimal,
                minimal,
            }
        };
        let mut entries = self.entries();
        entries.sort_by_key(|(_, group)| &group.symptom);
        entries.into_iter().map(summarize).collect()
    }

    /// Returns the fingerprint that represents each group, by the group's identity.
    pub(super) fn fingerprints(&self) -> BTreeMap<&str, String> {
        let entries = self.entries().into_iter();
        (entries.map(|(fingerprint, group)| (&*group.symptom, fingerprint))).collect()
    }

    /// Returns the details of the groups that have any, by fingerprint.
    pub(super) fn details(&self, campaign_dir: &Path) -> BTreeMap<String, FailureDetails> {
        let details = self.entries().into_iter().map(|(fingerprint, group)| {
            let others = group
                .others
                .iter()
                .map(|(identity, Failed { run, failure, .. })| {
                    let mut named = failure.other_behaviors.iter();
                    let named = named.find(|(symptom, behavior)| {
                        behavior.text == *identity && failure.others.contains_key(*symptom)
                    });
                    let symptom = named.map_or(identity, |(symptom, _)| symptom);
                    let other = OtherFailure {
                        run: run.clone(),
                        fingerprint: failure.fingerprint.clone(),
                        message: failure.others[symptom].clone(),
                        symptom: (symptom != identity).then(|| symptom.clone()),
                        behavior: named.map(|(_, behavior)| self.extents.widen(behavior, None)),
                    };
                    (identity.clone(), other)
                });
            let causes = self.causes.get(&group.symptom);
            let details = FailureDetails {
                property: self.properties.get(&group.symptom).cloned(),
                others: others.collect(),
                causes: causes.map_or_else(Vec::new, |causes| self.describe(causes, campaign_dir)),
            };
            (fingerprint, details)
        });
        details
            .filter(|(_, it)| *it != FailureDetails::default())
            .collect()
    }

    fn describe(&self, causes: &Causes, campaign_dir: &Path) -> Vec<FailureCause> {
        let mut groups = Vec::from_iter(causes.runs.all());
        groups.sort_by_key(|group| group.representative());
        let describe = |group: &Group<Failed>| {
            self.describe_cause(group, &causes.tags[&group.symptom], campaign_dir)
        };
        groups.into_iter().map(describe).collect()
    }

    fn describe_cause(
        &self,
        group: &Group<Failed>,
        tags: &Tags,
        campaign_dir: &Path,
    ) -> FailureCause {
        let scenarios = BTreeSet::from_iter(group.examples.iter().map(Example::test));
        let passing = Vec::from_iter(scenarios.iter().filter_map(|name| self.passing.get(*name)));
        let first = group.representative();
        let (saved, minimal, is_minimal) = first.files(campaign_dir);
        FailureCause {
            fingerprint: digest([&*group.symptom]),
            runs: group.runs,
            seeds: group
                .examples
                .iter()
                .map(|example| example.run.clone())
                .collect(),
            message: first.failure.message.clone(),
            location: (saved.as_ref()).and_then(|dir| location::read(&campaign_dir.join(dir))),
            saved,
            minimal,
            is_minimal,
            ..tags.describe(&first.failure, &passing, &self.extents)
        }
    }
}
