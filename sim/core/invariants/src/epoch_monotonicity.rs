//! **Epoch monotonicity**: the epochs on a disk never decrease, and acceptedEpoch is never below
//! currentEpoch. A synchronized server logs no transaction from an epoch after its currentEpoch.
//!
//! A learner logs the leader's history before it writes the new epoch, so its log can be ahead of
//! currentEpoch during synchronization or after a crash. The log is therefore compared with
//! currentEpoch only from ACK(NEWLEADER) on. A wipe counts as damage and resets the epochs.
//!
//! Differs from ZooKeeper: a server may start with a log ahead of currentEpoch. A real server
//! refuses to start in that state (ZOOKEEPER-2307, 4269).
//!
//! Source: ZAB, DSN'11 §IV (f.p and f.a); ZooKeeper 3.9 `QuorumPeer.loadDataBase`; ZOOKEEPER-335,
//! 582, 1653.

use super::CheckId::EpochMonotonicity as ID;
use super::check_log::{CheckLog, ZabFacts, presence};
use super::observed_disk::Disk;
use super::observed_ensemble::ObservedEnsemble;
use zab::{Epoch, Zxid};
use zabsim_types::{ServerId, diagnosis};

pub(super) const NAME: &str = "epoch-monotonicity";
pub(super) const ABOUT: &str =
    "epochs on disk never decrease, and no serving server's log is ahead of its epoch.";

/// Checks an epoch file that changed from `before` to `now`.
pub(super) fn on_written(
    ensemble: &ObservedEnsemble,
    check_log: &mut CheckLog,
    server: ServerId,
    file: &str,
    before: Option<Epoch>,
    now: Option<Epoch>,
) {
    check_log.require(ID, now.is_some() && now >= before, || {
        diagnosis!(
            EpochDecreased,
            "{server}'s {file} decreases from {} to {}",
            format_epoch(before),
            format_epoch(now)
        )
        .about(server)
        .with("file", file)
        .with("before", presence(before))
        .with("after", presence(now))
    });
    check_accepted_not_below_current(check_log, server, &ensemble.server(server).disk);
}

/// Checks that a crash did not lower the epochs. `before` holds acceptedEpoch and currentEpoch from
/// before the crash, in that order.
pub(super) fn on_reload(
    ensemble: &ObservedEnsemble,
    check_log: &mut CheckLog,
    server: ServerId,
    before: [Option<Epoch>; 2],
) {
    let disk = &ensemble.server(server).disk;
    let kept = disk.accepted >= before[0] && disk.current >= before[1];
    check_log.require(ID, kept, || {
        diagnosis!(
            EpochLostInCrash,
            "{server} had acceptedEpoch {} and currentEpoch {} on disk; after a crash they are {} \
             and {}",
            format_epoch(before[0]),
            format_epoch(before[1]),
            format_epoch(disk.accepted),
            format_epoch(disk.current)
        )
        .about(server)
        .with("accepted", presence(before[0]))
        .with("current", presence(before[1]))
    });
    check_accepted_not_below_current(check_log, server, disk);
}

fn check_accepted_not_below_current(check_log: &mut CheckLog, server: ServerId, disk: &Disk) {
    check_log.require(ID, disk.accepted >= disk.current, || {
        diagnosis!(
            AcceptedBelowCurrent,
            "{server}'s acceptedEpoch {} is below its currentEpoch {}",
            format_epoch(disk.accepted),
            format_epoch(disk.current)
        )
        .about(server)
        .with("accepted", presence(disk.accepted))
    });
}

/// Checks that `server` has accepted at least the epoch of a transaction that it logs.
#[inline]
pub(super) fn on_append(
    ensemble: &ObservedEnsemble,
    check_log: &mut CheckLog,
    server: ServerId,
    zxid: Zxid,
) {
    let accepted = ensemble.server(server).disk.accepted;
    check_log.require(ID, accepted.is_some_and(|a| zxid.epoch() <= a), || {
        diagnosis!(
            LoggedBeyondAcceptedEpoch,
            "{server} logs {zxid} while its acceptedEpoch on disk is {}",
            format_epoch(accepted)
        )
        .about(server)
        .about_zxids([zxid])
        .with("accepted", presence(accepted))
    });
}

/// Checks that the log `tail` of a synchronized server is not ahead of its currentEpoch.
#[inline]
pub(super) fn on_active_log(
    ensemble: &ObservedEnsemble,
    check_log: &mut CheckLog,
    server: ServerId,
    tail: Zxid,
) {
    let current = ensemble.server(server).disk.current;
    check_log.require(ID, current.is_some_and(|c| tail.epoch() <= c), || {
        diagnosis!(
            LogBeyondCurrentEpoch,
            "{server} is active with {tail} in its log and currentEpoch {} on disk",
            format_epoch(current)
        )
        .about(server)
        .about_zxids([tail])
        .with("current", presence(current))
    });
}

fn format_epoch(epoch: Option<Epoch>) -> String {
    epoch.map_or_else(|| "none".to_owned(), |e| e.to_string())
}
