//! Decides which failures of a campaign are new, by comparing it with earlier campaigns.
//!
//! A group of failed runs is new if any of its symptoms is. Campaigns of earlier releases described
//! failures differently, so this module recomputes their fingerprints. An old failure whose
//! fingerprint cannot be recomputed is called *coarse*. A current failure that resembles a coarse
//! one gets a note, but still counts as new.

use super::files::{SUMMARY, SummaryAdditions, journal_in, write_summary_with};
use super::insights::read_insights;
use super::journal::FailureLine;
use super::merge::merge;
use super::merge::upgrade::SavedRuns;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use zabsim_format::internal::library::read_bounded;
use zabsim_runner::internal::stored;
use zabsim_types::campaign::{Failure, Summary};
use zabsim_types::cause::Cause;
use zabsim_types::fingerprint::EnsemblePhase;
use zabsim_types::internal::insights::{Insights, OtherFailure};
use zabsim_types::internal::symptom::{has_other_failures, symptom};
use zabsim_types::text::quoted;
use zabsim_types::visible::shown;

/// The maximum size of a summary, which needs a few kilobytes per failure.
const BYTES_MAX: u64 = 64 << 20;

/// The codes with which a check reports that it skipped the rest of its input. Such a failure is
/// never known, because the rest may have new ones.
const TRUNCATIONS: [&str; 3] = ["too-many-assertions", "too-many-failures", "unreadable"];

/// The failures that earlier campaigns had.
pub struct Known {
    /// The fingerprints that cover several failures, which their campaign did not list.
    fingerprints: BTreeSet<String>,
    symptoms: BTreeSet<String>,
    /// The old failures whose fingerprints could not be recomputed.
    coarse: Vec<Failure>,
}

impl Known {
    /// Reads the summaries of earlier campaigns. Returns `None` if `campaigns` is empty.
    ///
    /// # Errors
    /// Fails if a summary cannot be read.
    pub fn read(campaigns: &[PathBuf]) -> Result<Option<Known>, String> {
        let mut known = Known {
            fingerprints: BTreeSet::new(),
            symptoms: BTreeSet::new(),
            coarse: Vec::new(),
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
            let SummaryAdditions { other_symptoms } =
                serde_json::from_str(&text).map_err(invalid)?;
            let mut failures = earlier.failures;
            // One failure of an old summary may cover runs that now have different fingerprints,
            // but the summary stores only one run's message. The journal has every run's message,
            // so use the journal too if it is readable.
            if campaign.is_dir()
                && failures.iter().any(Failure::is_coarse)
                && let Ok(merged) = merge(&[journal_in(campaign)], None)
            {
                failures.extend(merged.summary.failures);
            }
            let saved = SavedRuns::of(file.parent());
            for failure in failures {
                let others = other_symptoms.get(&failure.fingerprint);
                known.add(failure, others.map_or(&[], Vec::as_slice), &saved);
            }
        }
        known.symptoms.retain(|it| !is_truncation(it));
        Ok((!campaigns.is_empty()).then_some(known))
    }

    /// Adds a failure of an earlier campaign. If its fingerprint is outdated, tries to recompute
    /// it, using the runs in `saved` if necessary.
    fn add(&mut self, failure: Failure, other_symptoms: &[String], saved: &SavedRuns) {
        let line = FailureLine {
            fingerprint: failure.fingerprint.clone(),
            check: failure.check.clone(),
            shape: failure.shape.clone(),
            phase: failure.phase.clone(),
            message: failure.message.clone(),
        };
        let first = failure.seeds.first();
        let line = match first.and_then(|run| saved.upgrade(&line, &run.seed, &run.of)) {
            Some(upgraded) => upgraded,
            None if failure.is_coarse() => return self.coarse.push(failure),
            None => line,
        };
        self.symptoms
            .extend(symptom(&line.check, &line.shape, &line.phase));
        self.symptoms.extend(other_symptoms.iter().cloned());
        if has_other_failures(&line.shape) && other_symptoms.is_empty() {
            self.fingerprints.insert(line.fingerprint);
        }
    }

    /// Whether the failure that a group's runs report is known.
    fn knows_first(&self, failure: &Failure, insights: &Insights) -> bool {
        let symptom = symptom(&failure.check, &failure.shape, &failure.phase);
        self.fingerprints.contains(&failure.fingerprint)
            || !has_unrecorded_failures(failure, insights)
                && symptom.is_some_and(|it| self.symptoms.contains(&it))
    }

    /// Returns the first of a group's other failures that is not known.
    fn new_other<'a>(&self, failure: &Failure, insights: &'a Insights) -> Option<&'a OtherFailure> {
        let mut others = insights.other_failures(&failure.fingerprint);
        let new = others.find(|(symptom, it)| {
            !self.symptoms.contains(*symptom) && !self.fingerprints.contains(&it.fingerprint)
        });
        new.map(|(_, other)| other)
    }

    fn is_new(&self, failure: &Failure, insights: &Insights) -> bool {
        !self.knows_first(failure, insights) || self.new_other(failure, insights).is_some()
    }

    /// Sets `new_failures` in the summary, and rewrites the summary files if `dir` is given.
    pub fn mark(&self, summary: &mut Summary, dir: Option<&Path>) -> Result<(), String> {
        let insights = dir.map(read_insights).transpose()?.unwrap_or_default();
        self.mark_with(summary, &insights, dir)
    }

    /// Like [`Known::mark`], for a campaign whose insights may not be stored.
    #[doc(hidden)]
    pub fn mark_with(
        &self,
        summary: &mut Summary,
        insights: &Insights,
        dir: Option<&Path>,
    ) -> Result<(), String> {
        let new = summary
            .failures
            .iter()
            .filter(|one| self.is_new(one, insights));
        summary.new_failures = Some(new.map(|one| one.fingerprint.clone()).collect());
        dir.map_or(Ok(()), |dir| {
            write_summary_with(dir, summary, &self.notes_with(summary, insights))
        })
    }

    /// Returns a paragraph for each new failure that resembles a coarse failure, or an empty
    /// string.
    pub fn notes(&self, summary: &Summary) -> String {
        self.notes_with(summary, &Insights::default())
    }

    /// Like [`Known::notes`], and also names what is new in the runs of a known failure.
    #[doc(hidden)]
    pub fn notes_with(&self, summary: &Summary, insights: &Insights) -> String {
        let notes = summary.failures.iter().filter_map(|new| {
            if self.knows_first(new, insights) {
                let (id, other) = (
                    &new.fingerprint,
                    quoted(&self.new_other(new, insights)?.message),
                );
                return Some(format!(
                    "\nFailure {id} is known, but its runs have a new one: {other}\n"
                ));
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

/// Whether the code in `symptom` is one of [`TRUNCATIONS`]. It follows the check and the phase.
fn is_truncation(symptom: &str) -> bool {
    let phase = format!(" {} ", EnsemblePhase::Unknown.word());
    let cause = symptom
        .split_once(&phase)
        .and_then(|(_, shape)| Cause::parse(shape));
    cause.is_some_and(|it| TRUNCATIONS.contains(&&*it.code))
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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::files::write_summary;

    /// The stored campaign has one failure. It is not new compared with the same campaign, but it
    /// is new compared with a campaign without failures.
    #[test]
    fn a_failure_is_new_unless_an_earlier_campaign_had_it() {
        let found = Path::new("../../tests/data/released/campaign");
        let dir = tempfile::tempdir().expect("a temporary directory");
        let merged = merge(&[found.to_path_buf()], None).expect("a campaign");
        let mut summary = merged.summary;
        assert!(!summary.failures.is_empty());
        let mut new_after = |earlier: &Summary| {
            write_summary(dir.path(), earlier).expect("the write succeeds");
            let known = Known::read(&[dir.path().to_path_buf()]).expect("a summary");
            let marked = known
                .expect("an earlier campaign was given")
                .mark(&mut summary, None);
            marked.expect("nothing is written");
            summary.new_failures.clone().unwrap_or_default().len()
        };
        let before = merge(&[found.to_path_buf()], None)
            .expect("a campaign")
            .summary;
        let passing = Summary {
            failures: Vec::new(),
            ..before.clone()
        };
        assert_eq!(new_after(&before), 0);
        assert_eq!(new_after(&passing), before.failures.len());

        // UTF-16 with a byte order mark, as Windows tools write it.
        let file = dir.path().join(SUMMARY);
        let text = std::fs::read_to_string(&file).expect("a summary");
        let units = "\u{feff}".encode_utf16().chain(text.encode_utf16());
        let bytes: Vec<u8> = units.flat_map(u16::to_le_bytes).collect();
        std::fs::write(&file, bytes).expect("the write succeeds");
        assert!(Known::read(&[file]).is_ok_and(|known| known.is_some()));

        assert!(Known::read(&[]).expect("an empty list is valid").is_none());
        let missing = Known::read(&[dir.path().join("none")])
            .err()
            .expect("a missing summary is an error");
        assert!(missing.starts_with("--after "), "{missing}");
    }
}
