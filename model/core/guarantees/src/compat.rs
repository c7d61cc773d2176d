//! Conversions to released types, which zabsim itself does not use.

use crate::checks::Report;
use zabsim_types::run::CheckReport;

impl From<Report> for CheckReport {
    fn from(report: Report) -> CheckReport {
        zabsim_types::internal::run::CheckReport::from(report).into()
    }
}
