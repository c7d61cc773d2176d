//! The state and the receive queue of an emulated socket.

use crate::abi::*;
use crate::preload::kernel::ids::{FileId, Pid};
use crate::preload::kernel::readiness::Edges;
use crate::preload::sys::fs::InodeKey;
use crate::preload::sys::{Errno, SysResult};
use std::collections::{BTreeMap, VecDeque};
use std::net::SocketAddr;

/// The address of a socket.
#[derive(Clone, Default, PartialEq)]
pub enum Address {
    /// No address: the socket is unbound or unconnected, or the family is `AF_UNSPEC`.
    #[default]
    Unnamed,
    /// An IPv4 or IPv6 address and a port. IPv4-mapped addresses are stored as IPv4.
    Inet(SocketAddr),
    /// A path, or an abstract name that starts with a zero byte.
    Unix(Vec<u8>),
    /// A netlink port ID. The kernel's is 0.
    Netlink(Pid),
}
/// The buffer space that a message occupies in addition to its payload.
const MESSAGE_OVERHEAD: usize = 256;

/// The connection state of a socket.
#[derive(Clone, Copy, Default, PartialEq)]
pub enum State {
    /// Neither listening nor connected.
    #[default]
    Idle,
    Listening,
    Connecting,
    Connected,
    /// The connection was refused, was reset or timed out.
    Failed,
}

/// The other end of a connection.
#[derive(Clone, Copy, Default, PartialEq)]
pub enum Peer {
    #[default]
    None,
    /// A socket on this host, which may have been closed.
    Local(FileId),
    /// A socket on another host, identified by the ID of the connection that the simulator carries.
    Remote(u32),
}

/// `struct ucred`: a process, user and group ID.
pub type Identity = [u32; 3];

/// A file that is being sent with `SCM_RIGHTS`.
pub struct PassedFile {
    pub file: FileId,
    /// For a native file, the key under which the `stash` module keeps it open. `None` for an
    /// emulated file.
    pub ticket: Option<u64>,
}

/// A datagram, or a part of a stream.
#[derive(Default)]
pub struct Packet {
    pub bytes: Vec<u8>,
    /// The number of leading `bytes` that the program has already read. Only a stream is read in
    /// parts.
    pub consumed: usize,
    pub from: Address,
    pub to: Address,
    /// The credentials of the sender on a Unix socket (`SCM_CREDENTIALS`).
    pub sender: Identity,
    pub files: Vec<PassedFile>,
}

/// An emulated TCP, UDP, Unix or netlink socket.
#[derive(Default)]
pub struct Socket {
    /// The address family, such as `AF_INET`.
    pub domain: usize,
    /// `SOCK_STREAM`, `SOCK_DGRAM` or `SOCK_SEQPACKET`.
    pub kind: usize,
    /// For an ICMP socket, the type with which it was created: `SOCK_RAW` or `SOCK_DGRAM`.
    pub icmp: Option<usize>,
    pub state: State,
    /// Whether a `connect` has returned `EINPROGRESS`, and no later `connect` has reported the
    /// outcome.
    pub connect_pending: bool,
    pub local: Address,
    pub remote: Address,
    /// The file system entry to which a Unix socket is bound.
    pub node: Option<InodeKey>,
    pub peer: Peer,
    /// The credentials of the process that created the socket, or its listener.
    pub identity: Identity,
    pub peer_identity: Identity,
    /// The connections that wait for `accept`.
    pub unaccepted: VecDeque<FileId>,
    /// The argument of `listen`. It limits only connections from other hosts.
    pub backlog: u32,
    /// Whether the local port was chosen by `bind` or inherited from a listener.
    pub has_fixed_port: bool,
    /// Whether this socket closed its sending direction before its peer did.
    pub has_closed_first: bool,
    /// The received data that the program has not read.
    pub queue: VecDeque<Packet>,
    pub queued_bytes: usize,
    /// The number of sent bytes that a remote peer has not read.
    pub in_flight: usize,
    /// The number of bytes read from a remote peer that have not been reported to the simulator.
    pub unreported: usize,
    /// Whether the receiving direction is closed, so that a read returns end of file once the queue
    /// is empty.
    pub read_closed: bool,
    /// Whether the sending direction is closed, so that a write fails with `EPIPE`.
    pub write_closed: bool,
    /// The pending error, which the next call returns and clears.
    pub error: Option<Errno>,
    /// `SO_SNDBUF` in bytes, or `None` for the default.
    pub send_buffer: Option<usize>,
    /// `SO_RCVBUF` in bytes, or `None` for the default.
    pub receive_buffer: Option<usize>,
    /// The other options that were set, by level and name.
    pub options: BTreeMap<(usize, usize), Vec<u8>>,
    /// The wakeup counters for edge-triggered `epoll`.
    pub edges: Edges,
}

impl Socket {
    pub fn is_tcp(&self) -> bool {
        self.kind == SOCK_STREAM && self.domain != AF_UNIX
    }

    pub fn enqueue(&mut self, packet: Packet) {
        self.queued_bytes += packet.bytes.len();
        self.edges.read += 1;
        match self.queue.back_mut() {
            // Merge small writes, so that the number of packets stays bounded.
            Some(last)
                if self.kind == SOCK_STREAM
                    && last.bytes.len() < MESSAGE_OVERHEAD
                    && last.files.is_empty()
                    && packet.files.is_empty()
                    && last.sender == packet.sender =>
            {
                last.bytes.extend_from_slice(&packet.bytes)
            }
            _ => self.queue.push_back(packet),
        }
    }

    /// Returns the buffer space that the unread data occupies, in bytes.
    pub fn used_space(&self) -> usize {
        self.queued_bytes
            + if self.kind == SOCK_STREAM {
                0
            } else {
                self.queue.len() * MESSAGE_OVERHEAD
            }
    }

    /// Breaks the connection in both directions, and makes `error` the pending error.
    pub fn fail(&mut self, error: Errno) {
        (self.state, self.peer, self.error) = (State::Failed, Peer::None, Some(error));
        (self.read_closed, self.write_closed) = (true, true);
        self.edges.wake_both();
    }

    pub fn take_error(&mut self) -> SysResult<()> {
        self.error.take().map_or(Ok(()), Err)
    }
}
