//! The released `during` methods, which set a part of the context for the runs that a closure
//! starts on its thread. Each released function that starts a run passes [`context`] to the engine.

use crate::debugger::Debugger;
use crate::environment::starting_tree::StartingTree;
use crate::run::context::RunContext;
use crate::simulator::Checkpoints;
use crate::spec::limits::{Capture, Captured};
use std::cell::RefCell;
use std::thread::LocalKey;

thread_local! {
    static CAPTURE: RefCell<Option<(Capture, Captured)>> = const { RefCell::new(None) };
    static CHECKPOINTS: RefCell<Option<Checkpoints>> = const { RefCell::new(None) };
    static DEBUGGER: RefCell<Option<Debugger>> = const { RefCell::new(None) };
    static STARTING_TREE: RefCell<Option<StartingTree>> = const { RefCell::new(None) };
}

/// Returns the context for a run that this thread is starting.
pub fn context() -> RunContext {
    RunContext {
        start_images: None,
        accepted: Vec::new(),
        secrets: None,
        machine_problem: None,
        capture: CAPTURE
            .with_borrow(|set| set.as_ref().map(|it| it.0.clone()))
            .unwrap_or_default(),
        debugger: DEBUGGER.take(),
        starting_tree: starting_tree(),
        checkpoints: CHECKPOINTS.with_borrow(Clone::clone),
    }
}

/// Returns the tree of the enclosing [`StartingTree::during`], if there is one.
pub(super) fn starting_tree() -> Option<StartingTree> {
    STARTING_TREE.with_borrow(Clone::clone)
}

/// Passes the data that a run captured to the enclosing [`Capture::during`], if there is one.
pub fn deliver(captured: Captured) {
    CAPTURE.with_borrow_mut(|set| {
        if let Some((_, result)) = set {
            *result = captured;
        }
    });
}

/// Calls `run` while `slot` holds `value`. Restores the slot afterward, even if `run` panics.
fn scoped<V, T>(
    slot: &'static LocalKey<RefCell<Option<V>>>,
    value: V,
    run: impl FnOnce() -> T,
) -> T {
    struct Restore<V: 'static>(&'static LocalKey<RefCell<Option<V>>>, Option<V>);
    impl<V> Drop for Restore<V> {
        fn drop(&mut self) {
            self.0.set(self.1.take());
        }
    }
    let _restore = Restore(slot, slot.replace(Some(value)));
    run()
}

impl Capture {
    /// Calls `run`, and applies these bounds to the run that it starts on this thread.
    pub fn during<T>(self, run: impl FnOnce() -> T) -> (T, Captured) {
        scoped(&CAPTURE, (self, Captured::default()), || {
            (run(), CAPTURE.take().unwrap_or_default().1)
        })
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
        scoped(&DEBUGGER, self, run)
    }
}

impl StartingTree {
    /// Calls `run`. Every simulation that the closure starts on this thread starts from this tree,
    /// and must use built-in servers.
    pub fn during<T>(&self, run: impl FnOnce() -> T) -> T {
        scoped(&STARTING_TREE, self.clone(), run)
    }
}
