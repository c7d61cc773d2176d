//! Explains violations of registers, including registers that hold a string to which clients
//! append.
//!
//! The *core* is the set of conflicting calls that the linearizability search found. Each
//! explanation returns `None` if its pattern does not match. The parameters `written` and `read`
//! list the register's writes and reads, each with its value.

use super::lists::{ListRead, pieces};
use super::transactions::{external_reads, location_suffix};
use super::{
    Explanation, PATTERN_SEARCH_CALLS_MAX, Producer, Violation, caller, format_value, is_before,
    times,
};
use crate::intake::calls::CallOutcome;
use crate::intake::{CallInput, brief};
use crate::linear::Position;
use serde_json::Value;
use std::cell::LazyCell;
use zabsim_collections::CompactSort;

/// A change of the register's value that the core's calls observed, but that none of them made.
struct Change<'v> {
    from: &'v Value,
    to: &'v Value,
    /// The range of history positions in which the change must have occurred.
    span: (Position, Position),
}

/// The value that a compare-and-set (`cas`) expects. `None` for other operations.
fn cas_expected_value<'a>(call: &CallInput<'a>) -> Option<&'a Value> {
    let values = call.argument.as_array().filter(|_| call.f == "cas")?;
    values.iter().nth_back(1)
}

/// Formats the last characters of a string.
fn brief_end(text: &str) -> String {
    const CHARS_MAX: usize = 20;
    match text.char_indices().nth_back(CHARS_MAX) {
        None => Value::from(text).to_string(),
        Some((begin, _)) => format!("…{}", Value::from(&text[begin..])),
    }
}

impl<'a> Violation<'a> {
    /// Tries each explanation for a register, simplest first.
    pub(super) fn explain_register(&self) -> Option<Explanation<'a>> {
        let writes = |call: &CallInput<'a>| match call.f.as_str() {
            "write" | "put" => Some(call.argument),
            "cas" => call.argument.as_array()?.last(),
            _ => None,
        };
        if self.all().any(|call| call.f == "append") {
            return self.explain_appends();
        }
        if let Some(cas) = self.core.last().filter(|call| call.is_cas_mismatch()) {
            let expected = format_value(cas_expected_value(cas)?);
            let reason = format!(
                "the cas of {} returned false, but the register held the expected value {expected}",
                caller(cas)
            );
            return Some(reason.into());
        }
        let is_read = |call: &CallInput<'a>| matches!(call.f.as_str(), "read" | "get");
        let written = self.all().filter_map(|call| Some((call, writes(&call)?)));
        let written: Vec<(CallInput<'a>, &'a Value)> = written.collect();
        let read = self.succeeded().filter(is_read);
        let read: Vec<(CallInput<'a>, &'a Value)> = read.map(|call| (call, call.result)).collect();
        let stale = |call: CallInput<'a>| {
            let (verb, seen) = match call.f.as_str() {
                "read" | "get" => ("read", call.result),
                "cas" => ("replaced", cas_expected_value(&call)?),
                _ => return None,
            };
            self.explain_stale_read(call, verb, (None, self.initial), seen, &written, &read)
        };
        // Prefer a simple stale read, even if the search found a different violation first.
        let is_short = self.group.len() <= PATTERN_SEARCH_CALLS_MAX;
        let stale_read_outside_core = || self.succeeded().filter(|_| is_short).find_map(stale);
        (self.successful_core_calls().find_map(stale))
            .or_else(|| self.replaced_too_often(&written))
            .or_else(stale_read_outside_core)
            .or_else(|| self.conflicting_reads(&written, &read))
            .or_else(|| self.intervening_value())
            .or_else(|| self.cycle(super::cycles::REGISTER_EDGES_MAX))
            .or_else(|| self.impossible_value_sequence(&writes))
    }

    /// Finds a value that `cas` replaced more often than it was written.
    fn replaced_too_often(
        &self,
        written: &[(CallInput<'a>, &'a Value)],
    ) -> Option<Explanation<'a>> {
        let is_noop_cas = |call: &CallInput<'a>, value: &Value| {
            cas_expected_value(call) == Some(value)
                && call.argument.as_array().and_then(|values| values.last()) == Some(value)
        };
        let replacing: Vec<(CallInput<'a>, &'a Value)> = (self.succeeded())
            .filter_map(|call| Some((call, cas_expected_value(&call)?)))
            .filter(|(call, value)| !is_noop_cas(call, value))
            .collect();
        replacing
            .iter()
            .take(PATTERN_SEARCH_CALLS_MAX)
            .find_map(|(_, value)| {
                let all = replacing.iter().filter(|(_, other)| other == value);
                let mut all: Vec<CallInput<'a>> = all.map(|(call, _)| *call).collect();
                let writers = written
                    .iter()
                    .filter(|(by, other)| other == value && !is_noop_cas(by, value));
                let writers: Vec<CallInput<'a>> = writers.map(|(by, _)| *by).collect();
                let count = writers.len() + usize::from(**value == *self.initial);
                // Skip a value that was never written, because `explain_stale_read` covers that
                // case.
                if count == 0 || all.len() <= count {
                    return None;
                }
                all.compact_sort_by_key(|call| call.ret);
                let caller: Vec<String> = all.iter().map(|call| caller(call)).collect();
                let reason = format!(
                    "{} each replaced {}, but the register held that value only {}",
                    caller.join(" and "),
                    format_value(value),
                    times(count)
                );
                let mut explanation = self.explanation_for(reason, &all);
                explanation.cited_calls.extend(writers);
                Some(explanation)
            })
    }

    /// Finds concurrent reads of different values with no possible write between them.
    fn conflicting_reads(
        &self,
        written: &[(CallInput<'a>, &'a Value)],
        read: &[(CallInput<'a>, &'a Value)],
    ) -> Option<Explanation<'a>> {
        // Whether a write of `value` can be ordered between the reads `first` and `then`.
        let can_follow = |first: &CallInput<'a>, (then, value): &(CallInput<'a>, &'a Value)| {
            let mut writers = written.iter().filter(|(_, other)| other == value);
            writers.any(|(by, _)| by.ret > first.call && by.call < then.ret)
        };
        let of_core = read.iter().filter(|(by, _)| self.is_in_core(by));
        of_core.into_iter().find_map(|one| {
            let is_other = |two: &&(CallInput<'a>, &'a Value)| {
                one.1 != two.1
                    && !is_before(&one.0, &two.0)
                    && !is_before(&two.0, &one.0)
                    && !can_follow(&one.0, two)
                    && !can_follow(&two.0, one)
            };
            let two = read.iter().find(is_other)?;
            let reason = format!(
                "{} read {} and {} read {}, but no write of either value can be ordered between the two reads",
                caller(&one.0),
                format_value(one.1),
                caller(&two.0),
                format_value(two.1)
            );
            let mut explanation = self.explanation_for(reason, &[one.0, two.0]);
            // Mention the writer of each value if it is unique.
            for (_, value) in [one, two] {
                let mut writers = written.iter().filter(|(_, other)| other == value);
                if let (Some((writer, _)), None) = (writers.next(), writers.next()) {
                    explanation.cited_calls.push(*writer);
                }
            }
            Some(explanation)
        })
    }

    /// Explains a sequence of observed values that needs more writes than the history has. Applies
    /// only if the core's calls are successful and do not overlap. `writes` returns the value that
    /// a call writes, if any.
    fn impossible_value_sequence(
        &self,
        writes: &dyn Fn(&CallInput<'a>) -> Option<&'a Value>,
    ) -> Option<Explanation<'a>> {
        let core = &self.core;
        let is_sequential = core.windows(2).all(|two| is_before(&two[0], &two[1]));
        if !is_sequential || core.iter().any(|call| call.fate != CallOutcome::Ok) {
            return None;
        }
        // `held` is the sequence of values that the core's calls observed or wrote. `missing` holds
        // the changes in that sequence that no call of the core made.
        let mut held: Vec<&Value> = Vec::new();
        let mut missing: Vec<Change<'_>> = Vec::new();
        for (at, call) in core.iter().enumerate() {
            let seen = match call.f.as_str() {
                "read" | "get" => Some(call.result),
                _ => cas_expected_value(call),
            };
            let from = held.last().copied().unwrap_or(self.initial);
            if let Some(to) = seen.filter(|to| *to != from) {
                let begin = at.checked_sub(1).map_or(0, |before| core[before].call);
                let span = (begin, call.ret);
                missing.push(Change { from, to, span });
            }
            held.extend([seen, writes(call)].into_iter().flatten());
        }
        held.dedup();
        let to = missing.last()?.to;
        missing.retain(|change| change.to == to);
        // Whether a call outside the core may have written `value` within `change.span`.
        let may_have_written = |by: &CallInput<'a>, value: &Value, change: &Change<'_>| {
            let (begin, end) = change.span;
            writes(by) == Some(value)
                && by.ret > begin
                && by.call < end
                && core.iter().all(|call| call.call != by.call)
        };
        let could_cause = |by: &CallInput<'a>, change: &Change<'_>| {
            let may_have_held = |from: &Value| {
                let is_written = || {
                    self.all()
                        .any(|other| may_have_written(&other, from, change))
                };
                from != to && (from == change.from || is_written())
            };
            may_have_written(by, to, change) && cas_expected_value(by).is_none_or(may_have_held)
        };
        let writers = |changes: &[Change<'_>]| {
            let all = self.all();
            all.filter(|by| changes.iter().any(|change| could_cause(by, change)))
                .collect::<Vec<CallInput<'a>>>()
        };
        // Look for a set of changes that has fewer possible writers than changes. Start with only
        // the changes between the core's calls, which gives a shorter explanation. Then also
        // include the change that precedes the core.
        let later_change_count = missing.iter().filter(|change| change.span.0 > 0).count();
        let parts = [
            (
                &missing[missing.len() - later_change_count..],
                " in between",
            ),
            (&missing[..], ""),
        ];
        let too_few = (parts.into_iter())
            .map(|(changes, when)| (changes.len(), writers(changes), when))
            .find(|(changes, writers, _)| writers.len() < *changes);
        let (end, begin) = held.split_last()?;
        if begin.is_empty() {
            // The core is a single observation.
            let (caller, end) = (caller(core.first()?), format_value(end));
            let has_no_writer = matches!(&too_few, Some((_, writers, _)) if writers.is_empty());
            return has_no_writer.then(|| {
                format!("{caller} observed {end}, which no process could have written").into()
            });
        }
        let begin: Vec<String> = begin.iter().map(|value| format_value(value)).collect();
        let sequence_text = format!(
            "the value was {} and then {}",
            begin.join(", then "),
            format_value(end)
        );
        let Some((changes, writers, when)) = too_few else {
            // There are enough writes, but their preconditions or intervals conflict.
            let (begin, end) = (core.first()?.call, core.last()?.ret);
            let nearby_writes = self
                .all()
                .filter(|by| writes(by).is_some() && by.ret > begin && by.call < end);
            let nearby_writes: Vec<CallInput<'a>> = nearby_writes.collect();
            /// The maximum number of concurrent writes to display. If there are more, none are
            /// displayed.
            const NEARBY_WRITES_MAX: usize = 12;
            return Some(Explanation {
                cited_calls: if nearby_writes.len() > NEARBY_WRITES_MAX {
                    Vec::new()
                } else {
                    nearby_writes
                },
                ..format!(
                    "{sequence_text}, and no order of the other operations explains that sequence"
                )
                .into()
            });
        };
        let to = format_value(to);
        if writers.is_empty() {
            return Some(
                format!("{sequence_text}, but no process could have written {to}{when}").into(),
            );
        }
        /// The maximum number of possible writers to name in the reason.
        const NAMED_WRITERS_MAX: usize = 3;
        let mut names = writers
            .iter()
            .map(|by| format!("{} ({})", caller(by), by.place()));
        let few = match writers.len() {
            1 => format!(
                "one operation could have written it in that interval: {}",
                names.next()?
            ),
            few @ ..=NAMED_WRITERS_MAX => {
                let names = names.collect::<Vec<String>>().join(" and ");
                format!("{few} operations could have written it in that interval: {names}")
            }
            few => format!("{few} operations could have written it in that interval"),
        };
        Some(Explanation {
            cited_calls: writers,
            ..format!(
                "{sequence_text}: it changed to {to} {}, but only {few}",
                times(changes)
            )
            .into()
        })
    }

    /// Explains a read of a string by treating its appended pieces as list elements.
    fn explain_appends(&self) -> Option<Explanation<'a>> {
        if self.all().any(|call| call.f == "put") {
            return self.lost_text().map(Explanation::from);
        }
        let appends = self.all().filter(|call| call.f == "append");
        let appended: Vec<(CallInput<'a>, &'a str)> = appends
            .map(|call| Some((call, call.argument.as_str()?)))
            .collect::<Option<_>>()?;
        let known = appended.iter().map(|(_, piece)| *piece).collect();
        let quoted = |piece: &str| Value::from(piece).to_string();
        let mut reads = Vec::new();
        for call in self.successful_core_calls().filter(|call| call.f == "get") {
            let text = call.result.as_str().unwrap_or_default();
            let elements = match pieces(text, &known) {
                Ok(Some(pieces)) => pieces.into_iter().map(quoted).collect(),
                Ok(None) => return self.lost_text().map(Explanation::from),
                Err(valid_prefix) => {
                    let rest = brief(&text[valid_prefix.len()..].into());
                    let after = match valid_prefix {
                        "" => String::new(),
                        valid_prefix => format!(" after {}", brief_end(valid_prefix)),
                    };
                    let what = format!("{} read {rest}{after}", caller(&call));
                    return Some(format!("{what}, which no process appended").into());
                }
            };
            reads.push(ListRead {
                by: call,
                list_text: brief(call.result),
                place: String::new(),
                elements,
            });
        }
        let appended = appended.into_iter().map(|(by, piece)| (by, quoted(piece)));
        let appended: Vec<(CallInput<'a>, String)> = appended.collect();
        let later = |at: usize| reads[at + 1..].iter();
        let mut pairs =
            (reads.iter().enumerate()).flat_map(|(at, one)| later(at).map(move |two| (one, two)));
        let anomaly = (reads.iter().find_map(|read| read.find_anomaly(&appended)))
            .or_else(|| pairs.find_map(|(one, two)| one.find_conflict_with(two)));
        anomaly.map(|(reason, calls)| self.explanation_for(reason, &calls))
    }

    /// Finds text that disappeared although no `put` can have replaced it.
    fn lost_text(&self) -> Option<String> {
        self.successful_core_calls().find_map(|call| {
            let seen = call.result.as_str().filter(|_| call.f == "get")?;
            self.core.iter().find_map(|before| {
                let replaces = |put: &CallInput<'_>| {
                    put.f == "put" && put.ret > before.call && put.call < call.ret
                };
                if !is_before(before, &call) || self.all().any(|put| replaces(&put)) {
                    return None;
                }
                let (past_participle, part, is_present) = match before.f.as_str() {
                    "get" => {
                        let part = before.result.as_str()?;
                        ("read", part, seen.starts_with(part))
                    }
                    "append" => {
                        let part = before.argument.as_str()?;
                        ("appended", part, seen.contains(part))
                    }
                    _ => return None,
                };
                (!is_present && before.fate == CallOutcome::Ok).then(|| {
                    format!(
                        "{} read {}, but process {} had already {past_participle} {}, and no put removed it",
                        caller(&call),
                        brief(call.result),
                        before.process,
                        brief(&part.into())
                    )
                })
            })
        })
    }

    /// Explains why `call` cannot have observed the value `seen`: the value was never written, was
    /// written only later, or had been overwritten. `register` is the register's name if there are
    /// several, and `first` is its initial value. `verb` describes the observation, as in `read`.
    pub(super) fn explain_stale_read(
        &self,
        call: CallInput<'a>,
        verb: &str,
        (register, first): (Option<&Value>, &Value),
        seen: &Value,
        written: &[(CallInput<'a>, &Value)],
        read: &[(CallInput<'a>, &Value)],
    ) -> Option<Explanation<'a>> {
        let caller = caller(&call);
        let held = format_value(seen) + &register.map_or(String::new(), location_suffix);
        let is_other = |by: &CallInput<'_>| by.call != call.call;
        let writers: Vec<CallInput<'a>> = (written.iter())
            .filter(|(by, value)| *value == seen && is_other(by))
            .map(|(by, _)| *by)
            .collect();
        let is_initial = seen == first;
        if writers.is_empty() && !is_initial {
            let observation = format!("{caller} {verb} {held}");
            let producer = Producer {
                operations: &["write", "put"],
                past_tense: "wrote",
                infinitive: "to write it",
            };
            return Some(self.explain_unproduced_value(observation, seen, &producer));
        }
        if !writers.is_empty() && !is_initial && writers.iter().all(|writer| writer.call > call.ret)
        {
            return Some(format!("{caller} {verb} {held} before it was written").into());
        }
        // An observation of `seen` proves that its write had taken effect, even if that write's
        // outcome is unknown.
        let reads_seen_value = |by: &CallInput<'a>| {
            let register = register.unwrap_or(&Value::Null);
            let mut reads = external_reads(*by).into_iter();
            reads.any(|read| read.register == register && read.value == seen)
        };
        let has_single_writer = writers.len() == 1 && !is_initial;
        // The read of `seen` that completed first, if any.
        let witness = LazyCell::new(|| {
            self.succeeded()
                .filter(reads_seen_value)
                .min_by_key(|by| by.ret)
        });
        // Whether `by` proves that `call` cannot have observed `seen`. `by` wrote or read another
        // value. It must precede `call`, and no write of `seen` may fit between the two.
        let proves_overwritten = |by: &CallInput<'a>| {
            let is_seen =
                || reads_seen_value(by) || witness.is_some_and(|witness| is_before(&witness, by));
            let cannot_restore_value = |writer: &CallInput<'_>| {
                is_before(writer, by)
                    || writer.call > call.ret
                    || has_single_writer && writer.call != by.call && is_seen()
            };
            by.fate == CallOutcome::Ok
                && is_before(by, &call)
                && writers.iter().all(cannot_restore_value)
        };
        // The calls that may prove the overwrite, in order of preference. Each row holds whether
        // the calls must be in the core, the calls, and their verb.
        let others = [
            (true, written, "written"),
            (true, read, "read"),
            (false, written, "written"),
            (false, read, "read"),
        ];
        let mut others = others
            .into_iter()
            .flat_map(|(in_core, all, past_participle)| {
                let others = all
                    .iter()
                    .filter(move |(by, value)| self.is_in_core(by) == in_core && *value != seen);
                others.map(move |(by, value)| (*by, past_participle, *value))
            });
        let (by, past_participle, value) = others.find(|(by, ..)| proves_overwritten(by))?;
        let from = match is_initial && !seen.is_null() {
            true => " (the initial value)",
            false => "",
        };
        let reason = format!(
            "stale read: {caller} {verb} {held}{from}, but process {} had already {past_participle} {} and {} was not written again",
            by.process,
            format_value(value),
            format_value(seen)
        );
        // Include the read that proves that the write had taken effect.
        let is_written = writers.iter().all(|writer| is_before(writer, &by));
        let witness = (!is_written && !reads_seen_value(&by))
            .then(|| *witness)
            .flatten();
        let calls: Vec<CallInput<'a>> = witness.into_iter().chain([by, call]).collect();
        Some(self.explanation_for(reason, &calls))
    }
}
