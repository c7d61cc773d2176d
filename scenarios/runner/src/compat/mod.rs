//! The released paths of this crate. Their scenarios and reports convert to the engine's on the way
//! in and out. The engine never uses this module.

pub mod cause;
pub mod divergence;
pub mod host_files;
pub mod run;
pub mod shrink;
pub mod stored;
