//! `zabsim init`: runs a command without faults, and writes a starter scenario for it.

mod claims;
mod command_line;
mod configuration;
mod deployment;
mod ignored;
mod observations;
mod starter;

use super::Output;
use super::scenario_setup::warn_of_credentials;
use configuration::Configuration;
use observations::Observations;
use starter::{COPIES, DURATION};
use std::path::{Path, PathBuf};
use zabsim_driver::outputs::{self, Kind};
use zabsim_format::format::Scenario;
use zabsim_runner::run::{Finished, RunSettings, run_as, shell_word};
use zabsim_simulator::ProgramSpec;
use zabsim_simulator::recovery::Basis;
use zabsim_types::run::Verdict;
use zabsim_types::text::quoted;
use zabsim_types::{Error, error};

#[derive(clap::Args)]
pub(super) struct Arguments {
    /// Use this name for the program and the scenario [default: from the command]
    #[arg(long)]
    name: Option<String>,
    /// Set an environment variable for the command (repeatable)
    #[arg(long = "env", value_name = "NAME=VALUE", value_parser = parse_variable)]
    environment: Vec<(String, String)>,
    /// Write the scenario to this file [default: NAME.toml]
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
    /// Replace the scenario of an earlier `zabsim init`
    #[arg(long)]
    force: bool,
    /// Write out the workloads for this Compose file or manifest, instead of running a command
    #[arg(value_name = "FILE", conflicts_with_all = ["command", "name", "environment"])]
    deployment: Option<PathBuf>,
    /// Run this command. Pass {servers} or localhost:2181 as the ZooKeeper connection string
    #[arg(last = true, required_unless_present = "deployment")]
    command: Vec<String>,
}

impl Arguments {
    /// Fails if `file` exists and may not be overwritten.
    fn require_new(&self, file: &Path) -> Result<(), Error> {
        outputs::require_new(file, Kind::Starter, self.force, "file with --out")
    }
}

fn write(file: &Path, text: &str) -> Result<(), Error> {
    outputs::write(file, Kind::Starter, text)
}

fn parse_variable(text: &str) -> Result<(String, String), &'static str> {
    let pair = text.split_once('=').filter(|(name, _)| !name.is_empty());
    let (name, value) = pair.ok_or("expected NAME=VALUE")?;
    Ok((name.into(), value.into()))
}

/// Runs the command as a trial, writes the scenario and returns the trial run's exit code. The
/// scenario is written even if that run fails.
pub(super) fn init(arguments: &Arguments, output: &mut Output<'_>) -> Result<u8, Error> {
    if let Some(source) = &arguments.deployment {
        return deployment::init(source, arguments, output);
    }
    if arguments.command[0].is_empty() {
        return Err(
            error!("the command is empty").hint("for example, zabsim init -- python3 app.py")
        );
    }
    let name = arguments.name.clone();
    let name = name.unwrap_or_else(|| command_line::program_name(&arguments.command));
    ProgramSpec::check_name(&name)
        .map_err(|reason| error!("invalid --name {}", quoted(&name)).hint(reason.message))?;
    let file = arguments
        .out
        .clone()
        .unwrap_or_else(|| format!("{name}.toml").into());
    arguments.require_new(&file)?;
    let table = |may_copy: &dyn Fn(&str) -> bool| {
        command_line::program_table(&name, &arguments.command, &arguments.environment, may_copy)
    };
    let (mut program, mut configurations) = table(&|_| true);
    let is_guessing = configurations.is_empty() && !program.contains("{servers}");
    if is_guessing {
        configurations = Configuration::find_usual();
    }
    let mut finished = run_trial(&name, &program, &configurations)?;
    let used = used_configurations(&name, &program, &configurations, &finished)?;
    if used.len() < configurations.len() {
        let (smaller, _) = table(&|path| used.iter().any(|it| it.path == path));
        let again = run_trial(&name, &smaller, &used)?;
        // The program may need a file whose contents make no difference.
        if again.report.fingerprint() == finished.report.fingerprint() {
            (program, configurations, finished) = (smaller, used, again);
        }
    }
    for configuration in &configurations {
        configuration.require_free_path(&name)?;
    }
    let alone = Observations::of(&finished, 1);
    let replicated = alone.coordinates().then(|| {
        run_trial(
            &name,
            &format!("{program}copies = {COPIES}\n"),
            &configurations,
        )
    });
    let replicated = replicated.transpose()?;
    let seen = match &replicated {
        Some(replicated) => alone.compare(Observations::of(replicated, COPIES)),
        None => alone,
    };
    if is_guessing && !seen.uses_zookeeper && seen.failure.is_none() {
        configurations.clear();
    }
    for configuration in &configurations {
        program += &configuration.write_template(&name)?;
    }
    write(&file, &starter::scenario(&name, &program, &seen))?;
    let mut label = "Observed";
    for fact in seen.facts() {
        output.print(&format!("{:<9}  {fact}\n", std::mem::take(&mut label)));
    }
    let mut label = "Inferred";
    for property in seen.inferred() {
        output.print(&format!("{:<9}  {property}\n", std::mem::take(&mut label)));
    }
    let file = shell_word(&file);
    output.print(&format!("Wrote      {file}\n"));
    for it in &configurations {
        let (template, path) = (shell_word(it.template_path(&name)), shell_word(&it.path));
        output.print(&format!(
            "           {template}: {path} with {{servers}} as its ZooKeeper address; hosts read this copy\n"
        ));
        if it.is_private {
            output.note(&format!("Git ignores {template}, because {path} may be private; other checkouts need their own copy"));
        }
    }
    // The trial has the templates inline, but the scenario only names them.
    finished.generated.programs[0].host.files.clear();
    warn_of_credentials(&finished.generated, &file, output);
    if finished.report.verdict == Verdict::Pass {
        output.print(&format!(
            "Next       review it, then: zabsim run {file} --seeds 1..20\n"
        ));
    } else {
        output.error(error!("{name} failed without any fault").hint(format!(
            "it starts in an empty directory with few environment variables, so write \
             {{here}}/FILE for local files in {file}; see its output with: zabsim run {file} -v"
        )));
    }
    Ok(finished.report.verdict.exit_code())
}

/// Returns those of `all` files that the program read in `trial`. Runs are deterministic, so the
/// contents of any other file cannot change the trace hash.
fn used_configurations(
    name: &str,
    program: &str,
    all: &[Configuration],
    trial: &Finished,
) -> Result<Vec<Configuration>, Error> {
    let (mut used, mut remaining) = (Vec::new(), all.to_vec());
    for (index, file) in all.iter().enumerate() {
        remaining[index].blank();
        if run_trial(name, program, &remaining)?.report.trace_hash != trial.report.trace_hash {
            remaining[index] = file.clone();
            used.push(file.clone());
        }
    }
    Ok(used)
}

/// Runs the `[[program]]` table `program` without faults, with copies of `files` on its hosts.
fn run_trial(name: &str, program: &str, files: &[Configuration]) -> Result<Finished, Error> {
    // Run the trial for as long as the starter scenario. A shorter trial could end before a slow
    // job exits, and would mistake the job for a service.
    let trial = format!("name = \"{name}\"\nduration = \"{DURATION}\"\n{program}");
    let trial = starter::START_DATE.clone() + &trial;
    let trial = trial + &String::from_iter(files.iter().map(Configuration::inline_entry));
    let trial = Scenario::parse("the command", &trial).map_err(|error| error.to_string())?;
    trial.check_resolved(|it| ProgramSpec::check_all(&it.programs))?;
    let settings = RunSettings {
        basis: Basis::Itself,
        ..RunSettings::default()
    };
    let finished = run_as(&trial, name, 1, settings);
    match finished.report.machine_problem() {
        Some(problem) => Err(problem.into()),
        None => Ok(finished),
    }
}
