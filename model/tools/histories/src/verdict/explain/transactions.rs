//! Explains anomalies of transactions, such as aborted, intermediate and fractured reads, lost
//! updates and write skew.
//!
//! A transaction is a list of *micro-operations*: reads, writes and appends on named registers. The
//! *core* is the set of conflicting calls that the linearizability search found. Each explanation
//! returns `None` if its pattern does not match.

use super::lists::{Anomaly, ListRead};
use super::{Explanation, Violation, caller, format_value, is_before};
use crate::intake::calls::steps::{Kind, Step, is_step_list};
use crate::intake::{CallInput, aborted_steps, done, first_values, name};
use serde_json::{Map, Value};
use std::collections::BTreeMap;
use zabsim_collections::CompactSort;

/// The maximum number of edges in the explanation of a cycle. More are too hard to follow.
pub(super) const EDGES_MAX: usize = 24;

/// A read whose result depends on other transactions, because its own transaction has not
/// overwritten the register.
#[derive(Clone, Copy)]
pub(super) struct ExternalRead<'a> {
    /// The transaction that contains the read.
    pub by: CallInput<'a>,
    pub register: &'a Value,
    pub value: &'a Value,
    /// The number of elements that the same transaction had appended to the register before the
    /// read.
    own_appends: usize,
}

/// Formats a register as in ` in x`. Empty for the single unnamed register.
pub(super) fn location_suffix(register: &Value) -> String {
    match register {
        Value::Null => String::new(),
        register => format!(" in {}", name(register)),
    }
}

/// The elements of a list. Any other value, such as nil, counts as an empty list.
pub(super) fn list(value: &Value) -> &[Value] {
    value.as_array().map(Vec::as_slice).unwrap_or_default()
}

impl<'a> Violation<'a> {
    /// Tries each explanation for transactions, simplest first.
    pub(super) fn explain_transactions(&self) -> Option<Explanation<'a>> {
        // The number of calls near the core to search for a simple anomaly. Such an anomaly is
        // preferred to a complex one, even if it is not part of the core.
        const NEARBY_CALLS_MAX: usize = 200;
        let last = self.core.last()?.call;
        let mut nearby_calls: Vec<CallInput<'a>> = self.succeeded().collect();
        nearby_calls.compact_sort_by_key(|call| call.call.abs_diff(last));
        nearby_calls.truncate(NEARBY_CALLS_MAX);
        (self
            .simple_anomaly(self.successful_core_calls())
            .or_else(|| self.simple_anomaly(nearby_calls.into_iter())))
        .or_else(|| self.intervening_value())
        .or_else(|| self.cycle(EDGES_MAX))
    }

    /// Finds an anomaly in the reads of one or two of `transactions`.
    fn simple_anomaly(
        &self,
        transactions: impl Iterator<Item = CallInput<'a>>,
    ) -> Option<Explanation<'a>> {
        let mut reads = Vec::new();
        let mut inconsistency = None;
        for call in transactions {
            let seen = external_reads(call);
            inconsistency = inconsistency.or_else(|| Some((internal_inconsistency(&call)?, call)));
            reads.extend(seen);
        }
        // Try the simplest anomalies first.
        let unwritten = reads
            .iter()
            .find_map(|seen| Some((self.explain_unwritten_value(seen)?, seen.by)));
        if let Some((reason, by)) = unwritten.or(inconsistency) {
            return Some(self.explanation_for(reason, &[by]));
        }
        // Try nil reads last, because their meaning depends on the initial value.
        reads.compact_sort_by_key(|seen| seen.value.is_null());
        let all_read: Vec<ExternalRead<'a>> = self.succeeded().flat_map(external_reads).collect();
        let anomaly = reads.iter().find_map(|seen| match self.as_list_read(seen) {
            Some(listed) => {
                self.explain_anomaly(listed.find_anomaly(&self.appended_to(seen.register)))
            }
            None => {
                let written = self.written_to(seen.register);
                let others = all_read.iter();
                let read = others
                    .filter(|other| other.register == seen.register && other.own_appends == 0);
                let read: Vec<(CallInput<'a>, &'a Value)> =
                    read.map(|other| (other.by, other.value)).collect();
                let first = self.initial_value_of(seen.register);
                let register = (Some(seen.register), &first);
                self.explain_stale_read(seen.by, "read", register, seen.value, &written, &read)
            }
        });
        let pairs = || {
            let later = |at: usize| reads[at + 1..].iter();
            (reads.iter().enumerate())
                .flat_map(move |(at, one)| later(at).map(move |two| (one, two)))
        };
        anomaly
            .or_else(|| {
                let mut lists = pairs().filter(|(one, two)| one.register == two.register);
                self.explain_anomaly(lists.find_map(|(one, two)| {
                    self.as_list_read(one)?
                        .find_conflict_with(&self.as_list_read(two)?)
                }))
            })
            .or_else(|| {
                let fractured_read = reads
                    .iter()
                    .find_map(|seen| self.fractured_read(seen, &reads));
                fractured_read
                    .or_else(|| pairs().find_map(|(one, two)| self.lost_update(one, two)))
                    .or_else(|| pairs().find_map(|(one, two)| self.write_skew(one, two)))
            })
    }

    /// The specified or inferred initial value of `register`.
    pub(super) fn initial_value_of(&self, register: &Value) -> Value {
        let mut first = self.first_values().unwrap_or_default();
        first.remove(&register.to_string()).unwrap_or_default()
    }

    /// The initial value of each register, keyed by its JSON text. Returns `None` if a transaction
    /// is malformed.
    pub(super) fn first_values(&self) -> Option<BTreeMap<String, Value>> {
        let nothing = Map::new();
        let initial = self.initial.as_object().unwrap_or(&nothing);
        first_values(&self.group, initial).ok()
    }

    /// Converts an anomaly in a list read, if there is one, into an explanation.
    fn explain_anomaly(&self, anomaly: Option<Anomaly<'a>>) -> Option<Explanation<'a>> {
        anomaly.map(|(reason, calls)| self.explanation_for(reason, &calls))
    }

    /// Explains a read of a value that no transaction wrote, that only a failed transaction wrote
    /// (aborted read), that its writer overwrote in the same transaction (intermediate read), or
    /// that the reader itself writes only later.
    fn explain_unwritten_value(&self, seen: &ExternalRead<'a>) -> Option<String> {
        let steps = self.steps_of(seen.register);
        let is_list = self.as_list_read(seen).is_some();
        let (values, verb) = match is_list {
            true => (list(seen.value), "appended"),
            false => (std::slice::from_ref(seen.value), "wrote"),
        };
        let (by, register) = (caller(&seen.by), name(seen.register));
        values.iter().filter(|value| !value.is_null()).find_map(|value| {
            let writes_value = |step: &Step<'_>| step.kind != Kind::Read && step.value == value;
            let Some((writer, _)) = steps.iter().find(|(_, step)| writes_value(step)) else {
                if let Some(writer) = self.aborted_writer(seen, value) {
                    return Some(format!(
                        "aborted read: {by} read {} in {register}, which only a failed transaction {verb} ({}, {})",
                        format_value(value),
                        caller(&writer),
                        writer.place()
                    ));
                }
                // No transaction wrote the value, so it can only be the initial value. Accept the
                // read only if the user specified the initial values or another call also read this
                // value.
                let is_seen_by_other_call = |(call, step): &(CallInput<'_>, Step<'_>)| step.value == value && call.call != seen.by.call;
                let is_known = self.initial.is_object() || steps.iter().any(is_seen_by_other_call);
                if !is_list && is_known && *value == self.initial_value_of(seen.register) {
                    return None;
                }
                return Some(format!("{by} read {} in {register}, which no process {verb}", format_value(value)));
            };
            if self.is_own_later_update(seen, value, &steps) {
                return Some(format!(
                    "{by} read {} in {register}, which it {verb} only later in the same transaction",
                    format_value(value)
                ));
            }
            let written = self.written_to(seen.register);
            let is_final_write = is_list || written.iter().any(|(_, left)| *left == value);
            (!is_final_write).then(|| {
                format!(
                    "intermediate read: {by} read {} in {register}, which process {} overwrote in the transaction that wrote it",
                    format_value(value),
                    writer.process
                )
            })
        })
    }

    /// Whether the only source of `value`, which `seen` observed, is a later step of the reader.
    /// `steps` are all micro-operations on the register.
    fn is_own_later_update(
        &self,
        seen: &ExternalRead<'a>,
        value: &Value,
        steps: &[(CallInput<'a>, Step<'a>)],
    ) -> bool {
        let updates = steps.iter().filter(|(_, step)| step.kind != Kind::Read);
        let (own, others): (Vec<_>, Vec<_>) = updates.partition(|(by, _)| by.call == seen.by.call);
        let (earlier, later) = own.split_at(seen.own_appends);
        let stores = |updates: &[&(_, Step<'_>)]| updates.iter().any(|(_, it)| it.value == value);
        let is_initial = || {
            let initial = self.initial_value_of(seen.register);
            initial == *value || list(&initial).contains(value)
        };
        stores(later) && !stores(earlier) && !stores(&others) && !is_initial()
    }

    /// A failed transaction that tried to write or append `value` before the read returned. `None`
    /// if there is none, or if `value` is also the register's initial value.
    fn aborted_writer(&self, seen: &ExternalRead<'a>, value: &Value) -> Option<CallInput<'a>> {
        let writes_value = |step: &Step<'_>| {
            step.kind != Kind::Read && step.register == seen.register && step.value == value
        };
        let mut calls = self.group.iter().map(|(_, call)| *call);
        let writer = calls
            .find(|call| call.call < seen.by.ret && aborted_steps(call).iter().any(writes_value));
        writer.filter(|_| *value != self.initial_value_of(seen.register))
    }

    /// All micro-operations on `register` that may have taken effect, each with its transaction.
    fn steps_of(&self, register: &Value) -> Vec<(CallInput<'a>, Step<'a>)> {
        let steps = self.all().flat_map(|by| {
            let steps = micro_operations(&by);
            steps.into_iter().map(move |step| (by, step))
        });
        steps
            .filter(|(_, step)| step.register == register)
            .collect()
    }

    /// The last write of each transaction to `register`.
    fn written_to(&self, register: &Value) -> Vec<(CallInput<'a>, &'a Value)> {
        let mut written: Vec<(CallInput<'a>, &'a Value)> = Vec::new();
        for (by, step) in self.steps_of(register) {
            if step.kind == Kind::Write {
                written.retain(|(other, _)| other.call != by.call);
                written.push((by, step.value));
            }
        }
        written
    }

    /// The appends to `register`, each with its formatted element.
    fn appended_to(&self, register: &Value) -> Vec<(CallInput<'a>, String)> {
        let steps = self.steps_of(register).into_iter();
        steps
            .filter(|(_, step)| step.kind == Kind::Append)
            .map(|(by, step)| (by, format_value(step.value)))
            .collect()
    }

    /// Interprets `seen` as a read of a list. Returns `None` unless the register is an append-only
    /// list.
    pub(super) fn as_list_read(&self, seen: &ExternalRead<'a>) -> Option<ListRead<'a>> {
        let steps = self.steps_of(seen.register);
        let has_step = |kind: Kind| steps.iter().any(|(_, step)| step.kind == kind);
        let is_list = seen.value.is_array() || seen.value.is_null() && has_step(Kind::Append);
        (is_list && !has_step(Kind::Write)).then(|| ListRead {
            by: seen.by,
            list_text: format_value(seen.value),
            place: format!(" in {}", name(seen.register)),
            elements: list(seen.value).iter().map(format_value).collect(),
        })
    }

    /// Finds a fractured read: `seen` observes a transaction's update, but another read of the same
    /// call in `reads` misses that transaction's update to a different register.
    fn fractured_read(
        &self,
        seen: &ExternalRead<'a>,
        reads: &[ExternalRead<'a>],
    ) -> Option<Explanation<'a>> {
        self.writers(seen).into_iter().find_map(|writer| {
            let mut others = reads.iter().filter(|other| {
                other.by.call == seen.by.call && other.register != seen.register && other.own_appends == 0
            });
            let missed = others.find(|other| self.misses(other, &writer))?;
            let reason = format!(
                "fractured read: {} observed the update of process {} to {}, but not its update to {} in the same transaction",
                caller(&seen.by),
                writer.process,
                name(seen.register),
                name(missed.register)
            );
            Some(self.explanation_for(reason, &[writer, seen.by]))
        })
    }

    /// The other transactions whose update `seen` certainly observed: the only writer of its value,
    /// or the only appender of each of its elements.
    fn writers(&self, seen: &ExternalRead<'a>) -> Vec<CallInput<'a>> {
        let sole_other_writer = |writers: Vec<CallInput<'a>>| match writers[..] {
            [writer] if writer.call != seen.by.call => Some(writer),
            _ => None,
        };
        if self.as_list_read(seen).is_none() {
            let written = self.written_to(seen.register).into_iter();
            let same = written.filter(|(_, value)| *value == seen.value);
            return sole_other_writer(same.map(|(by, _)| by).collect())
                .into_iter()
                .collect();
        }
        let appended = self.appended_to(seen.register);
        let appender_of = |element: &Value| {
            let element = format_value(element);
            let same = appended.iter().filter(|(_, other)| *other == element);
            sole_other_writer(same.map(|(by, _)| *by).collect())
        };
        list(seen.value).iter().filter_map(appender_of).collect()
    }

    /// Whether `seen` certainly does not reflect `writer`'s update of the register.
    fn misses(&self, seen: &ExternalRead<'a>, writer: &CallInput<'a>) -> bool {
        let is_writer = |by: &CallInput<'_>| by.call == writer.call;
        if self.as_list_read(seen).is_some() {
            let appended = self.appended_to(seen.register);
            let elements: Vec<String> = list(seen.value).iter().map(format_value).collect();
            return (appended.iter())
                .any(|(by, element)| is_writer(by) && !elements.contains(element));
        }
        let written = self.written_to(seen.register);
        let is_changed = (written.iter()).any(|(by, value)| is_writer(by) && *value != seen.value);
        let cannot_intervene = |by: &CallInput<'_>| is_before(by, writer) || by.call > seen.by.ret;
        let mut same = written.iter().filter(|(_, value)| *value == seen.value);
        is_changed && same.all(|(by, _)| cannot_intervene(by))
    }

    /// Detects write skew: each of two transactions misses the other's update.
    fn write_skew(
        &self,
        one: &ExternalRead<'a>,
        two: &ExternalRead<'a>,
    ) -> Option<Explanation<'a>> {
        let miss_each_other = one.by.call != two.by.call
            && [one, two].iter().all(|seen| seen.own_appends == 0)
            && self.misses(one, &two.by)
            && self.misses(two, &one.by);
        miss_each_other.then(|| {
            let (first, second) = (caller(&one.by), caller(&two.by));
            let reason = format!(
                "write skew: {first} read {} without the update of {second}, and {second} read {} without the update of {first}",
                name(one.register),
                name(two.register)
            );
            self.explanation_for(reason, &[one.by, two.by])
        })
    }

    /// Detects a lost update: two transactions read the same version and both modify it.
    fn lost_update(
        &self,
        one: &ExternalRead<'a>,
        two: &ExternalRead<'a>,
    ) -> Option<Explanation<'a>> {
        if one.register != two.register || one.value != two.value || one.by.call == two.by.call {
            return None;
        }
        let steps = self.steps_of(one.register);
        let changes = |by: &CallInput<'_>| {
            let mut own_updates = steps.iter().filter(|(other, _)| other.call == by.call);
            own_updates.any(|(_, step)| step.kind != Kind::Read && step.value != one.value)
        };
        let written = self.written_to(one.register);
        let writers = written
            .iter()
            .filter(|(_, value)| *value == one.value)
            .count();
        // The value identifies one version only if at most one transaction wrote it. Nil is the
        // usual initial value, so any write of nil makes it ambiguous.
        let is_unique_version = writers <= usize::from(!one.value.is_null());
        (changes(&one.by) && changes(&two.by) && is_unique_version).then(|| {
            let reason = format!(
                "lost update: {} and {} both read {} in {} and then modified it",
                caller(&one.by),
                caller(&two.by),
                format_value(one.value),
                name(one.register)
            );
            self.explanation_for(reason, &[one.by, two.by])
        })
    }
}

/// The micro-operations of a call. For a history with a single register, the register's name is
/// null.
pub(super) fn micro_operations<'a>(call: &CallInput<'a>) -> Vec<Step<'a>> {
    const UNNAMED_REGISTER: &Value = &Value::Null;
    let step = |kind: Kind, value: &'a Value| Step {
        kind,
        register: UNNAMED_REGISTER,
        value,
    };
    match call.f.as_str() {
        _ if is_step_list(call.argument) => done(call).unwrap_or_default(),
        "read" | "get" => vec![step(Kind::Read, call.result)],
        "write" | "put" => vec![step(Kind::Write, call.argument)],
        "cas" => match call.argument.as_array().map(Vec::as_slice) {
            Some([.., old, new]) => vec![step(Kind::Read, old), step(Kind::Write, new)],
            _ => Vec::new(),
        },
        _ => Vec::new(),
    }
}

/// The reads of a transaction, except those that follow its own write to the register.
pub(super) fn external_reads(call: CallInput<'_>) -> Vec<ExternalRead<'_>> {
    let steps = micro_operations(&call);
    let mut seen = Vec::new();
    for (at, step) in steps.iter().enumerate() {
        let own_updates = changes_before(&steps, at);
        if step.kind == Kind::Read && own_updates.iter().all(|update| update.kind == Kind::Append) {
            seen.push(ExternalRead {
                by: call,
                register: step.register,
                value: step.value,
                own_appends: own_updates.len(),
            });
        }
    }
    seen
}

/// The transaction's earlier updates to the register of micro-operation `at`.
fn changes_before<'s, 'a>(steps: &'s [Step<'a>], at: usize) -> Vec<&'s Step<'a>> {
    let before = steps[..at]
        .iter()
        .filter(|before| before.register == steps[at].register);
    before.filter(|before| before.kind != Kind::Read).collect()
}

/// Finds an internal inconsistency: a read that contradicts the transaction's earlier steps.
fn internal_inconsistency(call: &CallInput<'_>) -> Option<String> {
    let steps = micro_operations(call);
    let reads = steps
        .iter()
        .enumerate()
        .filter(|(_, step)| step.kind == Kind::Read);
    reads.into_iter().find_map(|(at, step)| {
        let (by, register) = (caller(call), name(step.register));
        let Some(last) = changes_before(&steps, at).pop() else {
            let mut earlier = steps[..at].iter();
            let other = earlier
                .find(|other| other.register == step.register && other.value != step.value)?;
            return Some(format!(
                "{by} read {} in {register} and then {}, in the same transaction",
                format_value(other.value),
                format_value(step.value)
            ));
        };
        let (is_consistent, verb) = match last.kind {
            Kind::Append => (list(step.value).last() == Some(last.value), "appended"),
            _ => (step.value == last.value, "written"),
        };
        (!is_consistent).then(|| {
            format!(
                "{by} read {} in {register}, but it had {verb} {} earlier in the same transaction",
                format_value(step.value),
                format_value(last.value)
            )
        })
    })
}
