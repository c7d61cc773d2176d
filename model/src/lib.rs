//! The reference model of the ZooKeeper service, and the checks of client histories.
//!
//! - [`mod@reference`] has the service's sequential state machine ([`Model`]), and an ideal single
//!   server with sessions, identities and watches ([`Service`]).
//! - [`conformance`] compares the model or an ensemble with responses recorded from Apache
//!   ZooKeeper.
//! - [`CommittedLog`] lists a run's transactions in commit order.
//! - [`checks`] verifies each client guarantee on a [history](zabsim_types::HistoryEvent) and, if
//!   available, the committed log.
//! - [`holders`] checks that a claimed resource has a holder during fault-free periods.
//! - [`mod@znode`] reconstructs the log of a history that has none, and then runs the checks.
//!
//! This crate shares no logic with the servers under test. The model was written from ZooKeeper's
//! documentation and recorded responses, so the model and the servers are unlikely to have the same
//! bug.
//!
//! ```
//! use zabsim_model::Service;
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

pub mod applications;
pub mod conformance;
// Test support, which is public for the acceptance tests.
#[doc(hidden)]
pub mod mutate;
pub mod znode;

pub use conformance::configuration::recorded_configuration;
pub use mutate::rng::Rng;
pub use zabsim_guarantees::history_file::write_history;
pub use zabsim_guarantees::{
    Start, all_overlaps, diagnose_run, first_overlap, is_known_scheme, life_of,
};
pub use znode::conflict::{Reference, SentenceParts};
pub use znode::verdict::sentence_parts;

pub use znode::options_for;

pub use zabsim_guarantees::{checks, holders, reference};
pub use zabsim_histories::linear;

/// Reads and checks histories that other tools wrote.
pub mod intake {
    pub use zabsim_histories::intake::*;
    pub use zabsim_histories::verdict;
}

pub use checks::{Options, Staleness, check_all};
pub use reference::{
    AccessContext, InitialNode, InitialTree, InvalidTree, Life, Model, Service, Settings, Stamp,
    Trigger, WatchList,
};
pub use zabsim_guarantees::{CommittedLog, CommittedTxn, TxnKind};
