//! Chooses which part of a long run to record in detail, because all of its events may not fit in
//! memory. Also formats the notes that tell the user what was omitted.

use zabsim_simulator::spec::limits::{Capture, Captured, StepWindow};
use zabsim_types::Time;
use zabsim_types::run::{RunReport, Topic};

/// The default number of events in a report that a browser has to load.
pub(crate) const VIEWER_EVENTS: usize = 250_000;

/// The default number of events in an SQLite report.
pub(crate) const TABLE_EVENTS: usize = 1_000_000;

/// Maximum number of lines in `trace.txt`.
const TRACE_LINES_MAX: usize = 3_000_000;

/// Returns the capture settings for `trace.txt`. A run stops when an invariant fails, so the
/// settings keep the end of a long trace, which shows the failure.
pub(crate) fn trace_file() -> Capture {
    Capture::default().trace_lines(TRACE_LINES_MAX, u64::MAX)
}

/// The note for a `trace.txt` that lacks the start of the run.
pub(crate) fn trace_note(captured: &Captured) -> Option<String> {
    let skipped = captured.trace_lines_skipped;
    (skipped > 0).then(|| {
        format!(
            "trace.txt is limited to the last {TRACE_LINES_MAX} events and omits the first \
             {skipped}"
        )
    })
}

/// Returns the time that an excerpt should include. In order of preference: the violation, the
/// first failover, the first fault.
pub(crate) fn focus(report: &RunReport) -> Time {
    // A violation's time is rounded down to a millisecond, so use the end of that millisecond.
    let violation = report.violation.as_ref();
    let violation = violation.map(|violation| Time::from_ms(violation.at_ms + 1));
    let fault = || Some(Time::from_ms(report.faults.first()?.at_ms));
    (violation.or_else(|| first_failover(report)).or_else(fault)).unwrap_or(Time::ZERO)
}

/// The time at which the second leader was established, or `None` if there was no failover.
pub(crate) fn first_failover(report: &RunReport) -> Option<Time> {
    let entries = report.timeline.iter();
    let mut leaders = entries.filter(|entry| entry.topic == Topic::Leader);
    leaders.nth(1).map(|entry| entry.at)
}

/// The note for a report that covers only `window`.
pub(crate) fn window_note(window: StepWindow, report: &RunReport) -> String {
    format!(
        "Partial report: it shows the events from {} to {} of a run that lasted {}. To see another \
         part, run `zabsim report` with --around TIME or a larger --max-events, and with \
         --execute if the run has real servers",
        window.from,
        window.until,
        Time::from_ms(report.virtual_ms)
    )
}
