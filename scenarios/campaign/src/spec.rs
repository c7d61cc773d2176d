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
    Scenario::parse_saved(&stored.location(), &stored.toml).map_err(Error::from)
}

impl CampaignScenario {
    /// The file name that errors show for this scenario.
    pub(crate) fn location(&self) -> String {
        format!("{} (as stored in the journal)", self.name)
    }
}
