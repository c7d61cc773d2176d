//! The description of a run: its unmodified programs, and the engine's plan.

mod deliberate_exit;
mod host_names;
mod host_options;
pub(crate) mod levels;
mod patterns;
pub(crate) mod programs;
mod properties;
mod replay_paths;
pub mod secrets;

pub use deliberate_exit::DeliberateExit;
pub(crate) use host_names::separated;
pub use host_names::{aliases, fixed_hosts};
pub use host_options::{HostOptions, ProgramKind, Readiness, RestartPolicy};
pub use patterns::{PATTERN_BYTES_MAX, PatternBudget, PatternError};
pub use replay_paths::{current_source, prepare_new_runs, prepare_replay};
pub use zabsim_engine::spec::*;
pub use zabsim_properties::{ClaimOptions, Expectation, HistorySpec, Poll, PollSource, ViewedPart};
pub use zabsim_security::{Requirement, Settings as SecuritySettings};
