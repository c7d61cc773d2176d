//! The backend that replays a conformance case frame by frame. A *case* is a sequence of requests
//! and responses that was recorded from a real server.
//!
//! Raw frames are needed for behavior that no client library produces: arbitrary `setWatches`
//! requests, resuming a session with a wrong password or on two connections, a client that stops
//! pinging, or restarting all servers.
//!
//! As in the recording, a connection's watches and identities end with that connection.

use super::transport::{Connection, Transport};
use super::{Attempt, SETTLE};
use std::collections::BTreeMap;
use std::time::Duration;
use zabsim_model::conformance::{
    Action, Backend, Comparison, Connect, Mismatch, Request, Response, Resume, Step,
};
use zabsim_types::{
    ClientFrame, ConnectReply, ConnectRequest, ServerFrame, ServerId, SessionId, Time, WatchEvent,
    Xid, Zxid,
};

/// The tick of the recorded servers, which granted session timeouts of 2 to 20 ticks (500 ms to 5
/// s).
pub(super) const TICK: Duration = Duration::from_millis(250);
/// The interval between pings during a sleep step.
const PING_EVERY: Duration = Duration::from_millis(100);
/// The pause between connection attempts while a server is not serving yet.
const RETRY_INTERVAL: Duration = Duration::from_millis(20);
/// The maximum number of connection attempts, far more than an election after a restart needs.
const ATTEMPTS_MAX: u32 = 500;

/// An ensemble, with the raw connections of one case.
pub(super) struct FrameBackend<P: Transport> {
    ensemble: P,
    attempt: Attempt,
    comparison: Comparison,
    /// The connections opened so far, by their names in the recording.
    conns: BTreeMap<String, Conn<P::Connection>>,
    /// The granted sessions, by their names in the recording, such as `S:A`.
    granted: BTreeMap<String, ConnectReply>,
}

/// One connection of the case.
struct Conn<L> {
    /// The connection to the server, or `None` once it is dropped or closed.
    wire: Option<L>,
    server: ServerId,
    /// The xid of the last request.
    xid: i32,
    last_sent: Time,
    /// The requested session timeout.
    timeout: Duration,
    /// The notifications that have not been compared yet.
    events: Vec<(Option<Zxid>, WatchEvent)>,
    /// Whether the server has closed the connection since the last step.
    closed: bool,
}

impl<L: Connection> Conn<L> {
    fn send_frame(&mut self, now: Time, frame: ClientFrame) {
        self.last_sent = now;
        if let Some(wire) = &self.wire {
            wire.send(frame);
        }
    }

    /// Sends a request and returns the xid that its reply will have.
    fn send_request(&mut self, now: Time, comparison: &Comparison, request: &Request) -> i32 {
        let xid = request.assign_xid(&mut self.xid);
        let frame = match request {
            Request::Ping => ClientFrame::Ping,
            Request::SetWatches(set) => ClientFrame::SetWatches {
                relative: map_zxid(comparison, set.relative.0),
                data: set.data.clone(),
                exists: set.exists.clone(),
                child: set.child.clone(),
                persistent: set.persistent.clone(),
                recursive: set.recursive.clone(),
            },
            Request::Op(op) => ClientFrame::Request {
                xid: Xid(xid),
                op: op.clone(),
            },
            Request::Unreadable(request) => {
                self.last_sent = now;
                let wire = self.wire.as_ref();
                return wire.map_or(xid, |wire| wire.send_unreadable(Xid(xid), request).0);
            }
        };
        self.send_frame(now, frame);
        xid
    }

    /// Returns the response if the frame is a reply. If it is a notification, stores it in
    /// `events`.
    fn handle_frame(&mut self, frame: ServerFrame) -> Option<Response> {
        match frame {
            ServerFrame::Event { zxid, event } => {
                self.events.push((zxid, event));
                None
            }
            ServerFrame::Pong { zxid } => Some(Response::new(Request::PING_XID, zxid, None)),
            ServerFrame::WatchesSet { zxid } => {
                Some(Response::new(Request::SET_WATCHES_XID, zxid, None))
            }
            ServerFrame::Reply { xid, zxid, result } => {
                Some(Response::new(xid.0, zxid, Some(result)))
            }
            ServerFrame::Connected(_) => None,
        }
    }

    /// Waits for the reply with `xid`, or for any reply if `xid` is `None`. Returns `None` if the
    /// connection closes.
    async fn response(&mut self, xid: Option<i32>) -> Option<Response> {
        loop {
            let frame = self.wire.as_ref()?.next().await;
            let Some(frame) = frame else {
                self.wire = None;
                self.closed = true;
                return None;
            };
            let response = self.handle_frame(frame);
            // Skip the replies to keep-alive pings.
            let wanted = |response: &Response| match xid {
                Some(xid) => response.xid == xid,
                None => true,
            };
            if let Some(response) = response.filter(wanted) {
                return Some(response);
            }
        }
    }

    /// Processes the frames that have already arrived, and detects a closed connection.
    fn drain(&mut self) {
        while let Some(frame) = self.wire.as_ref().and_then(Connection::try_next) {
            self.handle_frame(frame);
        }
        if self.wire.as_ref().is_some_and(Connection::is_closed) {
            self.wire = None;
            self.closed = true;
        }
    }
}

/// Maps a recorded zxid to the corresponding zxid of this run. A zxid without a counterpart is
/// returned unchanged. Recordings of a standalone server use epoch 0, so such a zxid precedes every
/// zxid of an ensemble.
fn map_zxid(comparison: &Comparison, recorded: u64) -> Zxid {
    comparison.zxid_for(recorded).unwrap_or(Zxid(recorded))
}

impl<P: Transport> FrameBackend<P> {
    /// Starts a replay that compares zxids by their relative order.
    pub(super) fn new(ensemble: P, attempt: Attempt) -> FrameBackend<P> {
        FrameBackend::with_comparison(ensemble, attempt, Comparison::by_rank())
    }

    pub(super) fn with_comparison(
        ensemble: P,
        attempt: Attempt,
        comparison: Comparison,
    ) -> FrameBackend<P> {
        FrameBackend {
            ensemble,
            attempt,
            comparison,
            conns: BTreeMap::new(),
            granted: BTreeMap::new(),
        }
    }

    /// Whether the named connection was ever established.
    pub(super) fn has_connection(&self, conn: &str) -> bool {
        self.conns.contains_key(conn)
    }

    /// The connection `name`, which the case must have opened.
    fn conn(&mut self, name: &str) -> &mut Conn<P::Connection> {
        let conn = self.conns.get_mut(name);
        conn.expect("the case opened this connection")
    }

    /// Pings on idle connections other than `except`, so that their sessions do not expire.
    fn keep_alive(&mut self, except: &str) {
        let now = self.ensemble.now();
        for (name, conn) in &mut self.conns {
            let idle_time = Duration::from_micros(now.since(conn.last_sent));
            if name != except && conn.wire.is_some() && idle_time * 3 > conn.timeout {
                conn.send_frame(now, ClientFrame::Ping);
            }
        }
    }
}

impl<P: Transport> Backend for FrameBackend<P> {
    fn comparison(&mut self) -> &mut Comparison {
        &mut self.comparison
    }

    fn begin_step(&mut self, step: &Step) {
        self.keep_alive(&step.conn);
        if matches!(step.action, Action::Request(_) | Action::Pipeline(_)) {
            self.conn(&step.conn).drain();
        }
    }

    /// Retries until the server is serving.
    async fn connect(&mut self, step: &Step, connect: &Connect) -> Result<(), Mismatch> {
        // When reconnecting, use the same server as the previous connection. That server then
        // notices immediately that the session has left the old connection, as the recorded
        // standalone server did. If the session moved to another server, the old server would
        // notice only later.
        let before = match &connect.resume {
            Some(Resume::Of { conn, .. }) => self.conns.get(conn),
            _ => self.conns.get(&step.conn),
        };
        let server = match before {
            Some(conn) => conn.server,
            None => self.attempt.placement.server(self.conns.len()),
        };
        let timeout_ms = connect.timeout_ms.unwrap_or(Connect::DEFAULT_TIMEOUT_MS);
        let (session, password) = match &connect.resume {
            None => (SessionId::NONE, [0; 16]),
            Some(Resume::Unknown(number)) => (SessionId(*number), [0; 16]),
            Some(Resume::Of {
                conn,
                password_fits,
            }) => {
                let granted = &self.granted[&format!("S:{conn}")];
                let password = match password_fits {
                    true => granted.password,
                    false => granted.password.map(|byte| !byte),
                };
                (granted.session, password)
            }
        };
        let request = ConnectRequest {
            last_zxid_seen: map_zxid(&self.comparison, connect.last_zxid),
            timeout_ms: timeout_ms as u32,
            session,
            password,
            read_only: false,
        };
        let mut attempts = 0;
        let (wire, reply) = loop {
            let wire = self.ensemble.open(server.0).await;
            wire.send(ClientFrame::Connect(request.clone()));
            match wire.next().await {
                Some(ServerFrame::Connected(reply)) => break (wire, reply),
                Some(_) => {
                    return Err(Mismatch::new(
                        "reply",
                        "a connect response",
                        "another frame",
                    ));
                }
                None if attempts < ATTEMPTS_MAX => attempts += 1,
                None => {
                    return Err(Mismatch::new(
                        "reply",
                        "one",
                        "a server that is not serving",
                    ));
                }
            }
            self.ensemble.sleep(RETRY_INTERVAL).await;
        };
        let conn = Conn {
            wire: Some(wire),
            server,
            xid: 0,
            last_sent: self.ensemble.now(),
            timeout: Duration::from_millis(timeout_ms as u64),
            events: Vec::new(),
            closed: false,
        };
        self.conns.insert(step.conn.clone(), conn);
        if let Some(name) = step.reply["sessionId"].as_str()
            && connect.resume.is_none()
            && reply.session != SessionId::NONE
        {
            self.granted.insert(name.to_owned(), reply.clone());
        }
        self.comparison.handshake(step, connect, &reply)
    }

    async fn drop_connection(&mut self, conn: &str) {
        self.conn(conn).wire = None;
    }

    async fn restart(&mut self) {
        for conn in self.conns.values_mut() {
            conn.wire = None;
        }
        self.ensemble.restart().await;
    }

    async fn sleep(&mut self, ms: u64, silent: &[String]) {
        let mut left = Duration::from_millis(ms);
        while !left.is_zero() {
            let slice = left.min(PING_EVERY);
            self.ensemble.sleep(slice).await;
            left -= slice;
            let now = self.ensemble.now();
            for (name, conn) in &mut self.conns {
                if !silent.contains(name) {
                    conn.send_frame(now, ClientFrame::Ping);
                }
            }
        }
    }

    fn send(&mut self, conn: &str, request: &Request) -> i32 {
        let now = self.ensemble.now();
        let conn = self.conns.get_mut(conn);
        let conn = conn.expect("the case opened this connection");
        conn.send_request(now, &self.comparison, request)
    }

    async fn receive(
        &mut self,
        step: &Step,
        conn: &str,
        xid: Option<i32>,
    ) -> Result<Option<Response>, Mismatch> {
        let conn = self.conn(conn);
        let was_open = conn.wire.is_some();
        let response = conn.response(xid).await;
        if response.is_none() && was_open && matches!(step.action, Action::Request(_)) {
            // The server responded to this request by closing the connection, so do not report the
            // close again at the end of the step.
            conn.closed = false;
        }
        Ok(response)
    }

    fn take_events(&mut self, conn: &str) -> Vec<(Option<Zxid>, WatchEvent)> {
        std::mem::take(&mut self.conn(conn).events)
    }

    async fn pause(&mut self) {
        if !self.attempt.pause.is_zero() {
            self.ensemble.sleep(self.attempt.pause).await;
        }
    }

    async fn settle(&mut self, silent: &[String]) {
        self.ensemble.sleep(SETTLE).await;
        let conns = self.conns.iter().filter(|(name, _)| !silent.contains(name));
        for wire in conns.filter_map(|(_, conn)| conn.wire.as_ref()) {
            wire.settle();
        }
    }

    fn compare_received(&mut self, step: &Step, any_order: bool) -> Result<(), Mismatch> {
        for (name, conn) in &mut self.conns {
            conn.drain();
            let mut recorded = step.events_of(name);
            if name == &step.conn {
                // For a step with pipelined requests, the recording lists a closed connection among
                // the replies and not among the events, so look there too.
                let stream = step.stream(name).iter();
                recorded.extend(stream.filter(|item| item["kind"] == "closed").cloned());
            }
            let closed = std::mem::take(&mut conn.closed);
            let actual = std::mem::take(&mut conn.events);
            self.comparison
                .received(name, &recorded, &actual, closed, any_order)?;
        }
        Ok(())
    }
}
