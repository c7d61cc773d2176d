//! Records the source of each value from the shell or an env file.

use crate::node::Node;
use crate::reference::{Piece, Variable};
use indexmap::IndexMap;
use std::cell::RefCell;

/// The variables that a project has looked up, each with a unique key.
#[derive(Default)]
pub struct Sources {
    /// Ends each key, to keep the keys of several projects apart.
    suffix: String,
    keys: RefCell<IndexMap<Variable, String>>,
    /// The number of variables with each name.
    counts: RefCell<IndexMap<String, usize>>,
}

impl Sources {
    pub fn new(suffix: &str) -> Sources {
        Sources {
            suffix: suffix.into(),
            ..Sources::default()
        }
    }

    /// Records that `value` came from `variable`. An empty value hides nothing, so it stays stored.
    pub fn mark(&self, value: &mut Node, variable: Variable) {
        value.pieces = match value.as_str() {
            None | Some("") => Vec::new(),
            Some(_) => vec![Piece::Variable(self.key(variable))],
        };
    }

    /// Returns the key of a variable: its name, with a number if another source has that name too.
    pub fn key(&self, variable: Variable) -> String {
        let new_key = |Variable { name, .. }: &Variable| {
            let (name, mut counts) = (
                name.replace(['{', '}', '\\', '#'], "_"),
                self.counts.borrow_mut(),
            );
            match *counts
                .entry(name.clone())
                .and_modify(|it| *it += 1)
                .or_insert(1)
            {
                1 => format!("{name}{}", self.suffix),
                count => format!("{name}#{count}{}", self.suffix),
            }
        };
        self.keys
            .borrow_mut()
            .entry(variable)
            .or_insert_with_key(new_key)
            .clone()
    }

    /// Takes the variables with their keys. Each follows the variables that it refers to.
    pub fn take(&self) -> IndexMap<Variable, String> {
        self.keys.take()
    }
}
