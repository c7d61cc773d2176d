//! **Committed durability**: every committed transaction is always durable on a quorum of voters.
//!
//! Logs have no gaps (history consistency), so it suffices to check the last committed transaction.
//! The check runs at every commit and whenever a disk loses data. Data that a fault destroyed still
//! counts as durable until its server is resynchronized, because the protocol is not responsible
//! for that loss.
//!
//! The quorum is that of the configuration in force at the transaction. A reconfiguration must be
//! durable on quorums of both the old and the new configuration.
//!
//! Source: ZAB, DSN'11 §IV-A (quorum intersection); Shraer et al., ATC'12 §3; ZooKeeper TLA+
//! specification, `CommittedLogDurability`; ZOOKEEPER-3911, 4643, 2325.

use super::CheckId::CommittedDurability as ID;
use super::check_log::{CheckLog, ZabFacts};
use super::observed_ensemble::{JointQuorum, ObservedEnsemble, Server};
use zab::Zxid;
use zabsim_types::cause::Diagnosis;
use zabsim_types::{ServerId, diagnosis};

pub(super) const NAME: &str = "committed-durability";
pub(super) const ABOUT: &str = "every committed transaction is durable on a quorum.";

/// Runs the check after `leader` extended the committed sequence.
#[inline]
pub(super) fn on_commit(ensemble: &ObservedEnsemble, check_log: &mut CheckLog, leader: ServerId) {
    check_quorum(ensemble, check_log, |found| {
        found
            .map_message(|text| format!("{text}; {leader} has committed it"))
            .about(leader)
    });
}

/// Runs the check after the disk of `server` lost or replaced data.
pub(super) fn on_loss(ensemble: &ObservedEnsemble, check_log: &mut CheckLog, server: ServerId) {
    check_quorum(ensemble, check_log, |found| {
        let tail = ensemble.server(server).disk.history.durable_tail();
        found
            .about(server)
            .lacking(server, tail, ensemble.transactions.last_committed())
            .map_message(|text| {
                format!("{text}; {server}'s disk has lost it or an earlier transaction")
            })
    });
}

/// Checks that the last committed transaction is durable on a quorum. `add_trigger` adds the event
/// that prompted the check to the violation.
#[inline]
fn check_quorum(
    ensemble: &ObservedEnsemble,
    check_log: &mut CheckLog,
    add_trigger: impl Fn(Diagnosis) -> Diagnosis,
) {
    let last = ensemble.transactions.last_committed();
    if last == Zxid::ZERO {
        return; // nothing is committed yet
    }
    let hash = ensemble
        .transactions
        .get(last)
        .map(|known_txn| known_txn.hash);
    let holds_last_commit =
        |s: &Server| hash.is_some_and(|hash| ensemble.holds_durably(s, last, hash));
    check_log.require(
        ID,
        ensemble.is_quorum_for(last, JointQuorum::ReconfigOnly, holds_last_commit),
        || {
            add_trigger(
                diagnosis!(
                    NotDurableOnQuorum,
                    "{last} is committed but durable only on {}, which is not a quorum",
                    ensemble.format_servers(holds_last_commit)
                )
                .about(ensemble.server_ids(holds_last_commit))
                .about_zxids([last]),
            )
            .with(
                "holders",
                if ensemble.servers().any(holds_last_commit) {
                    "some"
                } else {
                    "none"
                },
            )
        },
    );
}
