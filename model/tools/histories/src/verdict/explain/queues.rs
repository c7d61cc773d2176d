//! Explains violations of FIFO and unordered queues: an element that was dequeued too early or too
//! often, an impossible empty result, or a dequeue out of order.
//!
//! The *core* is the set of conflicting calls that the linearizability search found. A *drain* is
//! one call that dequeues many elements. Each explanation returns `None` if its pattern does not
//! match.

use super::{
    Explanation, Producer, Violation, caller, format_value, is_before, join_with_or, times,
};
use crate::intake::CallInput;
use crate::intake::bind::Object;
use crate::intake::calls::CallOutcome;
use crate::linear::Position;
use serde_json::Value;
use zabsim_collections::CompactSort;

/// The calls that put an element into a queue.
const ENQUEUE: Producer = Producer {
    operations: &["enqueue"],
    past_tense: "enqueued",
    infinitive: "to enqueue it",
};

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

/// An interval in which an element was certainly in the queue.
struct Presence<'a> {
    element: &'a Value,
    /// The completion of the element's enqueue.
    from: Position,
    /// The invocation of the call that removed the element.
    until: Position,
}

/// Whether `call` is a dequeue or drain with an unknown outcome that may have taken effect before
/// `other`.
fn may_have_removed_before(call: &CallInput<'_>, other: &CallInput<'_>) -> bool {
    call.f != "enqueue" && call.fate == CallOutcome::Unknown && call.call < other.ret
}

impl<'a> Violation<'a> {
    /// Explains a violation of a queue that may deliver its elements in any order.
    pub(super) fn explain_unordered_queue(&self) -> Option<Explanation<'a>> {
        let removals = Removal::all_in(self.all());
        self.explain_unmatched_removal(&removals)
            .or_else(|| self.explain_empty_result(&self.empty_dequeue()?, &removals))
    }

    /// Explains a violation of a FIFO queue.
    pub(super) fn explain_fifo_queue(&self) -> Option<Explanation<'a>> {
        let removals = Removal::all_in(self.all());
        if let Some(explanation) = self.explain_unmatched_removal(&removals) {
            return Some(explanation);
        }
        match self.empty_dequeue() {
            Some(dequeue) => self.explain_empty_result(&dequeue, &removals),
            None => self
                .explain_reordering(&removals)
                .or_else(|| self.explain_dequeue_not_at_head()),
        }
    }

    /// The enqueues of `element` that may have taken effect.
    fn enqueues_of(&self, element: &Value) -> Vec<CallInput<'a>> {
        self.all()
            .filter(|call| call.f == "enqueue" && call.argument == element)
            .collect()
    }

    /// The last dequeue in the core that found the queue empty.
    fn empty_dequeue(&self) -> Option<CallInput<'a>> {
        self.successful_core_calls()
            .find(|call| call.f == "dequeue" && call.result.is_null())
    }

    /// Explains a removal in the core that has no matching enqueue. Its element was never enqueued,
    /// was enqueued too late, or was removed more often than it was enqueued.
    fn explain_unmatched_removal(&self, removals: &[Removal<'a>]) -> Option<Explanation<'a>> {
        for Removal { by, element, .. } in Removal::all_in(self.core.iter().copied()) {
            let enqueues = self.enqueues_of(element);
            if enqueues.is_empty() {
                let observation = format!("{} dequeued {element}", caller(&by));
                return Some(self.explain_unproduced_value(observation, element, &ENQUEUE));
            }
            if enqueues.iter().all(|enqueue| enqueue.call > by.ret) {
                let reason = format!("{} dequeued {element} before it was enqueued", caller(&by));
                return Some(reason.into());
            }
            let dequeues: Vec<CallInput<'a>> = removals
                .iter()
                .filter(|removal| removal.element == element)
                .map(|removal| removal.by)
                .collect();
            if dequeues.len() > enqueues.len() {
                let reason = format!(
                    "{element} was enqueued {} but dequeued {}",
                    times(enqueues.len()),
                    times(dequeues.len())
                );
                return Some(Explanation {
                    displayed_calls: dequeues,
                    cited_calls: enqueues,
                    ..reason.into()
                });
            }
        }
        None
    }

    /// Explains why `dequeue` cannot have found the queue empty.
    fn explain_empty_result(
        &self,
        dequeue: &CallInput<'a>,
        removals: &[Removal<'a>],
    ) -> Option<Explanation<'a>> {
        self.explain_remaining_elements(dequeue, removals)
            .or_else(|| self.explain_overlapping_elements(dequeue, removals))
    }

    /// Explains an empty result of `dequeue` by counting. Applies if the earlier enqueues added
    /// more elements than all other calls can have removed before `dequeue` completed.
    fn explain_remaining_elements(
        &self,
        dequeue: &CallInput<'a>,
        removals: &[Removal<'a>],
    ) -> Option<Explanation<'a>> {
        /// The maximum number of remaining elements to name in an explanation.
        const LISTED_MAX: usize = 8;
        let is_removed_in_time = |enqueue: &CallInput<'a>| {
            removals
                .iter()
                .any(|removal| removal.element == enqueue.argument && removal.by.call < dequeue.ret)
        };
        let mut remaining: Vec<CallInput<'a>> = self
            .succeeded()
            .filter(|call| call.f == "enqueue" && is_before(call, dequeue))
            .filter(|enqueue| !is_removed_in_time(enqueue))
            .collect();
        remaining.compact_sort_by_key(|enqueue| enqueue.call);
        let unknown_dequeues: Vec<CallInput<'a>> = self
            .all()
            .filter(|call| may_have_removed_before(call, dequeue))
            .collect();
        // With an unknown outcome, a dequeue may have removed one element, and a drain may have
        // removed all of them.
        let has_unknown_drain = unknown_dequeues.iter().any(|call| call.f == "drain");
        if remaining.len() <= unknown_dequeues.len() || has_unknown_drain {
            return None;
        }
        let opening = format!("{} found the queue empty, but", caller(dequeue));
        if unknown_dequeues.is_empty() {
            let first = remaining.first()?;
            return Some(Explanation {
                displayed_calls: vec![*first, *dequeue],
                ..format!("{opening} it contained {}", first.argument).into()
            });
        }
        let names: Vec<String> = remaining
            .iter()
            .map(|enqueue| format_value(enqueue.argument))
            .collect();
        let involved = remaining
            .iter()
            .chain(&unknown_dequeues)
            .chain([dequeue])
            .copied();
        (remaining.len() <= LISTED_MAX).then(|| Explanation {
            displayed_calls: involved.collect(),
            ..format!(
                "{opening} no successful dequeue removed {}, and only {} had an unknown outcome",
                join_with_or(&names),
                match unknown_dequeues.len() {
                    1 => "one dequeue".to_owned(),
                    many => format!("{many} dequeues"),
                }
            )
            .into()
        })
    }

    /// Explains an empty result of `dequeue` by listing elements that kept the queue occupied for
    /// the whole call.
    fn explain_overlapping_elements(
        &self,
        dequeue: &CallInput<'a>,
        removals: &[Removal<'a>],
    ) -> Option<Explanation<'a>> {
        let elements = self.covering_elements(dequeue, removals)?;
        let is_involved = |call: &CallInput<'a>| match call.f.as_str() {
            "enqueue" => elements.contains(&call.argument),
            _ => Removal::all_in(std::iter::once(*call))
                .iter()
                .any(|removal| elements.contains(&removal.element)),
        };
        let involved = self
            .all()
            .filter(|call| call.call == dequeue.call || is_involved(call));
        let names: Vec<String> = elements
            .iter()
            .map(|element| format_value(element))
            .collect();
        Some(Explanation {
            displayed_calls: involved.collect(),
            ..format!(
                "{} found the queue empty, but it contained an element throughout the operation: {}",
                caller(dequeue),
                names.join(", then ")
            )
            .into()
        })
    }

    /// Finds a sequence of elements whose [`Presence`] intervals cover all of `dequeue`. Returns
    /// `None` if the queue may have been empty at some moment of that call.
    fn covering_elements(
        &self,
        dequeue: &CallInput<'a>,
        removals: &[Removal<'a>],
    ) -> Option<Vec<&'a Value>> {
        let presences: Vec<Presence<'a>> = self
            .all()
            .filter(|call| call.f == "enqueue" && call.fate == CallOutcome::Ok)
            .filter_map(|enqueue| {
                let element = enqueue.argument;
                let removal = removals.iter().find(|removal| removal.element == element)?;
                let is_unique = self.enqueues_of(element).len() == 1;
                is_unique.then_some(Presence {
                    element,
                    from: enqueue.ret,
                    until: removal.by.call,
                })
            })
            .collect();
        let mut elements = Vec::new();
        let mut covered_until = dequeue.call;
        while covered_until < dequeue.ret {
            let longest = presences
                .iter()
                .filter(|presence| (presence.from..presence.until).contains(&covered_until))
                .max_by_key(|presence| presence.until)?;
            elements.push(longest.element);
            covered_until = longest.until;
        }
        Some(elements)
    }

    /// Explains a removal in the core that skipped an older element.
    fn explain_reordering(&self, removals: &[Removal<'a>]) -> Option<Explanation<'a>> {
        for removal in Removal::all_in(self.core.iter().copied()) {
            let Removal { by, element, .. } = removal;
            let enqueues = self.enqueues_of(element);
            for older in self.succeeded().filter(|call| call.f == "enqueue") {
                let is_older = enqueues.iter().all(|enqueue| is_before(&older, enqueue));
                if !is_older || older.argument == element {
                    continue;
                }
                let removal_of_older = removals
                    .iter()
                    .find(|other| other.element == older.argument);
                let fate_of_older = match removal_of_older {
                    None if self.all().any(|call| may_have_removed_before(&call, &by)) => continue,
                    None => "was never dequeued",
                    Some(other) if removal.precedes(other) => "was dequeued later",
                    Some(_) => continue,
                };
                let reason = format!(
                    "FIFO order violated: {element} was dequeued, but {} was enqueued earlier and {fate_of_older}",
                    older.argument
                );
                let mut calls = vec![older, by];
                let dequeue_of_older = removal_of_older.map(|other| other.by);
                calls.extend(dequeue_of_older.filter(|other| other.call != by.call));
                let mut explanation = self.explanation_for(reason, &calls);
                let cited = enqueues.iter().copied().chain(calls);
                explanation.cited_calls = cited.filter(|call| !self.is_in_core(call)).collect();
                return Some(explanation);
            }
        }
        None
    }

    /// Explains a dequeue of an element that cannot have been at the head of the queue.
    fn explain_dequeue_not_at_head(&self) -> Option<Explanation<'a>> {
        /// The maximum number of possible head elements to name in an explanation.
        const LISTED_MAX: usize = 4;
        let is_nonempty_dequeue =
            |call: &CallInput<'_>| call.f == "dequeue" && !call.result.is_null();
        let dequeue = self.successful_core_calls().find(is_nonempty_dequeue)?;
        let enqueues = || {
            self.all()
                .filter(|call| call.f == "enqueue" && call.call < dequeue.ret)
        };
        let mut others: Vec<&Value> = enqueues().map(|enqueue| enqueue.argument).collect();
        others.retain(|element| *element != dequeue.result);
        let possible_heads =
            self.legal_results(Object::Queue, &dequeue, others.into_iter().cloned());
        if !(1..=LISTED_MAX).contains(&possible_heads.len()) {
            return None;
        }
        let names: Vec<String> = possible_heads.iter().map(format_value).collect();
        let is_cited = |enqueue: &CallInput<'_>| {
            enqueue.argument == dequeue.result || possible_heads.contains(enqueue.argument)
        };
        Some(Explanation {
            cited_calls: enqueues().filter(is_cited).collect(),
            displayed_calls: vec![dequeue],
            ..format!(
                "{} dequeued {}, but only {} could have been at the head of the queue",
                caller(&dequeue),
                format_value(dequeue.result),
                join_with_or(&names)
            )
            .into()
        })
    }
}
