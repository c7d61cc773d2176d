//! Replays a conformance case frame by frame. A *case* is a sequence of requests and responses that
//! was recorded from a real server.
//!
//! Raw frames are needed for behavior that no client library produces: arbitrary `setWatches`
//! requests, resuming a session with a wrong password or on two connections, a client that stops
//! pinging, or restarting all servers.
//!
//! As in the recording, a connection's watches and identities end with that connection.

use super::transport::{Connection, PING_XID, Transport};
use super::{Attempt, SETTLE, TIMEOUT_MS};
use serde_json::Value;
use std::collections::BTreeMap;
use std::time::Duration;
use zabsim_model::conformance::{
    Action, Comparison, Connect, Mismatch, Request, Response, Resume, Step,
};
use zabsim_types::{
    ClientFrame, ConnectReply, ConnectRequest, Op, ServerFrame, ServerId, SessionId, Time,
    WatchEvent, Xid, Zxid, text,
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

/// The state of one case that is being replayed frame by frame.
pub(super) struct Replay<P: Transport> {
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
        let (xid, frame) = match request {
            Request::Ping => (PING_XID, ClientFrame::Ping),
            Request::SetWatches(set) => {
                let frame = ClientFrame::SetWatches {
                    relative: map_zxid(comparison, set.relative.0),
                    data: set.data.clone(),
                    exists: set.exists.clone(),
                    child: set.child.clone(),
                    persistent: set.persistent.clone(),
                    recursive: set.recursive.clone(),
                };
                (SET_WATCHES_XID, frame)
            }
            Request::Op(op) => {
                let xid = match op {
                    Op::AddAuth { .. } => AUTH_XID,
                    _ => {
                        self.xid += 1;
                        self.xid
                    }
                };
                let (number, op) = (Xid(xid), op.clone());
                (xid, ClientFrame::Request { xid: number, op })
            }
            Request::Unreadable(request) => {
                self.xid += 1;
                self.last_sent = now;
                let wire = self.wire.as_ref();
                let xid = wire.map(|wire| wire.send_unreadable(Xid(self.xid), request));
                return xid.map_or(self.xid, |xid| xid.0);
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
            ServerFrame::Pong { zxid } => Some(Response::new(PING_XID, zxid, None)),
            ServerFrame::WatchesSet { zxid } => Some(Response::new(SET_WATCHES_XID, zxid, None)),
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

/// Checks the reply to a request sent after `closeSession`. The server may drop or reject such a
/// request, or serve a read, but must not apply a write.
fn check_after_close(request: &Request, response: &Response) -> Result<(), Mismatch> {
    let is_write = matches!(request, Request::Op(op) if op.is_update());
    match &response.result {
        Some(Ok(reply)) if is_write => Err(Mismatch::new(
            "a write after closeSession",
            "none",
            text::result(Ok(reply)),
        )),
        _ => Ok(()),
    }
}

/// Maps a recorded zxid to the corresponding zxid of this run. A zxid without a counterpart is
/// returned unchanged. Recordings of a standalone server use epoch 0, so such a zxid precedes every
/// zxid of an ensemble.
fn map_zxid(comparison: &Comparison, recorded: u64) -> Zxid {
    comparison.zxid_for(recorded).unwrap_or(Zxid(recorded))
}

/// The fixed xid of `auth` requests. See also [`PING_XID`].
const AUTH_XID: i32 = -4;
/// The fixed xid of `setWatches` requests.
const SET_WATCHES_XID: i32 = -8;

impl<P: Transport> Replay<P> {
    /// Starts a replay that compares zxids by their relative order.
    pub(super) fn new(ensemble: P, attempt: Attempt) -> Replay<P> {
        Replay::with_comparison(ensemble, attempt, Comparison::by_rank())
    }

    pub(super) fn with_comparison(
        ensemble: P,
        attempt: Attempt,
        comparison: Comparison,
    ) -> Replay<P> {
        Replay {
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

    /// Executes one step and compares its replies and notifications with the recording.
    pub(super) async fn step(&mut self, step: &Step) -> Result<(), Mismatch> {
        self.keep_alive(&step.conn);
        let mut any_order = false;
        let mut silent_connections: &[String] = &[];
        match &step.action {
            Action::Connect(connect) => self.connect(step, connect).await?,
            Action::Drop => {
                let conn = self.conns.get_mut(&step.conn);
                conn.expect("the case opened this connection").wire = None;
            }
            Action::Restart => self.restart().await,
            Action::Sleep { ms, silent } => {
                any_order = true;
                silent_connections = silent;
                self.sleep(Duration::from_millis(*ms), silent).await;
            }
            Action::Request(request) => {
                any_order = *request == Request::Op(Op::CloseSession);
                self.request(step, request, any_order).await?;
            }
            Action::Pipeline(requests) => self.pipeline(step, requests).await?,
            Action::Together(sent) => {
                any_order = true;
                self.send_concurrently(step, sent).await?;
            }
        }
        self.ensemble.sleep(SETTLE).await;
        let connections = self.conns.iter();
        let connections = connections.filter(|(name, _)| !silent_connections.contains(name));
        for wire in connections.filter_map(|(_, conn)| conn.wire.as_ref()) {
            wire.settle();
        }
        self.compare_received(step, any_order)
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

    /// Opens a connection, retrying until the server is serving, and compares the handshake.
    async fn connect(&mut self, step: &Step, connect: &Connect) -> Result<(), Mismatch> {
        // Reconnect to the server of the previous connection. Like the recorded standalone server,
        // that server immediately notices that the session has moved to a new connection. After a
        // move to a different server, it would notice only later.
        let before = match &connect.resume {
            Some(Resume::Of { conn, .. }) => self.conns.get(conn),
            _ => self.conns.get(&step.conn),
        };
        let server = match before {
            Some(conn) => conn.server,
            None => self.attempt.placement.server(self.conns.len()),
        };
        let timeout_ms = connect.timeout_ms.unwrap_or(TIMEOUT_MS);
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
        self.compare_connected(step, connect, reply)
    }

    /// Compares a connect response with the recording, and remembers a newly granted session.
    fn compare_connected(
        &mut self,
        step: &Step,
        connect: &Connect,
        reply: ConnectReply,
    ) -> Result<(), Mismatch> {
        let recorded = &step.reply["sessionId"];
        let session_ended = reply.session == SessionId::NONE;
        match recorded.as_str() {
            Some(name) if connect.resume.is_none() && !session_ended => {
                self.comparison.bind_session(name, reply.session);
                self.granted.insert(name.to_owned(), reply.clone());
            }
            Some(name) if self.comparison.session(name) == Some(reply.session) => {}
            None if recorded == 0 && session_ended => {}
            _ => return Err(Mismatch::new("sessionId", recorded, reply.session)),
        }
        let timeout_ms = i64::from(reply.timeout_ms);
        self.comparison
            .handshake(step, connect, timeout_ms, &reply.password, reply.read_only)
    }

    /// Kills all servers and restarts them with their data.
    async fn restart(&mut self) {
        for conn in self.conns.values_mut() {
            conn.wire = None;
        }
        self.ensemble.restart().await;
    }

    /// Sleeps for `time`, and keeps pinging on every connection that is not in `silent`.
    async fn sleep(&mut self, time: Duration, silent: &[String]) {
        let mut left = time;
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

    /// Sends one request, and compares its reply and the notifications that precede the reply. If
    /// `any_order` is set, the order of the notifications is ignored.
    async fn request(
        &mut self,
        step: &Step,
        request: &Request,
        any_order: bool,
    ) -> Result<(), Mismatch> {
        let now = self.ensemble.now();
        let conn = self.conns.get_mut(&step.conn);
        let conn = conn.expect("the case opened this connection");
        conn.drain();
        let was_open = conn.wire.is_some();
        let xid = conn.send_request(now, &self.comparison, request);
        let Some(response) = conn.response(Some(xid)).await else {
            // The server responded to this request by closing the connection, so do not report the
            // close again at the end of the step.
            conn.closed &= !was_open;
            return self.comparison.value("closed", &step.reply["closed"], true);
        };
        let before = std::mem::take(&mut conn.events);
        self.comparison
            .events(&step.events_before_reply, &before, any_order)?;
        self.comparison.response(request, &step.reply, &response)
    }

    /// Pipelines all requests, and compares the interleaved replies and notifications in order.
    async fn pipeline(&mut self, step: &Step, requests: &[Request]) -> Result<(), Mismatch> {
        let now = self.ensemble.now();
        let conn = self.conns.get_mut(&step.conn);
        let conn = conn.expect("the case opened this connection");
        conn.drain();
        let mut requested: Vec<(i32, &Request)> = requests
            .iter()
            .map(|request| (conn.send_request(now, &self.comparison, request), request))
            .collect();
        let mut stream = step.stream(&step.conn).iter();
        let mut session_ended = false;
        while !requested.is_empty() {
            let conn = self.conns.get_mut(&step.conn);
            let conn = conn.expect("the case opened this connection");
            let Some(response) = conn.response(None).await else {
                if session_ended {
                    break;
                }
                return Err(Mismatch::new("stream", "replies", "a closed connection"));
            };
            let events = std::mem::take(&mut conn.events);
            let at = requested.iter().position(|(xid, _)| *xid == response.xid);
            let Some(at) = at else {
                conn.events = events;
                continue; // This is the reply to an earlier keep-alive ping.
            };
            let (_, request) = requested.remove(at);
            if session_ended {
                check_after_close(request, &response)?;
                continue;
            }
            for (zxid, event) in &events {
                let recorded = stream.next().unwrap_or(&Value::Null);
                self.comparison.event(recorded, *zxid, event)?;
            }
            let recorded = stream.next().unwrap_or(&Value::Null);
            self.comparison
                .value("xid", &recorded["xid"], response.xid)?;
            self.comparison.response(request, recorded, &response)?;
            session_ended = *request == Request::Op(Op::CloseSession);
        }
        match stream.next() {
            None => Ok(()),
            // The frames that follow a `closeSession` vary between runs, so ignore them. Whether
            // the connection closed is compared separately.
            Some(_) if session_ended => Ok(()),
            Some(more) => Err(Mismatch::new("stream", more, "the end of the stream")),
        }
    }

    /// Sends requests on several connections concurrently, and compares each connection's replies
    /// in order. Notifications are compared at the end of the step.
    async fn send_concurrently(
        &mut self,
        step: &Step,
        sent: &[(String, Request)],
    ) -> Result<(), Mismatch> {
        let mut requested = Vec::new();
        let mut last = None;
        for (name, request) in sent {
            if last.is_some_and(|last| last != name) && !self.attempt.pause.is_zero() {
                self.ensemble.sleep(self.attempt.pause).await;
            }
            last = Some(name);
            let now = self.ensemble.now();
            let conn = self.conns.get_mut(name);
            let conn = conn.expect("the case opened this connection");
            requested.push((
                name,
                conn.send_request(now, &self.comparison, request),
                request,
            ));
        }
        let mut streams: BTreeMap<&str, _> = BTreeMap::new();
        for (name, xid, request) in requested {
            let conn = self.conns.get_mut(name);
            let conn = conn.expect("the case opened this connection");
            let Some(response) = conn.response(Some(xid)).await else {
                return Err(Mismatch::new("stream", "replies", "a closed connection"));
            };
            let items = streams.entry(name.as_str());
            let items = items.or_insert_with(|| step.stream(name).iter());
            let recorded = items.find(|item| item["kind"] == "reply");
            self.comparison
                .response(request, recorded.unwrap_or(&Value::Null), &response)?;
        }
        Ok(())
    }

    /// Compares the notifications that each connection received during the step, and whether the
    /// connection was closed.
    fn compare_received(&mut self, step: &Step, any_order: bool) -> Result<(), Mismatch> {
        for (name, conn) in &mut self.conns {
            conn.drain();
            let mut recorded = step.events_of(name);
            if name == &step.conn {
                // A pipelined step records a closed connection among its replies instead of its
                // events.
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
