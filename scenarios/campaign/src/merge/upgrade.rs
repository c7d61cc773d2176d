//! Recomputes the fingerprints of failures in the journals of earlier releases.
//!
//! A fingerprint identifies a kind of failure. It can usually be recomputed from the failure's
//! message. For a failed program, the saved run is needed too. If recomputing is impossible, the
//! failure keeps its old fingerprint. Reports call such a fingerprint *coarse*, because it may
//! group unrelated failures.
//!
//! A run is saved in the directory `failures/FINGERPRINT-SEED-IDENTITY`. `IDENTITY` is the start of
//! a hash of the build, the scenario and the corpus (`Header::identity`). The *run key* is
//! `SEED-IDENTITY`. It identifies the run even if the fingerprint changes.

use crate::failed_runs::IDENTITY_DIGITS;
use crate::files::read_summary;
use crate::files::{SUMMARY, is_saved};
use crate::record::FailureRecord;
use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use zabsim_store::fingerprint as stored;
use zabsim_types::fingerprint::EnsemblePhase;
use zabsim_types::insights::FailureCause;
use zabsim_types::symptom::symptom;

/// The runs that one or more campaigns saved.
#[derive(Debug, Default)]
pub(crate) struct SavedRuns {
    dirs_by_run_key: BTreeMap<String, PathBuf>,
    /// The causes that the summaries list, by symptom.
    causes: BTreeMap<String, Vec<FailureCause>>,
}

impl SavedRuns {
    /// Lists the runs that are saved in these campaign directories.
    pub(crate) fn of<'a>(campaign_dirs: impl IntoIterator<Item = &'a Path>) -> SavedRuns {
        let (mut runs, mut causes) = (BTreeMap::new(), BTreeMap::<_, Vec<_>>::new());
        for campaign_dir in campaign_dirs {
            for (symptom, listed) in listed_causes(campaign_dir).unwrap_or_default() {
                causes.entry(symptom).or_default().extend(listed);
            }
            let entries = fs::read_dir(campaign_dir.join("failures"))
                .into_iter()
                .flatten();
            for dir in entries.flatten().map(|entry| entry.path()) {
                if let Some(key) = run_key(&dir).filter(|_| is_saved(&dir)) {
                    runs.entry(key.to_owned()).or_insert_with(|| dir.clone());
                }
            }
        }
        SavedRuns {
            dirs_by_run_key: runs,
            causes,
        }
    }

    /// Finds the entry of a run without a behavior. That is the only bug with its symptom, if a later
    /// campaign has one. Otherwise the run stays under the cause that its own campaign gave it.
    pub(crate) fn add_released_cause(&self, failure: &mut FailureRecord, seed: &str) {
        if failure.behavior.is_some() || failure.released_cause.is_some() || self.causes.is_empty()
        {
            return;
        }
        let causes = self
            .causes
            .get(&failure.released_symptom())
            .into_iter()
            .flatten();
        let (bugs, released): (Vec<_>, Vec<_>) = causes.partition(|cause| cause.behavior.is_some());
        let is_one = |causes: &[&FailureCause]| {
            causes
                .iter()
                .all(|cause| cause.fingerprint == causes[0].fingerprint)
        };
        if let Some(bug) = bugs.first().filter(|_| is_one(&bugs) && is_one(&released)) {
            failure.behavior = bug.behavior.clone();
            return;
        }
        let ranked = released.iter().filter_map(|cause| {
            let text = cause.circumstance.as_ref()?;
            let position = failure
                .circumstances
                .texts
                .iter()
                .position(|other| other == text)?;
            Some((
                cause.seeds.iter().all(|run| run.seed != seed),
                position,
                text,
            ))
        });
        failure.released_cause = ranked.min().map(|(.., text)| text.clone());
    }

    /// Returns the directory of the saved run that has the same run key as `dir`. The fingerprints
    /// in the two directory names may differ.
    pub(crate) fn find_same_run(&self, dir: &Path) -> Option<&Path> {
        self.dirs_by_run_key
            .get(run_key(dir)?)
            .map(PathBuf::as_path)
    }

    /// Returns `failure` with a recomputed fingerprint. Returns `None` if the fingerprint is
    /// already current or cannot be recomputed.
    ///
    /// `seed` and `identity` specify the run that failed. `seed` is formatted by `seed_text`, and
    /// `identity` is the whole hash in hexadecimal.
    pub(crate) fn upgrade(
        &self,
        failure: &FailureRecord,
        seed: &str,
        identity: &str,
    ) -> Option<FailureRecord> {
        let phase = EnsemblePhase::from_word(&failure.phase);
        let from_shape =
            stored::fingerprint_of_shape(&failure.check, (&failure.shape, &failure.message), phase);
        // An application's failure has a phase only in the journal of an earlier release.
        if from_shape.as_ref().is_some_and(|it| it.phase == phase) {
            return None;
        }
        let from_report = || {
            let key = format!("{seed}-{}", identity.get(..IDENTITY_DIGITS)?);
            let dir = self.dirs_by_run_key.get(&key)?;
            let report = zabsim_store::run::read(&dir.join("run.json")).ok()?;
            let is_this_failure = report.fingerprint()?.shape == failure.shape;
            stored::fingerprint_of_report(&report).filter(|_| is_this_failure)
        };
        let fingerprint = match from_shape {
            Some(from_shape) => from_report().unwrap_or(from_shape),
            None => stored::fingerprint_of_message(&failure.check, &failure.message, phase)
                .or_else(from_report)?,
        };
        Some(failure.clone().with_fingerprint(fingerprint))
    }
}

/// Returns the causes that the summary in `campaign_dir` lists, by symptom.
fn listed_causes(campaign_dir: &Path) -> Option<Vec<(String, Vec<FailureCause>)>> {
    let mut summary = read_summary(&campaign_dir.join(SUMMARY)).ok()?;
    let listed = summary.failures.iter().filter_map(|failure| {
        let causes = summary.causes.remove(&failure.fingerprint)?;
        Some((
            symptom(&failure.check, &failure.shape, &failure.phase)?,
            causes,
        ))
    });
    Some(listed.collect())
}

/// Extracts the run key from the directory name of a saved run.
fn run_key(dir: &Path) -> Option<&str> {
    let (_fingerprint, key) = dir.file_name()?.to_str()?.split_once('-')?;
    Some(key)
}
