//! Timeline entries as data. Report logic uses a [`TimelineEvent`], never its English text, so the
//! text in `timeline/wording.rs` can be reworded freely. Type and field names are stable.

pub(crate) mod stored;
mod wording;

use crate::{ProcessId, ServerId, SessionId, Time};
use serde::{Deserialize, Serialize};

/// The suffix of the stored text of [`TimelineEvent::FinalReads`].
pub const LAST_READS: &str = "for all that it holds";

/// The details of a [`TimelineEvent::Preempted`].
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Preemption {
    /// The thread's name, or its ID if the program has not named it.
    pub thread: String,
    /// The name of the place in the code, which a `preempt` fault accepts as its `site`.
    pub site: String,
    /// The source location of the site. It is empty if it is unknown.
    pub location: String,
    /// The time for which the thread stops, in microseconds.
    pub duration_us: u64,
    /// If the seed chose the preemption: the rest of a `preempt` fault that has the same effect.
    pub random: Option<PreemptionScript>,
}

/// Returns the deadline `due` of something that began at `from`, postponed by the preemptions in
/// between. `preemptions` has their starts and durations in microseconds, in order.
#[doc(hidden)]
pub fn deadline_after(preemptions: &[(Time, u64)], from: Time, due: Time) -> Time {
    preemptions
        .iter()
        .fold(due, |due, (start, us)| match *start <= due {
            true => due.plus(start.plus(*us).since(from.max(*start))),
            false => due,
        })
}

/// The keys with which a `preempt` fault repeats a random preemption.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[non_exhaustive]
pub struct PreemptionScript {
    /// The fault's `at`, in microseconds.
    pub at_us: u64,
    /// The fault's `thread`, if it needs one.
    pub thread: Option<String>,
    /// The fault's `skip`.
    pub skip: u32,
}

/// The event that a timeline entry reports. Its *subject* is the process named in the entry's
/// `who`.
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
    /// A thread of a program or real server stops for a while.
    Preempted(Preemption),
    /// The code of a program or real server gets sites at which its threads can be preempted.
    Instrumented {
        /// The mechanism and its version, such as `JVM agent 1`.
        method: String,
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
