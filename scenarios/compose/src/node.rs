//! A tree of values with source positions. It represents both Compose files and scenarios.

use crate::reference::Piece;
use crate::{Error, Result};
use indexmap::IndexMap;
use std::path::Path;
use std::rc::Rc;
use zabsim_types::error;

#[derive(Clone, Default)]
pub struct Node {
    pub value: Value,
    pub tag: Tag,
    pub file: Rc<str>,
    /// The line of the value's key or list item, or 0 if there is none.
    pub line: usize,
    /// The nearest enclosing key, for messages.
    pub key: Rc<str>,
    /// The text with references to its variables, or empty if it has none. For a command that was
    /// split into a list, this is the text before the split.
    pub pieces: Vec<Piece>,
}

#[derive(Clone, Default)]
pub enum Value {
    #[default]
    Null,
    /// An unquoted scalar, which may be a number or a Boolean.
    Plain(String),
    Text(String),
    List(Vec<Node>),
    Map(IndexMap<String, Node>),
}

/// How a value combines with an earlier value of the same key.
#[derive(Clone, Copy, Default, PartialEq)]
pub enum Tag {
    #[default]
    Merge,
    Override,
    Reset,
}

impl Node {
    /// Returns a null value that only marks a position.
    pub fn at(file: &Path, line: usize) -> Node {
        Node {
            file: file.to_string_lossy().into(),
            line,
            ..Node::default()
        }
    }

    /// Returns another value with this node's position, as do the `new_` methods.
    pub fn with(&self, value: Value) -> Node {
        Node {
            value,
            tag: Tag::Merge,
            file: self.file.clone(),
            line: self.line,
            key: self.key.clone(),
            pieces: Vec::new(),
        }
    }

    pub fn new_text(&self, text: impl Into<String>) -> Node {
        self.with(Value::Text(text.into()))
    }

    pub fn new_plain(&self, value: impl ToString) -> Node {
        self.with(Value::Plain(value.to_string()))
    }

    pub fn new_list(&self, items: impl IntoIterator<Item = Node>) -> Node {
        self.with(Value::List(items.into_iter().collect()))
    }

    pub fn new_map<const N: usize>(&self, entries: [(&str, Node); N]) -> Node {
        self.with(Value::Map(
            entries.map(|(key, value)| (key.into(), value)).into(),
        ))
    }

    /// Returns the pieces of a text, even if it has no variable.
    pub fn to_pieces(&self) -> Vec<Piece> {
        match self.as_str() {
            Some(text) if self.pieces.is_empty() && !text.is_empty() => {
                vec![Piece::Text(text.into())]
            }
            _ => self.pieces.clone(),
        }
    }

    /// Appends the text of `other` to this text.
    pub fn push(&mut self, other: &Node) {
        if self.pieces.is_empty() && !other.pieces.is_empty() {
            self.pieces = [self.to_pieces(), other.to_pieces()].concat();
        } else if !self.pieces.is_empty() {
            self.pieces.extend(other.to_pieces());
        }
        if let Value::Text(text) = &mut self.value {
            text.push_str(other.as_str().unwrap_or_default());
        }
    }

    pub fn error(&self, message: impl Into<zabsim_types::Error>) -> Error {
        Error {
            file: self.file.to_string(),
            line: self.line,
            message: message.into(),
        }
    }

    pub fn expected(&self, what: &str) -> Error {
        self.error(error!("invalid value in `{}`", self.key).hint(format!("specify {what}")))
    }

    pub fn unsupported(&self, hint: &str) -> Error {
        let value = self
            .as_str()
            .map(|it| format!(": {it}"))
            .unwrap_or_default();
        self.error(error!("`{}{value}` is not supported", self.key).hint(hint))
    }

    pub fn is_null(&self) -> bool {
        matches!(self.value, Value::Null)
    }

    pub fn is_map(&self) -> bool {
        matches!(self.value, Value::Map(_))
    }

    pub fn check_map(&self) -> Result<()> {
        match self.value {
            Value::Map(_) | Value::Null => Ok(()),
            _ => Err(self.expected("a mapping")),
        }
    }

    pub fn as_str(&self) -> Option<&str> {
        match &self.value {
            Value::Plain(text) | Value::Text(text) => Some(text),
            _ => None,
        }
    }

    pub fn str(&self) -> Result<&str> {
        self.as_str().ok_or_else(|| self.expected("a string"))
    }

    pub fn number(&self) -> Result<u32> {
        let number = self.as_str().and_then(|text| text.parse().ok());
        number.ok_or_else(|| self.expected("a whole number"))
    }

    /// Whether this is a number without quotes.
    pub fn is_number(&self) -> bool {
        matches!(&self.value, Value::Plain(text) if text.parse().is_ok_and(f64::is_finite))
    }

    /// Parses a size such as `512m` or `1.5GB`, whose units are powers of 1,024.
    pub fn size_bytes(&self) -> Result<u64> {
        let text = self.str()?.trim().to_lowercase();
        let (number, unit) = text.split_at(text.find(char::is_alphabetic).unwrap_or(text.len()));
        let prefix = unit.trim_end_matches('b').trim_end_matches('i');
        let power = ["", "k", "m", "g", "t"]
            .iter()
            .position(|known| *known == prefix);
        match (number.trim().parse::<f64>(), power) {
            // Docker also accepts -1 for no limit, which saturates to 0.
            (Ok(number), Some(power)) => Ok((number * (1_u64 << (10 * power)) as f64) as u64),
            _ => Err(self.expected("a size such as 512m or 2g")),
        }
    }

    /// Returns the value of `key`, unless it is null.
    pub fn get(&self, key: &str) -> Option<&Node> {
        let Value::Map(map) = &self.value else {
            return None;
        };
        map.get(key).filter(|node| !node.is_null())
    }

    pub fn get_mut(&mut self, key: &str) -> Option<&mut Node> {
        let Value::Map(map) = &mut self.value else {
            return None;
        };
        map.get_mut(key).filter(|node| !node.is_null())
    }

    /// Follows keys that are separated by dots.
    pub fn find(&self, path: &str) -> Option<&Node> {
        path.split('.').try_fold(self, Node::get)
    }

    pub fn text(&self, path: &str) -> Option<&str> {
        self.find(path)?.as_str()
    }

    /// Returns the Boolean that this scalar spells in YAML 1.1.
    pub fn as_flag(&self) -> Option<bool> {
        match &*self.as_str()?.to_lowercase() {
            "true" | "yes" | "y" | "on" => Some(true),
            "false" | "no" | "n" | "off" => Some(false),
            _ => None,
        }
    }

    pub fn flag(&self, path: &str) -> Result<Option<bool>> {
        let read = |node: &Node| node.as_flag().ok_or_else(|| node.expected("true or false"));
        self.find(path).map(read).transpose()
    }

    pub fn require(&self, key: &str) -> Result<&Node> {
        self.get(key)
            .ok_or_else(|| self.expected(&format!("`{key}`")))
    }

    /// Returns the items of a list. Any other value except null counts as a list of one item.
    pub fn items(&self) -> &[Node] {
        match &self.value {
            Value::Null => &[],
            Value::List(items) => items,
            _ => std::slice::from_ref(self),
        }
    }

    pub fn items_of(&self, path: &str) -> &[Node] {
        self.find(path).map_or(&[], Node::items)
    }

    pub fn entries(&self) -> impl Iterator<Item = (&str, &Node)> {
        let map = if let Value::Map(map) = &self.value {
            Some(map)
        } else {
            None
        };
        map.into_iter()
            .flatten()
            .map(|(key, node)| (key.as_str(), node))
    }

    pub fn entries_of<'a>(
        &'a self,
        path: &str,
    ) -> impl Iterator<Item = (&'a str, &'a Node)> + use<'a> {
        self.find(path).into_iter().flat_map(Node::entries)
    }

    /// Returns the entries of a mapping, or the items of a list with empty keys.
    pub fn children_mut(&mut self) -> Vec<(&str, &mut Node)> {
        match &mut self.value {
            Value::List(items) => items.iter_mut().map(|node| ("", node)).collect(),
            Value::Map(map) => map
                .iter_mut()
                .map(|(key, node)| (key.as_str(), node))
                .collect(),
            _ => Vec::new(),
        }
    }

    /// Sets `key`, if this is a mapping.
    pub fn set(&mut self, key: &str, value: Node) {
        if let Value::Map(map) = &mut self.value {
            map.insert(key.into(), value);
        }
    }

    pub fn remove(&mut self, key: &str) -> Option<Node> {
        let Value::Map(map) = &mut self.value else {
            return None;
        };
        map.shift_remove(key).filter(|node| !node.is_null())
    }

    /// Makes this value replace an earlier one, instead of merging with it.
    pub fn set_override(&mut self) {
        if self.tag == Tag::Merge {
            self.tag = Tag::Override;
        }
    }

    /// Merges mappings, appends lists and replaces scalars, unless a tag specifies otherwise.
    pub fn merge(&mut self, mut later: Node) {
        match (&mut self.value, &mut later.value, later.tag) {
            (Value::Map(map), Value::Map(entries), Tag::Merge) => {
                for (key, value) in entries.drain(..) {
                    map.entry(key).or_default().merge(value);
                }
            }
            (Value::List(list), Value::List(items), Tag::Merge) => list.append(items),
            (earlier, Value::Null, Tag::Merge) if !matches!(earlier, Value::Null) => {}
            _ => *self = later,
        }
    }

    /// Merges `value` into the value of `key`.
    pub fn add(&mut self, key: &str, value: Node) {
        self.merge(self.new_map([(key, value)]));
    }

    /// Removes the values that have the tag `!reset`, at any depth.
    pub fn apply_resets(&mut self) {
        match &mut self.value {
            Value::List(items) => items.retain(|node| node.tag != Tag::Reset),
            Value::Map(map) => map.retain(|_, node| node.tag != Tag::Reset),
            _ => {}
        }
        for (_, child) in self.children_mut() {
            child.apply_resets();
        }
    }
}
