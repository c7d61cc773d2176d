//! Transactions, which the leader derives from requests and every server applies.
//!
//! A transaction is the fully decided effect of a request. It carries:
//!
//! - the final name of a sequential node, and the version after a setData;
//! - the parent's create count, without which replay would reuse sequence numbers (ZOOKEEPER-1046);
//! - a closing session's ephemeral nodes, which replay cannot reliably find in a snapshot that was
//!   written during updates (ZOOKEEPER-3145).
//!
//! A failed request also becomes a transaction. It takes a zxid and is logged, but changes nothing.
//!
//! A transaction has the same bytes on every server and in every build of one version.
//!
//! Source: ZooKeeper 3.9 `TxnHeader`, `CreateTxn`, `CloseSessionTxn`, `MultiTxn`, `ErrorTxn`.

mod recent;

use crate::ConnId;
use crate::encoding::body::{Place, kind};
use crate::encoding::codec::{DecodeError, Reader, Writer};
use std::fmt;
use std::sync::Arc;
use zabsim_types::{Acl, Data, ErrorCode, SessionId, Xid, ZPath};

/// The first byte of an encoded transaction, which distinguishes it from other payloads.
pub(crate) const MAGIC: u8 = b'T';

/// A transaction. Its zxid is stored in the enclosing log record.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Txn {
    /// The session that made the request.
    pub session: SessionId,
    /// The connection on which the request arrived, or `NONE` if the leader generated it, as for an
    /// expiry.
    pub conn: ConnId,
    /// The request's number on that connection.
    pub cxid: Xid,
    /// The leader's clock when it prepared the transaction, in milliseconds.
    pub time_ms: i64,
    /// The change to apply.
    pub body: TxnBody,
    /// The quota usage that the transaction changes: the path and new data of each affected
    /// `zookeeper_stats` node.
    pub counts: Vec<(ZPath, Data)>,
}

/// A node's type (persistent, ephemeral, container or TTL), which determines its lifetime. The type
/// is fixed at creation.
///
/// ZooKeeper packs this information into `ephemeralOwner`: the sign bit marks a container, and a
/// top byte of 0xff marks a 40-bit TTL. An enum avoids collisions between those patterns and
/// session IDs.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Owner {
    /// A persistent node, which exists until it is deleted.
    #[default]
    Nobody,
    /// An ephemeral node, which is deleted when this session ends.
    Session(SessionId),
    /// A container, which the leader removes after its last child is deleted.
    Container,
    /// A TTL node, which the leader removes once it is childless and unmodified for the TTL.
    Ttl {
        /// The time to live, in milliseconds.
        ttl_ms: i64,
    },
}

impl Owner {
    /// The `ephemeralOwner` shown in `Stat`, which is `NONE` unless the node is ephemeral.
    pub const fn session(self) -> SessionId {
        match self {
            Owner::Session(session) => session,
            Owner::Nobody | Owner::Container | Owner::Ttl { .. } => SessionId::NONE,
        }
    }

    /// Whether the node is ephemeral.
    pub const fn is_session(self) -> bool {
        matches!(self, Owner::Session(_))
    }
}

impl Writer {
    pub(crate) fn owner(&mut self, owner: Owner) {
        match owner {
            Owner::Nobody => self.u8(0),
            Owner::Session(session) => {
                self.u8(1);
                self.session(session);
            }
            Owner::Container => self.u8(2),
            Owner::Ttl { ttl_ms } => {
                self.u8(3);
                self.i64(ttl_ms);
            }
        }
    }
}

impl Reader<'_> {
    pub(crate) fn owner(&mut self) -> Result<Owner, DecodeError> {
        Ok(match self.u8()? {
            0 => Owner::Nobody,
            1 => Owner::Session(self.session()?),
            2 => Owner::Container,
            3 => Owner::Ttl {
                ttl_ms: self.i64()?,
            },
            other => return Err(self.error(format!("{other} is no kind of owner"))),
        })
    }
}

/// The change that a transaction makes.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum TxnBody {
    /// Creates a session.
    CreateSession {
        /// The negotiated session timeout, in milliseconds.
        timeout_ms: u32,
    },
    /// Closes a session and deletes its ephemeral nodes.
    CloseSession {
        /// The nodes to delete, sorted.
        ephemerals: Vec<ZPath>,
    },
    /// Creates a node.
    Create {
        /// The node's path, including any sequence number.
        path: ZPath,
        /// The node's data.
        data: Data,
        /// The node's ACL: validated, deduplicated and with `auth:` entries expanded.
        acl: Acl,
        /// The node's type, which determines its lifetime.
        owner: Owner,
        /// The number of children ever created under the parent, this one included.
        parent_creates: i32,
    },
    /// Deletes a node.
    Delete {
        /// The node's path.
        path: ZPath,
    },
    /// Replaces a node's data.
    SetData {
        /// The node's path.
        path: ZPath,
        /// The new data.
        data: Data,
        /// The node's new data version.
        version: i32,
    },
    /// Replaces a node's ACL. Never part of a multi.
    SetAcl {
        /// The node's path.
        path: ZPath,
        /// The new ACL: validated, deduplicated and with `auth:` entries expanded.
        acl: Acl,
        /// The node's new ACL version (`aversion`).
        version: i32,
    },
    /// A version check that succeeded. Only valid in a multi.
    Check {
        /// The node's path.
        path: ZPath,
    },
    /// Writes a new configuration to `/zookeeper/config`. The membership that ZAB uses is stored in
    /// the enclosing log record.
    Reconfig {
        /// The configuration text.
        data: Data,
    },
    /// A failed request, or an operation of a failed multi. The code `Ok` marks a valid operation
    /// that was rolled back because another one failed.
    Error(ErrorCode),
    /// An atomic group of operations. Either all of them are `Error` or none is.
    Multi(Vec<TxnBody>),
}

/// A transaction's effect on its session's lifetime.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum SessionStep {
    /// The session is created.
    Begins,
    /// The session is closed or expires.
    Ends,
}

/// Returns the session that an encoded transaction creates or closes, reading only its header.
/// Returns `None` for other transactions and for a truncated header.
pub fn session_step(payload: &[u8]) -> Option<(SessionId, SessionStep)> {
    let mut r = Reader::new(payload, "transaction");
    let _magic = r.u8().ok()?;
    let session = r.session().ok()?;
    let (_conn, _cxid, _time_ms) = (r.u64().ok()?, r.i32().ok()?, r.i64().ok()?);
    match r.u8().ok()? {
        kind::CREATE_SESSION => Some((session, SessionStep::Begins)),
        kind::CLOSE_SESSION => Some((session, SessionStep::Ends)),
        _ => None,
    }
}

impl Txn {
    /// Encodes the transaction as a ZAB payload.
    pub fn encode(&self) -> zab::Payload {
        let mut w = Writer::with_capacity(256);
        w.u8(MAGIC);
        w.session(self.session);
        w.u64(self.conn.0);
        w.i32(self.cxid.0);
        w.i64(self.time_ms);
        encode_body(&mut w, &self.body);
        w.list(self.counts.iter(), |w, (path, data)| {
            w.str(path);
            w.data(data);
        });
        w.bytes.into()
    }

    /// Reads what [`encode`](Txn::encode) wrote.
    pub fn decode(bytes: &[u8]) -> Result<Txn, DecodeError> {
        Txn::decode_shared(bytes).map(Arc::unwrap_or_clone)
    }

    /// Like [`decode`](Txn::decode), but returns the cached transaction instead of a copy.
    pub(crate) fn decode_shared(bytes: &[u8]) -> Result<Arc<Txn>, DecodeError> {
        recent::read(bytes, Txn::decode_uncached)
    }

    fn decode_uncached(bytes: &[u8]) -> Result<Txn, DecodeError> {
        let mut r = Reader::new(bytes, "transaction");
        let magic = r.u8()?;
        if magic != MAGIC {
            return Err(r.error(format!(
                "a transaction begins with {MAGIC}, this with {magic}"
            )));
        }
        let txn = Txn {
            session: r.session()?,
            conn: ConnId(r.u64()?),
            cxid: Xid(r.i32()?),
            time_ms: r.i64()?,
            body: decode_body(&mut r, Place::Whole)?,
            counts: r.list(8, Reader::path_and_data)?,
        };
        r.end()?;
        Ok(txn)
    }
}

fn encode_body(w: &mut Writer, body: &TxnBody) {
    match body {
        TxnBody::CreateSession { timeout_ms } => {
            w.u8(kind::CREATE_SESSION);
            w.u32(*timeout_ms);
        }
        TxnBody::CloseSession { ephemerals } => {
            w.u8(kind::CLOSE_SESSION);
            w.list(ephemerals.iter(), |w, path| w.str(path));
        }
        TxnBody::Create {
            path,
            data,
            acl,
            owner,
            parent_creates,
        } => {
            w.create(path, data, acl);
            w.owner(*owner);
            w.i32(*parent_creates);
        }
        TxnBody::Delete { path } => w.tag_and_path(kind::DELETE, path),
        TxnBody::SetData {
            path,
            data,
            version,
        } => w.set_data(path, data, *version),
        TxnBody::SetAcl { path, acl, version } => w.set_acl(path, acl, *version),
        TxnBody::Check { path } => w.tag_and_path(kind::CHECK, path),
        TxnBody::Reconfig { data } => {
            w.u8(kind::RECONFIG);
            w.data(data);
        }
        TxnBody::Error(code) => {
            w.u8(kind::ERROR);
            w.i32(code.code());
        }
        TxnBody::Multi(parts) => w.multi(parts, encode_body),
    }
}

fn decode_body(r: &mut Reader<'_>, place: Place) -> Result<TxnBody, DecodeError> {
    let whole = place == Place::Whole;
    Ok(match r.u8()? {
        kind::CREATE_SESSION if whole => TxnBody::CreateSession {
            timeout_ms: r.u32()?,
        },
        kind::CLOSE_SESSION if whole => TxnBody::CloseSession {
            ephemerals: r.list(4, Reader::path)?,
        },
        kind::CREATE => {
            let (path, data) = r.path_and_data()?;
            TxnBody::Create {
                path,
                data,
                acl: r.acl()?,
                owner: r.owner()?,
                parent_creates: r.i32()?,
            }
        }
        kind::DELETE => TxnBody::Delete { path: r.path()? },
        kind::SET_DATA => {
            let (path, data) = r.path_and_data()?;
            TxnBody::SetData {
                path,
                data,
                version: r.i32()?,
            }
        }
        kind::SET_ACL if whole => TxnBody::SetAcl {
            path: r.path()?,
            acl: r.acl()?,
            version: r.i32()?,
        },
        kind::RECONFIG if whole => TxnBody::Reconfig { data: r.data()? },
        kind::CHECK if !whole => TxnBody::Check { path: r.path()? },
        kind::ERROR => {
            let code = r.i32()?;
            TxnBody::Error(
                ErrorCode::from_code(code)
                    .ok_or_else(|| r.error(format!("{code} is no error code")))?,
            )
        }
        kind::MULTI if whole => TxnBody::Multi(r.parts(decode_body)?),
        other => return Err(r.unknown_kind_error(other, place, "transaction")),
    })
}

/// Formats the change for timelines, as in `create /a/n0000000003 (ephemeral of 0x1…)`.
impl fmt::Display for TxnBody {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            TxnBody::CreateSession { timeout_ms } => write!(f, "createSession {timeout_ms} ms"),
            TxnBody::CloseSession { ephemerals } if ephemerals.is_empty() => {
                write!(f, "closeSession")
            }
            TxnBody::CloseSession { ephemerals } => {
                write!(f, "closeSession and {}", ephemerals.join(", "))
            }
            TxnBody::Create { path, owner, .. } => {
                write!(f, "create {path}")?;
                match owner {
                    Owner::Nobody => Ok(()),
                    Owner::Session(session) => write!(f, " (ephemeral of {session})"),
                    Owner::Container => write!(f, " (container)"),
                    Owner::Ttl { ttl_ms } => write!(f, " (for {ttl_ms} ms)"),
                }
            }
            TxnBody::Delete { path } => write!(f, "delete {path}"),
            TxnBody::SetData { path, version, .. } => {
                write!(f, "setData {path} to version {version}")
            }
            TxnBody::SetAcl { path, acl, version } => {
                write!(f, "setACL {path} to {acl:?}, version {version}")
            }
            TxnBody::Check { path } => write!(f, "check {path}"),
            TxnBody::Reconfig { .. } => write!(f, "reconfig"),
            TxnBody::Error(code) => write!(f, "error {code}"),
            TxnBody::Multi(parts) => {
                write!(f, "multi [")?;
                for (i, part) in parts.iter().enumerate() {
                    if i > 0 {
                        write!(f, "; ")?;
                    }
                    write!(f, "{part}")?;
                }
                write!(f, "]")
            }
        }
    }
}

impl fmt::Display for Txn {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} #{}: {}", self.session, self.cxid.0, self.body)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use zabsim_types::Perms;

    fn sample(body: TxnBody) -> Txn {
        Txn {
            session: SessionId(0x100),
            conn: ConnId(7),
            cxid: Xid(3),
            time_ms: 1234,
            body,
            counts: vec![("/q/stats".into(), None)],
        }
    }

    #[test]
    fn every_kind_of_transaction_round_trips() {
        let create_with = |owner, acl| TxnBody::Create {
            path: "/a/n0000000001".into(),
            data: Some(b"x".as_slice().into()),
            acl,
            owner,
            parent_creates: i32::MIN,
        };
        let create = create_with(Owner::Session(SessionId(-5)), Acl::OPEN);
        let list = Acl::one(Perms::READ.and(Perms::ADMIN), "digest", "me:hash");
        let set = TxnBody::SetData {
            path: "/a".into(),
            data: None,
            version: -2,
        };
        for body in [
            TxnBody::CreateSession { timeout_ms: 4000 },
            TxnBody::CloseSession {
                ephemerals: vec!["/e".into(), "/f".into()],
            },
            create.clone(),
            create_with(Owner::Nobody, list.clone()),
            create_with(Owner::Container, Acl::new(vec![])),
            create_with(Owner::Ttl { ttl_ms: 7 }, Acl::OPEN),
            TxnBody::SetAcl {
                path: "/a".into(),
                acl: list,
                version: 3,
            },
            set.clone(),
            TxnBody::Delete { path: "/a".into() },
            TxnBody::Error(ErrorCode::NoNode),
            TxnBody::Reconfig {
                data: Some(b"server.1=a:1:2".as_slice().into()),
            },
            TxnBody::Multi(vec![]),
            TxnBody::Multi(vec![create, set, TxnBody::Check { path: "/".into() }]),
            TxnBody::Multi(vec![
                TxnBody::Error(ErrorCode::Ok),
                TxnBody::Error(ErrorCode::BadVersion),
            ]),
        ] {
            let txn = sample(body);
            assert_eq!(Txn::decode(&txn.encode()), Ok(txn));
        }
    }

    #[test]
    fn null_and_empty_data_are_not_the_same() {
        let encode_with = |data| {
            sample(TxnBody::SetData {
                path: "/".into(),
                data,
                version: 1,
            })
            .encode()
        };
        assert_ne!(encode_with(None), encode_with(Some([].as_slice().into())));
    }

    #[test]
    fn decode_errors_have_an_offset_and_a_reason() {
        let good = sample(TxnBody::Delete {
            path: "/abc".into(),
        })
        .encode();
        for cut in 0..good.len() {
            assert!(Txn::decode(&good[..cut]).is_err(), "cut at {cut}");
        }
        let mut long = good.to_vec();
        long.push(0);
        assert_eq!(
            Txn::decode(&long).unwrap_err().to_string(),
            "transaction at byte 58: 1 bytes follow the end"
        );
        let mut kind = good.to_vec();
        kind[29] = 99;
        assert_eq!(
            Txn::decode(&kind).unwrap_err().to_string(),
            "transaction at byte 30: 99 is no kind of transaction"
        );
        let nested = sample(TxnBody::Multi(vec![TxnBody::Multi(vec![])])).encode();
        assert!(Txn::decode(&nested).is_err(), "multis cannot nest");
    }
}
