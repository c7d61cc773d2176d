//! Runs one scenario with one seed to its verdict ([`run`]), reduces a failing scenario to a
//! minimal one that fails in the same way ([`shrink`]), and finds when a failure became likely
//! ([`cause`]).

mod compat;
mod engine;
#[doc(hidden)]
pub mod internal;

pub use compat::{cause, divergence, host_files, run, shrink, stored};
pub use engine::version;
