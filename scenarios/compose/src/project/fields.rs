//! Walks a document along a platform's table of fields, so that no field is ignored silently.
//!
//! A table lists each field as `NAME[!][:TYPE][=DEFAULT]`, where `!` marks a required field.
//!
//! | Type | Value |
//! | --- | --- |
//! | None | Any value, whose own fields have the class of this one |
//! | `Probe`, `Port?` | Another mapping of the table; with `?`, a scalar too |
//! | `[TYPE]`, `{TYPE}` | A list, and a mapping with free names |
//! | `A\|B` | One of these words |
//! | `text`, `port` and so on | A scalar, which [`Schema::check_scalar`] checks |
//!
//! `|` also separates several defaults. The default of an ignored or refused field is any value
//! with which the simulation is exact, and is `false` unless the table has another.

use super::inputs::Inputs;
use crate::node::{Node, Value};
use crate::{Error, Result, all_or_errors};

/// The treatment of a field.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Class {
    /// The translation reads it, and warns about the values that it cannot simulate.
    Modeled,
    /// It cannot affect a simulation.
    Irrelevant,
    /// It could affect the real deployment, so the grouped warning names it.
    Ignored,
    /// Its omission would give wrong results, so it is an error.
    Refused,
}

/// The fields of one kind of mapping, by [`Class`].
pub struct Mapping {
    pub name: &'static str,
    /// The mapping whose fields this one has too, or an empty text.
    pub base: &'static str,
    pub modeled: &'static str,
    pub irrelevant: &'static str,
    pub ignored: &'static str,
    /// Groups of fields, each with a hint.
    pub refused: &'static [(&'static str, &'static str)],
    /// The name of an ignored field in the warning, where `{}` stands for its key.
    pub label: &'static str,
}

pub const EMPTY: Mapping = Mapping {
    name: "",
    base: "",
    modeled: "",
    irrelevant: "",
    ignored: "",
    refused: &[],
    label: "{}",
};

/// One field of a table.
#[derive(Clone, Copy, Debug)]
pub struct Field {
    /// The name of the mapping that lists the field.
    pub mapping: &'static str,
    /// The field's key.
    pub name: &'static str,
    /// The field's treatment.
    pub class: Class,
    /// The type, or an empty text for any value.
    pub kind: &'static str,
    is_required: bool,
    defaults: &'static str,
    /// The hint of a refused field, or else the label of its mapping.
    text: &'static str,
}

/// A platform's fields, and its rules that the table cannot express.
pub struct Schema {
    /// The platform's name in messages.
    pub platform: &'static str,
    pub mappings: &'static [Mapping],
    /// Whether an empty text, an empty list and a default all equal an absent field. The walk then
    /// removes them, so the translation sees only one form.
    pub removes_defaults: bool,
    /// Returns what to specify instead of a value that does not have the named type.
    pub check_scalar: fn(&str, &Node) -> Option<&'static str>,
    /// Checks a mapping with the given name, after its fields.
    pub check_mapping: fn(&str, &Node, &Inputs) -> Result<()>,
    /// Handles a value in the named mapping whose key is not in the table.
    pub unknown: fn(&str, &Node, &Inputs) -> Result<()>,
}

impl Field {
    fn parse(word: &'static str, mapping: &Mapping, class: Class, text: &'static str) -> Field {
        let (word, defaults) = word.split_once('=').unwrap_or((word, ""));
        let (name, kind) = word.split_once(':').unwrap_or((word, ""));
        let is_unused = matches!(class, Class::Ignored | Class::Refused);
        Field {
            mapping: mapping.name,
            name: name.trim_end_matches('!'),
            class,
            kind,
            is_required: name.ends_with('!'),
            defaults: match defaults {
                "" if is_unused => "false|{}",
                _ => defaults,
            },
            text,
        }
    }

    fn is_default(&self, value: &Node) -> bool {
        let is_listed = |text| self.defaults.split('|').any(|default| default == text);
        match &value.value {
            Value::Null => true,
            Value::Plain(text) | Value::Text(text) => text.is_empty() || is_listed(text.as_str()),
            // Compose turns `dns_search: ""` into such a list.
            Value::List(items) if self.class == Class::Ignored => {
                items.iter().all(|item| item.as_str() == Some(""))
            }
            Value::List(items) => items.is_empty(),
            Value::Map(map) => is_listed("{}") && map.values().all(|own| own.items().is_empty()),
        }
    }
}

impl Schema {
    /// Checks `node`, which has the type `kind`, and its descendants. The error lists every refused
    /// field.
    pub fn check(&self, kind: &str, node: &mut Node, inputs: &Inputs) -> Result<()> {
        let mut walk = Walk {
            schema: self,
            inputs,
            errors: Vec::new(),
        };
        walk.value(kind, node);
        all_or_errors(walk.errors.into_iter().map(Err::<(), _>)).map(drop)
    }

    /// Warns that the platform would not accept the value `at`.
    pub fn reject(&self, at: &Node, hint: &str, inputs: &Inputs) {
        let (platform, key) = (self.platform, &at.key);
        inputs.warn(at, format!("{platform} rejects this `{key}`\nhint: {hint}"));
    }

    /// Returns the fields of the mapping `name`, or `None` if that is not a mapping of the table.
    fn fields(&self, name: &str) -> Option<Vec<Field>> {
        let mapping = self.mappings.iter().find(|mapping| mapping.name == name)?;
        let mut groups = vec![
            (mapping.modeled, Class::Modeled, mapping.label),
            (mapping.irrelevant, Class::Irrelevant, mapping.label),
            (mapping.ignored, Class::Ignored, mapping.label),
        ];
        let refused = mapping.refused.iter();
        groups.extend(refused.map(|&(words, hint)| (words, Class::Refused, hint)));
        let own = groups.into_iter().flat_map(|(words, class, text)| {
            let words = words.split_whitespace();
            words.map(move |word| Field::parse(word, mapping, class, text))
        });
        Some(Vec::from_iter(
            own.chain(self.fields(mapping.base).unwrap_or_default()),
        ))
    }

    /// Returns each field below the mapping `name`, with its keys after `path`, separated by dots.
    pub fn list(&self, name: &str, path: &str) -> Vec<(String, Field)> {
        let mut all = Vec::new();
        for field in self.fields(name).unwrap_or_default() {
            let path = format!("{path}.{}", field.name);
            all.extend(self.list(field.kind.trim_matches(['[', ']', '{', '}', '?']), &path));
            all.push((path, field));
        }
        all
    }
}

struct Walk<'a> {
    schema: &'a Schema,
    inputs: &'a Inputs<'a>,
    errors: Vec<Error>,
}

impl Walk<'_> {
    fn reject(&self, at: &Node, expected: &str) {
        let hint = format!("specify {expected}");
        self.schema.reject(at, &hint, self.inputs);
    }

    /// Checks a value that should have the type `kind`.
    fn value(&mut self, kind: &str, node: &mut Node) {
        if kind.is_empty() || node.is_null() {
            return;
        }
        if let Some(item) = kind.strip_prefix(['[', '{']) {
            match (&node.value, kind.starts_with('[')) {
                (Value::List(_), true) | (Value::Map(_), false) => {
                    for (_, child) in node.children_mut() {
                        self.value(&item[..item.len() - 1], child);
                    }
                }
                (_, is_list) => {
                    self.reject(node, if is_list { "a list" } else { "a mapping" });
                    // The translation treats any other value as a list of one item.
                    if is_list && node.is_map() {
                        self.value(&item[..item.len() - 1], node);
                    }
                }
            }
        } else if kind.contains('|') {
            if kind.split('|').all(|word| Some(word) != node.as_str()) {
                self.reject(node, &format!("one of {}", kind.replace('|', ", ")));
            }
        } else if let Some(fields) = self.schema.fields(kind.trim_end_matches('?')) {
            if node.is_map() {
                self.mapping(kind.trim_end_matches('?'), &fields, node);
            } else if !kind.ends_with('?') {
                self.errors.push(node.expected("a mapping"));
            }
        } else if let Some(expected) = (self.schema.check_scalar)(kind, node) {
            self.reject(node, expected);
        } else if let ("bool", Some(flag)) = (kind, node.as_flag()) {
            node.value = Value::Plain(flag.to_string());
        }
    }

    fn mapping(&mut self, name: &str, fields: &[Field], node: &mut Node) {
        let (schema, inputs) = (self.schema, self.inputs);
        for (key, value) in node.children_mut() {
            let Some(field) = fields.iter().find(|field| field.name == key) else {
                self.errors
                    .extend((schema.unknown)(name, value, inputs).err());
                continue;
            };
            // A default needs no check, unless it is a number or a Boolean in quotes.
            let is_quoted = matches!((&value.value, field.kind), (Value::Text(_), "bool" | "int"));
            if is_quoted || !schema.removes_defaults || !field.is_default(value) {
                self.value(field.kind, value);
            }
            let is_default = field.is_default(value);
            match field.class {
                _ if is_default && schema.removes_defaults => value.value = Value::Null,
                _ if is_default => {}
                Class::Modeled | Class::Irrelevant => {}
                Class::Ignored => inputs.ignore(value, &field.text.replace("{}", key)),
                Class::Refused => self.errors.push(value.unsupported(field.text)),
            }
        }
        for field in fields {
            if field.is_required && node.get(field.name).is_none() {
                self.reject(node, &format!("`{}`", field.name));
            }
        }
        self.errors
            .extend((schema.check_mapping)(name, node, inputs).err());
    }
}
