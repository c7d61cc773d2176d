//! Groups a campaign's failed runs by the [`symptom`] of their first failure.
//!
//! A group also lists its runs' other failures, so that a known failure hides no new one. It keeps
//! the runs with the fewest events as examples: four overall, and at least one per scenario. Choosing
//! them by wall-clock time would make the groups depend on the machine.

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
use zabsim_types::cause::Cause;
use zabsim_types::internal::facts::facts_of;
use zabsim_types::internal::insights::{FailureDetails, OtherFailure};
use zabsim_types::internal::run::RunReport;
use zabsim_types::internal::symptom::{has_other_failures, symptom};

/// The number of a group's runs whose scenarios are kept, apart from the examples. One symptom can
/// have several causes.
pub(super) const FIRST_FAILURES_KEPT: u64 = 50;

/// The number of hexadecimal digits of a campaign's identity in the directory name of a saved run.
pub(crate) const IDENTITY_DIGITS: usize = 8;

/// The maximum number of other failures in a journal line, and the length of their messages.
const OTHERS_MAX: usize = 32;
const OTHER_CHARS_MAX: usize = 300;

/// The failed runs of a campaign.
#[derive(Clone, Debug, Default)]
pub(super) struct Groups(BTreeMap<String, Group>);

#[derive(Clone, Debug, Default)]
struct Group {
    runs: u64,
    /// The example runs, smallest first. The first one represents the group.
    examples: BTreeMap<FailedRun, Example>,
    details: FailureDetails,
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

/// Returns the messages of the failures that followed `first` in a run, by symptom. Returns none if
/// there are too many.
pub(super) fn other_failures(report: &RunReport, first: &FailureLine) -> BTreeMap<String, String> {
    let cause = report.cause().unwrap_or_default();
    let shapes = &facts_of(&cause).other_shapes;
    let describe = |shape: &String| {
        let mut cause = Cause::parse(shape)?;
        let check = cause.fields.remove("check");
        let detail = report
            .checks
            .iter()
            .find(|it| Some(&it.name) == check.as_ref());
        let (check, shape) = (check.as_ref().unwrap_or(&first.check), cause.shape());
        let message = format!("{check}: {}", detail.map_or(&shape, |it| &it.detail));
        Some((
            symptom(check, &shape, &first.phase)?,
            message.chars().take(OTHER_CHARS_MAX).collect(),
        ))
    };
    match shapes.len() <= OTHERS_MAX {
        true => shapes.iter().filter_map(describe).collect(),
        false => BTreeMap::new(),
    }
}

impl Group {
    /// Returns the run that represents the group, and its directory relative to the campaign's.
    fn representative(&self) -> (&FailedRun, &Example, String) {
        let (run, example) = self.examples.first_key_value().expect("a group has a run");
        // The fingerprint may come from an untrusted journal, so it must not add path components.
        let id = (example.failure.fingerprint).replace(|c: char| !c.is_ascii_alphanumeric(), "_");
        // The same seed gives a different run with another scenario or build.
        let identity = &run.of[..IDENTITY_DIGITS];
        (
            run,
            example,
            format!("failures/{id}-{}-{identity}", run.seed),
        )
    }
}

impl Groups {
    pub(super) fn count(&self) -> usize {
        self.0.len()
    }

    /// Whether a run of `scenario` that is about to be added is one of the first of its group, or may
    /// become an example.
    pub(super) fn is_notable(&self, scenario: &str, line: &RunLine, extras: &Extras) -> bool {
        line.failure.as_ref().is_some_and(|failure| {
            self.0.get(&group_key(failure, extras)).is_none_or(|group| {
                let examples = group.examples.keys().filter(|it| it.scenario == scenario);
                let smaller = examples.filter(|it| it.events < line.events);
                let mut others =
                    (extras.other_failures.keys()).map(|it| group.details.others.get(it));
                group.runs < FIRST_FAILURES_KEPT
                    || smaller.count() < SEEDS_KEPT
                    || others.any(|kept| kept.is_none_or(|it| line.events <= it.run.events))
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
        let key = group_key(failure, extras);
        let group = self.0.entry(key.clone()).or_default();
        group.runs += 1;
        let FailureDetails { property, others } = &mut group.details;
        *property = property.take().max(extras.failed_property.clone());
        for (symptom, message) in &extras.other_failures {
            if *symptom != key && others.get(symptom).is_none_or(|it| run < it.run) {
                let other = OtherFailure {
                    run: run.clone(),
                    fingerprint: failure.fingerprint.clone(),
                    message: message.clone(),
                };
                others.insert(symptom.clone(), other);
            }
        }
        let example = Example {
            failure: failure.clone(),
            verdict: verdict.into(),
            derived: extras.derived,
        };
        group.examples.insert(run, example);
        // Reports use the examples to determine which scenarios failed. `retain` visits the runs in
        // ascending order.
        let (mut scenarios, mut rank) = (BTreeSet::new(), 0);
        group.examples.retain(|run, _| {
            rank += 1;
            scenarios.insert(run.scenario.clone()) || rank <= SEEDS_KEPT
        });
    }

    /// Returns the run that represents each group.
    pub(super) fn to_save(&self) -> Vec<ToSave> {
        let to_save = |group: &Group| {
            let (run, example, dir) = group.representative();
            let (FailureLine { check, message, .. }, verdict) =
                (&example.failure, &example.verdict);
            let reproduce = typed(&run.reproduce);
            Some(ToSave {
                scenario: run.scenario.clone(),
                seed: parse_seed(&run.seed).ok()?,
                dir,
                abort_reason: (run.events == 0)
                    .then(|| format!("{check} ({verdict}): {message}\nReproduce: {reproduce}")),
                derived_file: example.derived.map(Derived::file),
            })
        };
        self.0.values().filter_map(to_save).collect()
    }

    /// Returns the summary's entries. They refer to the saved runs and shrunk scenarios that exist in
    /// `campaign_dir`.
    pub(super) fn summarize(&self, campaign_dir: &Path) -> Vec<Failure> {
        let summarize = |group: &Group| {
            let (_, example, saved) = group.representative();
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
        let (_, example, _) = self.0.get(&group_key(failure, extras))?.representative();
        Some(&example.failure.fingerprint)
    }

    /// Returns the details of the groups that have any, by fingerprint.
    pub(super) fn details(&self) -> BTreeMap<String, FailureDetails> {
        let groups = self
            .0
            .values()
            .filter(|it| it.details != FailureDetails::default());
        groups
            .map(|it| {
                (
                    it.representative().1.failure.fingerprint.clone(),
                    it.details.clone(),
                )
            })
            .collect()
    }
}
