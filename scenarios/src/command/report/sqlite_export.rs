//! Exports a saved run or a campaign to SQLite. Every run gets a row, and saved runs also get their
//! individual events.

use super::resolve_within;
use crate::command::saved_run::{Execution, Reopened, SavedRun, excerpt};
use std::collections::BTreeMap;
use std::path::Path;
use zabsim_campaign::{
    Entry, FailureRecord, HeaderIndex, Metrics, RunRecord, SUMMARY, measure, read_journal,
    read_summary, without_runs,
};
use zabsim_reports::{RunId, RunRow, Tables, ViolationRow, sqlite};
use zabsim_runner::run::Finished;
use zabsim_runner::version::{COMMIT, build};
use zabsim_simulator::seed_text;
use zabsim_simulator::spec::limits::StepWindow;
use zabsim_types::{Error, error};

/// Exports one run with its recorded events. `window` is `None` if the whole run was recorded.
pub(super) fn export_run(
    finished: &Finished,
    window: Option<StepWindow>,
    file: &Path,
) -> Result<(), Error> {
    sqlite(file, |tables| {
        let run = tables.add_run(&row_of_run(finished))?;
        add_events(tables, run, finished, window)
    })
}

/// Exports every run of a campaign. Returns remarks about damaged journal lines and saved runs that
/// could not be read or reproduced.
pub(super) fn export_campaign(
    journal: &Path,
    file: &Path,
    execution: Execution,
) -> Result<Vec<String>, Error> {
    let campaign_dir = journal.parent().unwrap_or(Path::new(""));
    let mut remarks = Vec::new();
    sqlite(file, |tables| {
        let mut header_index: Option<HeaderIndex> = None;
        // The rows of the failed runs by seed and trace hash, for matching them with the saved
        // runs.
        let mut failed: BTreeMap<(String, String), RunId> = BTreeMap::new();
        let mut runs = 0;
        let extent = read_journal(journal, |line| {
            match (line, &header_index) {
                (Entry::Header(header), _) => header_index = Some(HeaderIndex::of(&header)),
                (Entry::Run(_), None) => {
                    return Err("a run precedes the journal's header".into());
                }
                (Entry::Run(line), Some(header_index)) => {
                    let row = row_of_line(&line, header_index, campaign_dir)?;
                    let run = tables.add_run(&row)?;
                    runs += 1;
                    if line.failure.is_some() {
                        failed.insert((row.seed, row.trace_hash), run);
                    }
                }
            }
            Ok(())
        })?;
        remarks.extend(extent.damaged);
        if runs == 0 {
            let reason = format!("{} contains no runs to report", journal.display());
            return Err(without_runs(&reason, &remarks).into());
        }
        if !campaign_dir.join(SUMMARY).exists() {
            return Ok(());
        }
        for failure in read_summary(&campaign_dir.join(SUMMARY))?.failures {
            let Some(dir) = failure
                .saved
                .and_then(|dir| resolve_within(campaign_dir, &dir))
            else {
                continue;
            };
            let (finished, window) = match SavedRun::read(&dir, execution) {
                Ok(saved) => {
                    let focus = excerpt::focus(&saved.report);
                    let (Reopened { finished, remark }, window) =
                        saved.recorded(excerpt::TABLE_EVENTS, focus);
                    let partial = window.map(|window| excerpt::window_note(window, &saved.report));
                    remarks.extend(remark);
                    remarks.extend(partial.map(|note| format!("{}: {note}", dir.display())));
                    (finished, window)
                }
                Err(reason) => {
                    remarks.push(format!(
                        "omitted the operations, znodes and events of a saved run: {reason}"
                    ));
                    continue;
                }
            };
            let report = &finished.report;
            let key = (report.seed.clone(), report.trace_hash.clone());
            if let Some(run) = failed.get(&key) {
                add_events(tables, *run, &finished, window)?;
            }
        }
        Ok(())
    })?;
    Ok(remarks)
}

/// Adds the recorded events of `finished` to the exported run `run`. `window` is the recorded
/// period, or `None` if the whole run was recorded.
fn add_events(
    tables: &Tables<'_>,
    run: RunId,
    finished: &Finished,
    window: Option<StepWindow>,
) -> Result<(), Error> {
    if let Some(window) = window {
        tables.add_window(run, window.from, window.until)?;
    }
    match &finished.recording {
        Some(recording) => tables.add_recording(run, recording),
        None => Ok(()),
    }
}

fn row_of_run(finished: &Finished) -> RunRow {
    let report = &finished.report;
    let measures = measure(finished);
    let probes = report.reached.iter();
    RunRow {
        scenario: report.scenario.clone(),
        seed: report.seed.clone(),
        source: source_of(&report.version),
        verdict: report.verdict.word().to_string(),
        as_expected: report.as_expected(),
        trace_hash: report.trace_hash.clone(),
        events: report.events,
        virtual_ms: report.virtual_ms,
        wall_ms: report.wall_ms,
        ops: measures.ops,
        reproduce: report.reproduce.clone(),
        violation: (report.violation.is_some() || !report.as_expected())
            .then(|| violation_row(FailureRecord::of(report))),
        probes: probes
            .map(|reached| (reached.mark.clone(), reached.count))
            .collect(),
        waits: wait_rows(&measures),
    }
}

/// Returns the commit of the build that saved a run, or its version if it recorded no commit.
fn source_of(version: &str) -> String {
    match version.split_once('+') {
        Some(_) if version == build() => COMMIT.to_string(),
        Some((_, commit)) => commit.to_string(),
        None => version.to_string(),
    }
}

/// Converts a run's line in a campaign journal to a row.
fn row_of_line(
    line: &RunRecord,
    header_index: &HeaderIndex,
    campaign_dir: &Path,
) -> Result<RunRow, Error> {
    let scenario = header_index.scenarios.get(line.scenario);
    let scenario = scenario.ok_or("the run's scenario is not in the journal's header")?;
    Ok(RunRow {
        scenario: scenario.clone(),
        seed: seed_text(line.seed),
        source: header_index.commit.clone(),
        verdict: line.verdict.clone(),
        as_expected: line.failure.is_none(),
        trace_hash: line.hash.clone(),
        events: line.events,
        virtual_ms: line.virtual_ms,
        wall_ms: line.wall_ms as f64,
        ops: line.measures.ops,
        reproduce: header_index.command(line, campaign_dir).unwrap_or_default(),
        violation: line.failure.clone().map(violation_row),
        probes: probe_rows(&line.marks, &header_index.marks, &line.measures.assertions)?,
        waits: wait_rows(&line.measures),
    })
}

/// Returns the name and count of each coverage mark in a journal line. The database calls these
/// marks *probes*. `marks` has pairs of an index into `names` and a count, and `assertions` has the
/// marks of programs.
fn probe_rows(
    marks: &[(u16, u64)],
    names: &[impl AsRef<str>],
    assertions: &BTreeMap<String, u64>,
) -> Result<Vec<(String, u64)>, Error> {
    let mut rows = Vec::new();
    for (index, count) in marks {
        let name = names.get(usize::from(*index));
        let name = name.ok_or_else(|| error!("mark {index} is not in the journal's header"))?;
        rows.push((name.as_ref().to_string(), *count));
    }
    rows.extend(assertions.clone());
    Ok(rows)
}

fn violation_row(failure: FailureRecord) -> ViolationRow {
    ViolationRow {
        check: failure.check.into(),
        fingerprint: failure.fingerprint,
        phase: failure.phase,
        message: failure.message,
    }
}

/// Returns the kind and the duration in milliseconds of each election and recovery.
fn wait_rows(measures: &Metrics) -> Vec<(String, u64)> {
    let elections = measures
        .election_ms
        .iter()
        .map(|ms| ("no leader".to_string(), *ms));
    let recoveries = measures.recovery_ms.iter();
    let recoveries = recoveries.flat_map(|(kind, all)| all.iter().map(|ms| (kind.clone(), *ms)));
    elections.chain(recoveries).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn probes_include_assertions() {
        let names = ["election-better-vote"];
        let assertions = BTreeMap::from([("took over".to_string(), 2)]);
        let expected = vec![
            ("election-better-vote".to_string(), 3),
            ("took over".to_string(), 2),
        ];
        let rows = probe_rows(&[(0, 3)], &names, &assertions);
        assert_eq!(rows, Ok(expected));
        assert!(probe_rows(&[(2, 1)], &names, &assertions).is_err());
    }
}
