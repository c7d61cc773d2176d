//! `zabsim diff`: shows the first difference between two saved runs, and its consequences.

use super::Output;
use super::saved_run::{Execution, Reopened, SavedRun, first_difference};
use std::collections::BTreeMap;
use std::path::PathBuf;
use zabsim_reports::in_words;
use zabsim_runner::run::{RunSettings, counts};
use zabsim_simulator::spec::limits::{Capture, Captured, TRACE_CHECKPOINT_EVENTS};
use zabsim_simulator::{RunContext, TraceLine};
use zabsim_types::run::{RunReport, TimelineEntry};
use zabsim_types::timeline::TimelineEvent;
use zabsim_types::{CallId, Error, HistoryEvent, HistoryKind, Op, ProcessId, Time, text};

#[derive(clap::Args)]
pub(super) struct Arguments {
    /// Read the first run from this run.json or its directory
    one: PathBuf,
    /// Read the second run from this run.json or its directory
    other: PathBuf,
    #[command(flatten)]
    execution: Execution,
}

/// The number of common events shown before the first difference.
const CONTEXT_EVENTS: usize = 3;

/// The number of trace events that are kept each time a run is executed again.
const TRACE_WINDOW_EVENTS: u64 = 2 * TRACE_CHECKPOINT_EVENTS;

/// The maximum number of differing timeline lines shown per run.
const TIMELINE_LINES_MAX: usize = 12;

pub(super) fn diff(arguments: &Arguments, output: &mut Output<'_>) -> Result<u8, Error> {
    let runs = [
        SavedRun::read(&arguments.one, arguments.execution)?,
        SavedRun::read(&arguments.other, arguments.execution)?,
    ];
    // The traces of long runs do not fit in memory. The first pass keeps the start of each trace
    // and periodic checkpoints. If the traces diverge later, a second pass captures the events
    // around the first checkpoint that differs.
    let mut pass = rerun(&runs, TRACE_WINDOW_EVENTS);
    if let Some(end) = second_pass_end(&pass) {
        drop(pass);
        pass = rerun(&runs, end);
    }
    let [(one, kept), (other, _)] = pass;
    let [mut one, mut other] = [one, other].map(|Reopened { finished, remark }| {
        if let Some(remark) = remark {
            output.warning(&remark);
        }
        finished
    });
    // A run that could not be reproduced has no trace, so only its history and counters can be
    // compared.
    let text = match (one.trace.take(), other.trace.take()) {
        (Some(left), Some(right)) => {
            render_first_difference(&left.lines, &right.lines, kept.trace_lines_skipped)
        }
        _ => {
            // Different builds may compute different hashes for the same run.
            let (left, right) = (&one.report, &other.report);
            let is_same = one.history == other.history
                && counts(left) == counts(right)
                && (left.trace_hash == right.trace_hash || left.version != right.version);
            (!is_same).then(String::new)
        }
    };
    if text.is_some() && runs.iter().any(SavedRun::needs_execution) {
        output.note("comparing saved data only; pass --execute to find the first differing event");
    }
    let Some(mut text) = text else {
        output.print(&format!(
            "The runs are identical: {} events.\n",
            one.report.events
        ));
        return Ok(0);
    };
    if let Some(response) = first_differing_response(&one.history, &other.history) {
        text += &response;
    }
    text += &render_consequences(&one.report, &other.report);
    output.print(text.trim_start());
    Ok(1)
}

/// Reruns both runs and keeps their traces for up to [`TRACE_WINDOW_EVENTS`] events before `end`.
fn rerun(runs: &[SavedRun; 2], end: u64) -> [(Reopened, Captured); 2] {
    let start = end - TRACE_WINDOW_EVENTS;
    runs.each_ref().map(|run| {
        // Both traces must begin at the event `start`, so keep fewer lines of a run that ends
        // before `end`.
        let lines = run.report.events.min(end).saturating_sub(start);
        let capture = Capture::default().trace_lines(lines as usize, end);
        let reopened = run.reopen(RunSettings {
            keep_trace: true,
            context: RunContext::default().capturing(capture),
            ..RunSettings::default()
        });
        let captured = reopened.finished.captured.clone();
        (reopened, captured)
    })
}

/// Returns the event number at which a second pass must end to capture the first difference, or
/// `None` if the first pass is enough.
fn second_pass_end([(one, left), (other, right)]: &[(Reopened, Captured); 2]) -> Option<u64> {
    let (one, other) = (&one.finished, &other.finished);
    let is_start_same = one.trace.is_some() && one.trace == other.trace;
    if !is_start_same || one.report.trace_hash == other.report.trace_hash {
        return None;
    }
    let checkpoints = left.trace_checkpoints.iter().zip(&right.trace_checkpoints);
    let same = checkpoints
        .take_while(|(left, right)| left == right)
        .count() as u64;
    Some((same + 1) * TRACE_CHECKPOINT_EVENTS).filter(|end| *end > TRACE_WINDOW_EVENTS)
}

/// Renders the first differing event with its context, or returns `None` if the traces are equal.
/// `skipped` is the number of events before the captured window.
fn render_first_difference(
    left: &[TraceLine],
    right: &[TraceLine],
    skipped: u64,
) -> Option<String> {
    let at = first_difference(left, right)?;
    let same = skipped + at as u64;
    let mut text = format!("{same} events are identical.\n\nFirst difference\n");
    for line in &left[at.saturating_sub(CONTEXT_EVENTS)..at] {
        text += &format!("  both   {line}\n");
    }
    for (name, lines) in [("one", left), ("other", right)] {
        let line = lines
            .get(at)
            .map_or("(the run ends)".to_string(), TraceLine::to_string);
        text += &format!("  {name:<5}  {line}\n");
    }
    Some(text)
}

/// A client, its request and the rendered response.
type Response<'a> = (ProcessId, &'a Op, String);

/// Returns the responses of a history in order of arrival, each with its time and call ID.
fn responses(history: &[HistoryEvent]) -> Vec<(Time, CallId, Response<'_>)> {
    let mut sent = BTreeMap::new();
    let mut responses = Vec::new();
    for event in history {
        let (id, response) = match &event.kind {
            HistoryKind::Invoke { id, request } => {
                sent.insert(*id, request);
                continue;
            }
            HistoryKind::Ok { id, result, .. } => (id, text::result(Ok(result))),
            HistoryKind::Fail { id, error, .. } => (id, text::result(Err(error))),
            HistoryKind::Info { id, error, .. } => (id, format!("no response ({error})")),
            _ => continue,
        };
        if let Some(request) = sent.get(id) {
            responses.push((event.time, *id, (event.process, *request, response)));
        }
    }
    responses
}

/// Renders the first call that has the same request but different responses in the two histories.
fn first_differing_response(one: &[HistoryEvent], other: &[HistoryEvent]) -> Option<String> {
    let right: BTreeMap<CallId, (Time, Response<'_>)> = responses(other)
        .into_iter()
        .map(|(at, id, response)| (id, (at, response)))
        .collect();
    responses(one)
        .into_iter()
        .find_map(|(at, id, (who, request, left))| {
            let (then, (_, sent, right)) = right.get(&id)?;
            (*sent == request && *right != left).then(|| {
                let sent = text::short(text::op(request), REQUEST_CHARS_MAX);
                format!(
                    "\n\
                     First differing response\n\
                     \x20 c{} sent {sent}\n\
                     \x20 one    {at:>10}  {left}\n\
                     \x20 other  {then:>10}  {right}\n",
                    who.0,
                    at = at.to_string(),
                    then = then.to_string(),
                )
            })
        })
}

/// The maximum number of characters shown of a request.
const REQUEST_CHARS_MAX: usize = 160;

/// Renders the timeline entries that only one run has, and how each run ended. Entries that differ
/// only in time count as equal.
fn render_consequences(one: &RunReport, other: &RunReport) -> String {
    let mut text = "\nConsequences\n".to_string();
    for (name, report, counterpart) in [("one", one, other), ("other", other, one)] {
        let mut unmatched: BTreeMap<(&str, String), usize> = BTreeMap::new();
        for line in &counterpart.timeline {
            *unmatched.entry(comparison_key(line)).or_default() += 1;
        }
        let mut lines =
            report
                .timeline
                .iter()
                .filter(|line| match unmatched.get_mut(&comparison_key(line)) {
                    Some(left) if *left > 0 => {
                        *left -= 1;
                        false
                    }
                    _ => true,
                });
        for line in lines.by_ref().take(TIMELINE_LINES_MAX) {
            let who = if line.who.is_empty() { "--" } else { &line.who };
            text += &format!(
                "  {name:<5}  {:>10}  {who:<3}  {}\n",
                line.at.to_string(),
                line.text()
            );
        }
        match lines.count() {
            0 => {}
            more => text += &format!("  {name:<5}  … and {more} more lines\n"),
        }
    }
    text += "\nVerdicts\n";
    for (name, report) in [("one", one), ("other", other)] {
        let reason = report.violation.as_ref();
        let reason = reason.map_or(String::new(), |violation| {
            format!(": {}: {}", violation.check, in_words(violation))
        });
        let (ops, leaders) = (report.client_ops.ok, report.elections);
        text += &format!(
            "  {name:<5}  {}, {leaders} leaders, {ops} operations succeeded{reason}\n",
            report.verdict.word()
        );
    }
    text
}

/// Returns the actor and text of an entry, without details such as durations and counts.
fn comparison_key(line: &TimelineEntry) -> (&str, String) {
    let what = match line.event() {
        TimelineEvent::Other => line.text(),
        event => event.headline(false),
    };
    (&line.who, what)
}
