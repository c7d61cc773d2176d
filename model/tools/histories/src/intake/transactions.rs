//! Translates histories of transactions over several registers.
//!
//! A transaction is a list of micro-operations such as `[[:r :x nil] [:w :y 2] [:append :z 3]]`.
//! Registers that never share a transaction are checked independently.

use super::calls::steps::{Kind, Step, read_step};
use super::calls::{CallOutcome, Calls, RawCall, invalid_call};
use super::entry::brief;
use super::error::InputError;
use super::interner::Interner;
use super::keys::{self, CallInput, Group};
use super::object::Object;
use super::parts::{Bound, Part, part, translate_each, update_action};
use crate::linear::models::registers::{Access, Lists, NOTHING, Registers};
use serde_json::{Map, Value};
use std::collections::BTreeMap;
use std::rc::Rc;
use zabsim_collections::{CompactSort, Lookup, LookupSet};
use zabsim_types::error;

/// Parses `value`, the argument or result of `call`, as a list of micro-operations.
fn parse_steps<'a>(call: &RawCall, value: &'a Value) -> Result<Vec<Step<'a>>, InputError> {
    let steps = value.as_array().map(Vec::as_slice).unwrap_or_default();
    let read: Option<Vec<Step<'a>>> = steps.iter().map(read_step).collect();
    match read {
        Some(read) if value.is_array() => Ok(read),
        _ => invalid_call(
            call,
            "must be a list of micro-operations such as [:r :x nil] and [:w :x 1]",
            value,
        ),
    }
}

/// Returns the micro-operations of `call` that may have taken effect. They include the results of
/// reads if the call succeeded. The list is empty if the call failed.
pub fn done<'a>(call: &CallInput<'a>) -> Result<Vec<Step<'a>>, InputError> {
    match call.fate {
        CallOutcome::Refused => Ok(Vec::new()),
        CallOutcome::Ok if !call.result.is_null() => parse_steps(call, call.result),
        _ => parse_steps(call, call.argument),
    }
}

/// The micro-operations that a failed transaction attempted. Empty for any other call.
pub fn aborted_steps<'a>(call: &CallInput<'a>) -> Vec<Step<'a>> {
    match call.fate {
        CallOutcome::Refused => parse_steps(call, call.argument).unwrap_or_default(),
        _ => Vec::new(),
    }
}

/// Translates all transactions. `initial` maps registers to their initial values.
pub(super) fn registers(
    groups: BTreeMap<String, Group<'_>>,
    initial: Option<&Value>,
) -> Result<Bound, InputError> {
    let empty_map = Map::new();
    let initial = match initial {
        None => &empty_map,
        Some(Value::Object(initial)) => initial,
        Some(other) => {
            let what = error!(
                "invalid initial value `{}` for a multi-register",
                brief(other)
            )
            .hint("pass a map, such as {:x 0, :y 0}");
            return Err(InputError::new(0, what));
        }
    };
    let mut parts = Vec::new();
    for (key, group) in groups {
        // Infer the initial values from all calls of the key, because the components below omit
        // failed transactions.
        let initial_values = first_values(&group, initial)?;
        for (name, component) in connected_components(&group)? {
            let name = match (key.is_empty(), component.len() == group.len()) {
                (true, true) => String::new(),
                (true, false) => name,
                (false, true) => key.clone(),
                (false, false) => format!("{key}, {name}"),
            };
            parts.push(translate_component(name, &component, &initial_values)?);
        }
    }
    Ok(Bound::Transactions(parts))
}

/// Groups the calls so that calls in different groups share no register. Each group is named after
/// its first register.
fn connected_components<'a>(group: &Group<'a>) -> Result<Vec<(String, Group<'a>)>, InputError> {
    let mut names = Interner::empty();
    // The parent of each register in a union-find forest.
    let mut parents: Vec<usize> = Vec::new();
    fn find_root(parents: &[usize], mut at: usize) -> usize {
        while parents[at] != at {
            at = parents[at];
        }
        at
    }
    let mut first_registers = Vec::with_capacity(group.len());
    for (_, call) in group {
        let mut first_register = None;
        for step in done(call)? {
            let at = names.of(step.register) as usize;
            if at == parents.len() {
                parents.push(at);
            }
            let (one, other) = (
                find_root(&parents, at),
                find_root(&parents, *first_register.get_or_insert(at)),
            );
            parents[one.max(other)] = one.min(other);
        }
        first_registers.push(first_register);
    }
    let mut parts: BTreeMap<usize, Group<'a>> = BTreeMap::new();
    for (first_register, call) in first_registers.into_iter().zip(group) {
        // An empty transaction belongs to no part.
        if let Some(register) = first_register {
            parts
                .entry(find_root(&parents, register))
                .or_default()
                .push(*call);
        }
    }
    let names = names.names();
    let parts = parts.into_iter();
    Ok(parts
        .map(|(at, group)| (names[at].clone(), group))
        .collect())
}

/// Translates one group of transactions from `connected_components`. `initial_values` holds the
/// registers' initial values.
fn translate_component(
    name: String,
    group: &Group<'_>,
    initial_values: &BTreeMap<String, Value>,
) -> Result<Part<Registers>, InputError> {
    let mut registers = Interner::empty();
    let mut values = Interner::empty();
    let steps: Vec<Vec<Step<'_>>> =
        (group.iter().map(|(_, call)| done(call))).collect::<Result<_, _>>()?;
    let any = |is: &dyn Fn(&Step<'_>) -> bool| steps.iter().flatten().any(is);
    let appends = any(&|step| step.kind == Kind::Append);
    // An empty list is equivalent to nil, unless a transaction writes an empty list.
    let writes_empty_list =
        any(&|step| step.kind == Kind::Write && step.value.as_array().is_some_and(Vec::is_empty));
    // The first number given to a list, chosen to be above the numbers of all scalar values.
    const FIRST_LIST_ID: u32 = 1 << 30;
    let mut lists = Lists::new(FIRST_LIST_ID);
    let mut number = |value: &Value| match value {
        Value::Null => NOTHING,
        Value::Array(elements) if appends || elements.is_empty() && !writes_empty_list => {
            let elements = elements.iter().map(|element| values.of(element));
            elements.fold(NOTHING, |list, element| lists.with(list, element))
        }
        value => values.of(value),
    };
    let mut initial_contents = Vec::new();
    for step in steps.iter().flatten() {
        let known = registers.count();
        let register = registers.of(step.register);
        if register as usize == known
            && let Some(value) = initial_values.get(&step.register.to_string())
        {
            initial_contents.push((register, number(value)));
        }
    }
    let actions = translate_each(group, |call| {
        let mut accesses = Vec::new();
        for step in done(&call)? {
            let register = registers.of(step.register);
            match step.kind {
                // Ignore reads without a result, and nil reads of a register that has an initial
                // value.
                Kind::Read if call.fate != CallOutcome::Ok => {}
                Kind::Read
                    if step.value.is_null()
                        && initial_values.contains_key(&step.register.to_string()) => {}
                Kind::Read => accesses.push(Access::Read(register, number(step.value))),
                Kind::Write => accesses.push(Access::Write(register, number(step.value))),
                Kind::Append => {
                    let element = match step.value {
                        Value::Null => Value::from("nil"),
                        other => other.clone(),
                    };
                    accesses.push(Access::Append(register, number(&element)));
                }
            }
        }
        let accesses: Rc<[Access]> = accesses.into();
        Ok(update_action(&call, accesses).filter(|(accesses, _)| !accesses.is_empty()))
    })?;
    let spec = Registers::new(registers.count(), initial_contents, lists);
    Ok(part(name, spec, actions))
}

/// Returns the register and the value for each inferred initial value that a transaction also
/// writes. The inference is doubtful for these registers, because the read that suggested the
/// initial value could instead have seen a future write.
pub fn doubtful_initial_values(calls: &Calls) -> Vec<(String, Value)> {
    let Ok(groups) = keys::by_key(calls, Object::MultiRegister) else {
        return Vec::new();
    };
    let doubtful_in_group = |group: &Group<'_>| {
        let mut initial_values = first_values(group, &Map::new()).unwrap_or_default();
        let steps = group
            .iter()
            .flat_map(|(_, call)| done(call).unwrap_or_default());
        let written: LookupSet<String> = steps
            .filter(|step| step.kind == Kind::Write)
            .filter(|step| initial_values.get(&step.register.to_string()) == Some(step.value))
            .map(|step| step.register.to_string())
            .collect();
        initial_values.retain(|register, _| written.contains(register));
        initial_values
    };
    groups.values().flat_map(doubtful_in_group).collect()
}

/// The initial values that are assumed without `--initial`, each with the JSON text of its
/// register.
pub fn inferred_initial_values(calls: &Calls) -> Vec<(String, Value)> {
    let groups = keys::by_key(calls, Object::MultiRegister).unwrap_or_default();
    let inferred = |group| first_values(group, &Map::new()).unwrap_or_default();
    groups.values().flat_map(inferred).collect()
}

/// Returns the initial value of each register, keyed by the register's JSON text. The value comes
/// from `initial` if that lists the register. Otherwise it comes from the earliest read that
/// returned a value which no transaction had started to write yet.
pub fn first_values(
    group: &Group<'_>,
    initial: &Map<String, Value>,
) -> Result<BTreeMap<String, Value>, InputError> {
    let name = |register: &Value| match register {
        Value::String(name) => name.clone(),
        other => other.to_string(),
    };
    // For each register and value, the position at which the first write of that value was invoked.
    let mut written: Lookup<(String, String), u32> = Lookup::new();
    let mut reads = Vec::new();
    let mut initial_values = BTreeMap::new();
    for (_, call) in group {
        // Count the writes of failed transactions too. Reading such a value is an anomaly (an
        // aborted read), so the value must not be taken for the initial one.
        for step in done(call)?.into_iter().chain(aborted_steps(call)) {
            let register = step.register.to_string();
            if let Some(value) = initial
                .get(&name(step.register))
                .filter(|value| !value.is_null())
            {
                initial_values.insert(register, value.clone());
                continue;
            }
            match step.kind {
                Kind::Read
                    if call.fate == CallOutcome::Ok
                        && !step.value.is_null()
                        && !step.value.is_array() =>
                {
                    reads.push((call.ret, register, step.value));
                }
                Kind::Read => {}
                Kind::Write | Kind::Append => {
                    let key = (register, step.value.to_string());
                    let write_invoked = written.entry(key).or_insert(call.call);
                    *write_invoked = call.call.min(*write_invoked);
                }
            }
        }
    }
    reads.compact_sort_by_key(|(ret, ..)| *ret);
    for (ret, register, value) in reads {
        let write_invoked = written.get(&(register.clone(), value.to_string()));
        if write_invoked.is_none_or(|write_invoked| *write_invoked > ret) {
            initial_values
                .entry(register)
                .or_insert_with(|| value.clone());
        }
    }
    Ok(initial_values)
}
