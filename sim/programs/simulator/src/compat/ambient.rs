//! The released `during` methods, which set a part of the context for the runs that a closure
//! starts on its thread. Each released function that starts a run passes [`context`] to the engine.

use crate::checkpoints::Checkpoints;
use crate::debugger::{Debugger, HostVariable};
use crate::run::context::RunContext;
use crate::run::extra_runs::ExtraRuns;
use std::cell::RefCell;
use std::sync::LazyLock;
use zabsim_engine::internal::compat::ambient::{options, scoped, with_stops};

pub use zabsim_engine::internal::compat::ambient::deliver;

/// The released functions have no parameter for this cache.
static EXTRA_RUNS: LazyLock<ExtraRuns> = LazyLock::new(ExtraRuns::default);

thread_local! {
    static CHECKPOINTS: RefCell<Option<Checkpoints>> = const { RefCell::new(None) };
    static VARIABLE: RefCell<Option<Option<HostVariable>>> = const { RefCell::new(None) };
}

/// Returns the context for a run that this thread is starting.
pub fn context() -> RunContext {
    let options = options();
    RunContext {
        start_images: None,
        confirmed_bugs: Default::default(),
        claims: Vec::new(),
        accepted: Vec::new(),
        secrets: None,
        machine_problem: None,
        extra_runs: EXTRA_RUNS.clone(),
        capture: options.capture,
        debugger: options.stops.map(|stops| Debugger {
            hold: None,
            stops,
            variable: VARIABLE.take().flatten(),
        }),
        starting_tree: options.starting_tree,
        checkpoints: CHECKPOINTS.with_borrow(Clone::clone),
    }
}

impl Checkpoints {
    /// Calls `run` with this cache enabled. `run` must execute one simulation, and is called again
    /// if the simulation turns out not to match the checkpoint that it tried.
    pub fn during<T>(&self, run: impl FnMut() -> T) -> T {
        scoped(&CHECKPOINTS, self.clone(), || self.until_matched(run))
    }
}

impl Debugger {
    /// Calls `run`, and attaches this debugger to the first run that it starts on this thread.
    pub fn during<T>(self, run: impl FnOnce() -> T) -> T {
        scoped(&VARIABLE, self.variable, || with_stops(self.stops, run))
    }
}
