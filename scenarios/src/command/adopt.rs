//! `zabsim adopt`: saves a failure that has been shrunk to a minimal scenario as a regression
//! scenario, which must pass once the bug is fixed.

use super::Output;
use super::cargo_test::{CargoFailure, read_record};
use super::saved_run::{Execution, SavedRun, reject_campaign};
use super::scenario_setup::warn_of_credentials;
use std::path::{Path, PathBuf};
use zabsim_campaign::{MINIMAL, ShrinkRuns, Stop};
use zabsim_driver::outputs;
use zabsim_format::format::{BYTES_MAX, Scenario};
use zabsim_reports::in_words;
use zabsim_runner::run::shell_word;
use zabsim_runner::shrink::{
    Attempt, CAUSE_REMARK, FailingRun, Runner, SITUATION_REMARK, Threads, comment,
    header_fingerprint, is_partly_shrunk, remark, remarks,
};
use zabsim_runner::verify::situation_comment;
use zabsim_simulator::parse_seed;
use zabsim_simulator::spec::limits::address_space_mib;
use zabsim_store::fingerprint::legacy_header_describes;
use zabsim_store::{has_extension, read_bounded};
use zabsim_types::{Error, error};

#[derive(clap::Args)]
pub(super) struct Arguments {
    /// Adopt the minimal.toml in this saved run's directory, or this failing scenario file as it is
    #[arg(value_name = "RUN")]
    run: PathBuf,
    /// Name the regression and its file [default: the check and a prefix of the fingerprint]
    #[arg(long, value_name = "NAME")]
    name: Option<String>,
    /// Describe the regression in one sentence [default: the violation]
    #[arg(long, value_name = "SENTENCE")]
    about: Option<String>,
    /// Use this seed [default: the seed in the file]
    #[arg(long, value_name = "N")]
    seed: Option<String>,
    /// Write the regression to this directory
    #[arg(long, value_name = "DIR", default_value = REGRESSIONS)]
    into: PathBuf,
}

/// The project's regression directory, relative to the repository root.
const REGRESSIONS: &str = "scenarios/regressions";

pub(super) fn adopt(arguments: &Arguments, output: &mut Output<'_>) -> Result<u8, Error> {
    if let Some(failure) = CargoFailure::open(&arguments.run, output)? {
        return adopt_test(failure, arguments, output);
    }
    let file = scenario_file_of(&arguments.run)?;
    let from = file.display();
    let text = read_bounded(&file, BYTES_MAX, "scenario").map_err(|reason| reason.within(&from))?;
    let mut scenario =
        Scenario::parse(&from.to_string(), &text).map_err(|error| error.to_string())?;
    if !scenario.plan.bugs.is_empty() && arguments.into == Path::new(REGRESSIONS) {
        let injected: Vec<String> = scenario
            .plan
            .bugs
            .members()
            .map(|b| b.to_string())
            .collect();
        return Err(error!(
            "{from} injects {}, so it can never pass as a regression",
            injected.join(", ")
        )
        .hint("to keep it anyway, choose another directory with --into"));
    }
    let seed = match (&arguments.seed, scenario.seed) {
        (Some(seed), _) => parse_seed(seed)?,
        (None, Some(seed)) => seed,
        (None, None) => return Err(error!("{from} has no seed").hint("pass one with --seed")),
    };
    scenario.resolve()?;
    let FailingRun {
        fingerprint,
        violation,
        situation,
        ..
    } = match attempt(&scenario, seed, output)? {
        Attempt::Shows(failure) => *failure,
        Attempt::Otherwise(_) => {
            return Err(
                error!("{from} passes with its seed, so there is no failure to adopt")
                    .hint("pass a failing seed with --seed"),
            );
        }
        Attempt::NoRun => {
            return Err(error!("{from}: the run was interrupted").hint("run the command again"));
        }
    };
    let remarks: String = remarks(&text).map(|line| format!("{line}\n")).collect();
    if let Some(labeled) = header_fingerprint(&remarks)
        && labeled != fingerprint.id()
        && !legacy_header_describes(&remarks, &fingerprint)
    {
        return Err(error!(
            "{from} is labeled with fingerprint {labeled}, but fails with {}: {fingerprint}",
            fingerprint.id()
        )
        .hint("shrink the failure again with `zabsim shrink`"));
    }
    scenario.seed = Some(seed);
    scenario.plan.name = arguments
        .name
        .clone()
        .unwrap_or_else(|| scenario.plan.name.replace(':', "-"));
    if let Some(about) = &arguments.about {
        scenario.plan.about.clone_from(about);
    }
    let original = scenario.to_toml();
    super::toolchain::make_portable(&mut scenario);
    let mut body = scenario.to_toml();
    if remark(&remarks, SITUATION_REMARK).is_none() {
        body.insert_str(0, &situation_comment(&situation));
    }
    let is_unfinished = is_partly_shrunk(&remarks);
    let regression = match remarks.is_empty() {
        false => remarks + &body,
        true => format!(
            "{}# Fingerprint {}.\n{}{}",
            comment(&format!(
                "Reproduces a violation of {}: {}.",
                violation.check,
                in_words(&violation)
            )),
            fingerprint.id(),
            comment(&format!("{CAUSE_REMARK}{}.", fingerprint.shape)),
            body
        ),
    };
    let target = regression_path(&arguments.into, &scenario.plan.name)?;
    if outputs::exists(&target) {
        let existing = read_bounded(&target, BYTES_MAX, "scenario")
            .map_err(|reason| reason.within(target.display()))?;
        // Compare the parsed scenarios, because an earlier release may have formatted the file
        // differently.
        let kept = Scenario::parse("", &existing).map(|kept| kept.to_toml());
        if !kept.is_ok_and(|kept| kept == original || kept == scenario.to_toml()) {
            return Err(name_is_taken(&target).into());
        }
    } else {
        outputs::write_if_missing(&target, regression)?;
    }
    if is_unfinished {
        output.warning(&format!(
            "{from} is not minimal, so the regression can depend on faults and source lines that \
             do not matter\nhint: finish shrinking with `zabsim shrink`, and adopt the result"
        ));
    }
    warn_of_credentials(&scenario, &shell_word(&target), output);
    output.print(&format!(
        "Adopted    {}\n\
         Failure    {}\n\
         The scenario must pass once the bug is fixed. Check that with `zabsim verify {}`.\n",
        target.display(),
        in_words(&violation),
        shell_word(&arguments.into)
    ));
    Ok(0)
}

/// Stores the smallest script of a Cargo test where that test finds it.
fn adopt_test(
    mut failure: CargoFailure,
    arguments: &Arguments,
    output: &mut Output<'_>,
) -> Result<u8, Error> {
    if let Some(seed) = &arguments.seed {
        failure.smallest.script.seed = Some(parse_seed(seed)?);
    }
    let (record, run) = failure.reproduce()?;
    let (violation, own) = (&run.violation.unwrap_or_default(), failure.regressions());
    let mut into = &arguments.into;
    if into == Path::new(REGRESSIONS) {
        into = &own;
    }
    let test = record
        .test
        .name
        .replace("::", "-")
        .replace(|it: char| !it.is_ascii_alphanumeric() && it != '-', "_");
    let name = format!("{test}-{:.8}", run.fingerprint.unwrap_or_default());
    let target = regression_path(into, arguments.name.as_ref().unwrap_or(&name))?;
    if !outputs::exists(&target) {
        let about = arguments.about.as_deref().unwrap_or(violation);
        outputs::write_if_missing(&target, format!("{}{record}", comment(about)))?;
    } else if !read_record(&target)
        .is_ok_and(|it| it.script == record.script && it.test.has_same_test(&record.test))
    {
        return Err(name_is_taken(&target).into());
    }
    if into.canonicalize().ok() != own.canonicalize().ok() {
        output.warning(&format!(
            "`cargo test` runs only the regressions in {}",
            own.display()
        ));
    }
    output.print(&format!(
        "Adopted    {}\n\
         Failure    {violation}\n\
         The test must pass once the bug is fixed. Check that with `zabsim verify {}`.\n",
        target.display(),
        shell_word(into)
    ));
    Ok(0)
}

fn name_is_taken(target: &Path) -> String {
    error!(
        "{} already exists and contains another regression",
        target.display()
    )
    .hint("choose a different name with --name")
    .to_string()
}

/// Runs the scenario with `seed` to confirm that it fails. Uses a worker process if possible,
/// because the run may abort its process.
fn attempt(scenario: &Scenario, seed: u64, output: &Output<'_>) -> Result<Attempt, Error> {
    if !output.is_binary {
        return Ok(Threads(1, Default::default()).attempt(0, scenario, seed, None));
    }
    let stop = Stop::on_signals()?;
    let shrink_runs = ShrinkRuns::with_workers(1, address_space_mib(), &stop);
    let tried = shrink_runs.attempt(0, scenario, seed, None);
    shrink_runs
        .broken()
        .map_or(Ok(tried), |reason| Err(reason.to_string().into()))
}

/// Returns the minimal scenario of a saved run, or `run` itself if it is a scenario file.
fn scenario_file_of(run: &Path) -> Result<PathBuf, Error> {
    let is_saved_run = has_extension(run, "json");
    let directory = match (run.is_dir(), is_saved_run) {
        (true, _) => run,
        (false, true) => run.parent().unwrap_or(Path::new("")),
        (false, false) => return Ok(run.to_path_buf()),
    };
    reject_campaign(directory)?;
    let file = directory.join(MINIMAL);
    if file.exists() {
        return Ok(file);
    }
    if let Ok(saved) = SavedRun::read(run, Execution::FORBIDDEN) {
        saved.require_scenario()?;
    }
    Err(
        error!("{} has no {MINIMAL}", directory.display()).hint(format!(
            "create it with `zabsim shrink {}`",
            shell_word(run)
        )),
    )
}

/// Returns the file for the regression `name` in the directory `into`. Creates that directory,
/// and fails if the name is invalid.
fn regression_path(into: &Path, name: &str) -> Result<PathBuf, Error> {
    let is_valid_char = |c: char| c.is_ascii_alphanumeric() || c == '-' || c == '_';
    if name.is_empty() || !name.chars().all(is_valid_char) {
        return Err(
            error!("invalid regression name \"{name}\"").hint("use only letters, digits, - and _")
        );
    }
    std::fs::create_dir_all(into)
        .map_err(|error| error!("cannot create {}: {error}", into.display()))?;
    Ok(into.join(format!("{name}.toml")))
}
