//! The error for a scenario whose processes cannot be started on this machine.

use std::fmt;

/// A program or real server cannot be started. No run takes place, so there is no verdict.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct SetupError {
    /// A description of the problem, which names the process.
    pub problem: String,
    /// How the user can fix the problem.
    pub hint: String,
}

impl SetupError {
    /// Creates an error from a problem and its likely fix.
    #[doc(hidden)]
    pub fn new(problem: String, hint: impl Into<String>) -> SetupError {
        SetupError {
            problem,
            hint: hint.into(),
        }
    }
}

impl fmt::Display for SetupError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}\nhint: {}", self.problem, self.hint)
    }
}

impl std::error::Error for SetupError {}
