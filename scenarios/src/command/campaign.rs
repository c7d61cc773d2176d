//! `zabsim campaign`: runs many seeds in worker processes.

use super::Output;
use super::options::positive_duration;
use super::scenario_setup::WorkerSetup;
use super::worker_options::WorkerArguments;
use std::ffi::{OsStr, OsString};
use std::io::Write;
use std::path::PathBuf;
use zabsim_campaign::{
    Baseline, CampaignEnd, CampaignOptions, CampaignScenario, Seeds, Shard, TestFailure, Warnings,
    run_campaign,
};
use zabsim_driver::parse_open_range;
use zabsim_format::library::GENERATOR;
use zabsim_runner::run::shell_word;
use zabsim_simulator::NOT_EXERCISED;
use zabsim_simulator::spec::{SEEDS_PER_COLD_RUN, SEEDS_PER_WARM_UP};
use zabsim_types::campaign::Failure;
use zabsim_types::cause::Cause;
use zabsim_types::run::Verdict;
use zabsim_types::summary::Summary;
use zabsim_types::{Error, error};

#[derive(clap::Args)]
pub(super) struct Arguments {
    /// Run these library scenarios (`zabsim list scenarios`) or TOML files, each with every seed
    /// [default: swarm]
    names: Vec<OsString>,
    /// Run exactly this inclusive range of seeds, as in 1..2000. Omit the end to search until the
    /// time limit, guided by earlier runs [default: 1..]
    #[arg(long, value_name = "FIRST..LAST")]
    seeds: Option<String>,
    /// Stop after this time, as in 90s, 30m or 8h, even if seeds remain [default: 60s if --seeds
    /// has no end, extended to 11 seeds for programs under the standard faults]
    #[arg(long = "for", value_name = "TIME")]
    duration: Option<String>,
    /// Write the results to this directory, creating it if needed [default: the next of
    /// campaigns/001, 002, …]
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
    /// Run only one shard of the seeds: 2/4 is the second of four. Combine shards with `zabsim
    /// merge`
    #[arg(long, value_name = "I/N")]
    shard: Option<Shard>,
    /// Resume the stopped or killed campaign in --out, or else the latest one. With a scenario and
    /// --shard, start the campaign if it does not exist, so that a CI job can be retried
    #[arg(long)]
    resume: bool,
    /// Continue after a failure (the default)
    #[arg(long, conflicts_with = "fail_fast")]
    keep_going: bool,
    /// Start no new runs after the first failure
    #[arg(long)]
    fail_fast: bool,
    /// Use this directory as a corpus for fully generated scenarios such as swarm. Half of their
    /// runs mutate a corpus entry, and runs that reach new coverage marks or pairs of marks are
    /// added at the end. The directory need not exist
    #[arg(long, value_name = "DIR")]
    corpus: Option<PathBuf>,
    /// Run real ZooKeeper servers in the simulator, given as an unpacked release directory, a
    /// version or a class path
    #[arg(long, value_name = "PATH")]
    zookeeper: Option<String>,
    /// Inject a bug (`zabsim list bugs`) into every scenario, by ID or alias (repeatable)
    #[arg(long = "bug", value_name = "ID")]
    bugs: Vec<String>,
    /// Start programs and real servers for every run. By default, most runs continue from a
    /// checkpoint after a shared warm-up, if the scenario allows that
    #[arg(long)]
    cold: bool,
    /// Execute this percentage of runs twice and compare their trace hashes to verify determinism.
    /// The second execution uses no checkpoint
    #[arg(long, value_name = "PERCENT")]
    recheck: Option<String>,
    #[command(flatten)]
    workers: WorkerArguments,
    /// Mark failures as new unless they occurred in this earlier campaign (repeatable)
    #[arg(long, value_name = "DIR")]
    after: Vec<PathBuf>,
    /// Exit with 0 if every failure also occurred in a campaign named by --after, unless a scenario
    /// or a part of one went untested
    #[arg(long, requires = "after")]
    allow_known: bool,
    /// Print the whole summary, as in summary.txt
    #[arg(short, long)]
    verbose: bool,
    /// Print the summary as a single JSON object
    #[arg(long)]
    json: bool,
    /// Inject a worker failure (for zabsim's own tests)
    #[arg(long, hide = true)]
    plant: Vec<TestFailure>,
}

pub(super) fn campaign(arguments: &Arguments, output: &mut Output<'_>) -> Result<u8, Error> {
    let options = parse_options(arguments, output)?;
    let baseline = Baseline::read(&arguments.after)?;
    let mut outcome = run_campaign(&options, !arguments.cold, &mut output.log())?;
    let notes = match baseline {
        Some(baseline) => baseline.mark(&mut outcome.results, Some(&outcome.dir))?,
        None => String::new(),
    };
    print_summary(
        &outcome,
        (arguments.json, arguments.verbose),
        &notes,
        output,
    )?;
    // The warnings come last, so that a long summary does not push them out of view.
    for remark in &outcome.remarks {
        output.warning(remark);
    }
    let warnings = arguments.allow_known.then_some(&outcome.results.warnings);
    let code = exit_code(&outcome.results.summary, warnings, output);
    match outcome.broken {
        Some(reason) => Err(reason.into()),
        // An interrupted campaign has not passed, because its remaining runs might have failed.
        None if code == 0 && outcome.results.summary.cut_short.is_some() => {
            Ok(Verdict::Undecided.exit_code())
        }
        None => Ok(code),
    }
}

/// Prints the campaign's summary, as JSON if `json` is set. `notes` lists the new failures that
/// resemble a failure of an earlier campaign, and goes to stderr if the summary is JSON.
pub(super) fn print_summary(
    outcome: &CampaignEnd,
    (json, is_verbose): (bool, bool),
    notes: &str,
    output: &mut Output<'_>,
) -> Result<(), Error> {
    if json {
        let json =
            serde_json::to_string(&outcome.results.summary).map_err(|error| error.to_string())?;
        output.print_json(&json);
        let _ = write!(output.log(), "{notes}");
        return Ok(());
    }
    let dir = outcome.dir.display();
    output.print(&format!(
        "{}{notes}\nWritten to {dir}\n",
        outcome.results.render_for(Some(&outcome.dir), is_verbose)
    ));
    if outcome.results.summary.cut_short.is_some() {
        output.print(&format!(
            "Resume with `zabsim campaign --resume --out {}`\n",
            shell_word(&outcome.dir)
        ));
    }
    Ok(())
}

/// Returns the exit code of a campaign. With `--allow-known`, the caller passes the campaign's
/// warnings. Only new failures then count, unless something went untested.
pub(super) fn exit_code(
    summary: &Summary,
    allow_known: Option<&Warnings>,
    output: &mut Output<'_>,
) -> u8 {
    let code_of = |is_counted: &dyn Fn(&&Failure) -> bool| {
        let failures = summary.failures.iter().filter(is_counted);
        exit_code_of_failures(&Vec::from_iter(failures.map(|it| &*it.verdict)))
    };
    let (Some(warnings), Some(new)) = (allow_known, &summary.new_failures) else {
        return code_of(&|_| true);
    };
    // Only the failure of all runs names a scenario. Single runs may miss something by chance.
    let is_of_all_runs = |it: Cause| it.fields.contains_key("scenario");
    let unexercised = summary.failures.iter().filter(|it| {
        it.check == NOT_EXERCISED && Cause::parse(&it.shape).is_some_and(is_of_all_runs)
    });
    let untested = Vec::from_iter(
        warnings
            .untested_scenarios
            .iter()
            .chain(unexercised.map(|it| &it.message)),
    );
    for problem in &untested {
        output.error(
            error!("{problem}")
                .hint("--allow-known applies only to tests that ran, so fix this first"),
        );
    }
    let mut codes = vec![code_of(&|it| new.contains(&it.fingerprint))];
    if !untested.is_empty() {
        codes.extend([code_of(&|_| true), Verdict::Undecided.exit_code()]);
    }
    codes.into_iter().find(|it| *it != 0).unwrap_or(0)
}

/// Returns the exit code for the most severe of these verdicts of failed runs, or 0 if there are
/// none. From most to least severe, the failures are a violated check, a crash, a divergence and a
/// stuck run. Any other failure gives 6 (undecided).
pub(super) fn exit_code_of_failures(verdicts: &[&str]) -> u8 {
    use Verdict::{Crashed, Diverged, Fail, Pass, Stuck, Undecided};
    let mut by_severity = [Fail, Pass, Crashed, Diverged, Stuck].into_iter();
    match by_severity.find(|verdict| verdicts.contains(&verdict.word())) {
        // A run that passed every check is a failure if it missed an expectation.
        Some(verdict) => verdict.exit_code().max(1),
        None if verdicts.is_empty() => 0,
        None => Undecided.exit_code(),
    }
}

/// Validates the arguments, loads the scenarios and prints notes about them.
fn parse_options(arguments: &Arguments, output: &mut Output<'_>) -> Result<CampaignOptions, Error> {
    let seeds = arguments
        .seeds
        .as_deref()
        .map(parse_seed_range)
        .transpose()?;
    let duration = match &arguments.duration {
        Some(text) => Some(positive_duration("--for", text)?),
        None => None,
    };
    let recheck = arguments
        .recheck
        .as_deref()
        .map(parse_percent_as_per_mille)
        .transpose()?;
    let jobs = arguments.workers.jobs()?;
    let scenarios = load_scenarios(arguments, output)?;
    if let (Some(_), Some(loaded)) = (&arguments.corpus, &scenarios)
        && !loaded
            .iter()
            .any(|s| zabsim_campaign::parse_scenario(s).is_ok_and(|s| s.generate_all))
    {
        return Err(
            error!("--corpus requires a fully generated scenario").hint(format!(
                "add `{GENERATOR}` to the scenarios, or omit --corpus"
            )),
        );
    }
    let watchdog = arguments.workers.watchdog(&match &scenarios {
        Some(scenarios) => scenarios.clone(),
        None => (arguments.out.as_deref()).map_or(Vec::new(), zabsim_campaign::stored_scenarios),
    })?;
    Ok(CampaignOptions {
        scenarios,
        seeds,
        shard: arguments.shard,
        recheck_per_mille: recheck,
        corpus: arguments.corpus.clone(),
        duration,
        jobs,
        out: arguments.out.clone(),
        resume: arguments.resume,
        fail_fast: arguments.fail_fast,
        watchdog,
        memory_mib: arguments.workers.memory_mib(),
        shrink_for: arguments.workers.shrink_for(duration)?,
        plants: arguments.plant.clone(),
    })
}

/// Loads the scenarios named on the command line. Returns `None` if the campaign is resumed and
/// should use the scenarios in its journal.
fn load_scenarios(
    arguments: &Arguments,
    output: &mut Output<'_>,
) -> Result<Option<Vec<CampaignScenario>>, Error> {
    let mut names: Vec<&OsStr> = arguments.names.iter().map(OsString::as_os_str).collect();
    if names.is_empty() {
        // A resumed campaign reads its scenarios from its journal.
        if arguments.resume && arguments.bugs.is_empty() {
            return Ok(None);
        }
        names.push(GENERATOR.as_ref());
    }
    let warm_up_note = format!(
        "{SEEDS_PER_WARM_UP} seeds at a time share one startup, and one in {SEEDS_PER_COLD_RUN} \
         has its own\n\
         hint: pass --cold to vary the startup in every run"
    );
    let setup = WorkerSetup {
        bugs: &arguments.bugs,
        zookeeper: arguments.zookeeper.as_deref(),
        warm_up_note: (!arguments.cold).then_some(&warm_up_note),
    };
    let mut scenarios: Vec<CampaignScenario> = Vec::new();
    for named in names {
        let name = named.to_string_lossy();
        if scenarios.iter().any(|scenario| scenario.name == name) {
            return Err(match named.to_str() {
                Some(_) => error!("duplicate scenario {name}").hint("list each scenario once"),
                None => error!("two file names are not valid UTF-8 and both display as {name}")
                    .hint("rename one of the files"),
            });
        }
        scenarios.push(setup.load(named, output)?);
    }
    Ok(Some(scenarios))
}

/// Parses `FIRST..LAST`, or `FIRST..` for a range without an end.
fn parse_seed_range(text: &str) -> Result<Seeds, Error> {
    let (first, last) = parse_open_range(text)?.into_inner();
    Ok(Seeds { first, last })
}

fn parse_percent_as_per_mille(text: &str) -> Result<u32, Error> {
    let invalid = || {
        error!("invalid percentage \"{text}\" for --recheck")
            .hint("use a whole number from 0% to 100%")
    };
    let percent: u32 = text
        .strip_suffix('%')
        .unwrap_or(text)
        .parse()
        .map_err(|_| invalid())?;
    match percent {
        0..=100 => Ok(percent * 10),
        _ => Err(invalid()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    #[test]
    fn seed_ranges_may_be_open_ended() {
        assert_eq!(parse_seed_range("1..9"), Ok(Seeds { first: 1, last: 9 }));
        let last = u64::MAX;
        assert_eq!(parse_seed_range("7.."), Ok(Seeds { first: 7, last }));
        for bad in ["", "..", "..9", "9..1", "x.."] {
            parse_seed_range(bad).expect_err(bad);
        }
    }

    #[test]
    fn invalid_durations_and_percentages_are_explained() {
        assert_eq!(
            positive_duration("--for", "8h"),
            Ok(Duration::from_secs(8 * 3_600))
        );
        for bad in ["", "8", "h", "0s", "99999h", "-1s"] {
            let reason = positive_duration("--for", bad).expect_err(bad);
            assert!(reason.to_string().contains("for --for\nhint: "), "{reason}");
        }
        assert_eq!(parse_percent_as_per_mille("5%"), Ok(50));
        assert_eq!(parse_percent_as_per_mille("100"), Ok(1_000));
        for bad in ["", "%", "101%", "-5%", "0.5%"] {
            parse_percent_as_per_mille(bad).expect_err(bad);
        }
    }
}
