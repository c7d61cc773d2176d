//! Timeline entries as data. Report logic uses a [`TimelineEvent`], never its English text, so the
//! text in `timeline/wording.rs` can be reworded freely. Type and field names are stable.
//!
//! [`TimelineEntry`] is in the released API, so adding a field would be a breaking change. In
//! memory, the event is therefore a suffix of [`TimelineEntry::what`]. Use [`TimelineEntry::event`]
//! and [`TimelineEntry::text`] to read the two parts. In JSON the event is a separate `event`
//! object.

mod stored;
mod wording;

use crate::run::{ELECTED, STARTS_AGAIN, TimelineEntry, Topic};
use crate::{ProcessId, ServerId, SessionId, Time};
use serde::{Deserialize, Serialize};

/// The suffix of the stored text of [`TimelineEvent::FinalReads`].
pub const LAST_READS: &str = "for all that it holds";

/// The event that a timeline entry reports. Its *subject* is the process named in the entry's
/// [`who`](TimelineEntry::who).
///
/// Fields named `action`, `reason`, `summary` or `disk` hold English text for display only.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(tag = "type", rename_all = "kebab-case")]
#[non_exhaustive]
pub enum TimelineEvent {
    /// Fault injection ends and all active faults are reverted.
    FaultsEnded,
    /// A client starts to read the final state of a real server.
    FinalReads {
        /// The client's name.
        client: String,
    },
    /// A check fails.
    Violated {
        /// The check's name.
        check: String,
    },
    /// A fault is injected, or the script reaches a mark.
    FaultInjected {
        /// The fault's label in the scenario.
        label: String,
        /// The fault's effect.
        action: String,
        /// When the fault was due, if it had to wait for a target.
        due_us: Option<Time>,
    },
    /// A lasting fault is reverted.
    FaultEnded {
        /// The fault's label in the scenario.
        label: String,
        /// The fault's effect. `None` in runs that were stored before events had types.
        action: Option<String>,
    },
    /// A server starts a leader election.
    Looking {
        /// Why it left its leader. `None` if it had none.
        reason: Option<String>,
    },
    /// A server wins an election. No quorum has acknowledged it yet.
    Elected,
    /// A quorum acknowledges a leader.
    LeaderEstablished {
        /// The leader's epoch.
        epoch: u32,
    },
    /// A leader steps down.
    SteppedDown {
        /// The reason for stepping down.
        reason: String,
    },
    /// A server becomes a follower.
    Following {
        /// Its leader.
        leader: ServerId,
    },
    /// A server becomes an observer.
    Observing {
        /// Its leader.
        leader: ServerId,
    },
    /// A server or a client crashes.
    Crashed {
        /// A description of the crash's effect on a server's unsynced writes.
        disk: Option<String>,
        /// The number of a client's requests that were in flight.
        in_flight: u32,
    },
    /// A server restarts.
    Restarted,
    /// The scenario probably does not test what its author intended.
    Warning {
        /// The problem and its remedy.
        summary: String,
    },
    /// A program starts or restarts. Runs of earlier releases have a display-only entry instead.
    ProgramStarted,
    /// A program begins a period of TCP connections, or of refused attempts, to one port of another
    /// host. Connections that overlap or follow each other closely share one period. Connections to
    /// ZooKeeper's client port appear as sessions instead.
    PeerConnections {
        /// The name of the other host.
        peer: String,
        /// The port on the other host.
        port: u16,
        /// The number of connections, or of refused attempts.
        count: u32,
        /// The length of the period.
        duration_us: u64,
        /// How the last connection ends.
        end: ConnectionEnd,
    },
    /// A program exits with an error, is killed, or hangs.
    ProgramFailed {
        /// How it ended.
        summary: String,
    },
    /// The leader expires a session.
    LeaderExpiredSession {
        /// The session.
        session: SessionId,
        /// The name of the session's client, if it is known.
        owner: Option<String>,
        /// Whether that client already had a newer session.
        superseded: bool,
    },
    /// A client opens a session.
    SessionOpened {
        /// The server that it connected to.
        server: ServerId,
        /// Whether that server is in read-only mode.
        read_only: bool,
        /// Whether this is the client's first session.
        first: bool,
        /// The client number that identifies this session in the history and in check messages.
        /// `None` unless the subject is a program.
        client: Option<ProcessId>,
    },
    /// A client learns that its session has expired.
    SessionExpired {
        /// The session.
        session: SessionId,
    },
    /// A client loses its connection.
    ConnectionLost {
        /// The server that it was connected to, if any.
        server: Option<ServerId>,
        /// The number of requests that were in flight.
        in_flight: u32,
        /// Whether the server closed the connection because of a `check` outside a `multi`.
        lone_check: bool,
    },
    /// A client resumes its session on a new connection.
    Reconnected {
        /// The server that it connected to.
        server: ServerId,
        /// Whether that server is in read-only mode.
        read_only: bool,
        /// How long the client was disconnected. `None` if it moved without losing a connection.
        after_us: Option<u64>,
    },
    /// A client or a program acquires a lock, leadership or another resource.
    Held {
        /// The kind of resource.
        kind: HoldKind,
        /// The recipe's path, or the claim's name.
        object: String,
        /// How the hold will end.
        end: HoldEnd,
    },
    /// A client gives up a resource because the client can no longer be sure that it is the holder.
    HoldLost {
        /// The kind of resource.
        kind: HoldKind,
        /// The recipe's path.
        object: String,
    },
    /// A resource rejects a write because its fencing token is stale.
    WriteFenced {
        /// The path of the lock or election that guards the resource.
        object: String,
    },
    /// A client deletes the znode that represents another client's lock or leadership.
    DeletedHoldersNode {
        /// The znode.
        path: String,
        /// The name of the client that created it.
        owner: String,
    },
    /// A client completes an operation.
    Operation {
        /// The paths that the operation involves.
        paths: Vec<String>,
        /// The request and its result.
        summary: String,
    },
    /// A display-only entry, such as a program's output, which is classified only by its topic.
    /// Unknown event types from later versions also deserialize to this variant.
    #[serde(other)]
    Other,
}

/// The kind of resource that a client can hold.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum HoldKind {
    /// A lock, or a permit of a semaphore.
    Lock,
    /// Leadership in an election recipe.
    Leadership,
    /// A place inside a double barrier.
    Barrier,
    /// A resource that the application under test reports holding.
    Claim,
}

/// How a hold ends.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(tag = "type", rename_all = "kebab-case")]
#[non_exhaustive]
pub enum HoldEnd {
    /// The holder releases it.
    Released {
        /// How long it was held.
        after_us: u64,
    },
    /// The holder gives it up after losing its connection.
    Lost,
    /// The holder crashes.
    HolderCrashed,
    /// The holder's session expires without the holder noticing.
    SessionExpired {
        /// When the leader expired the session.
        at_us: Time,
    },
    /// The hold is a lease, which its holder never releases.
    Lease,
    /// It lasts until the run ends.
    EndOfRun,
}

/// How a TCP connection between hosts ends, for the program that opened it.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum ConnectionEnd {
    /// The program closes it.
    Closed,
    /// The peer closes it. The peer's kernel also does so if the peer's process ends.
    ClosedByPeer,
    /// The program receives a reset.
    Reset,
    /// TCP's retransmission or keepalive timeout expires.
    TimedOut,
    /// The program exits or is killed.
    ProgramEnded,
    /// The peer refuses it, so it never opens.
    Refused,
    /// It lasts until the run ends.
    EndOfRun,
}

/// Separates an entry's text from its event. The text may contain this character, but the event's
/// JSON escapes it, so the last occurrence is always the separator.
const SEPARATOR: char = '\u{1f}';

impl TimelineEvent {
    /// The stored text of an event that gets no JSON suffix, or `None` for all other events. Users
    /// of the released API recognize these events by comparing [`TimelineEntry::what`] with a
    /// public constant, and a suffix would break that comparison.
    fn released_text(&self) -> Option<String> {
        match self {
            TimelineEvent::Elected => Some(ELECTED.into()),
            TimelineEvent::Restarted => Some(STARTS_AGAIN.into()),
            TimelineEvent::FinalReads { client } => {
                Some(format!("is asked by {client} {LAST_READS}"))
            }
            _ => None,
        }
    }
}

impl TimelineEntry {
    /// Creates an entry for an event.
    pub fn new(at: Time, who: String, topic: Topic, event: &TimelineEvent) -> TimelineEntry {
        let what = encode_text_and_event(topic, event.to_string(), event);
        TimelineEntry {
            at,
            who,
            topic,
            what,
        }
    }

    /// Creates a display-only entry. Its event is [`TimelineEvent::Other`].
    pub fn note(at: Time, who: String, topic: Topic, text: String) -> TimelineEntry {
        let what = encode_text_and_event(topic, text, &TimelineEvent::Other);
        TimelineEntry {
            at,
            who,
            topic,
            what,
        }
    }

    /// The event that the entry reports. For a run stored before events had types, the event is
    /// parsed from the text.
    pub fn event(&self) -> TimelineEvent {
        let (text, event) = self.split();
        event.unwrap_or_else(|| stored::event(self.topic, text))
    }

    /// The entry in English, in the current wording.
    pub fn text(&self) -> String {
        match self.event() {
            TimelineEvent::Other => self.split().0.to_owned(),
            event => event.to_string(),
        }
    }

    /// Like [`TimelineEntry::text`], without session IDs and generated fault labels.
    pub fn short_text(&self) -> String {
        match self.event() {
            TimelineEvent::Other => self.split().0.to_owned(),
            event => event.short_text(),
        }
    }

    /// Splits `what` into the text and the event. The event is `None` if there is no suffix.
    fn split(&self) -> (&str, Option<TimelineEvent>) {
        let parts = self
            .what
            .rsplit_once(SEPARATOR)
            .filter(|_| !is_output(self.topic));
        let parts = parts.and_then(|(text, json)| Some((text, serde_json::from_str(json).ok()?)));
        parts.unwrap_or((&self.what, None))
    }
}

/// Whether the entry holds a program's output. Output has no event suffix and is never parsed for
/// one, so a program cannot forge an event.
fn is_output(topic: Topic) -> bool {
    matches!(topic, Topic::Output | Topic::ErrorOutput)
}

/// Builds the value of [`TimelineEntry::what`].
fn encode_text_and_event(topic: Topic, text: String, event: &TimelineEvent) -> String {
    if is_output(topic) {
        return text;
    }
    event.released_text().unwrap_or_else(|| {
        let json = serde_json::to_string(event).expect("an event has only string keys");
        format!("{text}{SEPARATOR}{json}")
    })
}

/// The JSON form of a [`TimelineEntry`].
#[derive(Serialize, Deserialize)]
pub(crate) struct StoredEntry {
    at_us: Time,
    who: String,
    topic: Topic,
    what: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    event: Option<TimelineEvent>,
}

impl From<TimelineEntry> for StoredEntry {
    fn from(entry: TimelineEntry) -> StoredEntry {
        let (text, event) = entry.split();
        let released = || Some(entry.event()).filter(|event| event.released_text().is_some());
        StoredEntry {
            at_us: entry.at,
            topic: entry.topic,
            what: text.to_owned(),
            event: event.or_else(released),
            who: entry.who,
        }
    }
}

impl From<StoredEntry> for TimelineEntry {
    fn from(stored: StoredEntry) -> TimelineEntry {
        TimelineEntry {
            at: stored.at_us,
            who: stored.who,
            topic: stored.topic,
            what: match stored.event {
                Some(event) => encode_text_and_event(stored.topic, stored.what, &event),
                None => stored.what,
            },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn user_text_cannot_pose_as_an_event() {
        let text = format!("a: b{SEPARATOR}{{\"type\":\"elected\"}}");
        for topic in [Topic::Output, Topic::Mark] {
            let entry = TimelineEntry::note(Time::ZERO, "app".into(), topic, text.clone());
            assert_eq!(
                (entry.event(), entry.text()),
                (TimelineEvent::Other, text.clone())
            );
            let json = serde_json::to_string(&entry).expect("JSON conversion succeeds");
            assert_eq!(
                serde_json::from_str::<TimelineEntry>(&json).ok(),
                Some(entry)
            );
        }
    }

    #[test]
    fn released_constants_still_match_their_entries() {
        let entry = |topic, event: TimelineEvent| {
            let entry = TimelineEntry::new(Time::ZERO, "s1".into(), topic, &event);
            assert_eq!(entry.event(), event);
            entry.what
        };
        assert_eq!(entry(Topic::Role, TimelineEvent::Elected), ELECTED);
        assert_eq!(
            entry(Topic::Process, TimelineEvent::Restarted),
            STARTS_AGAIN
        );
        let reads = TimelineEvent::FinalReads {
            client: "c4".into(),
        };
        assert!(entry(Topic::Phase, reads).ends_with(LAST_READS));
    }
}
