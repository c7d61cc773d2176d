//! Runs one scenario with one seed to its verdict ([`run`]), reduces a failing scenario to a
//! minimal one that fails in the same way ([`shrink`]), and finds when a failure became likely
//! ([`cause`]).

pub mod cause;
pub mod divergence;
mod header;
pub mod host_files;
pub mod run;
pub mod shrink;
pub mod stored;
pub mod version;
