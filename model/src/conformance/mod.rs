//! Conformance tests: compares an implementation with cases recorded from a real ZooKeeper server.
//!
//! A case is a list of steps on named connections, each with its recorded reply and watch events.
//! [`parse`] reads cases, and [`run_on_model`] executes one on the [`Service`](crate::Service).
//! [`run_steps`] executes one on any [`Backend`], such as an ensemble. [`Comparison`] compares
//! individual replies and events.
//!
//! - On the model, zxids must match exactly, because the model starts from an empty database in
//!   epoch 0, as the recorded server did. On an ensemble, epochs and extra sessions shift the
//!   zxids, so only their order must match. The zxid in the reply header of an ensemble's read is
//!   ignored, because a follower may lag.
//! - Timestamps are compared only on the model.
//! - Children are compared as sets.
//! - If the recorded outcome was a race, the model passes if any resolution of the race matches.
//!
//! Source: recordings of a standalone Apache ZooKeeper server, made by this project.

mod compare;
pub(crate) mod configuration;
mod interpreter;
mod model_replay;
mod outcome;
mod read;
mod request;
mod responses;
mod streams;

pub use compare::{Comparison, Mismatch};
pub use configuration::recorded_settings;
pub use interpreter::{Backend, block_on, run_step, run_steps};
pub use model_replay::run_on_model;
pub use outcome::{Difference, Outcome};
pub use read::{Action, Case, Connect, Resume, Step, parse, parse_each};
pub use request::{Request, Unreadable};
pub use responses::Response;
