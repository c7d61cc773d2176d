//! The bug scripts in `scenarios/bugs/`. Each is a scenario that passes with every seed, but fails
//! with most seeds once its bug is injected. The check that must fail is recorded in
//! `tests/results/bugs.json`. A script does not inject the bug itself.

use super::home_scenarios;
use super::results::Results;
use std::fmt;
use std::ops::RangeInclusive;
use zab::InjectedBugs;
use zabsim_bugs::Bug;
use zabsim_format::format::Scenario;
use zabsim_runner::run::run_scenario;
use zabsim_support::parallel::spread;
use zabsim_types::run::{RunReport, Verdict};
use zabsim_types::{Error, error};

pub(crate) use zabsim_format::library::BUG_SCRIPTS as SCRIPTS;

/// The directory of the scripts, relative to the repository root.
pub(crate) const DIRECTORY: &str = "scenarios/bugs";

/// The seeds with which scripts are verified.
pub(crate) const SEEDS: RangeInclusive<u64> = 1..=20;

/// How many of [`SEEDS`] must fail with the bug.
pub(crate) const MUST_FAIL: u64 = 15;

/// Returns the name of a bug's script, which is also its file stem. `#` is replaced because it is
/// special in shells and URLs.
pub(crate) fn name(bug: Bug) -> String {
    bug.entry().id.replace('#', "-")
}

/// Returns the path of a bug's script, relative to the repository root.
pub(crate) fn path(bug: Bug) -> String {
    format!("{DIRECTORY}/{}.toml", name(bug))
}

/// Parses the built-in script of `bug`, or returns `None` if it has none.
pub(crate) fn load(bug: Bug) -> Option<Result<Scenario, Error>> {
    let named = name(bug);
    let (_, text) = SCRIPTS.iter().find(|(name, _)| *name == named)?;
    let scenario = Scenario::parse(&path(bug), text);
    Some(scenario.map_err(Error::from))
}

/// Returns the names of the scripts that match no bug.
pub(crate) fn orphans() -> Vec<&'static str> {
    let names: Vec<String> = Bug::ALL.iter().map(|bug| name(*bug)).collect();
    let all = SCRIPTS.iter().map(|(name, _)| *name);
    all.filter(|script| names.iter().all(|name| name != script))
        .collect()
}

/// Returns the scenario with exactly these injected bugs.
pub(crate) fn with_bugs(scenario: &Scenario, bugs: InjectedBugs) -> Scenario {
    let mut injected = scenario.clone();
    injected.plan.bugs = bugs;
    injected
}

/// The results of verifying a bug's script.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct Verification {
    /// The number of runs with the bug.
    pub(crate) runs_with_bug: u64,
    /// The number of runs with the bug that failed the expected check.
    pub(crate) detections: u64,
    /// The seeds that failed the check without reaching the code that the bug changes.
    pub(crate) unreached: Vec<u64>,
    /// A description of each run with the bug that did not fail the check.
    pub(crate) undetected: Vec<String>,
    /// A description of each run without the bug that was not as expected.
    pub(crate) false_alarms: Vec<String>,
}

/// Runs a script with its bug for the seeds in `seeds_with_bug`, and without the bug for those in
/// `seeds_without_bug`. `check` is the check that the bug must violate, and `jobs` is the number of
/// threads.
pub(crate) fn verify(
    bug: Bug,
    script: &Scenario,
    check: &str,
    seeds_with_bug: RangeInclusive<u64>,
    seeds_without_bug: RangeInclusive<u64>,
    jobs: usize,
) -> Verification {
    let mut runs: Vec<(u64, bool)> = seeds_with_bug.map(|seed| (seed, true)).collect();
    runs.extend(seeds_without_bug.map(|seed| (seed, false)));
    let (with_bug, without_bug) = (
        with_bugs(script, InjectedBugs::from_bugs(&[bug])),
        with_bugs(script, InjectedBugs::NONE),
    );
    let reports = spread(&runs, jobs, |(seed, has_bug)| {
        let scenario = if *has_bug { &with_bug } else { &without_bug };
        run_scenario(scenario, &path(bug), *seed, false).report
    });
    let mut verification = Verification::default();
    for ((seed, has_bug), report) in runs.iter().zip(reports) {
        verification.record(*seed, *has_bug, check, bug, &report);
    }
    verification
}

impl Verification {
    /// Adds the result of one run. `has_bug` is true if the run had the bug injected.
    fn record(&mut self, seed: u64, has_bug: bool, check: &str, bug: Bug, report: &RunReport) {
        let description = || match &report.violation {
            Some(violation) => format!("seed {seed}: {}: {}", violation.check, violation.message),
            None => format!("seed {seed}: {}", report.verdict.word()),
        };
        if !has_bug {
            if !report.as_expected() {
                let unmet = report.unmet.join("; ");
                self.false_alarms
                    .push(format!("{}; {unmet}", description()));
            }
            return;
        }
        self.runs_with_bug += 1;
        let violated = report.violation.as_ref().map(|violated| &*violated.check);
        let is_detected = report.verdict != Verdict::Pass && violated == Some(check);
        match is_detected {
            true => self.detections += 1,
            false => self.undetected.push(description()),
        }
        if is_detected && !report.reached_bugs.contains(&bug.to_string()) {
            self.unreached.push(seed);
        }
    }

    /// Describes the script's problems, given that `must_fail` of the runs with the bug must fail.
    pub(crate) fn problems(&self, check: &str, must_fail: u64) -> Vec<String> {
        let mut problems = Vec::new();
        if self.detections < must_fail {
            problems.push(format!(
                "with the bug, {} of {} seeds fail {check}; expected at least {must_fail}: {}",
                self.detections,
                self.runs_with_bug,
                self.undetected.join("; ")
            ));
        }
        if !self.unreached.is_empty() {
            problems.push(format!(
                "seeds {:?} fail without reaching the bug's injection point",
                self.unreached
            ));
        }
        if !self.false_alarms.is_empty() {
            problems.push(format!("without the bug: {}", self.false_alarms.join("; ")));
        }
        problems
    }
}

impl fmt::Display for Verification {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{} of {} seeds fail the check",
            self.detections, self.runs_with_bug
        )
    }
}

/// The maximum number of seeds that [`is_reached`] tries.
const REACH_RUNS_MAX: u64 = 2_000;

/// Whether any run reaches the code that `bug` changes. The runs use the scenario that
/// [`home_scenarios`] names for the bug.
pub(crate) fn is_reached(bug: Bug) -> Result<bool, Error> {
    let home = home_scenarios::load(bug).map_err(|error| error.to_string())?;
    let home = with_bugs(&home, InjectedBugs::from_bugs(&[bug]));
    let mut seeds = 1..=REACH_RUNS_MAX;
    Ok(seeds.any(|seed| {
        let report = run_scenario(&home, home_scenarios::name(bug), seed, false).report;
        report.reached_bugs.contains(&bug.to_string())
    }))
}

/// Returns the check that the bug's script must fail.
pub(crate) fn expected_check(bug: Bug, results: &Results) -> Result<String, Error> {
    let found = results.of(bug);
    let missing = || {
        error!("{bug}: the results name no check for its script")
            .hint("record one with `zabsim bugs adopt`")
    };
    found.check.ok_or_else(missing)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::bug_catalog::results::Results;
    use zabsim_format::library;

    #[test]
    fn scripts_are_named_after_their_bugs_and_inject_nothing() {
        assert_eq!(orphans(), Vec::<&str>::new());
        let results = Results::embedded().expect("the built-in results are valid");
        for bug in Bug::ALL {
            let description = results.of(*bug).scenario;
            let Some(script) = load(*bug) else {
                assert_eq!(
                    description, None,
                    "{bug}: the results name a missing script"
                );
                continue;
            };
            let script = script.unwrap_or_else(|reason| panic!("{reason}"));
            assert_eq!(
                description,
                Some(path(*bug)),
                "{bug}: the results do not name its script"
            );
            assert_eq!(script.plan.name, name(*bug));
            assert!(
                script.plan.bugs.is_empty(),
                "{bug}: its script must not inject a bug"
            );
            assert!(
                script.plan.about.ends_with('.'),
                "{bug}: `about` is a sentence"
            );
            expected_check(*bug, &results).unwrap_or_else(|reason| panic!("{reason}"));
        }
    }

    /// Verification rejects a script that belongs to another bug, and one that never reaches its
    /// bug's injection point.
    #[test]
    fn a_script_that_does_not_expose_its_bug_is_rejected() {
        let script = library::find("zookeeper-4643").expect("the scenario is in the library");
        let check = "durability-before-ack";
        let verification = |bug| verify(bug, &script, check, 1..=2, 1..=1, 1);
        let right = verification(Bug::EpochBeforeHistory);
        assert_eq!(right.problems(check, 2), Vec::<String>::new(), "{right:?}");
        let problems = verification(Bug::SortByFullName).problems(check, 1);
        assert!(problems[0].contains("0 of 2 seeds fail"), "{problems:?}");
        let problems = right.problems(check, 3);
        assert_eq!(problems.len(), 1, "{problems:?}");
        let failing = with_bugs(&script, InjectedBugs::from_bugs(&[Bug::EpochBeforeHistory]));
        let report = run_scenario(&failing, "x", 1, false).report;
        let mut verification = Verification::default();
        verification.record(1, true, check, Bug::SortByFullName, &report);
        verification.record(2, false, check, Bug::SortByFullName, &report);
        let problems = verification.problems(check, 1);
        assert!(
            problems[0].contains("without reaching the bug's injection point"),
            "{problems:?}"
        );
        assert!(
            problems[1].starts_with("without the bug: seed 2"),
            "{problems:?}"
        );
    }
}
