//! The error type of a test's body and of its processes.

use crate::environment::executor::is_timeout;
use std::fmt;
use std::panic::Location;
use zabsim_client::ClientError;

/// The result of a test's body or of a process. `?` accepts any error.
pub type Result<T = ()> = std::result::Result<T, Error>;

/// Any error or message, with the line at which `?` converted it.
pub struct Error {
    error: Box<dyn std::error::Error>,
    location: &'static Location<'static>,
}

impl Error {
    /// Returns the original error, if it has the type `E`.
    pub fn downcast_ref<E: std::error::Error + 'static>(&self) -> Option<&E> {
        self.error.downcast_ref()
    }

    /// Whether a fault can cause the error: it, or one of its sources, is an I/O error, a timeout,
    /// or the loss of a connection or a session.
    pub(super) fn is_transient(&self) -> bool {
        let mut chain = std::iter::successors(Some(&*self.error), |error| error.source());
        chain.any(|error| match error.downcast_ref() {
            Some(ClientError::ConnectionLoss { .. } | ClientError::SessionExpired) => true,
            _ => error.is::<std::io::Error>() || is_timeout(error),
        })
    }
}

impl<E: Into<Box<dyn std::error::Error>>> From<E> for Error {
    #[track_caller]
    fn from(error: E) -> Error {
        Error {
            error: error.into(),
            location: Location::caller(),
        }
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{} ({}:{})",
            self.error,
            self.location.file(),
            self.location.line()
        )
    }
}

impl fmt::Debug for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}
