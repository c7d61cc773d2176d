//! Tests of the `zabsim` command. Only this package's tests can start the binary.

mod bugs;
mod campaign;
mod datadirs;
mod limits;
mod reports;
mod rewording;
#[cfg(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu"))]
mod travel;
#[cfg(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu"))]
mod untrusted_runs;
