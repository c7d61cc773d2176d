//! `zabsim bugs hunt`: measures how many seeds it takes to detect each injected bug. The seeds are
//! split into nine ranges, and the result is the median over the ranges.

use super::super::{Output, cores, require_directory};
use super::resolve_names;
use crate::bug_catalog::home_scenarios;
use crate::bug_catalog::results::{FILE, Measurement, Results};
use crate::bug_catalog::scripts::with_bugs;
use std::path::{Path, PathBuf};
use std::time::Duration;
use zab::InjectedBugs;
use zabsim_bugs::Bug;
use zabsim_campaign::{CampaignScenario, Catch, Hunt, MAJORITY, RANGES, Stop};
use zabsim_runner::run::display_seed;
use zabsim_runner::version::COMMIT;
use zabsim_simulator::spec::limits::address_space_mib;
use zabsim_types::Error;

#[derive(clap::Args)]
pub(super) struct Arguments {
    /// Select bugs by ID or alias [default: all]
    #[arg(value_name = "ID")]
    bugs: Vec<String>,
    /// Try at most this number of seeds per bug, split into nine equal ranges
    #[arg(
        long,
        value_name = "N",
        default_value_t = 20_000,
        value_parser = clap::value_parser!(u64).range(RANGES..=1 << 40)
    )]
    seeds: u64,
    /// Start at this seed, to confirm a result on other seeds (requires --out)
    #[arg(
        long,
        value_name = "SEED",
        requires = "out",
        value_parser = clap::value_parser!(u64).range(1..=1 << 60)
    )]
    from: Option<u64>,
    /// Execute this number of runs in parallel, which does not affect the results [default: one per
    /// core]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..=256))]
    jobs: Option<u16>,
    /// Update the results in this file, keeping the entries of other bugs
    #[arg(long, value_name = "FILE", default_value = FILE)]
    out: PathBuf,
    /// Select only bugs whose recorded median is at most this number of seeds
    #[arg(long, value_name = "MEDIAN")]
    max_median: Option<u64>,
    /// Skip bugs that were already measured at this commit with the same number of seeds
    #[arg(long)]
    resume: bool,
    /// Stop at the first seed that detects each bug, and do not update the results
    #[arg(long, conflicts_with_all = ["resume", "overwrite"])]
    first: bool,
    /// Overwrite the recorded result of a bug that is no longer detected
    #[arg(long)]
    overwrite: bool,
    /// Kill a run after this wall-clock time, excluding time spent waiting for a CPU. A killed run
    /// does not count as a detection
    #[arg(
        long,
        value_name = "SECONDS",
        default_value_t = 60,
        value_parser = clap::value_parser!(u64).range(1..=3_600)
    )]
    watchdog: u64,
}

pub(super) fn hunt(arguments: &Arguments, output: &mut Output<'_>) -> Result<u8, Error> {
    let bugs = resolve_names(&arguments.bugs)?;
    let mut results = Results::read(&arguments.out)?;
    let out_dir = arguments.out.parent();
    if let Some(out_dir) = out_dir.filter(|out_dir| *out_dir != Path::new("")) {
        require_directory(out_dir, "a file with --out")?;
    }
    let seeds = arguments.seeds / RANGES;
    let is_wanted = |bug: &Bug| {
        let known = results.of(*bug);
        let quick = |max_seeds| known.seeds_median.is_some_and(|median| median <= max_seeds);
        let is_done = known.commit == COMMIT && known.seeds == seeds * RANGES;
        arguments.max_median.is_none_or(quick) && !(arguments.resume && is_done)
    };
    let bugs: Vec<Bug> = bugs.into_iter().filter(is_wanted).collect();
    let stop = output.stop_for_workers()?;
    if arguments.first {
        return hunt_first_detection(arguments, &bugs, seeds, &stop, output);
    }
    let (mut done, mut caught, mut undetected) = (0, 0, Vec::new());
    for bug in &bugs {
        let before = results.of(*bug);
        let Some(catches) = hunt_one(arguments, *bug, seeds, &stop, output)? else {
            break;
        };
        let measurement = before.measured(seeds, catches);
        output.print(&result_line(&measurement));
        let was_within_budget = before.seeds_median.is_some_and(|median| median <= seeds);
        if was_within_budget && !measurement.caught {
            undetected.push(bug.entry().id);
        }
        done += 1;
        caught += u64::from(measurement.caught);
        if before.caught && !measurement.caught && !arguments.overwrite {
            output.print(&format!(
                "  keeping the earlier result of {} seeds; pass --overwrite to replace it\n",
                before.seeds_median.unwrap_or_default()
            ));
            continue;
        }
        results.put(*bug, measurement);
        results.write(&arguments.out)?;
    }
    let out = arguments.out.display();
    output.print(&format!("{caught} of {done} detected; written to {out}\n"));
    if done < bugs.len() {
        let left = bugs.len() - done;
        output.print(&format!(
            "Interrupted with {left} bugs left; continue with --resume\n"
        ));
    }
    Ok(report_undetected(&undetected, output))
}

/// Implements `--first`: checks that each bug is still detected, at about a ninth of the cost of
/// measuring its median.
fn hunt_first_detection(
    arguments: &Arguments,
    bugs: &[Bug],
    seeds: u64,
    stop: &Stop,
    output: &mut Output<'_>,
) -> Result<u8, Error> {
    let (mut done, mut undetected) = (0, Vec::new());
    for bug in bugs {
        let Some(catches) = hunt_one(arguments, *bug, seeds, stop, output)? else {
            break;
        };
        done += 1;
        let (id, alias) = (bug.entry().id, bug.entry().alias);
        if let Some(Catch { seed, check, .. }) = catches.first() {
            let seed = display_seed(*seed);
            output.print(&format!("{id} ({alias}): seed {seed}, {check}\n"));
        } else {
            let tried = seeds * RANGES;
            output.print(&format!("{id} ({alias}): missed in {tried} seeds\n"));
            undetected.push(id);
        }
    }
    let caught = done - undetected.len();
    output.print(&format!("{caught} of {done} detected\n"));
    if done < bugs.len() {
        let left = bugs.len() - done;
        output.print(&format!("Interrupted with {left} bugs left\n"));
    }
    Ok(report_undetected(&undetected, output))
}

/// Prints the bugs that are no longer detected and returns the exit code.
fn report_undetected(undetected: &[&str], output: &mut Output<'_>) -> u8 {
    if undetected.is_empty() {
        return 0;
    }
    output.print(&format!("NO LONGER DETECTED: {}\n", undetected.join(", ")));
    1
}

/// Hunts `bug` with at most `seeds` seeds per range. Returns the runs that detect it, or `None` if
/// the hunt was interrupted.
fn hunt_one(
    arguments: &Arguments,
    bug: Bug,
    seeds: u64,
    stop: &Stop,
    output: &mut Output<'_>,
) -> Result<Option<Vec<Catch>>, Error> {
    let home = home_scenarios::load(bug).map_err(|error| error.to_string())?;
    let hunt = Hunt {
        subject: CampaignScenario::new(
            home_scenarios::name(bug).to_string(),
            with_bugs(&home, InjectedBugs::from_bugs(&[bug])).to_toml(),
        ),
        from: arguments.from.unwrap_or(1),
        seeds,
        enough: if arguments.first { 1 } else { MAJORITY },
        jobs: arguments.jobs.map_or_else(cores, usize::from),
        memory_mib: address_space_mib(),
        watchdog: Duration::from_secs(arguments.watchdog),
    };
    hunt.run(stop, &mut |tried, ranges| {
        output.progress(&format!(
            "{bug}: tried {tried} of {seeds} seeds per range; detected in {ranges} ranges"
        ));
    })
}

/// Formats the line that reports one bug's measurement.
fn result_line(measurement: &Measurement) -> String {
    let Measurement { id, alias, .. } = measurement;
    let check = measurement
        .detected_by()
        .unwrap_or_else(|| "no check".to_string());
    match (measurement.seeds_median, measurement.catches.len()) {
        (Some(median), _) => format!("{id} ({alias}): {median} seeds, {check}\n"),
        (None, 0) => format!("{id} ({alias}): missed in {} seeds\n", measurement.seeds),
        (None, n) => format!(
            "{id} ({alias}): no median in {} seeds; detected in {n} of {RANGES} ranges by \
             {check}\n",
            measurement.seeds
        ),
    }
}
