//! Helpers that several of the crates behind the `zabsim` command share.

pub mod atomic_file;
pub mod clock;
mod containment;
pub mod nonblocking;
pub mod parallel;
pub mod servers;
pub mod streams;
pub mod suggest;

pub use containment::require_contained;

/// Exit code for invalid usage or input.
pub const USAGE: u8 = zabsim_types::Error::USAGE;
