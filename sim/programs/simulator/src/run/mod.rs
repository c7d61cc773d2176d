//! Runs a plan with hosts or external clients. The engine's `run` module describes the phases.

pub mod account;
pub(crate) mod catalog;
mod certain_failure;
pub(crate) mod commands;
pub(crate) mod conclusion;
pub(crate) mod context;
mod debugging;
mod execute;
mod extension;
pub(crate) mod extra_runs;
pub(crate) mod fault_origin;
pub(crate) mod host_sources;
mod inspect;
mod late_jobs;
pub(crate) mod live;
mod log_search;
pub mod machine;
mod options;
mod preloading;
pub(crate) mod programs;
pub mod recovery;

pub use execute::{run, run_test};
pub use options::RunOptions;
