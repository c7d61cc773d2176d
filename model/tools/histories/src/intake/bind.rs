//! Translates the calls of a history into the actions of a model, such as a register or a queue.
//!
//! The result, a `Bound`, is split into parts that the search checks independently, usually one for
//! each key.

use super::calls::{CallOutcome, Calls, RawCall, invalid_call};
use super::error::InputError;
use super::interner::Interner;
use super::json::integer;
use super::keys::{self, CallInput, Group};
use super::parts::{ModelAction, part, translate_each, update_action, with_interval};
use super::{bank, etcd, locks, queues, transactions};
use crate::linear::History;
use crate::linear::models::{
    Counter, CounterAction, Fenced, FencedAction, Mutex, MutexAction, Register, RegisterAction,
    Set, SetAction, Text, TextAction,
};
use serde_json::Value;
use std::collections::BTreeMap;
use zabsim_collections::Lookup;
use zabsim_types::error;

pub use super::object::Object;
pub use super::parts::{Bound, Part};

/// The models that accept an initial value.
const WITH_INITIAL_VALUE: [Object; 4] = [
    Object::Register,
    Object::Cas,
    Object::MultiRegister,
    Object::Bank,
];

/// Translates `calls` into the actions of `object`. `initial` overrides its default initial state.
pub fn bind(calls: &Calls, object: Object, initial: Option<&Value>) -> Result<Bound, InputError> {
    if initial.is_some() && !WITH_INITIAL_VALUE.contains(&object) {
        let what = error!("--initial does not apply to a {}", object.title())
            .hint("only the register, cas, multi-register and bank models accept an initial value");
        return Err(InputError::new(0, what));
    }
    for call in &calls.calls {
        if !object.supports(&call.f) {
            return Err(InputError::new(
                call.line,
                format!(
                    "the {} model has no operation `{}`; expected one of {}",
                    object.name(),
                    call.f,
                    object.operations().join(", ")
                ),
            ));
        }
    }
    if object == Object::Kv
        && !keys::is_paired(calls, object)
        && let Some(call) = calls.calls.iter().find(|call| call.key.is_none())
    {
        let what = format!("the `{}` of process {} has no `key`", call.f, call.process);
        return Err(InputError::new(call.line, what));
    }
    let groups = || keys::by_key(calls, object);
    match object {
        Object::Register | Object::Cas => {
            registers(calls, object, initial.unwrap_or(&Value::Null)).map(Bound::Registers)
        }
        Object::Kv => translate_stores(groups()?),
        Object::Counter => {
            let counter =
                |(key, group)| Ok(part(key, Counter, translate_each(&group, counter_action)?));
            let counters: Result<_, InputError> = groups()?.into_iter().map(counter).collect();
            counters.map(Bound::Counter)
        }
        Object::Set => {
            let by_element = !keys::has_keys(calls, object);
            let sets: Result<Vec<_>, InputError> = (groups()?.into_iter())
                .map(|(key, group)| translate_set(key, &group, by_element))
                .collect();
            Ok(Bound::Sets(sets?.into_iter().flatten().collect()))
        }
        Object::Queue => queues::queues(groups()?),
        Object::UnorderedQueue => queues::bags(groups()?),
        Object::Mutex => translate_mutexes(groups()?, true),
        Object::OwnerlessMutex => translate_mutexes(groups()?, false),
        Object::MultiRegister => transactions::registers(groups()?, initial),
        Object::Bank => bank::banks(groups()?, initial),
        Object::Etcd => {
            let stores: Result<_, InputError> = groups()?.values().map(etcd::store).collect();
            stores.map(Bound::Etcd)
        }
    }
}

/// Converts `value` to an integer. On failure, the error says that `call` violates the requirement
/// `what`, such as "must return an integer".
fn require_integer(call: &RawCall, value: &Value, what: &str) -> Result<i64, InputError> {
    match integer(value) {
        Some(number) => Ok(number),
        None => invalid_call(call, what, value),
    }
}

/// Translates a register history into one part for each key. Register histories tend to be the
/// longest, so this translation saves memory by not grouping the calls first.
fn registers(
    calls: &Calls,
    object: Object,
    initial: &Value,
) -> Result<Vec<Part<Register>>, InputError> {
    let has_initial_value = !initial.is_null();
    let new_register = || (Interner::new(initial), Vec::new(), Vec::new());
    let by_key = keys::fold_by_key(
        calls,
        object,
        new_register,
        |register, history_index, call| {
            let (names, places, actions) = register;
            if let Some(action) = register_action(call, names, has_initial_value)? {
                places.push(history_index);
                actions.push(with_interval(&call, action));
            }
            Ok(())
        },
    )?;
    let registers = by_key.into_iter();
    let parts = registers.map(|(name, (names, places, actions))| Part {
        name,
        spec: Register {
            values: names.count() as u32,
        },
        history: History::new(actions),
        places,
    });
    Ok(parts.collect())
}

/// Translates one call. `names` interns the register's values. Returns `None` if the call neither
/// changed nor observed the register.
fn register_action(
    call: CallInput<'_>,
    names: &mut Interner,
    has_initial_value: bool,
) -> Result<Option<ModelAction<RegisterAction>>, InputError> {
    let argument = call.argument;
    match call.f.as_str() {
        "read" => {
            // If the register has an initial value, a nil result means that the read returned no
            // data. Such a read observed nothing, so drop it.
            let is_ok =
                call.fate == CallOutcome::Ok && !(has_initial_value && call.result.is_null());
            Ok(is_ok.then(|| (RegisterAction::Read(names.of(call.result)), true)))
        }
        "write" => Ok(update_action(
            &call,
            RegisterAction::Write(names.of(argument)),
        )),
        _ => {
            // Drop a failed compare-and-set before parsing its argument, which may have been
            // replaced by an error message.
            if call.fate == CallOutcome::Refused && !call.is_cas_mismatch() {
                return Ok(None);
            }
            let Some([from, to] | [_, from, to]) = argument.as_array().map(Vec::as_slice) else {
                let what = "must have the expected value and the new value as its argument";
                return invalid_call(&call, what, argument);
            };
            if call.is_cas_mismatch() {
                return Ok(Some((RegisterAction::Refuse(names.of(from)), true)));
            }
            let (from, to) = (names.of(from), names.of(to));
            Ok(update_action(&call, RegisterAction::Swap(from, to)))
        }
    }
}

/// Translates a key-value history into one part for each key.
fn translate_stores(groups: BTreeMap<String, Group<'_>>) -> Result<Bound, InputError> {
    let mut parts = Vec::new();
    let appends = (groups.values().flatten()).any(|(_, call)| call.f == "append");
    for (key, group) in groups {
        // A key is initially absent, which stores report as nil or as an empty string.
        let mut strings = vec![Box::<str>::default()];
        let mut names = Lookup::from_iter([(String::new(), 0)]);
        let mut name = |value: &Value| {
            let text = match value {
                Value::Null => String::new(),
                Value::String(text) => text.clone(),
                other => other.to_string(),
            };
            *names.entry(text.clone()).or_insert_with(|| {
                strings.push(text.into_boxed_str());
                strings.len() as u32 - 1
            })
        };
        let actions = translate_each(&group, |call| {
            Ok(match call.f.as_str() {
                "get" if call.fate == CallOutcome::Ok => {
                    Some((TextAction::Get(name(call.result)), true))
                }
                "get" => None,
                "put" => update_action(&call, TextAction::Put(name(call.argument))),
                _ => update_action(&call, TextAction::Append(name(call.argument))),
            })
        })?;
        let text = Text::new(strings, actions.iter().map(|(_, _, (action, _))| action));
        parts.push(part(key, text, actions));
    }
    if appends {
        return Ok(Bound::Texts(parts));
    }
    // Without appends, each key is a register, for which the search has better pruning.
    let parts = parts.into_iter().map(|part| {
        let history = part.history.map(|action| match action {
            TextAction::Get(value) => RegisterAction::Read(value),
            TextAction::Put(value) | TextAction::Append(value) => RegisterAction::Write(value),
        });
        Part {
            name: part.name,
            spec: Register {
                values: part.spec.strings(),
            },
            history,
            places: part.places,
        }
    });
    Ok(Bound::Registers(parts.collect()))
}

/// Translates one call. Returns `None` if the call neither changed nor observed the counter.
fn counter_action(call: CallInput<'_>) -> Result<Option<ModelAction<CounterAction>>, InputError> {
    let amount = || match call.argument.is_null() {
        true => Ok(1),
        false => require_integer(&call, call.argument, "must have an integer argument"),
    };
    Ok(match call.f.as_str() {
        "read" if call.result.is_null() && call.error => None,
        "read" if call.fate == CallOutcome::Ok => {
            let value = match call.result {
                // The counter does not exist yet.
                Value::Null => 0,
                result => require_integer(&call, result, "must return an integer")?,
            };
            Some((CounterAction::Read(value), true))
        }
        "read" => None,
        "dec" => update_action(&call, CounterAction::Add(amount()?.wrapping_neg())),
        _ => update_action(&call, CounterAction::Add(amount()?)),
    })
}

/// Translates the set of one key. If `by_element` is set and there are no reads of the whole set,
/// each element is a separate part.
fn translate_set(
    key: String,
    group: &Group<'_>,
    by_element: bool,
) -> Result<Vec<Part<Set>>, InputError> {
    let mut elements = Interner::empty();
    let mut reads: Vec<Vec<u32>> = Vec::new();
    let actions = translate_each(group, |call| {
        let observed = (call.fate == CallOutcome::Ok)
            .then(|| call.result.as_bool())
            .flatten();
        Ok(match call.f.as_str() {
            "add" => update_action(&call, SetAction::Add(elements.of(call.argument), observed)),
            "remove" => update_action(
                &call,
                SetAction::Remove(elements.of(call.argument), observed),
            ),
            _ if call.fate != CallOutcome::Ok || call.result.is_null() && call.error => None,
            // The set does not exist yet.
            "contains" if call.result.is_null() => {
                Some((SetAction::Contains(elements.of(call.argument), false), true))
            }
            _ if call.result.is_null() => {
                reads.push(Vec::new());
                Some((SetAction::Read(reads.len() as u32 - 1), true))
            }
            "contains" => match call.result.as_bool() {
                Some(is_present) => {
                    let element = elements.of(call.argument);
                    Some((SetAction::Contains(element, is_present), true))
                }
                None => return invalid_call(&call, "must return true or false", call.result),
            },
            _ => match call.result.as_array() {
                Some(all) => {
                    reads.push(all.iter().map(|element| elements.of(element)).collect());
                    // The action holds an index into `reads` for now. That index is replaced below,
                    // once all elements have been interned.
                    Some((SetAction::Read(reads.len() as u32 - 1), true))
                }
                None => return invalid_call(&call, "must return a list of elements", call.result),
            },
        })
    })?;
    let count = elements.count() as u32;
    if !by_element || !reads.is_empty() {
        let mut set = Set::new(count);
        let names: Vec<u32> = (reads.into_iter()).map(|all| set.content(all)).collect();
        let named = actions
            .into_iter()
            .map(|(history_index, call, (action, known))| {
                let action = match action {
                    SetAction::Read(read) => SetAction::Read(names[read as usize]),
                    other => other,
                };
                (history_index, call, (action, known))
            });
        return Ok(vec![part(key, set, named.collect())]);
    }
    // Without reads of the whole set, the elements are independent.
    let names = elements.names();
    let mut by_element: BTreeMap<u32, Vec<_>> = BTreeMap::new();
    for (history_index, call, (action, known)) in actions {
        let (element, action) = match action {
            SetAction::Add(element, new) => (element, SetAction::Add(0, new)),
            SetAction::Remove(element, is_present) => (element, SetAction::Remove(0, is_present)),
            SetAction::Contains(element, is_present) => {
                (element, SetAction::Contains(0, is_present))
            }
            SetAction::Read(_) => unreachable!("there are no reads"),
        };
        by_element
            .entry(element)
            .or_default()
            .push((history_index, call, (action, known)));
    }
    let parts = by_element.into_iter();
    Ok(parts
        .map(|(element, actions)| part(names[element as usize].clone(), Set::new(1), actions))
        .collect())
}

/// Translates lock histories. Without `has_owner`, all processes count as one client, as in
/// Knossos's mutex.
fn translate_mutexes(
    groups: BTreeMap<String, Group<'_>>,
    has_owner: bool,
) -> Result<Bound, InputError> {
    let fenced = locks::is_fenced(groups.values());
    let (mut plain, mut with_tokens) = (Vec::new(), Vec::new());
    for (key, group) in groups {
        // Clients are numbered from 1, because 0 means that the lock is free.
        let mut clients = BTreeMap::new();
        for (_, call) in &group {
            let next = if has_owner {
                clients.len() as u32 + 1
            } else {
                1
            };
            clients.entry(call.process).or_insert(next);
        }
        if fenced {
            let actions = translate_each(&group, |call| {
                let client = clients[&call.process];
                Ok(match call.f.as_str() {
                    "acquire" => {
                        let token = call.token().unwrap_or(0);
                        update_action(&call, FencedAction::Acquire(client, token))
                    }
                    _ => update_action(&call, FencedAction::Release(client)),
                })
            })?;
            with_tokens.push(part(key, Fenced, actions));
            continue;
        }
        let actions = translate_each(&group, |call| {
            let client = clients[&call.process];
            Ok(match call.f.as_str() {
                "acquire" => update_action(&call, MutexAction::Acquire(client)),
                _ => update_action(&call, MutexAction::Release(client)),
            })
        })?;
        let clients = clients.into_values().max().unwrap_or(0);
        plain.push(part(key, Mutex { clients }, actions));
    }
    Ok(match (fenced, has_owner) {
        (true, true) => Bound::Fenced(with_tokens),
        (true, false) => Bound::OwnerlessFenced(with_tokens),
        (false, true) => Bound::Mutex(plain),
        (false, false) => Bound::OwnerlessMutex(plain),
    })
}
