//! **Durability before acknowledgment**: a message that promises durability is sent only after the
//! data is durable.
//!
//! The check derives durability only from disk operations and their completions. If a server
//! reports to the simulator that data is durable, the check verifies that report in the same way.
//!
//! | Event | Precondition |
//! | --- | --- |
//! | FOLLOWERINFO, OBSERVERINFO | The stated acceptedEpoch and eligibility to vote match the disk |
//! | LEADERINFO(e) | The leader's acceptedEpoch = e is durable |
//! | ACKEPOCH for e | acceptedEpoch = e is durable, and no other value is being written |
//! | ACKEPOCH's content | Its zxid is the durable tail, and its epoch is currentEpoch |
//! | A learner writes currentEpoch = e | NEWLEADER(e) was sent, and the history is durable |
//! | ACK(NEWLEADER e) | The history and currentEpoch = e are durable |
//! | Epoch e is established | The leader's whole log and currentEpoch ≥ e are durable on a quorum |
//! | ACK(z) | The log contains z and is durable up to z |
//! | COMMIT(z), INFORM(z) | The leader is established, and z is durable on a quorum |
//! | UPTODATE | The leader is established, and the learner has acknowledged NEWLEADER |
//!
//! For a learner, the history extends to the synchronization point, and must be durable before the
//! epoch (ZOOKEEPER-4643). Data that a fault destroyed still counts as durable, because it was
//! durable when the server acknowledged it. COMMITs during synchronization promise nothing: they
//! only mark the prospective leader's initial history.
//!
//! Source: ZAB, DSN'11 §IV; ZooKeeper `Learner.syncWithLeader`, `SyncRequestProcessor`,
//! `Leader.tryToCommit`; ZOOKEEPER-3911, 4643, 4646, 1282, 335.

use super::CheckId::DurabilityBeforeAck as ID;
use super::check_log::{CheckLog, ZabFacts, presence};
use super::observed_ensemble::{JointQuorum, ObservedEnsemble, Server};
use zab::{Epoch, Message, PeerState, Zxid};
use zabsim_types::{ServerId, diagnosis};

pub(super) const NAME: &str = "durability-before-ack";
pub(super) const ABOUT: &str =
    "a server acknowledges a transaction or an epoch only after it is durable.";

/// Checks a message's precondition. The ensemble model must already include the message.
#[inline]
pub(super) fn on_sent(
    ensemble: &ObservedEnsemble,
    check_log: &mut CheckLog,
    from: ServerId,
    to: ServerId,
    message: &Message,
) {
    match message {
        Message::LearnerInfo {
            accepted, blank, ..
        } => check_learner_info(ensemble, check_log, from, *accepted, *blank),
        Message::LeaderInfo { epoch } => check_leader_info(ensemble, check_log, from, *epoch),
        Message::AckEpoch { last, current, .. } => {
            check_ack_epoch(ensemble, check_log, from, to, *last, *current)
        }
        Message::AckNewLeader { epoch } => {
            check_ack_new_leader(ensemble, check_log, from, to, *epoch)
        }
        Message::Ack { zxid } => check_ack(ensemble, check_log, from, *zxid),
        Message::Commit { zxid } | Message::CommitAndActivate { zxid, .. } => {
            check_commit(ensemble, check_log, from, to, *zxid);
        }
        Message::Inform(txn) | Message::InformAndActivate { txn, .. } => {
            check_commit(ensemble, check_log, from, to, txn.zxid);
        }
        Message::UpToDate => {
            let leader = ensemble.server(from);
            let (established, acknowledged) = (
                leader.established.is_some(),
                leader.learner_progress(to).acknowledged,
            );
            check_log.require(ID, established && acknowledged, || {
                let missing_ack = if established { "its" } else { "a quorum of" };
                diagnosis!(
                    UptodateBeforeAck,
                    "{from} sends UPTODATE to {to} without {missing_ack} ACK(NEWLEADER)"
                )
                .about((from, to))
                .with("missing", if established { "learner" } else { "quorum" })
            });
        }
        _ => {}
    }
}

/// Checks that FOLLOWERINFO or OBSERVERINFO reports the acceptedEpoch and the eligibility to vote
/// that are on disk. `blank` is the sender's claim that its disk is uninitialized.
fn check_learner_info(
    ensemble: &ObservedEnsemble,
    check_log: &mut CheckLog,
    from: ServerId,
    accepted: Epoch,
    blank: bool,
) {
    let server = ensemble.server(from);
    let disk = &server.disk;
    let as_on_disk = disk.accepted == Some(accepted) && disk.is_initialized != blank;
    check_log.require(ID, as_on_disk || server.may_misread(), || {
        diagnosis!(
            LearnerinfoDiffersFromDisk,
            "{from} registers {} with acceptedEpoch {accepted}; on disk it is {}, and the disk is \
             {}marked as initialized",
            if blank {
                "as a blank server"
            } else {
                "as a voter"
            },
            format_epoch(disk.accepted),
            if disk.is_initialized { "" } else { "not " }
        )
        .about(from)
        .with("learner", if blank { "blank" } else { "voter" })
    });
}

/// Checks that a leader has durably accepted `epoch` before it offers it in LEADERINFO.
fn check_leader_info(
    ensemble: &ObservedEnsemble,
    check_log: &mut CheckLog,
    from: ServerId,
    epoch: Epoch,
) {
    let accepted = ensemble.server(from).disk.accepted;
    check_log.require(ID, accepted == Some(epoch), || {
        diagnosis!(
            LeaderinfoBeforeEpochDurable,
            "{from} sends LEADERINFO({epoch}) while its acceptedEpoch on disk is {}; it must be \
             {epoch}",
            format_epoch(accepted)
        )
        .about(from)
        .with("accepted", presence(accepted))
    });
}

/// Checks that the sender of ACKEPOCH has durably accepted the offered epoch, and that the reported
/// log tail `last` and currentEpoch `current` match its disk.
fn check_ack_epoch(
    ensemble: &ObservedEnsemble,
    check_log: &mut CheckLog,
    from: ServerId,
    to: ServerId,
    last: Zxid,
    current: Option<Epoch>,
) {
    let disk = &ensemble.server(from).disk;
    let offered = ensemble.server(to).learner_progress(from).offered;
    let promised =
        offered.is_some() && disk.accepted == offered && !disk.is_writing_accepted_epoch();
    check_log.require(ID, promised, || {
        diagnosis!(
            AckepochBeforeEpochDurable,
            "{from} sends ACKEPOCH to {to}, which offered {}, while its acceptedEpoch on disk is \
             {}{}",
            format_epoch(offered),
            format_epoch(disk.accepted),
            if disk.is_writing_accepted_epoch() {
                " and another is being written"
            } else {
                ""
            }
        )
        .about((from, to))
        .with(
            "epoch-write",
            if disk.is_writing_accepted_epoch() {
                "pending"
            } else {
                "none"
            },
        )
        .with("offered", presence(offered))
        .with("accepted", presence(disk.accepted))
    });
    let tail = disk.history.durable_tail();
    check_log.require(ID, last == tail, || {
        diagnosis!(
            AckepochWrongTail,
            "{from} reports to {to} in ACKEPOCH that its log ends \
             with {last}; on disk it ends with {tail}"
        )
        .about((from, to))
        .about_zxids([last, tail])
        .lacking(from, tail, last)
    });
    check_log.require(ID, current.is_none_or(|it| disk.allows_current(it)), || {
        diagnosis!(
            AckepochWrongCurrentEpoch,
            "{from} reports to {to} in ACKEPOCH that its currentEpoch is {}; on disk it is {}",
            format_epoch(current),
            format_epoch(disk.current)
        )
        .about((from, to))
    });
}

/// Checks that the synchronized history and currentEpoch are durable when `from` acknowledges
/// NEWLEADER.
fn check_ack_new_leader(
    ensemble: &ObservedEnsemble,
    check_log: &mut CheckLog,
    from: ServerId,
    to: ServerId,
    epoch: Epoch,
) {
    let disk = &ensemble.server(from).disk;
    check_log.require(ID, disk.current == Some(epoch), || {
        diagnosis!(
            NewleaderAckedBeforeEpochDurable,
            "{from} acknowledges NEWLEADER({epoch}) while its currentEpoch on disk is {}; it must \
             be {epoch}",
            format_epoch(disk.current)
        )
        .about(from)
        .with("current", presence(disk.current))
    });
    let sync_point = ensemble.server(to).learner_progress(from).sync_point;
    let tail = disk.history.durable_tail();
    check_log.require(ID, tail >= sync_point, || {
        diagnosis!(
            NewleaderAckedBeforeHistoryDurable,
            "{from} acknowledges NEWLEADER({epoch}) with a log durable up to {tail}; {to} \
             synchronized it up to {sync_point}"
        )
        .about((from, to))
        .about_zxids([tail, sync_point])
        .lacking(from, tail, sync_point)
    });
}

/// Checks that `zxid` is durable in the log of `from`, which acknowledges it.
fn check_ack(ensemble: &ObservedEnsemble, check_log: &mut CheckLog, from: ServerId, zxid: Zxid) {
    let history = &ensemble.server(from).disk.history;
    let tail = history.durable_tail();
    // A wiped server acknowledges its snapshot late, when its log can have later transactions.
    let is_stored = || zxid == history.base() || history.position(zxid).is_some();
    let durable = tail == zxid || tail > zxid && is_stored();
    check_log.require(ID, durable || zxid == Zxid::ZERO, || match tail > zxid {
        true => diagnosis!(
            AckedNotInLog,
            "{from} acknowledges {zxid}, which is not in its log"
        )
        .about(from)
        .about_zxids([zxid]),
        false => diagnosis!(
            AckedBeforeDurable,
            "{from} acknowledges {zxid} while its log is durable only up to {tail}"
        )
        .about(from)
        .about_zxids([zxid, tail])
        .lacking(from, tail, zxid),
    });
}

/// Checks that `zxid` is durable on a quorum when the leader `from` announces its commit. Skips
/// commits that precede NEWLEADER, which only mark the initial history.
#[inline]
fn check_commit(
    ensemble: &ObservedEnsemble,
    check_log: &mut CheckLog,
    from: ServerId,
    to: ServerId,
    zxid: Zxid,
) {
    let leader = ensemble.server(from);
    if leader.learner_progress(to).new_leader.is_none() {
        return;
    }
    // A transaction in the committed sequence had a quorum when it was added, and the
    // `committed-durability` check covers it from then on.
    let known_txn = ensemble.transactions.get(zxid);
    let has_quorum = known_txn.is_some_and(|known_txn| {
        known_txn.commit_index().is_some()
            || ensemble.is_quorum_for(zxid, JointQuorum::WhileUncommitted, |s| {
                ensemble.holds_durably(s, zxid, known_txn.hash)
            })
    });
    check_log.require(ID, has_quorum && leader.established.is_some(), || {
        let is_holder =
            |s: &Server| known_txn.is_some_and(|f| ensemble.holds_durably(s, zxid, f.hash));
        let holders = ensemble.format_servers(is_holder);
        diagnosis!(
            CommitBeforeQuorumDurable,
            "{from} notifies {to} that {zxid} is \
             committed; it is durable on {holders}, but a commit needs a quorum under an \
             established leader"
        )
        .about((from, to, ensemble.server_ids(is_holder)))
        .about_zxids([zxid])
    });
}

/// Checks that a learner's history is already durable when the learner issues the write of
/// currentEpoch. That write may become durable at any time afterward, so a later check could miss a
/// wrong order.
pub(super) fn on_current_epoch(
    ensemble: &ObservedEnsemble,
    check_log: &mut CheckLog,
    server: ServerId,
    epoch: Option<Epoch>,
) {
    let learner = ensemble.server(server);
    let Some(role) = learner.role else { return };
    let (Some(leader), PeerState::Following | PeerState::Observing) = (role.leader, role.state)
    else {
        return;
    };
    let progress = ensemble.server(ServerId(leader.0)).learner_progress(server);
    let tail = learner.disk.history.durable_tail();
    let has_newleader = progress.new_leader.is_some() && progress.new_leader == epoch;
    check_log.require(ID, has_newleader && tail >= progress.sync_point, || {
        diagnosis!(
            CurrentEpochBeforeHistory,
            "{server} writes currentEpoch {} before its history: {leader} has sent NEWLEADER({}), \
             the log is durable up to {tail}, and the synchronization point is {}",
            format_epoch(epoch),
            format_epoch(progress.new_leader),
            progress.sync_point
        )
        .about((server, ServerId(leader.0)))
        .about_zxids([tail, progress.sync_point])
        .lacking(server, tail, progress.sync_point)
        .with("current", presence(epoch))
        .with("newleader", presence(progress.new_leader))
    });
}

/// Checks that the initial history and the epoch of an established leader are durable on a quorum.
pub(super) fn on_established(
    ensemble: &ObservedEnsemble,
    check_log: &mut CheckLog,
    leader: ServerId,
    epoch: Epoch,
    end: Zxid,
) {
    let tail = ensemble.server(leader).disk.history.durable_tail();
    check_log.require(ID, tail == end, || {
        diagnosis!(
            EstablishedBeforeLogDurable,
            "{leader} has established epoch {epoch} on \
             the history up to {end}; its log is durable up to {tail}"
        )
        .about(leader)
        .about_zxids([end, tail])
        .lacking(leader, tail, end)
    });
    let hash = ensemble.transactions.get(end).map_or(0, |f| f.hash);
    let is_synced = |s: &Server| {
        s.current_and_pre_damage_states().any(|(history, current)| {
            current.is_some_and(|current| current >= epoch)
                && (end <= history.base()
                    && ensemble.transactions.chain_includes(history.base(), end)
                    || history.holds_durably(end, hash))
        })
    };
    check_log.require(
        ID,
        ensemble.is_quorum_for(end, JointQuorum::WhileUncommitted, is_synced),
        || {
            diagnosis!(
            EstablishedBeforeQuorumDurable,
            "{leader} has established epoch {epoch} on the history up to {end}; history and epoch \
             are durable only on {}",
            ensemble.format_servers(is_synced)
        ).about((leader, ensemble.server_ids(is_synced))).about_zxids([end])
        },
    );
}

/// Checks a server's note that its log is durable up to `zxid`.
#[inline]
pub(super) fn on_logged(
    ensemble: &ObservedEnsemble,
    check_log: &mut CheckLog,
    server: ServerId,
    zxid: Zxid,
) {
    let tail = ensemble.server(server).disk.history.durable_tail();
    check_log.require(ID, zxid <= tail, || {
        diagnosis!(
            LoggedBeforeDurable,
            "{server} treats its log as durable up to {zxid}, but it is synced only up to {tail}"
        )
        .about(server)
        .about_zxids([zxid, tail])
        .lacking(server, tail, zxid)
    });
}

fn format_epoch(epoch: Option<Epoch>) -> String {
    epoch.map_or_else(|| "none".to_owned(), |e| e.to_string())
}
