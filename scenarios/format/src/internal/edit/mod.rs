//! Edits that keep a scenario valid, for shrinking and mutation. Anything that refers to a removed
//! part is repaired or removed too.

pub(crate) mod hosts;
pub mod remove;
pub mod vary;
pub mod visit;
