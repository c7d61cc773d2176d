//! Formats the summary, verdict and counterexample of a checked history, as text and as JSON.

use super::{History, run_verdict};
use serde_json::{Value, json};
use std::fmt::Write;
use zabsim_model::intake::bind::Object;
use zabsim_model::intake::calls::RawCall;
use zabsim_model::intake::leftovers::Left;
use zabsim_model::intake::verdict::{Counterexample, Verdict};
use zabsim_model::linear::{Limit, MEMORY_MAX, Prefix};

impl History {
    /// The summary that is printed before the search.
    pub(super) fn summary(&self) -> String {
        let calls = &self.calls;
        let [ok, refused, unknown] = self.counts;
        let mut text = format!(
            "{}: {}, checked as a {} ({})\n\
             \x20 {}, {}: {ok} ok, {refused} failed, {unknown} with unknown outcome",
            self.name,
            self.format.name(),
            self.model.title(),
            self.model_reason,
            pluralize(calls.processes, "process", "processes"),
            pluralize(calls.calls.len(), "operation", "operations"),
        );
        if calls.notes > 0 {
            let notes = pluralize(
                calls.notes as usize,
                "non-client entry",
                "non-client entries",
            );
            let _ = write!(text, "; {notes} ignored");
        }
        if let Some((line, process)) = &calls.first_stranger {
            let _ = write!(text, " (the first is on line {line}, by {process})");
        }
        if let Some((first, last)) = calls.span {
            let _ = write!(text, "; {:.3} s", (last - first) as f64 / 1e9);
        }
        text.push('\n');
        let open = calls.open();
        if open > 0 && !self.marks_end {
            let _ = writeln!(
                text,
                "  {open} still in flight at the last line; the format has no end marker, so the \
                 file may be truncated"
            );
        }
        text
    }

    /// Formats the verdict, without a final newline.
    pub(super) fn format_verdict(&self, verdict: &Verdict) -> String {
        match verdict {
            Verdict::Legal { parts: 0 | 1 } => {
                "  linearizable: an order was found and replayed".to_owned()
            }
            Verdict::Legal { parts } => format!(
                "  linearizable: an order was found and replayed for each of {parts} {}",
                self.object.parts(&self.calls)
            ),
            Verdict::Unknown {
                part,
                reached,
                of,
                limit,
            } => {
                let ended = match limit {
                    Limit::Effort => "the search reached the --effort limit".to_owned(),
                    Limit::Memory => format!(
                        "the search reached its memory limit of {} MiB",
                        MEMORY_MAX >> 20
                    ),
                };
                let effort = match limit {
                    Limit::Effort => "raise --effort, or ",
                    Limit::Memory => "",
                };
                format!(
                    "  UNDECIDED{}: {ended}; an order was found for {reached} of {of} events\n  \
                     hint: {effort}record each definite failure as failed, because every \
                     operation with an unknown outcome multiplies the orders to try",
                    self.part_label(part)
                )
            }
            Verdict::Illegal(reason) => self.format_counterexample(reason),
        }
    }

    /// Describes the elements that each queue has lost, without a final newline.
    pub(super) fn format_never_dequeued(&self, left: &[Left]) -> String {
        const SHOWN: usize = 8;
        let lines = left.iter().map(|left| {
            let count = left.elements.len();
            let shown = Vec::from_iter(left.elements.iter().take(SHOWN).map(Value::to_string));
            let explained = (left.unknown > 0).then(|| {
                format!(
                    "; dequeues with an unknown outcome can explain only {}",
                    left.unknown
                )
            });
            format!(
                "LOST{}: {} never dequeued ({}{}), although [{}] was invoked later and completed{}",
                self.part_label(&left.part),
                pluralize(
                    count,
                    "acknowledged element was",
                    "acknowledged elements were"
                ),
                shown.join(", "),
                if count > SHOWN { ", …" } else { "" },
                self.call(left.drain),
                explained.unwrap_or_default()
            )
        });
        Vec::from_iter(lines).join("\n  ")
    }

    pub(super) fn never_dequeued_json(&self, left: &Left) -> Value {
        let drain = self.call(left.drain);
        json!({
            "part": left.part,
            "elements": left.elements,
            "drain": { "line": drain.line, "process": drain.process, "says": drain.to_string() },
            "unknown_dequeues": left.unknown,
        })
    }

    fn format_counterexample(&self, reason: &Counterexample) -> String {
        let mut text = format!(
            "  NOT LINEARIZABLE{}: {}\n",
            self.part_label(&reason.part),
            reason.reason
        );
        for step in &reason.steps {
            let _ = writeln!(text, "    – {step}");
        }
        for at in &reason.shown {
            let _ = writeln!(text, "    {}", self.call(*at));
        }
        let core = match (reason.is_minimal, reason.shown == reason.calls) {
            (true, true) => "This counterexample is minimal.".to_owned(),
            (false, true) => "This counterexample may not be minimal.".to_owned(),
            (is_minimal, false) => format!(
                "The full counterexample has {} operations (listed by --json) and {}.",
                reason.calls.len(),
                match is_minimal {
                    true => "is minimal",
                    false => "may not be minimal",
                }
            ),
        };
        let _ = write!(text, "  {core}");
        // `next` is the operation that ends the longest linearizable prefix. If the explanation is
        // specific (`is_plain`) and does not involve `next`, it concerns a different violation, so
        // omit the prefix.
        let next = reason.prefix.next;
        if reason.is_plain && !reason.calls.contains(&next) && !reason.named.contains(&next) {
            return text;
        }
        let _ = write!(text, " {}", self.describe_prefix(&reason.prefix));
        let order_end = last_operations(&reason.prefix.order);
        if !order_end.is_empty() {
            text.push_str("\n  One linearization of that prefix ends with:");
            for at in order_end {
                let _ = write!(text, "\n    {}", self.call(*at));
            }
            text.push_str("\n ");
        }
        text
    }

    /// Returns the history's operation with index `at`.
    fn call(&self, at: u32) -> &RawCall {
        &self.calls.calls[at as usize]
    }

    /// Describes the longest linearizable prefix.
    fn describe_prefix(&self, prefix: &Prefix) -> String {
        let operations = match prefix.returned {
            1 => "operation".to_owned(),
            count => format!("{count} operations"),
        };
        let next = self.call(prefix.next);
        match (prefix.last, prefix.is_longest) {
            (Some(last), true) => format!(
                "The history is linearizable through the first {operations} to complete, up to \
                 [{}], but not with [{next}].",
                self.call(last)
            ),
            (None, true) => {
                format!("The first operation to complete is already impossible: [{next}].")
            }
            (Some(last), false) => format!(
                "The history is linearizable through at least the first {operations} to complete, \
                 up to [{}]; the search for a longer prefix reached the --effort limit.",
                self.call(last)
            ),
            (None, false) => {
                "The search for a linearizable prefix reached the --effort limit.".to_owned()
            }
        }
    }

    /// Names the key or element that a verdict applies to, as in ` (key 2)`. Returns an empty
    /// string if `part` is empty.
    pub(super) fn part_label(&self, part: &str) -> String {
        match part {
            "" => String::new(),
            part if self.object == Object::MultiRegister => {
                format!(" (registers that share transactions with {part})")
            }
            part => format!(
                " ({} {part})",
                self.object.parts(&self.calls).trim_end_matches('s')
            ),
        }
    }

    pub(super) fn as_json(&self, verdict: &Verdict, wall_ms: f64) -> Value {
        let calls = &self.calls;
        let [ok, failed, unknown] = self.counts;
        let mut value = json!({
            "file": self.file,
            "format": self.format.name(),
            "model": self.model.name(),
            "model_because": self.model_reason,
            "processes": calls.processes,
            "operations": { "all": calls.calls.len(), "ok": ok, "failed": failed, "unknown": unknown },
            "open_at_end": calls.open(),
            "non-client entries": calls.notes,
            "span": calls.span.map(|(first, last)| [first, last]),
            "verdict": run_verdict(verdict).word(),
            "wall_ms": wall_ms,
        });
        let more = match verdict {
            Verdict::Legal { parts } => json!({ "parts": parts }),
            Verdict::Unknown {
                part,
                reached,
                of,
                limit,
            } => json!({
                "part": part,
                "reached": reached,
                "events": of,
                "limit": match limit {
                    Limit::Effort => "effort",
                    Limit::Memory => "memory",
                },
            }),
            Verdict::Illegal(reason) => {
                let one = |at: u32| {
                    let call = self.call(at);
                    json!({ "line": call.line, "process": call.process, "says": call.to_string() })
                };
                let all =
                    |calls: &[u32]| -> Vec<Value> { calls.iter().copied().map(one).collect() };
                let prefix = &reason.prefix;
                json!({
                    "part": reason.part,
                    "detail": match reason.steps.is_empty() {
                        true => reason.reason.clone(),
                        false => format!("{}: {}", reason.reason, reason.steps.join("; ")),
                    },
                    "operations_in_conflict": all(&reason.calls),
                    "is_minimal": reason.is_minimal,
                    // The number of completed operations in the prefix. A lower bound unless
                    // `is_longest`.
                    "longest_prefix": prefix.returned,
                    "is_longest": prefix.is_longest,
                    "prefix_ends_with": prefix.last.map(one),
                    "prefix_ends_before": one(prefix.next),
                    "prefix_order_ends": all(last_operations(&prefix.order)),
                })
            }
        };
        if let (Value::Object(value), Value::Object(more)) = (&mut value, more) {
            value.extend(more);
        }
        value
    }
}

fn pluralize(count: usize, singular: &str, plural: &str) -> String {
    format!("{count} {}", if count == 1 { singular } else { plural })
}

/// The last few operations of a linearization, for display.
fn last_operations(order: &[u32]) -> &[u32] {
    const SHOWN: usize = 5;
    &order[order.len().saturating_sub(SHOWN)..]
}
