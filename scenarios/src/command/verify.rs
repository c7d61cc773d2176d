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
use zabsim_simulator::verification::{Background, DEFAULT_RUNS, Rate};
use zabsim_store::{has_extension, read_bounded};
use zabsim_support::clock;
use zabsim_types::circumstances::Acceptance;
use zabsim_types::fingerprint::EnsemblePhase;
use zabsim_types::redaction::is_same_text;
use zabsim_types::run::{RunReport, Verdict};
use zabsim_types::summary::Summary;
use zabsim_types::symptom::symptom;
use zabsim_types::{Error, error};

const EXIT_CODES: &str = "\
Exit codes:
  0  every failure is fixed
  1  a failure still occurs
  2  invalid usage or input
  6  undecided: too few runs tested a failure, or one failed in a new way";

/// The interval between progress messages.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(10);

#[derive(clap::Args)]
#[command(after_help = EXIT_CODES)]
pub(super) struct Arguments {
    /// Verify these saved runs, shrunk or adopted scenarios, directories of them, or campaigns
    #[arg(value_name = "FAILURE", required = true)]
    failures: Vec<PathBuf>,
    /// Stop when this number of variations has reached the failure's situation, or after three
    /// times as many attempts. A rare bug of a campaign gets the new seeds that its rate needs, up
    /// to 1000 or this number
    #[arg(long, value_name = "N", default_value_t = DEFAULT_RUNS)]
    runs: NonZeroU64,
    /// Execute this number of runs in parallel, which does not affect the result [default: one per
    /// core]
    #[arg(long, value_name = "N")]
    jobs: Option<NonZeroUsize>,
    /// Take the programs, workloads and real servers from this scenario or Compose file, if the fix
    /// is there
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
            let is_further = further.contains(&path);
            let mut failure = prepare(&path, is_further, fixed.as_ref(), output)?;
            if is_further {
                // The situation and the property are those of the run's first failure, which is
                // verified separately.
                failure.situation.clear();
                failure.background.property = None;
            }
            failure.may_stretch = !arguments.no_stretch;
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

/// Loads the failure at `path` for the current code, with the settings of the `fixed` scenario.
/// `is_further` specifies that it is not the first failure of its run.
fn prepare(
    path: &Path,
    is_further: bool,
    fixed: Option<&Scenario>,
    output: &mut Output<'_>,
) -> Result<KnownFailure, Error> {
    let mut source = saved_source(path, fixed, output);
    let workloads = fixed.zip(source.as_ref()).and_then(|(fixed, saved)| {
        let stored = &saved.scenario;
        (fixed.plan.name == stored.plan.name && fixed.workloads != stored.workloads)
            .then_some(&fixed.workloads)
    });
    // A shrunk scenario may have replaced its workloads by their operations.
    let mut failure = match source.as_ref().filter(|_| workloads.is_some()) {
        Some(saved) => load(&saved.file, output)?,
        None => load(path, output)?,
    };
    if let Some(workloads) = workloads {
        let saved = source.iter_mut().map(|saved| &mut saved.scenario);
        for scenario in saved.chain([&mut failure.scenario]) {
            scenario.workloads.clone_from(workloads);
            Scenario::parse("the failure with the new workloads", &scenario.to_toml())
                .map_err(|error| error!("{error}").hint("test them with `zabsim campaign`"))?;
        }
    }
    if let Some(fixed) = fixed.filter(|fixed| workloads.is_none() || fixed.has_processes()) {
        failure.scenario = failure.scenario.with_processes_of(fixed)?;
    }
    if let Some(SavedRun { report, file, .. }) = &source {
        failure.decisive = report.circumstances.decisive().map(String::from);
        failure.background = background(file, report, is_further);
        // Accepting a failure does not fix it.
        let stored = Vec::from_iter(source.iter().flat_map(|saved| &saved.scenario.accepted));
        (failure.scenario.accepted).retain(|entry| {
            let is_new = !stored.contains(&entry);
            !(covers(entry, report) || is_new && may_rename(entry, report))
        });
    }
    super::toolchain::use_current(&mut failure.scenario)?;
    failure.scenario.check_resolved(commands::resolve)?;
    failure.scenario.load_tree()?;
    let has_rate = failure.background.rate.is_some();
    let original = source.map(|saved| saved.scenario);
    let original = original.filter(|original| has_rate || original.has_random_faults());
    failure.original = original.and_then(|original| match original.has_processes() {
        true => original.with_processes_of(&failure.scenario).ok(),
        false => Some(original),
    });
    Ok(failure)
}

/// Describes the surroundings of the failure that `file` stores as `report`.
fn background(file: &Path, report: &RunReport, is_further: bool) -> Background {
    // One bug stops different work in different runs.
    let is_stall = (report.behavior.as_ref()).is_some_and(|behavior| behavior.is_stall);
    let violation = report.violation.as_ref().filter(|_| !is_stall);
    let mut background = Background {
        property: violation.map(|violation| violation.check.to_string()),
        ..Background::default()
    };
    let file = file.canonicalize().unwrap_or_default();
    // A campaign saves a run as `failures/NAME/run.json`.
    let Some(dir) = file.ancestors().nth(3) else {
        return background;
    };
    let (Ok(summary), Ok(insights)) = (read_summary(&dir.join(SUMMARY)), read_insights(dir)) else {
        return background;
    };
    let Summary { failures, runs, .. } = insights.by_cause(summary);
    for failure in &failures {
        let cause = insights.cause_of(failure);
        let behavior = cause.and_then(|cause| Some(&cause.behavior.as_ref()?.text));
        if (failure.saved.as_ref()).is_some_and(|saved| Some(&*dir.join(saved)) == file.parent()) {
            let suspected = behavior.and_then(|text| insights.suspected.get(text));
            let failed = failure.runs.saturating_add(suspected.copied().unwrap_or(0));
            background.rate = Some(Rate { failed, runs });
        } else {
            let symptom = || {
                symptom(
                    &failure.check,
                    &failure.shape,
                    EnsemblePhase::Unknown.word(),
                )
            };
            (background.other_bugs).extend(behavior.cloned().or_else(symptom));
        }
    }
    if is_further {
        // A campaign counts only the first failure of each run, so assume the lowest rate.
        background.rate = Some(Rate { failed: 1, runs });
    }
    background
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

/// Whether `entry` may have today's name of the bug of `report`. Release 0.1.3 and earlier ones, whose
/// runs lack `latest_zookeeper`, named exceptions differently.
fn may_rename(entry: &Acceptance, report: &RunReport) -> bool {
    let check = report.violation.as_ref().map(|found| &*found.check);
    report.latest_zookeeper.is_none() && entry.behavior.is_some() && check == Some(&entry.property)
}

/// Reads a saved run, whose scenario still has its random faults. Warns of each edit of that
/// scenario's file that the verification ignores, given the `fixed` scenario of `--with`.
fn saved_source(
    path: &Path,
    fixed: Option<&Scenario>,
    output: &mut Output<'_>,
) -> Option<SavedRun> {
    let is_run = path.is_dir() || has_extension(path, "json");
    let saved = is_run
        .then(|| SavedRun::read(path, Execution::FORBIDDEN))?
        .ok()?;
    saved.warn_of_real_writes(output);
    // `saved.scenario` may have the defaults of an earlier release.
    if let Some(file) = &saved.report.scenario_file
        && let Ok(stored) = Scenario::parse_saved(file, &saved.report.scenario_toml)
        && let Some(current) =
            (fixed.cloned()).or_else(|| super::survey::load(file.as_ref(), output).ok())
        && current.plan.name == stored.plan.name
    {
        let (is_replaceable, has_others) = differences(&stored, current);
        if is_replaceable && fixed.is_none() {
            output.warning(&format!(
                "the settings of {file} have changed since this failure, but the saved ones are \
                 being verified\nhint: if that change is the fix, pass --with {}",
                shell_word(file)
            ));
        }
        if has_others {
            output.warning(&format!(
                "the faults, operations or limits of {file} differ from those of this failure, \
                 which are being verified\nhint: if that change is the fix, test it with `zabsim \
                 campaign {}`",
                shell_word(file)
            ));
        }
    }
    Some(saved)
}

/// Returns whether `current` differs from `stored` in what `--with` replaces, and in other settings.
fn differences(stored: &Scenario, mut current: Scenario) -> (bool, bool) {
    let (old, new) = (&stored.plan, &mut current.plan);
    // An option of the command may have added the stored servers.
    let servers = std::mem::replace(
        &mut new.ensemble.real_servers,
        old.ensemble.real_servers.clone(),
    );
    let is_replaceable = servers.is_some() && servers != old.ensemble.real_servers
        || (&current.programs, &current.workloads, &current.accepted)
            != (&stored.programs, &stored.workloads, &stored.accepted);
    // Options set these too, or they do not affect a run.
    new.about.clone_from(&old.about);
    new.branching.clone_from(&old.branching);
    new.bugs.clone_from(&old.bugs);
    let has_others = (
        &current.plan,
        &current.holds,
        &current.random,
        &current.fault_selection,
    ) != (old, &stored.holds, &stored.random, &stored.fault_selection);
    (is_replaceable, has_others)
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
    }
    if let Some(runs) = result.runs_needed {
        text += &format!(
            "Next       pass --runs {runs}, or test the new code with `zabsim campaign`\n"
        );
    } else if result.violation.is_none() && result.verdict != Verdict::Pass {
        text += "Next       if the fix removed that situation, test the new code with `zabsim campaign`\n";
    }
    text + "\n"
}
