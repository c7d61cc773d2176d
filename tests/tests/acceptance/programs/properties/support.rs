//! Helpers for the tests of application properties.

pub(super) use super::super::cluster::{Outcome, fault, shell};
pub(super) use super::super::{run, text};

/// Runs programs without ZooKeeper.
pub(super) fn outcome(programs: &str) -> Outcome {
    Outcome::of(&format!("servers = 0\n{programs}"))
}

/// Requires `expected` to be the violation's code or, for a run that passes, the number of things
/// that `check` examined.
#[track_caller]
pub(super) fn assert_result(outcome: &Outcome, check: &str, expected: Result<u64, &str>) {
    let report = &outcome.report;
    let row = report.checks.iter().find(|row| row.name == check);
    let row = row.unwrap_or_else(|| panic!("{check} is missing: {}", outcome.text));
    let kind = check.split(':').next();
    let listed = zabsim_tests::zabsim(["list", "checks"]).out;
    assert!(
        listed
            .lines()
            .any(|line| line.split_whitespace().next() == kind),
        "{check} is not listed"
    );
    let found = report
        .cause()
        .map_or(Ok(row.examined), |cause| Err(cause.code));
    assert_eq!(found, expected.map_err(String::from), "{}", outcome.text);
    assert_eq!(
        (outcome.code == 0, row.ok),
        (expected.is_ok(), expected.is_ok())
    );
}
