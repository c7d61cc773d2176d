//! The result of executing a conformance case: the steps that differ from the recording of a real
//! server.

use super::compare::Mismatch;
use super::read::Step;
use std::fmt;

/// A step whose outcome differs from the recording.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Difference {
    /// The step's number, starting at 1. It is 0 if the case's settings are unsupported.
    pub step: usize,
    /// The step's connection and action, as text.
    pub what: String,
    /// The field that differs, with its recorded and actual values.
    pub mismatch: Mismatch,
}

impl Difference {
    /// Attributes `mismatch` to the step with the 0-based `index`.
    pub fn at_step(index: usize, step: &Step, mismatch: Mismatch) -> Difference {
        Difference {
            step: index + 1,
            what: step.to_string(),
            mismatch,
        }
    }
}

impl fmt::Display for Difference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Difference {
            step,
            what,
            mismatch,
        } = self;
        write!(f, "step {step} ({what}): {mismatch}")
    }
}

/// The result of executing a case.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Outcome {
    /// The number of steps executed.
    pub steps: usize,
    /// The steps that differ from the recording.
    pub differences: Vec<Difference>,
}

impl Outcome {
    /// Whether every reply and watch event matches the recording.
    pub fn agrees(&self) -> bool {
        self.differences.is_empty()
    }
}
