//! Maps each injectable bug to its *home*: the scenario that `zabsim bugs hunt` runs with many
//! seeds to detect the bug.

use zabsim_bugs::Bug;
use zabsim_format::format::{FormatError, Scenario};
use zabsim_format::library::{GENERATOR, find};

/// Returns the name of a bug's home scenario. The default is `swarm`, the scenario that is
/// generated entirely from its seed.
pub(crate) fn name(bug: Bug) -> &'static str {
    bug.home().unwrap_or(GENERATOR)
}

/// Loads a bug's home scenario.
pub(crate) fn load(bug: Bug) -> Result<Scenario, FormatError> {
    find(name(bug))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::bug_catalog::results::Results;
    use crate::bug_catalog::scripts::{expected_check, with_bugs};
    use zab::InjectedBugs;
    use zabsim_bugs::Kind;
    use zabsim_runner::run::run_scenario;
    use zabsim_support::parallel::spread;

    /// The number of threads that the test uses.
    const JOBS: usize = 2;

    /// The number of seeds to try per bug. The bug that is hardest to detect needs 28.
    const SEEDS: u64 = 60;

    /// Each bug must fail the check that its stored measurement records.
    #[test]
    fn every_recipe_and_application_bug_is_detected_in_its_scenario() {
        let results = Results::embedded().expect("the built-in results are valid");
        let bugs = Bug::ALL.iter().copied();
        let bugs: Vec<Bug> = bugs.filter(|bug| bug.entry().kind == Kind::Slip).collect();
        let missed = spread(&bugs, JOBS, |bug| {
            let home = with_bugs(
                &load(*bug).expect("the scenario is in the library"),
                InjectedBugs::from_bugs(&[*bug]),
            );
            let check = expected_check(*bug, &results).expect("the bug has been measured");
            let caught = (1..=SEEDS).any(|seed| {
                let report = run_scenario(&home, name(*bug), seed, false).report;
                report.violation.is_some_and(|found| found.check == check)
            });
            (!caught).then_some(*bug)
        });
        let missed: Vec<Bug> = missed.into_iter().flatten().collect();
        assert!(
            missed.is_empty(),
            "not detected within {SEEDS} seeds: {missed:?}"
        );
    }
}
