//! The `generated` key of a fault, and the upgrade of files that earlier releases wrote without it.

use super::key_names::KeyNames;
use super::reader::{FormatError, Table};
use zabsim_simulator::spec::Fault;
use zabsim_types::implies_generated;

/// The top-level keys that every release has written to a scenario with faults.
const WRITTEN_KEYS: [&str; 5] = ["name", "about", "servers", "clients", "duration"];

/// Marks the faults that an earlier release generated. A fault without a `generated` key is
/// scripted, unless the file has the form in which releases write scenarios. Then its label
/// decides.
pub(super) fn read(top: &Table<'_>, faults: &mut [Fault]) -> Result<(), FormatError> {
    let Some(list) = top.get("fault") else {
        return Ok(());
    };
    let tables = list.list()?;
    let tables = tables.iter().map(|value| value.table("[[fault]]"));
    let tables = tables.collect::<Result<Vec<_>, _>>()?;
    let is_written = WRITTEN_KEYS.iter().all(|key| top.has(key))
        && tables.iter().all(|table| table.has("label"));
    if is_written {
        for (fault, table) in faults.iter_mut().zip(&tables) {
            fault.generated |= !table.has("generated") && implies_generated(&fault.label);
        }
    }
    faults.iter_mut().for_each(Fault::restore_aim);
    Ok(())
}

/// Writes the `generated` key, unless the fault is scripted and its label does not suggest
/// otherwise.
pub(super) fn write(fault: &Fault, names: KeyNames, out: &mut String) {
    if matches!(names, KeyNames::Current) && (fault.generated || implies_generated(&fault.label)) {
        out.push_str(&format!("generated = {}\n", fault.generated));
    }
}
