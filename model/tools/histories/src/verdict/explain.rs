//! Explains a linearizability violation in terms of the checked object, for example as two lock
//! holders or a reordered queue. This file has the dispatch, the shared helpers, and the
//! explanation for etcd.
//!
//! The search has already found a small set of conflicting calls, the *core*. Each explanation
//! looks for a known pattern in or near the core, and states a fact that holds for the whole
//! history. If no pattern matches, the caller uses a generic explanation.
//!
//! A call's `call` and `ret` fields are the history positions of its invocation and completion. Its
//! `f` field is the operation's name, as in Jepsen, and `fate` is its outcome.

use crate::intake::bind::Object;
use crate::intake::calls::{CallOutcome, Calls, RawCall};
use crate::intake::json::integer;
use crate::intake::locks::CountingLock;
use crate::intake::{CallInput, Group, by_key};
use crate::linear::Position;
use serde_json::Value;
use zabsim_collections::{CompactSort, LookupSet};

mod alternatives;
mod atomicity;
mod counter_sums;
mod counters_and_banks;
mod counting_locks;
mod cycles;
mod lists;
mod locks;
mod queues;
mod registers;
mod sets;
#[cfg(test)]
mod tests;
mod transactions;

/// The core of a violation, and all calls on the same object.
pub(super) struct Violation<'a> {
    /// All calls on the object, each with its index in the history.
    group: Group<'a>,
    /// The conflicting calls, in completion order.
    core: Vec<CallInput<'a>>,
    /// The invocation positions of the core's calls, for fast lookup. A counter's core may have
    /// tens of thousands of calls.
    core_invocations: LookupSet<Position>,
    /// The initial state that the user specified, or null.
    initial: &'a Value,
}

/// The maximum number of calls to search for a pattern outside the core. The number is limited
/// because such a search takes quadratic time.
const PATTERN_SEARCH_CALLS_MAX: usize = 2_000;

/// The explanation of a violation.
pub(super) struct Explanation<'a> {
    /// The violation, in one sentence.
    pub reason: String,
    /// The steps that lead to the reason. Empty if it needs none.
    pub steps: Vec<String>,
    /// The calls to display instead of the core. If empty, the core is displayed.
    pub displayed_calls: Vec<CallInput<'a>>,
    /// Calls outside the core that the reason mentions.
    pub cited_calls: Vec<CallInput<'a>>,
    /// Whether a known pattern produced the reason. If not, the reason is generic.
    pub matched_pattern: bool,
    /// The conflicting calls that the reason is about, if they differ from the core that the search
    /// found. Empty to keep that core.
    pub replacement_core: Vec<CallInput<'a>>,
}

impl<T: Into<String>> From<T> for Explanation<'_> {
    fn from(reason: T) -> Self {
        Explanation {
            reason: reason.into(),
            steps: Vec::new(),
            displayed_calls: Vec::new(),
            cited_calls: Vec::new(),
            matched_pattern: true,
            replacement_core: Vec::new(),
        }
    }
}

/// The kind of call that stores a value in an object, and the words that describe it.
struct Producer {
    /// The names of the operations, such as `write` and `put`.
    operations: &'static [&'static str],
    /// Completes "which no process …", as in `wrote`.
    past_tense: &'static str,
    /// Completes "the attempt of process 3 …", as in `to write it`.
    infinitive: &'static str,
}

/// Explains the violation among the calls whose indexes are in `core`. `lock` is the model of a
/// reentrant mutex or semaphore, and takes precedence over `object`. Returns `None` if no pattern
/// matches.
pub(super) fn for_model<'a>(
    calls: &'a Calls,
    object: Object,
    lock: Option<CountingLock>,
    core: &[u32],
) -> Option<Explanation<'a>> {
    let groups = by_key(calls, object).ok()?;
    let contains_core =
        |group: &Group<'_>| group.iter().any(|(index, _)| Some(index) == core.first());
    let group = groups.into_values().find(contains_core)?;
    let core_indexes: LookupSet<u32> = core.iter().copied().collect();
    let is_core_call = |(index, _): &&(u32, CallInput<'_>)| core_indexes.contains(index);
    let mut core: Vec<CallInput<'_>> = group
        .iter()
        .filter(is_core_call)
        .map(|(_, call)| *call)
        .collect();
    core.compact_sort_by_key(|call| call.ret);
    let initial = calls.initial.as_ref().unwrap_or(&Value::Null);
    let violation = Violation {
        group,
        core_invocations: core.iter().map(|call| call.call).collect(),
        core,
        initial,
    };
    if let Some(lock) = lock {
        return violation.explain_counting_lock(lock);
    }
    match object {
        Object::Register | Object::Cas | Object::Kv => violation.explain_register(),
        Object::Counter => violation.explain_counter(),
        Object::Set => violation.explain_set(),
        Object::Queue => violation.explain_fifo_queue(),
        Object::UnorderedQueue => violation.explain_unordered_queue(),
        Object::Mutex => violation.explain_mutex(),
        Object::OwnerlessMutex => violation.explain_ownerless_mutex(),
        Object::MultiRegister => violation.explain_transactions(),
        Object::Bank => violation.explain_bank(),
        Object::Etcd => violation.explain_etcd().map(Explanation::from),
    }
}

/// Formats the caller, as in `process 3`.
fn caller(call: &RawCall) -> String {
    format!("process {}", call.process)
}

/// Formats a value, with `nil` for null. EDN's symbolic numbers, such as `##Inf`, get no quotes.
fn format_value(value: &Value) -> String {
    match value {
        Value::Null => "nil".to_owned(),
        Value::String(number) if number.starts_with("##") => number.clone(),
        value => value.to_string(),
    }
}

/// Joins alternatives, as in `3, 5 or 7`.
fn join_with_or(names: &[String]) -> String {
    match names.split_last() {
        Some((last, others)) if !others.is_empty() => format!("{} or {last}", others.join(", ")),
        _ => names.concat(),
    }
}

/// Formats a count, as in `twice` or `5 times`.
fn times(count: usize) -> String {
    match count {
        1 => "once".to_owned(),
        2 => "twice".to_owned(),
        3 => "three times".to_owned(),
        count => format!("{count} times"),
    }
}

/// Whether `one` completed before `other` was invoked.
fn is_before(one: &RawCall, other: &RawCall) -> bool {
    one.ret < other.call
}

impl<'a> Violation<'a> {
    /// All calls on the object that may have taken effect.
    fn all(&self) -> impl Iterator<Item = CallInput<'a>> + '_ {
        let calls = self.group.iter().map(|(_, call)| *call);
        calls.filter(|call| call.fate != CallOutcome::Refused)
    }

    /// The successful calls of the core, last completion first.
    fn successful_core_calls(&self) -> impl Iterator<Item = CallInput<'a>> + '_ {
        let is_successful = |call: &CallInput<'_>| call.fate == CallOutcome::Ok;
        self.core.iter().rev().copied().filter(is_successful)
    }

    /// All successful calls on the object, those of the core first.
    fn succeeded(&self) -> impl Iterator<Item = CallInput<'a>> + '_ {
        let others = self.all().filter(|call| !self.is_in_core(call));
        let all = self.core.iter().copied().chain(others);
        all.filter(|call| call.fate == CallOutcome::Ok)
    }

    /// Finds a failed call of one of `operations` with the argument `value`.
    fn find_failed_call(&self, operations: &[&str], value: &Value) -> Option<CallInput<'a>> {
        let mut calls = self.group.iter().map(|(_, call)| *call);
        calls.find(|call| {
            call.fate == CallOutcome::Refused
                && operations.contains(&&*call.f)
                && call.argument == value
        })
    }

    /// Explains that a call observed `value`, although no `producer` call stored it. Cites a failed
    /// attempt to store it, if there was one. `observation` is the start of the sentence.
    fn explain_unproduced_value(
        &self,
        observation: String,
        value: &Value,
        producer: &Producer,
    ) -> Explanation<'a> {
        match self.find_failed_call(producer.operations, value) {
            Some(failed) => Explanation {
                cited_calls: vec![failed],
                ..format!(
                    "{observation}, but the attempt of process {} {} failed",
                    failed.process, producer.infinitive
                )
                .into()
            },
            None => format!("{observation}, which no process {}", producer.past_tense).into(),
        }
    }

    /// Whether `call` is in the core.
    fn is_in_core(&self, call: &CallInput<'_>) -> bool {
        self.core_invocations.contains(&call.call)
    }

    /// An explanation about `calls`, which must conflict by themselves. If `calls` differ from the
    /// core, they replace it.
    fn explanation_for(&self, reason: String, calls: &[CallInput<'a>]) -> Explanation<'a> {
        let equals_core =
            calls.iter().all(|call| self.is_in_core(call)) && calls.len() >= self.core.len();
        Explanation {
            replacement_core: if equals_core {
                Vec::new()
            } else {
                calls.to_vec()
            },
            ..reason.into()
        }
    }

    /// Explains a response whose revision is lower than an earlier response's.
    fn explain_etcd(&self) -> Option<String> {
        let revision = |call: &CallInput<'_>| integer(&call.result["Revision"]);
        self.successful_core_calls().find_map(|call| {
            let observed = revision(&call)?;
            let earlier_calls = self
                .all()
                .filter(|other| other.fate == CallOutcome::Ok && is_before(other, &call));
            let newest = earlier_calls.max_by_key(revision)?;
            let newer = revision(&newest).filter(|newer| *newer > observed)?;
            Some(format!(
                "{} observed revision {observed}, but process {} had already observed revision {newer}",
                caller(&call),
                newest.process
            ))
        })
    }
}
