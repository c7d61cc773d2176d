//! Builds the JSON Schema of each kind of value that the parser reads.

use super::super::TARGETS;
use super::super::field::UNSYNCED;
use serde_json::{Map, Value, json};
use zabsim_simulator::spec::fields::Field;

/// The keys of a table, each with the schema of its value.
pub(super) type Keys = Map<String, Value>;

/// Builds [`Keys`] from rows. A row lists the keys that share a schema, separated by spaces.
pub(super) fn keys<const N: usize>(rows: [(&str, Value); N]) -> Keys {
    let rows = rows.iter().flat_map(|(names, schema)| {
        let names = names.split_whitespace();
        names.map(|name| (name.to_string(), schema.clone()))
    });
    rows.collect()
}

/// A table that must have the `required` keys, and no key other than `keys`.
pub(super) fn table(required: &[&str], keys: Keys) -> Value {
    json!({"type": "object", "properties": keys, "required": required, "additionalProperties": false})
}

/// A table whose keys the user chooses.
pub(super) fn map(value: Value) -> Value {
    json!({"type": "object", "additionalProperties": value})
}

pub(super) fn text() -> Value {
    json!({"type": "string"})
}

pub(super) fn flag() -> Value {
    json!({"type": "boolean"})
}

pub(super) fn integer() -> Value {
    json!({"type": "integer"})
}

pub(super) fn list(item: Value) -> Value {
    json!({"type": "array", "items": item})
}

pub(super) fn either(one: Value, other: Value) -> Value {
    json!({"anyOf": [one, other]})
}

pub(super) fn one_or_more(item: Value) -> Value {
    either(item.clone(), list(item))
}

pub(super) fn one_of<'a>(words: impl IntoIterator<Item = &'a str>) -> Value {
    json!({"enum": std::collections::BTreeSet::from_iter(words)})
}

/// One of the keywords in a table of the parser.
pub(super) fn keyword<T>(words: &[(&str, T)]) -> Value {
    one_of(words.iter().map(|(word, _)| *word))
}

pub(super) fn duration() -> Value {
    json!({"type": "string", "pattern": "^([0-9]*[.]?[0-9]+(ns|us|ms|s|m|h|d|w))+$"})
}

/// A target. Programs have arbitrary names, so the fixed names are only suggestions.
pub(super) fn target() -> Value {
    let names = TARGETS.iter().map(|(name, _)| *name);
    let fixed = names.filter(|name| !name.contains(char::is_uppercase));
    either(one_of(fixed), json!({"type": ["string", "array"]}))
}

/// Adds the text that editors show for a key.
pub(super) fn described(mut schema: Value, description: &str) -> Value {
    schema["description"] = description.trim().into();
    schema
}

/// The schema of a field in the tables of settings and faults.
pub(super) fn of_field(field: &Field<'_>) -> Value {
    match field {
        Field::Servers(_) | Field::OtherEnd(_) | Field::MaybeServers(_) => target(),
        Field::Groups(_) => list(target()),
        Field::Clients(..) | Field::Programs(_) => either(text(), list(either(integer(), text()))),
        Field::Micros(_) | Field::Millis(_) | Field::MaybeMillis(_) => duration(),
        Field::Range(_) => one_or_more(duration()),
        Field::Number(_, bounds) => {
            json!({"type": "integer", "minimum": bounds.start(), "maximum": bounds.end()})
        }
        Field::Flag(_) => flag(),
        Field::Unsynced(_) => keyword(&UNSYNCED),
        Field::Word(_, words) => one_of(words.iter().copied()),
        Field::Date(_) | Field::File(_) | Field::Text(_) => text(),
    }
}
