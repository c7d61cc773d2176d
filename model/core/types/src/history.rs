//! The history of what clients observed, which is the input of the checks.
//!
//! The format follows the histories recorded from real servers: one event per line, with
//! invocations and completions in real-time order.

use crate::{
    ClaimEvent, ErrorCode, Op, OpResult, RecipeStep, Reply, ServerId, SessionId, Time, WatchEvent,
    Xid, ZPath, Zxid,
};
use serde::{Deserialize, Serialize};

/// Identifies a client of the run, starting at 1.
#[derive(
    Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default, Serialize, Deserialize,
)]
#[serde(transparent)]
pub struct ProcessId(pub u32);

/// Identifies an unmodified program in the run, starting at 1.
#[derive(
    Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default, Serialize, Deserialize,
)]
#[serde(transparent)]
pub struct ProgramId(pub u32);

/// Pairs a completion with its invocation. It is unique within a history.
#[derive(
    Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default, Serialize, Deserialize,
)]
#[serde(transparent)]
pub struct CallId(pub u64);

/// The data that the gate recipe stores in its node while the gate is closed.
pub const GATE_CLOSED: &str = "closed";

/// One event of a history. Its position in the history defines the real-time order.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct HistoryEvent {
    /// The virtual time of the event.
    #[serde(rename = "time_us")]
    pub time: Time,
    /// The client at which the event occurred.
    pub process: ProcessId,
    /// The client's current session, or `NONE` before its first.
    pub session: SessionId,
    /// The event's type and details.
    #[serde(flatten)]
    pub kind: HistoryKind,
}

/// The type and details of an event that a client observed.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", tag = "type")]
pub enum HistoryKind {
    /// The program submitted a request.
    Invoke {
        /// Identifies the call in the history.
        id: CallId,
        /// The requested operation.
        request: Op,
    },
    /// A call succeeded, or a failed multi returned its error list.
    Ok {
        /// The call that completed.
        id: CallId,
        /// For a write, its transaction. For a read, the state that it saw.
        zxid: Zxid,
        /// The request's number on its connection.
        xid: Xid,
        /// The client's connection number, starting at 1.
        conn: u32,
        /// The server's reply.
        result: Reply,
    },
    /// A call failed with a definite error from the server.
    Fail {
        /// The call that completed.
        id: CallId,
        /// As for `Ok`. A failed write also takes a zxid.
        zxid: Zxid,
        /// The request's number on its connection.
        xid: Xid,
        /// The client's connection number, starting at 1.
        conn: u32,
        /// The error that the server returned.
        error: ErrorCode,
    },
    /// A call ended without a reply. A write may have taken effect, may do so later, or may never.
    Info {
        /// The call that ended.
        id: CallId,
        /// The reason: `ConnectionLoss`, `SessionExpired` or `AuthFailed`.
        error: ErrorCode,
        /// Whether the request was sent. If not, it certainly had no effect.
        sent: bool,
        /// The request's xid, which distinguishes the request from identical ones in the log.
        /// `None` if the request was not sent or the client crashed.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        xid: Option<Xid>,
    },
    /// A watch event was delivered to the program.
    Watch {
        /// The triggering transaction, or `None` for a catch-up event.
        zxid: Option<Zxid>,
        /// The number of the connection on which the event arrived.
        conn: u32,
        /// The event's type and path.
        event: WatchEvent,
    },
    /// The session's state changed.
    Session {
        /// The state change.
        change: SessionChange,
    },
    /// A recipe, such as a lock or a queue, recorded a step.
    Recipe(RecipeEvent),
    /// A claim (a holder's assumption that it holds a resource) started or ended. The event's
    /// process is 0 if the holder is not a client of the run.
    Claim(ClaimEvent),
}

impl HistoryKind {
    /// The `Ok` or `Fail` event for a reply, given its xid, connection number and header zxid.
    pub fn answered(
        id: CallId,
        (xid, conn, zxid): (Xid, u32, Zxid),
        result: OpResult,
    ) -> HistoryKind {
        match result {
            Ok(result) => HistoryKind::Ok {
                id,
                zxid,
                xid,
                conn,
                result,
            },
            Err(error) => HistoryKind::Fail {
                id,
                zxid,
                xid,
                conn,
                error,
            },
        }
    }
}

/// How a session's state changed, as its client sees it.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", tag = "change")]
pub enum SessionChange {
    /// Connected to a server, with a new or a reattached session.
    Connected {
        /// The server that accepted the connection.
        server: ServerId,
        /// The client's connection number, starting at 1.
        conn: u32,
        /// The negotiated timeout, in milliseconds.
        timeout_ms: u32,
        /// Whether the session had existed before.
        reattached: bool,
        /// Whether the server is in read-only mode.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        read_only: bool,
    },
    /// The reply to `SetWatches` arrived, so the client's watches are registered again.
    WatchesSet {
        /// The last zxid that the client had seen, as sent in `SetWatches`.
        relative: Zxid,
        /// Last transaction applied at the server when it re-registered the watches.
        zxid: Zxid,
        /// The client's connection number.
        conn: u32,
    },
    /// An external client listed the watches to register on its connection.
    ///
    /// Directly after `Connected`, this event occurs with empty lists, which resets the client's
    /// earlier watches and identities. Each later `SetWatches` request produces one more event.
    WatchesNamed(Box<NamedWatches>),
    /// The connection broke.
    Disconnected,
    /// A server reported that the session has expired.
    Expired,
    /// Authentication failed. The client abandons the session, which then times out.
    AuthFailed,
    /// The client closed the session.
    Closed,
}

/// The watches that a client re-registers with `SetWatches`.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct NamedWatches {
    /// The last zxid that the client reports having seen.
    pub relative: Zxid,
    /// Paths with a data watch on an existing node.
    pub data: Vec<ZPath>,
    /// Paths with a watch on an absent node.
    pub exists: Vec<ZPath>,
    /// Paths with a child watch.
    pub child: Vec<ZPath>,
    /// Paths with a persistent watch.
    pub persistent: Vec<ZPath>,
    /// Paths with a persistent recursive watch.
    pub recursive: Vec<ZPath>,
}

impl NamedWatches {
    /// All paths, list by list.
    pub fn paths(&self) -> impl Iterator<Item = &ZPath> {
        let lists = [
            &self.data,
            &self.exists,
            &self.child,
            &self.persistent,
            &self.recursive,
        ];
        lists.into_iter().flatten()
    }
}

/// A step of a recipe, such as acquiring a lock. It is recorded at the moment when the application
/// would act on the step.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct RecipeEvent {
    /// The path of the lock, election, queue or other object.
    pub object: ZPath,
    /// The step that occurred.
    pub step: RecipeStep,
}
