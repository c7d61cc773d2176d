//! Decides which failures of a campaign are new, by comparing it with earlier campaigns.
//!
//! A group of failed runs is new if any of its symptoms or causes is. Earlier releases described
//! failures differently, so this module recomputes their fingerprints. An old failure whose
//! fingerprint cannot be recomputed is called *coarse*. A current failure that resembles a coarse
//! one gets a note, but still counts as new.

use super::files::{SUMMARY, journal_in};
use super::known_causes::KnownCauses;
use super::merge::merge;
use super::merge::upgrade::SavedRuns;
use super::record::FailureRecord;
use super::results::{Results, SummaryAdditions};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use zabsim_driver::internal::Symptom;
use zabsim_format::internal::library::read_bounded;
use zabsim_runner::internal::stored;
use zabsim_types::campaign::{Failure, Summary};
use zabsim_types::cause::Cause;
use zabsim_types::fingerprint::EnsemblePhase;
use zabsim_types::internal::insights::{FailureCause, Insights, OtherFailure, PropertyCounts};
use zabsim_types::internal::symptom::{has_other_failures, symptom};
use zabsim_types::text::quoted;
use zabsim_types::visible::shown;

/// The maximum size of a summary, which needs a few kilobytes per failure.
const BYTES_MAX: u64 = 64 << 20;

/// The failures that earlier campaigns had.
pub struct Baseline {
    /// The fingerprints that cover several failures, which their campaign did not list.
    fingerprints: BTreeSet<String>,
    symptoms: BTreeSet<Symptom>,
    /// The old failures whose fingerprints could not be recomputed.
    coarse: Vec<Failure>,
    /// The causes of the symptoms for which a campaign has recorded any.
    causes: BTreeMap<Symptom, KnownCauses>,
    /// The results of the properties in the last campaign that has recorded them.
    properties: BTreeMap<String, PropertyCounts>,
}

impl Baseline {
    /// Reads the summaries of earlier campaigns. Returns `None` if `campaigns` is empty.
    ///
    /// # Errors
    /// Fails if a summary cannot be read.
    pub fn read(campaigns: &[PathBuf]) -> Result<Option<Baseline>, String> {
        let mut known = Baseline {
            fingerprints: BTreeSet::new(),
            symptoms: BTreeSet::new(),
            coarse: Vec::new(),
            causes: BTreeMap::new(),
            properties: BTreeMap::new(),
        };
        for campaign in campaigns {
            let file = match campaign.is_dir() {
                true => campaign.join(SUMMARY),
                false => campaign.clone(),
            };
            let describe_error = |reason: String| format!("--after {}: {reason}", file.display());
            let text =
                read_bounded(&file, BYTES_MAX, "campaign summary").map_err(describe_error)?;
            let invalid = |error| describe_error(format!("invalid campaign summary: {error}"));
            let earlier: Summary = serde_json::from_str(&text).map_err(invalid)?;
            let SummaryAdditions {
                other_symptoms,
                causes,
                properties,
            } = serde_json::from_str(&text).map_err(invalid)?;
            if !properties.is_empty() {
                known.properties = properties;
            }
            let mut failures = earlier.failures;
            for failure in &failures {
                let causes = causes.get(&failure.fingerprint);
                if let Some((symptom, causes)) = parsed_symptom(failure).zip(causes) {
                    let known = known.causes.entry(symptom).or_default();
                    causes.iter().for_each(|it| known.add(it));
                }
            }
            // One failure of an old summary may cover runs that now have different fingerprints,
            // but the summary stores only one run's message. The journal has every run's message,
            // so use the journal too if it is readable.
            if campaign.is_dir()
                && failures.iter().any(Failure::is_coarse)
                && let Ok((merged, _)) = merge(&[journal_in(campaign)], None)
            {
                failures.extend(merged.summary.failures);
            }
            let saved = SavedRuns::of(file.parent());
            for failure in failures {
                let others = other_symptoms.get(&failure.fingerprint);
                known.add(failure, others.map_or(&[], Vec::as_slice), &saved);
            }
        }
        Ok((!campaigns.is_empty()).then_some(known))
    }

    /// Adds a failure of an earlier campaign. If its fingerprint is outdated, tries to recompute
    /// it, using the runs in `saved` if necessary.
    fn add(&mut self, failure: Failure, other_symptoms: &[String], saved: &SavedRuns) {
        let line = FailureRecord {
            fingerprint: failure.fingerprint.clone(),
            check: failure.check.clone().into(),
            shape: failure.shape.clone(),
            phase: failure.phase.clone(),
            message: failure.message.clone(),
            ..FailureRecord::default()
        };
        let first = failure.seeds.first();
        let line = match first.and_then(|run| saved.upgrade(&line, &run.seed, &run.of)) {
            Some(upgraded) => upgraded,
            None if failure.is_coarse() => return self.coarse.push(failure),
            None => line,
        };
        let first = symptom(&line.check, &line.shape, &line.phase);
        let symptoms = first
            .iter()
            .chain(other_symptoms)
            .filter_map(|it| Symptom::parse(it));
        // The part of the input that a check skipped may have new failures.
        self.symptoms
            .extend(symptoms.filter(|it| !it.is_truncation()));
        if has_other_failures(&line.shape) && other_symptoms.is_empty() {
            self.fingerprints.insert(line.fingerprint);
        }
    }

    fn knows(&self, symptom: &str) -> bool {
        Symptom::parse(symptom).is_some_and(|it| self.symptoms.contains(&it))
    }

    /// Whether the failure that a group's runs report is known.
    fn knows_first(&self, failure: &Failure, insights: &Insights) -> bool {
        let symptom = symptom(&failure.check, &failure.shape, &failure.phase);
        self.fingerprints.contains(&failure.fingerprint)
            || !has_unrecorded_failures(failure, insights)
                && symptom.is_some_and(|it| self.knows(&it))
    }

    /// Returns the first of a group's other failures that is not known.
    fn new_other<'a>(&self, failure: &Failure, insights: &'a Insights) -> Option<&'a OtherFailure> {
        let mut others = insights.other_failures(&failure.fingerprint);
        let new = others.find(|(symptom, it)| {
            !self.knows(symptom) && !self.fingerprints.contains(&it.fingerprint)
        });
        new.map(|(_, other)| other)
    }

    /// Returns the causes that earlier campaigns found for `failure`, unless they recorded none.
    fn causes_of(&self, failure: &Failure) -> Option<&KnownCauses> {
        self.causes.get(&parsed_symptom(failure)?)
    }

    fn is_new_cause(&self, failure: &Failure, cause: &FailureCause) -> bool {
        self.causes_of(failure)
            .is_some_and(|it| !it.contains(cause))
    }

    fn is_new(&self, failure: &Failure, insights: &Insights) -> bool {
        let mut causes = insights.causes(&failure.fingerprint).iter();
        !self.knows_first(failure, insights)
            || self.new_other(failure, insights).is_some()
            || causes.any(|it| self.is_new_cause(failure, it))
    }

    /// Marks the new failures, and rewrites the results if `dir` is given. Returns the notes about
    /// those failures.
    pub fn mark(&self, results: &mut Results, dir: Option<&Path>) -> Result<String, String> {
        self.mark_summary(&mut results.summary, &results.insights);
        for failure in &results.summary.failures {
            let details = results.insights.failures.get_mut(&failure.fingerprint);
            for cause in details.into_iter().flat_map(|it| &mut it.causes) {
                cause.is_new = self.is_new_cause(failure, cause);
            }
        }
        (results.insights.earlier_properties).clone_from(&self.properties);
        let notes = self.notes(&results.summary, &results.insights);
        dir.map_or(Ok(()), |dir| results.write(dir, &notes))?;
        Ok(notes)
    }

    /// Sets `new_failures` in the summary.
    pub(super) fn mark_summary(&self, summary: &mut Summary, insights: &Insights) {
        let new = summary
            .failures
            .iter()
            .filter(|it| self.is_new(it, insights));
        summary.new_failures = Some(new.map(|it| it.fingerprint.clone()).collect());
    }

    /// Returns a paragraph for each new failure that resembles a coarse failure, or that occurs in
    /// the runs of a known one, and for each known failure whose causes could not be compared.
    pub(super) fn notes(&self, summary: &Summary, insights: &Insights) -> String {
        let notes = summary.failures.iter().filter_map(|new| {
            if self.knows_first(new, insights) {
                let id = &new.fingerprint;
                let other = self.new_other(new, insights).map(|it| {
                    let other = quoted(&it.message);
                    format!("\nFailure {id} is known, but its runs have a new one: {other}\n")
                });
                let is_unchecked = !insights.causes(id).is_empty() && self.causes_of(new).is_none();
                return other.or(is_unchecked.then(|| {
                    format!(
                        "\nwarning: failure {id} counts as known by its fingerprint alone, because \
                         the earlier campaigns recorded no causes for it\n"
                    )
                }));
            }
            let old = self.coarse.iter().find(|old| resembles(new, old))?;
            Some(format!(
                "\n\
                 Failure {} has a coarse match, {}, in a campaign of an older version.\n\
                 That campaign did not record enough to compare them, so the failure counts as \
                 new.\n",
                new.fingerprint, old.fingerprint
            ))
        });
        shown(&String::from_iter(notes))
    }
}

fn parsed_symptom(failure: &Failure) -> Option<Symptom> {
    Symptom::parse(&symptom(&failure.check, &failure.shape, &failure.phase)?)
}

/// Whether only a digest describes the other failures in a group's runs.
fn has_unrecorded_failures(failure: &Failure, insights: &Insights) -> bool {
    has_other_failures(&failure.shape)
        && insights
            .other_failures(&failure.fingerprint)
            .next()
            .is_none()
}

/// Whether `new` agrees with everything that is known of the coarse failure `old`.
fn resembles(new: &Failure, old: &Failure) -> bool {
    let has_other_phase = new.phase != old.phase && new.phase != EnsemblePhase::Unknown.word();
    if new.check != old.check || has_other_phase {
        return false;
    }
    let Some(cause) = Cause::parse(&new.shape) else {
        return new.fingerprint == old.fingerprint;
    };
    stored::cause(&old.check, &old.message).is_none_or(|old| old.code == cause.code)
}
