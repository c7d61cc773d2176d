//! Items that are public only for zabsim's other crates. Any release can change them.

pub use crate::containment::require_contained;
