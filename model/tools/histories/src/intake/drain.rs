//! Translates queue histories that contain drains.
//!
//! A `drain` is one call that dequeues many elements and returns them as a list. It is expanded
//! into one action for each returned element.

use super::calls::{CallOutcome, RawCall, invalid_call};
use super::error::InputError;
use super::keys::{CallInput, Group};
use super::parts::{IndexedCall, ModelAction, Part};
use crate::linear::models::{ANY, DrainAction, Drained, QueueAction};
use crate::linear::{Call, History, NEVER, Position, Spec};
use serde_json::Value;
use zabsim_collections::CompactSort;

/// A call's index in the whole history, the call, and the actions that the call expands to.
type ExpandedCall<'a, A> = (u32, CallInput<'a>, Vec<ModelAction<A>>);

/// Translates the queue of one key. `others` holds the translated calls other than drains,
/// `enqueued` is an upper bound on the number of elements, and `element` interns an element.
pub(super) fn translate_with_drains<'a>(
    key: String,
    group: &Group<'a>,
    others: Vec<IndexedCall<'a, QueueAction>>,
    enqueued: usize,
    mut element: impl FnMut(&Value) -> u32,
) -> Result<Part<Drained>, InputError> {
    let mut all: Vec<ExpandedCall<'a, DrainAction>> = (others.into_iter())
        .map(|(place, call, (action, known))| {
            (place, call, vec![(DrainAction::Queue(action), known)])
        })
        .collect();
    let mut drains = 0;
    for (at, call) in group {
        let taken = match (call.f.as_str(), call.fate) {
            ("drain", CallOutcome::Ok) => {
                let Some(list) = call.result.as_array() else {
                    return invalid_call(
                        call,
                        "must return the list of dequeued elements",
                        call.result,
                    );
                };
                let drain = drains;
                drains += 1;
                let taken = (0u32..).zip(list).map(|(place, value)| {
                    let element = element(value);
                    let action = DrainAction::Taken {
                        drain,
                        place,
                        element,
                    };
                    (action, true)
                });
                taken.collect()
            }
            // The drain may have removed any number of elements.
            ("drain", CallOutcome::Unknown) => {
                let dequeue_any = DrainAction::Queue(QueueAction::Dequeue(ANY));
                vec![(dequeue_any, false); enqueued]
            }
            _ => continue,
        };
        all.push((*at, *call, taken));
    }
    all.compact_sort_by_key(|(place, ..)| *place);
    expanded_part(key, Drained::new(enqueued, drains as usize), all)
}

/// Builds a part in which each call may correspond to any number of actions.
pub(super) fn expanded_part<S: Spec>(
    name: String,
    spec: S,
    all: Vec<ExpandedCall<'_, S::Action>>,
) -> Result<Part<S>, InputError> {
    Ok(Part {
        name,
        spec,
        places: (all.iter())
            .flat_map(|(place, _, actions)| vec![*place; actions.len()])
            .collect(),
        history: renumbered_history(all)?,
    })
}

/// Builds the history of the expanded actions. Positions are renumbered, because each action needs
/// its own invocation and completion positions.
fn renumbered_history<A>(all: Vec<ExpandedCall<'_, A>>) -> Result<History<A>, InputError> {
    let ends = |call: &RawCall| [call.call, call.ret];
    // Each original position, with the number of new positions that replace it.
    let mut widths: Vec<(Position, usize)> = (all.iter())
        .flat_map(|(_, call, actions)| ends(call).map(|end| (end, actions.len())))
        .collect();
    widths.compact_sort();
    let mut starts = Vec::with_capacity(widths.len());
    let mut next: usize = 0;
    for (position, width) in widths.into_iter().filter(|(end, _)| *end != NEVER) {
        starts.push((position, next));
        next += width;
    }
    if next >= NEVER as usize {
        let what = "the drained elements exceed the limit of 4,294,967,294 events";
        return Err(InputError::new(0, what));
    }
    let new_position =
        |end: Position, at: usize| match starts.binary_search_by_key(&end, |start| start.0) {
            Ok(found) => (starts[found].1 + at) as Position,
            Err(_) => NEVER,
        };
    let actions = all.into_iter().flat_map(|(_, call, actions)| {
        let actions = actions.into_iter().enumerate();
        actions.map(move |(at, model_action)| (call, at, model_action))
    });
    let calls = actions.map(|(call, at, (action, known))| Call {
        call: new_position(call.call, at),
        ret: if known {
            new_position(call.ret, at)
        } else {
            NEVER
        },
        known,
        action,
    });
    Ok(History::new(calls.collect()))
}
