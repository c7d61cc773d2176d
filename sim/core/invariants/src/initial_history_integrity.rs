//! **Initial history integrity** (leader log completeness): an established leader's history
//! contains everything committed in earlier epochs. A transaction of an earlier epoch that is not
//! in this history is never committed.
//!
//! Source: ZAB, DSN'11 §IV; ZooKeeper TLA+ specification, `LeaderLogCompleteness`; Remix
//! (EuroSys'25) I-8; ZOOKEEPER-3911, 4643, 4646, 1282, 2325.

use super::CheckId::InitialHistoryIntegrity as ID;
use super::check_log::{CheckLog, ZabFacts};
use super::observed_ensemble::ObservedEnsemble;
use zab::{Epoch, Zxid};
use zabsim_types::{ServerId, diagnosis};

pub(super) const NAME: &str = "initial-history-integrity";
pub(super) const ABOUT: &str =
    "an established leader's history contains every transaction committed in earlier epochs.";

/// The state needed to check later commits against the newest leader's initial history.
#[derive(Clone, Default, Hash)]
pub(super) struct InitialHistoryIntegrity {
    /// The newest epoch established, its leader and the end of its initial history.
    newest: Option<(Epoch, ServerId, Zxid)>,
}

impl InitialHistoryIntegrity {
    /// Checks the initial history, ending at `end`, of a newly established leader. Call this before
    /// committing that history.
    pub(super) fn on_established(
        &mut self,
        ensemble: &ObservedEnsemble,
        check_log: &mut CheckLog,
        leader: ServerId,
        epoch: Epoch,
        end: Zxid,
    ) {
        // If this leader's acknowledgments were delayed, a later epoch may already have commits.
        // This leader needs only the commits of earlier epochs.
        let log = ensemble.transactions.committed();
        let earlier = log.partition_point(|zxid| zxid.epoch() < epoch);
        let committed = match earlier {
            0 => Zxid::ZERO,
            count => log[count - 1],
        };
        let history = &ensemble.server(leader).disk.history;
        let complete = (ensemble.transactions.get(committed)).is_none_or(|known_txn| {
            committed <= end && ensemble.holds(history, committed, known_txn.hash)
        });
        check_log.require(ID, complete, || {
            diagnosis!(
                EstablishedWithoutCommitted,
                "{leader} has established epoch {epoch} on a history that ends with {end} and \
                 lacks {committed}, which is committed"
            )
            .about(leader)
            .about_zxids([end, committed])
            .lacking(leader, end, committed)
        });
        if self.newest.is_none_or(|(newest, ..)| newest < epoch) {
            self.newest = Some((epoch, leader, end));
        }
    }

    /// Checks a new commit by server `by`. Only the newest leader may commit a transaction of an
    /// earlier epoch, and only from its initial history.
    #[inline]
    pub(super) fn on_commit(&self, check_log: &mut CheckLog, by: ServerId, zxid: Zxid) {
        if let Some((epoch, leader, end)) = self.newest
            && zxid.epoch() < epoch
            && (zxid > end || by != leader)
        {
            check_log.violate(ID, || {
                diagnosis!(
                    CommittedBeyondEstablished,
                    "{by} commits {zxid} though {leader} has established epoch {epoch} on a \
                     history that ends with {end}"
                )
                .about((by, leader))
                .about_zxids([zxid, end])
                .lacking(leader, end, zxid)
            });
        }
    }
}
