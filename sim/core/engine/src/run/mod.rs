//! Runs a plan from start to verdict. A run has these phases:
//!
//! 1. In the safety phase, the workload runs under faults.
//! 2. The *heal* ends all faults.
//! 3. In the liveness phase, a leader must be established and every connected client must finish or
//!    get its next response, within 60 ticks plus the longest election backoff. Unusually
//!    long timeouts extend that deadline.
//! 4. The servers converge, and the end-of-run checks execute.
//!
//! A run that gets stuck reports what each process is waiting for.
//!
//! Each run has its own OS thread. The madsim async runtime seeds the `HashMap` keys only once per
//! thread, so a reused thread would keep the keys of an earlier run.

pub mod catalog;
mod custom_schemes;
mod execute;
pub mod extension;
mod final_checks;
pub mod history_checks;
mod lost_ensembles;
mod options;
mod outcome;
pub mod overlaps;
mod phases;
mod redaction;
mod report;
mod watchdog;

pub use execute::assert_clients_for;
pub use execute::{run, simulate};
#[cfg(test)]
pub(crate) use options::executor;
pub use options::{RunOptions, Runtime};
pub use outcome::{NOT_EXERCISED, RunOutcome, Trace};
pub use phases::finish;
pub use watchdog::Watchdog;
