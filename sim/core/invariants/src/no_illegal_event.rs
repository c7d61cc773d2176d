//! **No illegal event**: no message is sent or received in a phase that forbids it, no server stops
//! without an external cause, and none continues after a failed disk operation.
//!
//! No fault can legitimately cause an illegal message. Links are FIFO and lossless until they
//! break, and each has its own handshake. A server ignores messages on the links of its earlier
//! roles. A damaged disk only makes a server refuse to start or vote. Election notifications are
//! datagrams and are always legal. An illegal message is therefore always a bug.
//!
//! Both ends are checked. The receiver reports illegal messages itself, and the sender's role and
//! phase must allow the message to that recipient. A learner may acknowledge NEWLEADER only if the
//! leader sent it, and may acknowledge proposals only after NEWLEADER. A server never returns to a
//! link that it has replaced, because two links are not ordered relative to each other.
//!
//! A server may stop itself (`Fatal`) only after a failed disk operation, flipped bits or corrupt
//! reads, not because its disk is blank. After a failed operation, it must neither use its disk nor
//! send messages.
//!
//! Source: ZooKeeper TLA+ specification, the `Violated` flags for illegal states, acks, proposals
//! and commits; Remix (EuroSys'25) I-12 to I-14; ZOOKEEPER-4685, 4394, 2247, 2307.

use super::CheckId::NoIllegalEvent as ID;
use super::check_log::CheckLog;
use super::observed_ensemble::{ObservedEnsemble, Server};
use zab::{DiskOp, IllegalMessage, LinkId, Message, PeerState, Phase, Role};
use zabsim_types::facts::Untyped;
use zabsim_types::{ServerId, diagnosis};

pub(super) const NAME: &str = "no-illegal-event";
pub(super) const ABOUT: &str = "a server sends and receives only the messages that its phase allows, and stops only after a \
     disk fault.";

/// Reports that `server` received a message that its phase does not allow.
pub(super) fn on_illegal(
    check_log: &mut CheckLog,
    server: ServerId,
    message: &str,
    phase: Phase,
    reason: IllegalMessage,
) {
    check_log.violate(ID, || {
        diagnosis!(
            IllegalMessage,
            "{server} received {message} in phase {phase:?}: {reason}"
        )
        .about(server)
        .with("message", message)
        .with("receiver", format_args!("{phase:?}"))
        .with("reason", reason_code(reason))
    });
}

/// Returns the stable name of `reason` for a violation's cause.
const fn reason_code(reason: IllegalMessage) -> &'static str {
    match reason {
        IllegalMessage::OtherEpoch => "other-epoch",
        IllegalMessage::HistoryMissing => "history-missing",
        IllegalMessage::UnknownBarrier => "unknown-barrier",
        IllegalMessage::UnexpectedByLearner => "unexpected-by-learner",
        IllegalMessage::UnexpectedFromLearner => "unexpected-from-learner",
        IllegalMessage::NoSuchCut => "no-such-cut",
        IllegalMessage::NoSnapshotUnderWay => "no-snapshot",
        IllegalMessage::BeforeSynchronization => "before-synchronization",
        IllegalMessage::InsideSnapshot => "inside-snapshot",
        IllegalMessage::InformToFollower => "inform-to-follower",
        IllegalMessage::ProposalToObserver => "proposal-to-observer",
        IllegalMessage::NotNextInHistory => "not-next-in-history",
    }
}

/// Checks that `from` is not sending on a link that it has replaced.
#[inline]
pub(super) fn on_link(
    ensemble: &ObservedEnsemble,
    check_log: &mut CheckLog,
    from: ServerId,
    to: ServerId,
    link: LinkId,
    message: &Message,
) {
    if ensemble.server(from).former_link(to) == Some(link) {
        check_log.violate(ID, || {
            let name = message.name();
            diagnosis!(
                SentOnReplacedLink,
                "{from} sends {name} to {to} on a link that has been replaced"
            )
            .about((from, to))
            .with("message", name)
        });
    }
}

/// Checks that the sender's state, role and phase allow `message`.
#[inline]
pub(super) fn on_sent(
    ensemble: &ObservedEnsemble,
    check_log: &mut CheckLog,
    from: ServerId,
    to: ServerId,
    message: &Message,
) {
    let server = ensemble.server(from);
    check_log.require(ID, server.up && !server.disk_failed, || {
        let reason = if server.up {
            "after a disk operation has failed; it must stop"
        } else {
            "while it is down"
        };
        diagnosis!(
            SentWhileStopped,
            "{from} sends {} to {to} {reason}",
            message.name()
        )
        .about((from, to))
        .with("message", message.name())
        .with("sender", if server.up { "disk-failed" } else { "down" })
    });
    let is_allowed = server.role.is_some_and(|role| allows(&role, to, message));
    if !is_allowed {
        check_log.violate(ID, || {
            diagnosis!(
                SentInWrongRole,
                "{from} sends {} to {to}, which its role does not allow: {}",
                message.name(),
                describe_role(server)
            )
            .about((
                from,
                to,
                server
                    .role
                    .and_then(|role| role.leader)
                    .map(|leader| ServerId(leader.0)),
            ))
            .with("message", message.name())
            .with(
                "state",
                role_field(server, |role| format!("{:?}", role.state)),
            )
            .with(
                "sender",
                role_field(server, |role| format!("{:?}", role.phase)),
            )
        });
    }
    match message {
        // An ACK that overtakes ACK(NEWLEADER) makes the leader drop the learner repeatedly.
        Message::Ack { .. } if server.acked_epoch.is_none() => check_log.violate(ID, || {
            diagnosis!(
                AckBeforeNewleaderAck,
                "{from} sends ACK to {to} before it has acknowledged NEWLEADER"
            )
            .about((from, to))
        }),
        Message::AckNewLeader { epoch } => {
            let sent = ensemble.server(to).learner_progress(from).new_leader;
            if sent != Some(*epoch) {
                check_log.violate(ID, || {
                    diagnosis!(
                        AckOfUnsentNewleader,
                        "{from} acknowledges NEWLEADER({epoch}), which {to} has not sent"
                    )
                    .about((from, to))
                });
            }
        }
        _ => {}
    }
}

/// Whether a server in `role` may send `message` to `to`.
#[inline]
fn allows(role: &Role, to: ServerId, message: &Message) -> bool {
    use Phase::{Broadcast, Discovery, Synchronization};
    let leads = role.state == PeerState::Leading;
    let learns = matches!(role.state, PeerState::Following | PeerState::Observing)
        && role.leader.is_some_and(|leader| leader.0 == to.0);
    let phase = role.phase;
    match message {
        Message::LearnerInfo { .. } => learns && phase == Discovery,
        Message::LeaderInfo { .. } => {
            leads && matches!(phase, Discovery | Synchronization | Broadcast)
        }
        Message::AckEpoch { .. } | Message::AckNewLeader { .. } => {
            learns && phase == Synchronization
        }
        Message::Diff { .. }
        | Message::Trunc { .. }
        | Message::Snap { .. }
        | Message::SnapChunk { .. }
        | Message::Proposal(_)
        | Message::Commit { .. }
        | Message::NewLeader { .. } => leads && matches!(phase, Synchronization | Broadcast),
        Message::Inform(_)
        | Message::CommitAndActivate { .. }
        | Message::InformAndActivate { .. }
        | Message::UpToDate
        | Message::Ping { .. }
        | Message::Synced { .. } => leads && phase == Broadcast,
        Message::Ack { .. } => {
            role.state == PeerState::Following
                && learns
                && matches!(phase, Synchronization | Broadcast)
        }
        Message::Pong { .. } => learns && matches!(phase, Synchronization | Broadcast),
        Message::Request(_) | Message::Sync { .. } => learns && phase == Broadcast,
        Message::App(_) => (leads || learns) && phase == Broadcast,
    }
}

/// Formats one field of the server's role, or returns `none` if it has no role.
fn role_field(server: &Server, field: fn(Role) -> String) -> String {
    server.role.map_or_else(|| "none".to_owned(), field)
}

/// Returns the stable name of the operation's type for a violation's cause.
const fn operation_code(op: &DiskOp) -> &'static str {
    match op {
        DiskOp::Append { .. } => "append",
        DiskOp::Sync { .. } => "sync",
        DiskOp::Replace { .. } => "replace",
        DiskOp::Rename { .. } => "rename",
        DiskOp::Truncate { .. } => "truncate",
        DiskOp::Delete { .. } => "delete",
        DiskOp::List { .. } => "list",
        DiskOp::Read { .. } => "read",
    }
}

fn describe_role(server: &Server) -> String {
    match server.role {
        None => "it has no role".to_owned(),
        Some(role) => match role.leader {
            Some(leader) => format!("{:?} {leader}, in {:?}", role.state, role.phase),
            None => format!("{:?}, in {:?}", role.state, role.phase),
        },
    }
}

/// Checks that `server` does not use its disk after a failed operation.
#[inline]
pub(super) fn on_disk(
    ensemble: &ObservedEnsemble,
    check_log: &mut CheckLog,
    server: ServerId,
    op: &DiskOp,
) {
    if ensemble.server(server).disk_failed {
        check_log.violate(ID, || {
            let operation = format!("{op:.60?}");
            diagnosis!(
                DiskUsedAfterFailure,
                "{server} issues {operation} after a disk operation has failed; it must stop"
            )
            .about((server, Untyped(&operation)))
            .with("operation", operation_code(op))
        });
    }
}

/// Checks that a disk problem justifies a server stopping itself.
pub(super) fn on_fatal(
    ensemble: &ObservedEnsemble,
    check_log: &mut CheckLog,
    server: ServerId,
    reason: &str,
) {
    let s = ensemble.server(server);
    check_log.require(ID, s.disk_failed || s.may_misread(), || {
        diagnosis!(
            StoppedWithoutFault,
            "{server} stops without a disk fault: {reason}"
        )
        .about(server)
        .with_error(reason)
    });
}
