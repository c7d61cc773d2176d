//! `zabsim bugs check`: verifies that each bug's script fails with the bug injected and passes
//! without it. A *script* is a small scenario that exposes the bug.

use super::super::{Output, cores};
use super::{read_results, resolve_names};
use crate::bug_catalog::scripts::{self, MUST_FAIL, SEEDS, expected_check, is_reached, verify};
use std::path::PathBuf;
use zabsim_bugs::Bug;
use zabsim_simulator::parse_seeds;
use zabsim_types::Error;

#[derive(clap::Args)]
pub(super) struct Arguments {
    /// Select bugs by ID or alias [default: all]
    #[arg(value_name = "ID")]
    bugs: Vec<String>,
    /// Run this inclusive range of seeds. With the bug, up to five seeds or 25% (if that is more)
    /// may pass
    #[arg(long, value_name = "FIRST..LAST", default_value = "1..20")]
    seeds: String,
    /// Execute this number of runs in parallel [default: one per core]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..=256))]
    jobs: Option<u16>,
    /// Read the expected checks from this file [default: tests/results/bugs.json if it exists, else
    /// the built-in results]
    #[arg(long, value_name = "FILE")]
    results: Option<PathBuf>,
    /// Skip bugs without a script. Otherwise, up to 2,000 `swarm` runs verify that their injection
    /// points are reached
    #[arg(long)]
    scripted: bool,
    /// Print the number of failing seeds for each script
    #[arg(short, long)]
    verbose: bool,
}

pub(super) fn check(arguments: &Arguments, output: &mut Output<'_>) -> Result<u8, Error> {
    let bugs = resolve_names(&arguments.bugs)?;
    let results = read_results(arguments.results.as_deref())?;
    let seeds = parse_seeds(&arguments.seeds)?;
    let count = seeds.end() - seeds.start() + 1;
    let must_fail = must_fail(count);
    let jobs = arguments.jobs.map_or_else(cores, usize::from);
    let (mut verified, mut failed, mut unscripted_count) = (0, 0, 0);
    for orphan in scripts::orphans() {
        failed += 1;
        output.print(&format!(
            "{}/{orphan}.toml: FAILED: the script matches no bug\n",
            scripts::DIRECTORY
        ));
    }
    for bug in bugs {
        let problems = match scripts::load(bug) {
            Some(script) => {
                let (script, check) = (script?, expected_check(bug, &results)?);
                let verification = verify(bug, &script, &check, seeds.clone(), seeds.clone(), jobs);
                if arguments.verbose {
                    output.print(&format!("{bug}: {verification}: {check}\n"));
                }
                verification.problems(&check, must_fail)
            }
            None if arguments.scripted => continue,
            None => check_unscripted(bug, &mut unscripted_count)?,
        };
        match problems.is_empty() {
            true => verified += 1,
            false => failed += 1,
        }
        for problem in problems {
            output.print(&format!("{bug}: FAILED: {problem}\n"));
        }
    }
    output.print(&format!(
        "{verified} bugs verified ({unscripted_count} of them without a script), {failed} failed\n"
    ));
    Ok(u8::from(failed > 0))
}

/// For a bug without a script, verifies that some run reaches the code that the bug changes.
/// Returns the problems, and increments `unscripted_count` if there are none.
fn check_unscripted(bug: Bug, unscripted_count: &mut u64) -> Result<Vec<String>, Error> {
    if is_reached(bug)? {
        *unscripted_count += 1;
        return Ok(Vec::new());
    }
    Ok(vec![
        "the bug has no script, and no run reaches its injection point".to_string(),
    ])
}

/// Returns how many of `count` seeds must fail with the bug. Five seeds or a quarter of them may
/// pass, whichever is more, but at least one seed must fail. A script that meets the threshold for
/// seeds 1 to 20 therefore also meets it for any six or more of those seeds.
fn must_fail(count: u64) -> u64 {
    let allowed_passes = SEEDS.count() as u64 - MUST_FAIL;
    count.saturating_sub(allowed_passes.max(count / 4)).max(1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fewer_seeds_have_no_stricter_threshold() {
        assert_eq!([1, 6, 7, 20, 40].map(must_fail), [1, 1, 2, 15, 30]);
    }
}
