//! Reads and writes the `hints` key of `[[program]]`. A hint detects a likely misuse of ZooKeeper.
//! The value is one level for all hints, or a table with a level per hint. The table also sets the
//! levels of inferred properties.

use super::reader::{FormatError, Value};
use zabsim_simulator::spec::{HINTS, Hint, HintLevel, HostOptions, Signal};
use zabsim_types::text::quoted;

pub(super) const LEVELS: [(&str, HintLevel); 3] = [
    ("off", HintLevel::Off),
    ("warn", HintLevel::Warn),
    ("error", HintLevel::Error),
];

/// Iterates over the names of the signals that are not hints too.
pub(super) fn signal_names() -> impl Iterator<Item = &'static str> {
    let names = Signal::ALL.into_iter().map(Signal::name);
    names.filter(|name| HINTS.iter().all(|hint| hint.name() != *name))
}

/// Whether `key` names a single inferred property, as in `lost-port:8080`.
fn is_property(key: &str) -> bool {
    key.contains(':') && Signal::of(key).is_some()
}

/// Reads the value of `hints` into `host`. A hint that a table does not mention gets no entry.
pub(super) fn read(value: &Value<'_>, host: &mut HostOptions) -> Result<(), FormatError> {
    if !value.is_table() {
        let level = value.word(&LEVELS)?;
        host.hints = Hint::ALL.iter().map(|hint| (*hint, level)).collect();
        return Ok(());
    }
    let table = value.table("`hints`")?;
    for &hint in HINTS {
        if let Some(level) = table.get(hint.name()) {
            host.hints.push((hint, level.word(&LEVELS)?));
        }
    }
    let signals = signal_names().filter_map(|name| Some((name, table.get(name)?)));
    let properties = value.entries()?.into_iter().filter(|it| is_property(it.0));
    for (name, level) in signals.chain(properties) {
        (host.inferred_levels).push((name.into(), level.word(&LEVELS)?));
    }
    table.finish_except(is_property)
}

/// Formats the key's value, or returns `None` if no level is set.
pub(super) fn write(host: &HostOptions) -> Option<String> {
    let hints = HINTS.iter().filter_map(|hint| {
        let (_, level) = host.hints.iter().rfind(|(known, _)| known == hint)?;
        Some((hint.name().to_string(), *level))
    });
    let inferred = (host.inferred_levels.iter()).map(|(name, level)| match is_property(name) {
        true => (quoted(name), *level),
        false => (name.clone(), *level),
    });
    let entries = hints.chain(inferred).filter_map(|(key, level)| {
        let (word, _) = LEVELS.iter().find(|(_, known)| *known == level)?;
        Some(format!("{key} = \"{word}\""))
    });
    let entries: Vec<String> = entries.collect();
    (!entries.is_empty()).then(|| format!("{{ {} }}", entries.join(", ")))
}
