//! The released `during` methods, which set options for the runs that a closure starts on its
//! thread. Each released function that starts a run begins with [`options`].

use crate::environment::starting_tree::StartingTree;
use crate::run::RunOptions;
use crate::simulator::Stops;
use crate::spec::limits::{Capture, Captured};
use std::cell::RefCell;
use std::thread::LocalKey;

thread_local! {
    static CAPTURE: RefCell<Option<(Capture, Captured)>> = const { RefCell::new(None) };
    static STARTING_TREE: RefCell<Option<StartingTree>> = const { RefCell::new(None) };
    static STOPS: RefCell<Option<Stops>> = const { RefCell::new(None) };
}

/// Returns the options for a run that this thread is starting.
pub fn options() -> RunOptions {
    let capture = CAPTURE.with_borrow(|set| set.as_ref().map(|(capture, _)| capture.clone()));
    RunOptions {
        capture: capture.unwrap_or_default(),
        starting_tree: starting_tree(),
        stops: STOPS.take(),
        ..RunOptions::default()
    }
}

/// Calls `run`, and applies `stops` to the first run that it starts on this thread.
pub fn with_stops<T>(stops: Stops, run: impl FnOnce() -> T) -> T {
    scoped(&STOPS, stops, run)
}

/// Returns the tree of the enclosing [`StartingTree::during`], if there is one.
pub fn starting_tree() -> Option<StartingTree> {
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
pub fn scoped<V, T>(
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

impl StartingTree {
    /// Calls `run`. Every simulation that the closure starts on this thread starts from this tree,
    /// and must use built-in servers.
    pub fn during<T>(&self, run: impl FnOnce() -> T) -> T {
        scoped(&STARTING_TREE, self.clone(), run)
    }
}
