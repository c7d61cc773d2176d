//! A non-blocking connection from a client to a real server.

use mio::net::TcpStream;
use mio::{Interest, Registry, Token};
use std::net::SocketAddr;
use std::time::{Duration, Instant};
use zabsim_support::{clock, nonblocking};
use zabsim_types::{ClientFrame, ServerFrame, ServerId};
use zabsim_wire::ClientConnection;

/// The connect timeout.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);

/// A socket and the protocol state of its connection.
pub(super) struct Link {
    pub(super) token: Token,
    /// The node that the client sees as the root, or `None` for the server's own root.
    pub(super) root: Option<zabsim_types::ZPath>,
    /// `None` once the connection has failed or closed.
    socket: Option<TcpStream>,
    wire: ClientConnection,
    /// Whether the TCP connection has been established.
    is_up: bool,
    opened_at: Instant,
    /// Bytes that have not been written to the socket yet.
    unsent: Vec<u8>,
    /// Whether the socket may be readable.
    is_ready: bool,
}

/// An event on a connection.
pub(super) enum LinkEvent {
    /// The TCP connection has been established.
    Up,
    Frame(ServerFrame),
    Closed,
}

impl Link {
    /// Starts connecting to `address`. A failure is reported later, as [`LinkEvent::Closed`].
    pub(super) fn open(
        registry: &Registry,
        token: Token,
        server: ServerId,
        address: SocketAddr,
    ) -> Link {
        let socket = TcpStream::connect(address).and_then(|mut socket| {
            registry.register(&mut socket, token, Interest::READABLE | Interest::WRITABLE)?;
            Ok(socket)
        });
        Link {
            token,
            root: None,
            socket: socket.ok(),
            wire: ClientConnection::new(server),
            is_up: false,
            opened_at: clock::now(),
            unsent: Vec::new(),
            is_ready: true,
        }
    }

    pub(super) fn set_ready(&mut self) {
        self.is_ready = true;
    }

    pub(super) fn send(&mut self, frame: &ClientFrame) {
        let mut frame = std::borrow::Cow::Borrowed(frame);
        if let Some(root) = &self.root {
            crate::load::chroot::add_root(root, frame.to_mut());
        }
        let encoded = self.wire.send(&frame);
        encoded.expect("workloads issue only standard ZooKeeper requests");
        self.unsent.extend(self.wire.take_output());
        self.write();
    }

    /// Writes as much of `unsent` as the socket accepts without blocking.
    fn write(&mut self) {
        if let Some(socket) = self.socket.as_mut().filter(|_| self.is_up) {
            match nonblocking::write(socket, &self.unsent) {
                Ok(written) => drop(self.unsent.drain(..written)),
                // The next read reports the failure.
                Err(_) => self.unsent.clear(),
            }
        }
    }

    /// Returns the next event, or `None` if there is none yet. The caller must drop the link after
    /// `Closed`.
    pub(super) fn next(&mut self) -> Option<LinkEvent> {
        let Some(socket) = &mut self.socket else {
            return Some(LinkEvent::Closed);
        };
        if !self.is_up {
            let is_refused = socket.take_error().map_or(true, |error| error.is_some());
            if is_refused || self.opened_at.elapsed() > CONNECT_TIMEOUT {
                self.socket = None;
                return Some(LinkEvent::Closed);
            }
            socket.peer_addr().ok()?;
            let _ = socket.set_nodelay(true);
            self.is_up = true;
            return Some(LinkEvent::Up);
        }
        let mut buffer = [0; 16 * 1024];
        loop {
            match self.wire.poll_frame() {
                Ok(Some(mut frame)) => {
                    if let Some(root) = &self.root {
                        crate::load::chroot::strip_root(root, &mut frame);
                    }
                    return Some(LinkEvent::Frame(frame));
                }
                Ok(None) if !self.is_ready => {
                    self.write();
                    return None;
                }
                Ok(None) => {}
                Err(_) => {
                    self.socket = None;
                    return Some(LinkEvent::Closed);
                }
            }
            match nonblocking::read(self.socket.as_mut()?, &mut buffer) {
                Ok(Some(bytes)) => self.wire.receive(bytes),
                Ok(None) => self.is_ready = false,
                Err(_) => {
                    self.socket = None;
                    return Some(LinkEvent::Closed);
                }
            }
        }
    }
}
