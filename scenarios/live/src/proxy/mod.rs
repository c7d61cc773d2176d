//! A TCP proxy between ZooKeeper clients and a live ensemble, used by `zabsim record`.
//!
//! [`relay`] forwards bytes, [`faults`] cuts, delays and resets connections on request, and
//! [`history`] writes the requests and replies as a history that `zabsim check` reads.

pub mod faults;
pub mod history;
pub mod relay;
