//! The warnings of a run.

pub use crate::internal::run::warnings::{ReportedWarnings, Warning};

use crate::internal::run::warnings as engine;
use zabsim_simulator::RecordedInputs;
use zabsim_types::internal::released::Released;
use zabsim_types::run::RunReport;

impl Warning {
    /// Returns the warnings of a run. `inputs` is `None` if the run had no external clients.
    pub fn all(report: &RunReport, inputs: Option<&RecordedInputs>) -> Vec<Warning> {
        engine::warnings_of(
            &report.to_engine(),
            inputs.map(Released::to_engine).as_ref(),
        )
    }
}
