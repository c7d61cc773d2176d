//! Infers the model of a history from its operations.

use super::calls::{CallOutcome, Calls, RawCall};
use super::json::integer;
use super::keys;
use super::object::Object;
use serde_json::Value;

impl Object {
    /// The plural noun for the independent parts of this history, such as "keys".
    pub fn parts(self, calls: &Calls) -> &'static str {
        match self {
            Object::Set | Object::UnorderedQueue if !keys::has_keys(calls, self) => "elements",
            Object::MultiRegister => "groups of registers",
            _ => "keys",
        }
    }

    /// The model that supports all operations of the history. `None` if there is none.
    pub fn guess(calls: &Calls) -> Option<Object> {
        Object::guess_with_reason(calls).map(|(object, _)| object)
    }

    /// Like [`guess`](Object::guess), and also returns the reason to show to the user.
    pub fn guess_with_reason(calls: &Calls) -> Option<(Object, &'static str)> {
        let has = |f: &str| calls.calls.iter().any(|call| call.f == f);
        let supports_all =
            |object: &Object| calls.calls.iter().all(|call| object.supports(&call.f));
        let first = Object::ALL.into_iter().find(supports_all)?;
        Some(match first {
            // Counters and sets both have `add`. The type that the reads return distinguishes the
            // two models.
            Object::Counter | Object::Set if has("add") => {
                match first_read_result(calls, Object::Set).map(Value::is_array) {
                    Some(true) => (Object::Set, "inferred because reads return lists"),
                    Some(false) => (
                        Object::Counter,
                        "inferred because reads do not return lists",
                    ),
                    None if has("read") => {
                        (Object::Counter, "inferred because no read returned a list")
                    }
                    None => (Object::Set, "inferred because there are adds and no reads"),
                }
            }
            // If reads return a map of numbers and there are no writes, the history describes a
            // bank.
            Object::Register
                if !has("write")
                    && first_read_result(calls, Object::Register).is_some_and(is_balances) =>
            {
                (
                    Object::Bank,
                    "inferred because reads return balances and there are no writes",
                )
            }
            Object::Queue => (
                Object::Queue,
                "inferred from the operations; see also --model unordered-queue",
            ),
            first => (first, "inferred from the operations"),
        })
    }
}

/// The first non-nil result of a successful read.
fn first_read_result(calls: &Calls, object: Object) -> Option<&Value> {
    let is_paired = keys::is_paired(calls, object);
    let result = |call: &&RawCall| call.f == "read" && call.fate == CallOutcome::Ok;
    let mut results = calls
        .calls
        .iter()
        .filter(result)
        .map(|call| match is_paired {
            true => keys::result_of_pair(call),
            false => &call.result,
        });
    results.find(|result| !result.is_null())
}

/// Whether a value is a map from accounts to numbers.
fn is_balances(value: &Value) -> bool {
    (value.as_object()).is_some_and(|map| {
        !map.is_empty() && map.values().all(|balance| integer(balance).is_some())
    })
}
