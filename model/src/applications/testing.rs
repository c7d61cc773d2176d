//! The test histories of `zabsim-guarantees`, with the checks of applications.

// A feature for this module would make Cargo build the core once for tests and once for the
// command.
#[allow(
    dead_code,
    unused_imports,
    reason = "these tests need only a part of it"
)]
#[path = "../../core/guarantees/src/checks/testing/mod.rs"]
mod shared;

pub(crate) use shared::*;

use crate::checks::{Options, Report, check_all};

/// Returns `options` with the checks of applications.
pub(crate) fn with_applications(options: &Options) -> Options {
    Options {
        applications: super::CHECKS,
        ..options.clone()
    }
}

/// Returns the report of the check `name` on `run`.
pub(crate) fn report(run: &Run, name: &str) -> Report {
    let reports = check_all(
        &run.history,
        Some(&run.witness),
        &with_applications(&run.options),
    );
    reports
        .into_iter()
        .find(|report| report.name == name)
        .expect("the check exists")
}
