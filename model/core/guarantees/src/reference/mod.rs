//! The reference model: a simple, sequential implementation of the ZooKeeper service.
//!
//! [`Model`] is the tree and its operations, and [`WatchTable`] tracks watches. [`Service`]
//! combines them into an ideal single server, for conformance tests and for generating legal
//! histories. [`Settings`] holds the configuration that affects responses.
//!
//! Source: ZooKeeper 3.9 `PrepRequestProcessor` (order of the checks), `DataTree` (effects, `Stat`,
//! watches, quotas), the authentication providers, and recordings of a real server (`conformance`).

pub(crate) mod acl;
mod change;
mod config;
mod digest;
mod initial_tree;
pub(crate) mod model;
mod quota;
mod rewind;
pub(crate) mod service;
mod settings;
mod size;
pub(crate) mod start;
#[cfg(test)]
mod tests;
pub(crate) mod tree;
pub(crate) mod watches;

pub use acl::{AccessContext, digest};
pub(crate) use acl::{grants, missing_provider, needed_providers};
pub(crate) use config::is_same_configuration;
pub use initial_tree::{InitialNode, InitialTree, InvalidTree};
pub use model::{Model, Stamp, Trigger, WatchList};
pub use rewind::rewind_acl;
pub(crate) use rewind::rewinds_to;
pub use service::{Notice, Served, Service};
pub use settings::Settings;
pub use size::frame_len;
pub use tree::Life;
pub use watches::WatchTable;
pub use watches::watch_of;
