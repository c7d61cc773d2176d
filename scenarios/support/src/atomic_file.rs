//! Atomic file replacement: writes a temporary file, fsyncs it and renames it. A reader sees the
//! complete old file or the complete new one, even after a crash.

use std::fs::{self, File};
use std::path::Path;
use zabsim_types::internal::write_error;

/// Atomically replaces `file` with `text`. The error names the file.
pub fn replace(file: &Path, text: &str) -> Result<(), String> {
    replace_with(file, |part| {
        fs::write(part, text).map_err(|error| write_error::describe(&error))
    })
}

/// Atomically replaces `file` with the file that `write` creates at the temporary path it is given.
/// On failure, `file` is unchanged and the error names it.
pub fn replace_with(
    file: &Path,
    write: impl FnOnce(&Path) -> Result<(), String>,
) -> Result<(), String> {
    let name = file.file_name().map(|name| name.to_string_lossy());
    let name = name.ok_or_else(|| {
        format!(
            "invalid file name: {}\nhint: specify a file, not a directory",
            file.display()
        )
    })?;
    let part = file.with_file_name(format!(".{name}.part"));
    // Remove any partial file left by a killed process.
    let _ = fs::remove_file(&part);
    let written = write(&part).and_then(|()| {
        let whole = File::open(&part).and_then(|new| new.sync_all());
        whole
            .and_then(|()| fs::rename(&part, file))
            .map_err(|error| error.to_string())
    });
    written.map_err(|reason| {
        // The partial file is useless, and may be what filled the disk.
        let _ = fs::remove_file(&part);
        format!("cannot write {}: {reason}", file.display())
    })
}
