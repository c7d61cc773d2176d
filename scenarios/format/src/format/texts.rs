//! Writes lists of strings.

use super::quoted;

pub(super) fn write_list(words: &[String]) -> String {
    format!(
        "[{}]",
        Vec::from_iter(words.iter().map(|it| quoted(it))).join(", ")
    )
}

/// Formats a list of strings, or returns `None` if it is empty.
pub(super) fn nonempty_list(words: &[String]) -> Option<String> {
    words.first().map(|_| write_list(words))
}

/// Formats the keys that have a value as an inline table.
pub(super) fn inline<const N: usize>(keys: [(&str, Option<String>); N]) -> String {
    let pairs = keys
        .into_iter()
        .filter_map(|(key, value)| Some(format!("{key} = {}", value?)));
    format!("{{ {} }}", Vec::from_iter(pairs).join(", "))
}
