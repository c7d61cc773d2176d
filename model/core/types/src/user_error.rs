//! The error that zabsim shows to its user.

use std::fmt;
use std::io;

/// Separates a message from its hint.
const HINT: &str = "\nhint: ";

/// Creates an [`Error`] from the arguments of `format!`.
///
/// ```
/// let error = zabsim_types::error!("invalid port {}", 0).hint("use 1 to 65535");
/// assert_eq!(error.within("--port").to_string(), "--port: invalid port 0\nhint: use 1 to 65535");
/// ```
#[macro_export]
macro_rules! error {
    ($($message:tt)+) => {
        $crate::Error::from(::std::format!($($message)+))
    };
}

/// A problem that keeps zabsim from completing a command or a test. A failure of the tested
/// system is a [`Finding`](crate::run::Finding) instead.
///
/// It displays as the message, followed by a `hint:` line if it has a hint.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Error {
    /// The problem and its location.
    pub message: String,
    /// The remedy, or `None` if only the command's help applies.
    pub hint: Option<String>,
    /// The exit code of a command that ends with this error.
    pub exit_code: u8,
}

impl Error {
    /// The exit code for invalid usage or input, which is the default.
    pub const USAGE: u8 = 2;

    /// Sets the hint. The message keeps an earlier one.
    #[must_use]
    pub fn hint(mut self, hint: impl Into<String>) -> Error {
        self.message = self.to_string();
        self.hint = Some(hint.into());
        self
    }

    /// Sets the exit code.
    #[must_use]
    pub fn exit_code(mut self, exit_code: u8) -> Error {
        self.exit_code = exit_code;
        self
    }

    /// Puts `place` and a colon before the message, and keeps the hint.
    #[must_use]
    pub fn within(mut self, place: impl fmt::Display) -> Error {
        self.message = format!("{place}: {}", self.message);
        self
    }

    /// Like [`Error::within`], for a line of a file, as compilers print it. Line 0 stands for the
    /// whole file.
    #[must_use]
    pub fn at_line(self, file: &str, line: u64) -> Error {
        match line {
            0 => self.within(file),
            line => self.within(format!("{file}:{line}")),
        }
    }
}

/// The inverse of `Display`, so that an error keeps its hint when a message quotes it, or when
/// another process has sent it.
impl From<String> for Error {
    fn from(mut message: String) -> Error {
        let hint = (message.rfind(HINT)).map(|at| message.split_off(at)[HINT.len()..].to_owned());
        Error {
            message,
            hint,
            exit_code: Error::USAGE,
        }
    }
}

impl From<io::Error> for Error {
    fn from(error: io::Error) -> Error {
        error.to_string().into()
    }
}

impl From<&str> for Error {
    fn from(message: &str) -> Error {
        message.to_owned().into()
    }
}

impl fmt::Display for Error {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&self.message)?;
        (self.hint.iter()).try_for_each(|hint| write!(out, "{HINT}{hint}"))
    }
}

impl std::error::Error for Error {}
