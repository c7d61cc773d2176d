//! Reads and writes the top-level keys that set the options of the built-in clients.

use super::reader::{FormatError, Table};
use zabsim_simulator::spec::ClientOptions;

/// Reads `wire` and `varied_clients`.
pub(super) fn read(top: &Table<'_>) -> Result<ClientOptions, FormatError> {
    let flag = |key| top.get(key).map_or(Ok(false), |value| value.bool());
    let mut options = ClientOptions::default();
    options.wire = flag("wire")?;
    options.varied = flag("varied_clients")?;
    Ok(options)
}

/// Returns one line for each option that is on.
pub(super) fn write(options: ClientOptions) -> impl Iterator<Item = String> {
    let flags = [("wire", options.wire), ("varied_clients", options.varied)];
    let enabled = flags.into_iter().filter(|(_, is_on)| *is_on);
    enabled.map(|(key, _)| format!("{key} = true"))
}
