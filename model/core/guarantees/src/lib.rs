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
pub mod history_file;
pub mod holders;
pub mod reference;

pub use checks::reconstruction::{
    accepts, allows_release_3_4, diagnose, name_changes, without_cause,
};
pub use checks::replay::call::stat_of;
pub use checks::replay::effects::is_result;
pub use checks::replay::permissions::{could_return, write_with_permissions};
pub use checks::service::linearizable_writes::describe_call;
pub use checks::{all_overlaps, diagnose_run, first_overlap};
pub use committed_log::{life_of, sequence_of};
pub use reference::acl::is_known_scheme;
pub use reference::model::Mark;
pub use reference::service::{makes_ephemeral, service_with_access};
pub use reference::start::Start;
pub use reference::tree::WordHasher;
pub use reference::watches::watch_of;

/// The indexed form of a history, which the checks share.
pub mod history {
    pub use crate::checks::replay::history::{Call, History, Outcome, Step};
}

pub use checks::{Options, Staleness, check_all};
pub use committed_log::{CommittedLog, CommittedTxn, TxnKind};
pub use reference::{
    AccessContext, InitialNode, InitialTree, InvalidTree, Life, Model, Service, Settings, Stamp,
    Trigger, WatchList,
};
