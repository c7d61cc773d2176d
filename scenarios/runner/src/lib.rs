//! Runs one scenario with one seed to its verdict ([`run`]), reduces a failing scenario to a
//! minimal one that fails in the same way ([`shrink`]), and finds when a failure became likely
//! ([`cause`]).

mod engine;

#[doc(hidden)]
pub mod internal {
    pub use crate::*;
}

pub use engine::{
    cause, checkpoints, divergence, host_files, location, run, run_directory, saved_recording,
    saving, shrink, stored, verify, version,
};
