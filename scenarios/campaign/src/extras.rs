//! The part of a journal line that the released [`Line`](crate::Line) has no fields for. It is
//! stored under the key `extras` of the header or the run.

use super::seeds::hex;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use zabsim_simulator::internal::guide::Strategy;
use zabsim_simulator::internal::seed_text;

/// The key of the [`Extras`] in a line.
pub(super) const KEY: &str = "extras";

/// The schema of new journals with [`Extras`], which began with schema 4. Other journals keep
/// `CAMPAIGN_SCHEMA`, so that earlier releases can read them.
pub(super) const EXTRAS_SCHEMA: u32 = 5;

/// The subdirectory with the scenarios of derived runs that failed or had a new warning.
pub(super) const DERIVED: &str = "derived";

/// Further data of a header or a run.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Extras {
    /// For a header, whether the campaign derives runs from earlier ones.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(super) is_guided: bool,
    /// The origin of a derived run. `None` if the seed alone determines the run.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) derived: Option<Derived>,
    /// The hashes of the states that the run was the first of its process to reach. They have 32
    /// bits, which JSON tools preserve.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) new_states: Vec<u32>,
    /// The run's longest time between two holders of each claimed resource, in milliseconds.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub(super) downtime_ms: BTreeMap<String, u64>,
    /// The property that the run's failed program checks, if it is a check command.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) failed_property: Option<String>,
    /// Whether the run failed before a program got past its startup. Since schema 5.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(super) failed_at_startup: bool,
    /// The messages of the run's other failures, by symptom.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub(super) other_failures: BTreeMap<String, String>,
}

/// Identifies the scenario of a derived run.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(super) struct Derived {
    pub(super) strategy: Strategy,
    /// The hash of the scenario's text, or of the inputs that generate it.
    #[serde(with = "hex")]
    pub(super) id: u64,
}

impl Derived {
    /// Returns the path of the scenario, relative to the campaign's directory.
    pub(super) fn file(self) -> String {
        format!("{DERIVED}/{}.toml", seed_text(self.id))
    }
}
