//! Reads `.env` and the files that `env_file` lists.

use super::inputs::Inputs;
use super::variables::{Lookup, interpolate};
use crate::Result;
use crate::node::Node;
use crate::reference::{EnvFiles, Source, Variable, join, placeholder};
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use zabsim_types::error;

/// Returns the variables of some files, each marked with its source. `entries` are items of
/// `env_file` in the long syntax. References in the files prefer `lookup` to earlier definitions.
pub fn read(entries: &[Node], source: Source, lookup: Lookup, inputs: &Inputs) -> Result<Node> {
    let with = RefCell::new(BTreeMap::new());
    let lookup = |name: &str| {
        let value = lookup(name)?;
        with.borrow_mut()
            .insert(name.to_string(), join(&value.to_pieces(), placeholder));
        Some(value)
    };
    let (mut variables, mut all) = (Node::default().new_map([]), EnvFiles::default());
    let mut interpolated = BTreeSet::new();
    for entry in entries {
        let path = entry.require("path")?.str()?;
        if entry.flag("required")? == Some(false) && !Path::new(path).is_file() {
            continue;
        }
        let is_raw = entry.text("format") == Some("raw");
        all.paths.push(path.into());
        all.raw.extend(is_raw.then(|| path.into()));
        for definition in parse(path.as_ref(), is_raw, entry, inputs)? {
            if definition
                .as_str()
                .is_none_or(|it| it.replace("$$", "").contains('$'))
            {
                interpolated.insert(definition.key.clone());
            }
            define(definition, &mut variables, &lookup, inputs)?;
        }
    }
    all.with = with.take();
    for (name, value) in variables.children_mut() {
        let files = match interpolated.contains(name) {
            true => all.clone(),
            false => EnvFiles {
                paths: vec![value.file.to_string()],
                raw: Vec::from_iter(all.raw.iter().find(|it| ***it == *value.file).cloned()),
                with: BTreeMap::new(),
            },
        };
        let texts = files.paths.iter().chain(files.with.values());
        inputs.admit(
            value,
            texts.map(|it| size_of::<String>() + it.len()).sum(),
            0,
        )?;
        let variable = Variable {
            name: name.into(),
            source,
            files,
            ..Variable::default()
        };
        inputs.sources.mark(value, variable);
    }
    Ok(variables)
}

/// Evaluates a result of [`parse`], and adds it to `variables`.
pub fn define(
    mut definition: Node,
    variables: &mut Node,
    lookup: Lookup,
    inputs: &Inputs,
) -> Result<()> {
    if !definition.is_null() {
        let lookup = |name: &str| lookup(name).or_else(|| variables.get(name).cloned());
        interpolate(&mut definition, &lookup, inputs)?;
    } else if let Some(inherited) = lookup(&definition.key) {
        definition.value = inherited.value;
    } else {
        return Ok(());
    }
    definition.pieces.clear();
    inputs.admit_copy(&definition, 0)?;
    variables.set(&definition.key.clone(), definition);
    Ok(())
}

/// Returns the definitions in the file that `entry` refers to, before interpolation. Each has its
/// name as its key, and is null if its line has only the name.
pub fn parse(path: &Path, is_raw: bool, entry: &Node, inputs: &Inputs) -> Result<Vec<Node>> {
    let (text, mut definitions) = (inputs.read(path, entry)?, Vec::new());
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
            return Err(at.error(error!("invalid variable name").hint("write NAME=value")));
        }
        inputs.admit_copy(&at, 0)?;
        definitions.push(match parts.next() {
            None => at,
            Some(value) if is_raw => at.new_text(value.replace('$', "$$")),
            Some(value) => at.new_text(
                unquote(value.trim_start(), lines.by_ref().map(|it| it.0))
                    .ok_or_else(|| at.expected("the closing quote"))?,
            ),
        });
    }
    Ok(definitions)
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
