//! Infers the type of a CSV cell. The rules are conservative, so that different texts such as `007`
//! and `7` do not become the same value by accident.
//!
//! | unquoted cell | value |
//! | --- | --- |
//! | empty, `NULL`, `NA`, `None`, `nil` and the like, in any letter case | nil |
//! | `true`, `FALSE` | a Boolean |
//! | `7`, `7.0` | a number; `007` is a string |
//! | `[1 2]`, `{"a": 1}`, `:a` | a JSON or EDN value |
//! | anything else | a string |
//!
//! A quoted cell is a string, with two exceptions. First, a quoted list or map is parsed, because
//! its quotes only protect its commas. Second, quotes are ignored if the exporting program quotes
//! every cell.

use super::csv::Cell;
use super::edn::{Reader, foreign_literal};
use super::source::Source;
use super::typography::is_minus;
use serde_json::Value;

/// The value of an unquoted cell.
pub(super) fn unquoted(text: &str) -> Value {
    if text.is_empty() {
        return Value::Null;
    }
    if let Some(value) = foreign_literal(text).or_else(|| parse_structured(text)) {
        return value;
    }
    // Pass only numbers and keywords to the EDN reader. It also accepts comments and suffixes such
    // as `5M`, and would drop those parts of the text.
    let is_number =
        (text.chars()).all(|c| c.is_ascii_digit() || "+-.eE".contains(c) || is_minus(c));
    let is_name = |name: &str| (name.chars()).all(|c| c.is_alphanumeric() || "-_./?!".contains(c));
    let keyword = text.strip_prefix(':').or(text.strip_prefix("##"));
    let parsed = (is_number || keyword.is_some_and(is_name)).then(|| parse(text, Syntax::Edn));
    parsed.flatten().unwrap_or_else(|| text.into())
}

/// Whether a cell is empty or a spelling of null. A quoted cell is never missing.
pub(super) fn is_missing(cell: &Cell) -> bool {
    !cell.is_quoted && (cell.text.is_empty() || is_null_marker(&cell.text))
}

/// Whether `text` is one of the ways in which programs export a missing value.
pub(super) fn is_null_marker(text: &str) -> bool {
    foreign_literal(text) == Some(Value::Null)
}

/// The value of a quoted cell, in a row whose other cells are not all quoted. It is a string unless
/// it contains a list, set or map.
pub(super) fn quoted(text: &str) -> Value {
    parse_structured(text).unwrap_or_else(|| text.into())
}

/// The value of a quoted cell from a program that quotes all text. Such quotes do not imply a
/// string, so the cell is read as if it were unquoted.
///
/// A word such as `NA` may be real text, however. Only an empty cell, `nil`, `null` and
/// `null_marker` count as null. `null_marker` is the file's own spelling of null, if it is known.
pub(super) fn always_quoted(text: &str, null_marker: Option<&str>) -> Value {
    match unquoted(text) {
        Value::Null if !["", "nil", "null"].contains(&text) && null_marker != Some(text) => {
            text.into()
        }
        value => value,
    }
}

/// Parses a list, set, map or string literal. `None` if `text` is not exactly one of these.
fn parse_structured(text: &str) -> Option<Value> {
    let is_delimited = text.starts_with(['[', '(', '{', '"'])
        && text.ends_with([']', ')', '}', '"'])
        || text.starts_with("#{") && text.ends_with('}');
    is_delimited.then(|| parse(text, Syntax::Json).or_else(|| parse(text, Syntax::Edn)))?
}

/// The notation of a value in a cell.
#[derive(Clone, Copy, PartialEq)]
enum Syntax {
    Json,
    Edn,
}

/// Parses `text`. Returns `None` unless all of it forms one value.
fn parse(text: &str, syntax: Syntax) -> Option<Value> {
    let mut source = Source::new(text.as_bytes()).ok()?;
    let mut reader = Reader::for_cell(&mut source, syntax == Syntax::Json);
    let value = reader.value().ok()??;
    (source.read() == text.len() as u64).then_some(value)
}
