//! The commands that use real sockets and the wall clock: they serve external clients, or connect to
//! a live ensemble.

pub mod conformance;
pub mod load;
pub mod proxy;
pub mod serve;
