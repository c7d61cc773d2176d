//! Items that are public only for zabsim's other crates. Any release can change them.

pub use crate::engine::{
    cause, checkpoints, divergence, host_files, location, run, run_directory, saved_recording,
    saving, shrink, stored, verify, version,
};
