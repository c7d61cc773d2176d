//! The service's operations and their replies.

use crate::{Acl, AddWatchMode, ErrorCode, Id, Stat, WatcherType, ZPath};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// A node's data. `None` is Java's null, which ZooKeeper distinguishes from empty data although
/// both have length 0.
pub type Data = Option<Arc<[u8]>>;

/// The kind of node to create (`org.apache.zookeeper.CreateMode`).
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum CreateMode {
    /// A node that exists until it is deleted.
    Persistent,
    /// A node that is deleted when its session ends.
    Ephemeral,
    /// A persistent node whose name ends in a sequence number.
    PersistentSequential,
    /// An ephemeral node whose name ends in a sequence number.
    EphemeralSequential,
    /// A node that the servers remove after its last child is deleted (`createContainer`).
    Container,
    /// A node that the servers remove once it is childless and unmodified for its TTL
    /// (`createTTL`).
    PersistentWithTtl {
        /// The time to live, in milliseconds. It must be from 1 to
        /// [`MAX_TTL_MS`](CreateMode::MAX_TTL_MS).
        ttl_ms: i64,
    },
    /// A TTL node whose name ends in a sequence number.
    PersistentSequentialWithTtl {
        /// The time to live, in milliseconds.
        ttl_ms: i64,
    },
    /// A mode that the wire format can express but that always fails with `BadArguments`: unknown
    /// flags, or a TTL with the flags of a non-TTL mode.
    Invalid {
        /// The flags in the request.
        flags: i32,
        /// The TTL in the request in milliseconds, or `None` if it has none.
        ttl_ms: Option<i64>,
    },
    /// A container whose name ends in a sequence number. The Java client has no such mode, but
    /// `createContainer` accepts sequential flags.
    ContainerSequential,
}

impl CreateMode {
    /// The maximum TTL in milliseconds, which has 40 bits.
    pub const MAX_TTL_MS: i64 = 0xff_ffff_ffff;

    /// Whether the node is deleted when its session ends.
    pub const fn is_ephemeral(self) -> bool {
        matches!(
            self,
            CreateMode::Ephemeral | CreateMode::EphemeralSequential
        )
    }

    /// Whether a sequence number is appended to the node's name.
    pub const fn is_sequential(self) -> bool {
        matches!(
            self,
            CreateMode::PersistentSequential
                | CreateMode::EphemeralSequential
                | CreateMode::PersistentSequentialWithTtl { .. }
                | CreateMode::ContainerSequential
        )
    }

    /// Whether the servers remove the node after its last child is deleted.
    pub const fn is_container(self) -> bool {
        matches!(
            self,
            CreateMode::Container | CreateMode::ContainerSequential
        )
    }

    /// The requested TTL in milliseconds, valid or not. `None` if the mode has no TTL.
    pub const fn ttl_ms(self) -> Option<i64> {
        match self {
            CreateMode::PersistentWithTtl { ttl_ms }
            | CreateMode::PersistentSequentialWithTtl { ttl_ms } => Some(ttl_ms),
            CreateMode::Invalid { ttl_ms, .. } => ttl_ms,
            _ => None,
        }
    }

    /// Whether the reply always includes the `Stat`, as for `createContainer` and `createTTL`.
    pub const fn replies_with_stat(self) -> bool {
        self.is_container() || self.ttl_ms().is_some()
    }
}

/// The guarantee that a `sync` provides.
#[derive(
    Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default, Serialize, Deserialize,
)]
#[serde(rename_all = "snake_case")]
pub enum SyncMode {
    /// As in ZooKeeper, the leader responds without consulting a quorum, so a deposed leader may
    /// respond (ZOOKEEPER-1675).
    #[default]
    Leader,
    /// The leader first confirms its leadership with a quorum, so a following read is linearizable.
    Quorum,
}

/// A client request. An expected `version` of −1 matches any version.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", tag = "op")]
pub enum Op {
    /// Creates a node.
    Create {
        /// The node's path. A sequential mode appends ten digits.
        path: ZPath,
        /// The initial data.
        data: Data,
        /// The kind of node.
        mode: CreateMode,
        /// Whether the reply carries the `Stat` (`create2`).
        with_stat: bool,
        /// The node's ACL.
        #[serde(default, skip_serializing_if = "Acl::is_open")]
        acl: Acl,
    },
    /// Deletes a childless node.
    Delete {
        /// The node's path.
        path: ZPath,
        /// The expected data version, or −1 for any.
        version: i32,
    },
    /// Replaces a node's data.
    SetData {
        /// The node's path.
        path: ZPath,
        /// The new data.
        data: Data,
        /// The expected data version, or −1 for any.
        version: i32,
    },
    /// Reads a node's data.
    GetData {
        /// The node's path.
        path: ZPath,
        /// Whether to set a data watch.
        watch: bool,
    },
    /// Reads a node's `Stat`.
    Exists {
        /// The node's path.
        path: ZPath,
        /// Whether to set a data watch, even if the node does not exist.
        watch: bool,
    },
    /// Lists a node's children.
    GetChildren {
        /// The parent's path.
        path: ZPath,
        /// Whether to set a child watch.
        watch: bool,
        /// Whether the reply carries the `Stat` (`getChildren2`).
        with_stat: bool,
    },
    /// A barrier, after which the session's reads reflect everything that the leader had proposed.
    Sync {
        /// A path, which the reply only echoes.
        path: ZPath,
        /// The guarantee to provide.
        mode: SyncMode,
    },
    /// Checks a node's version. Outside a multi, it fails with `Unimplemented`.
    Check {
        /// The node's path.
        path: ZPath,
        /// The expected data version, or −1 for any.
        version: i32,
    },
    /// Executes create, delete, setData and check operations atomically, under one zxid.
    Multi {
        /// The operations, in order. Each sees the effects of the earlier ones.
        ops: Vec<Op>,
    },
    /// Ends the session and removes its ephemerals.
    CloseSession,
    /// Reads a node's access control list.
    GetAcl {
        /// The node's path.
        path: ZPath,
    },
    /// Replaces a node's access control list. Not allowed in a multi.
    SetAcl {
        /// The node's path.
        path: ZPath,
        /// The new ACL.
        acl: Acl,
        /// The expected ACL version (`aversion`), or −1 for any.
        version: i32,
    },
    /// Adds an identity to the connection (xid −4). Takes no zxid; a failure closes the connection.
    AddAuth {
        /// The authentication scheme, such as `digest`.
        scheme: Arc<str>,
        /// The credential, such as `user:password`.
        auth: Arc<str>,
    },
    /// Lists the connection's identities.
    WhoAmI,
    /// Deletes a childless container or TTL node. The leader's periodic cleanup sends this request.
    DeleteContainer {
        /// The node's path.
        path: ZPath,
    },
    /// Sets a persistent watch.
    AddWatch {
        /// The path to watch. The node need not exist.
        path: ZPath,
        /// Whether the watch is recursive.
        mode: AddWatchMode,
    },
    /// Removes watches of this connection.
    RemoveWatches {
        /// The watched path.
        path: ZPath,
        /// The type of watches to remove.
        kind: WatcherType,
    },
    /// Checks that this connection has a matching watch.
    CheckWatches {
        /// The watched path.
        path: ZPath,
        /// The type of watches to look for.
        kind: WatcherType,
    },
    /// Executes several getData and getChildren operations, each with its own result.
    MultiRead {
        /// The operations, in order.
        ops: Vec<Op>,
    },
    /// Lists the session's ephemerals.
    GetEphemerals {
        /// The prefix that the returned paths must have.
        prefix: ZPath,
    },
    /// Counts a node's descendants.
    GetAllChildrenNumber {
        /// The node's path.
        path: ZPath,
    },
    /// Changes the ensemble's members. Read the configuration with `getData` of
    /// [`CONFIG_NODE`](crate::CONFIG_NODE).
    Reconfig {
        /// Comma-separated configuration lines of the servers to add or update, if any.
        joining: Option<Arc<str>>,
        /// Comma-separated IDs of the servers to remove, if any.
        leaving: Option<Arc<str>>,
        /// A full configuration. If present, `joining` and `leaving` are ignored.
        new_members: Option<Arc<str>>,
        /// The expected configuration version, or −1 for any.
        from_config: i64,
    },
}

/// An operation without its arguments: for tables, triggers and counters.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[allow(missing_docs, reason = "the variants are documented in `Op`")]
pub enum OpKind {
    Create,
    Delete,
    SetData,
    GetData,
    Exists,
    GetChildren,
    Sync,
    Check,
    Multi,
    CloseSession,
    GetAcl,
    SetAcl,
    AddAuth,
    WhoAmI,
    DeleteContainer,
    AddWatch,
    RemoveWatches,
    CheckWatches,
    MultiRead,
    GetEphemerals,
    GetAllChildrenNumber,
    Reconfig,
}

impl OpKind {
    /// The name in stored circumstances and sites.
    #[doc(hidden)]
    pub const fn name(self) -> &'static str {
        match self {
            OpKind::Create => "create",
            OpKind::Delete => "delete",
            OpKind::SetData => "setData",
            OpKind::GetData => "getData",
            OpKind::Exists => "exists",
            OpKind::GetChildren => "getChildren",
            OpKind::Sync => "sync",
            OpKind::Check => "check",
            OpKind::Multi => "multi",
            OpKind::CloseSession => "closeSession",
            OpKind::GetAcl => "getAcl",
            OpKind::SetAcl => "setAcl",
            OpKind::AddAuth => "addAuth",
            OpKind::WhoAmI => "whoAmI",
            OpKind::DeleteContainer => "deleteContainer",
            OpKind::AddWatch => "addWatch",
            OpKind::RemoveWatches => "removeWatches",
            OpKind::CheckWatches => "checkWatches",
            OpKind::MultiRead => "multiRead",
            OpKind::GetEphemerals => "getEphemerals",
            OpKind::GetAllChildrenNumber => "getAllChildrenNumber",
            OpKind::Reconfig => "reconfig",
        }
    }
}

impl Op {
    /// The operation's kind, without its arguments.
    pub const fn kind(&self) -> OpKind {
        match self {
            Op::Create { .. } => OpKind::Create,
            Op::Delete { .. } => OpKind::Delete,
            Op::SetData { .. } => OpKind::SetData,
            Op::GetData { .. } => OpKind::GetData,
            Op::Exists { .. } => OpKind::Exists,
            Op::GetChildren { .. } => OpKind::GetChildren,
            Op::Sync { .. } => OpKind::Sync,
            Op::Check { .. } => OpKind::Check,
            Op::Multi { .. } => OpKind::Multi,
            Op::CloseSession => OpKind::CloseSession,
            Op::GetAcl { .. } => OpKind::GetAcl,
            Op::SetAcl { .. } => OpKind::SetAcl,
            Op::AddAuth { .. } => OpKind::AddAuth,
            Op::WhoAmI => OpKind::WhoAmI,
            Op::DeleteContainer { .. } => OpKind::DeleteContainer,
            Op::AddWatch { .. } => OpKind::AddWatch,
            Op::RemoveWatches { .. } => OpKind::RemoveWatches,
            Op::CheckWatches { .. } => OpKind::CheckWatches,
            Op::MultiRead { .. } => OpKind::MultiRead,
            Op::GetEphemerals { .. } => OpKind::GetEphemerals,
            Op::GetAllChildrenNumber { .. } => OpKind::GetAllChildrenNumber,
            Op::Reconfig { .. } => OpKind::Reconfig,
        }
    }

    /// The path of the node that the operation targets. `None` if there is no single target, as for
    /// a multi or sync.
    pub fn path(&self) -> Option<&ZPath> {
        match self {
            Op::Create { path, .. }
            | Op::Delete { path, .. }
            | Op::DeleteContainer { path }
            | Op::SetData { path, .. }
            | Op::SetAcl { path, .. }
            | Op::Check { path, .. }
            | Op::GetData { path, .. }
            | Op::Exists { path, .. }
            | Op::GetChildren { path, .. }
            | Op::GetAcl { path }
            | Op::GetAllChildrenNumber { path }
            | Op::AddWatch { path, .. }
            | Op::RemoveWatches { path, .. }
            | Op::CheckWatches { path, .. } => Some(path),
            _ => None,
        }
    }

    /// Whether the operation is an update. See [`OpKind::is_update`].
    #[inline]
    pub const fn is_update(&self) -> bool {
        self.kind().is_update()
    }
}

impl OpKind {
    /// Whether the operation goes through the leader and takes a zxid, even if it fails.
    pub const fn is_update(self) -> bool {
        matches!(
            self,
            OpKind::Create
                | OpKind::Delete
                | OpKind::SetData
                | OpKind::Multi
                | OpKind::CloseSession
                | OpKind::SetAcl
                | OpKind::DeleteContainer
                | OpKind::Reconfig
        )
    }
}

/// The reply to a successful operation. A failed multi also returns a `Reply`, because its header
/// carries no error.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", tag = "reply")]
pub enum Reply {
    /// The reply to create.
    Created {
        /// The node's path, including any sequence number.
        path: ZPath,
        /// The new node's metadata, or `None` for a plain create, which does not return it.
        stat: Option<Stat>,
    },
    /// The reply to delete and deleteContainer.
    Deleted,
    /// The reply to setData.
    Set {
        /// The node's metadata after the change.
        stat: Stat,
    },
    /// The reply to getData.
    Data {
        /// The node's data.
        data: Data,
        /// The node's metadata.
        stat: Stat,
    },
    /// The reply to exists, if the node exists.
    Exists {
        /// The node's metadata.
        stat: Stat,
    },
    /// The reply to getChildren.
    Children {
        /// The children's names, not full paths. They are sorted here, but ZooKeeper guarantees no
        /// order.
        names: Vec<Arc<str>>,
        /// The parent's metadata for `getChildren2`, otherwise `None`.
        stat: Option<Stat>,
    },
    /// The reply to sync.
    Synced {
        /// The path of the request.
        path: ZPath,
    },
    /// The result of a check in a multi.
    Checked,
    /// The reply to a successful multi.
    Multi {
        /// One result per operation, in order.
        results: Vec<Reply>,
    },
    /// The reply to a failed multi, which changed nothing.
    MultiFailed {
        /// One code per operation. The operation that failed has its own error. Earlier operations
        /// have `Ok`, and later ones have `RuntimeInconsistency`.
        errors: Vec<ErrorCode>,
    },
    /// The reply to closeSession.
    Closed,
    /// The reply to getACL.
    Acl {
        /// The node's ACL. Password hashes are masked unless the connection has `ADMIN`.
        acl: Acl,
        /// The node's metadata.
        stat: Stat,
    },
    /// The reply to setACL.
    AclSet {
        /// The node's metadata after the change.
        stat: Stat,
    },
    /// The reply to addAuth.
    AuthAdded,
    /// The reply to whoAmI.
    Identities {
        /// The connection's identities, without password hashes and in no particular order.
        ids: Vec<Id>,
    },
    /// The reply to addWatch.
    WatchAdded,
    /// The reply to removeWatches.
    WatchesRemoved,
    /// The reply to checkWatches, if a matching watch exists.
    WatchesChecked,
    /// The reply to multiRead.
    MultiRead {
        /// One result per operation, in order.
        results: Vec<OpResult>,
    },
    /// The reply to getEphemerals.
    Ephemerals {
        /// The paths of the ephemerals. They are sorted here, but ZooKeeper guarantees no order.
        paths: Vec<ZPath>,
    },
    /// The reply to getAllChildrenNumber.
    ChildrenNumber {
        /// The number of descendants.
        number: i32,
    },
    /// The reply to reconfig.
    Reconfigured {
        /// The new configuration text.
        data: Data,
        /// The metadata of the configuration node.
        stat: Stat,
    },
}

impl Reply {
    /// The `Stat` in the reply, if it has one.
    pub const fn stat(&self) -> Option<&Stat> {
        match self {
            Reply::Created { stat, .. } | Reply::Children { stat, .. } => stat.as_ref(),
            Reply::Set { stat }
            | Reply::Exists { stat }
            | Reply::Data { stat, .. }
            | Reply::Acl { stat, .. }
            | Reply::AclSet { stat }
            | Reply::Reconfigured { stat, .. } => Some(stat),
            _ => None,
        }
    }

    /// Adds `by_ms` milliseconds to the times of each `Stat`. System nodes keep the time 0.
    pub fn shift_times(&mut self, by_ms: i64) {
        match self {
            Reply::Created {
                stat: Some(stat), ..
            }
            | Reply::Children {
                stat: Some(stat), ..
            }
            | Reply::Set { stat }
            | Reply::Exists { stat }
            | Reply::Data { stat, .. }
            | Reply::Acl { stat, .. }
            | Reply::AclSet { stat }
            | Reply::Reconfigured { stat, .. } => {
                let times = [&mut stat.ctime, &mut stat.mtime].into_iter();
                times
                    .filter(|time| **time != 0)
                    .for_each(|time| *time += by_ms);
            }
            Reply::Multi { results } => results.iter_mut().for_each(|part| part.shift_times(by_ms)),
            Reply::MultiRead { results } => {
                (results.iter_mut().flatten()).for_each(|part| part.shift_times(by_ms))
            }
            _ => {}
        }
    }
}

/// The result of a request that got a reply.
pub type OpResult = Result<Reply, ErrorCode>;
