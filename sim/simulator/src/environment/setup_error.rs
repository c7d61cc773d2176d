//! The error for a scenario whose processes cannot be started on this machine.

/// A program or real server cannot be started. No run takes place, so there is no verdict.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("{problem}\nhint: {hint}")]
#[non_exhaustive]
pub struct SetupError {
    /// A description of the problem, which names the process.
    pub problem: String,
    /// How the user can fix the problem.
    pub hint: String,
}

impl SetupError {
    #[cfg(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu"))]
    pub(crate) fn new(problem: String, hint: impl Into<String>) -> SetupError {
        SetupError {
            problem,
            hint: hint.into(),
        }
    }
}
