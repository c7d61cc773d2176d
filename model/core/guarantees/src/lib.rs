//! The reference model of the ZooKeeper service, and the checks of its guarantees to clients.
//!
//! - [`mod@reference`] has the service's sequential state machine ([`Model`]), and an ideal single
//!   server with sessions, identities and watches ([`Service`]).
//! - [`CommittedLog`] lists a run's transactions in commit order.
//! - [`checks`] verifies each client guarantee on a [history](zabsim_types::HistoryEvent) and, if
//!   available, the committed log.
//! - [`holders`] checks that a claimed resource has a holder during fault-free periods.
//!
//! `zabsim-model` re-exports these items, and adds the checks of recorded files.
//!
//! This crate shares no logic with the servers under test. The model was written from ZooKeeper's
//! documentation and recorded responses, so the model and the servers are unlikely to have the same
//! bug.
//!
//! ```
//! use zabsim_guarantees::Service;
//! use zabsim_types::{Acl, CreateMode, Op, SessionId};
//!
//! let mut service = Service::new();
//! let me = SessionId(1);
//! service.open(me, 10_000);
//! let create = Op::Create {
//!     path: "/a".into(),
//!     data: None,
//!     mode: CreateMode::Persistent,
//!     with_stat: false,
//!     acl: Acl::OPEN,
//! };
//! let first = service.request(me, &create);
//! assert!(first.result.is_ok());
//! // A failed write consumes a transaction too.
//! let second = service.request(me, &create);
//! assert!(second.result.is_err() && second.zxid > first.zxid);
//! ```

pub mod checks;
mod committed_log;
mod compat;
mod history_file;
pub mod holders;
#[doc(hidden)]
pub mod internal;
pub mod reference;

pub use checks::{Options, Staleness, check_all};
pub use committed_log::{CommittedLog, CommittedTxn, TxnKind};
pub use reference::{
    AccessContext, InitialNode, InitialTree, InvalidTree, Life, Model, Service, Settings, Stamp,
    Trigger, WatchList, WatchesToSet,
};
