//! Groups calls by key, and extracts each call's argument, result and outcome.
//!
//! Each key is an independent object, so a history of ten locks is checked as ten histories. The
//! key is either in the entry's `:key` field, or in a `[key value]` pair, as Jepsen's independent
//! generators write it. In such a *paired* history, a read of object 7 has the argument `[7 nil]`
//! and a result such as `[7 3]`.

use super::calls::{CallOutcome, Calls, RawCall, invalid_call, steps};
use super::entry::Kind;
use super::error::InputError;
use super::object::Object;
use super::{json, status};
use hashbrown::HashMap;
use rustc_hash::FxBuildHasher;
use serde_json::Value;
use std::collections::BTreeMap;
use std::ops::Deref;
use zabsim_collections::{CompactCollect, LookupSet};

/// A call on one object, with the key removed from its values.
#[derive(Clone, Copy)]
pub struct CallInput<'a> {
    raw: &'a RawCall,
    /// The argument, without the key.
    pub argument: &'a Value,
    /// The result, without the key.
    pub result: &'a Value,
    /// The call's outcome. Unlike [`RawCall::fate`], this is [`CallOutcome::Refused`] if the call
    /// completed with a result such as `false`, as an unsuccessful try-lock does.
    pub fate: CallOutcome,
}

impl CallInput<'_> {
    /// The fencing token that an acquisition returned. `None` if its result is not a token.
    pub fn token(&self) -> Option<i64> {
        let named = (self.result.get("token")).or_else(|| self.result.get("fencing-token"));
        match named.unwrap_or(self.result) {
            // A string result that repeats the argument is the lock's name and not a token, unless
            // it is a zero-padded number.
            Value::String(text) if self.result == self.argument && !text.starts_with('0') => None,
            token => json::integer(token),
        }
    }

    /// Whether this is a compare-and-set that completed and returned false. Unlike a failed call,
    /// such a call shows that the register did not hold the expected value.
    pub fn is_cas_mismatch(&self) -> bool {
        self.f == "cas" && self.raw.fate == CallOutcome::Ok && status::is_false(self.result)
    }

    /// Whether the call completed with a result that means "no effect". `is_data` is called only
    /// for a dequeue or a lock operation. It returns whether a result such as `false` or `busy` may
    /// be a real queue element or the name of a lock.
    fn is_rejected(&self, object: Object, is_data: impl FnOnce() -> bool) -> bool {
        let may_be_rejection = matches!(
            self.result,
            Value::Bool(false) | Value::String(_) | Value::Object(_)
        );
        if !may_be_rejection || self.fate != CallOutcome::Ok {
            return false;
        }
        let reports_rejection = || status::is_rejection(&self.f, self.result);
        match self.f.as_str() {
            "read" | "get" | "contains" => false,
            "dequeue" => reports_rejection() && !is_data(),
            // If an operation is one entry, its value serves as both argument and result.
            "acquire" | "release" if self.result == self.argument => {
                status::is_false(self.result) || reports_rejection() && !is_data()
            }
            _ if self.result == self.argument => false,
            // A set's `false` is an observation: the element was already present, or absent.
            _ if object == Object::Set && self.result.is_boolean() => false,
            _ => object != Object::Etcd && reports_rejection(),
        }
    }
}

impl Deref for CallInput<'_> {
    type Target = RawCall;

    fn deref(&self) -> &RawCall {
        self.raw
    }
}

/// The calls on one object, each with its index in the whole history.
pub type Group<'a> = Vec<(u32, CallInput<'a>)>;

/// Whether calls have a `:key` field or `[key value]` pairs.
pub(super) fn has_keys(calls: &Calls, object: Object) -> bool {
    calls.calls.iter().any(|call| call.key.is_some()) || is_paired(calls, object)
}

/// Whether the history's values are `[key value]` pairs. This is inferred from the operations that
/// normally take no argument, such as reads. If the history has no such operation, it is inferred
/// from the `cas` arguments.
pub(super) fn is_paired(calls: &Calls, object: Object) -> bool {
    if calls.is_unpaired {
        return false;
    }
    let indicator_ops: &[&str] = match object {
        Object::Register | Object::Cas | Object::Counter | Object::Set | Object::Bank => &["read"],
        Object::Queue | Object::UnorderedQueue => &["dequeue", "drain"],
        Object::Mutex | Object::OwnerlessMutex => &["acquire", "release"],
        Object::MultiRegister => &["txn"],
        // Stores usually have a `:key` field.
        Object::Kv if calls.calls.iter().any(|call| call.key.is_some()) => return false,
        Object::Kv => &["get"],
        Object::Etcd => return false,
    };
    let all = |names: &[&str], is_pair: &dyn Fn(&RawCall) -> bool| {
        let mut matching_calls = (calls.calls.iter())
            .filter(|call| names.contains(&call.f.as_str()))
            .peekable();
        matching_calls.peek().is_some() && matching_calls.all(is_pair)
    };
    let is_pair = |call: &RawCall| match object {
        Object::MultiRegister => as_pair(&call.argument).is_some_and(|[_, value]| {
            steps::is_step_list(value) && !steps::is_step_list(&call.argument)
        }),
        _ => as_pair(&call.argument).is_some(),
    };
    let has_indicator_op = calls
        .calls
        .iter()
        .any(|call| indicator_ops.contains(&call.f.as_str()));
    match object {
        Object::Cas if !has_indicator_op => {
            all(&["cas"], &|call| cas_with_key(&call.argument).is_some())
        }
        _ => all(indicator_ops, &is_pair),
    }
}

/// The elements of a two-element array, or `None` for any other value.
fn as_pair(value: &Value) -> Option<[&Value; 2]> {
    match value.as_array()?.as_slice() {
        [key, value] => Some([key, value]),
        _ => None,
    }
}

/// Returns the key of a compare-and-set argument such as `[:a [1 2]]` or `[:a 1 2]`. `None` if the
/// argument has no key.
fn cas_with_key(value: &Value) -> Option<&Value> {
    match value.as_array()?.as_slice() {
        [key, _, _] => Some(key),
        [key, values] if as_pair(values).is_some() => Some(key),
        _ => None,
    }
}

/// The result of a call in a paired history. Some recorders omit the key from results.
pub(super) fn result_of_pair(raw: &RawCall) -> &Value {
    let key = raw.argument.get(0);
    match as_pair(&raw.result) {
        Some([other, result]) if Some(other) == key => result,
        _ => &raw.result,
    }
}

/// Splits a call of a paired history into its key and its values.
fn split_key(raw: &RawCall, object: Object) -> Result<(&Value, CallInput<'_>), InputError> {
    let items = raw.argument.as_array().map(Vec::as_slice);
    let (key, argument) = match items {
        Some([key, argument]) => (key, argument),
        // In `[:a 1 2]`, the expected and new values are the last two elements.
        Some([key, _, _]) if raw.f == "cas" => (key, &raw.argument),
        _ => {
            let what = "must have a [key value] pair as its argument, like the other operations";
            return invalid_call(raw, what, &raw.argument);
        }
    };
    let result = match as_pair(&raw.result) {
        // Strip the key from the result. For a set, check the shape too, because the result may be
        // a two-element set whose first element equals the key.
        Some([other, result])
            if other == key && (object != Object::Set || result.is_array() || result.is_null()) =>
        {
            result
        }
        // The result of a call that observed nothing does not matter.
        _ if raw.fate != CallOutcome::Ok || raw.result.is_null() => &Value::Null,
        Some(_) if object != Object::Set => {
            let what = "must return a [key value] pair with the requested key";
            return invalid_call(raw, what, &raw.result);
        }
        // The result omits the key.
        _ => &raw.result,
    };
    let input = CallInput {
        raw,
        argument,
        result,
        fate: raw.fate,
    };
    Ok((key, input))
}

/// Moves keys from `[key value]` pairs into [`RawCall::key`], so that messages show them
/// separately. Call this after the last entry.
///
/// # Errors
/// Only some calls have a `[key value]` pair.
pub fn part_keys(calls: &mut Calls, object: Object) -> Result<(), InputError> {
    if !is_paired(calls, object) {
        return Ok(());
    }
    for call in &mut calls.calls {
        let (key, input) = split_key(call, object)?;
        let argument = match input.argument.as_array().map(Vec::as_slice) {
            Some([_, old, new]) if call.f == "cas" => Value::from([old.clone(), new.clone()]),
            _ => input.argument.clone(),
        };
        let (key, result) = (key.clone(), input.result.clone());
        call.key = Some(key);
        call.argument = argument;
        call.result = result;
    }
    calls.is_unpaired = true;
    Ok(())
}

/// Groups calls by the JSON text of their key. Calls without a key are under the empty string.
pub fn by_key(calls: &Calls, object: Object) -> Result<BTreeMap<String, Group<'_>>, InputError> {
    fold_by_key(calls, object, Group::new, |group, place, call| {
        group.push((place, call));
        Ok(())
    })
}

/// Folds the calls of each key into a value, and returns the values by the JSON text of their key.
/// `begin` creates a key's initial value. `add` receives each call in history order, with its index
/// in the history.
pub(super) fn fold_by_key<'a, T>(
    calls: &'a Calls,
    object: Object,
    begin: impl Fn() -> T,
    add: impl Fn(&mut T, u32, CallInput<'a>) -> Result<(), InputError>,
) -> Result<BTreeMap<String, T>, InputError> {
    let paired = is_paired(calls, object);
    let mut folded: HashMap<Option<&Value>, T, FxBuildHasher> = HashMap::default();
    // Whether some enqueued element, such as `false`, looks like the result of a failed dequeue.
    let enqueues_rejection_values = std::cell::LazyCell::new(|| {
        let enqueues = calls.calls.iter().filter(|call| call.f == "enqueue");
        let mut elements = enqueues.map(|call| match paired {
            true => &call.argument[1],
            false => &call.argument,
        });
        elements.any(|element| status::is_rejection("dequeue", element))
    });
    let lock_names = std::cell::LazyCell::new(|| lock_names(calls, paired));
    for (place, raw) in (0u32..).zip(&calls.calls) {
        let (key, mut input) = match paired {
            true => {
                let (key, input) = split_key(raw, object)?;
                (Some(key), input)
            }
            false => {
                let input = CallInput {
                    raw,
                    argument: &raw.argument,
                    result: &raw.result,
                    fate: raw.fate,
                };
                (raw.key.as_ref(), input)
            }
        };
        let is_data = || match raw.f.as_str() {
            "dequeue" => *enqueues_rejection_values,
            _ => !calls.has_single_entries || lock_names.contains(input.result),
        };
        if input.is_rejected(object, is_data) {
            input.fate = CallOutcome::Refused;
        }
        add(folded.entry(key).or_insert_with(&begin), place, input)?;
    }
    let text = |key: Option<&Value>| key.map_or(String::new(), Value::to_string);
    Ok((folded
        .into_iter()
        .map(|(key, folded_value)| (text(key), folded_value)))
    .compact_collect())
}

/// The strings that name a lock although they look like a result, such as `full`. A release repeats
/// such a name. Empty if a value such as `t` or `granted` shows that the strings are results.
fn lock_names(calls: &Calls, paired: bool) -> LookupSet<&Value> {
    let strings = calls.calls.iter().map(|call| match paired {
        true => (call, &call.argument[1]),
        false => (call, &call.argument),
    });
    let strings = strings.filter(|(_, value)| value.is_string());
    let is_success = |value| status::outcome_of_flag(value) == Some(Kind::Ok);
    let are_results = strings.clone().any(|(_, value)| is_success(value));
    let names = strings.filter(|(call, _)| call.f == "release" && !are_results);
    names.map(|(_, value)| value).collect()
}
