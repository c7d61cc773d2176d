//! The released method that returns the released [`CheckReport`].

use crate::Checks;
use zabsim_types::internal::released::Released;
use zabsim_types::run::CheckReport;

impl Checks {
    /// Each check's verdict, in the order of [`STEP_CHECKS`](crate::STEP_CHECKS).
    pub fn reports(&self) -> Vec<CheckReport> {
        Released::from_engine(&crate::verdicts::check_reports(self))
    }
}
