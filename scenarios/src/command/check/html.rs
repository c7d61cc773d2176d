//! Builds the HTML report of `zabsim check`: selects the operations for the diagram, and writes the
//! verdict and explanation.

use std::collections::BTreeSet;
use zabsim_model::intake::calls::{CallOutcome, Calls, RawCall};
use zabsim_model::intake::verdict::Verdict;
use zabsim_model::linear::NEVER;
use zabsim_model::znode::{CheckedHistory, Conflict, Operation};
use zabsim_reports::{Bar, HistoryPage, Tone, history_page};
use zabsim_types::run;

/// The number of nearby operations to add to a counterexample that has only a generic explanation.
const CONTEXT_OPERATIONS: usize = 5;
/// The number of operations to show if there is no counterexample.
const PREVIEW_OPERATIONS: usize = 60;

/// Renders the report for a history of objects other than znodes. `input_summary` describes the
/// history. `part_label` names the key or element with the violation. An `objection` replaces the
/// verdict of a linearizable history.
pub(super) fn render_object_report(
    name: &str,
    input_summary: &str,
    calls: &Calls,
    (verdict, objection): (&Verdict, Option<(run::Verdict, &str)>),
    part_label: &str,
    hints: Vec<String>,
) -> String {
    let all = &calls.calls;
    let indices = |of: &[u32]| {
        of.iter()
            .map(|at| *at as usize)
            .collect::<BTreeSet<usize>>()
    };
    // `core` has the displayed operations of the counterexample, and `named` has the other
    // operations that the explanation mentions. `is_plain` is false if the explanation is generic.
    let (core, named, is_plain) = match verdict {
        Verdict::Illegal(cause) => (indices(&cause.shown), indices(&cause.named), cause.is_plain),
        _ => Default::default(),
    };
    let mut selected = &core | &named;
    if core.is_empty() {
        selected.extend(0..all.len().min(PREVIEW_OPERATIONS));
    } else if !is_plain {
        // Add the operations nearest to the end of the counterexample, preferring updates to reads.
        let last = core.iter().map(|at| all[*at].call).max().unwrap_or(0);
        let shares_key = |at: &usize| core.iter().any(|of| all[*of].key == all[*at].key);
        let is_candidate = |at: &usize| {
            !core.contains(at) && all[*at].fate != CallOutcome::Refused && shares_key(at)
        };
        let is_read = |at: usize| matches!(all[at].f.as_str(), "read" | "get" | "contains");
        let mut others: Vec<usize> = (0..all.len()).filter(is_candidate).collect();
        others.sort_by_key(|at| (is_read(*at), all[*at].call.abs_diff(last)));
        selected.extend(others.into_iter().take(CONTEXT_OPERATIONS));
    }
    let bar = |at: &usize| {
        let call: &RawCall = &all[*at];
        Bar {
            client: format!("process {}", call.process),
            text: call.words(),
            place: call.place(),
            call: u64::from(call.call),
            end: (call.ret != NEVER).then_some(u64::from(call.ret)),
            is_marked: core.contains(at),
            is_named: named.contains(at),
        }
    };
    let bars: Vec<Bar> = selected.iter().map(bar).collect();
    let (tone, headline, reason) = match verdict {
        _ if let Some((run::Verdict::Fail, text)) = objection => {
            (Tone::Bad, "Lost elements".to_owned(), text)
        }
        _ if let Some((_, text)) = objection => (Tone::Doubt, "Undecided".to_owned(), text),
        Verdict::Legal { .. } => (
            Tone::Good,
            "Linearizable".to_owned(),
            "A sequential order of the operations explains every result",
        ),
        Verdict::Illegal(cause) => (
            Tone::Bad,
            format!("Not linearizable{part_label}"),
            cause.reason.as_str(),
        ),
        Verdict::Unknown { .. } => (
            Tone::Doubt,
            format!("Undecided{part_label}"),
            "The search reached its limit; raise it with --effort",
        ),
    };
    let (mut remarks, mut steps) = (Vec::new(), &[][..]);
    if let Verdict::Illegal(cause) = verdict {
        steps = &cause.steps;
        if cause.shown.len() < cause.calls.len() {
            remarks.push(format!(
                "The full counterexample has {} operations; --json lists them.",
                cause.calls.len()
            ));
        }
    }
    remarks.extend(hints);
    history_page(&HistoryPage {
        name,
        understood: input_summary,
        tone,
        verdict: &headline,
        reason,
        steps,
        remarks: &remarks,
        hidden: all.len() - bars.len(),
        bars: &bars,
    })
}

/// Describes how the incorrect response differs from the expected one.
fn describe_differences(conflict: &Conflict) -> Option<String> {
    let client = conflict.parts.last()?.process.0;
    let each = (conflict.differences.iter()).map(|(what, actual, expected)| match what.as_str() {
        "answer" => format!("received {actual}; expected {expected}"),
        what => format!("received {what} {actual}; expected {expected}"),
    });
    let each: Vec<String> = each.collect();
    (!each.is_empty()).then(|| format!("client {client} {}", each.join("; ")))
}

/// Renders the report for a ZooKeeper history, with a diagram of the conflicting operations.
/// `input_summary` describes the history.
pub(super) fn render_znode_report(
    name: &str,
    input_summary: &str,
    result: &CheckedHistory,
    objection: Option<&str>,
) -> String {
    let conflict = result.conflict.as_ref();
    let bar = |operation: &Operation| {
        let mut text = operation.asked.clone();
        if let Some(response) = &operation.answered {
            text = format!("{text} → {response}");
        }
        if let Some(zxid) = operation.zxid {
            text = format!("{text} at {zxid}");
        }
        // A notification is instantaneous, so it starts and ends on the same line.
        let end = match (operation.call, operation.answer_line) {
            (None, _) => Some(operation.line),
            (Some(_), 0) => None,
            (Some(_), line) => Some(line),
        };
        Bar {
            client: format!("client {}", operation.process.0),
            text,
            place: format!("line {}", operation.line),
            call: operation.line,
            end,
            is_marked: true,
            is_named: false,
        }
    };
    let bars: Vec<Bar> = (conflict.iter())
        .flat_map(|conflict| &conflict.parts)
        .map(bar)
        .collect();
    let (tone, headline, reason) = match (conflict, &result.doubt) {
        (Some(conflict), _) => (
            Tone::Bad,
            format!("Not legal: {}", conflict.check),
            describe_differences(conflict).unwrap_or_else(|| conflict.sentence.clone()),
        ),
        (None, Some(doubt)) => (Tone::Doubt, "Undecided".to_owned(), doubt.message.clone()),
        (None, None) if let Some(text) = objection => {
            (Tone::Doubt, "Undecided".to_owned(), text.to_owned())
        }
        (None, None) => (
            Tone::Good,
            "Legal".to_owned(),
            "One transaction log explains all responses".to_owned(),
        ),
    };
    let remarks: Vec<String> = (conflict.iter())
        .filter(|conflict| !conflict.differences.is_empty())
        .map(|conflict| format!("According to the transaction log, {}.", conflict.sentence))
        .collect();
    history_page(&HistoryPage {
        name,
        understood: input_summary,
        tone,
        verdict: &headline,
        reason: &reason,
        steps: &[],
        remarks: &remarks,
        hidden: match bars.is_empty() {
            true => 0,
            false => {
                result.understood.operations as usize
                    - bars.len().min(result.understood.operations as usize)
            }
        },
        bars: &bars,
    })
}
