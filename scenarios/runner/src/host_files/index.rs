//! The index of a saved run's `hosts/` directory. The index shows the user which files were
//! truncated or omitted. A later save uses the index to decide which files it may remove.

use super::listing::Skipped;
use serde::{Deserialize, Serialize};
use std::fmt::Display;
use std::path::Path;
use zabsim_reports::RUN_BYTES_MAX;
use zabsim_store::read_bounded;
use zabsim_support::atomic_file::replace;
use zabsim_types::Error;
use zabsim_types::visible::visible_json;

/// The file name of the index. No hostname contains an underscore, so this name cannot collide with
/// a host's directory.
pub(super) const FILE: &str = "_index.json";

const SCHEMA: u32 = 1;

/// The contents of [`FILE`]. All paths are relative to its directory.
#[derive(Serialize, Deserialize)]
pub(super) struct Index {
    schema: u32,
    pub(super) omitted: Vec<OmittedFile>,
    pub(super) files: Vec<KeptFile>,
}

/// A file that was copied.
#[derive(Serialize, Deserialize)]
pub(super) struct KeptFile {
    pub(super) path: String,
    /// The size of the copy.
    pub(super) bytes: u64,
    /// The number of bytes that are missing from the beginning.
    pub(super) skipped_bytes: u64,
}

/// An entry that was not copied.
#[derive(Serialize, Deserialize)]
pub(super) struct OmittedFile {
    pub(super) path: String,
    /// The explanation, which is only for display.
    pub(super) reason: String,
}

impl OmittedFile {
    pub(super) fn new(path: &Path, reason: impl Display) -> OmittedFile {
        OmittedFile {
            path: path.to_string_lossy().into_owned(),
            reason: reason.to_string(),
        }
    }
}

impl Index {
    /// Creates an index with both lists sorted by path.
    pub(super) fn new(mut files: Vec<KeptFile>, mut skipped: Vec<Skipped>) -> Index {
        files.sort_by(|a, b| a.path.cmp(&b.path));
        skipped.sort_by(|a, b| a.path.cmp(&b.path));
        let omitted = |entry: Skipped| OmittedFile::new(&entry.path, entry.reason);
        Index {
            schema: SCHEMA,
            omitted: skipped.into_iter().map(omitted).collect(),
            files,
        }
    }

    /// Reads the index of `directory`. Returns `None` if the directory has no valid index, or if
    /// the directory or the index is a symbolic link.
    pub(super) fn read(directory: &Path) -> Option<Index> {
        let file = directory.join(FILE);
        if directory.is_symlink() || !file.symlink_metadata().ok()?.is_file() {
            return None;
        }
        let text = read_bounded(&file, RUN_BYTES_MAX, "index").ok()?;
        let index: Index = serde_json::from_str(&text).ok()?;
        (index.schema == SCHEMA).then_some(index)
    }

    /// Atomically replaces the index of `directory`.
    pub(super) fn write(&self, directory: &Path) -> Result<(), Error> {
        let json = serde_json::to_string_pretty(self).map_err(|error| error.to_string())?;
        replace(&directory.join(FILE), &(visible_json(&json) + "\n"))
    }

    /// Moves a file whose copy failed to the list of omitted files.
    pub(super) fn omit(&mut self, failed: OmittedFile) {
        self.files.retain(|file| file.path != failed.path);
        self.omitted.push(failed);
    }
}
