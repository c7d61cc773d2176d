//! Writes a scenario as TOML. Each value gets its own line, so that it has its own origin.

use crate::Translation;
use crate::node::{Node, Value};

pub fn write(scenario: &Node, warnings: Vec<String>) -> Translation {
    let mut out = Translation {
        toml: String::new(),
        origins: Vec::new(),
        warnings,
    };
    let (tables, values): (Vec<_>, Vec<_>) = scenario.entries().partition(|it| has_tables(it.1));
    for (name, value) in values {
        assign(&mut out, &key(name), value);
    }
    for (name, value) in tables {
        let (open, close) = if value.is_map() {
            ("[", "]")
        } else {
            ("[[", "]]")
        };
        for table in value.items() {
            line(&mut out, "", table);
            line(&mut out, &format!("{open}{}{close}", key(name)), table);
            for (name, value) in table.entries() {
                assign(&mut out, &key(name), value);
            }
        }
    }
    out
}

/// Whether `node` is a table or a list of tables.
fn has_tables(node: &Node) -> bool {
    !node.items().is_empty() && node.items().iter().all(Node::is_map)
}

fn line(out: &mut Translation, text: &str, origin: &Node) {
    out.toml.extend([text, "\n"]);
    out.origins.push((origin.file.to_string(), origin.line));
}

fn assign(out: &mut Translation, path: &str, node: &Node) {
    /// Each line repeats the path, so a longer one could make the output quadratic in size.
    const PATH_BYTES_MAX: usize = 200;
    match &node.value {
        Value::Null => {}
        Value::Map(map) if !map.is_empty() && path.len() <= PATH_BYTES_MAX => {
            for (name, value) in map {
                assign(out, &format!("{path}.{}", key(name)), value);
            }
        }
        Value::List(items) if has_tables(node) => {
            line(out, &format!("{path} = ["), node);
            for item in items {
                line(out, &format!("    {},", inline(item)), item);
            }
            line(out, "]", node);
        }
        _ => line(out, &format!("{path} = {}", inline(node)), node),
    }
}

/// Formats a value on one line. Equal values have equal texts.
pub fn inline(node: &Node) -> String {
    match &node.value {
        Value::Null => quoted(""),
        Value::Plain(text) if text == "true" || text == "false" => text.clone(),
        Value::Plain(text) => text
            .parse::<i64>()
            .map_or_else(|_| quoted(text), |it| it.to_string()),
        Value::Text(text) => quoted(text),
        Value::List(items) => format!("[{}]", Vec::from_iter(items.iter().map(inline)).join(", ")),
        Value::Map(_) => {
            let entries = node.entries().filter(|it| !it.1.is_null());
            let entries = entries.map(|(name, value)| format!("{} = {}", key(name), inline(value)));
            format!("{{ {} }}", Vec::from_iter(entries).join(", "))
        }
    }
}

fn key(name: &str) -> String {
    let is_bare = name
        .chars()
        .all(|it| it.is_ascii_alphanumeric() || "-_".contains(it));
    if is_bare && !name.is_empty() {
        name.into()
    } else {
        quoted(name)
    }
}

fn quoted(text: &str) -> String {
    let mut out = String::from('"');
    for letter in text.chars() {
        match letter {
            '"' | '\\' | '\n' | '\r' | '\t' => out.extend(letter.escape_default()),
            _ if letter.is_control() => out += &format!("\\u{:04X}", u32::from(letter)),
            _ => out.push(letter),
        }
    }
    out + "\""
}
