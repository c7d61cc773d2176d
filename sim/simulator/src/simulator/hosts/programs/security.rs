//! Loads the SASL accounts and TLS certificates that the servers use for a program's connections.

use crate::environment::external::WALL_CLOCK_START_US;
use crate::environment::setup_error::SetupError;
use crate::spec::HostOptions;
use std::time::Duration;
use zabsim_security::Security;

/// Loads the program's security settings. Relative paths are resolved against zabsim's working
/// directory.
pub(crate) fn load_security(options: &HostOptions) -> Result<Security, SetupError> {
    let start = Duration::from_micros(WALL_CLOCK_START_US);
    Security::load_simulated(&options.security, start)
        .map_err(|error| SetupError::new(error.problem, error.hint))
}
