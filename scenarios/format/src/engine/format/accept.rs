//! Reads and writes `[[accept]]`, the violations that do not fail a run.

use super::reader::{FormatError, Table, Value};
use zabsim_types::internal::circumstances::Acceptance;

/// Reads the entries of the scenario `top`.
pub(super) fn read(top: &Table<'_>) -> Result<Vec<Acceptance>, FormatError> {
    match top.get("accept") {
        Some(entries) if !top.has("program") => Err(entries.error(
            "[[accept]] applies only to programs\n\
             hint: for built-in clients, set `verdict` in [expect]",
        )),
        Some(entries) => entries.one_or_more(read_entry),
        None => Ok(Vec::new()),
    }
}

fn read_entry(value: &Value<'_>) -> Result<Acceptance, FormatError> {
    let table = value.table("[[accept]]")?;
    let fields = table.get("violation").map(|it| it.entries()).transpose()?;
    let fields = fields.into_iter().flatten();
    let fields = fields.map(|(key, value)| Ok((key.to_string(), value.str()?.to_string())));
    let when = table.get("when").map(|it| it.str()).transpose()?;
    let entry = Acceptance {
        property: table.require("property")?.str()?.into(),
        violation: fields.collect::<Result<_, FormatError>>()?,
        when: when.map(String::from),
        explained_by: super::texts::strings(&table, "explained_by")?,
        reason: table.require("reason")?.str()?.into(),
    };
    table.finish()?;
    entry.validate().map_err(|reason| value.error(reason))?;
    Ok(entry)
}

pub(super) fn write(entries: &[Acceptance]) -> String {
    String::from_iter(entries.iter().map(|it| format!("\n{}", it.to_toml())))
}
