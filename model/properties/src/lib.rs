//! Checks what an application promises, from what its programs wrote during a run.
//!
//! Every check is a pure function of an [`Observed`] run and returns an [`Evaluation`]. The
//! simulator builds the observations from a run's recorded inputs, so a saved run gets the same
//! verdict without its programs. Everything that a program wrote is untrusted.

pub mod assertions;
pub mod claims;
mod evaluation;
pub mod expectations;
pub mod history;
mod observed;
mod spec;
#[cfg(test)]
mod tests;
mod znodes;

pub use evaluation::{Evaluation, Failure};
pub use observed::{Instance, Line, Observed};
pub use spec::{ClaimOptions, Expectation, HistorySpec, Poll, PollSource, TOKEN, ViewOf};
