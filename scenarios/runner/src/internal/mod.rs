//! The engine's runner, for zabsim's other crates. Any release can change this module.

pub mod cause;
pub mod divergence;
mod header;
pub mod host_files;
pub mod run;
pub mod saved_recording;
pub mod shrink;
pub mod stored;
pub mod verify;
pub mod version;
