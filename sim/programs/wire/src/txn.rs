//! Decodes transactions as real ZooKeeper servers propose and log them.
//!
//! Source: `TxnHeader`, `SerializeUtils` and `zookeeper.jute` in ZooKeeper 3.9.

use crate::error::{Cause, DecodeError};
use crate::jute::Reader;
use crate::opcode::{
    CHECK, CLOSE_SESSION, CREATE, CREATE_2, CREATE_CONTAINER, CREATE_SESSION, CREATE_TTL, DELETE,
    DELETE_CONTAINER, ERROR, MULTI, RECONFIG, SET_ACL, SET_DATA,
};
use std::sync::Arc;
use zabsim_types::{Acl, Data, SessionId, Xid, Zxid};

/// A transaction of a real ZooKeeper server.
#[derive(Clone, PartialEq, Debug)]
pub struct Txn {
    /// The session that sent the request, or that the transaction creates or closes.
    pub session: SessionId,
    /// The xid of the client's request.
    pub cxid: Xid,
    /// The transaction's ID.
    pub zxid: Zxid,
    /// The leader's wall clock, in milliseconds since the Unix epoch.
    pub time_ms: i64,
    /// The transaction's effect.
    pub change: Change,
}

/// The effect of a transaction.
#[derive(Clone, PartialEq, Debug)]
pub enum Change {
    /// Creates a session.
    CreateSession {
        /// The session timeout in milliseconds.
        timeout_ms: i32,
    },
    /// Closes a session.
    CloseSession,
    /// Creates a node.
    Create {
        /// The new node's path.
        path: Arc<str>,
        /// The new node's data.
        data: Data,
        /// When the node is deleted automatically.
        life: NodeLife,
    },
    /// Deletes a node.
    Delete {
        /// The deleted node's path.
        path: Arc<str>,
    },
    /// Replaces a node's data. A reconfiguration does this to the configuration node.
    SetData {
        /// The node's path.
        path: Arc<str>,
        /// The new data.
        data: Data,
    },
    /// Replaces a node's ACL.
    SetAcl {
        /// The node's path.
        path: Arc<str>,
        /// The new ACL.
        acl: Acl,
    },
    /// Checks a node's version as part of a multi.
    Check {
        /// The node's path.
        path: Arc<str>,
    },
    /// Applies several changes atomically.
    Multi(Vec<Change>),
    /// Records a failed request and its error code. The code is 0 for an operation that would have
    /// succeeded in a failed multi.
    Error(i32),
}

/// When a node is deleted automatically.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum NodeLife {
    /// Never: a persistent node.
    Unbound,
    /// When its session ends: an ephemeral node.
    Session,
    /// After its last child is deleted.
    Container,
    /// This many milliseconds after its last change.
    Ttl(i64),
}

type DecodeResult<T> = Result<T, DecodeError>;

/// The record name that decoding errors report.
const RECORD: &str = "transaction";

impl Txn {
    /// Decodes a transaction. Trailing bytes, such as the tree's digest, are ignored.
    pub fn read(bytes: &[u8]) -> Result<Txn, DecodeError> {
        let mut reader = Reader::new(bytes, RECORD);
        let session = SessionId(reader.long("clientId")?);
        let cxid = Xid(reader.int("cxid")?);
        let zxid = reader.zxid("zxid")?;
        let time_ms = reader.long("time")?;
        let type_offset = reader.at;
        let kind = reader.int("type")?;
        Ok(Txn {
            session,
            cxid,
            zxid,
            time_ms,
            change: read_change(&mut reader, kind, type_offset)?,
        })
    }
}

/// Decodes the body of a transaction whose opcode is `kind`. `type_offset` is the opcode's byte
/// offset in the transaction, for error messages.
fn read_change(reader: &mut Reader<'_>, kind: i32, type_offset: usize) -> DecodeResult<Change> {
    Ok(match kind {
        CREATE_SESSION => Change::CreateSession {
            timeout_ms: reader.int("timeOut")?,
        },
        // Some versions append the session's ephemeral paths, which are ignored.
        CLOSE_SESSION => Change::CloseSession,
        CREATE | CREATE_2 | CREATE_CONTAINER | CREATE_TTL => read_create(reader, kind)?,
        DELETE | DELETE_CONTAINER => Change::Delete {
            path: reader.text("path")?,
        },
        SET_DATA | RECONFIG => {
            let (path, data) = (reader.text("path")?, reader.data("data")?);
            reader.int("version")?;
            Change::SetData { path, data }
        }
        SET_ACL => Change::SetAcl {
            path: reader.text("path")?,
            acl: reader.acl()?,
        },
        CHECK => Change::Check {
            path: reader.text("path")?,
        },
        ERROR => Change::Error(reader.int("err")?),
        // Each operation takes at least 8 bytes: its opcode and the length of its body.
        MULTI => Change::Multi(reader.vector("txns", 8, |reader| {
            let type_offset = reader.at;
            let kind = reader.int("type")?;
            // ZooKeeper never nests multis, and unbounded nesting would overflow the stack.
            if kind == MULTI {
                return Err(reader.unknown_value_error("type", kind, "a single operation"));
            }
            let data = reader.buffer("data")?.unwrap_or_default();
            read_change(&mut Reader::new(data, RECORD), kind, type_offset)
        })?),
        found => {
            return Err(DecodeError {
                record: RECORD,
                field: "type",
                at: type_offset,
                cause: Cause::Unknown {
                    found,
                    allowed: "what servers log",
                },
            });
        }
    })
}

fn read_create(reader: &mut Reader<'_>, kind: i32) -> DecodeResult<Change> {
    let (path, data) = (reader.text("path")?, reader.data("data")?);
    reader.acl_or_null()?;
    let is_ephemeral = matches!(kind, CREATE | CREATE_2) && reader.bool("ephemeral")?;
    // Early versions omit this field.
    if reader.remaining() >= 4 {
        reader.int("parentCVersion")?;
    }
    let life = match kind {
        CREATE_CONTAINER => NodeLife::Container,
        CREATE_TTL => NodeLife::Ttl(reader.long("ttl")?),
        _ if is_ephemeral => NodeLife::Session,
        _ => NodeLife::Unbound,
    };
    Ok(Change::Create { path, data, life })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn encode_header(kind: i32) -> Vec<u8> {
        let mut bytes = 0x1000_0000_0000_0001_i64.to_be_bytes().to_vec();
        bytes.extend(3i32.to_be_bytes());
        bytes.extend(0x1_0000_0002_u64.to_be_bytes());
        bytes.extend(1_767_225_600_000_i64.to_be_bytes());
        bytes.extend(kind.to_be_bytes());
        bytes
    }

    fn write_text(bytes: &mut Vec<u8>, text: &str) {
        bytes.extend((text.len() as i32).to_be_bytes());
        bytes.extend(text.as_bytes());
    }

    /// Encodes a `CreateTxn` with an empty ACL.
    fn encode_create(path: &str, is_ephemeral: bool) -> Vec<u8> {
        let mut bytes = Vec::new();
        write_text(&mut bytes, path);
        write_text(&mut bytes, "hi");
        bytes.extend(0i32.to_be_bytes());
        bytes.push(u8::from(is_ephemeral));
        bytes.extend(1i32.to_be_bytes());
        bytes
    }

    #[test]
    fn a_transaction_is_read_with_its_header() {
        let mut bytes = encode_header(CREATE);
        bytes.extend(encode_create("/a", true));
        // A trailing digest.
        bytes.extend([7; 12]);
        let txn = Txn::read(&bytes).expect("the transaction is valid");
        let change = Change::Create {
            path: "/a".into(),
            data: Some(Arc::from(&b"hi"[..])),
            life: NodeLife::Session,
        };
        let expected = Txn {
            session: SessionId(0x1000_0000_0000_0001),
            cxid: Xid(3),
            zxid: Zxid(0x1_0000_0002),
            time_ms: 1_767_225_600_000,
            change,
        };
        assert_eq!(txn, expected);
    }

    #[test]
    fn a_multi_decodes_into_its_changes() {
        let mut bytes = encode_header(MULTI);
        let parts = [
            (CREATE, encode_create("/b", false)),
            (ERROR, (-101i32).to_be_bytes().to_vec()),
        ];
        bytes.extend((parts.len() as i32).to_be_bytes());
        for (kind, data) in parts {
            bytes.extend(kind.to_be_bytes());
            bytes.extend((data.len() as i32).to_be_bytes());
            bytes.extend(data);
        }
        let Change::Multi(parts) = Txn::read(&bytes).expect("the transaction is valid").change
        else {
            panic!("expected a multi");
        };
        assert_eq!(parts.len(), 2);
        assert_eq!(parts[1], Change::Error(-101));
    }

    #[test]
    fn a_nested_multi_is_an_error() {
        let mut bytes = encode_header(MULTI);
        // One part: a multi of four bytes, which has no parts.
        bytes.extend([1, MULTI, 4, 0].into_iter().flat_map(i32::to_be_bytes));
        let error = Txn::read(&bytes).expect_err("multis cannot be nested");
        assert!(error.to_string().contains("a single operation"), "{error}");
    }

    #[test]
    fn an_invalid_type_in_a_multi_is_reported_at_its_own_offset() {
        let mut bytes = encode_header(MULTI);
        let after_count = bytes.len() + 4;
        // One part: a getData, which is never logged, with an empty body.
        bytes.extend([1, 4, 0].into_iter().flat_map(i32::to_be_bytes));
        let error = Txn::read(&bytes).expect_err("a read is never logged");
        assert_eq!(error.at, after_count);
    }

    #[test]
    fn an_invalid_transaction_type_is_an_error() {
        let error = Txn::read(&encode_header(4)).expect_err("a read is never logged");
        assert!(error.to_string().contains("what servers log"), "{error}");
        assert!(Txn::read(&encode_header(CREATE)[..20]).is_err());
    }
}
