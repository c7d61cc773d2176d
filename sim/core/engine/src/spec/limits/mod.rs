//! Limits on the time and memory that a run, or its recording and trace, can take.
//!
//! Input that exceeds a limit is rejected before the run starts. If a limit is reached only during
//! the run, the run ends early and its verdict names the limit.

mod activity;
mod capture;
pub mod host_directories;
mod landmarks;
pub mod listener;
pub mod opportunity;

pub use activity::{HOST_ACTIONS_MAX, HostAction, HostActivity};
pub use capture::{Capture, Captured, StepWindow, TRACE_CHECKPOINT_EVENTS};
pub use host_directories::{CHANGES_SUFFIX, HostDirectories};
pub use landmarks::{LANDMARKS_MAX, Landmark, LandmarkEvent, Process};

use std::num::NonZeroU32;
use std::sync::atomic::{AtomicU32, Ordering};

/// Maximum number of processes in a run, counting every copy of every program.
pub const PROCESSES_MAX: usize = 1_000;

/// The minimum restart delay of a program in a scenario file, in microseconds. Without it, a
/// program that fails immediately would be restarted thousands of times.
pub const RESTART_US_MIN: u64 = 100_000;

/// Maximum duration, in ticks, of a run with random faults. All faults are generated before the
/// run, so their memory grows with its duration.
pub const RANDOM_FAULT_TICKS_MAX: u64 = 500_000;

/// Maximum total number of down-and-up cycles of the `flap` faults in one plan.
pub const FLAP_CYCLES_MAX: u64 = 100_000_000;

/// The check name in the violation of a run that reached the [history limit](history_limit_mib).
pub const HISTORY_LIMIT_CHECK: &str = "history-limit";

/// The environment variable from which the `zabsim` command sets the history limit.
pub const HISTORY_LIMIT_VARIABLE: &str = "ZABSIM_HISTORY_LIMIT_MIB";

static HISTORY_LIMIT_MIB: AtomicU32 = AtomicU32::new(1_024);

/// Returns the maximum size of a run's history and timeline in MiB, as estimated for the saved
/// files.
///
/// A run that reaches this limit stops injecting faults, finishes, and is checked as usual. If no
/// check fails, its verdict is undecided. A run needs up to twice this amount of memory.
pub fn history_limit_mib() -> u32 {
    HISTORY_LIMIT_MIB.load(Ordering::Relaxed)
}

/// Sets the [history limit](history_limit_mib) for all later runs in this process.
pub fn set_history_limit_mib(mib: NonZeroU32) {
    HISTORY_LIMIT_MIB.store(mib.get(), Ordering::Relaxed);
}

/// A run ends early when its programs' saved traffic and output reach this size, in MiB.
pub const RECORD_MIB_MAX: u64 = 1_024;

/// Returns the address space in which a process can execute any run within the other limits, in
/// MiB. With less, a run could exhaust the memory before it reaches a limit that explains why.
pub fn address_space_mib() -> u64 {
    /// The measured peak of a run at the limit of its record is 2.4 times that limit.
    const RECORD_FACTOR: u64 = 3;
    /// The most that checkpoints may use (`checkpoint/budget.rs` in `zabsim-programs`).
    const CHECKPOINTS_MIB: u64 = 2_048;
    /// The executable, the threads' stacks and the state of the simulation.
    const REST_MIB: u64 = 1_024;
    2 * u64::from(history_limit_mib()) + RECORD_FACTOR * RECORD_MIB_MAX + CHECKPOINTS_MIB + REST_MIB
}

/// The maximum total duration of a host's random preemptions in one second, in microseconds.
pub(crate) const PREEMPTION_BUDGET_US_MAX: u64 = 100_000;
