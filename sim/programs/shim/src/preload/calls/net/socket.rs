//! Creates sockets, and computes their poll events.

use crate::preload::calls::unsupported::RAW_SOCKETS;
use crate::preload::kernel::Kernel;
use crate::preload::kernel::net::socket::{Address, Identity, Peer, Socket, State};
use crate::preload::kernel::readiness::events_if;
use crate::preload::prelude::*;
use crate::protocol::{RECEIVE_WINDOW, WINDOW};

/// Separates the socket type from flags such as `SOCK_NONBLOCK` in the argument of `socket`.
const TYPE_MASK: usize = 0xf;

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
    fn new_socket(&mut self, domain: usize, kind: usize, protocol: usize) -> SysResult<Kind> {
        let mut socket = Socket {
            domain,
            kind: kind & TYPE_MASK,
            identity: self.identity(),
            ..Socket::default()
        };
        let is_container = self.setup.container.is_some();
        match (domain, socket.kind, protocol) {
            (AF_UNIX, SOCK_STREAM | SOCK_DGRAM | SOCK_SEQPACKET, 0 | AF_UNIX) => {}
            (AF_INET | AF_INET6, SOCK_STREAM, 0 | IPPROTO_TCP) => {}
            (AF_INET | AF_INET6, SOCK_DGRAM, 0 | IPPROTO_UDP) => {}
            (AF_NETLINK, SOCK_RAW | SOCK_DGRAM, NETLINK_ROUTE) => {
                (socket.kind, socket.local) = (SOCK_DGRAM, Address::Netlink(self.pid))
            }
            (AF_INET, kind @ (SOCK_RAW | SOCK_DGRAM), IPPROTO_ICMP) if is_container => {
                (socket.kind, socket.icmp) = (SOCK_DGRAM, Some(kind))
            }
            (AF_INET6, _, IPPROTO_ICMPV6) if is_container => return Err(EAFNOSUPPORT),
            (AF_INET | AF_INET6, SOCK_RAW, _) => return self.unsupported(RAW_SOCKETS, EPERM),
            (AF_NETLINK, ..) => {
                return self.unsupported(&format!("netlink protocol {protocol}"), EPROTONOSUPPORT);
            }
            (AF_UNIX | AF_INET | AF_INET6, ..) => return Err(EPROTONOSUPPORT),
            _ => return self.unsupported(&format!("socket family {domain}"), EAFNOSUPPORT),
        }
        Ok(Kind::Socket(Box::new(socket)))
    }

    pub fn open_socket(&mut self, domain: usize, kind: usize, protocol: usize) -> SysResult {
        let socket = self.new_socket(domain, kind, protocol)?;
        self.open_anonymous(socket, kind & !TYPE_MASK)
    }

    pub fn socketpair(&mut self, domain: usize, kind: usize, to: usize) -> SysResult {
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
    pub(super) fn connect_pair(&mut self, [a, b]: [FileId; 2]) -> SysResult<()> {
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
