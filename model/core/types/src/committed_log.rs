//! The committed transactions of a run. `zabsim-model` exports these types, and checks histories
//! against them.

use crate::{Acl, CONFIG_NODE, CreateMode, Data, ErrorCode, Op, SessionId, Xid, ZPath, Zxid, text};
use serde::{Deserialize, Serialize};
use std::fmt;

/// The committed transactions of a run.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct CommittedLog {
    /// The transactions, in strictly increasing zxid order.
    pub txns: Vec<CommittedTxn>,
}

impl CommittedLog {
    /// The position of the transaction `zxid`, if it was committed.
    pub fn position(&self, zxid: Zxid) -> Option<usize> {
        self.txns.binary_search_by_key(&zxid, |txn| txn.zxid).ok()
    }

    /// The number of transactions at or before `zxid`.
    pub fn count_upto(&self, zxid: Zxid) -> usize {
        self.txns.partition_point(|txn| txn.zxid <= zxid)
    }
}

/// One transaction of the log.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct CommittedTxn {
    /// The transaction's zxid.
    pub zxid: Zxid,
    /// The session that made the request, or that the transaction creates or closes. `NONE` if the
    /// leader removes a container or TTL node.
    pub session: SessionId,
    /// The request's xid, or zero if the servers generated the transaction.
    pub cxid: Xid,
    /// The leader's clock when it prepared the transaction, in milliseconds. It becomes `ctime` or
    /// `mtime`.
    pub time_ms: i64,
    /// The transaction's effect.
    pub what: TxnKind,
}

impl CommittedTxn {
    /// Returns the parts of a multi, or else the transaction's own effect.
    #[doc(hidden)]
    pub fn parts(&self) -> &[TxnKind] {
        match &self.what {
            TxnKind::Multi { parts } => parts,
            what => std::slice::from_ref(what),
        }
    }
}

/// The effect of a transaction. Paths include their sequence numbers, and versions have already
/// been checked.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
#[serde(tag = "txn", rename_all = "camelCase", deny_unknown_fields)]
pub enum TxnKind {
    /// A session was created.
    CreateSession {
        /// The session timeout, in milliseconds.
        timeout_ms: u32,
    },
    /// A session was closed or expired, which deleted its ephemerals.
    CloseSession,
    /// A node was created.
    Create {
        /// The node's path.
        path: ZPath,
        /// The node's data.
        data: Data,
        /// Whether the node is an ephemeral of the transaction's session.
        ephemeral: bool,
        /// Whether the node is a container or TTL node.
        life: Life,
    },
    /// A node's access control list was replaced.
    SetAcl {
        /// The node's path.
        path: ZPath,
        /// The new ACL, deduplicated and with `auth:` entries expanded.
        acl: Acl,
    },
    /// A node was deleted, by a client or, for a container or TTL node, by the leader.
    Delete {
        /// The node's path.
        path: ZPath,
    },
    /// A node's data was replaced.
    SetData {
        /// The node's path.
        path: ZPath,
        /// The new data.
        data: Data,
    },
    /// A version check in a multi succeeded. It has no effect.
    Check {
        /// The node's path.
        path: ZPath,
    },
    /// Several operations applied atomically, under one zxid.
    Multi {
        /// The operations, in order.
        parts: Vec<TxnKind>,
    },
    /// A request or multi failed. It has no effect, but takes a zxid.
    Error {
        /// The error. For a multi, this is the error of the failing operation.
        code: ErrorCode,
    },
}

/// When the leader automatically removes a node that has no children.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Life {
    /// Never: the node is neither a container nor a TTL node.
    #[default]
    Unbound,
    /// Once the node has had a child.
    Container,
    /// Once the node's data has been unmodified for this many milliseconds.
    Ttl(i64),
}

impl fmt::Display for TxnKind {
    /// Describes the effect for messages.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            TxnKind::CreateSession { timeout_ms } => {
                write!(f, "session created with a timeout of {timeout_ms} ms")
            }
            TxnKind::CloseSession => f.write_str("session closed"),
            TxnKind::Create {
                path,
                data,
                ephemeral,
                ..
            } => {
                let kind = if *ephemeral { "ephemeral " } else { "" };
                let (path, data) = (text::quoted(path), text::data(data));
                write!(
                    f,
                    "{kind}{path} created with {}",
                    text::short(data, DATA_MAX)
                )
            }
            TxnKind::SetAcl { path, acl } => {
                write!(f, "ACL of {} set to {}", text::quoted(path), text::acl(acl))
            }
            TxnKind::Delete { path } => write!(f, "{} deleted", text::quoted(path)),
            TxnKind::SetData { path, data } => {
                let data = text::short(text::data(data), DATA_MAX);
                write!(f, "{} set to {data}", text::quoted(path))
            }
            TxnKind::Check { path } => write!(f, "{} checked", text::quoted(path)),
            TxnKind::Multi { parts } => {
                let parts: Vec<String> = parts.iter().map(ToString::to_string).collect();
                write!(f, "multi [{}]", parts.join("; "))
            }
            TxnKind::Error { code } => write!(f, "error {}", code.name()),
        }
    }
}

/// Maximum number of characters of a node's data to show in a message.
const DATA_MAX: usize = 60;

impl TxnKind {
    /// Whether the transaction is neither a createSession nor a closeSession. The servers may
    /// generate those two kinds without a client request.
    pub fn is_of_client(&self) -> bool {
        !matches!(self, TxnKind::CreateSession { .. } | TxnKind::CloseSession)
    }

    /// Whether this could be the effect of `op`, ignoring the tree's state: the kind, data and path
    /// match, apart from a sequence number.
    pub fn is_effect_of(&self, op: &Op) -> bool {
        match (self, op) {
            (TxnKind::Error { .. }, op) => op.is_update(),
            (TxnKind::CloseSession, Op::CloseSession) => true,
            (
                TxnKind::Create {
                    path,
                    data,
                    ephemeral,
                    life,
                },
                Op::Create {
                    path: requested,
                    data: requested_value,
                    mode,
                    ..
                },
            ) => {
                data == requested_value
                    && *ephemeral == mode.is_ephemeral()
                    && *life == life_of(*mode)
                    && if mode.is_sequential() {
                        sequence_of(path, requested).is_some()
                    } else {
                        path == requested
                    }
            }
            (TxnKind::Delete { path }, Op::DeleteContainer { path: requested })
            | (
                TxnKind::Delete { path },
                Op::Delete {
                    path: requested, ..
                },
            )
            | (
                TxnKind::Check { path },
                Op::Check {
                    path: requested, ..
                },
            ) => path == requested,
            (
                TxnKind::SetData { path, data },
                Op::SetData {
                    path: requested,
                    data: requested_value,
                    ..
                },
            ) => path == requested && data == requested_value,
            (
                TxnKind::SetAcl { path, acl },
                Op::SetAcl {
                    path: requested,
                    acl: requested_value,
                    ..
                },
            ) => path == requested && acl_matches_request(requested_value, acl),
            // The new configuration depends on the old one, so the data cannot be compared.
            (TxnKind::SetData { path, .. }, Op::Reconfig { .. }) => &**path == CONFIG_NODE,
            (TxnKind::Multi { parts }, Op::Multi { ops }) => {
                parts.len() == ops.len() && parts.iter().zip(ops).all(|(p, o)| p.is_effect_of(o))
            }
            _ => false,
        }
    }

    /// Calls `visit` with each operation of a multi, or else with the transaction itself.
    pub fn each_part<'a>(&'a self, visit: &mut impl FnMut(&'a TxnKind)) {
        match self {
            TxnKind::Multi { parts } => parts.iter().for_each(|part| part.each_part(visit)),
            other => visit(other),
        }
    }
}

/// Whether `mode` creates a container, a TTL node or neither.
pub fn life_of(mode: CreateMode) -> Life {
    match mode {
        CreateMode::Container | CreateMode::ContainerSequential => Life::Container,
        CreateMode::PersistentWithTtl { ttl_ms }
        | CreateMode::PersistentSequentialWithTtl { ttl_ms } => Life::Ttl(ttl_ms),
        _ => Life::Unbound,
    }
}

/// Whether `logged` contains every entry of `requested`. Ignores `auth:` entries, because the
/// leader replaces them with the client's identities.
fn acl_matches_request(requested: &Acl, logged: &Acl) -> bool {
    let mut requested_entries = requested.entries().iter();
    requested_entries.all(|entry| &*entry.id.scheme == "auth" || logged.entries().contains(entry))
}

/// The sequence number in `path`, or `None` if `path` is not `requested` followed by a number. A
/// sequence number has ten characters, or eleven for large negative values after overflow.
pub fn sequence_of(path: &str, requested: &str) -> Option<i32> {
    let suffix = path.strip_prefix(requested)?;
    let digits = suffix.strip_prefix('-').unwrap_or(suffix);
    if digits.len() < 9 || !digits.bytes().all(|b| b.is_ascii_digit()) {
        return None;
    }
    suffix.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Perms;

    #[test]
    fn a_transaction_matches_a_request_by_its_effect() {
        let op = Op::Create {
            path: "/q/n-".into(),
            data: None,
            mode: CreateMode::EphemeralSequential,
            with_stat: false,
            acl: Acl::OPEN,
        };
        let txn = |path: &str, ephemeral| TxnKind::Create {
            path: path.into(),
            data: None,
            ephemeral,
            life: Life::Unbound,
        };
        assert!(txn("/q/n-0000000007", true).is_effect_of(&op));
        assert!(!txn("/q/n-0000000007", false).is_effect_of(&op));
        assert!(!txn("/q/n-x", true).is_effect_of(&op));
        assert!(!txn("/q/m-0000000007", true).is_effect_of(&op));
    }

    #[test]
    fn a_logged_acl_matches_the_requested_one() {
        let set = |acl| Op::SetAcl {
            path: "/a".into(),
            acl,
            version: -1,
        };
        let logged = |acl| TxnKind::SetAcl {
            path: "/a".into(),
            acl,
        };
        let own_acl = Acl::one(Perms::ALL, "digest", "me:hash");
        assert!(logged(own_acl.clone()).is_effect_of(&set(own_acl.clone())));
        assert!(logged(own_acl.clone()).is_effect_of(&set(Acl::one(Perms::ALL, "auth", ""))));
        assert!(!logged(own_acl).is_effect_of(&set(Acl::one(Perms::READ, "world", "anyone"))));
        let container = Op::Create {
            path: "/c".into(),
            data: None,
            mode: CreateMode::Container,
            with_stat: true,
            acl: Acl::OPEN,
        };
        let create_txn = |life| TxnKind::Create {
            path: "/c".into(),
            data: None,
            ephemeral: false,
            life,
        };
        assert!(create_txn(Life::Container).is_effect_of(&container));
        assert!(!create_txn(Life::Unbound).is_effect_of(&container));
    }

    #[test]
    fn a_sequence_number_may_be_negative_after_its_overflow() {
        assert_eq!(sequence_of("/a0000000012", "/a"), Some(12));
        assert_eq!(sequence_of("/a-2147483648", "/a"), Some(i32::MIN));
        assert_eq!(sequence_of("/a-000000002", "/a"), Some(-2));
        assert_eq!(sequence_of("/a12", "/a"), None);
    }
}
