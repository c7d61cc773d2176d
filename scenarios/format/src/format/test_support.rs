//! Records the keys that the parser requests, so that a test can check that each one is documented.

use std::cell::RefCell;
use std::collections::BTreeSet;

/// A table's name for messages, and one of its keys.
type TableKey = (&'static str, &'static str);

thread_local! {
    /// Every table and key that was requested on this thread.
    static REQUESTED: RefCell<BTreeSet<TableKey>> = const { RefCell::new(BTreeSet::new()) };
}

/// Records that `key` was requested from the table named `what`.
pub(super) fn record_key(what: &'static str, key: &'static str) {
    REQUESTED.with_borrow_mut(|requested| requested.insert((what, key)));
}

/// Returns every table and key requested on this thread so far.
pub(crate) fn requested_keys() -> BTreeSet<TableKey> {
    REQUESTED.with_borrow(BTreeSet::clone)
}
