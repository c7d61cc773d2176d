//! Parses and describes the micro-operations of a transaction.
//!
//! A micro-operation is one read, write or append of a register, such as `[:r :x nil]` or
//! `[:w :y 2]`. Jepsen records a transaction as a list of them.

use crate::intake::fields::operation;
use serde_json::Value;

/// One micro-operation.
pub struct Step<'a> {
    pub kind: Kind,
    pub register: &'a Value,
    /// The value that is read, written or appended.
    pub value: &'a Value,
}

/// The type of a micro-operation.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    Read,
    Write,
    Append,
}

/// Whether `value` is a list of micro-operations, as opposed to a `[key value]` pair.
pub fn is_step_list(value: &Value) -> bool {
    (value.as_array()).is_some_and(|steps| steps.iter().all(|step| read_step(step).is_some()))
}

/// Whether `value` has at least one micro-operation, alone or paired with a key.
pub(in crate::intake) fn is_transaction(value: &Value) -> bool {
    let has_steps = |list: &Value| list.get(0).is_some() && is_step_list(list);
    has_steps(value) || value.get(2).is_none() && value.get(1).is_some_and(has_steps)
}

/// Describes a transaction, as in `read x → 1, append y 2`. Pass the `result` only if the call
/// succeeded. Returns `None` if the call is not a transaction.
pub(in crate::intake) fn describe(argument: &Value, result: Option<&Value>) -> Option<String> {
    /// The length at which the description is truncated.
    const CHARS_MAX: usize = 100;
    let recorded = result
        .filter(|result| !result.is_null())
        .unwrap_or(argument);
    let steps =
        (recorded.as_array()).filter(|steps| !steps.is_empty() && is_step_list(recorded))?;
    let format_value = |value: &Value| match value {
        Value::String(name) => name.clone(),
        Value::Null => "nil".to_owned(),
        Value::Array(list) => abbreviate(list),
        other => other.to_string(),
    };
    let each = steps.iter().filter_map(read_step).map(|step| {
        let (register, value) = (format_value(step.register), format_value(step.value));
        match step.kind {
            Kind::Read if result.is_none() => format!("read {register}"),
            Kind::Read => format!("read {register} → {value}"),
            Kind::Write => format!("write {register} {value}"),
            Kind::Append => format!("append {register} {value}"),
        }
    });
    let text = each.collect::<Vec<String>>().join(", ");
    Some(match text.char_indices().nth(CHARS_MAX) {
        None => text,
        Some((end, _)) => format!("{}…", &text[..end]),
    })
}

/// Formats a list. A long list is elided in the middle, because anomalies are usually near its end.
fn abbreviate(list: &[Value]) -> String {
    const UNABBREVIATED_MAX: usize = 8;
    const HEAD_LENGTH: usize = 2;
    const TAIL_LENGTH: usize = 4;
    let each = |part: &[Value]| {
        let each: Vec<String> = part.iter().map(Value::to_string).collect();
        each.join(",")
    };
    match list.len() {
        ..=UNABBREVIATED_MAX => format!("[{}]", each(list)),
        count => format!(
            "[{},… {} more …,{}]",
            each(&list[..HEAD_LENGTH]),
            count - HEAD_LENGTH - TAIL_LENGTH,
            each(&list[count - TAIL_LENGTH..])
        ),
    }
}

/// Parses a micro-operation. Returns `None` if `step` has another shape.
pub(in crate::intake) fn read_step(step: &Value) -> Option<Step<'_>> {
    let (f, register, value) = match step.as_array()?.as_slice() {
        [f, register, value] => (f, register, value),
        [f, register] => (f, register, &Value::Null),
        _ => return None,
    };
    let kind = match operation(f.as_str()?).as_str() {
        "read" => Kind::Read,
        "write" => Kind::Write,
        "append" => Kind::Append,
        _ => return None,
    };
    Some(Step {
        kind,
        register,
        value,
    })
}
