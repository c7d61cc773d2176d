//! Takes the descriptions of keys from the comments in `format.toml`.

use super::super::spelling::EVERY_KEY;
use super::shapes::{Keys, table};
use serde_json::Value;

/// Builds the table under `header`, such as `[[program]]`, or the top level if that is empty. A key
/// without a description gets its comment from `format.toml`.
pub(super) fn documented(header: &str, required: &[&str], mut keys: Keys) -> Value {
    for (key, schema) in &mut keys {
        if schema.get("description").is_none()
            && let Some(comment) = comment(header, key)
        {
            schema["description"] = comment.into();
        }
    }
    table(required, keys)
}

/// Removes the comment sign from a line. Keys without a default are commented out.
fn content(line: &str) -> &str {
    line.strip_prefix("# ").unwrap_or(line)
}

/// Returns the first line that sets `key` under `header`, as an example. Its trailing comment, or
/// else the indented lines below it, precede the example.
fn comment(header: &str, key: &str) -> Option<String> {
    let (mut lines, mut section) = (EVERY_KEY.lines().map(content), "");
    let line = lines.find(|line| {
        if line.starts_with('[') && line.ends_with(']') {
            section = *line;
        }
        section == header
            && line
                .split_once(" = ")
                .is_some_and(|(name, _)| name.trim() == key)
    })?;
    let below = lines.take_while(|line| line.starts_with(' ') && line.ends_with('.'));
    let below = Vec::from_iter(below.map(str::trim)).join(" ");
    let (example, about) = line.split_once(" # ").unwrap_or((line, &below));
    let text = format!("{about}\n\nExample: `{}`", example.trim());
    (!example.ends_with('[')).then(|| text.trim().to_string())
}
