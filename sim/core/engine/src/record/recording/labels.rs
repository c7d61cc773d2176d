//! The text labels of the messages, timers and states in a run's diagram.

use super::shared_zxid;
use crate::record::trace::{describe_message, describe_notification};
use zabsim_server::describe;
use zabsim_types::recording::Word;
use zabsim_types::{ClientFrame, ServerFrame, Zxid, text};

/// The description of a message in a recording.
#[derive(Debug)]
pub(super) struct Label {
    /// The message type, such as `PROPOSAL`.
    pub(super) kind: Word,
    /// The zxid that the message carries, if any.
    pub(super) zxid: Option<Zxid>,
    /// The details of the message, shortened to `TEXT_MAX`.
    pub(super) text: String,
}

impl Label {
    fn new(kind: &'static str, zxid: Option<Zxid>, text: String) -> Label {
        Label {
            kind: kind.into(),
            zxid,
            text: text::short(text, TEXT_MAX),
        }
    }
}

/// Maximum length of a message's text, because an HTML report can contain 100,000 or more messages.
const TEXT_MAX: usize = 160;

/// Labels a ZAB message between built-in servers.
pub(super) fn message(message: &zab::Message) -> Label {
    use zab::Message;
    let zxid = match message {
        Message::Proposal(txn) | Message::Inform(txn) => Some(txn.zxid),
        Message::InformAndActivate { txn, .. } => Some(txn.zxid),
        Message::Commit { zxid }
        | Message::Ack { zxid }
        | Message::CommitAndActivate { zxid, .. }
        | Message::Snap { zxid, .. } => Some(*zxid),
        Message::Diff { to } | Message::Trunc { to } => Some(*to),
        Message::AckEpoch { last, .. } => Some(*last),
        _ => None,
    };
    let name = message.name();
    let text = describe_payload(message).unwrap_or_else(|| {
        let description = describe_message(message);
        description
            .strip_prefix(name)
            .unwrap_or(&description)
            .trim_start()
            .to_string()
    });
    Label::new(name, zxid.map(shared_zxid), text)
}

/// Describes a message's decoded payload, or returns `None` if it has none.
fn describe_payload(message: &zab::Message) -> Option<String> {
    use zab::Message;
    match message {
        Message::Proposal(txn) | Message::Inform(txn) => {
            let summary = describe(txn.payload());
            Some(format!("{} after {}: {summary}", txn.zxid, txn.prev))
        }
        Message::Request(payload) | Message::App(payload) => Some(describe(payload)),
        _ => None,
    }
}

/// Labels a packet between real servers.
pub(super) fn packet(name: &'static str, zxid: Zxid) -> Label {
    let zxid = Some(zxid).filter(|zxid| *zxid != Zxid::ZERO && *zxid != Zxid::NO_STATE);
    Label::new(
        name,
        zxid,
        zxid.map_or(String::new(), |zxid| zxid.to_string()),
    )
}

/// Labels an election message.
pub(super) fn notification(notification: &zab::Notification) -> Label {
    let zxid = shared_zxid(notification.vote.zxid);
    Label::new(
        "NOTIFICATION",
        Some(zxid),
        describe_notification(notification),
    )
}

/// Labels a frame from a client to a server.
pub(super) fn client_frame(frame: &ClientFrame) -> Label {
    match frame {
        ClientFrame::Connect(request) => {
            let seen = request.last_zxid_seen;
            let text = format!("session {}, last zxid seen {seen}", request.session);
            Label::new("connect", Some(seen), text)
        }
        ClientFrame::Request { xid, op } => {
            Label::new("request", None, format!("{} {}", xid.0, text::op(op)))
        }
        ClientFrame::Ping => Label::new("ping", None, String::new()),
        ClientFrame::SetWatches { relative, .. } => {
            let text = format!("restore watches, relative to {relative}");
            Label::new("watches", Some(*relative), text)
        }
    }
}

/// Labels a frame from a server to a client.
pub(super) fn server_frame(frame: &ServerFrame) -> Label {
    match frame {
        ServerFrame::Connected(reply) if reply.timeout_ms == 0 => {
            Label::new("connected", None, "the session has expired".to_string())
        }
        ServerFrame::Connected(reply) => {
            Label::new("connected", None, format!("session {}", reply.session))
        }
        ServerFrame::Reply { xid, zxid, result } => {
            let result_text = text::result(result.as_ref());
            Label::new("reply", Some(*zxid), format!("{} {result_text}", xid.0))
        }
        ServerFrame::Event { zxid, event } => {
            Label::new("event", *zxid, format!("{} {}", event.kind, event.path))
        }
        ServerFrame::Pong { zxid } => Label::new("pong", Some(*zxid), String::new()),
        ServerFrame::WatchesSet { zxid } => {
            Label::new("watches set", Some(*zxid), format!("at {zxid}"))
        }
    }
}

/// Returns the name of a server's timer.
pub(super) fn timer(timer: zabsim_server::Timer) -> Word {
    use zabsim_server::Timer;
    Word::Borrowed(match timer {
        Timer::Zab(zab::Timer::Election) => "election",
        Timer::Zab(zab::Timer::Tick) => "tick",
        Timer::Zab(zab::Timer::Deadline) => "deadline",
        Timer::Sessions => "sessions",
        Timer::ReadOnly => "read-only",
    })
}

/// Returns the name of a stage of a server's request pipeline.
pub(super) fn stage(stage: zabsim_server::Stage) -> Word {
    let (_, name) = crate::environment::server_process::STAGES
        [crate::environment::server_process::stage_slot(stage)];
    Word::Borrowed(name)
}

/// Returns the name of a server's ZAB state.
pub(super) fn state(state: zab::PeerState) -> Word {
    Word::Borrowed(match state {
        zab::PeerState::Looking => "looking",
        zab::PeerState::Following => "following",
        zab::PeerState::Leading => "leading",
        zab::PeerState::Observing => "observing",
    })
}

/// Returns the name of a server's ZAB phase.
pub(super) fn phase(phase: zab::Phase) -> Word {
    Word::Borrowed(match phase {
        zab::Phase::Recovery => "recovery",
        zab::Phase::Draining => "draining",
        zab::Phase::Election => "election",
        zab::Phase::Discovery => "discovery",
        zab::Phase::Synchronization => "synchronization",
        zab::Phase::Broadcast => "broadcast",
        zab::Phase::Stopped => "stopped",
    })
}
