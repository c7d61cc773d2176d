//! **Agreement**: if server A has delivered a transaction that server B has not, that transaction
//! comes after all of B's deliveries.
//!
//! The ensemble has one committed sequence, to which only a leader appends. Servers that deliver
//! prefixes of it agree with each other, so each delivery is compared only with that sequence.
//!
//! Source: ZAB, DSN'11 §III, "Agreement"; ZooKeeper TLA+ specification, `Agreement`;
//! ZOOKEEPER-1154.

use super::CheckId::Agreement as ID;
use super::check_log::{CheckLog, ZabFacts};
use super::observed_ensemble::ObservedEnsemble;
use zab::Zxid;
use zabsim_types::{ServerId, diagnosis};

pub(super) const NAME: &str = "agreement";
pub(super) const ABOUT: &str =
    "a transaction that one server delivers is in the sequence that all servers deliver.";

/// Checks that a delivered transaction is in the committed sequence.
pub(super) fn on_delivered(
    ensemble: &ObservedEnsemble,
    check_log: &mut CheckLog,
    server: ServerId,
    zxid: Zxid,
) {
    let committed = ensemble
        .transactions
        .get(zxid)
        .and_then(|known_txn| known_txn.commit_index())
        .is_some();
    check_log.require(ID, committed, || {
        diagnosis!(
            DeliveredUncommitted,
            "{server} delivers {zxid}, which is not in the committed sequence (last zxid {})",
            ensemble.transactions.last_committed()
        )
        .about(server)
        .about_zxids([zxid, ensemble.transactions.last_committed()])
    });
}
