//! **History consistency** (process consistency): no log has gaps, and a synchronized follower's
//! log is a prefix of its leader's.
//!
//! A record names its predecessor and has the same bytes everywhere, so two logs that share a
//! record share all earlier ones. It therefore suffices to find the follower's last record in the
//! leader's log, at ACK(NEWLEADER) and at every later append. A leader may broadcast before it
//! logs, so its own proposals count as part of its log.
//!
//! Source: ZooKeeper TLA+ specification, `ProcessConsistency`; Remix (EuroSys'25) I-10;
//! ZOOKEEPER-2845, 1154, 962, 2832, 1489.

use super::CheckId::HistoryConsistency as ID;
use super::check_log::{CheckLog, ZabFacts};
use super::decode::Record;
use super::observed_ensemble::{ObservedEnsemble, follows};
use zab::{PeerState, Phase, Zxid};
use zabsim_types::{ServerId, diagnosis};

pub(super) const NAME: &str = "history-consistency";
pub(super) const ABOUT: &str =
    "logs have no gaps, and a synchronized follower's log is a prefix of its leader's.";

/// Checks the append of `record` to a log that ended at `tail`.
#[inline]
pub(super) fn on_append(
    ensemble: &ObservedEnsemble,
    check_log: &mut CheckLog,
    server: ServerId,
    tail: Zxid,
    record: &Record,
) {
    let chained = follows(record.prev, tail) && record.zxid > tail;
    check_log.require(ID, chained, || {
        diagnosis!(
            AppendedOutOfOrder,
            "{server} appends {} after {tail}; its predecessor is {}",
            record.zxid,
            record.prev
        )
        .about(server)
        .about_zxids([record.zxid, tail, record.prev])
        .lacking(server, tail, record.prev)
    });
    if ensemble.server(server).acked_epoch.is_some() {
        check_in_leaders_log(ensemble, check_log, server, record.zxid, record.hash);
    }
}

/// Checks a learner's log when it acknowledges NEWLEADER.
pub(super) fn on_synchronized(
    ensemble: &ObservedEnsemble,
    check_log: &mut CheckLog,
    learner: ServerId,
) {
    // The tail may be in a snapshot rather than a log entry.
    let tail = ensemble.server(learner).disk.history.tail();
    if tail != Zxid::ZERO {
        let hash = ensemble
            .transactions
            .get(tail)
            .map_or(0, |known_txn| known_txn.hash);
        check_in_leaders_log(ensemble, check_log, learner, tail, hash);
    }
}

/// Checks that the learner's leader has this transaction, if it still leads the same epoch.
fn check_in_leaders_log(
    ensemble: &ObservedEnsemble,
    check_log: &mut CheckLog,
    learner: ServerId,
    zxid: Zxid,
    hash: u64,
) {
    let Some(role) = ensemble.server(learner).role else {
        return;
    };
    let Some(leader) = role.leader.filter(|l| l.0 != learner.0) else {
        return;
    };
    let leader = ensemble.server(ServerId(leader.0));
    let still_leads = leader.up
        && (leader.role).is_some_and(|r| {
            r.state == PeerState::Leading
                && r.epoch == role.epoch
                && matches!(r.phase, Phase::Synchronization | Phase::Broadcast)
        });
    if !still_leads {
        return;
    }
    // The leader may not have logged a proposal yet if it is starting a new segment.
    let history = &leader.disk.history;
    let broadcast = || {
        (ensemble.transactions.get(zxid))
            .is_some_and(|f| f.proposer == Some(leader.id) && f.hash == hash)
    };
    check_log.require(
        ID,
        ensemble.holds(history, zxid, hash) || broadcast(),
        || {
            diagnosis!(
                LogDivergesFromLeader,
                "{learner} follows {} in epoch {} with {zxid} in its log, which is not in the \
             leader's log (last zxid {})",
                leader.id,
                role.epoch,
                history.tail()
            )
            .about((learner, leader.id))
            .about_zxids([zxid, history.tail()])
        },
    );
}
