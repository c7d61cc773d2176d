//! Reads the `[[accept]]` entries of a Cargo test.

use super::toml;
use serde::Deserialize;
use zabsim_types::internal::circumstances::Acceptance;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Entries {
    #[serde(default)]
    accept: Vec<Acceptance>,
}

/// Parses TOML that has only `[[accept]]` tables.
pub fn parse_accepted(text: &str) -> Result<Vec<Acceptance>, String> {
    let document = toml::parse(text.trim_start_matches('\u{feff}'))?;
    let Entries { accept } = serde_json::from_value(document).map_err(|it| it.to_string())?;
    accept.iter().try_for_each(Acceptance::validate)?;
    Ok(accept)
}
