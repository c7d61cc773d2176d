//! `zabsim replay`: executes a saved run again and verifies that it reproduces exactly.

use super::Output;
use super::cargo_test::CargoFailure;
use super::saved_run::{Evidence, Execution, Rerun, SavedRun, excerpt, first_difference};
use std::collections::BTreeSet;
use std::fs;
use std::path::PathBuf;
use zabsim_runner::divergence;
use zabsim_runner::run::{RunSettings, commands};
use zabsim_simulator::RunContext;
use zabsim_types::run::Verdict;
use zabsim_types::{Error, error};

#[derive(clap::Args)]
pub(super) struct Arguments {
    /// Reproduce this saved run (run.json or its directory)
    file: PathBuf,
}

pub(super) fn replay(arguments: &Arguments, output: &mut Output<'_>) -> Result<u8, Error> {
    let run = SavedRun::read(&arguments.file, Execution::ALLOWED)?;
    run.warn_of_real_writes(output);
    if run.is_from_test()
        && let Some(failure) = CargoFailure::open(&run.file, output)?
    {
        return replay_test(&failure, &run, output);
    }
    run.require_scenario()?;
    let scenario = run.pinned_scenario();
    let relocation = &scenario.plan.relocation;
    if let Some(note) = relocation.note() {
        output.note(&note);
    }
    scenario.check_resolved(commands::resolve)?;
    let saved = &run.report;
    let trace_file = run.file.with_file_name("trace.txt");
    let capture = excerpt::trace_file().host_activity();
    let options = RunSettings {
        keep_trace: trace_file.exists(),
        // Execute the programs instead of replaying their recorded input, to verify that they are
        // deterministic.
        ..run.with_programs(RunContext::default().capturing(capture))
    };
    let (finished, reason) = match run.rerun(options) {
        Rerun::Reproduced { finished, by } => {
            let by = match by {
                Evidence::TraceHash => format!("trace hash {}", saved.trace_hash),
                Evidence::Counts => "equal counters (no history was saved)".to_string(),
                Evidence::History => format!(
                    "equal client histories (zabsim {} computed trace hashes differently)",
                    saved.version
                ),
            };
            output.print(&format!("same: {} events, {by}\n", finished.report.events));
            return Ok(0);
        }
        Rerun::Diverged { finished, reason } => (finished, reason),
    };
    if let Some(problem) = zabsim_simulator::machine::take_problem() {
        return Err(error!(
            "a problem of this machine stopped the run: {problem}"
        ));
    }
    let captured = &finished.captured;
    output.print(&format!(
        "DIVERGED: saved trace hash {} ({} events), now {} ({} events)\n",
        saved.trace_hash, saved.events, finished.report.trace_hash, finished.report.events
    ));
    output.print(&relocation.mismatches);
    let names = BTreeSet::from_iter(scenario.variables.values().map(|it| it.name.as_str()));
    if !names.is_empty() {
        let names = Vec::from_iter(names).join(", ");
        output.print(&format!(
            "variables that were not stored, and may have changed: {names}\n"
        ));
    }
    let hosts_file = run.file.with_file_name(divergence::FILE);
    let host_difference =
        divergence::explain_relocated(&hosts_file, &captured.host_activity, relocation);
    output.print(&host_difference);
    if !run.is_from_this_build() {
        output.print(&format!("{reason}\n"));
        return Ok(Verdict::Diverged.exit_code());
    }
    let difference = match (&finished.trace, fs::read_to_string(&trace_file)) {
        (Some(trace), Ok(old)) => difference(&old, &trace.to_string()),
        _ if !host_difference.is_empty() => String::new(),
        _ => "no trace was saved with the run\n\
            hint: to see the first difference, save it with `zabsim run … --out DIR --trace`\n"
            .into(),
    };
    output.print(&difference);
    Ok(Verdict::Diverged.exit_code())
}

fn replay_test(
    failure: &CargoFailure,
    run: &SavedRun,
    output: &mut Output<'_>,
) -> Result<u8, Error> {
    let saved = &run.report;
    let (_, now) = failure.run(&failure.record, &saved.trace_hash)?;
    let (hash, events, verdict) = (&now.trace_hash, now.events, now.verdict.word());
    // A test's assertions are not in the trace, so its verdict can change on its own.
    if *hash == saved.trace_hash && now.verdict == saved.verdict {
        output.print(&format!("same: {events} events, trace hash {hash}\n"));
        return Ok(0);
    }
    output.print(&format!(
        "DIVERGED: saved trace hash {} ({} events), now {hash} ({events} events, {verdict})\n{}\
         hint: the test or its input has changed; check a fix with `zabsim verify`\n",
        saved.trace_hash,
        saved.events,
        now.changes.unwrap_or_default()
    ));
    Ok(Verdict::Diverged.exit_code())
}

/// Describes the first line in which the saved trace `old` and the replay's trace `new` differ.
fn difference(old: &str, new: &str) -> String {
    let (old, new): (Vec<&str>, Vec<&str>) = (old.lines().collect(), new.lines().collect());
    let Some(at) = first_difference(&old, &new) else {
        return "the traces are identical, so the difference is in data that they omit\n".into();
    };
    let shown = |lines: &[&str]| {
        lines
            .get(at)
            .copied()
            .unwrap_or("(the trace ends)")
            .to_string()
    };
    format!(
        "first difference at event {}:\n  saved  {}\n  now    {}\n",
        at + 1,
        shown(&old),
        shown(&new)
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_difference_is_named_with_both_sides() {
        let text = difference("a\nb\nc\n", "a\nx\nc\n");
        assert_eq!(
            text,
            "first difference at event 2:\n  saved  b\n  now    x\n"
        );
        assert!(difference("a\n", "a\nb\n").contains("(the trace ends)"));
    }
}
