//! Reads `.env` and the files that `env_file` lists.

use super::inputs::Inputs;
use super::variables::{Lookup, interpolate};
use crate::Result;
use crate::node::Node;
use std::path::Path;

/// Adds the variables of one file to `variables`. `entry` is an item of `env_file` in the long
/// syntax. References in the file prefer `lookup` to `variables`.
pub fn read(entry: &Node, variables: &mut Node, lookup: Lookup, inputs: &Inputs) -> Result<()> {
    let path = Path::new(entry.require("path")?.str()?);
    if entry.flag("required")? == Some(false) && !path.is_file() {
        return Ok(());
    }
    let is_raw = entry.text("format") == Some("raw");
    let text = inputs.read(path, entry)?;
    let mut lines = text.lines().zip(1..);
    while let Some((line, number)) = lines.next() {
        let line = line.trim_start();
        if line.is_empty() || line.starts_with('#') {
            continue;
        }
        let mut parts = line
            .strip_prefix("export ")
            .unwrap_or(line)
            .splitn(2, ['=', ':']);
        let name = parts.next().unwrap_or_default().trim();
        let at = Node {
            key: name.into(),
            ..Node::at(path, number)
        };
        if name.is_empty()
            || !name
                .chars()
                .all(|it| it.is_alphanumeric() || "_.-[]".contains(it))
        {
            return Err(at.error("invalid variable name\nhint: write NAME=value"));
        }
        let template = match parts.next() {
            None if lookup(name).is_none() => continue,
            None => lookup(name).unwrap_or_default().replace('$', "$$"),
            Some(value) if is_raw => value.replace('$', "$$"),
            Some(value) => unquote(value.trim_start(), lines.by_ref().map(|it| it.0))
                .ok_or_else(|| at.expected("the closing quote"))?,
        };
        let mut value = at.new_text(template);
        let lookup = |name: &str| lookup(name).or_else(|| variables.text(name).map(String::from));
        interpolate(&mut value, &lookup, inputs)?;
        inputs.admit_copy(&value, 0)?;
        variables.set(name, value);
    }
    Ok(())
}

/// Removes the quotes, escapes and comment of a value, and doubles each literal `$`. A quoted value
/// can continue on further `lines`. Returns `None` if its closing quote is missing.
fn unquote<'a>(value: &'a str, lines: impl Iterator<Item = &'a str>) -> Option<String> {
    let mut letters = value.chars();
    let Some(quote @ ('"' | '\'')) = letters.next() else {
        return Some(value.split(" #").next()?.trim_end().into());
    };
    let mut letters = letters.chain(lines.flat_map(|line| "\n".chars().chain(line.chars())));
    let mut out = String::new();
    loop {
        match letters.next()? {
            '\'' if quote == '\'' => return Some(out.replace('$', "$$")),
            '"' if quote == '"' => return Some(out),
            '\\' => match (quote, letters.next()?) {
                ('"', 'n') => out.push('\n'),
                ('"', 'r') => out.push('\r'),
                ('"', 't') => out.push('\t'),
                ('"', '$') => out.push_str("$$"),
                ('"', letter @ ('"' | '\\')) | ('\'', letter @ '\'') => out.push(letter),
                (_, letter) => out.extend(['\\', letter]),
            },
            letter => out.push(letter),
        }
    }
}
