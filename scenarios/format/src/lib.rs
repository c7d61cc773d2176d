//! Scenarios: the TOML format, the built-in library, and generation from a seed.

mod compat;
mod engine;
#[doc(hidden)]
pub mod internal;

pub use compat::{corpus, derive, edit, format, library, situations};
pub use engine::Family;
