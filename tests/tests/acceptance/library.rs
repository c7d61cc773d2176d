//! Tests the scenarios that ship with zabsim: the library, the situations, the regressions and the
//! examples in the manual.
//!
//! - The *library* is the set of scenarios that `zabsim run NAME` accepts.
//! - A *situation* is a scenario that reaches a rare state. Random runs use it as a starting point.
//! - A *regression* is a scenario that reproduced a bug before the bug was fixed.
//! - A *coverage mark* is a labeled code path. A run reports which marks it reached.
//! - A *trigger* is the condition that starts a scripted fault or operation.

use super::runs::{first_runs, run};
use std::collections::BTreeSet;
use zabsim_format::format::Scenario;
use zabsim_format::library::{Entry, LIBRARY};
use zabsim_format::situations;
use zabsim_runner::run::run_scenario;
use zabsim_tests::spread;
use zabsim_types::run::RunReport;

/// The seeds with which a library scenario or an example from the manual may run.
const SEEDS: std::ops::RangeInclusive<u64> = 1..=4;
/// The number of scenarios that run concurrently.
const THREADS: usize = 2;

/// Runs a library scenario with further seeds until every trigger has fired. The nightly
/// script runs 50 seeds of each.
///
/// Returns a message for each unmet expectation and for each trigger that never fired.
fn find_problems(entry: &Entry, seed_1_report: &RunReport) -> Vec<String> {
    let mut problems = Vec::new();
    let mut never_fired: Option<BTreeSet<String>> = None;
    for seed in SEEDS {
        let report = if seed == 1 {
            seed_1_report.clone()
        } else {
            run(entry, seed)
        };
        for expectation in &report.unmet {
            let violation = report.violation.as_ref().map(|v| v.message.as_str());
            problems.push(format!(
                "{expectation} ({})",
                violation.unwrap_or("no violation")
            ));
        }
        if !problems.is_empty() {
            problems.push(report.reproduce);
            return problems;
        }
        let untriggered: BTreeSet<String> = report.untriggered.into_iter().collect();
        never_fired = Some(match never_fired {
            None => untriggered,
            Some(earlier) => earlier.intersection(&untriggered).cloned().collect(),
        });
        if never_fired.as_ref().is_some_and(BTreeSet::is_empty) {
            break;
        }
    }
    let never_fired = never_fired.into_iter().flatten();
    problems.extend(never_fired.map(|label| format!("`{label}` never fired")));
    problems
}

/// Each run must meet the scenario's `[expect]` table. Each trigger must fire in at least one run.
#[test]
fn every_library_scenario_meets_its_expectations() {
    let runs: Vec<_> = LIBRARY.iter().zip(first_runs()).collect();
    let problems_by_scenario = spread(&runs, THREADS, |(entry, first_run)| {
        find_problems(entry, &first_run.report)
    });
    let problems: Vec<String> = LIBRARY
        .iter()
        .zip(problems_by_scenario)
        .filter(|(_, problems)| !problems.is_empty())
        .map(|(entry, problems)| format!("{}: {}", entry.name, problems.join("\n  ")))
        .collect();
    assert!(problems.is_empty(), "{}", problems.join("\n"));
}

/// A situation does not have to reach all its marks or fire all its faults in the same run.
#[test]
fn every_situation_reaches_its_marks_and_fires_its_faults() {
    let problems = spread(situations::all(), THREADS, |situation| {
        let name = &situation.plan.name;
        let mut unreached_marks = situation.expect.reach.clone();
        let faults = situation.plan.faults.iter();
        let mut unfired_faults: Vec<String> = faults.map(|fault| fault.label.clone()).collect();
        for seed in 1..=8 {
            let report = run_scenario(situation, name, seed, false).report;
            // A run that misses a mark violates `not-exercised`. Tolerate that violation, because a
            // later seed may reach the mark.
            if let Some(violation) = report.violation.filter(|it| it.check != "not-exercised") {
                return Some(format!("{name}, seed {seed}: {}", violation.message));
            }
            unreached_marks.retain(|mark| !report.reached.iter().any(|it| it.mark == *mark));
            unfired_faults.retain(|label| report.untriggered.contains(label));
            if unreached_marks.is_empty() && unfired_faults.is_empty() {
                return None;
            }
        }
        Some(format!(
            "{name}: no run reached {unreached_marks:?} or fired {unfired_faults:?}"
        ))
    });
    let problems: Vec<String> = problems.into_iter().flatten().collect();
    assert!(problems.is_empty(), "{}", problems.join("\n"));
}

/// The library has a scenario for each of these ZooKeeper issues. Each scenario must force the
/// bug's exact sequence of events. Otherwise it could pass without testing anything.
#[test]
fn scenarios_of_real_bugs_are_fully_scripted() {
    for issue in [
        "1154", "1282", "1558", "2325", "2832", "2845", "335", "3911", "4643", "4837", "962",
    ] {
        let name = format!("zookeeper-{issue}");
        let entry = LIBRARY.iter().find(|entry| entry.name == name);
        let scenario = zabsim_format::library::parse(entry.expect(&name)).expect(&name);
        assert!(scenario.random.is_none(), "{name} has random faults");
        let required_checks = &scenario.expect.examine;
        assert!(!required_checks.is_empty(), "{name}");
        assert!(!scenario.plan.faults.is_empty(), "{name}");
        // A run must fail if a trigger does not fire.
        assert!(scenario.expect.every_trigger, "{name}");
        // A run must also fail if an operation has an unexpected outcome. An empty list would allow
        // any outcome.
        let outcomes = &scenario.expect.outcomes;
        assert!(outcomes.iter().all(|allowed| !allowed.is_empty()), "{name}");
    }
}

#[test]
fn the_manuals_example_scenarios_pass() {
    let page = include_str!("../../../docs/guides/scenarios.md");
    let blocks = page.split("```toml\n").skip(1);
    let examples: Vec<&str> = blocks
        .filter_map(|block| block.split("```").next())
        .filter(|example| example.contains("servers = "))
        .collect();
    assert!(!examples.is_empty(), "the page shows no scenario");
    for example in examples {
        let scenario =
            Scenario::parse("scenarios.md", example).unwrap_or_else(|error| panic!("{error}"));
        for seed in SEEDS {
            let report = run_scenario(&scenario, "scenarios.md", seed, false).report;
            assert_eq!(report.unmet, Vec::<String>::new());
            assert_eq!(report.untriggered, Vec::<String>::new());
        }
    }
}

/// The manual's page on locks shows exactly the code in `lease.rs`.
#[test]
fn the_manuals_lease_example_matches_the_tested_code() {
    let page = include_str!("../../../docs/guides/cargo.md");
    let shown = page
        .split("```rust\n")
        .nth(2)
        .and_then(|rest| rest.split("```").next());
    assert_eq!(
        shown,
        Some(include_str!("lease.rs")),
        "copy tests/tests/acceptance/lease.rs into docs/guides/cargo.md"
    );
}

#[test]
fn every_regression_passes_with_its_own_seed() {
    let directory = concat!(env!("CARGO_MANIFEST_DIR"), "/../scenarios/regressions");
    let mut files: Vec<_> = std::fs::read_dir(directory)
        .expect("the directory exists")
        .map(|entry| entry.expect("the directory is readable").path())
        .collect();
    files.sort();
    assert!(!files.is_empty());
    let problems = spread(&files, THREADS, |file| {
        let name = file.display().to_string();
        let text = std::fs::read_to_string(file).expect("the file is readable");
        let scenario = Scenario::parse(&name, &text).unwrap_or_else(|error| panic!("{error}"));
        let seed = scenario.seed.expect("a regression names its seed");
        let report = run_scenario(&scenario, &name, seed, false).report;
        let problems = &report.unmet;
        (!problems.is_empty()).then(|| format!("{name}: {}", problems.join("; ")))
    });
    let problems: Vec<_> = problems.into_iter().flatten().collect();
    assert!(problems.is_empty(), "{}", problems.join("\n"));
}
