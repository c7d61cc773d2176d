//! The frames exchanged between a client and its server. `zabsim-wire` encodes them in ZooKeeper's
//! wire format.

use crate::{Op, OpResult, ServerId, SessionId, Xid, ZPath, Zxid};
use serde::{Deserialize, Serialize};
use std::fmt;

/// The default maximum frame size, in bytes (`jute.maxbuffer`).
pub const FRAME_BYTES_MAX: usize = 0xf_ffff;

/// A frame from a client to a server. It is serializable because a saved run includes the frames of
/// external clients.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ClientFrame {
    /// The first frame of every connection.
    Connect(ConnectRequest),
    /// A request. The server replies in arrival order.
    Request {
        /// The request's number, which the reply echoes.
        xid: Xid,
        /// The operation to perform.
        op: Op,
    },
    /// A heartbeat, to which the server replies with `Pong`.
    Ping,
    /// Re-registers the session's watches on a new connection (xid −8). The server sends catch-up
    /// events for changes after `relative`.
    SetWatches {
        /// The last zxid that the client saw in a reply header.
        relative: Zxid,
        /// Paths with a data watch from `getData` (or `exists` on a present node).
        data: Vec<ZPath>,
        /// Paths with a watch on an absent node.
        exists: Vec<ZPath>,
        /// Paths with a child watch.
        child: Vec<ZPath>,
        /// Paths with a persistent watch (`setWatches2`). They get no catch-up events.
        persistent: Vec<ZPath>,
        /// Paths with a persistent recursive watch. They get no catch-up events.
        recursive: Vec<ZPath>,
    },
}

/// A request to open a new session or reattach an existing one.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct ConnectRequest {
    /// The highest zxid that the client has seen. A server whose last zxid is lower refuses the
    /// connection.
    pub last_zxid_seen: Zxid,
    /// The requested session timeout, in milliseconds.
    pub timeout_ms: u32,
    /// The session to reattach; `NONE` for a new one.
    pub session: SessionId,
    /// The session's password. It is ignored for a new session.
    pub password: [u8; 16],
    /// Whether the client accepts a read-only server.
    pub read_only: bool,
}

/// The reply to `Connect`. The session `NONE` with timeout 0 means that the session has expired.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ConnectReply {
    /// The negotiated timeout in milliseconds, or 0 if the session has expired.
    pub timeout_ms: u32,
    /// The new or reattached session.
    pub session: SessionId,
    /// The password for reattaching the session.
    pub password: [u8; 16],
    /// The server that replied.
    pub server: ServerId,
    /// Whether the server is in read-only mode.
    pub read_only: bool,
}

/// A frame from a server to a client.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ServerFrame {
    /// The reply to `Connect`.
    Connected(ConnectReply),
    /// The reply to a request.
    Reply {
        /// The request's number.
        xid: Xid,
        /// For a write, its transaction. For a read, the server's last applied transaction.
        zxid: Zxid,
        /// The request's result.
        result: OpResult,
    },
    /// A watch fired.
    Event {
        /// The triggering transaction, or `None` (−1 on the wire) for a catch-up event.
        zxid: Option<Zxid>,
        /// The event's type and path.
        event: WatchEvent,
    },
    /// The reply to `Ping`.
    Pong {
        /// The last transaction applied at the server.
        zxid: Zxid,
    },
    /// The reply to `SetWatches`, which follows its catch-up events.
    WatchesSet {
        /// The last transaction applied at the server.
        zxid: Zxid,
    },
}

/// The type of a watch event (`Watcher.Event.EventType`).
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum WatchKind {
    /// The node was created (wire value 1).
    NodeCreated,
    /// The node was deleted (wire value 2).
    NodeDeleted,
    /// The node's data was set (wire value 3).
    NodeDataChanged,
    /// A child was created or deleted (wire value 4).
    NodeChildrenChanged,
    /// `removeWatches` removed the data watches (value 5). The client library generates this.
    DataWatchRemoved,
    /// `removeWatches` removed the child watches (value 6). The client library generates this.
    ChildWatchRemoved,
    /// `removeWatches` removed the persistent watches (value 7). The client library generates this.
    PersistentWatchRemoved,
}

impl fmt::Display for WatchKind {
    /// Writes ZooKeeper's name for the event type.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self, f)
    }
}

impl WatchKind {
    /// Whether the client library generates this event. Servers never send it, and histories never
    /// contain it.
    pub const fn is_local(self) -> bool {
        matches!(
            self,
            WatchKind::DataWatchRemoved
                | WatchKind::ChildWatchRemoved
                | WatchKind::PersistentWatchRemoved
        )
    }
}

/// A watch notification.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct WatchEvent {
    /// The type of the change.
    pub kind: WatchKind,
    /// The node that changed.
    pub path: ZPath,
}
