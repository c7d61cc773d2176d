//! Implements `listen`, `accept`, `connect`, `shutdown` and the closing of sockets. A connection
//! within the host is established immediately. A connection to another host goes through the
//! simulator.

use super::address::write_address;
use crate::preload::kernel::net::socket::{Address, Peer, Socket, State};
use crate::preload::prelude::*;
use crate::protocol::TIME_WAIT_NS;
use std::mem::take;
use std::net::{SocketAddr, SocketAddrV4};

/// The upper limit of the `listen` backlog (Linux's default `somaxconn`).
const MAX_BACKLOG: u32 = 4096;

impl Task {
    /// Returns the port of `socket` if other hosts can reach it and no other socket listens on it.
    fn exclusive_public_port(&self, socket: &Socket) -> Option<u16> {
        let port = socket.local.inet()?.port();
        let public = || self.public_ips().map(|ip| SocketAddr::new(ip, port));
        (public().any(|address| socket.is_bound_to(address))
            && public().all(|address| self.find_receiver(SOCK_STREAM, address, address).is_none()))
        .then_some(port)
    }

    pub fn listen(&mut self, id: FileId, backlog: u32) -> SysResult {
        let socket = self.socket_ref(id)?;
        match socket.state {
            _ if socket.kind == SOCK_DGRAM => return Err(EOPNOTSUPP),
            State::Idle if socket.is_tcp() => {
                let local = self.ensure_bound(id)?;
                self.check_port(id, local)?
            }
            State::Idle | State::Listening if socket.local != Address::Unnamed => {}
            _ => return Err(EINVAL),
        }
        if let Some(port) = self.exclusive_public_port(self.socket_ref(id)?) {
            self.report_listener(port);
            self.queue_output(Output::Listen { port });
        } else if let Some(local) = self.socket_ref(id)?.local.inet()
            && local.ip().to_canonical().is_loopback()
        {
            self.queue_event(Event::LocalListen { port: local.port() });
        }
        let socket = self.socket(id)?;
        (socket.state, socket.backlog) = (State::Listening, backlog.min(MAX_BACKLOG));
        self.report_backlogs(&self.socket_ref(id)?.binding());
        Ok(0)
    }

    /// Creates the server side of a connection and queues it for `accept`.
    pub(super) fn queue_connection(
        &mut self,
        listener: FileId,
        local: Address,
    ) -> SysResult<FileId> {
        let parent = self.socket(listener)?;
        let Socket {
            domain,
            kind,
            identity,
            send_buffer,
            receive_buffer,
            ..
        } = *parent;
        let options = parent.options.clone();
        let socket = Socket {
            domain,
            kind,
            identity,
            send_buffer,
            receive_buffer,
            options,
            local,
            has_fixed_port: true,
            ..Socket::default()
        };
        let id = self.create_file(Kind::Socket(Box::new(socket)), O_RDWR);
        let parent = self.socket(listener)?;
        parent.unaccepted.push_back(id);
        parent.edges.read += 1;
        Ok(id)
    }

    pub fn accept(
        &mut self,
        listener: FileId,
        to: usize,
        length: usize,
        flags: usize,
    ) -> SysResult {
        let id = self.retry_until_ready(listener, READABLE, 0, |task| {
            match task.socket(listener)? {
                socket if socket.state == State::Listening => {
                    socket.unaccepted.front().copied().ok_or(EAGAIN)
                }
                socket if socket.kind == SOCK_DGRAM => Err(EOPNOTSUPP),
                _ => Err(EINVAL),
            }
        })?;
        let socket = self.socket(id)?;
        write_address(&socket.remote.encode(socket.domain), to, length)?;
        // The connection stays queued if no descriptor is available.
        self.retain(id);
        let fd = self.install_emulated(id, flags)?;
        self.socket(listener)?.unaccepted.pop_front();
        self.report_dequeued(id);
        self.report_if_drained(id);
        self.release(id);
        self.file(id)?.flags |= flags & O_NONBLOCK;
        Ok(fd)
    }

    pub fn connect(&mut self, id: FileId, at: usize, length: usize) -> SysResult {
        let Socket {
            domain,
            kind,
            state,
            connect_pending,
            ..
        } = *self.socket(id)?;
        match Address::read(domain, at, length)? {
            to if kind == SOCK_DGRAM => return self.connect_datagram(id, to),
            _ if connect_pending => {}
            _ if state != State::Idle => return Err(EISCONN),
            Address::Unix(name) => {
                let listener = self.find_unix(kind, &name)?;
                let local = self.socket(listener)?.local.clone();
                let peer = self.queue_connection(listener, local)?;
                return self.connect_pair([id, peer]).and(Ok(0));
            }
            Address::Inet(to) => {
                self.observe_connection(to.port());
                self.start_tcp(id, to)?;
                if self.file(id)?.flags & O_NONBLOCK != 0 {
                    return Err(EINPROGRESS);
                }
            }
            _ => return Err(EINVAL),
        }
        match self.retry_until_ready(id, WRITABLE, 0, |task| task.connect_outcome(id)) {
            Err(EAGAIN) => Err(if connect_pending {
                EALREADY
            } else {
                EINPROGRESS
            }),
            result => result,
        }
    }

    /// Starts a TCP connection attempt without blocking. `connect_outcome` returns the result.
    fn start_tcp(&mut self, id: FileId, to: SocketAddr) -> SysResult<()> {
        let (from, to) = self.route(id, to)?;
        let socket = self.socket(id)?;
        (socket.local, socket.remote) = (Address::Inet(from), Address::Inet(to));
        (socket.state, socket.connect_pending) = (State::Connecting, true);
        let own = self.own_address(from.port());
        let (from, to) = match self.forward(from, to) {
            Some(target) if target.port() == 0 => {
                self.socket(id)?.fail(ECONNREFUSED);
                return Ok(());
            }
            Some(target) => (own, target),
            None => (from, to),
        };
        if !self.is_local(to.ip()) {
            return self.connect_remote(id, from, to);
        }
        match self.find_receiver(SOCK_STREAM, from, to) {
            Some(listener) => {
                let peer = self.queue_connection(listener, Address::Inet(to))?;
                self.connect_pair([id, peer])?
            }
            _ if self.setup.has_neighbors => {
                self.connect_remote(id, own, self.own_address(to.port()))?
            }
            _ => self.socket(id)?.fail(ECONNREFUSED),
        }
        Ok(())
    }

    /// Returns the target to which a connection is forwarded, if there is one.
    fn forward(&self, from: SocketAddr, to: SocketAddr) -> Option<SocketAddr> {
        let applies = |source: &SocketAddrV4| match source.ip().is_loopback() {
            true => {
                to.ip().is_loopback()
                    && to.port() == source.port()
                    && self.find_receiver(SOCK_STREAM, from, to).is_none()
            }
            false => self.visible(*source) == to,
        };
        let targets = Vec::from_iter(self.setup.forwards.iter().filter(|it| applies(&it.0)));
        let index = usize::from(from.port()).checked_rem(targets.len())?;
        Some(self.visible(targets[index].1))
    }

    /// Returns the result of a connection attempt, or `EAGAIN` while it is pending.
    fn connect_outcome(&mut self, id: FileId) -> SysResult {
        let socket = self.socket(id)?;
        socket.connect_pending = socket.state == State::Connecting;
        match socket.state {
            State::Connecting => Err(EAGAIN),
            State::Failed if !matches!(socket.error, Some(ECONNRESET | EPIPE)) => {
                (socket.state, socket.read_closed, socket.write_closed) =
                    (State::Idle, false, false);
                socket.take_error().and(Err(ECONNABORTED))
            }
            _ => Ok(0),
        }
    }

    pub fn shutdown(&mut self, id: FileId, how: usize) -> SysResult {
        let socket = self.socket(id)?;
        let (read, write) = (how != SHUT_WR, how != SHUT_RD && !socket.write_closed);
        socket.edges.wake_both();
        match socket.state {
            _ if how > SHUT_RDWR => return Err(EINVAL),
            State::Listening if read => {
                socket.state = State::Idle;
                let unaccepted = take(&mut socket.unaccepted);
                self.stop_listening(&self.socket_ref(id)?.binding(), unaccepted);
                return Ok(0);
            }
            State::Listening => return Ok(0),
            State::Connected => {}
            _ if socket.is_tcp() => return Err(ENOTCONN),
            _ => {}
        }
        socket.has_closed_first |= write && !socket.read_closed;
        socket.read_closed |= read;
        socket.write_closed |= write;
        match socket.peer {
            Peer::Remote(connection) if write => self.queue_output(Output::End { connection }),
            Peer::Local(peer) if socket.kind != SOCK_DGRAM => {
                if let Ok(peer) = self.socket(peer) {
                    peer.read_closed |= write;
                    peer.write_closed |= read && !peer.is_tcp();
                    peer.edges.wake_both();
                }
            }
            _ if socket.state != State::Connected && socket.domain != AF_UNIX => {
                return Err(ENOTCONN);
            }
            _ => {}
        }
        Ok(0)
    }

    /// Resets the connections that a closing listener has not accepted, and reports the change to
    /// the simulator.
    fn stop_listening(&mut self, listener: &Socket, unaccepted: impl IntoIterator<Item = FileId>) {
        let port = self.exclusive_public_port(listener);
        self.report_backlogs(listener);
        for id in unaccepted {
            self.report_dequeued(id);
            if let Ok(socket) = self.socket(id) {
                socket.abort_on_close();
            }
            self.release(id);
        }
        if let Some(port) = port {
            self.queue_output(Output::Unlisten { port });
        }
    }

    /// Keeps the address of a closing TCP socket in use if it sends the first FIN. Ephemeral ports
    /// are not tracked, because the allocator would skip them anyway.
    fn begin_time_wait(&mut self, socket: &Socket) {
        if let Some(address) = socket.local.inet()
            && socket.is_tcp()
            && socket.has_fixed_port
            && socket.state == State::Connected
            && (socket.has_closed_first || !socket.read_closed)
        {
            let is_reusable = socket.is_reusable();
            self.hold_port(address, is_reusable, TIME_WAIT_NS);
            if let Peer::Local(_) = socket.peer {
                self.queue_event(Event::TimeWait {
                    address,
                    is_reusable,
                });
            }
        }
    }

    /// Closes a socket after its last reference is dropped, and notifies its peer. Unread data or a
    /// zero `SO_LINGER` resets the connection.
    pub fn close_socket(&mut self, mut socket: Socket) {
        if socket.state == State::Listening {
            let unaccepted = take(&mut socket.unaccepted);
            self.stop_listening(&socket, unaccepted);
        }
        let aborts = !socket.queue.is_empty() || socket.aborts_on_close();
        if !aborts {
            self.begin_time_wait(&socket);
        }
        match socket.peer {
            Peer::Remote(connection) => {
                self.network.connections.remove(&connection);
                if aborts {
                    self.queue_event(Event::Aborted { connection });
                }
                self.queue_output(Output::Close { connection });
            }
            Peer::Local(peer) if socket.kind != SOCK_DGRAM => match self.socket(peer) {
                Ok(peer) if peer.is_tcp() && aborts => {
                    peer.fail(if peer.read_closed { EPIPE } else { ECONNRESET })
                }
                Ok(peer) => {
                    // A TCP peer's writing side stays open until it next tries to write.
                    peer.write_closed |= !peer.is_tcp();
                    peer.read_closed = true;
                    peer.error = aborts.then_some(ECONNRESET);
                    peer.edges.wake_both();
                }
                Err(_) => {}
            },
            _ => {}
        }
        for packet in socket.queue {
            self.discard_files(packet.files);
        }
    }
}
