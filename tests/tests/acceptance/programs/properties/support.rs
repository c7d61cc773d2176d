//! Helpers for testing application properties. A *property* is a requirement that a scenario places
//! on its programs: an assertion, a claim, an expectation or a consistent history.

pub(super) use super::super::cluster::{Outcome, fault, shell};
pub(super) use super::super::{path_str, run};

/// Runs a scenario that has no ZooKeeper servers. `toml` contains its `[[program]]` and `[[fault]]`
/// tables. Like [`Outcome::of`], also asserts that the saved run can be replayed.
pub(super) fn run_without_servers(toml: &str) -> Outcome {
    Outcome::of(&format!("servers = 0\n{toml}"))
}

/// Asserts the result of the check `check_name`, and that `zabsim list checks` lists its kind. The
/// kind is the part of the name before any colon, such as `prints` in `prints:app`.
///
/// - `Ok(count)` expects that the run passed and that the check examined `count` items.
/// - `Err(code)` expects that the check failed the run with this violation code.
#[track_caller]
pub(super) fn assert_check(outcome: &Outcome, check_name: &str, expected: Result<u64, &str>) {
    let (report, stdout) = (&outcome.report, &outcome.stdout);
    let check = report.checks.iter().find(|check| check.name == check_name);
    let check = check.unwrap_or_else(|| panic!("expected {check_name} in the report: {stdout}"));

    let kind = check_name.split(':').next();
    let listing = zabsim_tests::zabsim(["list", "checks"]).out;
    assert!(
        listing
            .lines()
            .any(|line| line.split_whitespace().next() == kind),
        "expected `zabsim list checks` to list the kind of {check_name}"
    );

    let actual = report
        .cause()
        .map_or(Ok(check.examined), |cause| Err(cause.code));
    assert_eq!(actual, expected.map_err(Into::into), "{stdout}");
    assert_eq!(
        (outcome.code == 0, check.ok),
        (expected.is_ok(), expected.is_ok()),
        "expected the exit code and the status of {check_name} to agree with the result"
    );
}
