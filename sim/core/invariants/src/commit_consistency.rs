//! **Commit consistency**: a learner's commit point is never ahead of the committed sequence.
//!
//! A learner that acknowledges NEWLEADER has applied everything that it was synchronized with. When
//! it starts serving, it has applied all commits announced before UPTODATE and nothing uncommitted.
//!
//! Source: ZooKeeper TLA+ specification, `ProcessConsistency` (the part on `lastCommitted`); Remix
//! (EuroSys'25) I-11; ZOOKEEPER-3023 (DIFF applied asynchronously), 2807.

use super::CheckId::CommitConsistency as ID;
use super::check_log::{CheckLog, ZabFacts};
use super::observed_ensemble::ObservedEnsemble;
use zab::Zxid;
use zabsim_types::{ServerId, diagnosis};

pub(super) const NAME: &str = "commit-consistency";
pub(super) const ABOUT: &str = "a server commits only what a leader has committed, and a \
     synchronized server has applied its leader's history.";

/// Checks that a leader has committed a learner's new commit point, `zxid`.
#[inline]
pub(super) fn on_learned(
    ensemble: &ObservedEnsemble,
    check_log: &mut CheckLog,
    server: ServerId,
    zxid: Zxid,
) {
    let known = zxid == Zxid::ZERO
        || ensemble
            .transactions
            .get(zxid)
            .is_some_and(|known_txn| known_txn.commit_index().is_some());
    check_log.require(ID, known, || {
        diagnosis!(
            UnknownCommit,
            "{server} treats {zxid} as committed, but no leader has committed it; the last commit \
             is {}",
            ensemble.transactions.last_committed()
        )
        .about(server)
        .about_zxids([zxid, ensemble.transactions.last_committed()])
    });
}

/// Checks that `learner` has applied the synchronized transactions when it acknowledges NEWLEADER.
pub(super) fn on_synchronized(
    ensemble: &ObservedEnsemble,
    check_log: &mut CheckLog,
    learner: ServerId,
    leader: ServerId,
) {
    let applied = ensemble.server(learner).applied;
    let sync_point = ensemble.server(leader).learner_progress(learner).sync_point;
    check_log.require(ID, applied >= sync_point, || {
        diagnosis!(
            NewleaderAckedBeforeApply,
            "{learner} acknowledges NEWLEADER while its \
             tree is at {applied}; {leader} synchronized it up to {sync_point}"
        )
        .about((learner, leader))
        .about_zxids([applied, sync_point])
        .lacking(learner, applied, sync_point)
    });
}

/// Checks the tree of a server that starts serving. Its commit point must already include the
/// synchronized transactions.
pub(super) fn on_serving(ensemble: &ObservedEnsemble, check_log: &mut CheckLog, server: ServerId) {
    let s = ensemble.server(server);
    check_log.require(ID, s.applied <= s.committed, || {
        diagnosis!(
            ServesUncommitted,
            "{server} begins to serve with a tree at {}, but its commit point is {}",
            s.applied,
            s.committed
        )
        .about(server)
        .about_zxids([s.applied, s.committed])
    });
    let leader = s.role.filter(|_| !s.leads()).and_then(|role| role.leader);
    let Some(leader) = leader.map(|leader| ServerId(leader.0)) else {
        return;
    };
    let Some(announced) = ensemble.server(leader).learner_progress(server).up_to_date else {
        return;
    };
    check_log.require(ID, s.applied >= announced, || {
        diagnosis!(
            ServesStaleTree,
            "{server} begins to serve with a tree at {}; {leader} had announced commits up to \
             {announced} before UPTODATE",
            s.applied
        )
        .about((server, leader))
        .about_zxids([s.applied, announced])
        .lacking(server, s.applied, announced)
    });
}
