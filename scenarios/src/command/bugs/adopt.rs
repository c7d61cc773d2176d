//! `zabsim bugs adopt`: shrinks runs that detected an injected bug into scripts, which are small
//! scenarios that expose the bug with most seeds.

use super::super::{Output, cores, require_directory};
use super::resolve_names;
use crate::bug_catalog::home_scenarios;
use crate::bug_catalog::make_script::{ExposingRun, Script, script};
use crate::bug_catalog::results::{FILE, Measurement, Results};
use crate::bug_catalog::scripts::{self, with_bugs};
use std::path::{Component, MAIN_SEPARATOR, Path, PathBuf};
use zab::InjectedBugs;
use zabsim_bugs::Bug;
use zabsim_campaign::ShrinkRuns;
use zabsim_driver::outputs::{self, Kind};
use zabsim_format::format::Scenario;
use zabsim_format::library::{self, LIBRARY};
use zabsim_runner::shrink::{Attempt, Runner};
use zabsim_simulator::spec::limits::address_space_mib;
use zabsim_types::Error;
use zabsim_types::run::Verdict;

#[derive(clap::Args)]
pub(super) struct Arguments {
    /// Select bugs by ID or alias [default: all bugs without a script]
    #[arg(value_name = "ID")]
    bugs: Vec<String>,
    /// Limit each shrink to this number of runs
    #[arg(
        long,
        value_name = "RUNS",
        default_value_t = 600,
        value_parser = clap::value_parser!(u64).range(1..)
    )]
    budget: u64,
    /// Execute this number of runs in parallel, which does not affect the results [default: one per
    /// core]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..=256))]
    jobs: Option<u16>,
    /// Read hunt results from this file, and record each new script in it
    #[arg(long, value_name = "FILE", default_value = FILE)]
    results: PathBuf,
    /// Write the scripts to this directory
    #[arg(long, value_name = "DIR", default_value = scripts::DIRECTORY)]
    into: PathBuf,
    /// Start from this library scenario or file instead of the runs that a hunt recorded
    #[arg(long, value_name = "SCENARIO")]
    from: Option<String>,
}

pub(super) fn adopt(arguments: &Arguments, output: &mut Output<'_>) -> Result<u8, Error> {
    let mut bugs = resolve_names(&arguments.bugs)?;
    let mut results = Results::read(&arguments.results)?;
    if arguments.bugs.is_empty() {
        bugs.retain(|bug| results.of(*bug).scenario.is_none());
    }
    require_directory(&arguments.into, "a directory with --into")?;
    let file_of = |bug| arguments.into.join(format!("{}.toml", scripts::name(bug)));
    for bug in &bugs {
        outputs::require_replaceable(&file_of(*bug), Kind::BugScript)?;
    }
    let stop = output.stop_for_workers()?;
    let shrink_runs = ShrinkRuns::with_workers(
        arguments.jobs.map_or_else(cores, usize::from),
        address_space_mib(),
        &stop,
    );
    let mut unscripted = Vec::new();
    for bug in bugs {
        let measurement = results.of(bug);
        let adopted = adopt_one(arguments, bug, &measurement, &shrink_runs, output)?;
        if let Some(reason) = shrink_runs.broken() {
            return Err(reason.to_string().into());
        }
        if stop.is_set() {
            break;
        }
        let Some((script, check)) = adopted else {
            unscripted.push(bug.entry().id);
            continue;
        };
        let file = file_of(bug);
        outputs::write(&file, Kind::BugScript, &script.text)?;
        output.print(&format!(
            "{bug}: {} of 20 seeds fail {check}; {}\n",
            script.failing_seeds, script.size
        ));
        let measurement = Measurement {
            check: Some(check),
            scenario: Some(recorded_path(&file)),
            ..measurement
        };
        results.put(bug, measurement);
        results.write(&arguments.results)?;
    }
    if unscripted.is_empty() {
        return Ok(0);
    }
    output.print(&format!("Without a script: {}\n", unscripted.join(", ")));
    Ok(1)
}

/// Formats the path of a script for the results: with forward slashes, and relative to the working
/// directory if the script is below it.
fn recorded_path(file: &Path) -> String {
    let working_directory = std::env::current_dir().unwrap_or_default();
    let parts = file
        .strip_prefix(working_directory)
        .unwrap_or(file)
        .components();
    let path: PathBuf = parts.filter(|part| *part != Component::CurDir).collect();
    path.to_string_lossy().replace(MAIN_SEPARATOR, "/")
}

/// Returns a script for `bug` and the check that it fails, or `None` if no candidate run shrinks to
/// a usable script.
fn adopt_one(
    arguments: &Arguments,
    bug: Bug,
    measurement: &Measurement,
    runner: &dyn Runner,
    output: &mut Output<'_>,
) -> Result<Option<(Script, String)>, Error> {
    for (exposing, check) in exposing_runs(arguments, bug, measurement, runner)? {
        match script(bug, &check, &exposing, arguments.budget, runner) {
            Ok(script) => return Ok(Some((script, check))),
            Err(reason) => output.warning(&format!("{bug}: {reason}")),
        }
        if runner.is_over() {
            break;
        }
    }
    Ok(None)
}

/// Returns runs that expose the bug, each with the check that it fails. The runs that
/// `zabsim bugs hunt` recorded come first, in ascending order of size, followed by runs of library
/// scenarios.
fn exposing_runs(
    arguments: &Arguments,
    bug: Bug,
    measurement: &Measurement,
    runner: &dyn Runner,
) -> Result<Vec<(ExposingRun, String)>, Error> {
    if let Some(name) = &arguments.from {
        let scenario = library::find(name).map_err(|error| error.to_string())?;
        return Ok(first_exposing_run(bug, name, &scenario, runner)
            .into_iter()
            .collect());
    }
    let home = home_scenarios::load(bug).map_err(|error| error.to_string())?;
    // Keep only the runs that fail the check listed in the bug catalog, and sort them by their
    // number of events.
    let mut catches = measurement.catches.clone();
    let detected_by = measurement.detected_by();
    catches.retain(|catch| Some(&catch.check) == detected_by.as_ref());
    catches.sort_by_key(|catch| catch.events);
    let caught = catches.into_iter().map(|catch| {
        let exposing = ExposingRun {
            scenario: home.clone(),
            named: home_scenarios::name(bug).to_string(),
            seed: catch.seed,
        };
        (exposing, catch.check)
    });
    let mut all: Vec<_> = caught.collect();
    for entry in LIBRARY {
        let scenario = library::parse(entry).map_err(|error| error.to_string())?;
        let by_check = |check: &str| {
            measurement
                .check
                .as_deref()
                .is_none_or(|known| known == check)
        };
        if !scenario.generate_all
            && scenario.expect.verdict == Verdict::Pass
            && let Some((exposing, check)) = first_exposing_run(bug, entry.name, &scenario, runner)
            && by_check(&check)
        {
            all.push((exposing, check));
        }
    }
    Ok(all)
}

/// Injects `bug` into the scenario and returns the first of a few seeds that fails, with its check.
fn first_exposing_run(
    bug: Bug,
    name: &str,
    scenario: &Scenario,
    runner: &dyn Runner,
) -> Option<(ExposingRun, String)> {
    const SEEDS: u64 = 3;
    let with_bug = with_bugs(scenario, InjectedBugs::from_bugs(&[bug]));
    (1..=SEEDS).find_map(|seed| match runner.attempt(0, &with_bug, seed, None) {
        Attempt::Shows(failure) => {
            let exposing = ExposingRun {
                scenario: scenario.clone(),
                named: name.to_string(),
                seed,
            };
            Some((exposing, failure.violation.check.into()))
        }
        _ => None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_results_name_the_file_that_was_written() {
        let here = std::env::current_dir().expect("the working directory exists");
        for (directory, expected) in [
            (PathBuf::from(scripts::DIRECTORY), "scenarios/bugs/x.toml"),
            (PathBuf::from("./mine/"), "mine/x.toml"),
            (PathBuf::from("../mine"), "../mine/x.toml"),
            (here.join("mine"), "mine/x.toml"),
        ] {
            assert_eq!(recorded_path(&directory.join("x.toml")), expected);
        }
    }
}
