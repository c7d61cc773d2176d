//! Items that are public only for zabsim's other crates. They may change in any release.

/// The reports of sanitizers.
pub mod sanitizers {
    pub use crate::sanitizers::*;
}

pub use crate::evaluation::{DISTINCT_MAX, line_field};
pub use crate::spec::VIEW;
