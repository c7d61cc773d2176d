//! Decides which failures of a campaign are new, by comparing it with earlier campaigns.

use crate::baseline::Baseline;
use crate::results::{Results, Warnings, read_insights};
use std::path::{Path, PathBuf};
use zabsim_types::campaign::Summary;
use zabsim_types::internal::insights::Insights;

/// The failures that earlier campaigns had.
pub struct Known(Baseline);

impl Known {
    /// Reads the summaries of earlier campaigns. Returns `None` if `campaigns` is empty.
    ///
    /// # Errors
    /// Fails if a summary cannot be read.
    pub fn read(campaigns: &[PathBuf]) -> Result<Option<Known>, String> {
        Ok(Baseline::read(campaigns)?.map(Known))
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
        self.0.mark_summary(summary, insights);
        let Some(dir) = dir else { return Ok(()) };
        let results = Results {
            summary: summary.clone(),
            insights: read_insights(dir)?,
            warnings: Warnings::read(dir)?,
            after: self.0.siblings_of(dir),
        };
        results.write(dir, &self.0.notes(summary, insights))
    }

    /// Returns a paragraph for each new failure that resembles a coarse failure, or an empty
    /// string. A failure is *coarse* if its fingerprint is outdated and cannot be recomputed.
    pub fn notes(&self, summary: &Summary) -> String {
        self.notes_with(summary, &Insights::default())
    }

    /// Like [`Known::notes`], and also names what is new in the runs of a known failure.
    #[doc(hidden)]
    pub fn notes_with(&self, summary: &Summary, insights: &Insights) -> String {
        self.0.notes(summary, insights)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::files::SUMMARY;
    use crate::merge::merge;

    /// The stored campaign has one failure. It is not new compared with the same campaign, but it
    /// is new compared with a campaign without failures.
    #[test]
    fn a_failure_is_new_unless_an_earlier_campaign_had_it() {
        let found = Path::new("../../tests/data/released/campaign");
        let dir = tempfile::tempdir().expect("a temporary directory");
        let (merged, _) = merge(&[found.to_path_buf()], None).expect("a campaign");
        let mut summary = merged.summary;
        assert!(!summary.failures.is_empty());
        let mut new_after = |earlier: &Summary| {
            let json = serde_json::to_string(earlier).expect("valid JSON");
            std::fs::write(dir.path().join(SUMMARY), json).expect("the write succeeds");
            let known = Known::read(&[dir.path().to_path_buf()]).expect("a summary");
            let marked = known
                .expect("an earlier campaign was given")
                .mark(&mut summary, None);
            marked.expect("nothing is written");
            summary.new_failures.clone().unwrap_or_default().len()
        };
        let before = merge(&[found.to_path_buf()], None)
            .expect("a campaign")
            .0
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
