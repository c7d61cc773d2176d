//! The reasons why a set of runs has no result.

use zabsim_types::{Error, error};

/// A problem that is not a failure of the tested system.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum SetError {
    /// The test declares no seeds.
    NoSeeds,
    /// An environment variable has an invalid value.
    InvalidVariable {
        /// The name of the variable.
        name: &'static str,
        /// The problem.
        problem: Error,
    },
    /// A problem of the real machine, such as a full disk, stopped a run.
    Machine(String),
}

impl std::fmt::Display for SetError {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        Error::from(self.clone()).fmt(out)
    }
}

impl From<SetError> for Error {
    fn from(error: SetError) -> Error {
        match error {
            SetError::NoSeeds => error!("no seeds: the test would pass without running")
                .hint("pass at least one seed"),
            SetError::InvalidVariable { name, problem } => problem.within(name),
            SetError::Machine(problem) => {
                error!("a problem of this machine stopped the run: {problem}")
            }
        }
    }
}
