//! Reports on a campaign. The HTML report shows the summary, the minimal scenarios and the trend
//! over the campaigns of `--after`, and links to a report of each saved run.

use super::page::{page as page_of_run, without_credentials};
use super::{Format, parent_dir, resolve_within, sqlite_export};
use crate::command::saved_run::{Execution, Reopened, SavedRun, excerpt, lacks_report};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::{cmp, fs};
use zabsim_campaign::{
    MINIMAL, SUMMARY, Warnings, merge_campaigns, read_insights, read_summary, shown_summary,
};
use zabsim_driver::outputs::{self, Kind};
use zabsim_reports::{CampaignPage, campaign_page_with};
use zabsim_store::read_bounded;
use zabsim_support::require_contained;
use zabsim_types::summary::Summary;
use zabsim_types::{Error, error};

/// The maximum number of earlier campaigns in the trend.
const EARLIER_MAX: usize = 30;

/// The maximum size of a minimal (shrunk) scenario file, in bytes.
const MINIMAL_BYTES_MAX: u64 = 64 << 20;

/// Writes the report to `file` and returns a remark for everything that was omitted.
pub(super) fn write(
    journal: &Path,
    format: Format,
    file: &Path,
    execution: Execution,
) -> Result<Vec<String>, Error> {
    match format {
        Format::Html => {
            let mut remarks = Vec::new();
            let text = render_page(journal, file, execution, &mut remarks)?;
            let written = fs::write(file, text);
            written.map(|()| remarks).map_err(Error::from)
        }
        Format::Sqlite => sqlite_export::export_campaign(journal, file, execution),
        Format::Chrome | Format::Shiviz | Format::Svg => {
            Err(error!("this format requires a single run")
                .hint("pass one of the saved runs in the campaign's failures/ directory"))
        }
    }
}

/// Renders the HTML report that the caller will write to `file`. If `file` is in the campaign's
/// directory, also writes the reports of the saved runs.
fn render_page(
    journal: &Path,
    file: &Path,
    execution: Execution,
    remarks: &mut Vec<String>,
) -> Result<String, Error> {
    let campaign_dir = parent_dir(journal);
    let (summary, warnings, insights) = match campaign_dir.join(SUMMARY) {
        file if file.exists() => (
            read_summary(&file)?,
            Warnings::read(campaign_dir)?.messages(),
            read_insights(campaign_dir)?,
        ),
        // The campaign is still running or was killed, so compute the summary from the journal.
        _ => {
            let (results, warnings) = merge_campaigns(&[journal.to_path_buf()], None)?;
            remarks.extend(warnings.iter().cloned());
            (results.summary, warnings, results.insights)
        }
    };
    let canonical_dir = campaign_dir
        .canonicalize()
        .map_err(|error| error!("{}: {error}", campaign_dir.display()))?;
    let name = |dir: &Path| {
        dir.file_name()
            .unwrap_or_default()
            .to_string_lossy()
            .into_owned()
    };
    let summary = shown_summary(&summary, &insights);
    let minimal = summary.failures.iter().filter_map(|failure| {
        let text = read_minimal(campaign_dir, failure.minimal.as_deref()?)?;
        Some((failure.fingerprint.clone(), without_credentials(text)))
    });
    // The page links to the runs' reports with relative paths, which work only if the page is in
    // the campaign's directory. Otherwise skip those reports.
    let rendered = match parent_dir(file)
        .canonicalize()
        .is_ok_and(|dir| dir == canonical_dir)
    {
        true => write_run_reports(campaign_dir, &summary, execution, remarks),
        false => BTreeSet::new(),
    };
    let page = CampaignPage {
        name: &name(&canonical_dir),
        minimal: &minimal.collect(),
        drawn: &rendered,
        earlier: &earlier_campaigns(&canonical_dir)
            .iter()
            .filter_map(|dir| Some((name(dir), read_summary(&dir.join(SUMMARY)).ok()?)))
            .map(|(name, earlier)| (name, shown_summary(&earlier, &insights)))
            .collect::<Vec<_>>(),
        summary: &summary,
    };
    Ok(campaign_page_with(&page, &warnings, &insights))
}

/// Writes an HTML report into the directory of each saved run, of its shrunk run if possible.
/// Returns the fingerprints of the failures that got a report, and adds a remark for each report that
/// could not be written.
fn write_run_reports(
    campaign_dir: &Path,
    summary: &Summary,
    execution: Execution,
    remarks: &mut Vec<String>,
) -> BTreeSet<String> {
    let mut rendered = BTreeSet::new();
    for failure in &summary.failures {
        let dir = failure
            .saved
            .as_deref()
            .and_then(|dir| resolve_within(campaign_dir, dir));
        let Some(dir) = dir.filter(|dir| !lacks_report(dir)) else {
            continue;
        };
        let file = dir.join(Format::Html.file());
        let written = outputs::require_replaceable(&file, Kind::Html)
            .map_err(Error::from)
            .and_then(|()| {
                let saved = SavedRun::read(&dir, execution)?;
                let saved = saved.shrunk().unwrap_or(saved);
                let focus = excerpt::focus(&saved.report);
                let (Reopened { finished, remark }, window) =
                    saved.recorded(excerpt::VIEWER_EVENTS, focus);
                remarks.extend(remark);
                outputs::write(&file, Kind::Html, page_of_run(&saved, finished, window)?)
            });
        match written {
            Ok(()) => {
                rendered.insert(failure.fingerprint.clone());
            }
            Err(reason) => remarks.push(format!("skipped the report of a saved run: {reason}")),
        }
    }
    rendered
}

/// Reads a minimal scenario that the summary names. Returns `None` for any other file.
fn read_minimal(campaign_dir: &Path, named: &str) -> Option<String> {
    let file = resolve_within(campaign_dir, named)?;
    let is_minimal = file.file_name().is_some_and(|name| name == MINIMAL);
    is_minimal.then(|| read_bounded(&file, MINIMAL_BYTES_MAX, "scenario").ok())?
}

/// Returns the sibling directories that the campaign's `--after` named, oldest first.
fn earlier_campaigns(canonical_dir: &Path) -> Vec<PathBuf> {
    // The summary may come from an untrusted source, so its names are not used as paths.
    let named = read_summary(&canonical_dir.join(SUMMARY))
        .unwrap_or_default()
        .after;
    let siblings = canonical_dir
        .parent()
        .and_then(|parent| fs::read_dir(parent).ok());
    let entries = siblings.into_iter().flatten().flatten();
    let mut dirs: Vec<PathBuf> = entries
        .filter(|entry| named.iter().any(|name| entry.file_name() == **name))
        .filter(|entry| entry.file_type().is_ok_and(|kind| kind.is_dir()))
        .map(|entry| entry.path())
        .filter(|dir| require_contained(dir, &[SUMMARY]).is_ok())
        .filter(|dir| dir.join(SUMMARY).is_file())
        .collect();
    dirs.sort_by(|one, other| natural_order(one, other));
    dirs.split_off(dirs.len().saturating_sub(EARLIER_MAX))
}

/// Compares file names in natural order, so that `night-9` sorts before `night-10`.
fn natural_order(one: &Path, other: &Path) -> cmp::Ordering {
    let key = |path: &Path| {
        let name = path
            .file_name()
            .unwrap_or_default()
            .to_string_lossy()
            .into_owned();
        // Split the name into pairs of text and the digits that follow the text.
        let mut parts: Vec<(String, String)> = Vec::new();
        for c in name.chars() {
            match parts.last_mut() {
                Some((_, digits)) if c.is_ascii_digit() => digits.push(c),
                Some((text, digits)) if digits.is_empty() => text.push(c),
                _ if c.is_ascii_digit() => parts.push((String::new(), c.to_string())),
                _ => parts.push((c.to_string(), String::new())),
            }
        }
        // Without leading zeros, numbers of any size compare by their length and then as text.
        let number = |digits: String| {
            let digits = digits.trim_start_matches('0').to_string();
            (digits.len(), digits)
        };
        let parts = parts
            .into_iter()
            .map(|(text, digits)| (text, number(digits)));
        (parts.collect::<Vec<_>>(), name)
    };
    key(one).cmp(&key(other))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn campaigns_are_sorted_in_natural_order() {
        let names = [
            "2026-09-30",
            "2026-10-01",
            "9",
            "010",
            "11",
            "night-2",
            "night-10",
        ];
        let mut sorted = names.map(Path::new);
        sorted.reverse();
        sorted.sort_by(|one, other| natural_order(one, other));
        let expected = [
            "9",
            "010",
            "11",
            "2026-09-30",
            "2026-10-01",
            "night-2",
            "night-10",
        ];
        assert_eq!(sorted, expected.map(Path::new));
    }

    #[test]
    fn a_summary_cannot_name_files_outside_its_directory() {
        let campaign_dir = tempfile::tempdir().expect("a temporary directory");
        let below = campaign_dir.path().join("night");
        fs::create_dir_all(below.join("failures/a")).expect("the directory is created");
        for file in [
            "night/failures/a/minimal.toml",
            "minimal.toml",
            "night/failures/a/secret",
        ] {
            fs::write(campaign_dir.path().join(file), file).expect("the file is writable");
        }
        let found = |named| read_minimal(&below, named);
        assert!(found("failures/a/minimal.toml").is_some());
        let absolute = campaign_dir.path().join("minimal.toml");
        for other in [
            "../minimal.toml",
            "failures/a/secret",
            absolute.to_str().expect("valid UTF-8"),
        ] {
            assert_eq!(found(other), None, "{other}");
        }
    }
}
