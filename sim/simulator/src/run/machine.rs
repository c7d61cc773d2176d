//! The state of the real machine, on which no verdict may depend.

#[cfg(not(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu")))]
pub use without_processes::*;
#[cfg(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu"))]
pub use {
    crate::simulator::hosts::launch::image_cache::{check_images, image_id, opened_images},
    zabsim_programs::internal::machine_problem::{report as report_problem, take as take_problem},
};

use zabsim_types::cause::Diagnosis;
use zabsim_types::internal::run::{RunReport, Verdict};

/// The code of the cause of a run that a problem of the machine left undecided.
pub const PROBLEM: &str = "machine-problem";

/// Takes the problem that has disturbed the run on this thread, if any.
pub(super) fn diagnose() -> Option<Diagnosis> {
    take_problem().map(|problem| Diagnosis::new(PROBLEM, problem))
}

/// Returns the problem that left a run undecided, if any. The thread that started the run also gets
/// it from [`take_problem`].
pub fn problem_of(report: &RunReport) -> Option<&str> {
    let violation = report.violation.as_ref()?;
    (report.verdict == Verdict::Undecided && report.cause()?.code == PROBLEM)
        .then_some(&violation.message)
}

#[cfg(not(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu")))]
#[allow(missing_docs, reason = "stand-ins that do nothing")]
mod without_processes {
    pub fn check_images() {}
    pub fn image_id(_: &str) -> Option<String> {
        None
    }
    pub fn opened_images() -> Vec<String> {
        Vec::new()
    }
    pub fn report_problem(_: &str) {}
    pub fn take_problem() -> Option<String> {
        None
    }
}
