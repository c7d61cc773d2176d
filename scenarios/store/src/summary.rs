//! Opens the summaries of campaigns.

use crate::read_bounded;
use std::path::Path;
use zabsim_histories::intake::json;
use zabsim_types::campaign::CAMPAIGN_SCHEMA;
use zabsim_types::summary::Summary;
use zabsim_types::{Error, error};

/// The maximum size of `summary.json` and of each other file of results.
pub const SUMMARY_BYTES_MAX: u64 = 64 << 20;

/// Reads the `summary.json` of any release.
pub fn read_summary(file: &Path) -> Result<Summary, Error> {
    let with_file_name = |reason: Error| reason.within(file.display());
    let text = read_bounded(file, SUMMARY_BYTES_MAX, "summary").map_err(with_file_name)?;
    let value = json::document(&text)
        .map_err(|error| with_file_name(error!("invalid campaign summary: {error}")))?;
    match value.get("schema").and_then(serde_json::Value::as_u64) {
        Some(schema) if (1..=u64::from(CAMPAIGN_SCHEMA)).contains(&schema) => {}
        Some(schema) => {
            return Err(with_file_name(
                error!(
                    "written with schema {schema}; this build reads schemas 1 to {CAMPAIGN_SCHEMA}"
                )
                .hint("upgrade zabsim"),
            ));
        }
        None => {
            return Err(with_file_name(
                "invalid campaign summary: `schema` is missing".into(),
            ));
        }
    }
    serde_json::from_value(value)
        .map_err(|error| with_file_name(error!("invalid campaign summary: {error}")))
}
