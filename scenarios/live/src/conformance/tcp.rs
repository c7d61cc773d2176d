//! The TCP transport for replaying conformance cases, against an in-process `zabsim serve` or
//! against real servers.
//!
//! With in-process servers, the replay advances virtual time explicitly, so no timeout depends on
//! machine load. A connection that waits for a reply blocks and advances the time itself, so its
//! futures are always ready.

use super::transport::{Connection, Transport};
use crate::serve::http::send_command;
use crate::serve::served::Served;
use std::cell::RefCell;
use std::collections::VecDeque;
use std::io;
use std::net::TcpStream;
use std::time::Duration;
use zabsim_model::conformance::Unreadable;
use zabsim_support::nonblocking;
use zabsim_types::{ClientFrame, Op, ServerFrame, ServerId, Time, Xid};
use zabsim_wire::ClientConnection;

/// The time that passes between two polls for a reply.
const STEP: Duration = Duration::from_millis(1);

/// The timeout for a reply.
const TIMEOUT: Duration = Duration::from_secs(30);

/// The environment of a socket connection: a clock, and a place to report protocol errors.
pub(super) trait Host {
    fn now(&self) -> Time;

    /// Advances virtual time by `time`, or sleeps for real servers.
    fn pass(&self, time: Duration);

    /// Reports a malformed or missing reply. The caller has closed the connection.
    fn protocol_error(&self, what: String);
}

impl Host for Served {
    fn now(&self) -> Time {
        Served::now(self)
    }

    fn pass(&self, time: Duration) {
        Served::pass(self, time);
    }

    fn protocol_error(&self, what: String) {
        panic!("{what}");
    }
}

impl<'a> Transport for &'a Served {
    type Connection = Socket<'a, Served>;

    fn now(&self) -> Time {
        Served::now(self)
    }

    async fn sleep(&self, time: Duration) {
        self.pass(time);
    }

    async fn open(&self, server: u8) -> Socket<'a, Served> {
        let address = self.servers[usize::from(server) - 1];
        let socket = Socket::open(*self, ServerId(server), TcpStream::connect(address));
        assert!(!socket.is_closed(), "a server must listen in every state");
        socket
    }

    async fn restart(&self) {
        for command in [
            "crash = \"s1\"",
            "crash = \"s2\"",
            "crash = \"s3\"",
            "heal = true",
        ] {
            let response =
                send_command(self.control, command).expect("the control API is listening");
            assert!(response.contains("\"done\""), "{command}: {response}");
        }
    }
}

/// A TCP connection to a server.
pub(super) struct Socket<'a, H> {
    host: &'a H,
    end: RefCell<Endpoint>,
}

/// The client's end of a connection: its socket and protocol state.
struct Endpoint {
    /// `None` once the connection is closed.
    socket: Option<TcpStream>,
    wire: ClientConnection,
    /// The frames that were read while waiting for something else.
    arrived: VecDeque<ServerFrame>,
    /// The number of pings without a reply.
    pending_pings: usize,
}

impl Endpoint {
    fn send_frame(&mut self, frame: &ClientFrame) {
        let encoded = self.wire.send(frame);
        encoded.expect("the request can be encoded");
        self.pending_pings += usize::from(*frame == ClientFrame::Ping);
        let bytes = self.wire.take_output();
        self.write(&bytes);
    }

    fn write(&mut self, mut bytes: &[u8]) {
        let Some(socket) = &mut self.socket else {
            return;
        };
        while !bytes.is_empty() {
            match nonblocking::write(socket, bytes) {
                Ok(0) => std::thread::yield_now(),
                Ok(written) => bytes = &bytes[written..],
                // The peer has closed the connection, which the next read reports.
                Err(_) => return,
            }
        }
    }

    /// Returns the next frame if one is available, without blocking.
    fn read(&mut self, host: &impl Host) -> Option<ServerFrame> {
        let mut buffer = [0; 16 * 1024];
        loop {
            match self.wire.poll_frame() {
                Ok(Some(frame)) => {
                    // A faulty server can send a pong without a ping.
                    let pongs = usize::from(matches!(frame, ServerFrame::Pong { .. }));
                    self.pending_pings = self.pending_pings.saturating_sub(pongs);
                    return Some(frame);
                }
                Ok(None) => {}
                Err(error) => {
                    self.socket = None;
                    host.protocol_error(format!("cannot decode the server's reply: {error}"));
                    return None;
                }
            }
            match nonblocking::read(self.socket.as_mut()?, &mut buffer) {
                Ok(Some(bytes)) => self.wire.receive(bytes),
                Ok(None) => return None,
                Err(_) => self.socket = None,
            }
        }
    }
}

impl<'a, H: Host> Socket<'a, H> {
    /// Wraps the result of a connection attempt. A failed attempt gives a closed socket.
    pub(super) fn open(host: &'a H, server: ServerId, socket: io::Result<TcpStream>) -> Self {
        let socket = socket.and_then(|socket| {
            socket.set_nodelay(true)?;
            socket.set_nonblocking(true)?;
            Ok(socket)
        });
        Socket {
            host,
            end: RefCell::new(Endpoint {
                socket: socket.ok(),
                wire: ClientConnection::new(server),
                arrived: VecDeque::new(),
                pending_pings: 0,
            }),
        }
    }

    /// Advances time until a frame arrives. Returns `None` if the connection closes or times out.
    pub(super) fn wait(&self) -> Option<ServerFrame> {
        let until = self.host.now().plus(Time::micros(TIMEOUT));
        loop {
            let mut end = self.end.borrow_mut();
            let frame = end.read(self.host);
            if frame.is_some() || end.socket.is_none() {
                return frame;
            }
            if self.host.now() >= until {
                end.socket = None;
                self.host
                    .protocol_error(format!("no reply from the server within {TIMEOUT:?}"));
                return None;
            }
            self.host.pass(STEP);
        }
    }
}

impl<H: Host> Connection for Socket<'_, H> {
    fn send(&self, frame: ClientFrame) {
        self.end.borrow_mut().send_frame(&frame);
    }

    /// Sends a request header without a body.
    fn send_unreadable(&self, xid: Xid, request: &Unreadable) -> Xid {
        let mut end = self.end.borrow_mut();
        let path = "/".into();
        let op = match &*request.name {
            "multi" => Op::Multi { ops: Vec::new() },
            _ => Op::GetAcl { path },
        };
        let encoded = end.wire.send(&ClientFrame::Request { xid, op });
        encoded.expect("the request can be encoded");
        let bytes = end.wire.take_output();
        // Keep only the xid and the opcode, which follow the four-byte length.
        let header = &bytes[4..12];
        let frame: Vec<u8> = [&(header.len() as i32).to_be_bytes(), header].concat();
        end.write(&frame);
        xid
    }

    async fn next(&self) -> Option<ServerFrame> {
        let arrived = self.end.borrow_mut().arrived.pop_front();
        arrived.or_else(|| self.wait())
    }

    fn try_next(&self) -> Option<ServerFrame> {
        let mut end = self.end.borrow_mut();
        end.arrived.pop_front().or_else(|| end.read(self.host))
    }

    fn is_closed(&self) -> bool {
        self.end.borrow().socket.is_none()
    }

    /// Sends a ping and waits for its reply, which follows all earlier frames.
    fn settle(&self) {
        self.end.borrow_mut().send_frame(&ClientFrame::Ping);
        while let Some(frame) = self.wait() {
            let mut end = self.end.borrow_mut();
            if end.pending_pings == 0 && matches!(frame, ServerFrame::Pong { .. }) {
                return;
            }
            end.arrived.push_back(frame);
        }
    }
}
