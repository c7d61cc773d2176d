//! Finds the log files among the hosts' files of a saved run.

use super::DIRECTORY;
use super::index::Index;
use super::listing::Listing;
use std::io::{Read, Seek, SeekFrom};
use std::path::{Path, PathBuf};

/// The number of bytes at the end of a log file that are read.
const TAIL_BYTES: u64 = 1 << 20;

/// A file that a host has probably logged to.
pub struct LogFile {
    /// The name of the host.
    pub host: String,
    /// The file's path on that host.
    pub name: String,
    path: PathBuf,
}

impl LogFile {
    /// Returns the end of the file, or `None` if it is binary, as a write-ahead log is.
    pub fn read(&self) -> Option<String> {
        let (mut file, mut bytes) = (std::fs::File::open(&self.path).ok()?, Vec::new());
        let start = file.metadata().ok()?.len().saturating_sub(TAIL_BYTES);
        file.seek(SeekFrom::Start(start)).ok()?;
        file.take(TAIL_BYTES).read_to_end(&mut bytes).ok()?;
        // A power loss can leave zeros in a text file, but no other control characters.
        bytes.retain(|it| *it != 0);
        let is_text = bytes.iter().all(|it| *it >= b'\t');
        is_text.then(|| String::from_utf8_lossy(&bytes).into())
    }
}

/// Returns the log files of the saved run in `dir`, in the order of their paths.
pub fn log_files(dir: &Path) -> Vec<LogFile> {
    let directory = dir.join(DIRECTORY);
    if Index::read(&directory).is_none() {
        return Vec::new();
    }
    let files = Listing::of(&directory, &[""]).files.into_iter();
    let mut logs = Vec::from_iter(files.filter_map(|file| {
        let extension = file.path.extension()?.to_str()?;
        let (host, name) = file.path.to_str()?.split_once('/')?;
        let name = match name.split_once('/') {
            // The name of a mount has `%` for each slash of its path.
            Some(("volumes", mounted)) if mounted.starts_with('%') => mounted.replace('%', "/"),
            _ => name.into(),
        };
        ["log", "err", "out"].contains(&extension).then(|| LogFile {
            host: host.into(),
            name,
            path: directory.join(&file.path),
        })
    }));
    logs.sort_by(|one, other| one.path.cmp(&other.path));
    logs
}
