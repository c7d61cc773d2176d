//! Saves and reads `recording.json.gz`, the recording of a saved run.
//!
//! Reports need a recording. Simulating the run again provides one, unless the run has real servers
//! or an upgrade has changed it. A run with real servers therefore always keeps its recording, and
//! any other run keeps one if it fails.

use crate::run::{Finished, InputSource, RunSettings, run_as};
use flate2::Compression;
use flate2::write::GzEncoder;
use serde::{Deserialize, Serialize};
use std::io::BufWriter;
use std::path::Path;
use zabsim_format::format::Scenario;
use zabsim_simulator::RunContext;
use zabsim_simulator::spec::limits::{Capture, StepWindow};
use zabsim_store::read_bounded;
use zabsim_types::recording::Recording;
use zabsim_types::run::RunReport;
use zabsim_types::{Error, Time, error};

/// The name of the file in a saved run's directory.
pub const FILE: &str = "recording.json.gz";

const SCHEMA: u32 = 1;

/// The maximum number of steps that are saved.
const STEPS_MAX: usize = 50_000;

/// A failed run with built-in servers and more events is not simulated again for its recording.
const EVENTS_MAX: u64 = 1_000_000;

/// The maximum size of the uncompressed file.
const BYTES_MAX: u64 = 256 << 20;

/// The contents of the file.
#[derive(Serialize, Deserialize)]
struct File<R> {
    schema: u32,
    /// Identifies the run, because a later run that is saved to the same directory may have no
    /// recording.
    trace_hash: String,
    /// The period that the steps cover, or `None` for the whole run.
    window: Option<StepWindow>,
    recording: R,
}

/// Whether a run of `scenario` that will be saved must be recorded while it executes.
pub fn is_needed(scenario: &Scenario) -> bool {
    scenario.plan.ensemble.real_servers.is_some()
}

/// Limits `capture` to the steps that are saved. A run stops soon after a violation, so these are
/// the last ones.
pub fn bounded(capture: Capture) -> Capture {
    capture.steps(STEPS_MAX, Time(u64::MAX))
}

/// Adds [`FILE`] to the run's files, if the run should keep its recording and that is within the
/// limits. If [`is_needed`] is true, the run must have been recorded with a [`bounded`] capture.
pub fn add(finished: &mut Finished) {
    let bytes = match is_needed(&finished.generated) {
        true => compress(finished),
        false => record_failure(finished).and_then(|again| compress(&again)),
    };
    finished
        .files
        .extend(bytes.map(|bytes| (FILE.to_string(), bytes)));
}

/// Simulates a failed run again, from its recorded inputs, and records the steps around its
/// violation. Returns `None` if the run passed, is too long or does not reproduce.
fn record_failure(finished: &Finished) -> Option<Finished> {
    let (report, scenario) = (&finished.report, &finished.generated);
    let violation = report
        .violation
        .as_ref()
        .filter(|_| report.events <= EVENTS_MAX)?;
    let capture = Capture::default().steps(STEPS_MAX, Time::from_ms(violation.at_ms + 1));
    let settings = RunSettings {
        record: true,
        input: finished.inputs.clone().map(InputSource::Recorded),
        context: RunContext::default().capturing(capture),
        ..RunSettings::default()
    };
    let mut again = run_as(scenario, &report.scenario, scenario.seed?, settings);
    again.restore_verdict(report);
    (again.report.trace_hash == report.trace_hash).then_some(again)
}

/// Returns the contents of the file, or `None` if the run has no recording or it is too large.
fn compress(finished: &Finished) -> Option<Vec<u8>> {
    let file = File {
        schema: SCHEMA,
        trace_hash: finished.report.trace_hash.clone(),
        window: finished.captured.window,
        recording: finished.recording.as_ref()?,
    };
    let mut out = BufWriter::new(GzEncoder::new(Vec::new(), Compression::fast()));
    serde_json::to_writer(&mut out, &file).ok()?;
    let bytes = out.into_inner().ok()?.finish().ok()?;
    // A gzip file ends with its uncompressed size, modulo 2^32.
    let size = u32::from_le_bytes(*bytes.last_chunk()?);
    (u64::from(size).max(bytes.len() as u64) <= BYTES_MAX).then_some(bytes)
}

/// Reads the recording of the run with this report, and the period that its steps cover. Returns
/// `None` if the file is missing or belongs to another run.
///
/// # Errors
/// Fails if the file is damaged, too large or from a later release.
pub fn read(
    file: &Path,
    report: &RunReport,
) -> Result<Option<(Recording, Option<StepWindow>)>, Error> {
    if !file.exists() {
        return Ok(None);
    }
    let invalid = |reason: Error| reason.within(file.display());
    let text = read_bounded(file, BYTES_MAX, "recording").map_err(invalid)?;
    let saved: File<Recording> = serde_json::from_str(&text)
        .map_err(|error| invalid(error!("invalid recording: {error}")))?;
    if saved.schema != SCHEMA {
        return Err(invalid(error!(
            "saved with schema {}; this build reads schema {SCHEMA}",
            saved.schema
        )));
    }
    Ok((saved.trace_hash == report.trace_hash).then_some((saved.recording, saved.window)))
}
