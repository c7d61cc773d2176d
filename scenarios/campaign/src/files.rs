//! Manages a campaign's directory.
//!
//! The directory contains the journal and the results that are derived from it. `failures/` has one
//! saved run per distinct failure. The running process holds a lock on `campaign.lock`.

use serde::de::DeserializeOwned;
use std::fs::{self, File, TryLockError};
use std::path::{Path, PathBuf};
use zabsim_driver::outputs::{self, Kind};
use zabsim_store::read_bounded;
use zabsim_support::require_contained;
use zabsim_types::{Error, error};

/// The journal's name in a campaign's directory.
pub const JOURNAL: &str = "campaign.jsonl";
/// The file name of the machine-readable summary.
pub const SUMMARY: &str = "summary.json";
pub(super) const SUMMARY_TEXT: &str = "summary.txt";
pub(super) const COVERAGE: &str = "coverage.json";
pub(super) const INSIGHTS: &str = "insights.json";
pub(super) const WARNINGS: &str = "warnings.json";
pub(super) const JUNIT: &str = "junit.xml";
const LOCK: &str = "campaign.lock";
/// The file that records why a run has no report: it hung or aborted its process.
pub const WHY: &str = "why.txt";

/// The files of a campaign that has no failures and no corpus.
pub(super) const PASSED_CAMPAIGN_FILES: [&str; 8] = [
    SUMMARY,
    SUMMARY_TEXT,
    JUNIT,
    COVERAGE,
    INSIGHTS,
    WARNINGS,
    LOCK,
    JOURNAL,
];

/// The maximum number of file names in the error for a directory without a campaign.
const LISTED_FILES_MAX: usize = 5;

/// The parent of the numbered directories that campaigns use without `--out`.
const DEFAULT_PARENT: &str = "campaigns";

/// A campaign's directory, locked until this value is dropped.
#[derive(Debug)]
pub struct Directory {
    /// The path of the directory.
    pub path: PathBuf,
    lock: File,
    /// Whether [`Directory::open`] created the directory.
    created_directory: bool,
    /// Whether [`Directory::open`] created the lock file.
    created_lock_file: bool,
}

impl Directory {
    /// Creates the directory if necessary and locks it. Fails if another campaign holds the lock.
    pub fn open(path: &Path) -> Result<Directory, Error> {
        let name = path.display();
        require_replaceable(path)?;
        let mut campaign_files = [SUMMARY, SUMMARY_TEXT, JUNIT].into_iter();
        if !path.join(JOURNAL).exists()
            && let Some(file) = campaign_files.find(|file| path.join(file).exists())
        {
            return Err(error!("{name} contains a {file} of another campaign")
                .hint("choose another directory with --out"));
        }
        let created_directory = !path.exists();
        let created_lock_file = !path.join(LOCK).exists();
        fs::create_dir_all(path).map_err(|error| {
            error!("cannot create {name}: {error}").hint("choose another directory with --out")
        })?;
        let mut options = File::options();
        let lock = options
            .append(true)
            .create(true)
            .open(path.join(LOCK))
            .map_err(|error| {
                error!("cannot write to {name}: {error}")
                    .hint("choose another directory with --out")
            })?;
        match lock.try_lock() {
            Ok(()) => Ok(Directory {
                path: path.to_path_buf(),
                lock,
                created_directory,
                created_lock_file,
            }),
            Err(TryLockError::WouldBlock) => Err(error!("{name} is in use by another campaign")
                .hint("choose another directory with --out")),
            Err(TryLockError::Error(error)) => Err(error!("cannot lock {name}: {error}")),
        }
    }

    /// Locks the directory of an existing campaign. For any other directory, the error lists its
    /// contents.
    pub fn open_existing(path: &Path) -> Result<Directory, Error> {
        let name = path.display();
        if path.join(JOURNAL).exists() || path.join(LOCK).exists() {
            return Directory::open(path);
        }
        let found = match fs::read_dir(path) {
            Ok(entries) => {
                let names = entries.filter_map(|entry| entry.ok()?.file_name().into_string().ok());
                let mut names: Vec<String> = names.collect();
                names.sort();
                match names.len() {
                    0 => "it is empty".to_string(),
                    1..=LISTED_FILES_MAX => format!("it contains {}", names.join(", ")),
                    n => format!(
                        "it contains {} and {} more",
                        names[..LISTED_FILES_MAX].join(", "),
                        n - LISTED_FILES_MAX
                    ),
                }
            }
            Err(error) => error.to_string(),
        };
        Err(error!("{name} has no campaign to resume ({found})").hint("omit --resume to start one"))
    }

    /// Opens the next numbered directory, or the last existing one if `resume` is set.
    pub fn numbered(resume: bool) -> Result<Directory, Error> {
        let mut numbers: Vec<u32> = match fs::read_dir(DEFAULT_PARENT) {
            Ok(entries) => entries
                .filter_map(|entry| entry.ok()?.file_name().to_str()?.parse().ok())
                .collect(),
            Err(_) => Vec::new(),
        };
        numbers.sort_unstable();
        let last = numbers.last().copied();
        match last {
            None if resume => Err(
                error!("there is no campaign in {DEFAULT_PARENT}/ to resume")
                    .hint("specify its directory with --out"),
            ),
            Some(number) if resume => Directory::open(&numbered_path(number)),
            last => Directory::open(&numbered_path(last.unwrap_or(0) + 1)),
        }
    }

    /// Removes what [`Directory::open`] created, for a campaign that failed to start.
    pub fn remove_if_new(self) {
        if self.created_lock_file {
            let _ = fs::remove_file(self.path.join(LOCK));
        }
        drop(self.lock);
        if self.created_directory {
            // `remove_dir` fails if the directory contains other files, which is intended.
            let _ = fs::remove_dir(&self.path);
        }
    }

    /// Returns the path of the journal.
    pub fn journal(&self) -> PathBuf {
        self.path.join(JOURNAL)
    }
}

/// Fails if a campaign in `dir` could replace a file that zabsim must keep.
fn require_replaceable(dir: &Path) -> Result<(), Error> {
    let is_new = !dir.join(JOURNAL).exists();
    for name in PASSED_CAMPAIGN_FILES {
        let file = dir.join(name);
        let is_checked = match name {
            // Resuming reads the header before it changes the journal.
            JOURNAL => is_new,
            // The lock is never written, and exists before the journal does.
            LOCK => !file
                .symlink_metadata()
                .is_ok_and(|lock| lock.is_file() && lock.len() == 0),
            _ => true,
        };
        if is_checked {
            outputs::require_replaceable(&file, Kind::Part)?;
        }
    }
    // A user's notes on a failure must not prevent resuming. Each write checks its own file.
    if is_new {
        outputs::require_replaceable_tree(&dir.join("failures"))?;
        outputs::require_replaceable_tree(&dir.join(super::record::DERIVED))?;
    }
    Ok(())
}

fn numbered_path(number: u32) -> PathBuf {
    Path::new(DEFAULT_PARENT).join(format!("{number:03}"))
}

/// Returns the path of the journal in `dir`, or of its gzipped copy if only that exists.
pub fn journal_in(dir: &Path) -> PathBuf {
    let journal = dir.join(JOURNAL);
    let compressed = dir.join(format!("{JOURNAL}.gz"));
    match !journal.exists() && compressed.exists() {
        true => compressed,
        false => journal,
    }
}

/// Whether `dir` holds a saved run, or the [`WHY`] file of a run without a report. `run.json` alone
/// is not enough: saving puts `scenario.toml` in place last, so that file may be missing if the
/// process was killed while saving.
pub fn is_saved(dir: &Path) -> bool {
    let has_file = |name: &str| dir.join(name).exists();
    has_file(WHY) || has_file("run.json") && has_file("scenario.toml")
}

pub use zabsim_store::summary::{SUMMARY_BYTES_MAX, read_summary};

/// Reads a JSON file of the campaign in `dir`. A missing file has the default value.
pub(super) fn read_table<T: DeserializeOwned + Default>(
    dir: &Path,
    name: &str,
) -> Result<T, Error> {
    require_contained(dir, &[name])?;
    let file = dir.join(name);
    if !file.exists() {
        return Ok(T::default());
    }
    let text = read_bounded(&file, SUMMARY_BYTES_MAX, "table of results");
    let parsed =
        text.and_then(|text| serde_json::from_str(&text).map_err(|error| error!("{error}")));
    parsed.map_err(|reason| reason.within(file.display()).hint("delete this file"))
}

/// Checks that reading the campaign in `dir` follows no link out of that directory.
pub fn require_contained_campaign(dir: &Path) -> Result<(), Error> {
    let compressed = format!("{JOURNAL}.gz");
    let names = [
        JOURNAL,
        &compressed,
        SUMMARY,
        "failures",
        "corpus",
        "discoveries",
        super::record::DERIVED,
    ];
    require_contained(dir, &names)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_campaign_directory_is_locked_exclusively() {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let path = dir.path().join("campaign");
        let locked_dir = Directory::open(&path).expect("the directory is unlocked");
        let error = Directory::open(&path).expect_err("the directory is locked");
        assert!(
            error.to_string().contains("in use by another campaign"),
            "{error}"
        );
        drop(locked_dir);
        Directory::open(&path).expect("the directory is unlocked");
    }
}
