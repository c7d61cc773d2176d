//! The crate's error, and the escaping of untrusted text in it.

use std::{fmt, io};

pub(crate) type Result<T> = std::result::Result<T, Error>;

/// The reason that an image cannot be opened. Text from the image is escaped.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Error {
    /// The cause, in one line.
    pub problem: String,
    /// How to fix it, in one line.
    pub hint: String,
}

impl Error {
    pub(crate) fn new(problem: impl fmt::Display, hint: &str) -> Self {
        Self {
            problem: escape(&problem.to_string(), 1000),
            hint: escape(hint, 1000),
        }
    }

    /// Reports a malformed image.
    pub(crate) fn invalid(problem: impl fmt::Display) -> Self {
        Self::new(problem, "build or export the image again")
    }

    /// Reports a failed read of the image. Readers wrap an `Error` to report an exceeded limit.
    pub(crate) fn reading(error: io::Error) -> Self {
        error
            .downcast()
            .unwrap_or_else(|error| Self::invalid(format!("invalid archive: {error}")))
    }

    /// Reports a failed operation in the cache directory.
    pub(crate) fn cache(error: io::Error) -> Self {
        Self::new(
            format!("cannot update the image cache: {error}"),
            "check that the cache directory is writable, case-sensitive and has free space",
        )
    }
}

impl fmt::Display for Error {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}\nhint: {}", self.problem, self.hint)
    }
}

impl std::error::Error for Error {}

/// Escapes, shortens and quotes a name for a message.
pub(crate) fn quote(name: impl AsRef<[u8]>) -> String {
    format!(
        "\"{}\"",
        escape(&String::from_utf8_lossy(name.as_ref()), 200)
    )
}

fn escape(text: &str, max_bytes: usize) -> String {
    let mut escaped = String::new();
    for character in text.chars() {
        match character {
            _ if escaped.len() >= max_bytes => return escaped + "…",
            '"' | '\'' | '\\' => escaped.push(character),
            _ => escaped.extend(character.escape_debug()),
        }
    }
    escaped
}
