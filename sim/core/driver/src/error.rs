//! The reasons why a set of runs has no result.

use std::fmt;

/// A problem that is not a failure of the tested system.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Error {
    /// The test declares no seeds.
    NoSeeds,
    /// An environment variable has an invalid value.
    InvalidVariable {
        /// The name of the variable.
        name: &'static str,
        /// The problem and its `hint:` line.
        problem: String,
    },
    /// A problem of the real machine, such as a full disk, stopped a run.
    Machine(String),
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Error::NoSeeds => f.write_str(
                "no seeds: the test would pass without running\nhint: pass at least one seed",
            ),
            Error::InvalidVariable { name, problem } => write!(f, "{name}: {problem}"),
            Error::Machine(problem) => {
                write!(f, "a problem of this machine stopped the run: {problem}")
            }
        }
    }
}

impl std::error::Error for Error {}
