//! Protocol events and the fault trigger patterns that match them. Events are identified by name
//! because users write the patterns. A *note* is a named event that a server reports, and a
//! *coverage mark* is a note for a rarely executed code path.

use crate::spec::EventPattern;
use zab::{DiskOp, FileName, SyncKind, SyncSource};
use zabsim_types::{ServerId, Time};

/// An action that a server performs or is about to perform, as seen by trigger patterns.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct ProtocolEvent<'a> {
    /// The virtual time of the event.
    pub(crate) at: Time,
    /// The server where the event occurs: the sender of a `Send`, or the receiver of a `Receive`.
    pub(crate) server: ServerId,
    /// The other end of a message, or the learner that a note refers to, if any.
    pub(crate) peer: Option<ServerId>,
    /// The type and name of the event.
    pub(crate) kind: EventKind<'a>,
}

/// The type of a protocol event, with the name that patterns match.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum EventKind<'a> {
    /// A server sends a message with this ZooKeeper packet type, or `NOTIFICATION`.
    Send(&'static str),
    /// A server is about to receive a message with this packet type.
    Receive(&'static str),
    /// A server submits a disk operation.
    Disk {
        /// The operation's name, from `disk_event`.
        op: &'static str,
        /// The affected file, or `None` for a listing.
        file: Option<&'a FileName>,
    },
    /// A server emits a note, named by `note_name` or `service_note_name`.
    Note(&'static str),
    /// A client receives a response.
    Reply {
        /// The one-based client number.
        client: u32,
    },
    /// A client receives a watch notification.
    Notified {
        /// The one-based client number.
        client: u32,
    },
}

impl EventKind<'_> {
    /// Returns the event's class, a cheap hash of its type and name. Patterns are indexed by class,
    /// so most events are never compared with a pattern.
    #[inline]
    pub(super) fn class(&self) -> usize {
        match self {
            EventKind::Send(name) => class(0, name),
            EventKind::Receive(name) => class(1, name),
            EventKind::Disk { op, .. } => class(2, op),
            EventKind::Note(name) => class(3, name),
            EventKind::Reply { .. } => class(4, ""),
            EventKind::Notified { .. } => class(5, ""),
        }
    }
}

impl ProtocolEvent<'_> {
    /// Returns the sender and receiver, for `Target::Sender` and `Target::Receiver`.
    pub(crate) fn ends(&self) -> Ends {
        match self.kind {
            EventKind::Receive(_) => Ends {
                sender: self.peer,
                receiver: Some(self.server),
                program: None,
            },
            _ => Ends {
                sender: Some(self.server),
                receiver: self.peer,
                program: None,
            },
        }
    }
}

/// The two ends of the event that triggered a fault. Both are `None` for a timed fault.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct Ends {
    /// The sender, or the server where the event occurred.
    pub(crate) sender: Option<ServerId>,
    /// The receiver, or the learner that a note refers to.
    pub(crate) receiver: Option<ServerId>,
    /// The index of the program where the event occurred, which is then the sender.
    pub(crate) program: Option<usize>,
}

/// The number of event classes. See `EventKind::class`.
pub(super) const CLASSES: usize = 6 * CLASSES_PER_TYPE;
/// The number of classes for each event type. A name's length selects one of them.
const CLASSES_PER_TYPE: usize = 16;

/// Computes the class of an event from the number of its type, `kind`, and the length of its name.
/// The length distinguishes most names without comparing their bytes.
#[inline]
const fn class(kind: usize, name: &str) -> usize {
    kind * CLASSES_PER_TYPE + name.len() % CLASSES_PER_TYPE
}

/// Returns the class of the events that a pattern matches.
pub(super) fn class_of(pattern: &EventPattern) -> usize {
    match pattern {
        EventPattern::Send { message, .. } => class(0, message),
        EventPattern::Receive { message, .. } => class(1, message),
        EventPattern::Disk { op, .. } => class(2, op),
        EventPattern::Note { note, .. } => class(3, note),
        EventPattern::Reply { .. } => class(4, ""),
        EventPattern::Notified { .. } => class(5, ""),
        EventPattern::Site { .. } => unreachable!("`program_triggers.rs` counts sites"),
    }
}

/// Whether the event matches the pattern, ignoring which servers are involved.
pub(super) fn names_match(pattern: &EventPattern, event: &EventKind<'_>) -> bool {
    match (pattern, event) {
        (EventPattern::Send { message, .. }, EventKind::Send(name))
        | (EventPattern::Receive { message, .. }, EventKind::Receive(name)) => message == name,
        (EventPattern::Disk { op, file, .. }, EventKind::Disk { op: name, file: on }) => {
            op == name
                && match (file, on) {
                    (None, _) => true,
                    (Some(prefix), Some(on)) => name_starts_with(on, prefix),
                    (Some(_), None) => false,
                }
        }
        (EventPattern::Note { note, .. }, EventKind::Note(name)) => note == name,
        (EventPattern::Reply { client }, EventKind::Reply { client: to })
        | (EventPattern::Notified { client }, EventKind::Notified { client: to }) => {
            client.is_none_or(|client| client == *to)
        }
        _ => false,
    }
}

/// Whether a file's name starts with `prefix`. This runs for every append, so it formats the full
/// name only if the prefix extends past the first word.
fn name_starts_with(file: &FileName, prefix: &str) -> bool {
    let word = file_prefix(file);
    word.starts_with(prefix) || (prefix.starts_with(word) && file.to_string().starts_with(prefix))
}

/// Returns the entry of [`FILE_PREFIXES`] with which the file's name starts.
#[inline]
pub(crate) fn file_prefix(file: &FileName) -> &'static str {
    match file {
        FileName::AcceptedEpoch => "acceptedEpoch",
        FileName::CurrentEpoch => "currentEpoch",
        FileName::Configuration => "configuration",
        FileName::Initialized => "initialized",
        FileName::Log { .. } => "log.",
        FileName::Snapshot { .. } | FileName::SnapshotPart { .. } => "snapshot.",
    }
}

/// The possible prefixes of a file name, up to and including the first dot.
pub(super) const FILE_PREFIXES: &[&str] = &[
    "acceptedEpoch",
    "currentEpoch",
    "configuration",
    "initialized",
    "log.",
    "snapshot.",
];

/// The message types that `Send` and `Receive` patterns accept: ZooKeeper's packet types and the
/// election notification.
pub const MESSAGES: &[&str] = &[
    "FOLLOWERINFO",
    "OBSERVERINFO",
    "LEADERINFO",
    "ACKEPOCH",
    "DIFF",
    "TRUNC",
    "SNAP",
    "SNAPCHUNK",
    "PROPOSAL",
    "COMMIT",
    "COMMITANDACTIVATE",
    "INFORM",
    "INFORMANDACTIVATE",
    "NEWLEADER",
    "ACKNEWLEADER",
    "UPTODATE",
    "ACK",
    "PING",
    "PONG",
    "REQUEST",
    "SYNC",
    "SYNCED",
    "APP",
    "NOTIFICATION",
];

/// The disk operations that `Disk` patterns accept.
pub const DISK_OPS: &[&str] = &[
    "append", "sync", "replace", "rename", "truncate", "delete", "list", "read",
];

/// The entries of [`DISK_OPS`] that a program can trigger.
pub(super) const PROGRAM_DISK_OPS: &[&str] =
    &["append", "sync", "replace", "rename", "truncate", "delete"];

/// The notes that `Note` patterns accept, in addition to coverage marks.
pub const NOTES: &[&str] = &[
    // Notes of the ZAB peer.
    "recovered",
    "election-round",
    "accepted-epoch",
    "current-epoch",
    "sync-chosen",
    "learner-up-to-date",
    "established",
    "proposed",
    "logged",
    "committed",
    "truncated",
    "snapshot-installed",
    "snapshot-taken",
    "stepped-down",
    "illegal-message",
    CONFIGURATION_PENDING,
    CONFIGURATION_ACTIVE,
    // Notes of the service.
    "applied",
    "restored",
    "session-expiring",
    "refused-from-future",
    "session-moved",
];

/// The name of the note that a server emits when it logs a configuration that is not active yet.
pub const CONFIGURATION_PENDING: &str = "configuration-pending";
/// The name of the note that a server emits when a configuration becomes active.
pub const CONFIGURATION_ACTIVE: &str = "configuration-active";

/// Returns the name of a disk operation and its file (`None` for a listing).
pub(crate) fn disk_event(op: &DiskOp) -> (&'static str, Option<&FileName>) {
    match op {
        DiskOp::Append { file, .. } => ("append", Some(file)),
        DiskOp::Sync { file, .. } => ("sync", Some(file)),
        DiskOp::Replace { file, .. } => ("replace", Some(file)),
        DiskOp::Rename { to, .. } => ("rename", Some(to)),
        DiskOp::Truncate { file, .. } => ("truncate", Some(file)),
        DiskOp::Delete { file, .. } => ("delete", Some(file)),
        DiskOp::List { .. } => ("list", None),
        DiskOp::Read { file, .. } => ("read", Some(file)),
    }
}

/// Returns the kebab-case name of a ZAB note, or the name of a coverage mark.
pub(crate) fn note_name(note: &zab::Note) -> &'static str {
    use zab::Note;
    match note {
        Note::Recovered { .. } => "recovered",
        Note::ElectionRound { .. } => "election-round",
        Note::AcceptedEpoch(_) => "accepted-epoch",
        Note::CurrentEpoch(_) => "current-epoch",
        Note::SyncChosen { .. } => "sync-chosen",
        Note::LearnerUpToDate { .. } => "learner-up-to-date",
        Note::Established { .. } => "established",
        Note::Proposed { .. } => "proposed",
        Note::Logged { .. } => "logged",
        Note::Committed { .. } => "committed",
        Note::Truncated { .. } => "truncated",
        Note::SnapshotInstalled { .. } => "snapshot-installed",
        Note::SnapshotTaken { .. } => "snapshot-taken",
        Note::SteppedDown { .. } => "stepped-down",
        Note::IllegalMessage { .. } => "illegal-message",
        Note::ConfigurationPending(_) => CONFIGURATION_PENDING,
        Note::ConfigurationActive(_) => CONFIGURATION_ACTIVE,
        Note::Mark(name) => name,
    }
}

/// Returns the coverage mark for a synchronization mode, and a second mark if the transactions come
/// from the on-disk log.
pub(crate) fn sync_marks(
    kind: SyncKind,
    source: SyncSource,
) -> (&'static str, Option<&'static str>) {
    let kind = match kind {
        SyncKind::EmptyDiff => "sync-empty-diff",
        SyncKind::Diff => "sync-diff",
        SyncKind::Trunc => "sync-trunc",
        SyncKind::TruncDiff => "sync-trunc-diff",
        SyncKind::Snap => "sync-snap",
    };
    let from_disk = (source == SyncSource::DiskLog).then_some("sync-diff-from-disk");
    (kind, from_disk)
}

/// Returns the learner that a ZAB note refers to, if any, for `ProtocolEvent::peer`.
pub(crate) fn note_peer(note: &zab::Note) -> Option<ServerId> {
    match note {
        zab::Note::SyncChosen { learner, .. } | zab::Note::LearnerUpToDate { learner } => {
            Some(ServerId(learner.0))
        }
        _ => None,
    }
}

/// Returns the kebab-case name of a note from the server's service layer (above ZAB), or the name
/// of a coverage mark.
pub(crate) fn service_note_name(note: &zabsim_server::Note) -> &'static str {
    use zabsim_server::Note;
    match note {
        Note::Applied { .. } => "applied",
        Note::Restored { .. } => "restored",
        Note::SessionExpiring { .. } => "session-expiring",
        Note::RefusedFromFuture { .. } => "refused-from-future",
        Note::SessionMoved { .. } => "session-moved",
        Note::Mark(name) => name,
    }
}
