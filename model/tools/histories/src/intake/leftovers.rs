//! Finds queue elements that were never dequeued.
//!
//! An element is a *leftover* if it was never dequeued, although its enqueue was acknowledged
//! before a successful drain started. (A drain dequeues many elements in one call.)
//!
//! Leftovers do not violate linearizability, because a drain does not assert that the queue became
//! empty. They still fail a history, because a client drains until the queue is empty, and
//! Jepsen's `total-queue` checker reports such elements as lost too.

use super::calls::{CallOutcome, Calls};
use super::error::InputError;
use super::keys::{self, Group};
use super::object::Object;
use serde_json::Value;
use zabsim_collections::Lookup;

/// The elements that remained in one queue after its last drain.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Left {
    /// The queue's key. Empty if the history has a single queue.
    pub part: String,
    /// The index in the history of the successful drain that was invoked last.
    pub drain: u32,
    /// The elements in enqueue order, including duplicates.
    pub elements: Vec<Value>,
    /// The number of dequeues with unknown outcome, each of which may have removed one element.
    pub unknown: usize,
}

/// The leftovers of each queue that has lost elements. Empty for other models.
pub fn left_behind(calls: &Calls, object: Object) -> Result<Vec<Left>, InputError> {
    if !matches!(object, Object::Queue | Object::UnorderedQueue)
        || calls.calls.iter().all(|call| call.f != "drain")
    {
        return Ok(Vec::new());
    }
    let groups = keys::by_key(calls, Object::Queue)?;
    Ok((groups.into_iter())
        .filter_map(|(key, group)| leftovers_of_queue(key, &group))
        .collect())
}

/// The leftovers of the queue whose key is `part`. `None` if the queue has no successful drain, or
/// if calls with an unknown outcome explain its leftovers.
fn leftovers_of_queue(part: String, group: &Group<'_>) -> Option<Left> {
    let completed =
        (group.iter()).filter(|(_, call)| call.f == "drain" && call.fate == CallOutcome::Ok);
    let (drain, last_drain) = completed.max_by_key(|(_, call)| call.call)?;
    let mut dequeue_counts: Lookup<String, usize> = Lookup::new();
    let mut unknown = 0;
    for (_, call) in group.iter().filter(|(_, call)| call.f != "enqueue") {
        let values = match (call.fate, call.result.as_array()) {
            (CallOutcome::Unknown, _) if call.call > last_drain.ret => continue,
            (CallOutcome::Unknown, _) if call.f == "drain" => return None,
            (CallOutcome::Unknown, _) => {
                unknown += 1;
                continue;
            }
            (CallOutcome::Refused, _) => continue,
            (CallOutcome::Ok, Some(list)) if call.f == "drain" => list.as_slice(),
            (CallOutcome::Ok, _) => std::slice::from_ref(call.result),
        };
        for value in values {
            *dequeue_counts.entry(value.to_string()).or_default() += 1;
        }
    }
    let acknowledged = (group.iter()).filter(|(_, call)| {
        call.f == "enqueue" && call.fate == CallOutcome::Ok && call.ret < last_drain.call
    });
    let is_leftover = |value: &&Value| match dequeue_counts.get_mut(&value.to_string()) {
        Some(count) if *count > 0 => {
            *count -= 1;
            false
        }
        _ => true,
    };
    let elements: Vec<Value> = (acknowledged.map(|(_, call)| call.argument))
        .filter(is_leftover)
        .cloned()
        .collect();
    (elements.len() > unknown).then_some(Left {
        part,
        drain: *drain,
        elements,
        unknown,
    })
}
