//! Atomic file replacement: writes a temporary file, fsyncs it and renames it. A reader sees the
//! complete old file or the complete new one, even after a crash.

use super::exists;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use zabsim_types::{Error, error};

/// The number of characters that a temporary name takes from the final name.
const NAME_CHARS_MAX: usize = 40;

/// Returns an unused path for a hidden file in the directory of `file`.
pub fn temporary_path(file: &Path) -> PathBuf {
    static COUNTER: AtomicU64 = AtomicU64::new(0);
    let name = file.file_name().unwrap_or_default().to_string_lossy();
    loop {
        let (process, number) = (std::process::id(), COUNTER.fetch_add(1, Ordering::Relaxed));
        let path = file.with_file_name(format!(".{name:.NAME_CHARS_MAX$}.{process}-{number}.part"));
        if !exists(&path) {
            return path;
        }
    }
}

/// Replaces `file`, regardless of its owner, with the file that `create` writes at the temporary
/// path it is given. On failure, `file` is unchanged and the error names it.
pub fn replace_atomically(
    file: &Path,
    create: impl FnOnce(&Path) -> Result<(), Error>,
) -> Result<(), Error> {
    if file.file_name().is_none() {
        return Err(
            error!("invalid file name: {}", file.display()).hint("specify a file, not a directory")
        );
    }
    let temporary = temporary_path(file);
    let written = create(&temporary).and_then(|()| {
        File::open(&temporary)
            .and_then(|new| new.sync_all())
            .and_then(|()| fs::rename(&temporary, file))
            .map_err(Error::from)
    });
    written.map_err(|reason| {
        // The partial file is useless, and may be what filled the disk.
        let _ = fs::remove_file(&temporary);
        reason.within(format_args!("cannot write {}", file.display()))
    })
}
