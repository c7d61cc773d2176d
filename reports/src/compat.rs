//! The released functions that take the released [`RunReport`]. The rest of the crate never uses
//! this module.

use crate::internal::{self as engine, ClientHistory, Detail, ExtraFile, SaveError};
use std::collections::BTreeMap;
use std::io::{self, Write};
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use zabsim_types::Time;
use zabsim_types::internal::facts::{Facts, Untyped};
use zabsim_types::internal::released::{Released, all_to_engine};
use zabsim_types::recording::Recording;
use zabsim_types::run::{RunReport, TimelineEntry};

/// Renders the explanation. `guarantee` states what the violated check verifies, and `writes`
/// describes the transactions that the violation mentions.
pub fn explain(
    report: &RunReport,
    recording: &Recording,
    guarantee: Option<&str>,
    writes: &[String],
) -> String {
    engine::explain(&upgraded(report), recording, guarantee, writes)
}

/// Like [`explain()`], but also uses `history` to describe znodes, stale reads and writes that took
/// effect without a response.
pub fn explain_with_history(
    report: &RunReport,
    recording: &Recording,
    history: ClientHistory<'_>,
    guarantee: Option<&str>,
    writes: &[String],
) -> String {
    engine::explain_with_history(&upgraded(report), recording, history, guarantee, writes)
}

/// Renders the report, including a final newline.
pub fn render(report: &RunReport, detail: Detail<'_>) -> String {
    engine::render(&upgraded(report), detail)
}

/// Renders the short report without its hints about `-v`, for commands that lack that flag.
pub fn render_without_hints(report: &RunReport) -> String {
    engine::render_without_hints(&upgraded(report))
}

/// Renders `entries` as indented and escaped lines. The entries must come from the timeline of
/// `report`. If there are too many, the least important ones are omitted, and a last line counts
/// them.
pub fn timeline_excerpt(report: &RunReport, entries: &[TimelineEntry]) -> Vec<String> {
    engine::timeline_excerpt(&upgraded(report), &all_to_engine(entries))
}

/// Describes in one line why a run did not meet its expectations.
pub fn reason(report: &RunReport) -> String {
    engine::reason(&upgraded(report))
}

/// The contents that [`save`] writes.
pub struct Saved<'a> {
    /// The contents of `run.json`.
    pub report: &'a RunReport,
    /// Writes `history.jsonl`.
    pub history: &'a dyn Fn(&mut dyn Write) -> io::Result<()>,
    /// The contents of `scenario.toml`: the concrete scenario for this seed.
    pub scenario: &'a str,
    /// The contents of `trace.txt`, if the run recorded a trace.
    pub trace: Option<&'a str>,
    /// The output files of the run's programs, by name.
    pub left: &'a BTreeMap<String, Vec<u8>>,
}

/// Writes a run into `dir`, creating the directory or replacing an earlier run. Returns the paths
/// of the files. Fails if `run.json` exceeds `RUN_BYTES_MAX`, because zabsim refuses to load a
/// larger file.
pub fn save(dir: &Path, run: &Saved<'_>) -> Result<Vec<PathBuf>, SaveError> {
    save_with(dir, run, &[])
}

/// Like [`save`], and also streams additional files, which may be too large for memory.
pub fn save_with(
    dir: &Path,
    run: &Saved<'_>,
    extra_files: &[ExtraFile<'_>],
) -> Result<Vec<PathBuf>, SaveError> {
    let run = engine::Saved {
        report: &run.report.to_engine(),
        history: run.history,
        scenario: run.scenario,
        trace: run.trace,
        files: run.left,
    };
    engine::save_with(dir, &run, extra_files)
}

/// The inputs of a run's HTML report.
pub struct RunPage<'a> {
    /// The run's verdict, timeline and checks.
    pub report: &'a RunReport,
    /// The run's recorded events.
    pub picture: &'a Recording,
    /// The guarantee of the violated check, if any.
    pub promise: Option<&'a str>,
    /// One sentence for each transaction that the violation mentions.
    pub writes: &'a [String],
    /// The smallest known scenario that fails in the same way, if any.
    pub minimal: Option<&'a str>,
}

impl RunPage<'_> {
    fn with_engine<T>(&self, render: impl FnOnce(&engine::RunPage<'_>) -> T) -> T {
        render(&engine::RunPage {
            report: &upgraded(self.report),
            picture: self.picture,
            promise: self.promise,
            writes: self.writes,
            minimal: self.minimal,
            location: None,
        })
    }
}

/// Renders the report as HTML.
pub fn run_page(page: &RunPage<'_>) -> io::Result<String> {
    page.with_engine(engine::run_page)
}

/// Renders the report of a run whose recording covers only `window`. `notice` appears at the top.
pub fn partial_run_page(
    page: &RunPage<'_>,
    window: &RangeInclusive<Time>,
    notice: Option<&str>,
) -> io::Result<String> {
    page.with_engine(|page| engine::partial_run_page(page, window, notice))
}

/// Drops the operations, holds, server states and znode values that do not affect `window`.
/// Operations that the violation refers to are always kept.
pub fn trim_recording(recording: &mut Recording, window: &RangeInclusive<Time>) {
    let message = recording
        .violation
        .as_ref()
        .map(|found| Untyped(&found.message));
    let zxids = Facts::of(message).zxids;
    engine::trim_to_window(recording, window, &zxids);
}

/// Converts a report, and restores the typed data that the released type cannot hold.
fn upgraded(report: &RunReport) -> zabsim_types::internal::run::RunReport {
    let mut report = report.to_engine();
    engine::upgrade(&mut report);
    report
}

/// Describes a violation in one line.
pub fn in_words(violation: &zabsim_types::run::Violation) -> String {
    crate::violation::in_words(&violation.clone().into())
}
