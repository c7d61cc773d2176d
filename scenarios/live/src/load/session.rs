//! A blocking session with a live ensemble, for the preparations before a test.

use std::io::{self, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;
use zabsim_security::Stream;
use zabsim_support::{clock, servers};
use zabsim_types::{
    ClientFrame, ConnectRequest, Error, Op, OpResult, ServerFrame, ServerId, SessionId, SyncMode,
    Xid, Zxid, error,
};
use zabsim_wire::ClientConnection;

/// The session timeout, and the time limit for each response.
const TIMEOUT: Duration = Duration::from_secs(10);

/// The time limit for obtaining a session.
const CONNECT_LIMIT: Duration = Duration::from_secs(30);

/// The maximum number of in-flight requests.
const WINDOW: usize = 64;

/// Sets up TLS, if it is needed, on a new connection to the server with the given index.
pub type Secure<'a> = &'a dyn Fn(usize, TcpStream) -> io::Result<Stream>;

/// An open session on one server.
pub(crate) struct Session {
    socket: Stream,
    wire: ClientConnection,
    xid: i32,
    /// The zxid in the latest reply.
    pub zxid: Zxid,
}

impl Session {
    /// Opens a session on the first server that grants one. Stops retrying once `is_over` returns
    /// true.
    pub fn open(addresses: &[SocketAddr], is_over: &dyn Fn() -> bool) -> Result<Session, Error> {
        Session::open_with(addresses, &|_, socket| Ok(Stream::plain(socket)), is_over)
    }

    /// Like [`open`](Self::open), with TLS. A certificate error is not retried.
    pub fn open_with(
        addresses: &[SocketAddr],
        secure: Secure<'_>,
        is_over: &dyn Fn() -> bool,
    ) -> Result<Session, Error> {
        servers::first_up(addresses, is_over)?;
        let began = clock::now();
        while began.elapsed() < CONNECT_LIMIT && !is_over() {
            for (index, address) in addresses.iter().enumerate() {
                let socket = connect(address).and_then(|socket| secure(index, socket));
                match socket.map(Session::start) {
                    Ok(Some(session)) => return Ok(session),
                    Err(error) if error.kind() == io::ErrorKind::InvalidData => {
                        return Err(error!("{error}").hint(
                            "pass the servers' TLS ports, with host names that \
                             their certificates list, and put their CA in ca.pem",
                        ));
                    }
                    _ => {}
                }
            }
            std::thread::sleep(Duration::from_millis(200));
        }
        Err(error!(
            "the servers accept connections but granted no session within {:.0?}",
            began.elapsed()
        )
        .hint("check that the ensemble has a quorum, and whether these ports require TLS"))
    }

    /// Requests a new session on `socket`. Returns `None` if the server does not grant one.
    fn start(socket: Stream) -> Option<Session> {
        let mut session = Session {
            socket,
            wire: ClientConnection::new(ServerId(1)),
            xid: 0,
            zxid: Zxid::ZERO,
        };
        let connect = ClientFrame::Connect(ConnectRequest {
            last_zxid_seen: Zxid::ZERO,
            timeout_ms: TIMEOUT.as_millis() as u32,
            session: SessionId::NONE,
            password: [0; 16],
            read_only: false,
        });
        session.wire.send(&connect).ok()?;
        matches!(session.receive(), Ok(ServerFrame::Connected(_))).then_some(session)
    }

    /// Sends the pending output, and waits for the next frame.
    fn receive(&mut self) -> Result<ServerFrame, Error> {
        let connection_error = |error| error!("lost the connection to the server: {error}");
        let output = self.wire.take_output();
        (&self.socket)
            .write_all(&output)
            .map_err(connection_error)?;
        let mut buffer = [0; 16 * 1024];
        loop {
            if let Some(frame) = self.wire.poll_frame().map_err(|error| error.to_string())? {
                return Ok(frame);
            }
            match (&self.socket).read(&mut buffer).map_err(connection_error)? {
                0 => {
                    return Err(error!("the server closed the connection").hint(
                        "it may require SASL; `record` can read the existing nodes from a \
                         data directory with --tree",
                    ));
                }
                bytes => self.wire.receive(&buffer[..bytes]),
            }
        }
    }

    /// Executes the requests in order, and returns their results.
    pub fn call(&mut self, ops: &[Op]) -> Result<Vec<OpResult>, Error> {
        let mut results = Vec::with_capacity(ops.len());
        for window in ops.chunks(WINDOW) {
            for op in window {
                self.xid += 1;
                let (xid, op) = (Xid(self.xid), op.clone());
                let sent = self.wire.send(&ClientFrame::Request { xid, op });
                sent.map_err(|error| error.to_string())?;
            }
            let expected = results.len() + window.len();
            while results.len() < expected {
                if let ServerFrame::Reply { zxid, result, .. } = self.receive()? {
                    self.zxid = zxid;
                    results.push(result);
                }
            }
        }
        Ok(results)
    }

    /// Waits until the server has caught up with the leader, and returns its last zxid.
    pub fn sync(&mut self) -> Result<Zxid, Error> {
        let (path, mode) = ("/".into(), SyncMode::Leader);
        self.call(&[Op::Sync { path, mode }])?;
        Ok(self.zxid)
    }

    /// Closes the session. If that fails, the session expires instead.
    pub fn close(mut self) {
        let _ = self.call(&[Op::CloseSession]);
    }
}

/// Connects to `address`, with time limits for reads and writes.
fn connect(address: &SocketAddr) -> io::Result<TcpStream> {
    let socket = TcpStream::connect_timeout(address, TIMEOUT)?;
    socket.set_read_timeout(Some(TIMEOUT))?;
    socket.set_write_timeout(Some(TIMEOUT))?;
    Ok(socket)
}
