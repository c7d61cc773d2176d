//! `zabsim search`: runs a guided campaign of one scenario, which can end after a number of runs.

use super::Output;
use super::campaign::{exit_code_of_failures, print_summary};
use super::options::positive_duration;
use super::scenario_setup::WorkerSetup;
use super::worker_options::WorkerArguments;
use std::ffi::OsString;
use std::fs;
use std::io::ErrorKind;
use std::num::NonZeroU64;
use std::path::{Path, PathBuf};
use zabsim_campaign::search::SearchOptions;
use zabsim_campaign::{CampaignScenario, DEFAULT_DURATION, remove_passed_search, search_campaign};
use zabsim_format::library::GENERATOR;
use zabsim_simulator::parse_seed;
use zabsim_types::run::Verdict;
use zabsim_types::summary::Summary;
use zabsim_types::{Error, error};

/// The parent of the numbered directories that searches use without `--out`.
const DEFAULT_PARENT: &str = "searches";

#[derive(clap::Args)]
pub(super) struct Arguments {
    /// Search this library scenario or TOML file, which must have random faults
    #[arg(default_value = GENERATOR)]
    name: OsString,
    /// Stop after this time, as in 90s, 30m or 8h [default: 60s without --runs]
    #[arg(long = "for", value_name = "TIME")]
    duration: Option<String>,
    /// Stop after this number of runs
    #[arg(long, value_name = "N")]
    runs: Option<NonZeroU64>,
    /// Start with this seed. With --jobs 1, it determines the whole search
    #[arg(long, default_value = "1")]
    seed: String,
    /// Write the results to this new or empty directory [default: the next of searches/001, 002,
    /// …]
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
    /// Start no new runs after the first failure
    #[arg(long)]
    fail_fast: bool,
    /// Run real ZooKeeper servers in the simulator, given as an unpacked release directory, a
    /// version or a class path
    #[arg(long, value_name = "PATH")]
    zookeeper: Option<String>,
    /// Inject a bug (`zabsim list bugs`), by ID or alias (repeatable)
    #[arg(long = "bug", value_name = "ID")]
    bugs: Vec<String>,
    /// Start programs and real servers for every run, instead of continuing from a checkpoint
    #[arg(long)]
    cold: bool,
    #[command(flatten)]
    workers: WorkerArguments,
    /// Print the summary as a single JSON object
    #[arg(long)]
    json: bool,
}

pub(super) fn search(arguments: &Arguments, output: &mut Output<'_>) -> Result<u8, Error> {
    let duration = arguments.duration.as_deref();
    let duration = duration
        .map(|text| positive_duration("--for", text))
        .transpose()?;
    let default_duration = arguments.runs.is_none().then_some(DEFAULT_DURATION);
    let workers = &arguments.workers;
    let scenario = load_scenario(arguments, output)?;
    let options = SearchOptions {
        watchdog: workers.watchdog(std::slice::from_ref(&scenario))?,
        scenario,
        first_seed: parse_seed(&arguments.seed)?,
        runs_max: arguments.runs.map(NonZeroU64::get),
        duration: duration.or(default_duration),
        fail_fast: arguments.fail_fast,
        has_checkpoints: !arguments.cold,
        jobs: workers.jobs()?,
        memory_mib: workers.memory_mib(),
        shrink_for: workers.shrink_for(duration)?,
        out: create_directory(arguments.out.as_deref())?,
    };
    let result = search_campaign(&options, &mut output.log()).and_then(|(summary, ended)| {
        match (arguments.json, summary.failures.is_empty()) {
            (true, _) => {
                let Summary {
                    causes, properties, ..
                } = &ended.results.summary;
                let mut json = serde_json::json!(summary);
                json["causes"] = serde_json::json!(causes);
                json["properties"] = serde_json::json!(properties);
                output.print_json(&json.to_string());
            }
            (false, true) => {
                output.print(&ended.results.render());
            }
            (false, false) => print_summary(&ended, (false, true), "", output)?,
        }
        ended.remarks.iter().for_each(|it| output.warning(it));
        Ok(summary)
    });
    if arguments.out.is_none() {
        // Keep the default directories only for failures. `remove_dir` leaves a non-empty directory
        // in place.
        remove_passed_search(&options.out);
        let _ = fs::remove_dir(&options.out).and_then(|()| fs::remove_dir(DEFAULT_PARENT));
    }
    let summary = result?;
    let verdicts: Vec<&str> = summary.failures.iter().map(|it| &*it.verdict).collect();
    Ok(match exit_code_of_failures(&verdicts) {
        0 if summary.is_interrupted => Verdict::Undecided.exit_code(),
        code => code,
    })
}

/// Loads the scenario to search, with a warm-up if it benefits from one and `--cold` is not set.
fn load_scenario(
    arguments: &Arguments,
    output: &mut Output<'_>,
) -> Result<CampaignScenario, Error> {
    let setup = WorkerSetup {
        bugs: &arguments.bugs,
        zookeeper: arguments.zookeeper.as_deref(),
        warm_up_note: (!arguments.cold)
            .then_some("most runs share one startup\nhint: pass --cold to vary the startup"),
    };
    setup.load(&arguments.name, output)
}

/// Creates the output directory and returns its path. If `out` is given, it must be new or empty.
/// Otherwise uses the first unused numbered directory in [`DEFAULT_PARENT`].
fn create_directory(out: Option<&Path>) -> Result<PathBuf, Error> {
    let cannot_use = |path: &Path, reason: &dyn std::fmt::Display| {
        let path = path.display();
        error!("cannot use {path}: {reason}").hint("choose another directory with --out")
    };
    let dir = out.unwrap_or(Path::new(DEFAULT_PARENT));
    if dir.to_str().is_none() {
        return Err(cannot_use(dir, &"its name is not valid UTF-8"));
    }
    fs::create_dir_all(dir).map_err(|error| cannot_use(dir, &error))?;
    if out.is_some() {
        remove_passed_search(dir);
        let mut entries = fs::read_dir(dir).map_err(|error| cannot_use(dir, &error))?;
        return match entries.next() {
            Some(entry) => {
                let name = entry.map_err(|error| cannot_use(dir, &error))?.file_name();
                let reason = format!(
                    "the directory is not empty, because it has {}",
                    name.display()
                );
                Err(cannot_use(dir, &reason))
            }
            // In the commands that the summary prints, a path that starts with `-` would be parsed
            // as an option.
            None if dir.to_string_lossy().starts_with('-') => Ok(Path::new(".").join(dir)),
            None => Ok(dir.to_path_buf()),
        };
    }
    let mut number = 1;
    loop {
        let numbered = dir.join(format!("{number:03}"));
        match fs::create_dir(&numbered) {
            Ok(()) => return Ok(numbered),
            Err(error) if error.kind() == ErrorKind::AlreadyExists => number += 1,
            Err(error) => return Err(cannot_use(&numbered, &error)),
        }
    }
}
