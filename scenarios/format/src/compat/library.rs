//! The built-in scenarios, and the lookup of a scenario by name or path.

#[doc(hidden)]
pub use crate::engine::library::BUG_SCRIPTS;
pub use crate::engine::library::{Entry, GENERATOR, LIBRARY, has_extension, read_bounded, text};

use super::scenario::Scenario;
use crate::engine::format::FormatError;
use std::ffi::OsStr;

impl Entry {
    /// Parses the scenario. Tests verify that this succeeds for every library entry.
    pub fn scenario(&self) -> Result<Scenario, FormatError> {
        Scenario::parse(&self.file(), self.text)
    }
}

/// Loads the library scenario `name`, or else the file with that path.
pub fn find(name: &str) -> Result<Scenario, FormatError> {
    find_named(name.as_ref())
}

/// Like [`find`], but accepts a path that is not valid UTF-8.
pub fn find_named(name: &OsStr) -> Result<Scenario, FormatError> {
    let (file, text) = text(name)?;
    Scenario::parse(&file, &text)
}
