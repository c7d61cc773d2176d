//! Items that are public only for zabsim's other crates. They may change in any release.

pub mod sanitizers;

pub use crate::evaluation::DISTINCT_MAX;
pub use crate::spec::VIEW;
