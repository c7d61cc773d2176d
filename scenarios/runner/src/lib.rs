//! Runs one scenario with one seed to its verdict ([`run`]), reduces a failing scenario to a
//! minimal one that fails in the same way ([`shrink`]), and finds when a failure became likely
//! ([`cause`]).

pub mod cause;
pub mod checkpoints;
pub mod divergence;
pub mod host_files;
pub mod location;
pub mod run;
pub mod run_directory;
pub mod saved_recording;
pub mod saving;
pub mod shrink;
mod sources;
pub mod verify;
pub mod version;
