//! Decides which failures of a campaign are new, by comparing it with earlier campaigns.
//!
//! A group of failed runs is new if any of its behaviors or symptoms is. A behavior is also new if it
//! exceeds the bound of the `[[accept]]` entry that the earlier campaigns suggest.
//!
//! A campaign of an earlier release has no behaviors, so the symptom and circumstances of each run
//! decide. Those described failures differently, so this module recomputes their fingerprints. An old
//! failure whose fingerprint cannot be recomputed is called *coarse*. A current failure that resembles
//! a coarse one gets a note, but still counts as new.

use super::files::read_summary;
use super::files::{SUMMARY, journal_in};
use super::merge::merge;
use super::merge::upgrade::SavedRuns;
use super::record::FailureRecord;
use super::results::Results;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use zabsim_driver::Symptom;
use zabsim_store::fingerprint as stored;
use zabsim_types::Error;
use zabsim_types::behavior::Behavior;
use zabsim_types::campaign::Failure;
use zabsim_types::cause::Cause;
use zabsim_types::circumstances::circumstance_hash;
use zabsim_types::fingerprint::EnsemblePhase;
use zabsim_types::insights::{FailureCause, Insights, Member, OtherFailure, PropertyCounts};
use zabsim_types::redaction::is_same_text;
use zabsim_types::summary::Summary;
use zabsim_types::symptom::{has_other_failures, symptom};
use zabsim_types::text::{duration, quoted, rounded_duration};
use zabsim_types::visible::shown;

/// The failures that earlier campaigns had.
pub struct Baseline {
    /// The fingerprints that cover several failures, which their campaign did not list.
    fingerprints: BTreeSet<String>,
    symptoms: BTreeSet<Symptom>,
    /// The old failures whose fingerprints could not be recomputed.
    coarse: Vec<Failure>,
    /// The texts of the behaviors, each with its highest bound in microseconds. `u64::MAX` is none.
    behaviors: BTreeMap<String, u64>,
    /// The symptoms that have no behavior, each with the hashes of the circumstances into which an
    /// earlier release has divided it. `None` stands for any circumstance.
    released: BTreeMap<Symptom, BTreeSet<Option<u32>>>,
    /// The results of the properties in the last campaign that has recorded them.
    properties: BTreeMap<String, PropertyCounts>,
    /// The canonical directories of the campaigns.
    directories: BTreeSet<PathBuf>,
}

/// The way in which a failure matches an earlier one.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Known {
    Exactly,
    /// Only by the former text of its behavior, which several bugs can share.
    Formerly,
    /// Only by what an earlier release has recorded, which several bugs can share.
    Roughly,
}

impl Baseline {
    /// Reads the summaries of earlier campaigns. Returns `None` if `campaigns` is empty.
    ///
    /// # Errors
    /// Fails if a summary cannot be read.
    pub fn read(campaigns: &[PathBuf]) -> Result<Option<Baseline>, Error> {
        let mut known = Baseline {
            fingerprints: BTreeSet::new(),
            symptoms: BTreeSet::new(),
            coarse: Vec::new(),
            behaviors: BTreeMap::new(),
            released: BTreeMap::new(),
            properties: BTreeMap::new(),
            directories: BTreeSet::new(),
        };
        for campaign in campaigns {
            let file = match campaign.is_dir() {
                true => campaign.join(SUMMARY),
                false => campaign.clone(),
            };
            let Summary {
                other_symptoms,
                other_behaviors,
                other_bounds_us,
                causes,
                properties,
                mut failures,
                ..
            } = read_summary(&file).map_err(|error| error.within("--after"))?;
            let summary = file
                .canonicalize()
                .ok()
                .filter(|file| file.ends_with(SUMMARY));
            (known.directories).extend(summary.and_then(|file| file.parent().map(PathBuf::from)));
            let listed = causes.values().flatten();
            let listed = listed.filter_map(|cause| cause.behavior.as_ref());
            let listed = listed.map(|behavior| (behavior.text.clone(), behavior.bound_us()));
            let mut bounds = BTreeMap::from_iter(listed);
            for text in other_behaviors.into_values().flatten() {
                let bound_us = other_bounds_us.get(&text).copied();
                bounds.entry(text).or_insert(bound_us);
            }
            for (text, bound_us) in bounds {
                let highest = known.behaviors.entry(text).or_default();
                *highest = bound_us.unwrap_or(u64::MAX).max(*highest);
            }
            if !properties.is_empty() {
                known.properties = properties;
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
                let causes = causes
                    .get(&failure.fingerprint)
                    .map_or(&[][..], Vec::as_slice);
                known.add(failure, others.map_or(&[], Vec::as_slice), causes, &saved);
            }
        }
        Ok((!campaigns.is_empty()).then_some(known))
    }

    /// Adds a failure of an earlier campaign. If its fingerprint is outdated, tries to recompute
    /// it, using the runs in `saved` if necessary.
    fn add(
        &mut self,
        failure: Failure,
        other_symptoms: &[String],
        causes: &[FailureCause],
        saved: &SavedRuns,
    ) {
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
        for text in first.iter().chain(other_symptoms) {
            // The part of the input that a check skipped may have new failures.
            let Some(symptom) = Symptom::parse(text).filter(|symptom| !symptom.is_truncation())
            else {
                continue;
            };
            if causes.iter().all(|cause| cause.behavior.is_none()) {
                let hash =
                    |cause: &FailureCause| cause.circumstance.as_deref().map(circumstance_hash);
                let hashes = self.released.entry(symptom.clone()).or_default();
                match Some(text) == first.as_ref() && !causes.is_empty() {
                    true => hashes.extend(causes.iter().map(hash)),
                    false => _ = hashes.insert(None),
                }
            }
            self.symptoms.insert(symptom);
        }
        if has_other_failures(&line.shape) && other_symptoms.is_empty() {
            self.fingerprints.insert(line.fingerprint);
        }
    }

    fn knows(&self, symptom: &str) -> bool {
        (self.known_symptom(symptom)).is_some()
    }

    /// Returns the earlier form of a symptom. An earlier release may not have masked its secrets.
    fn known_symptom(&self, text: &str) -> Option<&Symptom> {
        let symptom = Symptom::parse(text)?;
        let unmasked = || self.symptoms.iter().find(|known| known.is_same(&symptom));
        self.symptoms.get(&symptom).or_else(unmasked)
    }

    /// Returns the circumstances of a symptom that was listed without a behavior.
    fn released(&self, symptom: &str) -> Option<&BTreeSet<Option<u32>>> {
        self.released.get(self.known_symptom(symptom)?)
    }

    /// Whether an earlier release has listed a run like `member`.
    fn knows_released(&self, member: &Member) -> bool {
        let mut causes = self.released(&member.symptom).into_iter().flatten();
        causes.any(|cause| cause.is_none_or(|hash| member.circumstances.contains(&hash)))
    }

    /// Returns the highest bound with which the earlier campaigns had the behavior `text`, if any did.
    fn bound_us(&self, text: &str) -> Option<u64> {
        let same = self
            .behaviors
            .iter()
            .filter(|(known, _)| is_same_text(known, text));
        same.map(|(_, bound_us)| *bound_us).max()
    }

    /// Returns the duration and the bound of a known behavior that has become worse.
    fn excess(&self, behavior: &Behavior) -> Option<(u64, u64)> {
        let bound_us = behavior.texts().find_map(|text| self.bound_us(text))?;
        // A run that ended early cannot show that it stays within the bound.
        let is_open = behavior.may_last_longer && bound_us != u64::MAX;
        let duration_us = behavior.duration_us?;
        (duration_us > bound_us || is_open).then_some((duration_us, bound_us))
    }

    /// Returns how a behavior with this symptom is known, if it is and has not become worse.
    fn knows_behavior(&self, behavior: &Behavior, symptom: &str) -> Option<Known> {
        let is_truncation = Symptom::parse(symptom).is_some_and(|symptom| symptom.is_truncation());
        let mut texts = behavior.texts().zip([Known::Exactly, Known::Formerly]);
        let (_, known) = texts.find(|(text, _)| self.bound_us(text).is_some())?;
        (!is_truncation && self.excess(behavior).is_none()).then_some(known)
    }

    /// Returns how the failure that a group's runs report is known, if it is.
    fn knows_first(&self, failure: &Failure, insights: &Insights) -> Option<Known> {
        let symptom = symptom(&failure.check, &failure.shape, &failure.phase).unwrap_or_default();
        let causes = insights.causes(&failure.fingerprint);
        let behavior = causes.first().and_then(|cause| cause.behavior.as_ref());
        if let Some(known) = behavior.and_then(|behavior| self.knows_behavior(behavior, &symptom)) {
            return Some(known);
        }
        let is_released = self.released(&symptom).is_some();
        let members = Vec::from_iter(causes.iter().flat_map(|cause| &cause.members));
        let is_known = match members[..] {
            _ if self.fingerprints.contains(&failure.fingerprint) => true,
            [_, ..] if is_released => members.iter().all(|member| self.knows_released(member)),
            _ if behavior.is_some() => is_released,
            _ => !has_unrecorded_failures(failure, insights) && self.knows(&symptom),
        };
        is_known.then_some(if behavior.is_some() {
            Known::Roughly
        } else {
            Known::Exactly
        })
    }

    /// Returns the first of a group's other failures that is not known.
    fn new_other<'a>(&self, failure: &Failure, insights: &'a Insights) -> Option<&'a OtherFailure> {
        let mut others = insights.other_failures(&failure.fingerprint);
        let new = others.find(|(key, other)| {
            let is_known = match other.symptom.as_ref().zip(other.behavior.as_ref()) {
                Some((symptom, behavior)) => {
                    self.knows_behavior(behavior, symptom).is_some()
                        || self.released(symptom).is_some()
                }
                None => self.knows(key),
            };
            !is_known && !self.fingerprints.contains(&other.fingerprint)
        });
        new.map(|(_, other)| other)
    }

    fn is_new(&self, failure: &Failure, insights: &Insights) -> bool {
        self.knows_first(failure, insights).is_none() || self.new_other(failure, insights).is_some()
    }

    /// Marks the new failures, and rewrites the results if `dir` is given. Returns the notes about
    /// those failures.
    pub fn mark(&self, results: &mut Results, dir: Option<&Path>) -> Result<String, Error> {
        self.mark_summary(&mut results.summary, &results.insights);
        for failure in &results.summary.failures {
            let symptom = symptom(&failure.check, &failure.shape, &failure.phase);
            let is_new = self.knows_first(failure, &results.insights).is_none()
                && symptom.is_some_and(|symptom| self.knows(&symptom));
            let details = results.insights.failures.get_mut(&failure.fingerprint);
            for cause in details.into_iter().flat_map(|details| &mut details.causes) {
                cause.is_new = is_new;
            }
        }
        (results.insights.earlier_properties).clone_from(&self.properties);
        results.summary.add_insights(&results.insights);
        let notes = self.notes(&results.summary, &results.insights);
        if let Some(dir) = dir {
            results.summary.after = self.siblings_of(dir);
            results.write(dir, &notes)?;
        }
        Ok(notes)
    }

    /// Returns the names of the earlier campaigns that have the same parent directory as `dir`.
    pub(super) fn siblings_of(&self, dir: &Path) -> Vec<String> {
        let dir = dir.canonicalize().unwrap_or_default();
        (self.directories.iter())
            .filter(|earlier| **earlier != dir && earlier.parent() == dir.parent())
            .filter_map(|earlier| Some(earlier.file_name()?.to_str()?.to_owned()))
            .collect()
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
    /// the runs of a known one, and for each known failure whose behavior could not be compared.
    pub(super) fn notes(&self, summary: &Summary, insights: &Insights) -> String {
        let notes = summary.failures.iter().filter_map(|new| {
            let id = summary.bug_id(new);
            if let Some(known) = self.knows_first(new, insights) {
                let other = self.new_other(new, insights).map(|it| {
                    let other = quoted(&it.message);
                    format!("\nBug {id} is known, but its runs have a new one: {other}\n")
                });
                let reason = match known {
                    Known::Exactly => return other,
                    Known::Formerly => "the less precise behavior that an earlier release recorded",
                    Known::Roughly => {
                        "its fingerprint and circumstances alone, because an earlier release \
                         recorded no behavior for it"
                    }
                };
                return other.or(Some(format!(
                    "\nwarning: bug {id} counts as known by {reason}\n\
                     hint: pass this campaign to --after from now on\n"
                )));
            }
            let mut causes = insights.causes(&new.fingerprint).iter();
            if let Some((us, bound_us)) =
                causes.find_map(|cause| self.excess(cause.behavior.as_ref()?))
            {
                return Some(format!(
                    "\nBug {id} is known, but has become worse: it lasts {}{}, and the earlier \
                     campaigns allow {}.\n",
                    rounded_duration(us),
                    if us <= bound_us {
                        " without ending"
                    } else {
                        ""
                    },
                    duration(bound_us)
                ));
            }
            let old = self.coarse.iter().find(|old| resembles(new, old))?;
            Some(format!(
                "\n\
                 Bug {id} has a coarse match, {}, in a campaign of an older version.\n\
                 That campaign did not record enough to compare them, so the failure counts as \
                 new.\n",
                old.fingerprint
            ))
        });
        shown(&String::from_iter(notes))
    }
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
