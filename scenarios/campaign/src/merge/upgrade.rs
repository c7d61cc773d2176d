//! Recomputes the fingerprints of failures in journals older than schema 3.
//!
//! The message of a failure is usually enough. For a failed program, the saved run is needed too. A
//! failure that cannot be recomputed keeps its old fingerprint. Reports call such a fingerprint
//! *coarse*, because it may group unrelated failures.

use crate::files::is_saved;
use crate::journal::FailureLine;
use crate::worker::failure_of;
use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use zabsim_format::library::read_bounded;
use zabsim_model::intake::json;
use zabsim_reports::RUN_BYTES_MAX;
use zabsim_runner::stored;
use zabsim_types::cause::Cause;
use zabsim_types::fingerprint::{EnsemblePhase, Fingerprint};
use zabsim_types::run::RunReport;

/// The saved runs of some campaigns. A run's directory is `failures/FINGERPRINT-SEED-IDENTITY`, and
/// its key here is `SEED-IDENTITY`, which does not depend on how fingerprints are computed.
#[derive(Debug, Default)]
pub(crate) struct SavedRuns(BTreeMap<String, PathBuf>);

impl SavedRuns {
    /// Lists the runs that are saved in these campaign directories.
    pub(crate) fn of<'a>(campaign_dirs: impl IntoIterator<Item = &'a Path>) -> SavedRuns {
        let mut runs = BTreeMap::new();
        for campaign_dir in campaign_dirs {
            let entries = fs::read_dir(campaign_dir.join("failures"))
                .into_iter()
                .flatten();
            for dir in entries.flatten().map(|entry| entry.path()) {
                if let Some(key) = key(&dir).filter(|_| is_saved(&dir)) {
                    runs.entry(key.to_owned()).or_insert_with(|| dir.clone());
                }
            }
        }
        SavedRuns(runs)
    }

    /// Finds the saved run with the seed and identity in the name of `dir`, whatever its
    /// fingerprint.
    pub(crate) fn same_as(&self, dir: &Path) -> Option<&Path> {
        self.0.get(key(dir)?).map(PathBuf::as_path)
    }

    /// Recomputes the fingerprint of an old failure. `seed` and `identity` name its run as
    /// `FailedRun` does. Returns `None` if the failure is not old, or if its fingerprint cannot be
    /// recomputed.
    pub(crate) fn upgrade(
        &self,
        failure: &FailureLine,
        seed: &str,
        identity: &str,
    ) -> Option<FailureLine> {
        if Cause::parse(&failure.shape).is_some() {
            return None;
        }
        let phase = EnsemblePhase::from_word(&failure.phase);
        let from_report = || {
            let dir = self.0.get(&format!("{seed}-{}", identity.get(..8)?))?;
            let report = read_report(dir)?;
            let is_this_failure = Fingerprint::of(&report)?.id() == failure.fingerprint;
            stored::fingerprint_of_report(&report).filter(|_| is_this_failure)
        };
        let fingerprint = stored::fingerprint_of_message(&failure.check, &failure.message, phase);
        let fingerprint = fingerprint.or_else(from_report)?;
        Some(failure_of(fingerprint, failure.message.clone()))
    }
}

/// Returns the `SEED-IDENTITY` part of a saved run's directory name.
fn key(dir: &Path) -> Option<&str> {
    let (_fingerprint, key) = dir.file_name()?.to_str()?.split_once('-')?;
    Some(key)
}

fn read_report(dir: &Path) -> Option<RunReport> {
    let text = read_bounded(&dir.join("run.json"), RUN_BYTES_MAX, "saved run").ok()?;
    serde_json::from_value(json::document(&text).ok()?).ok()
}
