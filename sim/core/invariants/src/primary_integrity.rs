//! **Primary integrity**: a leader broadcasts only after it has delivered every transaction of
//! earlier epochs that any server ever delivers.
//!
//! A leader delivers its initial history when it is established. At a leader's first broadcast,
//! the check records the zxid that the leader has applied. That zxid must cover every commit of an
//! earlier epoch, including commits that happen later.
//!
//! Source: ZAB, DSN'11 §III, "Primary integrity"; ZooKeeper TLA+ specification, `PrimaryIntegrity`.

use super::CheckId::PrimaryIntegrity as ID;
use super::check_log::{CheckLog, ZabFacts};
use super::observed_ensemble::ObservedEnsemble;
use zab::{Epoch, Zxid};
use zabsim_collections::SortedMap;
use zabsim_types::{ServerId, diagnosis};

pub(super) const NAME: &str = "primary-integrity";
pub(super) const ABOUT: &str =
    "a leader broadcasts only after it has applied every transaction delivered in earlier epochs.";

/// The state needed to check late commits against what each leader had applied when it began to
/// broadcast.
#[derive(Clone, Default, Hash)]
pub(super) struct PrimaryIntegrity {
    /// Each epoch's leader, and its applied zxid at the first broadcast.
    first_broadcasts: SortedMap<Epoch, (ServerId, Zxid)>,
}

impl PrimaryIntegrity {
    /// At an epoch's first broadcast, checks that the leader has applied all earlier commits.
    #[inline]
    pub(super) fn on_proposed(
        &mut self,
        ensemble: &ObservedEnsemble,
        check_log: &mut CheckLog,
        leader: ServerId,
        zxid: Zxid,
    ) {
        if zxid.counter() != 1 {
            return;
        }
        let applied = ensemble.server(leader).applied;
        self.first_broadcasts
            .entry(zxid.epoch())
            .or_insert((leader, applied));
        // A later epoch may already have commits. This leader needs only the commits of earlier
        // epochs.
        let log = ensemble.transactions.committed();
        let earlier = log.partition_point(|committed| committed.epoch() < zxid.epoch());
        let committed = ensemble.transactions.committed_before(earlier);
        check_log.require(ID, applied >= committed, || {
            diagnosis!(
                BroadcastBeforeApply,
                "{leader} broadcasts {zxid} while its tree is at \
                 {applied}, although {committed} is committed"
            )
            .about(leader)
            .about_zxids([zxid, applied, committed])
            .lacking(leader, applied, committed)
        });
    }

    /// Checks that the next epoch's leader had applied `zxid` before it started broadcasting.
    #[inline]
    pub(super) fn on_commit(&self, check_log: &mut CheckLog, zxid: Zxid) {
        let Some((epoch, (leader, applied))) = self
            .first_broadcasts
            .range(Epoch(zxid.epoch().0 + 1)..)
            .next()
        else {
            return;
        };
        check_log.require(ID, zxid <= *applied, || {
            diagnosis!(
                CommitAfterBroadcastBegan,
                "{zxid} is committed after {leader} has begun to broadcast in epoch {epoch} on a \
                 tree that ended with {applied}"
            )
            .about(leader)
            .about_zxids([zxid, *applied])
            .lacking(*leader, *applied, zxid)
        });
    }
}
