//! The data types that all crates share: operations, replies, `Stat`, errors, paths, zxids and
//! client frames, and the schemas of histories, run reports and campaign summaries.
//!
//! The crate contains no service logic, only validation and encoding. The server and the reference
//! model share no other code, so a logic bug in one of them cannot affect the other.
//!
//! Source: Apache ZooKeeper 3.9 (`zookeeper.jute`, `ZooDefs`, `KeeperException`, `Watcher.Event`).

pub mod acceptance;
pub mod access;
mod acl;
pub mod api_log;
pub mod authentication;
pub mod campaign;
pub mod cause;
mod claim;
pub mod committed_log;
pub mod discovery;
mod error;
pub mod facts;
pub mod fault_coverage;
mod fault_labels;
pub mod fingerprint;
mod frame;
mod history;
mod ids;
pub mod insights;
pub mod machine;
mod numbers;
mod op;
mod path;
pub mod phrases;
pub mod pipeline;
pub mod presentation;
mod recipe_step;
pub mod recording;
pub mod redaction;
pub mod release;
mod report_cause;
mod report_redaction;
pub mod routing;
pub mod run;
pub mod seed_cycles;
pub mod sequential_names;
pub mod simplify;
pub mod stack_traces;
mod stat;
pub mod summary;
pub mod symptom;
pub mod text;
mod text_shape;
mod user_error;
pub mod visible;
mod watch;
pub mod workflow;
pub mod write_error;

pub use cause::normalization::{normalized, without_list_items};
pub use numbers::{counted, grouped};

pub use fault_labels::{RANDOM_PREFIX, aim_label, first_part, implies_generated, kind_in_label};
pub use run::{behavior, circumstances, downtime, stack};

pub use acl::{Acl, AclEntry, Id, Perms};
pub use claim::{ClaimEnd, ClaimEvent, GRACE_US, UNLIMITED_GRACE_US, Unaware};
pub use error::ErrorCode;
pub use frame::{
    ClientFrame, ConnectReply, ConnectRequest, FRAME_BYTES_MAX, ServerFrame, WatchEvent, WatchKind,
};
pub use history::{
    CallId, GATE_CLOSED, HistoryEvent, HistoryKind, NamedWatches, ProcessId, ProgramId,
    RecipeEvent, SessionChange,
};
pub use ids::{ServerId, SessionId, Time, Xid, Zxid};
pub use op::{CreateMode, Data, Op, OpKind, OpResult, Reply, SyncMode};
pub use path::{CONFIG_NODE, PathError, ZPath, parent_of, validate};
pub use recipe_step::RecipeStep;
pub use run::timeline;
pub use stat::Stat;
pub use user_error::Error;
pub use watch::{AddWatchMode, WatcherType};

/// Whether this crate was built with debug assertions. Some other crates always disable debug
/// assertions, to avoid the cost of the standard library's checks. Those crates test this constant
/// to enable their own assertions.
#[doc(hidden)]
pub const DEBUG_ASSERTIONS: bool = cfg!(debug_assertions);
