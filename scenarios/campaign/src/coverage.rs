//! Stores the faults that a campaign tried at its programs' sites in `coverage.json`. The journal
//! does not have them, so `--resume`, `merge` and the reports read this file.

use std::path::Path;
use zabsim_format::internal::library::read_bounded;
use zabsim_reports::internal::render_campaign_with;
use zabsim_support::atomic_file::replace;
use zabsim_support::internal::require_contained;
use zabsim_types::campaign::Summary;
use zabsim_types::internal::fault_coverage::FaultCoverage;
use zabsim_types::visible::visible_json;

const FILE: &str = "coverage.json";

/// The maximum size of the file, in bytes.
const BYTES_MAX: u64 = 64 << 20;

/// Reads and merges the coverage of the campaigns in `dirs`. A campaign without the file has none.
pub fn read_coverage<'a>(
    dirs: impl IntoIterator<Item = &'a Path>,
) -> Result<FaultCoverage, String> {
    let mut coverage = FaultCoverage::default();
    for dir in dirs.into_iter().filter(|dir| dir.join(FILE).exists()) {
        require_contained(dir, &[FILE])?;
        let file = dir.join(FILE);
        let text = read_bounded(&file, BYTES_MAX, "table of fault coverage");
        let parsed = text.and_then(|text| serde_json::from_str(&text).map_err(|it| it.to_string()));
        let explain = |reason| format!("{}: {reason}\nhint: delete this file", file.display());
        coverage.merge(parsed.map_err(explain)?);
    }
    Ok(coverage)
}

/// Adds `more` to the file in `dir`.
pub(super) fn add_coverage(dir: &Path, more: FaultCoverage) -> Result<(), String> {
    if more.0.is_empty() {
        return Ok(());
    }
    let mut coverage = read_coverage([dir])?;
    coverage.merge(more);
    let json = serde_json::to_string(&coverage).map_err(|error| error.to_string())?;
    replace(&dir.join(FILE), &(visible_json(&json) + "\n"))
}

/// Returns the summary to show. A campaign that aims at programs keeps only their own marks,
/// because those of zabsim's servers say nothing about an application.
pub fn shown_summary(summary: &Summary, coverage: &FaultCoverage) -> Summary {
    let mut shown = summary.clone();
    if !coverage.0.is_empty() {
        for (mark, _) in zabsim_simulator::internal::marks() {
            shown.probes.remove(mark);
            shown.never_reached.retain(|it| it != mark);
        }
    }
    shown
}

/// Renders the summary of the campaigns in `dirs` as text.
pub fn render_summary<'a>(
    summary: &Summary,
    dirs: impl IntoIterator<Item = &'a Path>,
) -> Result<String, String> {
    let coverage = read_coverage(dirs)?;
    Ok(render_campaign_with(
        &shown_summary(summary, &coverage),
        &coverage,
    ))
}
