//! Converts the typed fields of faults and settings to and from TOML.

pub(super) use zabsim_driver::internal::syntax::{UNSYNCED, field as write, range};

use super::reader::{FormatError, Value};
use super::target;
use zabsim_simulator::internal::spec::Target;
use zabsim_simulator::internal::spec::fields::Field;

/// Parses `value` according to the field's type and stores it.
pub(super) fn read(field: Field<'_>, value: &Value<'_>) -> Result<(), FormatError> {
    match field {
        Field::Servers(to) | Field::OtherEnd(to) => *to = target::read(value)?,
        Field::MaybeServers(to) => *to = Some(target::read(value)?),
        Field::Groups(to) => *to = read_groups(value)?,
        Field::Clients(to, _) => *to = read_clients(value)?,
        Field::Programs(to) => *to = programs(value)?.unwrap_or_default(),
        Field::Micros(to) => *to = value.duration_us()?,
        Field::Millis(to) => *to = value.duration_ms()?,
        Field::Range(to) => *to = value.range_us()?,
        Field::Number(to, bounds) => to.set(value.int(*bounds.start(), *bounds.end())?),
        Field::Flag(to) => *to = value.bool()?,
        Field::Unsynced(to) => *to = value.word(&UNSYNCED)?,
        Field::Word(to, words) => {
            let words: Vec<(&str, &str)> = words.iter().map(|word| (*word, *word)).collect();
            to.set(value.word(&words)?);
        }
        Field::File(to) => *to = Some(value.str()?.into()),
        Field::Date(to) => *to = Some(value.date()?),
        Field::Text(to) => *to = Some(value.str()?.into()),
    }
    Ok(())
}

/// Reads the groups of a partition. Each group is one target or a list of targets.
fn read_groups(value: &Value<'_>) -> Result<Vec<Vec<Target>>, FormatError> {
    let groups: Vec<Vec<Target>> = value
        .list()?
        .iter()
        .map(|group| {
            if group.is_list() {
                group.list()
            } else {
                Ok(vec![*group])
            }
        })
        .map(|members| members?.iter().map(target::read).collect())
        .collect::<Result<_, _>>()?;
    match groups.len() {
        0 | 1 => Err(value.error(
            "a partition needs at least two groups\nhint: for example, [[\"leader\"], [\"rest\"]]",
        )),
        _ if groups.iter().any(Vec::is_empty) => Err(value.error("a partition group is empty")),
        _ => Ok(groups),
    }
}

/// Reads a list of client numbers, or `"any"` as an empty list. Each action defines what an empty
/// list means.
fn read_clients(value: &Value<'_>) -> Result<Vec<u32>, FormatError> {
    if value.is_str() {
        return match value.str()? {
            "any" => Ok(Vec::new()),
            other => Err(value.error(format!(
                "invalid client \"{other}\"\nhint: use \"any\" or a list of client numbers, \
                 such as [1, 3]"
            ))),
        };
    }
    value
        .list()?
        .iter()
        .map(|client| client.int(1, 10_000))
        .collect()
}

/// Reads one program name or a list of them. Returns `None` if the value refers to clients instead.
pub(super) fn programs(value: &Value<'_>) -> Result<Option<Vec<String>>, FormatError> {
    if value.is_str() {
        let name = value.str()?;
        return Ok((name != "any").then(|| vec![name.to_string()]));
    }
    let names = value.list()?;
    if !names.first().is_some_and(Value::is_str) {
        return Ok(None);
    }
    let names = names.iter().map(|name| name.str().map(String::from));
    names.collect::<Result<_, _>>().map(Some)
}
