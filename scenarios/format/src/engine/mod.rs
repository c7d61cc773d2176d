//! Scenarios in the engine's types, which `compat` converts to the released ones.

pub mod corpus;
pub mod derive;
pub mod edit;
pub mod format;
mod generate;
pub mod library;
mod mutation;
pub(crate) mod random;
pub mod situations;
mod text_file;

pub use generate::Family;
