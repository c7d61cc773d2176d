//! Checks that the machine's resource limits allow the shim to start.

use crate::error::Error;
use rustix::process::{Resource, getrlimit};
use zabsim_shim::protocol::{DESCRIPTORS, HEAP_BYTES};

/// Fails with [`Error::Unfit`] if a hard resource limit is too low to start any program.
pub fn check_limits() -> Result<(), Error> {
    for (resource, flag, needed, unit) in [
        (Resource::Nofile, 'n', DESCRIPTORS, "open files"),
        (Resource::Fsize, 'f', HEAP_BYTES as u64, "bytes per file"),
    ] {
        if let Some(limit) = getrlimit(resource).maximum.filter(|limit| *limit < needed) {
            return Err(Error::Unfit(format!(
                "`ulimit -H{flag}` allows {limit} {unit}, but zabsim needs {needed}"
            )));
        }
    }
    Ok(())
}
