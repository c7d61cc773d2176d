//! `zabsim explain`: describes the failure of a saved run in prose.

mod cause;
mod saved_files;

use super::Output;
use super::run::report_line;
use super::saved_run::{
    Execution, Reopened, SavedRun, describe_writes, excerpt, recording_of, violated_guarantee,
};
use std::path::{Path, PathBuf};
use zabsim_reports::{ClientHistory, describe_bug, explain_with_history, seed, typed};
use zabsim_runner::run::checklist::Checklist;
use zabsim_runner::run::shell_word;
use zabsim_runner::{host_files, location};
use zabsim_types::Error;
use zabsim_types::circumstances::Acceptance;

#[derive(clap::Args)]
pub(super) struct Arguments {
    /// Explain this saved run (run.json or its directory)
    run: PathBuf,
    #[command(flatten)]
    search: cause::SearchOptions,
    #[command(flatten)]
    execution: Execution,
}

pub(super) fn explain(arguments: &Arguments, output: &mut Output<'_>) -> Result<u8, Error> {
    let execution = match arguments.search.cause {
        true => Execution::ALLOWED,
        false => arguments.execution,
    };
    let saved = SavedRun::read(&arguments.run, execution)?;
    if arguments.search.cause {
        saved.warn_of_real_writes(output);
        return cause::explain(&saved, &arguments.run, &arguments.search, output);
    }
    // Rerun the simulation, and record only a short window in detail. An explanation uses only
    // roles, faults and operations, which are always recorded for the whole run.
    let (reopened, _) = saved.recorded(excerpt::VIEWER_EVENTS, excerpt::focus(&saved.report));
    let Reopened {
        mut finished,
        remark,
    } = reopened;
    if let Some(remark) = remark {
        output.warning(&remark);
    }
    // The rerun may append a remark to the description, so restore the saved one. Runs that tests
    // save have no description.
    finished.report.about = match saved.is_from_test() {
        true => String::new(),
        false => saved.report.about.clone(),
    };
    let report = &finished.report;
    output.print(&format!(
        "{}, seed {}\n",
        report.scenario,
        seed(&report.seed)
    ));
    let dir = saved.file.parent().unwrap_or(Path::new(""));
    output.print(&describe_bug(
        report.behavior.as_ref(),
        location::read(dir).as_ref(),
    ));
    output.print(&saved_files::needed_faults(dir).unwrap_or_default());
    output.print(&explain_with_history(
        report,
        recording_of(&finished)?,
        ClientHistory::new(&finished.history, finished.log.as_ref()),
        violated_guarantee(report),
        &describe_writes(&finished),
    ));
    if let Some((violation, cause)) = report.violation.as_ref().zip(report.cause())
        && let Some(behavior) = &report.behavior
        // Only a run with programs has circumstances, and can accept a violation.
        && !report.circumstances.is_empty()
    {
        let mut hosts = cause.presentation().hosts;
        hosts.extend(cause.process.clone());
        let has_secrets = finished
            .inputs
            .as_ref()
            .is_some_and(|it| it.masks_secrets());
        output.print(&saved_files::logged_errors(dir, &hosts, has_secrets));
        let entry = Acceptance::suggested(&violation.check, behavior).to_toml();
        output.print(&format!(
            "\nIf this is harmless, accept it in the scenario or test:\n{entry}"
        ));
    }
    let run = shell_word(&arguments.run);
    output.print(&format!(
        "\nReport     zabsim report {run}    interactive timeline of every message\n"
    ));
    if report.violation.is_some() && !saved.has_external_clients() && !saved.is_from_test() {
        output.print(&format!(
            "Shrink     zabsim shrink {run}    minimal scenario with the same failure\n\
             Verify     zabsim verify {run}    after a fix: run variations of the failure\n"
        ));
    }
    if saved.scenario.has_processes() {
        output.print(&format!(
            "Logs       zabsim logs {run}      the output of all hosts\n\
             Debug      zabsim debug {run}     stacks, commands and debuggers at any time\n"
        ));
    }
    let stacks = dir
        .join(host_files::DIRECTORY)
        .join(host_files::STACKS_FILE);
    if stacks.is_file() {
        let file = shell_word(&stacks);
        output.print(&format!(
            "Stacks     {file}    where each thread waits at the end\n"
        ));
    }
    output.print(&format!("Reproduce  {}\n", typed(&report.reproduce)));
    let untested = Checklist::of(&saved.scenario).conclude_run(&finished);
    for warning in untested.messages() {
        output.print(&report_line(&warning));
    }
    Ok(0)
}
