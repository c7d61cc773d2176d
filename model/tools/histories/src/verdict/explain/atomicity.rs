//! Explains a read-modify-write that was not atomic: another value was visible between its read and
//! its write.

use super::transactions::{external_reads, location_suffix, micro_operations};
use super::{Explanation, PATTERN_SEARCH_CALLS_MAX, Violation, caller, format_value, is_before};
use crate::intake::CallInput;
use crate::intake::calls::CallOutcome;
use crate::intake::calls::steps::Kind;
use serde_json::Value;

/// A call that certainly read or wrote `value` in `register`.
struct Observation<'a> {
    by: CallInput<'a>,
    register: &'a Value,
    value: &'a Value,
}

/// The register, old value and new value of each read-modify-write in a call.
fn read_modify_writes<'a>(call: &CallInput<'a>) -> Vec<(&'a Value, &'a Value, &'a Value)> {
    let steps = micro_operations(call);
    let last_write = |register: &Value| {
        let mut register_steps = steps.iter().rev().filter(|step| step.register == register);
        register_steps.find(|step| step.kind == Kind::Write)
    };
    let reads = external_reads(*call);
    let each = reads.iter().filter_map(|seen| {
        let last_write =
            last_write(seen.register).filter(|last_write| last_write.value != seen.value)?;
        Some((seen.register, seen.value, last_write.value))
    });
    each.collect()
}

impl<'a> Violation<'a> {
    /// Finds a read-modify-write from one value to another, where a third value was observed
    /// between the two. Returns `None` if there is none, or if the history is too long to search.
    pub(super) fn intervening_value(&self) -> Option<Explanation<'a>> {
        if self.group.len() > PATTERN_SEARCH_CALLS_MAX {
            return None;
        }
        let mut observations: Vec<Observation<'a>> = Vec::new();
        // The register and value of each write that may have taken effect.
        let mut written: Vec<(&'a Value, &'a Value)> = Vec::new();
        for call in self.all() {
            let writes = micro_operations(&call)
                .into_iter()
                .filter(|step| step.kind == Kind::Write);
            let writes: Vec<_> = writes.map(|step| (step.register, step.value)).collect();
            written.extend(&writes);
            if call.fate == CallOutcome::Ok {
                let observation = |(register, value)| Observation {
                    by: call,
                    register,
                    value,
                };
                let last_write = |one: &&(&Value, &Value)| {
                    writes.iter().rev().find(|(register, _)| *register == one.0) == Some(*one)
                };
                observations.extend(writes.iter().filter(last_write).copied().map(observation));
                let reads = external_reads(call).into_iter();
                observations.extend(reads.map(|seen| observation((seen.register, seen.value))));
            }
        }
        // This explanation holds only if the old and the new value were each written once. The
        // register then holds each of them for one contiguous interval.
        let is_written_once = |register: &Value, value: &Value| {
            let count = written
                .iter()
                .filter(|one| **one == (register, value))
                .count();
            let first = match register {
                Value::Null => self.initial.clone(),
                register => self.initial_value_of(register),
            };
            count + usize::from(first == *value) == 1
        };
        self.succeeded().find_map(|call| {
            read_modify_writes(&call)
                .into_iter()
                .find_map(|(register, from, to)| {
                    let others = || {
                        let others = observations
                            .iter()
                            .filter(|observation| observation.by.call != call.call);
                        others.filter(|observation| observation.register == register)
                    };
                    let seen = |value: &'a Value| {
                        others().filter(move |observation| observation.value == value)
                    };
                    let first = seen(from).min_by_key(|observation| observation.by.ret)?;
                    let last = seen(to).max_by_key(|observation| observation.by.call)?;
                    let other = others().find(|observation| {
                        observation.value != from
                            && observation.value != to
                            && is_before(&first.by, &observation.by)
                            && is_before(&observation.by, &last.by)
                    })?;
                    if !is_written_once(register, from) || !is_written_once(register, to) {
                        return None;
                    }
                    let reason = format!(
                        "{} atomically replaced {} with {}{}, but the value was {} in between",
                        caller(&call),
                        format_value(from),
                        format_value(to),
                        location_suffix(register),
                        format_value(other.value)
                    );
                    Some(self.explanation_for(reason, &[first.by, other.by, call, last.by]))
                })
        })
    }
}
