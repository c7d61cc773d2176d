//! The released method that reads the hints of a report.

use crate::spec::{HINTS, Hint};
use zabsim_types::internal::run::ONLY_ACCEPTED;
use zabsim_types::run::RunReport;

impl Hint {
    /// Iterates over the hints that a run raised as warnings, each with its first message.
    pub fn warnings(report: &RunReport) -> impl Iterator<Item = (Hint, &str)> {
        report.checks.iter().filter_map(|check| {
            let hint = *HINTS.iter().find(|hint| hint.name() == check.name)?;
            // The released report marks a warning only by replacing the check's usual detail.
            (check.ok && ![hint.unit(), ONLY_ACCEPTED].contains(&&*check.detail))
                .then_some((hint, &*check.detail))
        })
    }
}
