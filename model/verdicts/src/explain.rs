//! Explains a linearizability violation in terms of the checked object, for example as two lock
//! holders or a reordered queue. This file has the dispatch, the shared helpers, and the
//! explanations for queues and etcd.
//!
//! The search has already found a small set of conflicting calls, the *core*. Each explanation
//! looks for a known pattern in or near the core, and states a fact that holds for the whole
//! history. If no pattern matches, the caller uses a generic explanation.
//!
//! A call's `call` and `ret` fields are the history positions of its invocation and completion. Its
//! `f` field is the operation's name, as in Jepsen, and `fate` is its outcome.

use serde_json::Value;
use zabsim_collections::{CompactSort, LookupSet};
use zabsim_histories::intake::bind::Object;
use zabsim_histories::intake::calls::{CallOutcome, Calls, RawCall};
use zabsim_histories::intake::json::integer;
use zabsim_histories::intake::locks::CountingLock;
use zabsim_histories::intake::{CallInput, Group, by_key};
use zabsim_histories::linear::Position;

mod alternatives;
mod atomicity;
mod counter_sums;
mod counters_and_banks;
mod counting_locks;
mod cycles;
mod lists;
mod locks;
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
    core_calls: LookupSet<Position>,
    /// The initial state that the user specified, or null.
    initial: &'a Value,
}

/// The maximum number of calls for which explanations also look for patterns outside the core,
/// because that takes quadratic time.
const PATTERN_SEARCH_CALLS_MAX: usize = 2_000;

/// The explanation of a violation.
pub(super) struct Explanation<'a> {
    /// The violation, in one sentence.
    pub reason: String,
    /// The steps that lead to the reason. Empty if it needs none.
    pub steps: Vec<String>,
    /// The calls to display instead of the core. If empty, the core is displayed.
    pub shown: Vec<CallInput<'a>>,
    /// Calls outside the core that the reason mentions.
    pub named: Vec<CallInput<'a>>,
    /// Whether the reason comes from a pattern for this kind of object. If not, the reason is
    /// generic and needs further context.
    pub is_plain: bool,
    /// The calls that replace the core, if the reason is about other or fewer calls than the search
    /// found. Empty to keep the core.
    pub instead: Vec<CallInput<'a>>,
}

impl<T: Into<String>> From<T> for Explanation<'_> {
    fn from(reason: T) -> Self {
        Explanation {
            reason: reason.into(),
            steps: Vec::new(),
            shown: Vec::new(),
            named: Vec::new(),
            is_plain: true,
            instead: Vec::new(),
        }
    }
}

/// An element that a successful dequeue or drain removed from a queue.
#[derive(Clone, Copy)]
struct Removal<'a> {
    /// The dequeue or drain.
    by: CallInput<'a>,
    /// The element's index in the result of a drain. Always 0 for a dequeue.
    index: usize,
    element: &'a Value,
}

impl<'a> Removal<'a> {
    /// The elements that the successful dequeues and drains among `calls` removed.
    fn all_in(calls: impl Iterator<Item = CallInput<'a>>) -> Vec<Removal<'a>> {
        let mut removals = Vec::new();
        for by in calls.filter(|call| call.fate == CallOutcome::Ok && call.f != "enqueue") {
            let elements: &'a [Value] = match (by.f.as_str(), by.result) {
                ("drain", Value::Array(list)) => list.as_slice(),
                (_, Value::Null) => &[],
                _ => std::slice::from_ref(by.result),
            };
            for (index, element) in elements.iter().enumerate() {
                removals.push(Removal { by, index, element });
            }
        }
        removals
    }

    /// Whether this removal precedes `other` in every linearization. A drain removes its elements
    /// in the order of its result.
    fn precedes(&self, other: &Removal<'_>) -> bool {
        let is_same_call = self.by.call == other.by.call;
        is_before(&self.by, &other.by) || (is_same_call && self.index < other.index)
    }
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
        |group: &Group<'_>| group.iter().any(|(place, _)| Some(place) == core.first());
    let group = groups.into_values().find(contains_core)?;
    let core_indexes: LookupSet<u32> = core.iter().copied().collect();
    let is_core_call = |(place, _): &&(u32, CallInput<'_>)| core_indexes.contains(place);
    let mut core: Vec<CallInput<'_>> = group
        .iter()
        .filter(is_core_call)
        .map(|(_, call)| *call)
        .collect();
    core.compact_sort_by_key(|call| call.ret);
    let initial = calls.initial.as_ref().unwrap_or(&Value::Null);
    let violation = Violation {
        group,
        core_calls: core.iter().map(|call| call.call).collect(),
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
        Object::Queue | Object::UnorderedQueue => violation.explain_queue(object == Object::Queue),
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

    /// The successful calls of the core, last completion first. Their results are the observations
    /// that an explanation must account for.
    fn observers(&self) -> impl Iterator<Item = CallInput<'a>> + '_ {
        let known = |call: &CallInput<'_>| call.fate == CallOutcome::Ok;
        self.core.iter().rev().copied().filter(known)
    }

    /// All successful calls on the object, those of the core first.
    fn succeeded(&self) -> impl Iterator<Item = CallInput<'a>> + '_ {
        let others = self.all().filter(|call| !self.is_in_core(call));
        let all = self.core.iter().copied().chain(others);
        all.filter(|call| call.fate == CallOutcome::Ok)
    }

    /// Finds a failed call with the argument `value` whose operation name is in `f`.
    fn find_failed_call(&self, f: &[&str], value: &Value) -> Option<CallInput<'a>> {
        let mut calls = self.group.iter().map(|(_, call)| *call);
        calls.find(|call| {
            call.fate == CallOutcome::Refused && f.contains(&&*call.f) && call.argument == value
        })
    }

    /// Explains an observed `value` that no operation named in `f` produced, and cites a failed
    /// attempt if there was one. `observation` starts the sentence. `past_tense` and `infinitive`
    /// are verb phrases such as `enqueued` and `to enqueue it`.
    fn explain_unproduced_value(
        &self,
        observation: String,
        (f, value): (&[&str], &Value),
        [past_tense, infinitive]: [&str; 2],
    ) -> Explanation<'a> {
        match self.find_failed_call(f, value) {
            Some(refused) => Explanation {
                named: vec![refused],
                ..format!(
                    "{observation}, but the attempt of process {} {infinitive} failed",
                    refused.process
                )
                .into()
            },
            None => format!("{observation}, which no process {past_tense}").into(),
        }
    }

    /// Whether `call` is in the core.
    fn is_in_core(&self, call: &CallInput<'_>) -> bool {
        self.core_calls.contains(&call.call)
    }

    /// An explanation about `calls`, which must conflict by themselves. If `calls` differ from the
    /// core, they replace it.
    fn explanation_for(&self, reason: String, calls: &[CallInput<'a>]) -> Explanation<'a> {
        let is_core =
            calls.iter().all(|call| self.is_in_core(call)) && calls.len() >= self.core.len();
        Explanation {
            instead: if is_core { Vec::new() } else { calls.to_vec() },
            ..reason.into()
        }
    }

    /// Finds a sequence of elements such that at least one of them was certainly in the queue at
    /// every moment of `call`. Returns `None` if the queue may have been empty at some moment.
    fn covering_elements(&self, call: &CallInput<'a>) -> Option<Vec<&'a Value>> {
        let removals = Removal::all_in(self.all());
        let enqueues: Vec<CallInput<'a>> = self
            .all()
            .filter(|enqueue| enqueue.f == "enqueue")
            .collect();
        // The interval during which each element was certainly in the queue.
        let presence = enqueues
            .iter()
            .filter(|enqueue| enqueue.fate == CallOutcome::Ok)
            .filter_map(|enqueue| {
                let is_unique = enqueues
                    .iter()
                    .filter(|other| other.argument == enqueue.argument)
                    .count()
                    == 1;
                let removal = removals
                    .iter()
                    .find(|removal| removal.element == enqueue.argument)?;
                is_unique.then_some((enqueue.ret, removal.by.call, enqueue.argument))
            });
        let presence: Vec<(Position, Position, &'a Value)> = presence.collect();
        let (mut now, mut elements) = (call.call, Vec::new());
        while now < call.ret {
            let present = presence
                .iter()
                .filter(|(from, to, _)| *from <= now && *to > now);
            let (_, to, element) = present.max_by_key(|(_, to, _)| *to)?;
            elements.push(*element);
            now = *to;
        }
        Some(elements)
    }

    /// Explains why `call` cannot have found the queue empty, if more elements were enqueued before
    /// it than can have been dequeued. `removals` lists all dequeued elements.
    fn explain_remaining_elements(
        &self,
        call: &CallInput<'a>,
        removals: &[Removal<'a>],
    ) -> Option<Explanation<'a>> {
        /// The maximum number of remaining elements to name in an explanation.
        const LISTED_MAX: usize = 8;
        let enqueue = self.succeeded();
        let enqueue = enqueue.filter(|enqueue| enqueue.f == "enqueue" && is_before(enqueue, call));
        let is_dequeued = |enqueue: &CallInput<'a>| {
            removals
                .iter()
                .any(|removal| removal.element == enqueue.argument && removal.by.call < call.ret)
        };
        let mut left: Vec<CallInput<'a>> =
            enqueue.filter(|enqueue| !is_dequeued(enqueue)).collect();
        left.compact_sort_by_key(|enqueue| enqueue.call);
        let unknown_dequeues = self.all().filter(|by| {
            by.f != "enqueue" && by.fate == CallOutcome::Unknown && by.call < call.ret
        });
        let unknown_dequeues: Vec<CallInput<'a>> = unknown_dequeues.collect();
        // Each dequeue with an unknown outcome may have removed one element, and such a drain may
        // have removed all of them.
        if left.len() <= unknown_dequeues.len() || unknown_dequeues.iter().any(|by| by.f == "drain")
        {
            return None;
        }
        let found = format!("{} found the queue empty, but", caller(call));
        if unknown_dequeues.is_empty() {
            let first = left.first()?;
            return Some(Explanation {
                shown: vec![*first, *call],
                ..format!("{found} it contained {}", first.argument).into()
            });
        }
        let names: Vec<String> = left
            .iter()
            .map(|enqueue| format_value(enqueue.argument))
            .collect();
        let shown = left.iter().chain(&unknown_dequeues).chain([call]).copied();
        (left.len() <= LISTED_MAX).then(|| Explanation {
            shown: shown.collect(),
            ..format!(
                "{found} no successful dequeue removed {}, and only {} had an unknown outcome",
                join_with_or(&names),
                match unknown_dequeues.len() {
                    1 => "one dequeue".to_owned(),
                    many => format!("{many} dequeues"),
                }
            )
            .into()
        })
    }

    /// Explains an impossible dequeue or empty result. Checks FIFO order only if `is_ordered`.
    fn explain_queue(&self, is_ordered: bool) -> Option<Explanation<'a>> {
        let enqueue = |element: &Value| {
            let calls = self.all();
            let enqueues = calls.filter(|call| call.f == "enqueue" && call.argument == element);
            enqueues.collect::<Vec<_>>()
        };
        let removals = Removal::all_in(self.all());
        let core_removals = Removal::all_in(self.core.iter().copied());
        for &Removal {
            by: call, element, ..
        } in &core_removals
        {
            let enqueues = enqueue(element);
            let dequeuers: Vec<CallInput<'a>> = removals
                .iter()
                .filter(|removal| removal.element == element)
                .map(|removal| removal.by)
                .collect();
            let dequeue_count = dequeuers.len();
            if enqueues.is_empty() {
                let observation_text = format!("{} dequeued {element}", caller(&call));
                let verbs = ["enqueued", "to enqueue it"];
                return Some(self.explain_unproduced_value(
                    observation_text,
                    (&["enqueue"], element),
                    verbs,
                ));
            }
            if enqueues.iter().all(|enqueue| enqueue.call > call.ret) {
                return Some(
                    format!(
                        "{} dequeued {element} before it was enqueued",
                        caller(&call)
                    )
                    .into(),
                );
            }
            if dequeue_count > enqueues.len() {
                return Some(Explanation {
                    shown: dequeuers,
                    named: enqueues.clone(),
                    ..format!(
                        "{element} was enqueued {} but dequeued {}",
                        times(enqueues.len()),
                        times(dequeue_count)
                    )
                    .into()
                });
            }
        }
        let found_empty = |call: &CallInput<'_>| call.f == "dequeue" && call.result.is_null();
        if let Some(call) = self.observers().find(found_empty) {
            if let Some(explanation) = self.explain_remaining_elements(&call, &removals) {
                return Some(explanation);
            }
            let elements = self.covering_elements(&call)?;
            let is_involved = |by: &CallInput<'a>| match by.f.as_str() {
                "enqueue" => elements.contains(&by.argument),
                _ => Removal::all_in(std::iter::once(*by))
                    .iter()
                    .any(|removal| elements.contains(&removal.element)),
            };
            let names: Vec<String> = elements
                .iter()
                .map(|element| format_value(element))
                .collect();
            return Some(Explanation {
                shown: self
                    .all()
                    .filter(|by| by.call == call.call || is_involved(by))
                    .collect(),
                ..format!(
                    "{} found the queue empty, but it contained an element throughout the operation: {}",
                    caller(&call),
                    names.join(", then ")
                )
                .into()
            });
        }
        if !is_ordered {
            return None;
        }
        // Look for an element that was dequeued before another element that was enqueued earlier.
        let may_have_dequeued = |by: &CallInput<'a>, before: &CallInput<'a>| {
            by.f != "enqueue" && by.fate == CallOutcome::Unknown && by.call < before.ret
        };
        for removal in &core_removals {
            let Removal { by, element, .. } = *removal;
            for first in self.succeeded().filter(|call| call.f == "enqueue") {
                let is_enqueued_later = enqueue(element)
                    .iter()
                    .all(|enqueue| is_before(&first, enqueue));
                if !is_enqueued_later || first.argument == *element {
                    continue;
                }
                let removal_of_first = removals
                    .iter()
                    .find(|other| other.element == first.argument);
                let later = match removal_of_first {
                    None if self.all().any(|other| may_have_dequeued(&other, &by)) => continue,
                    None => "was never dequeued",
                    Some(other) if removal.precedes(other) => "was dequeued later",
                    _ => continue,
                };
                let reason = format!(
                    "FIFO order violated: {element} was dequeued, but {} was enqueued earlier and {later}",
                    first.argument
                );
                let mut calls = vec![first, by];
                let dequeuer_of_first = removal_of_first.map(|other| other.by);
                calls.extend(dequeuer_of_first.filter(|other| other.call != by.call));
                let mut explanation = self.explanation_for(reason, &calls);
                let mentioned = enqueue(element).into_iter().chain(calls);
                explanation.named = mentioned.filter(|call| !self.is_in_core(call)).collect();
                return Some(explanation);
            }
        }
        self.explain_dequeue_not_at_head()
    }

    /// Explains a dequeue of an element that cannot have been at the head of the queue.
    fn explain_dequeue_not_at_head(&self) -> Option<Explanation<'a>> {
        let is_nonempty_dequeue =
            |call: &CallInput<'_>| call.f == "dequeue" && !call.result.is_null();
        let by = self.observers().find(is_nonempty_dequeue)?;
        let enqueues = || {
            self.all()
                .filter(|call| call.f == "enqueue" && call.call < by.ret)
        };
        let mut others: Vec<&Value> = enqueues().map(|enqueue| enqueue.argument).collect();
        others.retain(|element| *element != by.result);
        let possible_heads = self.legal_results(Object::Queue, &by, others.into_iter().cloned());
        /// The maximum number of possible head elements to name in an explanation.
        const LISTED_MAX: usize = 4;
        if !(1..=LISTED_MAX).contains(&possible_heads.len()) {
            return None;
        }
        let names: Vec<String> = possible_heads.iter().map(format_value).collect();
        let is_named = |enqueue: &CallInput<'_>| {
            enqueue.argument == by.result || possible_heads.contains(enqueue.argument)
        };
        Some(Explanation {
            named: enqueues().filter(is_named).collect(),
            shown: vec![by],
            ..format!(
                "{} dequeued {}, but only {} could have been at the head of the queue",
                caller(&by),
                format_value(by.result),
                join_with_or(&names)
            )
            .into()
        })
    }

    /// Explains a response whose revision is lower than an earlier response's.
    fn explain_etcd(&self) -> Option<String> {
        let revision = |call: &CallInput<'_>| integer(&call.result["Revision"]);
        self.observers().find_map(|call| {
            let observed = revision(&call)?;
            let before = self
                .all()
                .filter(|other| other.fate == CallOutcome::Ok && is_before(other, &call));
            let newest = before.max_by_key(revision)?;
            let newer = revision(&newest).filter(|newer| *newer > observed)?;
            Some(format!(
                "{} observed revision {observed}, but process {} had already observed revision {newer}",
                caller(&call),
                newest.process
            ))
        })
    }
}
