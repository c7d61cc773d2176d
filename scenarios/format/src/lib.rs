//! Scenarios: the TOML format, the built-in library, and generation from a seed.

pub mod corpus;
pub mod derive;
pub mod edit;
pub mod format;
mod generate;
pub mod library;
mod mutation;
mod random;
pub mod situations;

pub use generate::Family;
