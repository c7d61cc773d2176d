//! `zabsim explain --cause`: branches from earlier moments of a saved run, and reports when its
//! failure became likely. A *branch* is a run that equals the saved one up to some moment, and then
//! continues with a new seed. The command also saves one branch's scenario next to the run.

mod plot;
#[cfg(test)]
mod tests;
mod text;

use crate::command::saved_run::{Rerun, SavedRun};
use crate::command::{Output, cores};
use std::path::Path;
use zabsim_campaign::ShrinkRuns;
use zabsim_driver::outputs::{self, Kind};
use zabsim_runner::cause::{Analysis, BUDGET_MAX, BUDGET_MIN, Request, analyze, default_budget};
use zabsim_runner::run::{Finished, RunSettings, run_scenario, shell_word};
use zabsim_runner::shrink::{Runner, Threads};
use zabsim_simulator::spec::limits::address_space_mib;
use zabsim_simulator::spec::prepare_new_runs;
use zabsim_types::{Error, error};

/// The name of the saved branch in the run's directory.
const BRANCH_FILE: &str = "branch.toml";

/// The minimum number of runs between two progress messages.
const RUNS_PER_LINE: u64 = 30;

// The flags of `explain` that control the search. A doc comment would become part of the help.
#[derive(clap::Args)]
pub(super) struct SearchOptions {
    /// Find when the failure became likely, by branching from earlier moments with new seeds.
    /// This executes the run's programs and real servers
    #[arg(long)]
    pub(super) cause: bool,
    /// Try at most this number of runs for --cause [default: 400, or 160 with programs or real
    /// servers]
    #[arg(
        long,
        value_name = "RUNS",
        requires = "cause",
        value_parser = clap::value_parser!(u64).range(BUDGET_MIN..=BUDGET_MAX)
    )]
    budget: Option<u64>,
    /// Execute this number of runs in parallel, which does not affect the result [default: one per
    /// core]
    #[arg(
        long,
        value_name = "N",
        requires = "cause",
        value_parser = clap::value_parser!(u16).range(1..=256)
    )]
    jobs: Option<u16>,
}

/// Analyzes `saved` and prints the result. `path` is the run as the user specified it.
pub(super) fn explain(
    saved: &SavedRun,
    path: &Path,
    options: &SearchOptions,
    output: &mut Output<'_>,
) -> Result<u8, Error> {
    let branch_file = saved.file.with_file_name(BRANCH_FILE);
    outputs::require_replaceable(&branch_file, Kind::Branch)?;
    let mut run = reproduce(saved)?;
    let scenario = saved.pinned_scenario();
    // The branches mask their secrets, which can change the fingerprint of an earlier release's run.
    if !saved.is_from_this_build() && !scenario.resolve()?.1.is_empty() {
        *run = run_scenario(&scenario, &saved.report.scenario, saved.seed, false);
    }
    let jobs = options.jobs.map_or_else(cores, usize::from);
    let stop = output.stop()?;
    let (workers, threads) = (
        ShrinkRuns::with_workers(jobs, address_space_mib(), &stop),
        Threads(jobs, Default::default()),
    );
    // A library caller has no `zabsim` binary to spawn as a worker, and a worker would not
    // receive the relocation.
    let uses_workers = output.is_binary && !scenario.plan.relocation.is_needed();
    let runner: &dyn Runner = if uses_workers { &workers } else { &threads };
    let budget = options.budget.unwrap_or_else(|| default_budget(&scenario));
    let request = Request {
        scenario: &scenario,
        seed: saved.seed,
        run: &run,
        budget,
        runner,
    };
    let mut next_report = 0;
    let analysis = analyze(&request, &mut |runs: u64| {
        if runs >= next_report {
            next_report = runs + RUNS_PER_LINE;
            output.progress(&format!("run {runs} of at most {budget}"));
        }
    });
    if let Some(reason) = workers.broken() {
        return Err(reason.to_string().into());
    }
    let mut analysis = analysis.map_err(|reason| error!("{}: {reason}", saved.file.display()))?;
    if analysis.curve.is_partial {
        output.warning("the search was interrupted, so this result is incomplete");
    }
    output.print(&text::render(&run.report, &analysis));
    output.print("\n");
    let branch = &mut analysis.example.scenario;
    prepare_new_runs(
        &scenario.plan.relocation,
        &mut branch.plan,
        &mut branch.programs,
    );
    save_example(&analysis, &branch_file, output);
    output.print(&format!(
        "Report     zabsim report {}    interactive timeline of every message\n",
        shell_word(path)
    ));
    Ok(0)
}

/// Executes the saved run again. Fails if the run came from a test, had external clients or does
/// not reproduce.
fn reproduce(saved: &SavedRun) -> Result<Box<Finished>, Error> {
    let file = saved.file.display();
    let obstacle = if saved.is_from_test() {
        Some("was saved by a test and has no scenario")
    } else if saved.has_external_clients() {
        Some("has external clients, which cannot be run again")
    } else {
        None
    };
    if let Some(obstacle) = obstacle {
        return Err(
            error!("{file}: cannot branch from this run, because it {obstacle}")
                .hint("omit --cause to see the events that led up to the failure"),
        );
    }
    match saved.rerun(RunSettings::default()) {
        Rerun::Reproduced { finished, .. } => Ok(finished),
        Rerun::Diverged { reason, .. } => {
            Err(error!("{file}: cannot reproduce the saved run: {reason}")
                .hint("use the build that saved it, or save the run again with this build"))
        }
    }
}

/// Writes the example branch to `file`, and prints the command that runs it. A write error is only
/// a warning, because the analysis is complete without the file.
fn save_example(analysis: &Analysis, file: &Path, output: &mut Output<'_>) {
    let example = &analysis.example;
    let outcome = match example.fails {
        true => "has the same failure",
        false => "does not have the failure",
    };
    let what = format!("branches at {} and {outcome}", analysis.time(example.at_ms));
    let text = format!(
        "# Written by `zabsim explain --cause`. Pass --seed to run other branches.\n\
         # With the seed below, the run {what}.\n{}",
        example.scenario.to_toml()
    );
    match outputs::write(file, Kind::Branch, text) {
        Ok(()) => {
            let file = shell_word(file);
            output.print(&format!("Branch     zabsim run {file}    {what}\n"));
        }
        Err(reason) => output.warning(&reason.to_string()),
    }
}
