//! Masks the texts of causes, behaviors and other structured results.

use super::Redactor;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use std::collections::BTreeMap;

/// The keys whose values identify a variant or a host, and never quote a program.
const IDENTIFIERS: [&str; 5] = ["type", "code", "kind", "origin", "host"];

/// Applies `change` to every text in the stored form of `value`, except for identifiers.
pub fn edit_texts<T: Serialize + DeserializeOwned>(value: &mut T, change: &dyn Fn(&mut String)) {
    fn visit(value: &mut Value, change: &dyn Fn(&mut String)) {
        match value {
            Value::String(text) => change(text),
            Value::Array(items) => items.iter_mut().for_each(|item| visit(item, change)),
            Value::Object(entries) => entries
                .iter_mut()
                .filter(|(key, _)| !IDENTIFIERS.contains(&key.as_str()))
                .for_each(|(_, entry)| visit(entry, change)),
            _ => {}
        }
    }
    let original = serde_json::json!(value);
    let mut stored = original.clone();
    visit(&mut stored, change);
    if stored != original
        && let Ok(edited) = serde_json::from_value(stored)
    {
        *value = edited;
    }
}

impl Redactor {
    /// Masks every text in the stored form of `value`.
    pub fn edit_all<T: Serialize + DeserializeOwned>(&self, value: &mut T) {
        edit_texts(value, &|text| self.edit(text));
    }

    /// Masks the keys of a map. Of the keys that become equal, one remains.
    pub fn edit_keys<T>(&self, map: &mut BTreeMap<String, T>) {
        let entries = std::mem::take(map).into_iter();
        map.extend(entries.map(|(key, value)| (self.text(&key).into_owned(), value)));
    }
}
