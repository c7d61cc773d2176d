//! The runner in the engine's types, which `compat` converts to the released ones.

pub mod cause;
pub mod checkpoints;
pub mod divergence;
mod header;
pub mod host_files;
pub mod location;
pub mod run;
pub mod run_directory;
pub mod saved_recording;
pub mod saving;
pub mod shrink;
pub mod stored;
pub mod verify;
pub mod version;
