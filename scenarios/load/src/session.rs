//! A blocking session with a live ensemble, for the preparations before a test.

use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;
use zabsim_support::{clock, servers};
use zabsim_types::{
    ClientFrame, ConnectRequest, Op, OpResult, ServerFrame, ServerId, SessionId, Xid, Zxid,
};
use zabsim_wire::ClientConnection;

/// The session timeout, and the time limit for each response.
const TIMEOUT: Duration = Duration::from_secs(10);

/// The time limit for obtaining a session.
const CONNECT_LIMIT: Duration = Duration::from_secs(30);

/// The maximum number of in-flight requests.
const WINDOW: usize = 64;

pub(crate) struct Session {
    socket: TcpStream,
    wire: ClientConnection,
    xid: i32,
    /// The zxid in the latest reply.
    pub zxid: Zxid,
}

impl Session {
    /// Opens a session on the first server that grants one.
    pub fn open(addresses: &[SocketAddr], is_over: &dyn Fn() -> bool) -> Result<Session, String> {
        servers::first_up(addresses, is_over)?;
        let began = clock::now();
        while began.elapsed() < CONNECT_LIMIT && !is_over() {
            if let Some(session) = addresses.iter().find_map(Session::connect) {
                return Ok(session);
            }
            std::thread::sleep(Duration::from_millis(200));
        }
        Err(format!(
            "the servers accept connections but granted no session within {:.0?}\n\
             hint: check that the ensemble has a quorum",
            began.elapsed()
        ))
    }

    fn connect(address: &SocketAddr) -> Option<Session> {
        let socket = TcpStream::connect_timeout(address, TIMEOUT).ok()?;
        socket.set_read_timeout(Some(TIMEOUT)).ok()?;
        socket.set_write_timeout(Some(TIMEOUT)).ok()?;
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
    fn receive(&mut self) -> Result<ServerFrame, String> {
        let lost = |error| format!("lost the connection to the server: {error}");
        let output = self.wire.take_output();
        self.socket.write_all(&output).map_err(lost)?;
        let mut buffer = [0; 16 * 1024];
        loop {
            if let Some(frame) = self.wire.poll_frame().map_err(|error| error.to_string())? {
                return Ok(frame);
            }
            match self.socket.read(&mut buffer).map_err(lost)? {
                0 => return Err("the server closed the connection".to_owned()),
                bytes => self.wire.receive(&buffer[..bytes]),
            }
        }
    }

    /// Executes the requests in order, and returns their results.
    pub fn call(&mut self, ops: &[Op]) -> Result<Vec<OpResult>, String> {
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

    /// Closes the session. If that fails, the session expires instead.
    pub fn close(mut self) {
        let _ = self.call(&[Op::CloseSession]);
    }
}
