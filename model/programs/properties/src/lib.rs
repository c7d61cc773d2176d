//! Checks an application's own properties against what its programs wrote during a run.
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
pub mod sanitizers;
mod spec;
#[cfg(test)]
mod tests;
mod znodes;

pub use evaluation::{DISTINCT_MAX, line_field};
pub use spec::VIEW;

pub use evaluation::{Evaluation, Failure};
pub use observed::{Instance, LINE_IDLE_US, Line, Observed};
pub use spec::{ClaimOptions, Expectation, HistorySpec, Poll, PollSource, TOKEN, ViewedPart};

/// The name and description of each kind of check.
pub const CHECKS: &[(&str, &str)] = &[
    (
        "assertions",
        "No SDK `always` assertion is false, and no `unreachable` is reached.",
    ),
    (
        "history",
        "The operations that client programs recorded are linearizable.",
    ),
    (
        "prints",
        "A program prints a required line, once or at every interval.",
    ),
    ("never-prints", "A program prints no forbidden line."),
    (
        "znode",
        "After the faults end, a required node or number of children appears in time.",
    ),
    (
        "view",
        "A program's last printed view agrees with the tree.",
    ),
    (
        "items",
        "Every submitted item is processed, at least or exactly once.",
    ),
    ("check", "A final check command exits with code 0."),
    (
        "holders",
        "Counted, shared and polled claims have no conflicting holders.",
    ),
    (
        "fencing-tokens",
        "Each new holder of a claim has a higher token.",
    ),
    (
        "sanitizers",
        "No sanitizer or Go race detector reports a bug.",
    ),
];
