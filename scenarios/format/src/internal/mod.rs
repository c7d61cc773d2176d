//! The engine's scenarios, for zabsim's other crates. Any release can change this module.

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
