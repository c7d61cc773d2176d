//! Builds the scenario for `zabsim serve` by filling in defaults for unset keys.

pub use crate::engine::setup::Overrides;

use std::ffi::OsStr;
use zabsim_format::format::Scenario;
use zabsim_types::internal::implies_generated;
use zabsim_types::internal::released::exactly;

/// The configuration of a served run.
pub struct Setup {
    /// The scenario, with the command-line options applied.
    pub scenario: Scenario,
    /// The range of the one-way delay between an external client and a server, in microseconds.
    pub link_us: (u64, u64),
}

/// Loads the named scenario, or the default one if `name` is `None`, and fills in the defaults.
pub fn read(name: Option<&OsStr>, overrides: Overrides) -> Result<Setup, String> {
    let mut setup = crate::engine::setup::read(name, overrides)?;
    // A released fault has the origin that its label implies.
    for fault in &mut setup.scenario.plan.faults {
        fault.generated = implies_generated(&fault.label);
        fault.restore_aim();
    }
    Ok(Setup {
        scenario: exactly(&setup.scenario).map_err(|error| error.to_string())?,
        link_us: setup.link_us,
    })
}
