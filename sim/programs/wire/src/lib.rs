//! A sans-IO codec for ZooKeeper's wire protocol, for both ends of a connection.
//!
//! - [`ServerConnection`] translates between a client's socket and a server that uses the types of
//!   `zabsim-types`.
//! - [`ClientConnection`] is the client's end.
//! - [`Tap`] decodes both directions of a connection without changing them.
//! - [`sasl`] verifies, relays and observes DIGEST-MD5 logins.
//! - [`QuorumStream`] and [`Txn`] decode the traffic between servers.
//!
//! No input causes a panic. A connection allocates only for bytes that have arrived, up to the
//! maximum frame size in [`Limits`]. A decoded frame takes up to ten times its encoded size; the
//! worst case is a list of very short paths.
//!
//! # Driving a `ServerConnection`
//!
//! The driver owns the socket, the clock and the connection to the server. For each socket:
//!
//! 1. Accept it and call [`ServerConnection::new`].
//! 2. While [`wants_bytes`](ServerConnection::wants_bytes) is true, read from the socket and call
//!    [`receive`](ServerConnection::receive). Otherwise leave the bytes in the socket. The Java
//!    client's Netty transport sends requests without waiting for the handshake, so the connection
//!    holds those requests until the handshake completes.
//! 3. After each call that changes the connection, drain
//!    [`poll_event`](ServerConnection::poll_event). See [`Event`] for how to handle each.
//! 4. Pass the server's frames to [`send`](ServerConnection::send) in order. Call
//!    [`close`](ServerConnection::close) when the server closes the connection, or
//!    [`reset`](ServerConnection::reset) for a fault that loses the unsent data.
//! 5. When the socket is writable, write [`output`](ServerConnection::output) and pass the number
//!    of bytes written to [`wrote`](ServerConnection::wrote).
//! 6. Once there is an [`ending`](ServerConnection::ending), close the socket as it specifies.
//! 7. Call `close` if the connection still [`awaits_handshake`](ServerConnection::awaits_handshake)
//!    after [`HANDSHAKE_MS`].
//! 8. If the client closes its socket, notify the server and drop the connection. The session
//!    remains.
//!
//! # Example
//!
//! ```
//! use zabsim_types::{
//!     ClientFrame, ConnectReply, ConnectRequest, ErrorCode, Op, ServerFrame, ServerId, SessionId,
//!     Xid, Zxid,
//! };
//! use zabsim_wire::{ClientConnection, Event, Limits, ServerConnection};
//!
//! let mut client = ClientConnection::new(ServerId(1));
//! let mut server = ServerConnection::new(Limits::default());
//!
//! // The client sends a request without waiting for its session.
//! let connect = ConnectRequest {
//!     last_zxid_seen: Zxid::ZERO,
//!     timeout_ms: 4_000,
//!     session: SessionId::NONE,
//!     password: [0; 16],
//!     read_only: false,
//! };
//! client.send(&ClientFrame::Connect(connect.clone()))?;
//! let op = Op::Exists { path: "/a".into(), watch: false };
//! client.send(&ClientFrame::Request { xid: Xid(7), op: op.clone() })?;
//!
//! server.receive(&client.take_output());
//! assert_eq!(server.poll_event(), Some(Event::Opened));
//! assert_eq!(server.poll_event(), Some(Event::Frame(ClientFrame::Connect(connect))));
//! assert_eq!(server.poll_event(), None); // Held until the handshake completes.
//!
//! let session = ConnectReply {
//!     timeout_ms: 4_000,
//!     session: SessionId(0x100),
//!     password: [5; 16],
//!     server: ServerId(1),
//!     read_only: false,
//! };
//! server.send(ServerFrame::Connected(session.clone()));
//! let xid = Xid(7);
//! let request = ClientFrame::Request { xid, op };
//! assert_eq!(server.poll_event(), Some(Event::Frame(request)));
//! let (zxid, result) = (Zxid(2), Err(ErrorCode::NoNode));
//! server.send(ServerFrame::Reply { xid, zxid, result: result.clone() });
//!
//! let bytes = server.output().to_vec();
//! server.wrote(bytes.len());
//! client.receive(&bytes);
//! assert_eq!(client.poll_frame()?, Some(ServerFrame::Connected(session)));
//! assert_eq!(client.poll_frame()?, Some(ServerFrame::Reply { xid, zxid, result }));
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

mod client;
mod error;
mod four_letter_word;
mod frames;
mod handshake;
// These two modules are public for zabsim-datadir, because ZooKeeper's snapshots and logs use the
// same encoding as its wire protocol.
#[doc(hidden)]
pub mod jute;
#[doc(hidden)]
pub mod opcode;
mod quorum;
mod reply;
mod request;
pub mod sasl;
mod server;
mod tap;
mod txn;

#[cfg(test)]
mod tests;

pub use client::ClientConnection;
pub use error::{Cause, DecodeError, EncodeError};
pub use four_letter_word::Word;
pub use quorum::{QuorumPacket, QuorumPacketKind, QuorumStream};
pub use request::Refusal;
pub use server::{Closed, Ending, Event, HANDSHAKE_MS, Limits, ServerConnection};
pub use tap::{ObservedFrame, Tap};
pub use txn::{Change, NodeLife, Txn};
