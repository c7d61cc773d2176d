//! `zabsim run`: runs one scenario with one seed or a range of seeds.

mod range;
mod results;

pub(super) use results::{exit_code, json, report_line};

use super::scenario_setup::{inject_bugs, remarks, select_servers};
use super::scenario_test::ScenarioTest;
use super::{Output, options};
use std::ffi::OsString;
use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};
use zabsim_driver::{Outcome, Purpose, Reason, Selection};
use zabsim_format::corpus::Corpus;
use zabsim_format::format::Scenario;
use zabsim_reports::{Detail, overwrite_error, render};
use zabsim_runner::run::leak_confirmation::confirmed_leaks;
use zabsim_runner::run::shell_word;
use zabsim_runner::run_directory;
use zabsim_runner::saving::{Kept, save};
use zabsim_simulator::account::Conclusion;
use zabsim_simulator::{declares_claims, parse_seeds, seed_text, unchecked_lock};
use zabsim_types::run::Verdict;
use zabsim_types::{Error, error};

#[derive(clap::Args)]
pub(super) struct Arguments {
    /// Run this library scenario (`zabsim list scenarios`) or TOML file (`zabsim list format`)
    name: OsString,
    /// Use this seed: decimal, 0x… or a 40-digit git commit hash [default: the scenario's seed,
    /// else 1]
    #[arg(long, value_name = "N", conflicts_with = "seeds")]
    seed: Option<String>,
    /// Inject a bug (`zabsim list bugs`) by ID or alias (repeatable)
    #[arg(long = "bug", value_name = "ID")]
    bugs: Vec<String>,
    /// Run real ZooKeeper servers in the simulator, given as an unpacked release directory, a
    /// version or a class path
    #[arg(long, value_name = "PATH")]
    zookeeper: Option<String>,
    /// Add a warm-up, to reproduce a campaign's run or to share a checkpoint between --seeds.
    /// Faults then occur only after startup
    #[arg(long)]
    warm_up: bool,
    /// Run this inclusive range of seeds, as in 1..50. Print one line per unexpected result, then a
    /// summary
    #[arg(long, value_name = "FIRST..LAST")]
    seeds: Option<String>,
    /// Execute this number of --seeds in parallel, which does not affect the results [default: 1]
    #[arg(long, value_name = "N", requires = "seeds")]
    jobs: Option<NonZeroUsize>,
    /// Generate runs from the corpus in this directory too. To reproduce a campaign's run, use the
    /// copy of the corpus that the campaign saved
    #[arg(long, value_name = "DIR")]
    corpus: Option<PathBuf>,
    /// Print the report as a single JSON object, or one per line with --seeds
    #[arg(long)]
    json: bool,
    /// Save run.json, history.jsonl and the generated scenario.toml to this directory, creating it
    /// if needed. A failed run also keeps its hosts' files in hosts/. Only a run of the same
    /// scenario and seed is overwritten without --force
    #[arg(long, value_name = "DIR", conflicts_with = "seeds")]
    out: Option<PathBuf>,
    /// Replace a different run in --out, unless it is a failed recording of external clients
    #[arg(long, requires = "out")]
    force: bool,
    /// Also save every simulator event to trace.txt in --out, so that `replay` can show the first
    /// difference
    #[arg(long, requires = "out")]
    trace: bool,
    /// Print every check and the full timeline, with each server's role, epoch and last
    /// transactions
    #[arg(short, long)]
    verbose: bool,
}

pub(super) fn run(arguments: &Arguments, output: &mut Output<'_>) -> Result<u8, Error> {
    let name = arguments.name.to_string_lossy();
    let mut scenario = super::survey::load(&arguments.name, output)?;
    inject_bugs(&mut scenario, &arguments.bugs)?;
    select_servers(&mut scenario, arguments.zookeeper.as_deref())?;
    if arguments.warm_up {
        scenario.add_warm_up(None);
    }
    for warning in &scenario.warnings.0 {
        output.warning(warning);
    }
    for remark in remarks(&scenario) {
        output.note(&remark);
    }
    let corpus = arguments.corpus.as_deref().map(Corpus::read).transpose()?;
    if corpus.is_some() && !scenario.generate_all {
        return Err(error!(
            "--corpus requires a fully generated scenario, and {} is not one",
            name
        )
        .hint("run `swarm`, or omit --corpus"));
    }
    let threads = arguments.jobs.map_or(1, NonZeroUsize::get);
    let test = ScenarioTest {
        corpus,
        keeps_trace: arguments.trace,
        always_records: arguments.verbose,
        ..ScenarioTest::new(scenario, name.into(), threads)
    };
    let Some(range) = &arguments.seeds else {
        return run_one(arguments, &test, output);
    };
    let selection = Selection::chosen(parse_seeds(range)?);
    range::run(&test, &selection, arguments.json, output)
}

/// Runs one seed, prints and optionally saves the result, and returns the exit code.
fn run_one(
    arguments: &Arguments,
    test: &ScenarioTest,
    output: &mut Output<'_>,
) -> Result<u8, Error> {
    let scenario = &test.scenario;
    let seed = options::seed(arguments.seed.as_deref(), scenario)?;
    if let Some(dir) = &arguments.out {
        require_out_dir(dir, scenario, seed, arguments.force)?;
    }
    let purpose = arguments
        .out
        .as_ref()
        .map_or(Purpose::Search, |_| Purpose::Report);
    let mut finished = test.run_cold(seed, purpose);
    if let Some(note) = super::saved_run::excerpt::trace_note(&finished.captured) {
        output.note(&note);
    }
    let kept = match &arguments.out {
        Some(dir) => save(&mut finished, dir)?,
        None => Kept::default(),
    };
    kept.warnings.iter().for_each(|it| output.warning(it));
    let result = test.checklist.result(seed, &finished, false);
    let Conclusion {
        mut warnings,
        errors,
    } = result.with_remarks(test.checklist.conclude_account(&finished, &result.account));
    let leaks = confirmed_leaks(&test.extra_runs, scenario, &finished);
    warnings.extend(leaks.into_iter().map(|it| it.message));
    if arguments.json {
        output.print_json(&json(&finished)?);
        warnings.iter().for_each(|warning| output.warning(warning));
    } else {
        let detail = finished
            .recording
            .as_ref()
            .filter(|_| arguments.verbose)
            .map_or(Detail::Short, Detail::Full);
        output.print(&render(&finished.report, detail));
        // Suggest `claims` if clients compete for a node without any check of mutual exclusion.
        // Workloads report their own claims, so they need no such hint.
        if let Some(node) = unchecked_lock(&finished.report, &finished.history)
            && scenario.workloads.is_empty()
            && !declares_claims(&scenario.programs)
            && finished.report.verdict == Verdict::Pass
        {
            output.print(&format!(
                "Unchecked  mutual exclusion on {node}, which clients compete for; add `claims` \
                 (see docs/concepts/claims.md)\n"
            ));
        }
        for warning in warnings {
            output.print(&report_line(&warning));
        }
        if let Some(kept) = kept.host_files {
            output.print(&format!("Host files {kept}\n"));
        }
        if let Some(file) = kept.stacks {
            output.print(&format!(
                "Stacks     {} (at the end of the run)\n",
                file.display()
            ));
        }
        output.print(&match &arguments.out {
            Some(dir) => saved_in(dir),
            None if finished.report.violation.is_some() || !finished.report.as_expected() => {
                "Next       rerun with --out saved, then: zabsim explain saved\n".to_string()
            }
            None => String::new(),
        });
    }
    errors.iter().for_each(|error| output.error(&**error));
    Ok(match result.outcome {
        Outcome::Skipped(skip) => results::report_skipped(&skip, output),
        Outcome::Failed(failure) if failure.reason != Reason::Violation => {
            output.error(error!("{}", failure.summary).hint("pass --verbose to see its output"));
            1
        }
        _ if errors.is_empty() => exit_code(&finished),
        _ => Verdict::Undecided.exit_code(),
    })
}

/// Fails if saving this run to `dir` would replace a file that zabsim must keep, or a different run
/// without `force`.
pub(super) fn require_out_dir(
    dir: &Path,
    scenario: &Scenario,
    seed: u64,
    force: bool,
) -> Result<(), Error> {
    run_directory::require_replaceable(dir, scenario.has_processes())?;
    match overwrite_error(dir, &scenario.plan.name, &seed_text(seed)) {
        Some(reason) if !force => {
            Err(error!("{reason}").hint("choose another directory with --out, or pass --force"))
        }
        _ => Ok(()),
    }
}

/// Renders where a run was saved and which commands to try next.
pub(super) fn saved_in(dir: &Path) -> String {
    let word = shell_word(dir);
    format!(
        "Saved      {}\n\
         Next       zabsim explain {word}    summary of what happened\n\
         \x20          zabsim report {word}     interactive timeline of every message\n",
        dir.display()
    )
}
