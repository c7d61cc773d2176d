//! The state of the real machine, on which no verdict may depend.

#[cfg(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu"))]
pub use crate::hosts::launch::image_cache::{check_images, image_id, opened_images};
#[cfg(not(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu")))]
pub use without_processes::*;
#[cfg(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu"))]
pub use zabsim_programs::machine_problem::{report as report_problem, take as take_problem};

use zabsim_types::cause::{Code, Diagnosis};

/// Takes the problem that has disturbed the run on this thread, if any.
pub(super) fn diagnose() -> Option<Diagnosis> {
    take_problem().map(|problem| Diagnosis::new(Code::MachineProblem, problem))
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
