//! The warnings of a run.

pub use zabsim_simulator::internal::account::{ReportedWarnings, Warning};
