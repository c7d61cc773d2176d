//! Opens the stored files of every release, and converts them to the current types.
//!
//! The wording of earlier releases is frozen here, so other crates can change theirs. To change a
//! format, add a sample below `tests/data/released-*`, and then a migration to its module.

pub mod fingerprint;
pub mod header;
pub mod journal;
pub mod run;
pub mod summary;
mod text_file;

pub use text_file::{has_extension, read_bounded};
