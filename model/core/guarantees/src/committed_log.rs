//! The committed log of a run, which is the *witness* of the order of its updates.
//!
//! A client history shows neither the transactions that servers generate, such as session expiries,
//! nor whether a request without a reply executed. The log shows both. The checks do not trust the
//! log: they replay it through the [`Model`](crate::Model) and compare every response. An accepted
//! log is a legal sequential order of all updates, and so proves linearizability (Herlihy and Wing,
//! TOPLAS 1990).

use zabsim_types::Zxid;
pub use zabsim_types::committed_log::{CommittedLog, CommittedTxn, TxnKind, life_of, sequence_of};

/// Like [`CommittedLog::position`], but faster if the result is at or just after `hint`.
pub(crate) fn position_near(log: &CommittedLog, hint: usize, zxid: Zxid) -> Option<usize> {
    let at = partition_near(&log.txns, hint, |txn| txn.zxid < zxid);
    (log.txns.get(at)?.zxid == zxid).then_some(at)
}

/// Like [`slice::partition_point`], but faster if the result is at or just after `hint`.
/// Consecutive responses usually carry nearby zxids.
pub(crate) fn partition_near<T>(all: &[T], hint: usize, is_before: impl Fn(&T) -> bool) -> usize {
    // Search a few elements from `hint` first, and the whole slice only if the result is elsewhere.
    let window = &all[hint..all.len().min(hint + 8)];
    let offset = window.partition_point(&is_before);
    let is_at_or_after_hint = hint == 0 || is_before(&all[hint - 1]);
    if is_at_or_after_hint && (offset < window.len() || hint + offset == all.len()) {
        return hint + offset;
    }
    all.partition_point(is_before)
}
