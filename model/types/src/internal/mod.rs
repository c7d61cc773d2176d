//! Items that are public only for zabsim's other crates. Any release can change them.

pub mod committed_log;
pub mod write_error;
