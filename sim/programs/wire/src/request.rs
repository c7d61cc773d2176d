//! Encodes and decodes the requests that follow the handshake.
//!
//! A server's response to an undecodable request depends on the operation, and clients rely on
//! those differences. See [`Refusal`].
//!
//! Sources: `ZooKeeperServer.processPacket`, `PrepRequestProcessor` and `MultiOperationRecord` in
//! ZooKeeper 3.9, and the responses of 3.9.5 to raw frames.

use crate::error::{DecodeError, EncodeError};
use crate::jute::{Reader, Writer};
use crate::opcode::*;
use crate::sasl::relayed_token;
use std::fmt;
use zabsim_types::authentication::{SASL_TOKEN, is_reserved};
use zabsim_types::{
    Acl, AddWatchMode, ClientFrame, CreateMode, Op, OpKind, SyncMode, WatcherType, Xid,
};

/// A decoded request.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Request {
    pub(crate) xid: Xid,
    pub(crate) opcode: i32,
    pub(crate) decoded: RequestBody,
}

/// The decoded body of a request.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum RequestBody {
    /// A request to pass to the server.
    Frame(ClientFrame),
    /// A `sync` with a null path, which the reply must echo.
    SyncOfNull,
    /// A SASL token.
    Sasl(Vec<u8>),
    /// A request that the codec rejects itself, with the decoding error if there was one.
    Refused(Refusal, Option<DecodeError>),
}

/// How the codec rejects a request that never reaches the server.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum Refusal {
    /// The body is malformed. The reply is `MarshallingError`, and the connection stays open.
    Unreadable,
    /// The opcode is unknown or reserved for servers. The reply is `Unimplemented`, and the
    /// connection is then closed.
    UnknownOperation,
    /// Authentication failed: an `auth` request has a null or reserved scheme or null credentials,
    /// or a SASL login failed or was required but missing. The reply is `AuthFailed`, or
    /// `SessionClosedRequireSaslAuth` for a required login. The connection is then closed.
    NoProof,
    /// The header or an authentication request is malformed. The connection is closed without a
    /// reply.
    Closed,
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Refusal::Unreadable => "unreadable request",
            Refusal::UnknownOperation => "unknown operation",
            Refusal::NoProof => "authentication without a valid scheme or credentials",
            Refusal::Closed => "unreadable header or authentication",
        })
    }
}

/// Decodes a request. `frame` excludes the length prefix.
pub(crate) fn decode(frame: &[u8]) -> Request {
    let mut r = Reader::new(frame, "request header");
    let header = (|| Ok((Xid(r.int("xid")?), r.int("type")?)))();
    let (xid, opcode) = match header {
        Ok(header) => header,
        Err(error) => {
            let decoded = RequestBody::Refused(Refusal::Closed, Some(error));
            let (xid, opcode) = (Xid(0), 0);
            return Request {
                xid,
                opcode,
                decoded,
            };
        }
    };
    let decoded = read_body(&mut r, opcode, xid).unwrap_or_else(|error| {
        let refusal = match opcode {
            AUTH | SASL => Refusal::Closed,
            _ => Refusal::Unreadable,
        };
        RequestBody::Refused(refusal, Some(error))
    });
    Request {
        xid,
        opcode,
        decoded,
    }
}

fn read_body(r: &mut Reader<'_>, opcode: i32, xid: Xid) -> Result<RequestBody, DecodeError> {
    r.record = record_name(opcode);
    let op = match opcode {
        PING => return Ok(RequestBody::Frame(ClientFrame::Ping)),
        SET_WATCHES | SET_WATCHES_2 => return read_set_watches(r, opcode).map(RequestBody::Frame),
        AUTH => {
            r.int("type")?;
            let (scheme, auth) = (r.text_or_null("scheme")?, r.text_or_null("auth")?);
            match (scheme, auth) {
                (Some(scheme), Some(auth)) if !is_reserved(&scheme) => Op::AddAuth { scheme, auth },
                _ => return Ok(RequestBody::Refused(Refusal::NoProof, None)),
            }
        }
        SASL => {
            return Ok(match r.buffer("token")? {
                Some(token) => RequestBody::Sasl(token.to_vec()),
                None => RequestBody::Refused(Refusal::Closed, None),
            });
        }
        SYNC => match r.text_or_null("path")? {
            Some(path) => Op::Sync {
                path,
                mode: SyncMode::Leader,
            },
            None => return Ok(RequestBody::SyncOfNull),
        },
        MULTI => Op::Multi {
            ops: read_multi_ops(r)?,
        },
        MULTI_READ => Op::MultiRead {
            ops: read_multi_ops(r)?,
        },
        CREATE | CREATE_2 | CREATE_CONTAINER | CREATE_TTL => {
            read_create(r, opcode, OpContext::Standalone)?
        }
        CLOSE_SESSION => Op::CloseSession,
        WHO_AM_I => Op::WhoAmI,
        GET_EPHEMERALS => Op::GetEphemerals {
            prefix: r.text_or_null("prefixPath")?.unwrap_or_default(),
        },
        RECONFIG => Op::Reconfig {
            joining: r.text_or_null("joiningServers")?,
            leaving: r.text_or_null("leavingServers")?,
            new_members: r.text_or_null("newMembers")?,
            from_config: r.long("curConfigId")?,
        },
        ADD_WATCH => Op::AddWatch {
            // A real server accepts a null path, and sets a watch that never fires.
            path: r.text_or_null("path")?.unwrap_or_default(),
            mode: match r.int("mode")? {
                0 => AddWatchMode::Persistent,
                1 => AddWatchMode::PersistentRecursive,
                other => return Err(r.unknown_value_error("mode", other, "0 or 1")),
            },
        },
        REMOVE_WATCHES => Op::RemoveWatches {
            path: r.text("path")?,
            kind: read_watcher_type(r)?,
        },
        CHECK_WATCHES => Op::CheckWatches {
            path: r.text("path")?,
            kind: read_watcher_type(r)?,
        },
        EXISTS => Op::Exists {
            path: r.text("path")?,
            watch: r.bool("watch")?,
        },
        GET_CHILDREN_2 => Op::GetChildren {
            path: r.text("path")?,
            watch: r.bool("watch")?,
            with_stat: true,
        },
        GET_ACL => Op::GetAcl {
            path: r.text("path")?,
        },
        SET_ACL => Op::SetAcl {
            path: r.text("path")?,
            acl: r.acl_or_null()?.unwrap_or_else(empty_acl),
            version: r.int("version")?,
        },
        GET_ALL_CHILDREN_NUMBER => Op::GetAllChildrenNumber {
            path: r.text("path")?,
        },
        // This operation is meant for servers, but any client can send it. The server decides
        // whether to accept it.
        DELETE_CONTAINER => Op::DeleteContainer {
            path: r.text("path")?,
        },
        _ => match read_simple_op(r, opcode)? {
            Some(op) => op,
            // An unknown opcode. This includes `createSession` (-10), although a real server
            // accepts that even from clients.
            None => return Ok(RequestBody::Refused(Refusal::UnknownOperation, None)),
        },
    };
    Ok(RequestBody::Frame(ClientFrame::Request { xid, op }))
}

/// Decodes an operation that has the same encoding alone and in a multi. Returns `None` for other
/// opcodes.
fn read_simple_op(r: &mut Reader<'_>, opcode: i32) -> Result<Option<Op>, DecodeError> {
    Ok(Some(match opcode {
        DELETE => Op::Delete {
            path: r.text("path")?,
            version: r.int("version")?,
        },
        SET_DATA => Op::SetData {
            path: r.text("path")?,
            data: r.data("data")?,
            version: r.int("version")?,
        },
        CHECK => Op::Check {
            path: r.text("path")?,
            version: r.int("version")?,
        },
        GET_DATA => Op::GetData {
            path: r.text("path")?,
            watch: r.bool("watch")?,
        },
        GET_CHILDREN => Op::GetChildren {
            path: r.text("path")?,
            watch: r.bool("watch")?,
            with_stat: false,
        },
        _ => return Ok(None),
    }))
}

/// Decodes the operations of a multi or multiRead. A read in a multi, or a write in a multiRead, is
/// decoded too. The server then rejects the request and consumes a zxid, as a real server does.
fn read_multi_ops(r: &mut Reader<'_>) -> Result<Vec<Op>, DecodeError> {
    let multi_record = r.record;
    let mut ops = Vec::new();
    loop {
        r.record = multi_record;
        let opcode = r.int("part's type")?;
        let allowed = "1, 2, 4, 5, 8, 13, 15, 19 or 21";
        let unknown = r.unknown_value_error("part's type", opcode, allowed);
        if r.bool("part's done")? {
            return Ok(ops);
        }
        r.int("part's error")?;
        r.record = record_name(opcode);
        ops.push(match opcode {
            CREATE | CREATE_2 | CREATE_CONTAINER | CREATE_TTL => {
                read_create(r, opcode, OpContext::InMulti)?
            }
            _ => read_simple_op(r, opcode)?.ok_or(unknown)?,
        });
    }
}

/// Whether an operation is a request of its own or part of a multi.
#[derive(Clone, Copy, PartialEq, Eq)]
enum OpContext {
    Standalone,
    InMulti,
}

fn read_create(r: &mut Reader<'_>, opcode: i32, context: OpContext) -> Result<Op, DecodeError> {
    let (path, data) = (r.text("path")?, r.data("data")?);
    let acl = match context {
        OpContext::Standalone => r.acl_or_null()?.unwrap_or_else(empty_acl),
        // A null ACL makes a real server fail to decode the whole multi.
        OpContext::InMulti => r.acl()?,
    };
    let flags = r.int("flags")?;
    let ttl_ms = match opcode {
        CREATE_TTL => Some(r.long("ttl")?),
        _ => None,
    };
    Ok(Op::Create {
        path,
        data,
        mode: create_mode(opcode, flags, ttl_ms, context),
        with_stat: opcode != CREATE,
        acl,
    })
}

/// Returns the create mode. `flags` has one of the values that `create_flags` lists, unless the
/// request is invalid. The opcode decides whether the node is a container. In a multi, the flags
/// can also make it a container.
fn create_mode(opcode: i32, flags: i32, ttl_ms: Option<i64>, context: OpContext) -> CreateMode {
    match (flags, ttl_ms) {
        // A container has no owner, so the ephemeral flag is ignored.
        (2 | 3, None) if opcode == CREATE_CONTAINER => CreateMode::ContainerSequential,
        (0 | 1 | 4, None) if opcode == CREATE_CONTAINER => CreateMode::Container,
        (0, None) => CreateMode::Persistent,
        (1, None) => CreateMode::Ephemeral,
        (2, None) => CreateMode::PersistentSequential,
        (3, None) => CreateMode::EphemeralSequential,
        (4, None) if context == OpContext::Standalone => CreateMode::Persistent,
        (4, None) => CreateMode::Container,
        (5, Some(ttl_ms)) => CreateMode::PersistentWithTtl { ttl_ms },
        (6, Some(ttl_ms)) => CreateMode::PersistentSequentialWithTtl { ttl_ms },
        (flags, ttl_ms) => CreateMode::Invalid { flags, ttl_ms },
    }
}

/// Stands in for a null ACL, which servers reject like an empty one.
fn empty_acl() -> Acl {
    Acl::new(Vec::new())
}

fn read_watcher_type(r: &mut Reader<'_>) -> Result<WatcherType, DecodeError> {
    Ok(match r.int("type")? {
        1 => WatcherType::Children,
        2 => WatcherType::Data,
        3 => WatcherType::Any,
        4 => WatcherType::Persistent,
        5 => WatcherType::PersistentRecursive,
        other => return Err(r.unknown_value_error("type", other, "1 to 5")),
    })
}

fn read_set_watches(r: &mut Reader<'_>, opcode: i32) -> Result<ClientFrame, DecodeError> {
    let relative = r.zxid("relativeZxid")?;
    let (data, exists) = (r.texts("dataWatches")?, r.texts("existWatches")?);
    let child = r.texts("childWatches")?;
    let (persistent, recursive) = match opcode {
        SET_WATCHES_2 => (
            r.texts("persistentWatches")?,
            r.texts("persistentRecursiveWatches")?,
        ),
        _ => Default::default(),
    };
    Ok(ClientFrame::SetWatches {
        relative,
        data,
        exists,
        child,
        persistent,
        recursive,
    })
}

/// Returns the record's name for error messages.
pub(crate) fn record_name(opcode: i32) -> &'static str {
    match opcode {
        CREATE | CREATE_2 | CREATE_CONTAINER => "create request",
        CREATE_TTL => "createTTL request",
        DELETE => "delete request",
        EXISTS => "exists request",
        GET_DATA => "getData request",
        SET_DATA => "setData request",
        GET_ACL => "getACL request",
        SET_ACL => "setACL request",
        GET_CHILDREN | GET_CHILDREN_2 => "getChildren request",
        SYNC => "sync request",
        CHECK => "check request",
        MULTI => "multi request",
        MULTI_READ => "multiRead request",
        RECONFIG => "reconfig request",
        CHECK_WATCHES => "checkWatches request",
        REMOVE_WATCHES => "removeWatches request",
        AUTH => "auth request",
        SASL => "sasl request",
        SET_WATCHES | SET_WATCHES_2 => "setWatches request",
        GET_EPHEMERALS => "getEphemerals request",
        GET_ALL_CHILDREN_NUMBER => "getAllChildrenNumber request",
        ADD_WATCH => "addWatch request",
        DELETE_CONTAINER => "deleteContainer request",
        _ => "request",
    }
}

/// Appends any frame except the connect request, and returns its xid and opcode. On an error,
/// appends nothing.
pub(crate) fn encode(frame: &ClientFrame, out: &mut Vec<u8>) -> Result<(Xid, i32), EncodeError> {
    let (xid, opcode) = match frame {
        ClientFrame::Connect(_) => unreachable!("the handshake is encoded separately"),
        ClientFrame::Request { xid, op } => (*xid, opcode_of(op)?),
        ClientFrame::Ping => (XID_PING, PING),
        ClientFrame::SetWatches {
            persistent,
            recursive,
            ..
        } => {
            let plain = persistent.is_empty() && recursive.is_empty();
            let opcode = if plain { SET_WATCHES } else { SET_WATCHES_2 };
            (XID_SET_WATCHES, opcode)
        }
    };
    let mut w = Writer::begin(out);
    w.int(xid.0);
    w.int(opcode);
    match frame {
        ClientFrame::Connect(_) | ClientFrame::Ping => {}
        ClientFrame::Request { op, .. } => {
            if let Err(error) = write_op(&mut w, op) {
                w.abandon();
                return Err(error);
            }
        }
        ClientFrame::SetWatches {
            relative,
            data,
            exists,
            child,
            persistent,
            recursive,
        } => {
            w.zxid(*relative);
            w.texts(data);
            w.texts(exists);
            w.texts(child);
            if opcode == SET_WATCHES_2 {
                w.texts(persistent);
                w.texts(recursive);
            }
        }
    }
    w.end().map_err(|bytes| EncodeError::TooLong { bytes })?;
    Ok((xid, opcode))
}

/// Returns the opcode of `op`, which is the same alone and in a multi.
fn opcode_of(op: &Op) -> Result<i32, EncodeError> {
    Ok(match op {
        Op::Create {
            mode, with_stat, ..
        } => match mode {
            mode if mode.is_container() => CREATE_CONTAINER,
            mode if mode.ttl_ms().is_some() => CREATE_TTL,
            _ if *with_stat => CREATE_2,
            _ => CREATE,
        },
        Op::Delete { .. } => DELETE,
        Op::SetData { .. } => SET_DATA,
        Op::GetData { .. } => GET_DATA,
        Op::Exists { .. } => EXISTS,
        Op::GetChildren {
            with_stat: false, ..
        } => GET_CHILDREN,
        Op::GetChildren { .. } => GET_CHILDREN_2,
        Op::Sync {
            mode: SyncMode::Quorum,
            ..
        } => return Err(EncodeError::QuorumSync),
        Op::Sync { .. } => SYNC,
        Op::Check { .. } => CHECK,
        Op::Multi { .. } => MULTI,
        Op::CloseSession => CLOSE_SESSION,
        Op::GetAcl { .. } => GET_ACL,
        Op::SetAcl { .. } => SET_ACL,
        Op::AddAuth { scheme, .. } if &**scheme == SASL_TOKEN => SASL,
        Op::AddAuth { .. } => AUTH,
        Op::WhoAmI => WHO_AM_I,
        Op::DeleteContainer { .. } => DELETE_CONTAINER,
        Op::AddWatch { .. } => ADD_WATCH,
        Op::RemoveWatches { .. } => REMOVE_WATCHES,
        Op::CheckWatches { .. } => CHECK_WATCHES,
        Op::MultiRead { .. } => MULTI_READ,
        Op::GetEphemerals { .. } => GET_EPHEMERALS,
        Op::GetAllChildrenNumber { .. } => GET_ALL_CHILDREN_NUMBER,
        Op::Reconfig { .. } => RECONFIG,
    })
}

fn write_op(w: &mut Writer<'_>, op: &Op) -> Result<(), EncodeError> {
    match op {
        Op::Create {
            path,
            data,
            mode,
            acl,
            ..
        } => {
            w.text(path);
            w.buffer(data.as_deref());
            w.acl(acl);
            w.int(create_flags(*mode));
            mode.ttl_ms().into_iter().for_each(|ttl_ms| w.long(ttl_ms));
        }
        Op::SetData {
            path,
            data,
            version,
        } => {
            w.text(path);
            w.buffer(data.as_deref());
            w.int(*version);
        }
        Op::SetAcl { path, acl, version } => {
            w.text(path);
            w.acl(acl);
            w.int(*version);
        }
        Op::Delete { path, version } | Op::Check { path, version } => {
            w.text(path);
            w.int(*version);
        }
        Op::GetData { path, watch }
        | Op::Exists { path, watch }
        | Op::GetChildren { path, watch, .. } => {
            w.text(path);
            w.bool(*watch);
        }
        Op::Sync { path, .. }
        | Op::GetAcl { path }
        | Op::DeleteContainer { path }
        | Op::GetEphemerals { prefix: path }
        | Op::GetAllChildrenNumber { path } => w.text(path),
        Op::AddAuth { scheme, auth } => match relayed_token(op) {
            Some(token) => w.buffer(Some(&token)),
            None => {
                // The `type` field, which servers ignore.
                w.int(0);
                w.text(scheme);
                w.text(auth);
            }
        },
        Op::AddWatch { path, mode } => {
            w.text(path);
            w.int(match mode {
                AddWatchMode::Persistent => 0,
                AddWatchMode::PersistentRecursive => 1,
            });
        }
        Op::RemoveWatches { path, kind } | Op::CheckWatches { path, kind } => {
            w.text(path);
            w.int(match kind {
                WatcherType::Children => 1,
                WatcherType::Data => 2,
                WatcherType::Any => 3,
                WatcherType::Persistent => 4,
                WatcherType::PersistentRecursive => 5,
            });
        }
        Op::Reconfig {
            joining,
            leaving,
            new_members,
            from_config,
        } => {
            w.text_or_null(joining.as_deref());
            w.text_or_null(leaving.as_deref());
            w.text_or_null(new_members.as_deref());
            w.long(*from_config);
        }
        Op::Multi { ops } | Op::MultiRead { ops } => {
            for op in ops {
                write_multi_header(w, opcode_of(require_valid_in_multi(op)?)?, false, -1);
                write_op(w, op)?;
            }
            write_multi_header(w, ERROR, true, -1);
        }
        Op::CloseSession | Op::WhoAmI => {}
    }
    Ok(())
}

/// Writes a `MultiHeader`. One precedes each operation or result of a multi. A last one, with
/// `done` set, ends the list.
pub(crate) fn write_multi_header(w: &mut Writer<'_>, opcode: i32, done: bool, error: i32) {
    w.int(opcode);
    w.bool(done);
    w.int(error);
}

/// Checks that `op` can be encoded in a multi or multiRead.
fn require_valid_in_multi(op: &Op) -> Result<&Op, EncodeError> {
    match op.kind() {
        OpKind::Create | OpKind::Delete | OpKind::SetData | OpKind::Check | OpKind::GetData => {
            Ok(op)
        }
        OpKind::GetChildren
            if !matches!(
                op,
                Op::GetChildren {
                    with_stat: true,
                    ..
                }
            ) =>
        {
            Ok(op)
        }
        kind => Err(EncodeError::NotInMulti(kind)),
    }
}

/// Returns the value of a create request's `flags` field for `mode`.
fn create_flags(mode: CreateMode) -> i32 {
    match mode {
        CreateMode::Persistent => 0,
        CreateMode::Ephemeral => 1,
        CreateMode::PersistentSequential | CreateMode::ContainerSequential => 2,
        CreateMode::EphemeralSequential => 3,
        CreateMode::Container => 4,
        CreateMode::PersistentWithTtl { .. } => 5,
        CreateMode::PersistentSequentialWithTtl { .. } => 6,
        CreateMode::Invalid { flags, .. } => flags,
    }
}
