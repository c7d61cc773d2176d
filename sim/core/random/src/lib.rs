//! Named random streams, the source of all randomness in a run.
//!
//! The simulator and the models of hosts share this crate. It has no stable interface of its own.

mod stream;

pub use stream::{Stream, duplicate_stream, reseed_streams};
