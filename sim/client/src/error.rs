//! The error type of client operations.

use zabsim_types::{ErrorCode, OpKind, ZPath};

/// Why a client operation failed.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum ClientError {
    /// The server rejected the request, which had no effect.
    #[error("the server returned {0}")]
    Service(ErrorCode),
    /// A multi failed and had no effect.
    #[error("the multi failed and had no effect: {errors:?}")]
    MultiFailed {
        /// One code for each operation. The failed operation has its own error. Earlier operations
        /// have `Ok` (0), and later ones have `RuntimeInconsistency` (−2).
        errors: Vec<ErrorCode>,
    },
    /// The connection broke. The session may still be alive.
    #[error("connection lost {}", if *.sent { "with the request in flight; it may have taken effect" } else { "before the request was sent" })]
    ConnectionLoss {
        /// Whether the request was sent. A sent request may have taken effect, or may still do so.
        /// An unsent request never takes effect.
        sent: bool,
    },
    /// The session has expired. Its ephemeral nodes and watches are or will be deleted. Call
    /// `Client::open` to start a new session.
    #[error("the session has expired")]
    SessionExpired,
    /// The client abandoned the session because a server rejected its credentials. The ephemeral
    /// nodes remain until the session times out. Call `Client::open` to start a new session.
    #[error("authentication failed, which ended the session")]
    AuthFailed,
    /// No session was opened, or the program closed it.
    #[error("no session is open")]
    NotOpen,
    /// The reply's type does not match the request, which indicates a server bug.
    #[error("the server sent the wrong type of reply to a {asked:?} request")]
    WrongReply {
        /// The type of the request.
        asked: OpKind,
    },
    /// Another client deleted the node with which this client had queued for a lock or an election.
    #[error("another client deleted the contender's node {path}")]
    ContenderDeleted {
        /// The deleted node.
        path: ZPath,
    },
}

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
