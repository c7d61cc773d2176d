//! Interns the values of a history as consecutive numbers. Values with the same JSON text get the
//! same number.

use hashbrown::HashMap;
use rustc_hash::FxBuildHasher;
use serde_json::Value;

/// Maps each distinct value to a number, counted from 0 in order of first use.
pub(super) struct Interner {
    /// The numbers of integer values. Most values are integers, and this table avoids formatting
    /// them.
    integers: HashMap<i64, u32, FxBuildHasher>,
    /// The numbers of all other values, by their JSON text.
    texts: HashMap<String, u32, FxBuildHasher>,
}

impl Interner {
    /// Creates an empty interner.
    pub fn empty() -> Interner {
        Interner {
            integers: HashMap::default(),
            texts: HashMap::default(),
        }
    }

    /// Creates an interner in which `initial` has the number 0.
    pub fn new(initial: &Value) -> Interner {
        let mut names = Interner::empty();
        names.of(initial);
        names
    }

    /// The number of distinct values.
    pub fn count(&self) -> usize {
        self.integers.len() + self.texts.len()
    }

    /// Returns the number of `value`, assigning the next one if the value is new.
    pub fn of(&mut self, value: &Value) -> u32 {
        let next = self.count() as u32;
        match value.as_i64() {
            Some(integer) => *self.integers.entry(integer).or_insert(next),
            None => *self.texts.entry(value.to_string()).or_insert(next),
        }
    }

    /// Like `of`, for the value whose JSON text is `text`.
    pub fn of_text(&mut self, text: &str) -> u32 {
        let next = self.count() as u32;
        match text.parse::<i64>() {
            Ok(integer) if integer.to_string() == text => self.of(&integer.into()),
            _ => *self.texts.entry_ref(text).or_insert(next),
        }
    }

    /// The JSON text of each value, indexed by its number.
    pub fn names(self) -> Vec<String> {
        let mut names = vec![String::new(); self.count()];
        let integers = (self.integers.into_iter()).map(|(integer, at)| (integer.to_string(), at));
        for (name, at) in integers.chain(self.texts) {
            names[at as usize] = name;
        }
        names
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn equal_text_has_the_same_id() {
        let mut names = Interner::new(&Value::Null);
        assert_eq!([7.into(), "7".into()].map(|value| names.of(&value)), [1, 2]);
        assert_eq!(
            ["07", "7", "null"].map(|text| names.of_text(text)),
            [3, 1, 0]
        );
        assert_eq!(names.names(), ["null", "7", "\"7\"", "07"]);
    }
}
