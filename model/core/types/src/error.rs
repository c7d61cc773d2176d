//! The service's error codes, with ZooKeeper's numbers (`KeeperException.Code`).

use serde::{Deserialize, Serialize};
use std::fmt;

macro_rules! codes {
    ($($(#[$doc:meta])* $name:ident = $number:literal,)*) => {
        /// A ZooKeeper error code. `Ok` occurs only in the results of a failed multi.
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
        #[repr(i32)]
        pub enum ErrorCode { $($(#[$doc])* $name = $number,)* }

        impl ErrorCode {
            /// Every error code, in declaration order.
            pub const ALL: &'static [ErrorCode] = &[$(ErrorCode::$name,)*];

            /// The error with ZooKeeper's number `code`, or `None` if there is none.
            pub const fn from_code(code: i32) -> Option<ErrorCode> {
                match code { $($number => Some(ErrorCode::$name),)* _ => None }
            }

            /// ZooKeeper's name for the error, such as `NoNode`.
            pub const fn name(self) -> &'static str {
                match self { $(ErrorCode::$name => stringify!($name),)* }
            }
        }
    };
}

codes! {
    /// No error.
    Ok = 0,
    /// An unspecified server error.
    SystemError = -1,
    /// In a failed multi, this operation was not attempted because an earlier one failed.
    RuntimeInconsistency = -2,
    /// Data is inconsistent.
    DataInconsistency = -3,
    /// The connection broke with the request in flight, so its outcome is unknown.
    ConnectionLoss = -4,
    /// A message could not be decoded.
    MarshallingError = -5,
    /// The operation is unsupported or disabled.
    Unimplemented = -6,
    /// The operation took too long.
    OperationTimeout = -7,
    /// An argument is invalid, such as a malformed path.
    BadArguments = -8,
    /// No such session.
    UnknownSession = -12,
    /// No quorum of the new configuration is connected and synced.
    NewConfigNoQuorum = -13,
    /// Another reconfiguration is in progress.
    ReconfigInProgress = -14,
    /// Marks the start of the API errors. No server sends it.
    ApiError = -100,
    /// The node does not exist.
    NoNode = -101,
    /// The ACL does not permit the operation.
    NoAuth = -102,
    /// The expected version does not match the node's.
    BadVersion = -103,
    /// An ephemeral node cannot have children.
    NoChildrenForEphemerals = -108,
    /// The node exists already.
    NodeExists = -110,
    /// The node has children.
    NotEmpty = -111,
    /// The session has expired.
    SessionExpired = -112,
    /// The callback is invalid.
    InvalidCallback = -113,
    /// The ACL is invalid.
    InvalidACL = -114,
    /// Authentication failed.
    AuthFailed = -115,
    /// The request arrived on a connection from which its session has moved.
    SessionMoved = -118,
    /// A read-only server was asked to write.
    NotReadOnly = -119,
    /// A local session cannot own ephemerals.
    EphemeralOnLocalSession = -120,
    /// No such watch.
    NoWatcher = -121,
    /// The request timed out in the server.
    RequestTimeout = -122,
    /// Reconfiguration is disabled.
    ReconfigDisabled = -123,
    /// The server requires SASL authentication.
    SessionClosedRequireSaslAuth = -124,
    /// A quota is exceeded.
    QuotaExceeded = -125,
    /// The server is overloaded.
    ThrottledOp = -127,
}

impl ErrorCode {
    /// ZooKeeper's number for the error, which is 0 or negative.
    pub const fn code(self) -> i32 {
        self as i32
    }
}

impl fmt::Display for ErrorCode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} ({})", self.name(), self.code())
    }
}

impl std::error::Error for ErrorCode {}
