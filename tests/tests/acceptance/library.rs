//! Runs every scenario of the built-in library with at least two seeds. Each run must meet the
//! scenario's `[expect]` table, including the checks that `examine` requires to be exercised. The
//! trigger of every scripted fault must fire in at least one run.

use super::runs::{first_runs, run};
use std::collections::BTreeSet;
use zabsim_scenarios::format::Scenario;
use zabsim_scenarios::library::{Entry, LIBRARY};
use zabsim_scenarios::runner::run_scenario;
use zabsim_scenarios::situations;
use zabsim_tests::spread;
use zabsim_types::run::RunReport;

/// The seeds to try while some trigger has not fired yet.
const SEEDS: std::ops::RangeInclusive<u64> = 1..=4;
const THREADS: usize = 2;

/// Describes the problems in the runs of a scenario. `first` is the report of seed 1.
fn find_problems(entry: &Entry, first: &RunReport) -> Vec<String> {
    let mut problems = Vec::new();
    let mut never_fired: Option<BTreeSet<String>> = None;
    for seed in SEEDS {
        let report = if seed == 1 {
            first.clone()
        } else {
            run(entry, seed)
        };
        for what in &report.unmet {
            let violation = report.violation.as_ref().map(|v| v.message.as_str());
            problems.push(format!("{what} ({})", violation.unwrap_or("no violation")));
        }
        if !problems.is_empty() {
            problems.push(report.reproduce);
            return problems;
        }
        let untriggered: BTreeSet<String> = report.untriggered.into_iter().collect();
        never_fired = Some(match never_fired {
            None => untriggered,
            Some(before) => before.intersection(&untriggered).cloned().collect(),
        });
        if seed > 1 && never_fired.as_ref().is_some_and(BTreeSet::is_empty) {
            break;
        }
    }
    let never_fired = never_fired.into_iter().flatten();
    problems.extend(never_fired.map(|label| format!("`{label}` never fired")));
    problems
}

#[test]
fn every_scenario_ends_as_its_file_expects() {
    let runs: Vec<_> = LIBRARY.iter().zip(first_runs()).collect();
    let found = spread(&runs, THREADS, |(entry, first)| {
        find_problems(entry, &first.report)
    });
    let problems: Vec<String> = LIBRARY
        .iter()
        .zip(found)
        .filter(|(_, problems)| !problems.is_empty())
        .map(|(entry, problems)| format!("{}: {}", entry.name, problems.join("\n  ")))
        .collect();
    assert!(problems.is_empty(), "{}", problems.join("\n"));
}

/// A situation is a scenario in `scenarios/situations` that provides a starting state for random
/// runs. Within a few seeds, each must fire all of its faults and reach all of the coverage marks
/// (labeled code paths) that it expects.
#[test]
fn every_situation_reaches_its_marks() {
    let problems = spread(situations::all(), THREADS, |situation| {
        let name = &situation.plan.name;
        let marks = situation.expect.reach.iter().cloned();
        let labels = situation
            .plan
            .faults
            .iter()
            .map(|fault| fault.label.clone());
        let mut missing: BTreeSet<String> = marks.chain(labels).collect();
        for seed in 1..=8 {
            let report = run_scenario(situation, name, seed, false).report;
            // Missing a mark (`not-exercised`) is not a problem yet, because a later seed may reach
            // it.
            if let Some(violation) = report.violation.filter(|it| it.check != "not-exercised") {
                return Some(format!("{name}, seed {seed}: {}", violation.message));
            }
            let is_mark = |what: &String| situation.expect.reach.contains(what);
            let reached = |what: &String| report.reached.iter().any(|mark| mark.mark == *what);
            missing.retain(|what| match is_mark(what) {
                true => !reached(what),
                false => report.untriggered.contains(what),
            });
            if missing.is_empty() {
                return None;
            }
        }
        Some(format!("{name}: no run reached {missing:?}"))
    });
    let problems: Vec<String> = problems.into_iter().flatten().collect();
    assert!(problems.is_empty(), "{}", problems.join("\n"));
}

/// The library has a scripted scenario for each of these real ZooKeeper bugs. Each such scenario
/// has no random faults, and lists the checks that it exercises under `examine`.
#[test]
fn the_schedules_of_real_bugs_are_scripts_and_name_their_checks() {
    for id in [
        "1154", "1282", "1558", "2325", "2832", "2845", "335", "3911", "4643", "4837", "962",
    ] {
        let name = format!("zookeeper-{id}");
        let entry = LIBRARY.iter().find(|entry| entry.name == name);
        let scenario = entry.expect(&name).scenario().expect(&name);
        assert!(scenario.random.is_none(), "{name} has random faults");
        assert!(!scenario.expect.examine.is_empty(), "{name}");
        assert!(!scenario.plan.faults.is_empty(), "{name}");
        // Issuing the operations does not prove that the bug's sequence of events occurred, so each
        // operation needs an expected outcome.
        assert!(scenario.expect.every_trigger, "{name}");
        let outcomes = &scenario.expect.outcomes;
        assert!(outcomes.iter().all(|allowed| !allowed.is_empty()), "{name}");
    }
}

/// The manual's example scenario parses and passes.
#[test]
fn the_scenario_of_the_manual_runs() {
    let page = include_str!("../../../docs/guides/scenarios.md");
    let blocks = page.split("```toml\n").skip(1);
    let texts: Vec<&str> = blocks
        .filter_map(|block| block.split("```").next())
        .filter(|text| text.contains("servers = "))
        .collect();
    assert!(!texts.is_empty(), "the page shows no scenario");
    for text in texts {
        let scenario =
            Scenario::parse("scenarios.md", text).unwrap_or_else(|error| panic!("{error}"));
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
    let page = include_str!("../../../docs/guides/custom-locks.md");
    let shown = page
        .split("```rust\n")
        .nth(1)
        .and_then(|rest| rest.split("```").next());
    assert_eq!(
        shown,
        Some(include_str!("lease.rs")),
        "copy tests/tests/acceptance/lease.rs into docs/guides/custom-locks.md"
    );
}

/// Every regression scenario passes with its own seed.
#[test]
fn every_regression_passes() {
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
