//! Items that are public only for zabsim's other crates. Any release can change them.

pub mod access;
pub mod api_log;
pub mod committed_log;
pub mod facts;
pub mod fault_coverage;
pub mod insights;
pub mod released;
pub mod symptom;
pub mod write_error;

pub use crate::cause::normalization::normalized;
pub use crate::fault_labels::{RANDOM_PREFIX, implies_generated};

/// The engine's report of a run.
pub mod run {
    pub use crate::report::*;
}
