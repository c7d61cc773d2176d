//! The parts of a scenario that its runs should exercise.

pub use crate::engine::run::subjects::Subject;

use crate::engine::run::subjects as engine;
use zabsim_format::format::Scenario;
use zabsim_types::HistoryEvent;
use zabsim_types::internal::released::Released;
use zabsim_types::run::RunReport;

impl Subject {
    /// Lists the subjects of a scenario. Campaign journals refer to them by index, so new kinds
    /// belong at the end.
    pub fn all(scenario: &Scenario) -> Vec<Subject> {
        engine::subjects_of(&scenario.to_engine())
    }

    /// Returns the indices, in ascending order, of the subjects that a run did not exercise.
    pub fn missed(all: &[Subject], report: &RunReport, history: &[HistoryEvent]) -> Vec<usize> {
        engine::missed_subjects(all, &report.to_engine(), history)
    }
}
