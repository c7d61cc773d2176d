//! Reads and writes `[[accept]]`, the violations that do not fail a run.

use super::reader::{FormatError, Table, Value, read_script};
use zabsim_types::circumstances::Acceptance;
use zabsim_types::{Error, error};

/// Reads the entries of the scenario `top`.
pub fn read(top: &Table<'_>) -> Result<Vec<Acceptance>, FormatError> {
    match top.get("accept") {
        Some(entries) if !top.has("program") => Err(entries.error(
            error!("[[accept]] applies only to programs")
                .hint("for built-in clients, set `verdict` in [expect]"),
        )),
        Some(entries) => entries.one_or_more(read_entry),
        None => Ok(Vec::new()),
    }
}

/// Parses the TOML of a Cargo test, which has only `[[accept]]` tables.
pub fn parse_accepted(text: &str) -> Result<Vec<Acceptance>, Error> {
    read_script(text.trim_start_matches('\u{feff}'), |top| {
        let entries = top.list("accept", read_entry)?;
        top.finish().map(|()| entries)
    })
}

fn read_entry(value: &Value<'_>) -> Result<Acceptance, FormatError> {
    let table = value.table("[[accept]]")?;
    let fields = table
        .get("violation")
        .map(|fields| fields.entries())
        .transpose()?;
    let fields = fields.into_iter().flatten();
    let fields = fields.map(|(key, value)| Ok((key.to_string(), value.str()?.to_string())));
    let entry = Acceptance {
        property: table.require("property")?.str()?.into(),
        violation: fields.collect::<Result<_, FormatError>>()?,
        behavior: table.optional("behavior", Value::string)?,
        at_most_us: table.optional("at_most", Value::duration_us)?,
        when: table.optional("when", Value::string)?,
        explained_by: table.list("explained_by", Value::string)?,
        reason: table.require("reason")?.str()?.into(),
    };
    table.finish()?;
    entry.validate().map_err(|reason| value.error(reason))?;
    Ok(entry)
}

/// Formats the entries as tables, each after an empty line.
pub fn write(entries: &[Acceptance]) -> String {
    String::from_iter(entries.iter().map(|entry| format!("\n{}", entry.to_toml())))
}
