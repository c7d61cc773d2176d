//! Chooses which of the hosts' files to keep within the limits.
//!
//! Up to half of the size limit is reserved for logs. The other files are kept whole or not at all,
//! smallest first. The logs then share the remaining space equally, and a log that exceeds its
//! share loses its beginning.

use super::listing::{Found, Skipped};
use std::fs::File;
use std::io::Read;
use std::path::{Path, PathBuf};

/// The number of leading bytes that must have no NUL byte for a file to count as text.
const SAMPLE_BYTES: u64 = 1_024;

/// The maximum total size and number of the kept files.
#[derive(Clone, Copy)]
pub(super) struct Limits {
    pub(super) bytes: u64,
    pub(super) files: usize,
}

/// The part of a file to keep.
pub(super) struct Selected {
    /// The path relative to the parent of the hosts' directories.
    pub(super) path: PathBuf,
    /// The number of bytes to keep.
    pub(super) bytes: u64,
    /// The number of bytes to drop from the beginning.
    pub(super) skipped_bytes: u64,
}

/// Selects from `files`, whose paths are relative to `root`. Adds the others to `skipped`.
pub(super) fn select(
    root: &Path,
    mut files: Vec<Found>,
    limits: Limits,
    skipped: &mut Vec<Skipped>,
) -> Vec<Selected> {
    files.sort_by(|a, b| (a.bytes, &a.path).cmp(&(b.bytes, &b.path)));
    let (mut logs, others): (Vec<Found>, Vec<Found>) =
        files.into_iter().partition(|file| is_log(root, &file.path));
    let mut skip = |file: Found, limit: &str| {
        skipped.push(Skipped {
            reason: format!("over the {limit} limit ({} bytes)", file.bytes),
            path: file.path,
        });
    };
    for log in logs.split_off(logs.len().min(limits.files)) {
        skip(log, "file count");
    }
    let log_sizes = logs.iter().map(|log| log.bytes);
    let reserved = log_sizes.fold(0, u64::saturating_add).min(limits.bytes / 2);
    let (mut selected, mut free) = (Vec::new(), limits.bytes);
    for file in others {
        if selected.len() + logs.len() >= limits.files {
            skip(file, "file count");
        } else if file.bytes > free - reserved {
            skip(file, "size");
        } else {
            free -= file.bytes;
            selected.push(Selected {
                path: file.path,
                bytes: file.bytes,
                skipped_bytes: 0,
            });
        }
    }
    // The smallest log comes first, so the larger ones inherit the unused part of its share.
    let count = logs.len();
    for (at, log) in logs.into_iter().enumerate() {
        let bytes = log.bytes.min(free / (count - at) as u64);
        free -= bytes;
        selected.push(Selected {
            path: log.path,
            bytes,
            skipped_bytes: log.bytes - bytes,
        });
    }
    selected
}

/// Whether a file is text and has the name or the directory of a log. A binary file, such as a
/// transaction log, does not count, because its end is useless alone.
fn is_log(root: &Path, path: &Path) -> bool {
    // Skip the first component, which is the name of the host.
    let names = path.iter().skip(1).filter_map(|name| name.to_str());
    let mut words = names.flat_map(|name| name.split(['.', '-', '_']));
    let is_log_word = |word: &str| {
        matches!(
            word,
            "log" | "logs" | "logfile" | "out" | "err" | "stdout" | "stderr"
        )
    };
    words.any(is_log_word) && is_text(&root.join(path))
}

fn is_text(path: &Path) -> bool {
    let mut sample = Vec::new();
    let read = File::open(path).and_then(|file| file.take(SAMPLE_BYTES).read_to_end(&mut sample));
    read.is_ok() && !sample.contains(&0)
}
