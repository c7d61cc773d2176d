//! What a run of programs exercised, and what it left untested. The engine's `account` module
//! combines the results of a set of runs.
//!
//! This module reads only recorded data, so a replay without the programs gives the same results.

mod activity;
mod goals;
pub(crate) mod startup;
mod statuses;
mod warnings;

pub use goals::{Goal, TestSetup, missed_goals};
pub use statuses::property_statuses;
pub use warnings::warnings_of_programs;
