//! **Integrity**: a server delivers only transactions that a leader broadcast and that it knows to
//! be committed, and delivers each once.
//!
//! *Delivered* means applied to the tree as committed. Replaying a server's own log is not
//! delivery.
//!
//! Source: ZAB, DSN'11 §III, "Integrity"; ZooKeeper TLA+ specification, `Integrity`.

use super::CheckId::Integrity as ID;
use super::check_log::{CheckLog, ZabFacts};
use super::observed_ensemble::ObservedEnsemble;
use zab::Zxid;
use zabsim_types::{ServerId, diagnosis};

pub(super) const NAME: &str = "integrity";
pub(super) const ABOUT: &str =
    "every delivered transaction was broadcast by a leader, is committed, and is delivered once.";

/// Checks the delivery of `zxid` to a tree that was at `before`.
pub(super) fn on_delivered(
    ensemble: &ObservedEnsemble,
    check_log: &mut CheckLog,
    server: ServerId,
    before: Zxid,
    zxid: Zxid,
) {
    let broadcast = ensemble
        .transactions
        .get(zxid)
        .is_some_and(|known_txn| known_txn.proposer.is_some());
    check_log.require(ID, broadcast && zxid > before, || {
        if broadcast {
            diagnosis!(
                DeliveredTwice,
                "{server} delivers {zxid} although its tree is already \
                 at {before}; each transaction is delivered once"
            )
            .about(server)
            .about_zxids([zxid, before])
        } else {
            diagnosis!(
                DeliveredWithoutBroadcast,
                "{server} delivers {zxid}, which no leader ever broadcast"
            )
            .about(server)
            .about_zxids([zxid])
        }
    });
}

/// Reports that `server` delivered `zxid`, which is beyond its commit point.
pub(super) fn on_uncommitted(
    ensemble: &ObservedEnsemble,
    check_log: &mut CheckLog,
    server: ServerId,
    zxid: Zxid,
) {
    check_log.violate(ID, || {
        diagnosis!(
            DeliveredBeforeCommit,
            "{server} delivers {zxid} as committed, but its commit point is {}",
            ensemble.server(server).committed
        )
        .about(server)
        .about_zxids([zxid, ensemble.server(server).committed])
    });
}
