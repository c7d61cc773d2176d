//! The scenarios and the corpus of a campaign, as its journal stores them.

use serde::{Deserialize, Serialize};
use std::path::PathBuf;
use zabsim_format::format::Scenario;
use zabsim_types::Error;

/// Identifies a campaign's corpus as it was when the campaign started.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CorpusSnapshot {
    /// The directory that the corpus was read from, and that discoveries are added to.
    pub dir: PathBuf,
    /// The content hash, which identifies the corpus regardless of its directory.
    pub hash: String,
}

/// A scenario of a campaign.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CampaignScenario {
    /// The library name or file path that the user gave.
    pub name: String,
    /// The scenario as TOML.
    pub toml: String,
    /// Whether the scenario is strict unless it sets that key. The journals of 0.1 lack this field.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_strict_by_default: bool,
}

/// Parses a campaign's scenario for its runs. These are not tied to the values of its variables.
pub fn parse_scenario(stored: &CampaignScenario) -> Result<Scenario, Error> {
    let mut scenario = parse_pinned(stored)?;
    scenario
        .variables
        .values_mut()
        .for_each(|it| it.checksum = None);
    Ok(scenario)
}

/// Parses a campaign's scenario with the checksums of its variables.
pub(super) fn parse_pinned(stored: &CampaignScenario) -> Result<Scenario, Error> {
    let mut scenario = Scenario::parse_saved(&stored.location(), &stored.toml)?;
    if !stored.is_strict_by_default {
        scenario.strict.get_or_insert(false);
    }
    Ok(scenario)
}

impl CampaignScenario {
    /// Creates a scenario with today's defaults.
    pub fn new(name: String, toml: String) -> CampaignScenario {
        CampaignScenario {
            name,
            toml,
            is_strict_by_default: true,
        }
    }

    /// The file name that errors show for this scenario.
    pub(crate) fn location(&self) -> String {
        format!("{} (as stored in the journal)", self.name)
    }
}
