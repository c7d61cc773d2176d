//! The error for unusable security settings, and the bounded file read that reports it.

use std::fmt::Display;
use std::fs::File;
use std::io::Read;
use std::path::Path;

/// The maximum size of a JAAS or PEM file.
const FILE_BYTES_MAX: u64 = 4 << 20;

/// The security settings or their files cannot be used.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("{problem}\nhint: {hint}")]
#[non_exhaustive]
pub struct Error {
    /// A description of the problem, with the name of the affected file if there is one.
    pub problem: String,
    /// Advice on how to fix the problem.
    pub hint: &'static str,
}

impl Error {
    pub(crate) fn new(problem: impl Display, hint: &'static str) -> Error {
        let problem = problem.to_string();
        Error { problem, hint }
    }

    pub(crate) fn in_file(path: &Path, problem: impl Display, hint: &'static str) -> Error {
        Error::new(format!("{path:?}: {problem}"), hint)
    }
}

/// Reads a UTF-8 file without its byte order mark. `hint` applies if the file cannot be read.
pub(crate) fn read_text(path: &Path, hint: &'static str) -> Result<String, Error> {
    let mut bytes = Vec::new();
    File::open(path)
        .and_then(|file| file.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes))
        .map_err(|error| Error::in_file(path, error, hint))?;
    if bytes.len() as u64 > FILE_BYTES_MAX {
        return Err(Error::in_file(path, "the file exceeds 4 MiB", hint));
    }
    match String::from_utf8(bytes) {
        Ok(text) if !text.contains('\0') => Ok(text.trim_start_matches('\u{feff}').to_string()),
        _ => Err(Error::in_file(
            path,
            "the file is not UTF-8 text",
            "save it as UTF-8",
        )),
    }
}
