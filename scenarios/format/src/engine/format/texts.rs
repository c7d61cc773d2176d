//! Reads and writes strings and lists of them.

use super::quoted;
use super::reader::{FormatError, Table, Value};

pub(super) fn string(value: &Value<'_>) -> Result<String, FormatError> {
    value.string()
}

/// Reads a list of strings, which is empty if `key` is absent.
pub(super) fn strings(table: &Table<'_>, key: &'static str) -> Result<Vec<String>, FormatError> {
    table.list(key, Value::string)
}

pub(super) fn write_list(words: &[String]) -> String {
    format!(
        "[{}]",
        Vec::from_iter(words.iter().map(|it| quoted(it))).join(", ")
    )
}
