//! TLS and SASL for ZooKeeper's client port.
//!
//! [`Settings`] name a JAAS file and a certificate directory. [`Security`] loads them, and creates a
//! [`Connection`] for each accepted socket. A port accepts both TLS and plaintext, like ZooKeeper's
//! with `client.portUnification`, unless TLS is required.

pub mod certificates;
mod connection;
mod deterministic;
mod error;
pub mod jaas;
mod settings;
pub mod subject;
#[cfg(test)]
mod tests;

pub use connection::{Connection, Problem};
pub use error::Error;
pub use settings::{Requirement, Security, Settings};
