//! The rule that decides whether a set of runs is undecided because of something that it left untested.

use serde::{Deserialize, Serialize};
use zabsim_types::cause::Cause;

/// Something that a test should exercise, described for the case that no run does.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Gap {
    /// Identifies the gap independently of its wording.
    pub cause: Cause,
    /// The problem, in one line.
    pub problem: String,
    /// The likely fix, in one line.
    pub hint: String,
    /// How much the gap matters.
    pub severity: Severity,
    /// Whether a correct test can miss this with some seeds, because of their random faults.
    pub depends_on_seed: bool,
}

/// How much a [`Gap`] matters.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum Severity {
    /// The test does not do what it describes.
    Error,
    /// The test is probably weaker than its author assumes. It is an error unless `strict` is off.
    Warning,
    /// The test is valid, but its pass means less than a reader may assume. It is never an error.
    Note,
}

/// The settings that decide which gaps are errors.
#[derive(Clone, Copy, Debug)]
pub struct Rule {
    /// The `strict` setting of the test.
    pub is_strict: bool,
    /// Whether the runs had all the seeds that the test declares. False if the user chose them.
    pub has_all_seeds: bool,
}

impl Gap {
    /// Returns the gap for a part of a test that its author wrote, such as a fault or a property.
    pub fn of_declared(cause: Cause, problem: String) -> Gap {
        Gap {
            cause,
            problem,
            hint: "correct or remove that part of the scenario".to_string(),
            severity: Severity::Error,
            depends_on_seed: true,
        }
    }

    /// Whether a set is undecided if all of its `runs` have this gap.
    ///
    /// One seed that the user chose, as when reproducing a failure, is only a sample of the test.
    /// It is undecided only in a strict test, and only for a gap that other seeds would have too.
    pub fn is_error(&self, rule: Rule, runs: u64) -> bool {
        match runs > 1 || rule.has_all_seeds {
            _ if self.severity == Severity::Note => false,
            true => rule.is_strict || self.severity == Severity::Error,
            false => rule.is_strict && !self.depends_on_seed,
        }
    }

    /// Returns the message and its `hint:` line, for a set of `runs` that all have this gap.
    pub fn describe(&self, runs: u64) -> String {
        let Gap { problem, hint, .. } = self;
        match runs {
            1 => format!("{problem}\nhint: {hint}"),
            _ => format!("in all {runs} runs, {problem}\nhint: {hint}"),
        }
    }
}
