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

mod cargo;
mod deadline;
mod derive;
mod edit;
mod error;
mod groups;
mod host_lines;
#[doc(hidden)]
pub mod internal;
mod outputs;
mod pool;
mod result;
mod seeds;
mod set;
mod shrink;
mod subject;
mod symptoms;
mod syntax;
mod tally;
mod verify;
