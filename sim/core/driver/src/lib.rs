//! The test driver: every decision about a set of runs, for all front ends. The simulator executes
//! one run.
//!
//! A front end does three things:
//!
//! 1. It chooses a `Selection` of seeds, from its declared seeds and the user's `Variables`.
//! 2. It implements `Test`, which executes one seed.
//! 3. It calls `run_set`, and presents the `Event`s and the `Summary`.
//!
//! This crate is compiled into users' Cargo tests, so it knows no scenario files or reports.

pub mod cargo;
mod deadline;
mod derive;
pub mod edit;
mod groups;
mod host_lines;
pub mod outputs;
mod pool;
mod result;
mod seeds;
mod set;
mod set_error;
pub mod shrink;
mod subject;
mod symptoms;
pub mod syntax;
mod tally;
mod verify;

pub use deadline::Deadline;
pub use derive::{Derivable, Moves, logarithmic_us};
pub use groups::{Example, Group, Groups};
pub use host_lines::{HostOutput, Remarks, Skip};
pub use pool::{Job, Reuse, STACK_BYTES, Worker, cores, in_order, map};
pub use result::{Failure, Outcome, Reason, RunResult};
pub use seeds::{SEED_VARIABLE, Seeds, Selection, VERIFY_VARIABLE, Variables, parse_open_range};
pub use set::{Event, Options, Purpose, Test, run_set};
pub use set_error::SetError;
pub use subject::Subject;
pub use symptoms::{Behaviors, Symptom, Symptoms, fingerprint_of};
pub use tally::{SetOutcome, Summary, Tally};
pub use verify::{Verified, VerifiedText, run_new_seeds, run_variations};
