//! The exits that a scenario or test declares as part of a program's design.

use super::patterns::PatternBudget;
use serde::{Deserialize, Serialize};
use zabsim_types::{Error, error};

/// A kind of exit that is not a failure if a restart follows it. An exit must meet all conditions.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub struct DeliberateExit {
    /// The exit code, or 128 plus the number of a signal. `None` means any exit except a fatal
    /// signal, such as SIGSEGV or SIGABRT.
    pub code: Option<u8>,
    /// A regular expression for a line in the last 10 s of the program's output. If the program
    /// ends with a programming error, it must match the line that names the error. `None` means any
    /// output except such an error.
    pub prints: Option<String>,
}

impl DeliberateExit {
    /// Declares the exits with this code and output. At least one of them is required.
    pub fn new(code: Option<u8>, prints: Option<&str>) -> DeliberateExit {
        let prints = prints.map(String::from);
        DeliberateExit { code, prints }
    }

    /// Checks the conditions, and charges the pattern to `budget`.
    pub(super) fn validate(&self, budget: &mut PatternBudget) -> Result<(), Error> {
        match (self.code, &self.prints) {
            (Some(0), _) => Err(error!("exit code 0 is never a failure").hint("use 1 to 255")),
            (None, None) => {
                Err(error!("a deliberate exit has no condition").hint("add `code` or `prints`"))
            }
            (_, Some(pattern)) => budget
                .admit(pattern)
                .map(drop)
                .map_err(|error| error!("{error}")),
            (_, None) => Ok(()),
        }
    }
}
