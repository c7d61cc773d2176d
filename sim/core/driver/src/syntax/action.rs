//! Reads and writes the action of a fault, `do = { … }`. Exactly one key names the action. That key
//! selects a row of `Action::ROWS`, which defines the other keys.

use super::field;
use super::reader::{FormatError, Table, Value};
use zabsim_engine::spec::action_table::Presence;
use zabsim_engine::spec::fields::Field;
use zabsim_engine::spec::{Action, ProgramFault};
use zabsim_types::error;

/// The keys that name an action.
pub const ACTIONS: &[&str] = Action::KEYS;

/// Reads the table of `do`. The value of the key that names the action has one of three forms:
/// `true` if the action has no fields, the action's first field, or a table of all its fields.
pub fn read(table: Table<'_>) -> Result<Action, FormatError> {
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
    // In a script, "any" and an empty list mean any program. In a scenario, they mean any client.
    let is_any_program = match value.is_in_script() {
        true => value.list()?.iter().all(Value::is_str),
        false => is_for_programs_only && value.is_str(),
    };
    if is_any_program || field::programs(value)?.is_some() {
        return Ok(program_action);
    }
    match is_for_programs_only {
        true => Err(
            value.error(error!("`{name}` applies only to programs").hint(format!(
                "specify them by their names, as in \
             {name} = [\"worker-1\"]"
            ))),
        ),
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
pub fn retarget_to_any_program(action: &Action) -> Option<Action> {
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

/// Returns the action for `key` that targets programs, with an empty list of programs. Returns
/// `None` if that fault cannot target programs.
fn program_action(key: &str) -> Option<Action> {
    let row = ProgramFault::ROWS.iter().find(|row| row.keys == [key])?;
    Some(Action::Program {
        programs: Vec::new(),
        fault: (row.blank)(),
    })
}

/// Formats an action as the inline table of `do`.
pub fn write(action: &Action) -> String {
    let (name, mut blank, mut action) = (action.key(), action.blank(), action.clone());
    let (fields, mut keys) = (action.fields(), Vec::new());
    for (keyed, default) in fields.iter().zip(blank.fields()) {
        let text = field::write(&keyed.field);
        if keyed.presence != Presence::Rare || text != field::write(&default.field) {
            keys.extend(text.map(|text| format!("{} = {text}", keyed.key)));
        }
    }
    let keys = keys.join(", ");
    match fields.first() {
        None => format!("{{ {name} = true }}"),
        Some(first) if first.key == name => format!("{{ {keys} }}"),
        Some(_) => format!("{{ {name} = {{ {keys} }} }}"),
    }
}
