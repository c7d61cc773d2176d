//! **Global primary order**: transactions of an earlier epoch are delivered before those of a later
//! one.
//!
//! Before a server delivers from a new epoch, it must have delivered every transaction of earlier
//! epochs that any server delivers.
//!
//! Source: ZAB, DSN'11 §III, "Global primary order"; ZooKeeper TLA+ specification,
//! `GlobalPrimaryOrder`.

use super::CheckId::GlobalPrimaryOrder as ID;
use super::check_log::{CheckLog, ZabFacts};
use super::observed_ensemble::{ObservedEnsemble, follows};
use zab::Zxid;
use zabsim_types::{ServerId, diagnosis};

pub(super) const NAME: &str = "global-primary-order";
pub(super) const ABOUT: &str =
    "an epoch's transactions are delivered after those of all earlier epochs.";

/// Checks the delivery of `zxid` to a tree that was at `before`.
pub(super) fn on_delivered(
    ensemble: &ObservedEnsemble,
    check_log: &mut CheckLog,
    server: ServerId,
    before: Zxid,
    zxid: Zxid,
) {
    let ordered = match before.epoch().cmp(&zxid.epoch()) {
        std::cmp::Ordering::Equal => true,
        std::cmp::Ordering::Greater => false,
        std::cmp::Ordering::Less => {
            let index = ensemble
                .transactions
                .get(zxid)
                .and_then(|known_txn| known_txn.commit_index());
            index.is_none_or(|index| follows(ensemble.transactions.committed_before(index), before))
        }
    };
    check_log.require(ID, ordered, || {
        diagnosis!(
            DeliveredBeforeEarlierEpoch,
            "{server} delivers {zxid} after {before}, but all transactions from before epoch {} \
             must be delivered first",
            zxid.epoch()
        )
        .about(server)
        .about_zxids([zxid, before])
    });
}
