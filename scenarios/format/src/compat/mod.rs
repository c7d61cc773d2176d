//! The released paths of this crate. Their scenarios and plans convert to the engine's on the way
//! in and out. The engine never uses this module.

pub mod corpus;
pub mod derive;
pub mod edit;
mod expect;
pub mod format;
pub mod library;
mod scenario;
pub mod situations;
