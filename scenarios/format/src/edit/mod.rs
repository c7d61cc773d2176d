//! Edits that keep a scenario valid, for shrinking and mutation. Anything that refers to a removed
//! part is repaired or removed too.

pub mod remove;
pub mod visit;
