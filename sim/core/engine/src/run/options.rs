//! The options of one execution of a run, which are not part of its plan.

use super::extension::Extension;
use super::watchdog::Watchdog;
#[cfg(feature = "madsim")]
use crate::environment::executor::Madsim;
use crate::environment::executor::{Bare, Executor};
use crate::environment::starting_tree::StartingTree;
use crate::simulator::Stops;
use crate::spec::limits::Capture;

/// The async runtime for client programs. The trace is the same on each.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Runtime {
    /// madsim, with one node per client. It also simulates `Instant`, randomness and hash keys. It
    /// is the default with the `madsim` feature, which `zabsim` enables under `--cfg madsim`.
    #[cfg(feature = "madsim")]
    #[default]
    Madsim,
    /// zabsim's minimal built-in executor.
    #[cfg_attr(not(feature = "madsim"), default)]
    Bare,
}

/// Options that control how a plan runs and what is kept.
#[derive(Default)]
pub struct RunOptions {
    /// The async runtime for client programs.
    pub runtime: Runtime,
    /// Whether to keep the readable trace. The trace hash is always computed.
    pub keep_trace: bool,
    /// Whether to record the run's diagram.
    pub record: bool,
    /// The bounds on the recording and the trace, and the other data to collect.
    pub capture: Capture,
    /// The tree that the built-in servers start with. `None` means an empty tree.
    pub starting_tree: Option<StartingTree>,
    /// The times at which a debugger stops the run, or `None` without a debugger.
    pub stops: Option<Stops>,
    /// Ends a test in which a poll never returns, or `None` to wait forever.
    pub watchdog: Option<Watchdog>,
    /// The support for programs, real servers and the wire codec. A plan with any of them needs it.
    pub extension: Option<Box<dyn Extension>>,
}

/// Creates the executor for a runtime.
pub(crate) fn executor(runtime: Runtime) -> Box<dyn Executor> {
    match runtime {
        #[cfg(feature = "madsim")]
        Runtime::Madsim => Box::new(Madsim::new()),
        Runtime::Bare => Box::new(Bare::default()),
    }
}
