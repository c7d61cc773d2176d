//! The verdicts of the invariants, in the engine's types.

use crate::Checks;
use zabsim_types::internal::run::CheckReport;

/// Returns each check's verdict, in the order of [`STEP_CHECKS`](crate::STEP_CHECKS).
pub fn check_reports(checks: &Checks) -> Vec<CheckReport> {
    checks.check_log.reports()
}
