//! `zabsim worker`: an internal command that executes runs for a parent `zabsim` process.

use super::Output;
use std::io::BufReader;
use std::path::PathBuf;
use zabsim_campaign::{TestFailure, serve_sharing};
use zabsim_types::{Error, error};

#[derive(clap::Args)]
pub(super) struct Arguments {
    /// Limit the address space to this number of MiB
    #[arg(long)]
    memory_mib: Option<u64>,
    /// Share the results of fault-free runs with other workers through this file
    #[arg(long)]
    controls: Option<PathBuf>,
    /// Inject a worker failure (for zabsim's own tests)
    #[arg(long)]
    plant: Vec<TestFailure>,
}

pub(super) fn worker(arguments: &Arguments, output: &mut Output<'_>) -> Result<u8, Error> {
    if let Some(mib) = arguments.memory_mib {
        limit_memory(mib)?;
    }
    let requests = BufReader::new(std::io::stdin());
    let controls = arguments.controls.clone();
    serve_sharing(requests, output.out, &arguments.plant, controls)?;
    Ok(0)
}

/// Limits the worker's address space, so that a runaway run crashes only its own process.
#[cfg(target_os = "linux")]
fn limit_memory(mib: u64) -> Result<(), Error> {
    use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
    let hard_limit = getrlimit(Resource::As).maximum;
    let wanted = mib.saturating_mul(1 << 20);
    let limit = Rlimit {
        current: Some(hard_limit.map_or(wanted, |hard_limit| hard_limit.min(wanted))),
        maximum: hard_limit,
    };
    setrlimit(Resource::As, limit)
        .map_err(|error| error!("cannot limit the memory to {mib} MiB: {error}"))
}

/// Workers have no memory limit on other systems. macOS rejects an `RLIMIT_AS` below the address
/// space that it has already reserved, which is hundreds of GiB.
#[cfg(not(target_os = "linux"))]
fn limit_memory(_mib: u64) -> Result<(), Error> {
    Ok(())
}
