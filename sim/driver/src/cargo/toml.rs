//! Parses TOML into JSON values. It avoids the library's serde support, which would lengthen the
//! first build of every user's test.

use serde_json::Value;
use toml::de::{DeTable, DeValue};

/// The offset of a problem in the text, and its description.
type Problem = (usize, String);

/// Parses a document. An error names its line.
pub(super) fn parse(text: &str) -> Result<Value, String> {
    DeTable::parse(text)
        .map_err(|it| (it.span().map_or(0, |span| span.start), it.message().into()))
        .and_then(|it| convert(0, &DeValue::Table(it.into_inner())))
        .map_err(|(offset, problem)| {
            let breaks = text.bytes().take(offset).filter(|it| *it == b'\n').count();
            format!("line {}: {problem}", breaks + 1)
        })
}

fn convert(offset: usize, value: &DeValue<'_>) -> Result<Value, Problem> {
    let child = |it: &toml::Spanned<DeValue<'_>>| convert(it.span().start, it.get_ref());
    match value {
        DeValue::String(it) => Ok(Value::from(&**it)),
        DeValue::Boolean(it) => Ok(Value::from(*it)),
        DeValue::Integer(it) => i128::from_str_radix(it.as_str(), it.radix())
            .ok()
            .and_then(serde_json::Number::from_i128)
            .map(Value::Number)
            .ok_or((offset, "the number is too large".into())),
        DeValue::Array(items) => items.iter().map(child).collect(),
        DeValue::Table(entries) => entries
            .iter()
            .map(|(key, it)| Ok((key.get_ref().to_string(), child(it)?)))
            .collect(),
        DeValue::Float(_) | DeValue::Datetime(_) => {
            Err((offset, "expected an integer or a quoted string".into()))
        }
    }
}
