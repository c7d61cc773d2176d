//! Encodes and decodes replies and watch events.
//!
//! A reply does not identify its operation, so decoding one requires the request's opcode.
//!
//! Source: `FinalRequestProcessor`, `MultiResponse` and `WatcherEvent` in ZooKeeper 3.9.

use crate::error::{Cause, DecodeError, EncodeError};
use crate::jute::{Reader, Writer};
use crate::opcode::*;
use crate::request::write_multi_header;
use std::sync::Arc;
use zabsim_types::{
    ErrorCode, Id, OpResult, Reply, ServerFrame, Stat, WatchEvent, WatchKind, Xid, Zxid,
};

/// The `SyncConnected` state, which servers send in every event. Clients generate the other states
/// locally.
const CONNECTED: i32 = 3;

/// The header of a reply.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Header {
    pub(crate) xid: Xid,
    pub(crate) zxid: Zxid,
    /// ZooKeeper's error code, or 0 for success.
    pub(crate) error: i32,
}

impl Header {
    /// Appends a reply with this header. Its body is a null path or token if `has_null` is true,
    /// and is empty otherwise.
    pub(crate) fn write(self, has_null: bool, out: &mut Vec<u8>) {
        let mut w = Writer::begin(out);
        self.write_fields(&mut w);
        if has_null {
            w.text_or_null(None);
        }
        w.end()
            .expect("a reply of at most 20 bytes fits in a frame");
    }

    /// Appends a reply with this header and a SASL token.
    pub(crate) fn write_token(self, token: &[u8], out: &mut Vec<u8>) -> Result<(), EncodeError> {
        let mut w = Writer::begin(out);
        self.write_fields(&mut w);
        w.buffer(Some(token));
        w.end().map_err(|bytes| EncodeError::TooLong { bytes })
    }

    fn write_fields(self, w: &mut Writer<'_>) {
        w.int(self.xid.0);
        w.zxid(self.zxid);
        w.int(self.error);
    }
}

/// Appends a watch event.
pub(crate) fn write_event(
    zxid: Option<Zxid>,
    event: &WatchEvent,
    out: &mut Vec<u8>,
) -> Result<(), EncodeError> {
    let mut w = Writer::begin(out);
    let header = Header {
        xid: XID_EVENT,
        zxid: zxid.unwrap_or(Zxid::NO_STATE),
        error: 0,
    };
    header.write_fields(&mut w);
    w.int(match event.kind {
        WatchKind::NodeCreated => 1,
        WatchKind::NodeDeleted => 2,
        WatchKind::NodeDataChanged => 3,
        WatchKind::NodeChildrenChanged => 4,
        WatchKind::DataWatchRemoved => 5,
        WatchKind::ChildWatchRemoved => 6,
        WatchKind::PersistentWatchRemoved => 7,
    });
    w.int(CONNECTED);
    w.text(&event.path);
    w.end().map_err(|bytes| EncodeError::TooLong { bytes })
}

/// Appends the reply to the request `xid`.
pub(crate) fn write_reply(
    xid: Xid,
    zxid: Zxid,
    result: &OpResult,
    out: &mut Vec<u8>,
) -> Result<(), EncodeError> {
    let error = match result {
        Ok(_) => 0,
        Err(error) => error.code(),
    };
    let mut w = Writer::begin(out);
    Header { xid, zxid, error }.write_fields(&mut w);
    if let Ok(reply) = result {
        write_body(&mut w, reply);
    }
    w.end().map_err(|bytes| EncodeError::TooLong { bytes })
}

fn write_body(w: &mut Writer<'_>, reply: &Reply) {
    match reply {
        Reply::Created { path, stat } => {
            w.text(path);
            stat.iter().for_each(|stat| w.stat(stat));
        }
        Reply::Set { stat } | Reply::Exists { stat } | Reply::AclSet { stat } => w.stat(stat),
        Reply::Data { data, stat } | Reply::Reconfigured { data, stat } => {
            w.buffer(data.as_deref());
            w.stat(stat);
        }
        Reply::Children { names, stat } => {
            w.texts(names);
            stat.iter().for_each(|stat| w.stat(stat));
        }
        Reply::Synced { path } => w.text(path),
        Reply::Multi { results } => {
            for reply in results {
                write_multi_header(w, multi_result_opcode(reply), false, 0);
                write_body(w, reply);
            }
            write_multi_header(w, ERROR, true, -1);
        }
        Reply::MultiFailed { errors } => {
            errors
                .iter()
                .for_each(|error| write_failed_result(w, *error));
            write_multi_header(w, ERROR, true, -1);
        }
        Reply::MultiRead { results } => {
            for result in results {
                match result {
                    Ok(reply) => {
                        write_multi_header(w, multi_result_opcode(reply), false, 0);
                        write_body(w, reply);
                    }
                    Err(error) => write_failed_result(w, *error),
                }
            }
            write_multi_header(w, ERROR, true, -1);
        }
        Reply::Acl { acl, stat } => {
            w.acl(acl);
            w.stat(stat);
        }
        Reply::Identities { ids } => w.vector(ids, |w, id| {
            w.text(&id.scheme);
            w.text(&id.id);
        }),
        // The Java client disconnects if this field is missing.
        Reply::WatchAdded => w.int(0),
        Reply::Ephemerals { paths } => w.texts(paths),
        Reply::ChildrenNumber { number } => w.int(*number),
        Reply::Deleted
        | Reply::Checked
        | Reply::Closed
        | Reply::AuthAdded
        | Reply::WatchesRemoved
        | Reply::WatchesChecked => {}
    }
}

/// Returns the number of bytes that a reply's data, names and paths occupy in memory.
pub(crate) fn memory_bytes(reply: &Reply) -> usize {
    let names_bytes = |names: &[Arc<str>]| {
        names
            .iter()
            .map(|name| size_of_val(name) + name.len())
            .sum()
    };
    match reply {
        Reply::Data { data, .. } | Reply::Reconfigured { data, .. } => {
            data.as_ref().map_or(0, |data| data.len())
        }
        Reply::Children { names, .. } => names_bytes(names),
        Reply::Ephemerals { paths } => names_bytes(paths),
        Reply::Multi { results } => results.iter().map(memory_bytes).sum(),
        Reply::MultiRead { results } => results.iter().flatten().map(memory_bytes).sum(),
        _ => 0,
    }
}

/// Writes the result of one failed operation of a multi or multiRead.
fn write_failed_result(w: &mut Writer<'_>, error: ErrorCode) {
    write_multi_header(w, ERROR, false, error.code());
    w.int(error.code());
}

/// Returns the opcode that labels one result of a multi.
fn multi_result_opcode(reply: &Reply) -> i32 {
    match reply {
        Reply::Created { stat: None, .. } => CREATE,
        Reply::Created { .. } => CREATE_2,
        Reply::Deleted => DELETE,
        Reply::Set { .. } => SET_DATA,
        Reply::Checked => CHECK,
        Reply::Data { .. } => GET_DATA,
        Reply::Children { .. } => GET_CHILDREN,
        other => unreachable!("{other:?} is not a valid result in a multi"),
    }
}

/// Decodes a reply header, and returns it with a reader for the body.
pub(crate) fn read_header<'a>(frame: &'a [u8]) -> Result<(Header, Reader<'a>), DecodeError> {
    let mut r = Reader::new(frame, "reply header");
    let header = Header {
        xid: Xid(r.int("xid")?),
        zxid: r.zxid("zxid")?,
        error: r.int("err")?,
    };
    Ok((header, r))
}

/// Returns the error for a reply that matches no pending request.
pub(crate) fn unknown_xid_error(xid: Xid) -> DecodeError {
    DecodeError {
        record: "reply header",
        field: "xid",
        at: 0,
        cause: Cause::Unknown {
            found: xid.0,
            allowed: "the number of a request that waits for its answer",
        },
    }
}

/// Decodes the body of a watch event.
pub(crate) fn read_event(header: Header, mut r: Reader<'_>) -> Result<ServerFrame, DecodeError> {
    r.record = "notification";
    let kind = match r.int("type")? {
        1 => WatchKind::NodeCreated,
        2 => WatchKind::NodeDeleted,
        3 => WatchKind::NodeDataChanged,
        4 => WatchKind::NodeChildrenChanged,
        other => return Err(r.unknown_value_error("type", other, "1 to 4")),
    };
    r.int("state")?;
    let path = r.text("path")?;
    let zxid = (header.zxid != Zxid::NO_STATE).then_some(header.zxid);
    let event = WatchEvent { kind, path };
    Ok(ServerFrame::Event { zxid, event })
}

/// Decodes the body of the reply to a request with this opcode.
pub(crate) fn read_reply(
    header: Header,
    r: Reader<'_>,
    opcode: i32,
) -> Result<ServerFrame, DecodeError> {
    let (xid, zxid) = (header.xid, header.zxid);
    // A real server sometimes sends a body after an error code. It is ignored.
    let result = match header.error {
        0 => Ok(read_body(r, opcode)?),
        code => Err(parse_error_code(&r, code)?),
    };
    Ok(match opcode {
        PING => ServerFrame::Pong { zxid },
        SET_WATCHES | SET_WATCHES_2 if result.is_ok() => ServerFrame::WatchesSet { zxid },
        _ => ServerFrame::Reply { xid, zxid, result },
    })
}

fn parse_error_code(r: &Reader<'_>, code: i32) -> Result<ErrorCode, DecodeError> {
    let unknown = || r.unknown_value_error("err", code, "a code of KeeperException");
    ErrorCode::from_code(code).ok_or_else(unknown)
}

/// Decodes the body of a successful reply to a request with this opcode.
fn read_body(mut r: Reader<'_>, opcode: i32) -> Result<Reply, DecodeError> {
    let r = &mut r;
    r.record = "reply";
    Ok(match opcode {
        CREATE => Reply::Created {
            path: r.text("path")?,
            stat: None,
        },
        CREATE_2 | CREATE_CONTAINER | CREATE_TTL => Reply::Created {
            path: r.text("path")?,
            stat: Some(r.stat()?),
        },
        DELETE | DELETE_CONTAINER => Reply::Deleted,
        EXISTS => Reply::Exists { stat: r.stat()? },
        GET_DATA => Reply::Data {
            data: r.data("data")?,
            stat: r.stat()?,
        },
        SET_DATA => Reply::Set { stat: r.stat()? },
        GET_ACL => Reply::Acl {
            acl: r.acl()?,
            stat: r.stat()?,
        },
        SET_ACL => Reply::AclSet { stat: r.stat()? },
        GET_CHILDREN => Reply::Children {
            names: r.texts("children")?,
            stat: None,
        },
        GET_CHILDREN_2 => Reply::Children {
            names: r.texts("children")?,
            stat: Some(r.stat()?),
        },
        SYNC => Reply::Synced {
            path: r.text_or_null("path")?.unwrap_or_default(),
        },
        CHECK => Reply::Checked,
        MULTI => read_multi(r)?,
        MULTI_READ => Reply::MultiRead {
            results: read_multi_results(r)?,
        },
        RECONFIG => Reply::Reconfigured {
            data: r.data("config")?,
            stat: r.stat()?,
        },
        CHECK_WATCHES => Reply::WatchesChecked,
        REMOVE_WATCHES => Reply::WatchesRemoved,
        AUTH => Reply::AuthAdded,
        SASL => Reply::Data {
            data: r.data("token")?,
            stat: Stat::default(),
        },
        GET_EPHEMERALS => Reply::Ephemerals {
            paths: r.texts("ephemerals")?,
        },
        GET_ALL_CHILDREN_NUMBER => Reply::ChildrenNumber {
            number: r.int("totalNumber")?,
        },
        ADD_WATCH => {
            r.int("err")?;
            Reply::WatchAdded
        }
        WHO_AM_I => Reply::Identities {
            ids: r.vector("clientInfo", 8, |r| {
                let (scheme, id) = (r.text("auth scheme")?, r.text("user")?);
                Ok(Id { scheme, id })
            })?,
        },
        // Replies to `ping` and `setWatches` have no body. The caller ignores this placeholder.
        _ => Reply::Closed,
    })
}

/// Decodes a multi's results. In a failed multi, every result is an error code.
fn read_multi(r: &mut Reader<'_>) -> Result<Reply, DecodeError> {
    let results = read_multi_results(r)?;
    if !results.iter().any(Result::is_err) {
        let results = results.into_iter().flatten().collect();
        return Ok(Reply::Multi { results });
    }
    let errors = results.into_iter().map(|result| match result {
        Ok(_) => ErrorCode::Ok,
        Err(error) => error,
    });
    Ok(Reply::MultiFailed {
        errors: errors.collect(),
    })
}

fn read_multi_results(r: &mut Reader<'_>) -> Result<Vec<OpResult>, DecodeError> {
    let mut results = Vec::new();
    loop {
        let opcode = r.int("part's type")?;
        let unknown = r.unknown_value_error("part's type", opcode, "-1, 1, 2, 4, 5, 8, 13 or 15");
        if r.bool("part's done")? {
            return Ok(results);
        }
        r.int("part's error")?;
        results.push(match opcode {
            ERROR => {
                let code = r.int("part's error")?;
                Err(parse_error_code(r, code)?)
            }
            CREATE => Ok(Reply::Created {
                path: r.text("part's path")?,
                stat: None,
            }),
            CREATE_2 => Ok(Reply::Created {
                path: r.text("part's path")?,
                stat: Some(r.stat()?),
            }),
            DELETE => Ok(Reply::Deleted),
            SET_DATA => Ok(Reply::Set { stat: r.stat()? }),
            CHECK => Ok(Reply::Checked),
            GET_DATA => Ok(Reply::Data {
                data: r.data("part's data")?,
                stat: r.stat()?,
            }),
            GET_CHILDREN => Ok(Reply::Children {
                names: r.texts("part's children")?,
                stat: None,
            }),
            _ => return Err(unknown),
        });
    }
}
