//! Scenarios: the TOML format, the built-in library, and generation from a seed.

mod engine;

#[doc(hidden)]
pub mod internal {
    pub use crate::*;
}

pub use engine::{Family, corpus, derive, edit, format, library, situations};
