//! The error type of application code, which is the same in a test and in production.

use std::fmt;
use std::panic::Location;

/// The result of a test's body, a process or a service. `?` accepts any error that is `Send` and
/// `Sync`.
pub type Result<T = ()> = std::result::Result<T, Error>;

type Source = dyn std::error::Error + Send + Sync;

/// Any error or message, with the line at which `?` converted it.
pub struct Error {
    error: Box<Source>,
    location: &'static Location<'static>,
}

impl Error {
    /// Returns the original error, if it has the type `E`.
    pub fn downcast_ref<E: std::error::Error + 'static>(&self) -> Option<&E> {
        self.error.downcast_ref()
    }

    /// Iterates over the original error and its sources.
    pub fn chain(&self) -> impl Iterator<Item = &(dyn std::error::Error + 'static)> {
        let first: &(dyn std::error::Error + 'static) = &*self.error;
        std::iter::successors(Some(first), |error| error.source())
    }

    /// Wraps the original error in an I/O error. A simulated process that returns it after a fault
    /// is restarted.
    pub fn into_transient(self) -> Error {
        Error {
            error: Box::new(std::io::Error::other(self.error)),
            location: self.location,
        }
    }
}

impl<E: Into<Box<Source>>> From<E> for Error {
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
        let (file, line) = (self.location.file(), self.location.line());
        write!(f, "{} ({file}:{line})", self.error)
    }
}

impl fmt::Debug for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}
