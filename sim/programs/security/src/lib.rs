//! TLS and SASL for ZooKeeper's client port.
//!
//! [`Settings`] name a JAAS file and a certificate directory. [`Security`] loads them, and creates
//! a [`Connection`] for each accepted socket. Unless TLS is required, a port accepts both TLS and
//! plaintext, as ZooKeeper does with `client.portUnification`. [`Relay`] provides TLS for a proxy.

pub mod certificates;
mod connection;
mod deterministic;
mod error;
pub mod jaas;
mod relay;
mod settings;
mod stream;
pub mod subject;
#[cfg(test)]
mod tests;
mod validity;

pub use connection::{Connection, Problem};
pub use error::Error;
pub use relay::{Relay, Relayed};
pub use settings::{Requirement, Security, Settings};
pub use stream::Stream;
