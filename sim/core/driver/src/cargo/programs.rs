//! The trait through which unmodified programs attach to a Cargo test.

use crate::result::RunResult;
use serde_json::Value;
use zabsim_engine::run::RunOutcome;
use zabsim_engine::spec::{Fault, Plan, ProgramOutline};
use zabsim_types::Error;

/// The unmodified programs of a test. A test whose code is a closure has none.
pub trait TestPrograms: Send + Sync {
    /// Returns the outline of each program.
    fn outlines(&self) -> Vec<ProgramOutline>;

    /// Checks that the hosts which `fault` names exist, and are not protected from it.
    fn validate_fault(&self, fault: &Fault) -> Result<(), Error>;

    /// Sets the warnings and the account in the `result` of a run.
    fn assess(&self, run: ProgramsRun<'_>, result: &mut RunResult);

    /// Whether a run has exercised every claim and property that the programs declare.
    fn has_met_declared_goals(&self, run: ProgramsRun<'_>) -> bool;

    /// Returns the programs' settings and resolved commands, for the `zabsim` command.
    fn describe(&self) -> Result<Value, Error>;

    /// Returns the name of the file in which a saved run has the activity of its hosts.
    fn activity_file(&self) -> &'static str;

    /// Returns the contents of that file, or `None` if the run had no real processes.
    fn activity(&self, outcome: &RunOutcome) -> Option<Vec<u8>>;

    /// Describes how a run differs from the `saved` contents of that file. The text is empty if
    /// nothing differs. Returns `None` if the contents are invalid.
    fn compare_activity(&self, saved: &str, outcome: &RunOutcome) -> Option<String>;
}

/// A finished run of a test's programs.
#[derive(Clone, Copy)]
pub struct ProgramsRun<'a> {
    /// The plan, with the run's generated faults.
    pub plan: &'a Plan,
    /// The results.
    pub outcome: &'a RunOutcome,
    /// Whether the test asks for the profile without faults, and scripts none either.
    pub is_calm: bool,
    /// Whether the test requires a resource to have a holder.
    pub has_requirements: bool,
}
