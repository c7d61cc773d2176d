//! A blocking TCP stream with optional TLS, which one thread can read while another writes.

use rustls::Connection;
use rustls::pki_types::CertificateDer;
use std::io::{self, ErrorKind, Read, Write};
use std::net::TcpStream;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

/// The time limit for each read during a handshake.
pub(crate) const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);

/// A connection that carries plaintext or TLS. Use at most one reader and one writer at a time.
#[derive(Debug)]
pub struct Stream {
    socket: TcpStream,
    /// The TLS session, or `None` for plaintext. The lock is never held while the socket blocks.
    session: Option<Mutex<Connection>>,
}

impl Stream {
    /// A stream without TLS.
    pub fn plain(socket: TcpStream) -> Stream {
        let session = None;
        Stream { socket, session }
    }

    /// Completes the handshake of `session` on `socket`.
    pub(crate) fn handshake(mut socket: TcpStream, mut session: Connection) -> io::Result<Stream> {
        let timeout = socket.read_timeout()?;
        socket.set_read_timeout(Some(HANDSHAKE_TIMEOUT))?;
        while session.is_handshaking() || session.wants_write() {
            session.complete_io(&mut socket)?;
        }
        socket.set_read_timeout(timeout)?;
        let session = Some(Mutex::new(session));
        Ok(Stream { socket, session })
    }

    /// The underlying socket, for options and for shutting it down.
    pub fn socket(&self) -> &TcpStream {
        &self.socket
    }

    /// The peer's own certificate, or `None` if it presented none.
    pub(crate) fn peer_certificate(&self) -> Option<CertificateDer<'static>> {
        let session = locked(self.session.as_ref()?);
        session.peer_certificates()?.first().cloned()
    }
}

fn locked(session: &Mutex<Connection>) -> MutexGuard<'_, Connection> {
    session.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Read for &Stream {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let mut socket = &self.socket;
        let Some(session) = &self.session else {
            return socket.read(buffer);
        };
        loop {
            let read = locked(session).reader().read(buffer);
            match read {
                Err(error) if error.kind() == ErrorKind::WouldBlock => {}
                // Many clients close without `close_notify`, so treat that as a normal end of file.
                // The frames' length prefixes still reveal any truncation.
                Err(error) if error.kind() == ErrorKind::UnexpectedEof => return Ok(0),
                read => return read,
            }
            // Wait without the lock, so that the other thread can write in the meantime.
            socket.peek(&mut [0])?;
            let mut session = locked(session);
            session.read_tls(&mut socket)?;
            let processed = session.process_new_packets();
            processed.map_err(|error| io::Error::new(ErrorKind::InvalidData, error))?;
        }
    }
}

impl Write for &Stream {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let mut socket = &self.socket;
        let Some(session) = &self.session else {
            return socket.write(bytes);
        };
        let (mut session, mut records) = (locked(session), Vec::new());
        let written = session.writer().write(bytes)?;
        while session.wants_write() {
            session.write_tls(&mut records)?;
        }
        drop(session);
        socket.write_all(&records)?;
        Ok(written)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
