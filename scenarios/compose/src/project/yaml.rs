//! Parses YAML, and expands its aliases and merge keys.

use super::inputs::Inputs;
use crate::Result;
use crate::node::{Node, Tag, Value};
use indexmap::IndexMap;
use libyaml_safer::{EventData, Parser, ScalarStyle, Scanner, TokenData};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;
use std::rc::Rc;
use zabsim_types::error;

/// The error for a file without a document.
pub const EMPTY: &str = "the file is empty, or has only comments\n\
    hint: if a command such as `helm template` wrote it, check that the command succeeded";

/// The treatment of a key that a mapping has twice.
#[derive(Clone, Copy)]
pub enum Duplicates {
    /// As in Compose.
    Refuse,
    /// As in Kubernetes, with a warning.
    KeepLast,
}

/// Returns the documents in `text` that are not empty.
pub fn parse(
    text: &str,
    file: &Path,
    inputs: &Inputs,
    duplicates: Duplicates,
) -> Result<Vec<Node>> {
    // The parser panics if a block scalar ends without a line break. `event` removes this one.
    let terminated = format!("{text}\n");
    if let Some(line) = comma_after_tag(&terminated) {
        let message = error!("invalid YAML: a comma follows a tag")
            .hint("quote a value that starts with `!`");
        return Err(Node::at(file, line).error(message));
    }
    let mut parser = Parser::new();
    parser.set_input(
        if text.ends_with('\n') {
            text
        } else {
            &terminated
        }
        .as_bytes(),
    );
    let mut reader = Reader {
        parser,
        text,
        inputs,
        position: Node::at(file, 0),
        anchors: IndexMap::new(),
        duplicates,
    };
    let mut documents = reader.list(&"the file".into(), 0)?;
    documents.retain(|document| !document.is_null());
    Ok(documents)
}

/// Returns the line where a comma directly follows a tag, as in `[!, a]`. The parser would print a
/// panic there, so this scans a copy with a space before each comma.
fn comma_after_tag(text: &str) -> Option<usize> {
    let spaced = text.contains('!').then(|| text.replace(',', " ,"))?;
    let (mut scanner, mut depth) = (Scanner::new(), 0_u8);
    scanner.set_input(spaced.as_bytes());
    loop {
        let token = scanner.next()?.ok()?;
        let end = token.end_mark;
        match token.data {
            // Give up on deep nesting, where scanning takes quadratic time.
            TokenData::FlowSequenceStart | TokenData::FlowMappingStart => {
                depth = depth.checked_add(1)?
            }
            TokenData::FlowSequenceEnd | TokenData::FlowMappingEnd => {
                depth = depth.checked_sub(1)?
            }
            TokenData::Tag { .. } if spaced.get(end.index as usize..)?.starts_with(" ,") => {
                return Some(end.line as usize + 1);
            }
            _ => {}
        }
    }
}

struct Reader<'a> {
    parser: Parser<&'a [u8]>,
    text: &'a str,
    inputs: &'a Inputs<'a>,
    position: Node,
    anchors: IndexMap<String, Node>,
    duplicates: Duplicates,
}

impl Reader<'_> {
    fn event(&mut self) -> Result<EventData> {
        // The parser can still panic if `comma_after_tag` gave up, as it does at `!<a,b>`.
        let parsed = catch_unwind(AssertUnwindSafe(|| self.parser.parse()));
        let invalid_tag = error!("invalid YAML").hint("quote a value that starts with `!`");
        let parsed = parsed.map_err(|_| self.position.error(invalid_tag))?;
        let mut event = parsed.map_err(|error| {
            if let Some(mark) = error.problem_mark() {
                self.position.line = mark.line as usize + 1;
            }
            let hint = "check the quotes and the indentation, which must not use tabs";
            self.position
                .error(error!("invalid YAML: {}", error.problem()).hint(hint))
        })?;
        self.position.line = event.start_mark.line as usize + 1;
        if let EventData::Scalar { value, .. } = &mut event.data
            && event.end_mark.index as usize > self.text.len()
            && !self.text.trim_end_matches(' ').ends_with('\n')
            && value.ends_with('\n')
        {
            value.pop();
        }
        Ok(event.data)
    }

    /// Reads the next value. Returns `None` at the end of a list, a mapping or the file.
    fn node(&mut self, key: &Rc<str>, depth: usize) -> Result<Option<Node>> {
        let event = self.event()?;
        let mut node = Node {
            key: key.clone(),
            ..self.position.clone()
        };
        self.inputs.admit_copy(&node, depth)?;
        let (value, anchor, tag) = match event {
            EventData::SequenceEnd | EventData::MappingEnd | EventData::StreamEnd => {
                return Ok(None);
            }
            EventData::Alias { anchor } => {
                let unknown = || {
                    node.error(
                        error!("unknown anchor `{anchor}`").hint("define it before its first use"),
                    )
                };
                let original = self.anchors.get(&anchor).ok_or_else(unknown)?;
                self.inputs.admit_copy(original, depth)?;
                node.tag = original.tag;
                (original.value.clone(), None, None)
            }
            EventData::Scalar {
                anchor,
                tag,
                value,
                style,
                ..
            } => {
                let is_plain =
                    style == ScalarStyle::Plain && tag.as_deref() != Some("tag:yaml.org,2002:str");
                (
                    if is_plain {
                        plain(value)
                    } else {
                        Value::Text(value)
                    },
                    anchor,
                    tag,
                )
            }
            EventData::SequenceStart { anchor, tag, .. } => {
                (Value::List(self.list(key, depth + 1)?), anchor, tag)
            }
            EventData::MappingStart { anchor, tag, .. } => (self.map(key, depth + 1)?, anchor, tag),
            _ => return self.node(key, depth),
        };
        (node.value, node.tag) = match tag.as_deref() {
            Some("!reset") => (Value::Null, Tag::Reset),
            Some("!override") => (value, Tag::Override),
            _ => (value, node.tag),
        };
        if let Some(anchor) = anchor {
            self.inputs.admit_copy(&node, depth)?;
            self.anchors.insert(anchor, node.clone());
        }
        Ok(Some(node))
    }

    fn list(&mut self, key: &Rc<str>, depth: usize) -> Result<Vec<Node>> {
        std::iter::from_fn(|| self.node(key, depth).transpose()).collect()
    }

    fn map(&mut self, parent: &Rc<str>, depth: usize) -> Result<Value> {
        let mut map = IndexMap::new();
        while let Some(key) = self.node(parent, depth)? {
            let name = key.str()?;
            let mut value = self.node(&name.into(), depth)?.unwrap_or_default();
            value.line = key.line;
            if let Some(Node { line, .. }) = map.insert(name.to_string(), value) {
                let message =
                    error!("duplicate key `{name}`").hint(format!("line {line} already sets it"));
                match self.duplicates {
                    Duplicates::Refuse => return Err(key.error(message)),
                    Duplicates::KeepLast => self.inputs.warn(&key, message),
                }
            }
        }
        for defaults in map.shift_remove("<<").unwrap_or_default().items() {
            defaults.check_map()?;
            for (key, value) in defaults.entries() {
                map.entry(key.into()).or_insert_with(|| value.clone());
            }
        }
        Ok(Value::Map(map))
    }
}

/// Resolves an unquoted scalar. Compose parses numbers and prints them again, so a container
/// receives `1.10` as `1.1`, and `010` as `8`.
fn plain(text: String) -> Value {
    Value::Plain(match text.as_str() {
        "" | "~" | "null" | "Null" | "NULL" => return Value::Null,
        "True" | "TRUE" | "False" | "FALSE" => text.to_lowercase(),
        _ if text.starts_with('_') => text,
        _ => number(&text.replace('_', "")).unwrap_or(text),
    })
}

fn number(text: &str) -> Option<String> {
    let radixes = [("0x", 16), ("0o", 8), ("0b", 2), ("0", 8)];
    let integer = radixes.iter().find_map(|(prefix, radix)| {
        let digits = text
            .strip_prefix(prefix)
            .filter(|it| !it.starts_with(['+', '-']))?;
        i128::from_str_radix(digits, *radix).ok()
    });
    let float = || {
        text.parse::<f64>()
            .ok()
            .filter(|it| it.abs() < 1e21)
            .map(|it| it.to_string())
    };
    integer
        .or(text.parse().ok())
        .map(|it| it.to_string())
        .or_else(float)
}
