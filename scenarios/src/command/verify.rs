//! `zabsim verify`: checks whether failures are fixed, by running variations of them.

use super::cargo_test::{self, CargoFailure};
use super::saved_run::{Execution, SavedRun};
use super::{Output, cores};
use serde_json::json;
use std::collections::BTreeSet;
use std::num::{NonZeroU64, NonZeroUsize};
use std::path::{Path, PathBuf};
use std::time::Duration;
use zabsim_campaign::{
    MINIMAL, SUMMARY, WHY, journal_in, read_insights, read_summary, saved_run_dir,
};
use zabsim_driver::cargo::{Request, Task};
use zabsim_driver::{Verified, outputs};
use zabsim_format::format::{BYTES_MAX, Scenario};
use zabsim_runner::divergence;
use zabsim_runner::run::{RunSettings, commands, shell_word};
use zabsim_runner::shrink::{SITUATION_REMARK, remark};
use zabsim_runner::verify::{self, KnownFailure};
use zabsim_simulator::NOT_EXERCISED;
use zabsim_simulator::spec::prepare_new_runs;
use zabsim_simulator::verification::DEFAULT_RUNS;
use zabsim_store::{has_extension, read_bounded};
use zabsim_support::clock;
use zabsim_types::circumstances::Acceptance;
use zabsim_types::redaction::is_same_text;
use zabsim_types::run::{RunReport, Verdict};
use zabsim_types::{Error, error};

const EXIT_CODES: &str = "\
Exit codes:
  0  every failure is fixed
  1  a failure still occurs
  2  invalid usage or input
  6  undecided: no run tested a failure, or one failed in another way";

/// The interval between progress messages.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(10);

#[derive(clap::Args)]
#[command(after_help = EXIT_CODES)]
pub(super) struct Arguments {
    /// Verify these saved runs, shrunk or adopted scenarios, directories of them, or campaigns
    #[arg(value_name = "FAILURE", required = true)]
    failures: Vec<PathBuf>,
    /// Stop when this number of variations has reached the failure's situation, or after three
    /// times as many attempts. Aiming the faults again restarts both counts
    #[arg(long, value_name = "N", default_value_t = DEFAULT_RUNS)]
    runs: NonZeroU64,
    /// Execute this number of runs in parallel, which does not affect the result [default: one per
    /// core]
    #[arg(long, value_name = "N")]
    jobs: Option<NonZeroUsize>,
    /// Take the settings of the programs and real servers from this scenario or Compose file, if
    /// the fix is there
    #[arg(long, value_name = "FILE")]
    with: Option<PathBuf>,
    /// Never lengthen a fault, because your system tolerates only faults up to some length
    #[arg(long)]
    no_stretch: bool,
    /// Write the scenario of the first variation that fails to this new file
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
    /// Print one JSON object per failure
    #[arg(long)]
    json: bool,
}

enum Failure {
    Scenario(Box<KnownFailure>),
    Test(Box<CargoFailure>),
}

pub(super) fn verify(arguments: &Arguments, output: &mut Output<'_>) -> Result<u8, Error> {
    let mut out = arguments.out.as_deref();
    if let Some(file) = out.filter(|file| outputs::exists(file)) {
        return Err(
            error!("{} already exists", file.display()).hint("choose another file with --out")
        );
    }
    let fixed = arguments
        .with
        .as_ref()
        .map(|it| super::survey::load(it.as_os_str(), output))
        .transpose()?;
    let mut failures = Vec::new();
    for path in &arguments.failures {
        let (paths, further) = (expand(path)?, runs_with_unlisted_failures(path)?);
        for path in paths.into_iter().chain(further.clone()) {
            if let Some(failure) = CargoFailure::open(&path, output)? {
                cargo_test::reject(&[("--with", fixed.is_some())])?;
                failures.push((path, Failure::Test(failure.into())));
                continue;
            }
            let mut failure = load(&path, output)?;
            if further.contains(&path) {
                // The situation is that of the run's first failure, which is verified separately.
                failure.situation.clear();
            }
            failure.may_stretch = !arguments.no_stretch;
            let source = saved_source(&path, fixed.is_some(), output);

            if let Some(fixed) = &fixed {
                failure.scenario = failure.scenario.with_processes_of(fixed)?;
            }
            if let Some(SavedRun { report, .. }) = &source {
                failure.decisive = report.circumstances.decisive().map(String::from);
                // Accepting a failure does not fix it.
                failure.scenario.accepted.retain(|it| !covers(it, report));
            }
            super::toolchain::use_current(&mut failure.scenario)?;
            failure.scenario.check_resolved(commands::resolve)?;
            failure.scenario.load_tree()?;
            let original = source
                .map(|it| it.scenario)
                .filter(Scenario::has_random_faults);
            failure.original = original.and_then(|it| it.with_processes_of(&failure.scenario).ok());
            failures.push((path, Failure::Scenario(failure.into())));
        }
    }
    let (threads, mut results) = (
        arguments.jobs.map_or_else(cores, NonZeroUsize::get),
        Vec::new(),
    );
    for (path, failure) in &failures {
        let result = match failure {
            Failure::Scenario(failure) => {
                verify_scenario(path, failure, arguments, threads, output)
            }
            Failure::Test(failure) => failure.verify(&Request {
                runs: arguments.runs.get(),
                threads: Some(threads),
                may_stretch: !arguments.no_stretch,
                ..Request::new(Task::Verify, &failure.smallest)
            })?,
        };
        let command = match failure {
            Failure::Scenario(_) => "zabsim run",
            Failure::Test(_) => "zabsim adopt",
        };
        let mut reproduce = format!("rerun with --out FILE, then: {command} FILE");
        if let Some(failed) = &result.text.file
            && let Some(file) = out.take()
        {
            match outputs::write_if_missing(file, failed) {
                Ok(()) => reproduce = format!("{command} {}", shell_word(file)),
                Err(reason) => output.warning(&reason.to_string()),
            }
        }
        match arguments.json {
            true => output.print_json(&to_json(path, &result)),
            false => output.print(&render(path, &result, &reproduce)),
        }
        results.push(result);
    }
    let worst = results.iter().max_by_key(|result| result.severity());
    Ok(worst.map_or(0, |result| result.verdict.exit_code()))
}

fn verify_scenario(
    path: &Path,
    failure: &KnownFailure,
    arguments: &Arguments,
    threads: usize,
    output: &mut Output<'_>,
) -> Verified {
    let mut logged_at = clock::now();
    let result = verify::verify(failure, arguments.runs.get(), threads, &mut |so_far| {
        if logged_at.elapsed() >= PROGRESS_INTERVAL {
            logged_at = clock::now();
            output.progress(&format!("{}: {}", path.display(), so_far.counts()));
        }
    });
    let failed = result.failures.first().map(|it| &it.details);
    let violation = failed.map(|failed| failed.reason.to_string());
    let file = failed.map(|failed| failed.scenario.to_toml());
    Verified::of(&result, violation, file)
}

fn is_saved_run(path: &Path) -> bool {
    path.join("run.json").exists() || path.join(WHY).exists()
}

/// Returns the failures in a directory of failures or a campaign, or else `path` itself.
fn expand(path: &Path) -> Result<Vec<PathBuf>, Error> {
    if !path.is_dir() || is_saved_run(path) {
        return Ok(vec![path.into()]);
    }
    let mut paths = match journal_in(path).exists() {
        true => failures_of_campaign(path)?,
        false => {
            let entries = std::fs::read_dir(path).into_iter().flatten().flatten();
            let paths = entries.map(|entry| entry.path());
            paths
                .filter(|path| has_extension(path, "toml") || is_saved_run(path))
                .collect()
        }
    };
    paths.sort();
    match paths.is_empty() {
        true => Err(error!("{} contains no failure to verify", path.display())
            .hint("pass a saved run, or store one with `zabsim adopt`")),
        false => Ok(paths),
    }
}

/// Returns the saved run of each failure. A missing one is an error, because it may not be fixed.
fn failures_of_campaign(dir: &Path) -> Result<Vec<PathBuf>, Error> {
    let hint = format!(
        "complete the campaign with `zabsim campaign --resume --out {}`",
        shell_word(dir)
    );
    let summary = read_summary(&dir.join(SUMMARY)).map_err(|reason| reason.hint(&hint))?;
    let failures = read_insights(dir)?
        .by_cause(summary)
        .failures
        .into_iter()
        .filter(|it| it.check != NOT_EXERCISED);
    let paths = failures.map(|failure| {
        let saved = failure
            .saved
            .map(|it| dir.join(it))
            .filter(|it| is_saved_run(it));
        saved.ok_or_else(|| error!("failure {} has no saved run", failure.fingerprint).hint(&hint))
    });
    paths.collect()
}

/// Returns the reports of a campaign's runs whose other failures have no group of their own. A
/// shrunk scenario may lack the faults that those need. Empty unless `dir` is a campaign.
fn runs_with_unlisted_failures(dir: &Path) -> Result<BTreeSet<PathBuf>, Error> {
    if !journal_in(dir).exists() {
        return Ok(BTreeSet::new());
    }
    let (summary, insights) = (read_summary(&dir.join(SUMMARY))?, read_insights(dir)?);
    let others = summary
        .failures
        .iter()
        .flat_map(|it| insights.unlisted_failures(&summary, it));
    Ok(others
        .map(|it| {
            dir.join(saved_run_dir(&it.fingerprint, &it.run))
                .join("run.json")
        })
        .collect())
}

/// Loads a scenario file, or a saved run. Prefers the run's shrunk scenario, whose situation has
/// only the faults that matter.
fn load(path: &Path, output: &mut Output<'_>) -> Result<KnownFailure, Error> {
    let name = path.display();
    if path.join(MINIMAL).exists() && !path.join(WHY).exists() {
        return load(&path.join(MINIMAL), output);
    }
    if !path.is_dir() && !has_extension(path, "json") {
        let text =
            read_bounded(path, BYTES_MAX, "scenario").map_err(|error| error.within(&name))?;
        let scenario = Scenario::parse(&name.to_string(), &text).map_err(|it| it.to_string())?;
        if scenario.seed.is_none() || scenario.has_random_faults() {
            return Err(error!(
                "{name} is not a failure, because it does not list its seed and faults"
            )
            .hint("pass a saved run, or a file from `zabsim shrink` or `zabsim adopt`"));
        }
        if !scenario.plan.faults.is_empty() && remark(&text, SITUATION_REMARK).is_none() {
            output.warning(&format!(
                "{name} records no situation, so any run counts in which its faults fire"
            ));
        }
        return KnownFailure::of_file(scenario, &text).map_err(|error| error.within(&name));
    }
    let saved = SavedRun::read(path, Execution::FORBIDDEN)?;
    saved.require_scenario()?;
    if saved.report.violation.is_none() {
        return Err(
            error!("{name} passed, so there is nothing to verify").hint("pass a failed run")
        );
    }
    if saved.has_external_clients() {
        return Err(error!("{name}: cannot run its external clients").hint("run their test again"));
    }
    let mut finished = saved.reopen(RunSettings::default()).finished;
    let mut scenario = saved.scenario;
    if scenario.has_processes() {
        let relocation = divergence::relocation(&saved.file)?;
        prepare_new_runs(&relocation, &mut scenario.plan, &mut scenario.programs);
        scenario.relocate_variables(&relocation);
    }
    scenario.load_tree()?;
    finished.generated = scenario.generate(saved.seed);
    if saved.inputs.as_ref().is_some_and(|it| !it.aims_faults()) {
        finished.generated.list_bursts(saved.seed);
    }
    finished.inputs = saved.inputs;
    Ok(KnownFailure::of_run(&finished))
}

/// Whether `entry` accepts the violation of `report`.
fn covers(entry: &Acceptance, report: &RunReport) -> bool {
    let violation = report.violation.as_ref().zip(report.cause());
    violation.is_some_and(|(found, cause)| {
        entry.covers(
            (&found.check, &cause),
            || &report.circumstances,
            || report.behavior.as_ref(),
        )
    }) || (entry.behavior.as_deref().zip(report.bug()))
        .is_some_and(|(own, bug)| is_same_text(own, bug))
}

/// Reads an application's saved run, whose scenario still has its random faults. Warns if the user
/// has edited that scenario's file since.
fn saved_source(path: &Path, has_replacement: bool, output: &mut Output<'_>) -> Option<SavedRun> {
    let is_run = path.is_dir() || has_extension(path, "json");
    let saved = is_run
        .then(|| SavedRun::read(path, Execution::FORBIDDEN))?
        .ok()?;
    saved.warn_of_real_writes(output);
    let file = saved.report.scenario_file.as_ref()?;
    // `saved.scenario` may have the defaults of an earlier release.
    if !has_replacement
        && let Ok(stored) = Scenario::parse_saved(file, &saved.report.scenario_toml)
        && let Ok(current) = super::survey::load(file.as_ref(), output)
        && current.plan.name == stored.plan.name
        && (&current.programs, &current.accepted) != (&stored.programs, &stored.accepted)
    {
        output.warning(&format!(
            "the settings of {file} have changed since this failure, but the saved ones are being \
             verified\nhint: if that change is the fix, pass --with {}",
            shell_word(file)
        ));
    }
    Some(saved)
}

fn to_json(path: &Path, result: &Verified) -> String {
    let mut json = json!(result);
    json.as_object_mut().map(|fields| fields.remove("text"));
    json["failure"] = path.to_string_lossy().into();
    json.to_string()
}

fn render(path: &Path, result: &Verified, reproduce: &str) -> String {
    let mut text = format!("{}\n{}", path.display(), result.text.summary);
    if let Some(violation) = &result.violation {
        text += &format!("Violation  {violation}\nReproduce  {reproduce}\n");
        if result.text.stretched {
            text += "Note       this variation may have longer faults; --no-stretch keeps their length\n";
        }
    } else if result.reached == 0 && result.verdict != Verdict::Pass {
        text += "Next       if the fix removed that situation, test the new code with `zabsim campaign`\n";
    }
    text + "\n"
}
