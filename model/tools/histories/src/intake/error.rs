//! The error type for invalid history files.

use std::fmt;
use zabsim_types::Error;

/// An error in a history file, with its location.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct InputError {
    /// The line, counted from 1, or 0 if the error concerns the whole file.
    pub line: u64,
    /// The problem.
    pub what: Error,
}

impl InputError {
    /// Creates an error at `line`.
    pub fn new(line: u64, what: impl Into<Error>) -> InputError {
        InputError {
            line,
            what: what.into(),
        }
    }
}

/// Formats an error from parsing one line of a file as JSON. Omits the parser's line number, which
/// does not refer to the file.
pub fn json_error_message(error: &serde_json::Error) -> String {
    let text = error.to_string();
    let place = format!(" at line {} column {}", error.line(), error.column());
    match text.strip_suffix(&place) {
        Some(what) => format!("{what} at column {}", error.column()),
        None => text,
    }
}

impl InputError {
    /// Formats the error as compilers do: `history.edn:12: …`.
    pub fn in_file(&self, name: &str) -> Error {
        self.what.clone().at_line(name, self.line)
    }
}

impl fmt::Display for InputError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.line {
            0 => self.what.fmt(f),
            line => write!(f, "line {line}: {}", self.what),
        }
    }
}

impl std::error::Error for InputError {}
