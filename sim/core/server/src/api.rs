//! The types that a driver exchanges with a [`Server`](crate::Server).
//!
//! The server does no I/O. Its *driver*, usually the simulator, passes it inputs and performs its
//! effects. The *peer* is the server's instance of the ZAB protocol. A *learner* is a follower or
//! an observer.

use std::sync::Arc;
use zabsim_types::release::Release;
use zabsim_types::{ClientFrame, FRAME_BYTES_MAX, ServerFrame, SessionId, Zxid};

/// Identifies a client connection. The driver must never reuse an ID within a run.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct ConnId(pub u64);

impl ConnId {
    /// Marks requests that the leader generates itself. The driver must not use this ID.
    pub const NONE: ConnId = ConnId(u64::MAX);
}

/// An independently scheduled pipeline stage, corresponding to a thread in ZooKeeper.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum Stage {
    /// On the leader, validates requests against the tree and the outstanding changes, assigns
    /// zxids and proposes transactions (`PrepRequestProcessor`).
    Prepare,
    /// Applies committed transactions, fires watches and sends replies (`CommitProcessor`,
    /// `FinalRequestProcessor`).
    Apply,
    /// Serializes the next chunk of a snapshot.
    Snapshot,
}

/// A timer of the server. Setting a timer replaces its previous deadline.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum Timer {
    /// A timer of the ZAB peer.
    Zab(zab::Timer),
    /// Session housekeeping. The leader expires the sessions that have timed out and, if due,
    /// removes empty containers and expired TTL nodes. A learner reports its active sessions to the
    /// leader. Both expire their local sessions.
    Sessions,
    /// The server has had no leader for long enough to enter read-only mode.
    ReadOnly,
}

/// An event that the driver passes to [`Server::step`](crate::Server::step).
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Input {
    /// An input for the ZAB peer: boot, disk, election, link or message. The driver must pass the
    /// peer's timers as `Input::Timer` instead. It must never pass proposals or other application
    /// inputs, because only the server generates them.
    Zab(zab::Input),
    /// A timer fired.
    Timer(Timer),
    /// Run a stage that asked to be scheduled.
    Run(Stage),
    /// A client connected.
    ClientOpened {
        /// The new connection.
        conn: ConnId,
    },
    /// A client sent a frame.
    ClientFrame {
        /// The connection on which the frame arrived.
        conn: ConnId,
        /// The frame. It is boxed because inputs are moved often and few of them are frames.
        frame: Box<ClientFrame>,
    },
    /// A client connection broke, or the client closed it.
    ClientClosed {
        /// The connection that ended.
        conn: ConnId,
    },
    /// An operator expires a session immediately, as if its timeout had elapsed. This takes effect
    /// only on the leader or, for a local session, on the server that owns it.
    ExpireSession {
        /// The session to expire.
        session: SessionId,
    },
}

/// An action that the driver must perform. Effects must be performed in order.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Effect {
    /// An effect of the ZAB peer that the driver must perform or record: links, disk, election
    /// messages, `Fatal`, roles and notes. The server itself consumes application effects such as
    /// `Deliver`, `Restore` and `SyncDone`, and converts the peer's timers to `SetTimer`.
    Zab(zab::Effect),
    /// Set a timer, replacing its previous deadline.
    SetTimer {
        /// The timer to set.
        timer: Timer,
        /// The deadline, on this server's clock.
        at: zab::Time,
    },
    /// Run this stage with `Input::Run`, now or later. The server does not emit this effect again
    /// for the same stage until the stage has run.
    Schedule(Stage),
    /// Send a frame to a client.
    Frame {
        /// The connection to send on.
        conn: ConnId,
        /// The frame to send.
        frame: Box<ServerFrame>,
    },
    /// Close a client's connection. Frames that were sent before this effect still arrive.
    CloseClient {
        /// The connection to close.
        conn: ConnId,
    },
    /// Information for checks and timelines. It requires no action.
    Note(Note),
}

/// An event of interest to checks and timelines, emitted in the step in which it occurs.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Note {
    /// A transaction was applied to the tree, possibly during replay.
    Applied {
        /// The transaction's zxid.
        zxid: Zxid,
        /// The digest of the state after the transaction, which is equal on all servers at the same
        /// zxid. `None` while the log is being replayed over a fuzzy snapshot (one written during
        /// updates), because the state then corresponds to no single zxid.
        digest: Option<u64>,
        /// True if the transaction is known to be committed, false if it was replayed from this
        /// server's own log.
        committed: bool,
    },
    /// The state was replaced by a snapshot.
    Restored {
        /// The snapshot's zxid.
        zxid: Zxid,
    },
    /// The leader queued the expiry of a session that timed out.
    SessionExpiring {
        /// The expiring session.
        session: SessionId,
    },
    /// A client was refused because it has seen a later zxid than this server has applied.
    RefusedFromFuture {
        /// The last zxid that the client has seen.
        seen: Zxid,
        /// The last zxid that this server has applied.
        applied: Zxid,
    },
    /// A request was rejected because its session has moved to another connection.
    SessionMoved {
        /// The session that moved.
        session: SessionId,
    },
    /// A coverage mark: execution reached the named code path.
    Mark(&'static str),
}

/// The configuration of a server.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Config {
    /// The configuration of the ZAB peer.
    pub zab: zab::Config,
    /// The minimum and maximum session timeout, in milliseconds. ZooKeeper's defaults are 2 and 20
    /// ticks.
    pub session_timeout_ms: (u32, u32),
    /// Maximum number of transactions that one run of `Stage::Apply` applies. Must be positive.
    pub apply_batch: usize,
    /// Maximum number of nodes that one run of `Stage::Snapshot` serializes.
    pub snapshot_chunk_nodes: usize,
    /// Hashed with a session ID to derive the session's password. It is not secret in a simulation.
    pub password_salt: u64,
    /// Interval at which the leader removes empty containers and expired TTL nodes, in milliseconds
    /// (ZooKeeper: 60 s). The removal runs on the session timer, so it can be up to one tick late.
    pub sweep_interval_ms: u32,
    /// Settings that affect responses to clients.
    pub rules: Rules,
    /// Whether new sessions are local to their server (`localSessionsEnabled`).
    pub local_sessions: bool,
    /// Whether a local session becomes global when it creates an ephemeral node. If false, the
    /// create fails (`localSessionsUpgradingEnabled`).
    pub upgrade_local_sessions: bool,
    /// Whether a server without a quorum serves reads to clients that opt in
    /// (`readonlymode.enabled`).
    pub read_only_mode: bool,
}

/// Settings that affect responses to clients. They must be equal on all servers of an ensemble.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Rules {
    /// The ZooKeeper release whose changes of behavior the server has.
    pub release: Release,
    /// Whether TTL nodes are enabled (`zookeeper.extendedTypesEnabled`). Containers are always
    /// enabled.
    pub extended_types: bool,
    /// Whether hard quota limits are enforced (`enforceQuota`). Usage is counted either way.
    pub enforce_quota: bool,
    /// The content of `/zookeeper/config` before the first reconfiguration. `None` disables
    /// reconfiguration (`reconfigEnabled`).
    pub first_configuration: Option<Arc<str>>,
    /// The super user's digest, `user:base64(SHA1(user:password))`, or `None` for no super user
    /// (`zookeeper.DigestAuthenticationProvider.superDigest`).
    pub super_digest: Option<Arc<str>>,
    /// Whether a client's `deleteContainer` is limited to containers and TTL nodes and requires
    /// `DELETE` on the parent. ZooKeeper 3.9.5 lets any client remove any childless, non-ephemeral
    /// node this way. It has no effect on a release that rejects the request.
    pub guard_delete_container: bool,
    /// Maximum size of a request frame, in bytes (`jute.maxbuffer`). The server closes a connection
    /// that sends a larger one.
    pub frame_bytes_max: usize,
    /// The initial value of each node's sequence counter. Use it to test overflow, which in
    /// ZooKeeper takes two billion creates under one parent.
    pub first_sequence: i32,
    /// The version of a node's data or ACL after its first change. Use it to test overflow.
    /// ZooKeeper always uses 1.
    pub first_version: i32,
    /// Maximum number of client connections per server, or 0 for no limit. Further connections are
    /// closed without a reply. ZooKeeper's `maxClientCnxns` (default 60) instead counts per
    /// address.
    pub connections_max: u32,
    /// Number of pending requests above which a server stops reading from connections that are
    /// awaiting a reply (`globalOutstandingLimit`).
    pub outstanding_max: u32,
    /// Age in milliseconds at which a container that never had a child is removed. 0 means never, and
    /// `None` the default of the release (`znode.container.maxNeverUsedIntervalMs`).
    pub unused_container_ms: Option<u32>,
}

impl Rules {
    /// Returns `unused_container_ms`, or else the default of the release.
    pub fn unused_container_age_ms(&self) -> u32 {
        (self.unused_container_ms).unwrap_or(self.release.unused_container_ms())
    }
}

impl Default for Rules {
    fn default() -> Rules {
        Rules {
            release: Release::LATEST,
            extended_types: true,
            enforce_quota: false,
            first_configuration: None,
            super_digest: None,
            guard_delete_container: true,
            frame_bytes_max: FRAME_BYTES_MAX,
            first_sequence: 0,
            first_version: 1,
            connections_max: 0,
            outstanding_max: 1_000,
            unused_container_ms: None,
        }
    }
}
