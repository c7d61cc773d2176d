//! Loads the SASL accounts and TLS certificates that the servers use for a program's connections.

use crate::spec::HostOptions;
use std::time::Duration;
use zabsim_security::Security;
use zabsim_types::Error;

/// Loads the program's security settings. Relative paths are resolved against zabsim's working
/// directory.
pub(crate) fn load_security(options: &HostOptions) -> Result<Security, Error> {
    // Each connection takes the time from its server's clock.
    Security::load_simulated(&options.security, Duration::ZERO)
        .map_err(|error| Error::from(error.problem).hint(error.hint))
}
