//! `zabsim run`: runs one scenario with one seed or a range of seeds.

mod parallel;
mod untested;

pub(super) use untested::report_line;

use super::scenario_setup::{inject_bugs, remarks, select_servers};
use super::{Output, options};
use std::collections::BTreeMap;
use std::ffi::OsString;
use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};
use untested::RunSet;
use zabsim_format::internal::corpus::Corpus;
use zabsim_format::internal::format::Scenario;
use zabsim_format::internal::library;
use zabsim_reports::internal::{Detail, overwrite_error, reason, render};
use zabsim_runner::internal::run::checklist::Checklist;
use zabsim_runner::internal::run::{Finished, RunSettings, run_as, shell_word};
use zabsim_runner::internal::{divergence, host_files, saved_recording};
use zabsim_simulator::internal::account::{Conclusion, Warning};
use zabsim_simulator::internal::{RunContext, on_one_cpu, parse_seeds, seed_text, unchecked_lock};
use zabsim_support::clock;
use zabsim_types::internal::run::Verdict;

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
    /// Overwrite the files in --out even if they do not belong to this run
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
    /// Append what the run exercised to this file, instead of reporting it (for pytest and JUnit).
    /// With --seeds, print JSON and stop at the first unexpected result
    #[arg(long, hide = true, value_name = "FILE")]
    account: Option<PathBuf>,
    /// Run nothing, and report on the runs in this file from --account
    #[arg(long, hide = true, value_name = "FILE")]
    conclude: Option<PathBuf>,
    /// Treat the runs of --conclude as all the seeds that the test declares
    #[arg(long, hide = true, requires = "conclude")]
    all_seeds: bool,
}

pub(super) fn run(arguments: &Arguments, output: &mut Output<'_>) -> Result<u8, String> {
    let name = arguments.name.to_string_lossy();
    let found = library::find_named(&arguments.name);
    let mut scenario = found.map_err(|error| error.to_string())?;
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
    if let Some(file) = &arguments.conclude {
        return untested::conclude_file(&scenario, file, arguments.all_seeds, output);
    }
    let corpus = arguments.corpus.as_deref().map(Corpus::read).transpose()?;
    if corpus.is_some() && !scenario.generate_all {
        return Err(format!(
            "--corpus requires a fully generated scenario, and {} is not one\n\
             hint: run `swarm`, or omit --corpus",
            name
        ));
    }
    let run = |seed, context| {
        let options = RunSettings {
            context,
            keep_trace: arguments.trace,
            record: arguments.verbose
                || (arguments.out.is_some() && saved_recording::is_needed(&scenario)),
            corpus: corpus.as_ref(),
            ..RunSettings::default()
        };
        run_as(&scenario, &name, seed, options)
    };
    match &arguments.seeds {
        Some(range) => {
            let (seeds, threads) = (
                parse_seeds(range)?,
                arguments.jobs.map_or(1, NonZeroUsize::get),
            );
            // One CPU is cheaper, but a cold run ends sooner if its hosts start in parallel.
            let prefers_one_cpu = threads > 1 || !scenario.plan.branching.is_empty();
            let run = |seed, context| match prefers_one_cpu && scenario.has_processes() {
                true => on_one_cpu(|| run(seed, context)),
                false => run(seed, context),
            };
            let (code, refusal) =
                parallel::in_order(seeds, threads, &run, |runs| match &arguments.account {
                    Some(file) => account_several(&scenario, runs, file, output),
                    None => report_several(arguments, &scenario, runs, output),
                })?;
            if let Some(reason) = refusal {
                output.warning(&Warning::of_refused_checkpoint(&reason).message);
            }
            code
        }
        None => run_one(arguments, &scenario, &run, output),
    }
}

/// Runs one seed, prints and optionally saves the result, and returns the exit code.
fn run_one(
    arguments: &Arguments,
    scenario: &Scenario,
    run: &dyn Fn(u64, RunContext) -> Finished,
    output: &mut Output<'_>,
) -> Result<u8, String> {
    let seed = options::seed(arguments.seed.as_deref(), scenario)?;
    if let Some(dir) = &arguments.out
        && !arguments.force
        && let Some(reason) = overwrite_error(dir, &scenario.plan.name, &seed_text(seed))
    {
        return Err(format!(
            "{reason}\nhint: choose another directory with --out, or pass --force"
        ));
    }
    // The verbose timeline needs only the servers' roles and states from the recording, and none of
    // their individual steps. Keep one step, which is the minimum.
    let capture = super::saved_run::excerpt::trace_file().steps(1, zabsim_types::Time::ZERO);
    let mut finished = match arguments.out {
        Some(_) if saved_recording::is_needed(scenario) => divergence::record(
            saved_recording::bounded(capture).host_directories(),
            |context| run(seed, context),
        ),
        Some(_) => divergence::record(capture.host_directories(), |context| run(seed, context)),
        None => run(seed, RunContext::default().capturing(capture)),
    };
    if let Some(note) = super::saved_run::excerpt::trace_note(&finished.captured) {
        output.note(&note);
    }
    let (mut kept_files, mut stacks): (Option<host_files::Summary>, _) = (None, None);
    if let Some(dir) = &arguments.out {
        // A saved run is checked again when it is opened, and would then get a verdict.
        if let Some(problem) = zabsim_simulator::internal::machine::problem_of(&finished.report) {
            return Err(format!(
                "a problem of this machine stopped the run: {problem}"
            ));
        }
        saved_recording::add(&mut finished);
        let saved = finished.save(dir);
        saved.map_err(|error| error.to_string())?;
        let hosts = finished.captured.host_directories.take();
        match host_files::save(dir, &finished.report, hosts.clone()) {
            Ok(kept) => {
                kept_files = kept;
                let saved = host_files::save_stacks(dir, &finished.report, hosts);
                stacks = saved
                    .inspect_err(|reason| output.warning(reason))
                    .unwrap_or(None);
            }
            Err(reason) => output.warning(&reason),
        }
        if let Some(warning) = kept_files.as_ref().and_then(|kept| kept.warning.as_ref()) {
            output.warning(warning);
        }
    }
    let checklist = Checklist::of(scenario);
    let Conclusion { warnings, errors } = match &arguments.account {
        Some(file) => {
            untested::append(&checklist, &finished, file).map(|()| Conclusion::default())?
        }
        None => checklist.conclude_run(&finished),
    };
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
        if let Some(kept) = kept_files {
            output.print(&format!("Host files {kept}\n"));
        }
        if let Some(file) = stacks {
            output.print(&format!(
                "Stacks     {} (at the end of the run)\n",
                file.display()
            ));
        }
        output.print(&match &arguments.out {
            Some(dir) => saved_in(dir),
            None if finished.report.violation.is_some() || !finished.report.as_expected => {
                "Next       rerun with --out saved, then: zabsim explain saved\n".to_string()
            }
            None => String::new(),
        });
    }
    errors.iter().for_each(|error| output.error(error));
    Ok(exit_code(&finished).max(u8::from(!errors.is_empty())))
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

/// Returns 0 if the run met the scenario's expectations, even an expected failure. Otherwise
/// returns the verdict's exit code, and at least 1.
pub(super) fn exit_code(finished: &Finished) -> u8 {
    match finished.report.as_expected {
        true => 0,
        false => finished.report.verdict.exit_code().max(1),
    }
}

/// Serializes the run's report for `--json`.
pub(super) fn json(finished: &Finished) -> Result<String, String> {
    serde_json::to_string(&finished.report)
        .map_err(|error| format!("cannot serialize the report: {error}"))
}

/// Prints each run and appends it to the account in `file`. Stops with the exit code of the first
/// unexpected result, which is not appended.
fn account_several(
    scenario: &Scenario,
    runs: &mut dyn Iterator<Item = Finished>,
    file: &Path,
    output: &mut Output<'_>,
) -> Result<u8, String> {
    let checklist = Checklist::of(scenario);
    for finished in runs {
        if finished.report.as_expected {
            untested::append(&checklist, &finished, file)?;
        }
        if !output.print_json(&json(&finished)?) || !finished.report.as_expected {
            return Ok(exit_code(&finished));
        }
    }
    Ok(0)
}

/// Prints the unexpected results of a range of seeds, and a summary. Returns the exit code of
/// the first unexpected result. If every result is as expected, returns 1 if the runs left too much
/// untested, and otherwise 0.
fn report_several(
    arguments: &Arguments,
    scenario: &Scenario,
    finished_runs: &mut dyn Iterator<Item = Finished>,
    output: &mut Output<'_>,
) -> Result<u8, String> {
    let mut first_failure_code = 0;
    let mut verdicts: BTreeMap<&str, u64> = BTreeMap::new();
    let mut set = RunSet::new(scenario);
    let (started, mut events, mut runs, mut unexpected) = (clock::now(), 0, 0, 0);
    // The command that reproduces the first unexpected result.
    let mut reproduce_command: Option<String> = None;
    for finished in finished_runs {
        let report = &finished.report;
        runs += 1;
        events += report.events;
        *verdicts.entry(report.verdict.word()).or_default() += 1;
        unexpected += u64::from(!report.as_expected);
        set.add(&finished, output);
        let mut is_stdout_open = true;
        if arguments.json {
            is_stdout_open = output.print_json(&json(&finished)?);
        } else if !report.as_expected {
            reproduce_command
                .get_or_insert_with(|| zabsim_reports::internal::typed(&report.reproduce));
            let cause = reason(report);
            is_stdout_open = output.print(&format!(
                "seed {}  {}  {cause}\n",
                zabsim_reports::internal::seed(&report.seed),
                report.verdict.word()
            ));
        }
        if first_failure_code == 0 {
            first_failure_code = exit_code(&finished);
        }
        if !is_stdout_open {
            return Ok(first_failure_code);
        }
    }
    if !arguments.json {
        let seconds = started.elapsed().as_secs_f64().max(1e-6);
        let counts: Vec<_> = verdicts
            .iter()
            .map(|(word, count)| format!("{count} {word}"))
            .chain((unexpected > 0).then(|| format!("{unexpected} unexpected")))
            .collect();
        output.print(&format!(
            "{}: {runs} run{}: {}; {:.0} events/s, {:.1} runs/s\n",
            arguments.name.to_string_lossy(),
            if runs == 1 { "" } else { "s" },
            counts.join(", "),
            events as f64 / seconds,
            runs as f64 / seconds
        ));
        if let Some(again) = reproduce_command {
            output.print(&format!(
                "Next  {again} --out saved\n      zabsim explain saved\n"
            ));
        }
        set.print_summary(output);
    }
    let code = set.conclude(false, !arguments.json, output);
    Ok(match first_failure_code {
        0 => code,
        failure => failure,
    })
}
