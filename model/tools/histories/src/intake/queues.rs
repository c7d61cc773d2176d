//! Translates histories of FIFO and unordered queues.

use super::calls::{CallOutcome, invalid_call};
use super::drain::{expanded_part, translate_with_drains};
use super::error::InputError;
use super::interner::Interner;
use super::keys::{CallInput, Group};
use super::parts::{Bound, ModelAction, Part, part, translate_each, update_action};
use crate::linear::models::{ANY, Bag, BagAction, Queue, QueueAction};
use serde_json::Value;
use std::collections::BTreeMap;
use zabsim_collections::CompactSort;

/// Translates FIFO queues into one part for each key.
pub(super) fn queues(groups: BTreeMap<String, Group<'_>>) -> Result<Bound, InputError> {
    let has_drains = (groups.values().flatten()).any(|(_, call)| call.f == "drain");
    let (mut plain, mut drained) = (Vec::new(), Vec::new());
    for (key, group) in groups {
        let mut elements = Interner::empty();
        let mut enqueued = 0;
        let actions = translate_each(&group, |call| {
            Ok(match call.f.as_str() {
                "enqueue" => {
                    enqueued += 1;
                    update_action(&call, QueueAction::Enqueue(elements.of(call.argument)))
                }
                "drain" => None,
                _ => match call.fate {
                    CallOutcome::Ok if call.result.is_null() => Some((QueueAction::Empty, true)),
                    CallOutcome::Ok => Some((QueueAction::Dequeue(elements.of(call.result)), true)),
                    CallOutcome::Refused => None,
                    CallOutcome::Unknown => Some((QueueAction::Dequeue(ANY), false)),
                },
            })
        })?;
        match has_drains {
            false => plain.push(part(key, Queue::new(enqueued), actions)),
            true => {
                let element = |value: &Value| elements.of(value);
                drained.push(translate_with_drains(
                    key, &group, actions, enqueued, element,
                )?);
            }
        }
    }
    Ok(match has_drains {
        false => Bound::Queue(plain),
        true => Bound::Drained(drained),
    })
}

/// Translates unordered queues (bags). Each element is a separate part, unless a dequeue found the
/// queue empty.
pub(super) fn bags(groups: BTreeMap<String, Group<'_>>) -> Result<Bound, InputError> {
    let mut parts = Vec::new();
    for (key, group) in groups {
        translate_bag(key, &group, &mut parts)?;
    }
    Ok(Bound::Bags(parts))
}

/// A call's index in the whole history, the call, and the actions that the call expands to.
type ExpandedCall<'a> = (u32, CallInput<'a>, Vec<ModelAction<BagAction>>);

/// How often an element entered and left an unordered queue.
#[derive(Clone, Default)]
struct ElementCounts {
    /// The enqueues that may have taken effect.
    enqueues: usize,
    /// The successful dequeues.
    dequeues: usize,
}

/// The entry of `element` in `counts`. Extends `counts` if the element is new.
fn counts_of(counts: &mut Vec<ElementCounts>, element: u32) -> &mut ElementCounts {
    let index = element as usize;
    counts.resize(counts.len().max(index + 1), ElementCounts::default());
    &mut counts[index]
}

/// Translates the unordered queue of one key, and appends its parts to `parts`.
fn translate_bag(
    key: String,
    group: &Group<'_>,
    parts: &mut Vec<Part<Bag>>,
) -> Result<(), InputError> {
    let mut elements = Interner::empty();
    // Indexed by element.
    let mut counts: Vec<ElementCounts> = Vec::new();
    let mut saw_empty = false;
    // Dequeues and drains with unknown outcome.
    let mut unknown: Vec<(u32, CallInput<'_>)> = Vec::new();
    let mut all: Vec<ExpandedCall<'_>> = Vec::new();
    for (call_index, call) in group {
        let actions_of_call = match (call.f.as_str(), call.fate) {
            (_, CallOutcome::Refused) => continue,
            ("enqueue", _) => {
                let element = elements.of(call.argument);
                counts_of(&mut counts, element).enqueues += 1;
                vec![(BagAction::Put(element), call.fate == CallOutcome::Ok)]
            }
            (_, CallOutcome::Unknown) => {
                unknown.push((*call_index, *call));
                continue;
            }
            ("dequeue", _) if call.result.is_null() => {
                saw_empty = true;
                vec![(BagAction::Empty, true)]
            }
            ("dequeue", _) => {
                let element = elements.of(call.result);
                counts_of(&mut counts, element).dequeues += 1;
                vec![(BagAction::Take(element), true)]
            }
            _ => {
                let Some(list) = call.result.as_array() else {
                    return invalid_call(
                        call,
                        "must return the list of dequeued elements",
                        call.result,
                    );
                };
                let taken = list.iter().map(|value| {
                    let element = elements.of(value);
                    counts_of(&mut counts, element).dequeues += 1;
                    (BagAction::Take(element), true)
                });
                taken.collect()
            }
        };
        all.push((*call_index, *call, actions_of_call));
    }
    if saw_empty && unknown.is_empty() {
        parts.push(expanded_part(key, Bag::new(counts.len()), all)?);
        return Ok(());
    }
    if saw_empty {
        // A dequeue with unknown outcome may have removed any element that no successful call
        // returned. Those elements are interchangeable, so give them all the same number.
        let leftovers: Vec<u32> = (0u32..)
            .zip(&counts)
            .filter(|(_, count)| count.enqueues > count.dequeues)
            .map(|(element, _)| element)
            .collect();
        let is_never_dequeued = |element: &u32| counts[*element as usize].dequeues == 0;
        if let Some((_, call)) = unknown.first()
            && !leftovers.iter().all(is_never_dequeued)
        {
            let what = "has an unknown outcome, which is unsupported if an unordered queue has duplicate elements and was observed empty";
            return invalid_call(call, what, call.argument);
        }
        let shared_number = leftovers.first().copied();
        for (_, _, actions_of_call) in &mut all {
            for (action, _) in actions_of_call {
                if let BagAction::Put(element) = action
                    && leftovers.contains(element)
                {
                    *element = shared_number.unwrap_or(*element);
                }
            }
        }
        for (call_index, call) in unknown {
            let takes_max = if call.f == "drain" {
                leftovers.len()
            } else {
                leftovers.len().min(1)
            };
            let take = shared_number.map(|element| (BagAction::Take(element), false));
            all.push((
                call_index,
                call,
                take.into_iter().cycle().take(takes_max).collect(),
            ));
        }
        all.compact_sort_by_key(|(call_index, ..)| *call_index);
        parts.push(expanded_part(key, Bag::new(counts.len()), all)?);
        return Ok(());
    }
    // No dequeue found the queue empty, so each element is an independent part. Skip the elements
    // that no successful call dequeued, because they cannot cause a violation.
    let mut by_element: BTreeMap<u32, Vec<ExpandedCall<'_>>> = BTreeMap::new();
    for (call_index, call, actions_of_call) in all {
        for (action, known) in actions_of_call {
            let (element, action) = match action {
                BagAction::Put(element) => (element, BagAction::Put(0)),
                BagAction::Take(element) => (element, BagAction::Take(0)),
                BagAction::Empty => continue,
            };
            if counts[element as usize].dequeues > 0 {
                let element_calls = by_element.entry(element).or_default();
                match element_calls
                    .last_mut()
                    .filter(|(last, ..)| *last == call_index)
                {
                    Some((_, _, actions_of_call)) => actions_of_call.push((action, known)),
                    None => element_calls.push((call_index, call, vec![(action, known)])),
                }
            }
        }
    }
    let names = elements.names();
    for (element, actions_of_call) in by_element {
        let name = match key.is_empty() {
            true => names[element as usize].clone(),
            false => format!("{key}, element {}", names[element as usize]),
        };
        parts.push(expanded_part(name, Bag::new(1), actions_of_call)?);
    }
    Ok(())
}
