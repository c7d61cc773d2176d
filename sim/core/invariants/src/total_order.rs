//! **Total order**: no two servers deliver a pair of transactions in opposite orders, and no server
//! skips a transaction.
//!
//! Every transaction names its predecessor, so it suffices to check that each is delivered directly
//! after that predecessor.
//!
//! Source: ZAB, DSN'11 §III, "Total order"; ZooKeeper TLA+ specification, `TotalOrder`;
//! ZOOKEEPER-962, 4925.

use super::CheckId::TotalOrder as ID;
use super::check_log::{CheckLog, ZabFacts};
use super::observed_ensemble::{ObservedEnsemble, follows};
use zab::Zxid;
use zabsim_types::{ServerId, diagnosis};

pub(super) const NAME: &str = "total-order";
pub(super) const ABOUT: &str =
    "every server delivers each transaction directly after its predecessor.";

/// Checks the delivery of `zxid` to a tree that was at `before`.
pub(super) fn on_delivered(
    ensemble: &ObservedEnsemble,
    check_log: &mut CheckLog,
    server: ServerId,
    before: Zxid,
    zxid: Zxid,
) {
    let Some(known_txn) = ensemble.transactions.get(zxid) else {
        return; // the integrity check reports unknown transactions
    };
    check_log.require(ID, follows(known_txn.prev, before), || {
        diagnosis!(
            WrongPredecessor,
            "{server} delivers {zxid} after {before}, but its predecessor is {}",
            known_txn.prev
        )
        .about(server)
        .about_zxids([zxid, before, known_txn.prev])
        .lacking(server, before, known_txn.prev)
    });
}
