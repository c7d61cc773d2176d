//! Captures the bytes that traces hash, so that a test can search them.

use std::cell::RefCell;

thread_local! {
    /// The bytes hashed on this thread, or `None` outside [`hashed_during`].
    static HASHED: RefCell<Option<Vec<u8>>> = const { RefCell::new(None) };
}

/// Records `bytes` if a test is capturing them.
pub(super) fn record_hashed(bytes: &[u8]) {
    HASHED.with_borrow_mut(|hashed| {
        if let Some(hashed) = hashed {
            hashed.extend_from_slice(bytes);
        }
    });
}

/// Calls `run`, and returns the bytes that traces hashed on this thread in the meantime.
pub(crate) fn hashed_during(run: impl FnOnce()) -> Vec<u8> {
    HASHED.set(Some(Vec::new()));
    run();
    HASHED.take().unwrap_or_default()
}
