//! `zabsim explore`: checks every execution of three ZAB servers within bounds, or replays a
//! counterexample.

use super::Output;
use std::path::{Path, PathBuf};
use zabsim_driver::outputs::{self, Kind};
use zabsim_explore::{Bounds, Counterexample, Options, Verdict};
use zabsim_format::format::bug_named;
use zabsim_runner::run::shell_word;
use zabsim_store::read_bounded;
use zabsim_types::Error;

/// The maximum size of a counterexample file. Real files have a few kilobytes.
const FILE_BYTES_MAX: u64 = 16 << 20;

#[derive(clap::Args)]
#[command(after_help = "\
Runs zabsim's own ZAB implementation, not real servers. The default bounds take a few minutes, and
each larger bound multiplies the time. See docs/concepts/exploration.md for what the model omits.

Exit codes:
  0  complete: no execution within the bounds violates a check
  1  a check was violated
  2  invalid usage or input
  4  diverged: --replay did not reproduce the violation
  5  crashed: the ZAB implementation panicked
  6  undecided: the search reached --max-states")]
pub(super) struct Arguments {
    /// Propose up to N transactions
    #[arg(long, value_name = "N", default_value_t = 2)]
    transactions: u8,
    /// Crash and restart a server up to N times
    #[arg(long, value_name = "N", default_value_t = 1)]
    crashes: u8,
    /// Break up to N links between a leader and a follower
    #[arg(long, value_name = "N", default_value_t = 0)]
    link_failures: u8,
    /// Let each server finish up to N elections (default: one, plus one per fault)
    #[arg(long, value_name = "N")]
    elections: Option<u8>,
    /// Take a snapshot after every transaction, and send SNAP to lagging followers
    #[arg(long)]
    snapshots: bool,
    /// Let the application lag behind the delivered transactions
    #[arg(long)]
    slow_apply: bool,
    /// Inject a bug (`zabsim list bugs`) by ID or alias (repeatable)
    #[arg(long = "bug", value_name = "ID")]
    bugs: Vec<String>,
    /// Stop without a verdict after N states, each of which takes up to 60 bytes
    #[arg(long, value_name = "N", default_value_t = Options::STATES_MAX)]
    max_states: u64,
    /// Turn off partial-order reduction
    #[arg(long)]
    no_reduction: bool,
    /// Save the counterexample, if there is one, to this JSON file
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
    /// Replay a saved counterexample instead of searching
    #[arg(long, value_name = "FILE", exclusive = true)]
    replay: Option<PathBuf>,
}

pub(super) fn explore(arguments: &Arguments, output: &mut Output<'_>) -> Result<u8, Error> {
    if let Some(file) = &arguments.replay {
        let replay = read_counterexample(file)?.replay();
        output.print(&replay.to_string());
        return Ok(replay.exit_code());
    }
    let options = options(arguments)?;
    if let Some(file) = &arguments.out {
        outputs::require_replaceable(file, Kind::Counterexample)?;
    }
    let mut progress = |states: u64| output.progress(&format!("{states} states"));
    let report = zabsim_explore::explore(&options, &mut progress)?;
    output.print(&report.to_string());
    if let Verdict::Violated(counterexample) = &report.verdict {
        match &arguments.out {
            Some(file) => {
                outputs::write(file, Kind::Counterexample, counterexample.to_json())?;
                let word = shell_word(file);
                output.note(&format!("replay it with `zabsim explore --replay {word}`"));
            }
            None => output.note("add --out FILE to save this counterexample for --replay"),
        }
    }
    Ok(report.exit_code())
}

fn options(arguments: &Arguments) -> Result<Options, Error> {
    let mut bounds = Bounds::new(
        arguments.transactions,
        arguments.crashes,
        arguments.link_failures,
    );
    bounds.elections = arguments.elections.unwrap_or(bounds.elections);
    bounds.snapshots = arguments.snapshots;
    bounds.slow_apply = arguments.slow_apply;
    let mut options = Options::new(bounds);
    options.states_max = arguments.max_states;
    options.reduction = !arguments.no_reduction;
    for name in &arguments.bugs {
        options.bugs = options.bugs.with(bug_named(name)?);
    }
    Ok(options)
}

fn read_counterexample(file: &Path) -> Result<Counterexample, Error> {
    let name = file.display();
    let text = read_bounded(file, FILE_BYTES_MAX, "counterexample")
        .map_err(|reason| reason.within(&name))?;
    Counterexample::from_json(&text).map_err(|error| error.within(&name))
}
