//! Converts short syntax to long syntax and rebases paths, so that one rule can merge all keys.
//!
//! Lists whose items have an identity become mappings. For example, mounts are keyed by target.

use super::command;
use super::scope::{Scope, clean};
use crate::Result;
use crate::node::{Node, Tag, Value};
use crate::reference::Piece;
use std::path::Path;

pub fn document(document: &mut Node, scope: Scope) -> Result<()> {
    for (section, node) in document.children_mut() {
        if section == "x-zabsim" {
            node.check_map()?;
            extension(node, scope)?;
        } else if ["services", "configs", "secrets", "volumes", "networks"].contains(&section) {
            node.check_map()?;
            for (_, entry) in node.children_mut() {
                entry.check_map()?;
                if section == "services" {
                    entry
                        .children_mut()
                        .into_iter()
                        .try_for_each(|(key, it)| service_key(key, it, scope))?;
                } else if let Some(value) = entry.text("environment").and_then(scope.lookup) {
                    let mut content = entry.new_text("");
                    content.push(&value);
                    scope.inputs.admit_copy(&content, 0)?;
                    entry.set("content", content);
                } else if entry.is_null() {
                    entry.value = entry.new_map([]).value;
                }
                scope.rebase(entry.get_mut("file"))?;
            }
        }
    }
    Ok(())
}

fn service_key(key: &str, node: &mut Node, scope: Scope) -> Result<()> {
    match key {
        "command" | "entrypoint" => {
            node.set_override();
            if node.as_str().is_some() {
                node.value = command::split(node, scope.inputs)?.value;
            }
        }
        _ if node.is_null() => {}
        "image" => scope.rebase_image(node)?,
        "environment" => {
            list_to_map(node, |item| assignment(item, scope))?;
            for (name, value) in node.children_mut() {
                value.set_override();
                if value.is_null() {
                    let found = (scope.lookup)(name).unwrap_or_default();
                    (value.value, value.pieces) = (found.value, found.pieces);
                    scope.inputs.admit_copy(value, 0)?;
                }
            }
        }
        "env_file" => node.value = Value::List(env_files(node, scope)?),
        "extra_hosts" => list_to_map(node, |item| split_pair(item, &['=', ':']))?,
        "networks" => list_to_map(node, |item| split_pair(item, &[]))?,
        "depends_on" => list_to_map(node, |item| {
            Ok((
                item.str()?.into(),
                item.new_map([("condition", item.new_text("service_started"))]),
            ))
        })?,
        "volumes" | "configs" | "secrets" if node.is_map() => return Err(node.expected("a list")),
        "volumes" => list_to_map(node, |item| volume(item, scope))?,
        "configs" => list_to_map(node, |item| mount(long_syntax(item, "source"), "/"))?,
        "secrets" => list_to_map(node, |item| {
            mount(long_syntax(item, "source"), "/run/secrets")
        })?,
        "tmpfs" => node.value = Value::List(node.items().to_vec()),
        "healthcheck" => node
            .get_mut("test")
            .into_iter()
            .for_each(Node::set_override),
        "x-zabsim" => node.check_map().and_then(|()| extension(node, scope))?,
        _ => {}
    }
    Ok(())
}

/// Converts a scalar to a mapping with the single `key`.
pub fn long_syntax(node: &Node, key: &str) -> Node {
    if node.is_map() {
        node.clone()
    } else {
        node.new_map([(key, node.clone())])
    }
}

pub fn env_files(node: &Node, scope: Scope) -> Result<Vec<Node>> {
    let entries = node.items().iter().map(|item| long_syntax(item, "path"));
    entries
        .map(|mut it| scope.rebase(it.get_mut("path")).map(|()| it))
        .collect()
}

fn list_to_map(node: &mut Node, entry: impl Fn(&Node) -> Result<(String, Node)>) -> Result<()> {
    match &node.value {
        Value::List(items) => {
            let items = items.iter().filter(|item| item.tag != Tag::Reset);
            node.value = Value::Map(items.map(entry).collect::<Result<_>>()?);
        }
        Value::Map(_) => {}
        _ => return Err(node.expected("a list")),
    }
    Ok(())
}

fn split_pair(item: &Node, separators: &[char]) -> Result<(String, Node)> {
    Ok(match item.str()?.split_once(separators) {
        Some((name, value)) => (name.into(), item.new_text(value)),
        None => (item.str()?.into(), item.with(Value::Null)),
    })
}

/// Splits an item of `environment`, and keeps the references in its value.
fn assignment(item: &Node, scope: Scope) -> Result<(String, Node)> {
    let (name, mut value) = split_pair(item, &['='])?;
    if item.pieces.is_empty() || value.is_null() {
        return Ok((name, value));
    }
    let mut pieces = item.pieces.iter();
    let start = pieces.find_map(|piece| match piece {
        Piece::Text(text) => text.split_once('='),
        Piece::Variable(_) => None,
    });
    match start.filter(|(before, _)| name.ends_with(before)) {
        Some((_, text)) => value.pieces = [&[Piece::Text(text.into())], pieces.as_slice()].concat(),
        None => scope.inputs.warn(
            item,
            format!(
                "saved runs store the value of {name}, because a variable supplies its `=`\n\
             hint: if it is a secret, write {name}=${{VARIABLE}}"
            ),
        ),
    }
    Ok((name, value))
}

fn volume(item: &Node, scope: Scope) -> Result<(String, Node)> {
    let mut long = long_syntax(item, "target");
    if !item.is_map() {
        long.set("type", item.new_text("volume"));
    }
    if let Some((source, rest)) = item.as_str().and_then(|it| it.split_once(':')) {
        let (target, options) = rest.split_once(':').unwrap_or((rest, ""));
        if source.is_empty() || target.is_empty() || options.contains([':', '/']) {
            return Err(item.expected("SOURCE:TARGET or SOURCE:TARGET:OPTIONS"));
        }
        let kind = if source.starts_with(['.', '/', '~']) {
            "bind"
        } else {
            "volume"
        };
        long = item.new_map([
            ("type", item.new_text(kind)),
            ("source", item.new_text(source)),
            ("target", item.new_text(target)),
            (
                "read_only",
                item.new_plain(options.split(',').any(|it| it == "ro")),
            ),
        ]);
        if options.split(',').any(|it| it == "nocopy") {
            long.set("volume", item.new_map([("nocopy", item.new_plain(true))]));
        }
    }
    if long.text("type") == Some("bind") {
        scope.rebase(long.get_mut("source"))?;
    }
    long.require("target")?;
    mount(long, "/")
}

/// Returns a mount with its absolute target. A relative target is in `directory`.
fn mount(mut long: Node, directory: &str) -> Result<(String, Node)> {
    long.set_override();
    let target = long
        .require("target")
        .or_else(|_| long.require("source"))?
        .str()?;
    Ok((
        clean(&Path::new(directory).join(target))
            .display()
            .to_string(),
        long,
    ))
}

/// Prepares `x-zabsim` to be merged over generated keys. Lists replace, and null removes.
fn extension(node: &mut Node, scope: Scope) -> Result<()> {
    for (key, child) in node.children_mut() {
        let is_other_probe = key == "ready"
            && ["port", "line", "sdk"]
                .iter()
                .any(|it| child.get(it).is_some());
        if !child.is_map() || is_other_probe {
            child.set_override();
        }
        match (key, child.as_str()) {
            ("image", Some(_)) => scope.rebase_image(child)?,
            ("tree" | "zoo_cfg" | "jaas" | "tls", Some(_)) => scope.rebase(Some(child))?,
            (
                "files" | "environment" | "configuration" | "names" | "run" | "entrypoint"
                | "setup",
                _,
            ) => {
                for (_, value) in child.children_mut() {
                    value.set_override();
                    scope.rebase(value.get_mut("copy"))?;
                    scope.rebase(value.get_mut("template"))?;
                    if let Value::Plain(text) = &value.value {
                        value.value = Value::Text(text.clone());
                    }
                }
            }
            _ => extension(child, scope)?,
        }
    }
    Ok(())
}
