//! Reads and writes `[variables]`, which lists where the values of `{variable:NAME}` come from.
//!
//! A scenario never contains these values, so it is safe to save. Parsing reads no variable.
//! [`Scenario::resolve`](super::Scenario::resolve) reads them when a run executes.

mod lookup;
mod resolve;

use super::quoted;
use super::reader::{FormatError, Table, Value};
use std::collections::BTreeMap;
use zabsim_compose::{Source, Variable};
use zabsim_types::error;

/// The entries of `[variables]`, by key.
pub type Variables = BTreeMap<String, Variable>;

/// The maximum number of entries.
const VARIABLES_MAX: usize = 20_000;

pub(super) fn read(top: &Table<'_>) -> Result<Variables, FormatError> {
    let Some(table) = top.get("variables") else {
        return Ok(Variables::new());
    };
    let entries = table.entries()?;
    if entries.len() > VARIABLES_MAX {
        return Err(table.error(format!(
            "[variables] exceeds the limit of {VARIABLES_MAX} entries"
        )));
    }
    entries
        .iter()
        .map(|(key, value)| Ok((key.to_string(), read_entry(key, value)?)))
        .collect()
}

fn read_entry(key: &str, value: &Value<'_>) -> Result<Variable, FormatError> {
    if !value.is_table() || key.is_empty() || key.contains(['{', '}', '\\']) {
        return Err(value.error(
            error!("invalid variable {}", quoted(key)).hint(
                "name the source instead of the value, as in \
             PASSWORD = { dotenv = \".env\" }, or write {} for the shell"
                    .to_string(),
            ),
        ));
    }
    let table = value.table("a variable")?;
    let paths = |value: Value<'_>| value.one_or_more(|it| it.str().map(String::from));
    let mut variable = Variable {
        name: table.get("name").map_or(Ok(key), |it| it.str())?.into(),
        is_secret: table.get("secret").map_or(Ok(false), |it| it.bool())?,
        checksum: table
            .get("checksum")
            .map(|it| it.int(0, u16::MAX.into()))
            .transpose()?,
        ..Variable::default()
    };
    let mut sources = Source::ALL
        .into_iter()
        .filter_map(|it| Some((it, table.get(it.key())?)));
    if let Some((source, value)) = sources.next() {
        variable.source = source;
        variable.files.paths = paths(value)?;
    }
    if sources.count() > 0 || variable.source == Source::File && variable.files.paths.len() != 1 {
        return Err(value.error(
            error!("a variable has one source")
                .hint("specify `dotenv`, `env_file`, `manifest` or a single `file`"),
        ));
    }
    variable.files.raw = table.get("raw").map_or(Ok(Vec::new()), paths)?;
    for (name, text) in table
        .get("with")
        .map_or(Ok(Vec::new()), |it| it.entries())?
    {
        variable.files.with.insert(name.into(), text.str()?.into());
    }
    table.finish().map(|()| variable)
}

pub(super) fn write(variables: &Variables) -> String {
    let mut out = String::from(if variables.is_empty() {
        ""
    } else {
        "\n[variables]\n"
    });
    for (
        key,
        Variable {
            name,
            source,
            files,
            is_secret,
            checksum,
        },
    ) in variables
    {
        let mut pairs = Vec::from_iter((name != key).then(|| format!("name = {}", quoted(name))));
        for (key, paths) in [(source.key(), &files.paths), ("raw", &files.raw)] {
            match &Vec::from_iter(paths.iter().map(|it| quoted(it)))[..] {
                [] => {}
                [path] => pairs.push(format!("{key} = {path}")),
                paths => pairs.push(format!("{key} = [{}]", paths.join(", "))),
            }
        }
        for (name, text) in &files.with {
            pairs.push(format!("with.{} = {}", quoted(name), quoted(text)));
        }
        pairs.extend(is_secret.then(|| "secret = true".into()));
        pairs.extend(checksum.map(|it| format!("checksum = {it}")));
        out += &format!("{} = {{ {} }}\n", quoted(key), pairs.join(", "));
    }
    out
}
