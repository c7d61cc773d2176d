//! Writes lists of strings.

use super::quoted;

pub(super) fn write_list(words: &[String]) -> String {
    format!(
        "[{}]",
        Vec::from_iter(words.iter().map(|it| quoted(it))).join(", ")
    )
}
