//! Emulates sockets. No traffic reaches the real machine's network.
//!
//! Traffic within the host goes directly into the receiver's queue. The simulator carries TCP and
//! UDP to other hosts. The host has an IPv4 address, an IPv6 address or both, and loopback has
//! both.

mod address;
mod ancillary;
mod binding;
mod connection;
mod datagram;
mod dns;
mod interfaces;
mod listeners;
mod messages;
mod options;
mod ping;
mod remote;
mod socket;
mod table;

pub use address::as_ipv6;
