//! The error type of client operations.

use std::fmt;
use zabsim_types::{ErrorCode, OpKind, ZPath};

/// Why a client operation failed.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ClientError {
    /// The server rejected the request, which had no effect.
    Service(ErrorCode),
    /// A multi failed and had no effect.
    MultiFailed {
        /// One code for each operation. The failed operation has its own error. Earlier operations
        /// have `Ok` (0), and later ones have `RuntimeInconsistency` (−2).
        errors: Vec<ErrorCode>,
    },
    /// The connection broke. The session may still be alive.
    ConnectionLoss {
        /// Whether the request was sent. A sent request may have taken effect, or may still do so.
        /// An unsent request never takes effect.
        sent: bool,
    },
    /// The session has expired. Its ephemeral nodes and watches are or will be deleted. Call
    /// `Client::open` to start a new session.
    SessionExpired,
    /// The client abandoned the session because a server rejected its credentials. The ephemeral
    /// nodes remain until the session times out. Call `Client::open` to start a new session.
    AuthFailed,
    /// No session was opened, or the program closed it.
    NotOpen,
    /// The reply's type does not match the request, which indicates a server bug.
    WrongReply {
        /// The type of the request.
        asked: OpKind,
    },
    /// Another client deleted the node with which this client had queued for a lock or an election.
    ContenderDeleted {
        /// The deleted node.
        path: ZPath,
    },
}

impl fmt::Display for ClientError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ClientError::Service(code) => write!(f, "the server returned {code}"),
            ClientError::MultiFailed { errors } => {
                write!(f, "the multi failed and had no effect: {errors:?}")
            }
            ClientError::ConnectionLoss { sent: true } => {
                f.write_str("connection lost with the request in flight; it may have taken effect")
            }
            ClientError::ConnectionLoss { sent: false } => {
                f.write_str("connection lost before the request was sent")
            }
            ClientError::SessionExpired => f.write_str("the session has expired"),
            ClientError::AuthFailed => {
                f.write_str("authentication failed, which ended the session")
            }
            ClientError::NotOpen => f.write_str("no session is open"),
            ClientError::WrongReply { asked } => write!(
                f,
                "the server sent the wrong type of reply to a {asked:?} request"
            ),
            ClientError::ContenderDeleted { path } => {
                write!(f, "another client deleted the contender's node {path}")
            }
        }
    }
}

impl std::error::Error for ClientError {
    fn source(&self) -> Option<&(dyn std::error::Error + 'static)> {
        let is_lost = matches!(
            self,
            ClientError::ConnectionLoss { .. } | ClientError::SessionExpired
        );
        is_lost.then_some(&ContactLost)
    }
}

/// The source of a lost connection or session. It identifies such an error inside a wrapper that
/// forwards only the source, as `anyhow` and `#[error(transparent)]` do.
#[derive(Debug)]
pub struct ContactLost;

impl fmt::Display for ContactLost {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the client lost contact with ZooKeeper")
    }
}

impl std::error::Error for ContactLost {}

impl ClientError {
    /// Whether the request may have taken effect despite the error.
    pub fn is_ambiguous(&self) -> bool {
        matches!(self, ClientError::ConnectionLoss { sent: true })
    }

    /// Whether no session is open, so that the caller must open one before retrying.
    pub fn ends_session(&self) -> bool {
        matches!(
            self,
            ClientError::SessionExpired | ClientError::AuthFailed | ClientError::NotOpen
        )
    }
}
