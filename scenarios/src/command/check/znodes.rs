//! Checks ZooKeeper histories, and formats the summary, verdict and counterexample.

use super::super::Output;
use super::super::input::Input;
use super::{Arguments, Checked, Progress, at, hints, html, now};
use serde_json::{Value, json};
use std::fmt::Write;
use std::path::Path;
use zabsim_model::intake::json_lines::is_surrounding_text;
use zabsim_model::intake::source::Source;
use zabsim_model::znode::{
    self, CheckedHistory, Conflict, HistorySummary, Operation, SearchResult, Settings,
};
use zabsim_types::{Error, HistoryKind, error};

/// The name that `--model` accepts.
pub(super) const MODEL: &str = "znode";

/// Whether the input starts like a ZooKeeper history.
pub(super) fn is_znode_history(input: &Input) -> bool {
    let Ok(mut source) = Source::of_json_lines(input.head()) else {
        return false;
    };
    loop {
        match source.take_line() {
            Ok(Some(line)) if is_surrounding_text(line.as_bytes()) => {}
            Ok(Some(line)) => return znode::begins(&line),
            _ => return false,
        }
    }
}

/// Checks one ZooKeeper history and prints the result.
pub(super) fn check(
    input: Input,
    arguments: &Arguments,
    output: &mut Output<'_>,
) -> Result<Checked, Error> {
    let start = now();
    let (file, name) = (input.file().to_owned(), input.name());
    if arguments.initial.is_some() {
        return Err(
            error!("{name}: --initial does not apply to ZooKeeper histories")
                .hint("omit it for this file"),
        );
    }
    let mut settings = Settings::default();
    settings.effort = arguments.effort.unwrap_or(settings.effort);
    settings.without_log = arguments.without_log;
    let mut progress = Progress::new(&name, output);
    let recording = znode::read(input.into_read(), &mut |bytes| progress.read(bytes));
    let recording = recording.map_err(at(&name))?;
    progress.done();
    let mut print_summary = |summary: &HistorySummary| {
        if !arguments.json {
            output.print(&format_summary(&name, summary));
        }
    };
    let result =
        znode::check_with_summary(&recording, &settings, &mut print_summary).map_err(at(&name))?;
    let wall_ms = start.elapsed().as_secs_f64() * 1_000.0;
    let has_success = (recording.events.iter()).any(|event| {
        matches!(
            event.kind,
            HistoryKind::Ok { .. } | HistoryKind::Fail { .. } | HistoryKind::Claim(_)
        )
    });
    let doubt = (result.is_legal() && !has_success).then_some(hints::NO_SUCCESS);
    let objection = doubt.map(hints::undecided);
    let verdict = doubt.map_or(result.verdict(), |_| zabsim_types::run::Verdict::Undecided);
    let mut json = result_as_json(&file, &result, wall_ms);
    if let Some(doubt) = doubt {
        (json["verdict"], json["warning"]) = (verdict.word().into(), doubt.into());
    }
    if !arguments.json {
        let text = objection.clone().unwrap_or_else(|| format_verdict(&result));
        output.print(&format!("  {text} ({wall_ms:.1} ms)\n"));
    }
    let page = (arguments.html.as_ref()).map(|_| {
        html::render_znode_report(
            &name,
            &format_summary(&name, &result.understood),
            &result,
            objection.as_deref(),
        )
    });
    Ok(Checked {
        page,
        verdict,
        json,
    })
}

/// The summary that is printed before the search.
fn format_summary(name: &str, summary: &HistorySummary) -> String {
    let text = summary.to_string();
    let lines: Vec<&str> = text.lines().collect();
    format!("{name}: znodes, {}\n", lines.join("\n  "))
}

/// Appends the violation, the conflicting operations, and the differences from the expected
/// response.
fn write_conflict(conflict: &Conflict, text: &mut String) {
    let _ = writeln!(
        text,
        "NOT LEGAL ({}): {}",
        conflict.check, conflict.sentence
    );
    for part in &conflict.parts {
        let _ = writeln!(text, "    {part}");
    }
    for (what, actual, expected) in &conflict.differences {
        let _ = writeln!(text, "    {what}: {actual}; expected {expected}");
    }
}

/// Formats the verdict, without a final newline.
fn format_verdict(result: &CheckedHistory) -> String {
    let CheckedHistory {
        understood,
        filled,
        conflict,
        doubt,
        explained,
        ..
    } = result;
    let mut text = String::new();
    match (conflict, doubt) {
        (Some(conflict), _) => {
            write_conflict(conflict, &mut text);
            let _ = write!(
                text,
                "  The first {explained} of {} responses are consistent.",
                understood.answered
            );
        }
        (None, Some(doubt)) => {
            let _ = match &filled.fill {
                SearchResult::Unknown { zxid } => write!(
                    text,
                    "UNDECIDED: the search reached the --effort limit after replaying {} \
                     transactions; the log found up to {zxid} explains {explained} of {} \
                     responses",
                    filled.effort, understood.answered
                ),
                _ => write!(
                    text,
                    "UNDECIDED: a log explains all {} responses, but it has a violation that \
                     depends on assumptions about {} updates with unknown outcome ({}): {}",
                    understood.answered, filled.unknown, doubt.check, doubt.message
                ),
            };
        }
        (None, None) => {
            let log = match filled.is_given {
                true => "the saved log",
                false => "one log",
            };
            let _ = write!(
                text,
                "legal: all {} responses follow from {log} of {} transactions, {} of them without \
                 a reply",
                understood.answered,
                filled.witness.txns.len(),
                filled.gaps
            );
            if filled.unknown > 0 {
                let _ = write!(
                    text,
                    "; of {} updates with unknown outcome, {} {}",
                    filled.unknown,
                    filled.happened,
                    if filled.is_given {
                        "took effect"
                    } else {
                        "must have taken effect"
                    }
                );
            }
        }
    }
    text
}

fn result_as_json(file: &Path, result: &CheckedHistory, wall_ms: f64) -> Value {
    let CheckedHistory {
        understood,
        filled,
        reports,
        conflict,
        doubt,
        explained,
    } = result;
    let (from, to) = understood.span;
    let checks: Vec<Value> = reports
            .iter()
            .map(|report| {
                let verdict = result.verdict_of(report).word();
                json!({ "name": report.name, "verdict": verdict, "examined": report.examined, "detail": report.detail })
            })
            .collect();
    let mut value = json!({
        "file": file.to_string_lossy(),
        "format": understood.source,
        "model": MODEL,
        "processes": understood.processes,
        "sessions": understood.sessions,
        "operations": {
            "all": understood.operations,
            "answered": understood.answered,
            "unknown": understood.unknown,
            "void": understood.void,
        },
        "notifications": understood.notifications,
        "notes": understood.notes,
        "span_ms": [from.as_ms(), to.as_ms()],
        "log": {
            "saved": filled.is_given,
            "transactions": filled.witness.txns.len(),
            "without_reply": filled.gaps,
            "unknown_that_happened": filled.happened,
            "effort": filled.effort,
        },
        "checks": checks,
        "verdict": result.verdict().word(),
        "longest_prefix": explained,
        "wall_ms": wall_ms,
    });
    let more = match (conflict, doubt) {
        (Some(conflict), _) => json!({
            "check": conflict.check,
            "detail": conflict.sentence,
            "contradiction": conflict.parts.iter().map(operation_as_json).collect::<Vec<_>>(),
            "operation": conflict.culprit.map(|at| operation_as_json(&conflict.parts[at])),
            "differences": conflict.differences.iter().map(|(what, actual, expected)| {
                json!({ "what": what, "answered": actual, "expected": expected })
            }).collect::<Vec<_>>(),
        }),
        (None, Some(doubt)) => {
            let reached = match &filled.fill {
                SearchResult::Unknown { zxid } => Some(zxid.to_string()),
                _ => None,
            };
            json!({ "reached": reached, "check": doubt.check, "detail": doubt.message })
        }
        (None, None) => json!({}),
    };
    if let (Value::Object(value), Value::Object(more)) = (&mut value, more) {
        value.extend(more);
    }
    value
}

fn operation_as_json(operation: &Operation) -> Value {
    json!({
        "line": operation.line,
        "answer_line": (operation.answer_line > 0).then_some(operation.answer_line),
        "call": operation.call,
        "process": operation.process.0,
        "session": operation.session.to_string(),
        "zxid": operation.zxid.map(|zxid| zxid.to_string()),
        "asked": operation.asked,
        "answered": operation.answered,
    })
}
