//! One client's socket: moves bytes to and from its codec, with backpressure, and closes it.

use super::statistics::ConnectionStatistics;
use mio::net::TcpStream;
use socket2::SockRef;
use std::io::{self, ErrorKind};
use std::net::Shutdown;
use std::time::{Duration, Instant};
use zabsim_security::Connection;
use zabsim_simulator::ConnectionId;
use zabsim_support::{clock, nonblocking};
use zabsim_types::ServerId;
use zabsim_wire::Ending;

/// The state of one external client's TCP connection.
pub(super) struct Client {
    /// The server whose port the client connected to.
    pub(super) server: ServerId,
    pub(super) socket: TcpStream,
    /// The protocol state, which converts between the socket's bytes and ZooKeeper frames.
    pub(super) wire: Connection,
    pub(super) statistics: ConnectionStatistics,
    /// The simulated connection. `None` before the handshake and after either side closes.
    pub(super) id: Option<ConnectionId>,
    pub(super) accepted_at: Instant,
    /// Whether the socket may have input, as of the last readiness event or read.
    pub(super) is_readable: bool,
    /// Whether the socket may accept output, as of the last readiness event or write.
    pub(super) is_writable: bool,
    /// The time at which closing began, updated whenever the socket accepts more of the remaining
    /// output. `None` while the connection is open.
    pub(super) closing_since: Option<Instant>,
    /// Whether all output is written and the write half is shut down, so that only the client's
    /// close is pending.
    pub(super) is_shut_down: bool,
}

impl Client {
    /// Whether the socket should be read.
    pub(super) fn wants_bytes(&self) -> bool {
        self.wire.codec.wants_bytes() || self.is_shut_down
    }

    /// Reads once if the socket is readable and input is wanted. Fails if the client has closed or
    /// reset the connection.
    pub(super) fn read(&mut self, buffer: &mut [u8]) -> io::Result<()> {
        if !self.is_readable || !self.wants_bytes() {
            return Ok(());
        }
        match nonblocking::read(&mut self.socket, buffer)? {
            None => self.is_readable = false,
            Some(_) if self.is_shut_down => {}
            Some(bytes) => self.wire.receive(bytes),
        }
        Ok(())
    }

    /// Writes as much output as the socket accepts, and starts closing the socket if the connection
    /// has ended. Fails if the socket should be dropped.
    pub(super) fn write(&mut self) -> io::Result<()> {
        if self.wire.codec.ending() == Some(Ending::Reset) {
            let _ = SockRef::from(&self.socket).set_linger(Some(Duration::ZERO));
            return Err(ErrorKind::ConnectionReset.into());
        }
        let mut made_progress = false;
        while self.is_writable {
            let output = self.wire.output();
            if output.is_empty() {
                break;
            }
            let written = nonblocking::write(&mut self.socket, output)?;
            self.is_writable = written == output.len();
            if written > 0 {
                self.wire.wrote(written);
                made_progress = true;
            }
        }
        if self.wire.codec.ending() != Some(Ending::Orderly) || self.is_shut_down {
            return Ok(());
        }
        if made_progress || self.closing_since.is_none() {
            self.closing_since = Some(clock::now());
        }
        if self.wire.output().is_empty() {
            self.is_shut_down = true;
            self.socket.shutdown(Shutdown::Write)?;
        }
        Ok(())
    }
}
