//! Helpers that several of the crates behind the `zabsim` command share.

pub mod atomic_file;
pub mod clock;
mod containment;
#[doc(hidden)]
pub mod internal;
pub mod nonblocking;
pub mod parallel;
pub mod servers;
pub mod streams;
pub mod suggest;

/// Exit code for invalid usage or input.
pub const USAGE: u8 = 2;
