//! The warnings of a run.

pub use crate::internal::run::warnings::{ReportedWarnings, Warning};

use crate::internal::run::warnings as engine;
use zabsim_simulator::RecordedInputs;
use zabsim_simulator::plan::Hint;
use zabsim_types::internal::released::Released;
use zabsim_types::run::RunReport;

impl Warning {
    /// Returns the warnings of a run. `inputs` is `None` if the run had no external clients.
    pub fn all(report: &RunReport, inputs: Option<&RecordedInputs>) -> Vec<Warning> {
        let mut converted = report.to_engine();
        let raised = Hint::warnings(report).map(|(hint, _)| hint.name().to_owned());
        converted.noteworthy_checks = raised.collect();
        engine::warnings_of(&converted, inputs.map(Released::to_engine).as_ref())
    }
}
