//! Atomic file replacement: writes a temporary file, fsyncs it and renames it. A reader sees the
//! complete old file or the complete new one, even after a crash.

use std::fs;
use std::path::Path;
use zabsim_driver::outputs;
use zabsim_types::{Error, write_error};

/// Atomically replaces `file` with `text`. The error names the file.
pub fn replace(file: &Path, text: &str) -> Result<(), Error> {
    replace_with(file, |part| {
        fs::write(part, text).map_err(|error| write_error::describe(&error))
    })
}

/// Atomically replaces `file` with the file that `write` creates at the temporary path it is given.
/// On failure, `file` is unchanged and the error names it.
pub fn replace_with(
    file: &Path,
    write: impl FnOnce(&Path) -> Result<(), Error>,
) -> Result<(), Error> {
    outputs::replace_atomically(file, write)
}
