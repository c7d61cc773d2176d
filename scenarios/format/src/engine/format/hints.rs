//! Reads and writes the `hints` key of `[[program]]`. A hint detects a likely misuse of ZooKeeper.
//! The value is one level for all hints, or a table with a level per hint.

use super::reader::{FormatError, Value};
use zabsim_simulator::internal::spec::{Hint, HintLevel};

pub(super) const LEVELS: [(&str, HintLevel); 3] = [
    ("off", HintLevel::Off),
    ("warn", HintLevel::Warn),
    ("error", HintLevel::Error),
];

/// Reads the value of `hints`. A hint that a table does not mention is omitted from the result.
pub(super) fn read(value: &Value<'_>) -> Result<Vec<(Hint, HintLevel)>, FormatError> {
    if !value.is_table() {
        let level = value.word(&LEVELS)?;
        return Ok(Hint::ALL.iter().map(|hint| (*hint, level)).collect());
    }
    let (table, mut levels) = (value.table("`hints`")?, Vec::new());
    for &hint in Hint::ALL {
        if let Some(level) = table.get(hint.name()) {
            levels.push((hint, level.word(&LEVELS)?));
        }
    }
    table.finish()?;
    Ok(levels)
}

/// Formats the key's value, or returns `None` if no level is set.
pub(super) fn write(levels: &[(Hint, HintLevel)]) -> Option<String> {
    let entries = Hint::ALL.iter().filter_map(|hint| {
        let (_, level) = levels.iter().rfind(|(known, _)| known == hint)?;
        let (word, _) = LEVELS.iter().find(|(_, known)| known == level)?;
        Some(format!("{} = \"{word}\"", hint.name()))
    });
    let entries: Vec<String> = entries.collect();
    (!entries.is_empty()).then(|| format!("{{ {} }}", entries.join(", ")))
}
