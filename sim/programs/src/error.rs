//! Errors in starting or stepping a program.

use crate::machine_problem;
use std::path::Path;
use std::{fmt, io};

/// The reason why a program cannot run.
#[derive(Debug)]
pub enum Error {
    /// The platform or the executable is not supported, or the machine lacks a resource.
    Unfit(String),
    /// The command was not found. The fields are its name and the search path.
    Missing(String, String),
    /// The executable at this path could not be started.
    Start(String, io::Error),
    /// The program has already ended.
    Over,
    /// The shim sent an invalid message.
    Garbled,
}

impl Error {
    /// Attributes a failure to start `executable` to either the machine or the executable.
    pub(crate) fn from_spawn(executable: &Path, error: io::Error) -> Self {
        let name = executable.display().to_string();
        let lacks_resource = machine_problem::check_error(&error);
        if lacks_resource || error.kind() == io::ErrorKind::Unsupported {
            Self::Unfit(format!("this machine cannot start {name}: {error}"))
        } else {
            Self::Start(name, error)
        }
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Unfit(reason) => write!(f, "{reason}"),
            Self::Missing(name, path) => {
                write!(
                    f,
                    "program {name} not found in {path:?}; specify its path, or extend PATH"
                )
            }
            Self::Start(name, error) => write!(f, "cannot start {name}: {error}"),
            Self::Over => write!(f, "the program has ended; restart it"),
            Self::Garbled => write!(
                f,
                "invalid message from the shim; the program may have corrupted its memory"
            ),
        }
    }
}

impl std::error::Error for Error {
    fn source(&self) -> Option<&(dyn std::error::Error + 'static)> {
        match self {
            Self::Start(_, error) => Some(error),
            _ => None,
        }
    }
}
