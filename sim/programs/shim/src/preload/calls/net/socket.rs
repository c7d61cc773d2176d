//! Defines the state of an emulated socket, creates sockets, and computes their poll events.

use super::address::Address;
use crate::preload::kernel::Kernel;
use crate::preload::kernel::file::{Edges, events_if};
use crate::preload::prelude::*;
use crate::preload::sys::fs::InodeKey;
use crate::protocol::{RECEIVE_WINDOW, WINDOW};
use std::collections::{BTreeMap, VecDeque};

/// Separates the socket type from flags such as `SOCK_NONBLOCK` in the argument of `socket`.
const TYPE_MASK: usize = 0xf;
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

impl Kernel {
    pub fn socket(&mut self, id: FileId) -> SysResult<&mut Socket> {
        match &mut self.file(id)?.kind {
            Kind::Socket(socket) => Ok(socket),
            _ => Err(ENOTSOCK),
        }
    }

    pub fn socket_ref(&self, id: FileId) -> SysResult<&Socket> {
        match &self.files.get(&id).ok_or(EBADF)?.kind {
            Kind::Socket(socket) => Ok(socket),
            _ => Err(ENOTSOCK),
        }
    }

    pub fn sockets(&self) -> impl Iterator<Item = (FileId, &Socket)> {
        self.files.iter().filter_map(|(id, file)| match &file.kind {
            Kind::Socket(socket) => Some((*id, &**socket)),
            _ => None,
        })
    }

    /// Returns the number of sent bytes that the peer has not read, and the limit on that number.
    pub fn send_window(&self, socket: &Socket) -> (usize, usize) {
        let own = socket.send_buffer.unwrap_or(WINDOW);
        match socket.peer {
            Peer::Remote(_) => (socket.in_flight, WINDOW.min(own + RECEIVE_WINDOW)),
            Peer::Local(id) => match self.socket_ref(id) {
                Ok(peer) if socket.is_tcp() => (
                    peer.used_space(),
                    own + peer.receive_buffer.unwrap_or(WINDOW),
                ),
                Ok(peer) => (peer.used_space(), own),
                Err(_) => (0, own),
            },
            Peer::None => (0, own),
        }
    }

    pub fn socket_readiness(&self, socket: &Socket) -> u32 {
        match socket.state {
            State::Listening => events_if(!socket.unaccepted.is_empty(), READABLE),
            State::Connecting => 0,
            State::Idle if socket.kind != SOCK_DGRAM => WRITABLE | EPOLLHUP,
            _ => {
                // As on Linux, a socket is writable while at least a third of its send window is
                // free.
                let (used, total) = self.send_window(socket);
                events_if(!socket.queue.is_empty(), READABLE)
                    | events_if(socket.read_closed, READABLE | EPOLLRDHUP)
                    | events_if(socket.write_closed || used * 3 <= total * 2, WRITABLE)
                    | events_if(socket.read_closed && socket.write_closed, EPOLLHUP)
                    | events_if(socket.error.is_some(), EPOLLERR)
            }
        }
    }

    /// Returns the process, user and group ID of the running process.
    pub fn identity(&self) -> Identity {
        let [uid, gid] = self.owner();
        [self.pid as u32, uid, gid]
    }
}

impl Task {
    fn new_socket(self, domain: usize, kind: usize, protocol: usize) -> SysResult<Kind> {
        let mut socket = Socket {
            domain,
            kind: kind & TYPE_MASK,
            identity: self.identity(),
            ..Socket::default()
        };
        match (domain, socket.kind, protocol) {
            (AF_UNIX, SOCK_STREAM | SOCK_DGRAM | SOCK_SEQPACKET, 0 | AF_UNIX) => {}
            (AF_INET | AF_INET6, SOCK_STREAM, 0 | IPPROTO_TCP) => {}
            (AF_INET | AF_INET6, SOCK_DGRAM, 0 | IPPROTO_UDP) => {}
            (AF_NETLINK, SOCK_RAW | SOCK_DGRAM, NETLINK_ROUTE) => {
                (socket.kind, socket.local) = (SOCK_DGRAM, Address::Netlink(self.pid))
            }
            (AF_INET | AF_INET6, SOCK_RAW, _) => return self.unsupported("raw sockets", EPERM),
            (AF_NETLINK, ..) => {
                return self.unsupported(&format!("netlink protocol {protocol}"), EPROTONOSUPPORT);
            }
            (AF_UNIX | AF_INET | AF_INET6, ..) => return Err(EPROTONOSUPPORT),
            _ => return self.unsupported(&format!("socket family {domain}"), EAFNOSUPPORT),
        }
        Ok(Kind::Socket(Box::new(socket)))
    }

    pub fn open_socket(self, domain: usize, kind: usize, protocol: usize) -> SysResult {
        self.open_anonymous(self.new_socket(domain, kind, protocol)?, kind & !TYPE_MASK)
    }

    pub fn socketpair(self, domain: usize, kind: usize, to: usize) -> SysResult {
        if domain != AF_UNIX {
            return Err(EOPNOTSUPP);
        }
        let flags = kind & !TYPE_MASK | O_RDWR;
        let pair = [
            self.new_socket(domain, kind, 0)?,
            self.new_socket(domain, kind, 0)?,
        ];
        let pair = pair.map(|socket| self.create_file(socket, flags));
        self.connect_pair(pair)?;
        self.install_pair(pair, flags, to)
    }

    /// Connects two sockets of this host to each other.
    pub(super) fn connect_pair(mut self, [a, b]: [FileId; 2]) -> SysResult<()> {
        for (id, other) in [(a, b), (b, a)] {
            let peer = self.socket(other)?;
            let (address, identity) = (peer.local.clone(), peer.identity);
            let socket = self.socket(id)?;
            (socket.state, socket.peer) = (State::Connected, Peer::Local(other));
            (socket.remote, socket.peer_identity) = (address, identity);
            socket.edges.wake_both();
        }
        Ok(())
    }
}
