//! Reads and writes the action of a fault, `do = { … }`. Exactly one key names the action. That key
//! selects a row of `Action::ROWS`, which defines the other keys.

pub(super) use zabsim_driver::internal::syntax::action as write;

use super::field;
use super::reader::{FormatError, Table, Value};
use zabsim_driver::internal::syntax::program_action;
use zabsim_simulator::internal::spec::Action;
use zabsim_simulator::internal::spec::action_table::Presence;
use zabsim_simulator::internal::spec::fields::Field;

/// The keys that name an action.
pub const ACTIONS: &[&str] = Action::KEYS;

/// Reads the table of `do`. The value of the key that names the action has one of three forms:
/// `true` if the action has no fields, the action's first field, or a table of all its fields.
pub(super) fn read(table: Table<'_>) -> Result<Action, FormatError> {
    let given: Vec<_> = ACTIONS
        .iter()
        .copied()
        .filter(|name| table.has(name))
        .collect();
    let [name] = given[..] else {
        return Err(table.exactly_one_error("`do`", &given, "action", ACTIONS));
    };
    let value = table.require(name)?;
    let mut action = default_action(name, &value)?;
    match action.fields().first().map(|first| first.key) {
        None if value.bool()? => {}
        None => return Err(value.error(format!("`{name}` must be true"))),
        Some(first) if first == name => read_fields(&mut action, &table)?,
        Some(_) => {
            let inner = value.table("the action's table")?;
            read_fields(&mut action, &inner)?;
            inner.finish()?;
        }
    }
    table.finish()?;
    Ok(action)
}

/// Returns the action for the key `name`, with default fields. If `value` names programs, returns
/// the variant of that action that targets programs.
fn default_action(name: &str, value: &Value<'_>) -> Result<Action, FormatError> {
    let row = Action::ROWS.iter().find(|row| row.keys.contains(&name));
    let action = (row.expect("every action key has a row").blank)();
    let Some(program_action) = program_action(name) else {
        return Ok(action);
    };
    let is_for_programs_only = matches!(action, Action::Program { .. });
    if field::programs(value)?.is_some() || is_for_programs_only && value.is_str() {
        return Ok(program_action);
    }
    match is_for_programs_only {
        true => Err(value.error(format!(
            "`{name}` applies only to programs\nhint: specify them by their names, as in \
             {name} = [\"worker-1\"]"
        ))),
        false => Ok(action),
    }
}

/// Sets the fields of `action` from the keys of `table`. Fails if a required key is missing.
fn read_fields(action: &mut Action, table: &Table<'_>) -> Result<(), FormatError> {
    for keyed in action.fields() {
        let value = match keyed.presence {
            Presence::Required => Some(table.require(keyed.key)?),
            Presence::Optional | Presence::Rare => table.get(keyed.key),
        };
        if let Some(value) = value {
            field::read(keyed.field, &value)?;
        }
    }
    Ok(())
}

/// Converts a fault on `"any"` client to a fault on any program. Returns `None` if the action names
/// specific clients or has no equivalent for programs.
pub(super) fn retarget_to_any_program(action: &Action) -> Option<Action> {
    let mut out = program_action(action.key())?;
    let mut action = action.clone();
    let mut fields = action.fields().into_iter();
    if !matches!(fields.next()?.field, Field::Clients(named, _) if named.is_empty()) {
        return None;
    }
    for from in fields.filter(|from| field::write(&from.field).is_some()) {
        let mut to = out.fields().into_iter().find(|to| to.key == from.key)?;
        to.field.assign(&from.field);
    }
    Some(out)
}
