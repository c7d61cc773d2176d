//! Reads the limit on the size of a run's history from an environment variable. Campaign workers
//! inherit the variable, so they use the same limit.

use zabsim_simulator::spec::limits::{HISTORY_LIMIT_VARIABLE, set_history_limit_mib};
use zabsim_types::{Error, error};

/// Applies the limit if the variable is set. Fails unless its value is a positive number of MiB.
pub(super) fn set_from_environment() -> Result<(), Error> {
    let Some(value) = std::env::var_os(HISTORY_LIMIT_VARIABLE) else {
        return Ok(());
    };
    let mib = value.to_str().and_then(|text| text.parse().ok());
    let mib = mib.ok_or_else(|| {
        error!("invalid {HISTORY_LIMIT_VARIABLE}: {value:?}")
            .hint("use a positive number of MiB, such as 4096")
    })?;
    set_history_limit_mib(mib);
    Ok(())
}
