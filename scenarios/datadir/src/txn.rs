//! Decodes logged transactions, with every field that recovery needs. The wire codec's `Txn` lacks
//! several of those fields.
//!
//! Source: `SerializeUtils.deserializeTxn` and `zookeeper.jute` in ZooKeeper 3.9.

use crate::Damage;
use crate::jute::{self, FileFields};
use std::fmt;
use zabsim_model::Life;
use zabsim_types::{Acl, Data, ErrorCode, SessionId, ZPath, Zxid};
use zabsim_wire::jute::Reader;
use zabsim_wire::opcode::{
    CHECK, CLOSE_SESSION, CREATE, CREATE_2, CREATE_CONTAINER, CREATE_SESSION, CREATE_TTL, DELETE,
    DELETE_CONTAINER, ERROR, MULTI, RECONFIG, SET_ACL, SET_DATA,
};

/// A transaction in a log.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
#[non_exhaustive]
pub struct Txn {
    /// The session that sent the request, or that the transaction creates or closes.
    pub session: SessionId,
    /// The xid of the client's request.
    pub cxid: i32,
    /// The transaction's ID.
    pub zxid: Zxid,
    /// The leader's wall clock, in milliseconds since the Unix epoch.
    pub time_ms: i64,
    /// The transaction's effect.
    pub change: Change,
}

/// The effect of a transaction.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
#[non_exhaustive]
pub enum Change {
    /// Creates a session with this timeout in milliseconds.
    CreateSession(u32),
    /// Closes a session. Since 3.6, the transaction lists the session's ephemeral nodes.
    CloseSession(Vec<ZPath>),
    /// Creates a node.
    Create {
        /// The new node's path.
        path: ZPath,
        /// The new node's data.
        data: Data,
        /// The new node's ACL.
        acl: Acl,
        /// Whether the node belongs to the transaction's session.
        is_ephemeral: bool,
        /// Whether the node is a container or a TTL node.
        life: Life,
        /// The number of children ever created under the parent, or −1 if it was not logged.
        parent_creates: i32,
        /// Whether this is the original `create` operation, which returns no `Stat`.
        is_plain_create: bool,
    },
    /// Deletes the node at this path.
    Delete(ZPath),
    /// Replaces a node's data. A reconfiguration does this to `/zookeeper/config`.
    SetData {
        /// The node's path.
        path: ZPath,
        /// The new data.
        data: Data,
        /// The new data version.
        version: i32,
    },
    /// Replaces a node's ACL.
    SetAcl {
        /// The node's path.
        path: ZPath,
        /// The new ACL.
        acl: Acl,
        /// The new ACL version.
        version: i32,
    },
    /// Checks the version of the node at this path, as part of a multi.
    Check(ZPath),
    /// Applies several changes, or none if one of them is an error.
    Multi(Vec<Change>),
    /// Records a failed request with this error code.
    Error(i32),
}

impl Txn {
    /// Decodes the transaction in the rest of `reader`. A trailing tree digest is ignored.
    pub(crate) fn read(reader: &mut Reader<'_>) -> Result<Txn, Damage> {
        const HEADER: &str = "transaction header";
        Ok(Txn {
            session: SessionId(reader.long(HEADER)?),
            cxid: reader.int(HEADER)?,
            zxid: reader.zxid(HEADER)?,
            time_ms: reader.long(HEADER)?,
            change: match reader.int(HEADER)? {
                MULTI => read_multi(reader)?,
                kind => read_change(reader, kind)?,
            },
        })
    }

    /// The changes that take effect: the transaction's own, or those of a successful multi.
    pub fn parts(&self) -> &[Change] {
        match &self.change {
            Change::Multi(parts) if parts.iter().any(|it| matches!(it, Change::Error(_))) => &[],
            Change::Multi(parts) => parts,
            change => std::slice::from_ref(change),
        }
    }
}

/// Reads the parts of a multi. Each part has at least 8 bytes: its opcode and the length of its
/// body.
fn read_multi(reader: &mut Reader<'_>) -> Result<Change, Damage> {
    let mut parts = Vec::new();
    for _ in 0..reader.length("multi", 8)?.unwrap_or(0) {
        let kind = reader.int("multi")?;
        let body = reader.buffer("multi")?.unwrap_or_default();
        parts.push(read_change(&mut jute::reader(body, 0), kind)?);
    }
    Ok(Change::Multi(parts))
}

/// Reads the body of a transaction, or of one part of a multi, whose opcode is `kind`.
fn read_change(reader: &mut Reader<'_>, kind: i32) -> Result<Change, Damage> {
    Ok(match kind {
        CREATE_SESSION => Change::CreateSession(reader.int("timeout")?.max(0) as u32),
        CLOSE_SESSION => Change::CloseSession(read_ephemerals(reader).unwrap_or_default()),
        CREATE | CREATE_2 | CREATE_CONTAINER | CREATE_TTL => Change::Create {
            path: reader.stored_text("path")?,
            data: reader.buffer("data")?.map(Into::into),
            acl: reader.stored_acl()?,
            is_ephemeral: matches!(kind, CREATE | CREATE_2) && reader.bool("ephemeral flag")?,
            // Logs from before 3.3.4 omit this field.
            parent_creates: reader.int("parent version").unwrap_or(-1),
            life: match kind {
                CREATE_CONTAINER => Life::Container,
                CREATE_TTL => Life::Ttl(reader.long("TTL")?),
                _ => Life::Unbound,
            },
            is_plain_create: kind == CREATE,
        },
        DELETE | DELETE_CONTAINER => Change::Delete(reader.stored_text("path")?),
        SET_DATA | RECONFIG => Change::SetData {
            path: reader.stored_text("path")?,
            data: reader.buffer("data")?.map(Into::into),
            version: reader.int("version")?,
        },
        SET_ACL => Change::SetAcl {
            path: reader.stored_text("path")?,
            acl: reader.stored_acl()?,
            version: reader.int("version")?,
        },
        CHECK => Change::Check(reader.stored_text("path")?),
        ERROR => Change::Error(reader.int("error code")?),
        _ => {
            let reason = format!("unknown transaction type {kind}");
            return Err(Damage::new(reader.at, reason));
        }
    })
}

/// Reads the paths in a closeSession. The list is optional, so a tree digest or nothing may be in
/// its place.
fn read_ephemerals(reader: &mut Reader<'_>) -> Result<Vec<ZPath>, Damage> {
    let count = reader.length("ephemerals", 4)?.unwrap_or(0);
    let mut paths = (0..count)
        .map(|_| reader.stored_text("path"))
        .collect::<Result<Vec<_>, _>>()?;
    paths.retain(|path| path.starts_with('/'));
    Ok(paths)
}

/// The maximum number of items that a description lists.
const SHOWN_MAX: usize = 4;

/// Describes the change on one line. Data and password hashes are omitted, because they may be
/// secret.
impl fmt::Display for Change {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let size = |data: &Data| data.as_ref().map_or(0, |data| data.len());
        match self {
            Change::CreateSession(timeout_ms) => write!(f, "createSession ({timeout_ms} ms)"),
            Change::CloseSession(paths) if paths.is_empty() => write!(f, "closeSession"),
            Change::CloseSession(paths) => {
                write!(f, "closeSession, deleting ")?;
                write_list(f, paths.iter().map(|path| path.escape_debug()))
            }
            Change::Create {
                path,
                data,
                is_ephemeral,
                life,
                ..
            } => {
                let kind = match life {
                    Life::Unbound if *is_ephemeral => ", ephemeral",
                    Life::Unbound => "",
                    Life::Container => ", container",
                    Life::Ttl(_) => ", TTL",
                };
                let (path, size) = (path.escape_debug(), size(data));
                write!(f, "create {path} ({size} bytes{kind})")
            }
            Change::Delete(path) => write!(f, "delete {}", path.escape_debug()),
            Change::SetData {
                path,
                data,
                version,
            } => {
                let (path, size) = (path.escape_debug(), size(data));
                write!(f, "setData {path} ({size} bytes, version {version})")
            }
            Change::SetAcl { path, version, .. } => {
                write!(f, "setACL {} (version {version})", path.escape_debug())
            }
            Change::Check(path) => write!(f, "check {}", path.escape_debug()),
            Change::Multi(parts) => {
                write!(f, "multi: ")?;
                write_list(f, parts.iter())
            }
            Change::Error(0) => write!(f, "rolled back"),
            Change::Error(code) => match ErrorCode::from_code(*code) {
                Some(error) => write!(f, "error {error}"),
                None => write!(f, "error {code}"),
            },
        }
    }
}

/// Writes at most [`SHOWN_MAX`] items separated by commas, followed by the number of omitted ones.
fn write_list(
    f: &mut fmt::Formatter<'_>,
    items: impl ExactSizeIterator<Item = impl fmt::Display>,
) -> fmt::Result {
    let more = items.len().saturating_sub(SHOWN_MAX);
    for (index, item) in items.take(SHOWN_MAX).enumerate() {
        write!(f, "{}{item}", if index == 0 { "" } else { ", " })?;
    }
    match more {
        0 => Ok(()),
        _ => write!(f, " and {more} more"),
    }
}
