//! The operations on a [`Model`] that only a backtracking search for a log needs.

use super::model::{Mark, Model};
use zabsim_types::Zxid;

/// Starts journaling, so that transactions can be rolled back.
pub fn keep_journal(model: &mut Model) {
    model.keep_journal();
}

/// Stops journaling.
pub fn stop_journal(model: &mut Model) {
    model.stop_journal();
}

/// The current journal position, for [`roll_back_to`].
#[inline]
pub fn mark(model: &Model) -> Mark {
    model.mark()
}

/// Rolls back all transactions after `mark`. Panics unless [`keep_journal`] was called.
pub fn roll_back_to(model: &mut Model, mark: Mark) {
    model.roll_back_to(mark);
}

/// An order-independent hash of the nodes and sessions. It excludes the last zxid.
pub fn state_digest(model: &Model) -> u64 {
    model.digest()
}

/// Whether a future sweep could remove a node if the tree does not change.
pub fn has_sweepable(model: &Model) -> bool {
    model.has_sweepable()
}

/// The node's creation zxid and number of children ever created, or `None` if it does not exist.
pub fn creates(model: &Model, path: &str) -> Option<(Zxid, i32)> {
    model.creates(path)
}

/// The node's creation zxid and data version, or `None` if it does not exist.
pub fn version(model: &Model, path: &str) -> Option<(Zxid, i32)> {
    model.version(path)
}
