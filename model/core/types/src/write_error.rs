//! The message for a file that cannot be written.

use crate::Error;
use std::io;

/// Describes a write error, and how to raise the file size limit if that caused it.
pub fn describe(error: &io::Error) -> Error {
    Error::from(match error.kind() {
        // An error from zabsim's own size limits also has this kind, but has no OS error code.
        // `ulimit` does not affect those limits.
        io::ErrorKind::FileTooLarge if error.raw_os_error().is_some() => {
            format!("{error} (`ulimit -f unlimited` lifts the file size limit)")
        }
        _ => error.to_string(),
    })
}
