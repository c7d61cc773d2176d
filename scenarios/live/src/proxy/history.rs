//! Builds a client history from the traffic between clients and real servers.
//!
//! Each session counts as one client across all of its connections. Requests are renumbered,
//! because client libraries restart their xids on each connection. A request is recorded before the
//! server receives its last byte, and a response after the server has sent it. Each operation
//! therefore takes effect between its recorded request and its recorded response.

use std::collections::BTreeMap;
use std::io::{self, Write};
use std::time::Instant;
use zabsim_model::InitialTree;
use zabsim_model::znode::Writer;
use zabsim_simulator::Tokens;
use zabsim_types::authentication::certificate_login;
use zabsim_types::{
    CallId, ClientFrame, ConnectReply, ConnectRequest, ErrorCode, HistoryEvent, HistoryKind,
    NamedWatches, Op, ProcessId, Reply, ServerFrame, ServerId, SessionChange, SessionId, Time, Xid,
    Zxid,
};
use zabsim_wire::{ObservedFrame, Tap};

use zabsim_support::clock;

/// The totals of a recording.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Counts {
    /// Sessions that clients opened.
    pub sessions: u64,
    /// Requests that clients sent.
    pub requests: u64,
    /// Replies that servers sent.
    pub answers: u64,
    /// Watch notifications that servers sent.
    pub notifications: u64,
}

/// Decodes proxied traffic and writes the history as it happens.
pub struct Recorder<W: Write> {
    writer: Writer<W>,
    /// Replaces the credentials in the clients' requests and responses.
    tokens: Tokens,
    began: Instant,
    connections: BTreeMap<u64, Connection>,
    clients: BTreeMap<SessionId, Client>,
    /// The totals so far. New clients and calls are numbered from these counts.
    counts: Counts,
    /// The number of connections opened so far, which is also the latest connection ID.
    opened: u64,
    /// Pending warnings for the user. Unreadable traffic is reported once per connection.
    warnings: Vec<String>,
    /// The first error from writing the history, if any.
    write_error: Option<io::Error>,
}

/// The state of one session.
struct Client {
    process: ProcessId,
    password: [u8; 16],
    /// The ID of the session's current connection, if any.
    connection_id: Option<u64>,
    /// The number of connections that the session has used.
    connection_count: u32,
    /// The number of requests in the session so far. Each request is recorded with this count as
    /// its xid.
    requests: i32,
}

/// The state of one proxied connection.
struct Connection {
    server: ServerId,
    /// Decodes the traffic in both directions.
    tap: Tap,
    state: State,
    /// The pending requests, by their position among the frames that the client sent on this
    /// connection.
    waiting: BTreeMap<u64, Waiting>,
    /// Whether unreadable traffic on this connection has been reported.
    has_warned: bool,
    /// The subject of the client's TLS certificate, until it is recorded.
    certificate_subject: Option<String>,
}

/// Whether a connection has a session attached.
enum State {
    /// No handshake has been seen yet.
    AwaitingHandshake,
    /// The client has sent its handshake and awaits the response.
    Attaching(ConnectRequest),
    Attached(SessionId),
    /// The session has moved to another connection or ended, so further requests on this connection
    /// get no response. The value is `None` if the session has ended or is unknown, in which case
    /// requests are not recorded.
    Detached(Option<SessionId>),
}

/// A request that awaits its response.
enum Waiting {
    Request {
        call: CallId,
        xid: Xid,
        /// Whether the request is a `closeSession`.
        closes_session: bool,
    },
    SetWatches {
        /// The last zxid that the client had seen, from which the server restores its watches.
        relative: Zxid,
    },
}

impl<W: Write> Recorder<W> {
    /// Creates a recorder that writes its history to `writer`.
    pub fn new(writer: Writer<W>) -> Recorder<W> {
        Recorder {
            writer,
            tokens: Tokens::default(),
            began: clock::now(),
            connections: BTreeMap::new(),
            clients: BTreeMap::new(),
            counts: Counts::default(),
            opened: 0,
            warnings: Vec::new(),
            write_error: None,
        }
    }

    /// Writes the nodes that exist before the history. Call it before any client connects.
    #[doc(hidden)]
    pub fn initial_tree(&mut self, tree: &InitialTree) -> io::Result<()> {
        let tree = self
            .tokens
            .apply_to_tree(tree)
            .map_err(|error| io::Error::other(error.to_string()))?;
        self.writer.initial_tree(&tree)
    }

    /// Registers a new connection to `server` and returns its ID.
    pub(crate) fn open(&mut self, server: ServerId) -> u64 {
        self.opened += 1;
        let connection = Connection {
            server,
            tap: Tap::new(server),
            state: State::AwaitingHandshake,
            waiting: BTreeMap::new(),
            has_warned: false,
            certificate_subject: None,
        };
        self.connections.insert(self.opened, connection);
        self.opened
    }

    /// Notes the subject of the client's TLS certificate. Call this before recording any bytes.
    pub(crate) fn set_certificate_subject(&mut self, id: u64, subject: String) {
        if let Some(connection) = self.connections.get_mut(&id) {
            connection.certificate_subject = Some(subject);
        }
    }

    /// Whether the connection's handshake is awaiting its response.
    pub(crate) fn is_attaching(&self, id: u64) -> bool {
        let connection = self.connections.get(&id);
        connection.is_some_and(|connection| matches!(connection.state, State::Attaching(_)))
    }

    /// Records bytes from the client. Call this before forwarding them.
    pub(crate) fn on_client_bytes(&mut self, id: u64, bytes: &[u8]) {
        self.decode(id, |tap| tap.receive_from_client(bytes));
    }

    /// Records bytes from the server. Call this before forwarding them.
    pub(crate) fn on_server_bytes(&mut self, id: u64, bytes: &[u8]) {
        self.decode(id, |tap| tap.receive_from_server(bytes));
    }

    /// Passes bytes to the connection's decoder through `feed`, and records the frames that they
    /// complete.
    fn decode(&mut self, id: u64, feed: impl FnOnce(&mut Tap) -> Vec<ObservedFrame>) {
        let Some(connection) = self.connections.get_mut(&id) else {
            return;
        };
        for decoded in feed(&mut connection.tap) {
            match decoded {
                ObservedFrame::Asked(number, frame) => self.on_client_frame(id, number, frame),
                ObservedFrame::Answered(number, frame) => self.on_server_frame(id, number, frame),
                ObservedFrame::Unreadable(reason) => self.warn(id, reason),
            }
        }
    }

    /// Records the end of a connection, by either side.
    pub(crate) fn close(&mut self, id: u64) {
        self.detach(id);
        self.connections.remove(&id);
    }

    /// Writes a note about an injected fault or another event to the history.
    pub(crate) fn note(&mut self, what: &str) {
        let time = self.now();
        let written = self.writer.note(time, what);
        self.write_error = self.write_error.take().or(written.err());
    }

    /// Queues a warning for the user.
    pub(crate) fn queue_warning(&mut self, what: String) {
        self.warnings.push(what);
    }

    /// Whether writing the history has failed, in which case recording should stop.
    pub fn has_failed(&self) -> bool {
        self.write_error.is_some()
    }

    /// Removes and returns the pending warnings.
    pub fn take_warnings(&mut self) -> Vec<String> {
        std::mem::take(&mut self.warnings)
    }

    /// Closes the remaining connections, writes the history's end marker and returns the totals.
    pub fn end(mut self) -> io::Result<Counts> {
        let open: Vec<u64> = self.connections.keys().copied().collect();
        open.into_iter().for_each(|id| self.close(id));
        match self.write_error {
            Some(error) => Err(error),
            None => self.writer.end(None).map(|()| self.counts),
        }
    }

    fn now(&self) -> Time {
        Time::ZERO.plus(Time::micros(self.began.elapsed()))
    }

    fn open_connection(&mut self, id: u64) -> &mut Connection {
        let connection = self.connections.get_mut(&id);
        connection.expect("the connection is open")
    }

    /// Reports unreadable traffic, once per connection.
    fn warn(&mut self, id: u64, reason: String) {
        let connection = self.connections.get_mut(&id);
        if let Some(connection) = connection.filter(|connection| !connection.has_warned) {
            connection.has_warned = true;
            let server = connection.server;
            // The checker may later find a change that no recorded client made. This note in the
            // history shows the user that unrecorded traffic is a possible cause.
            self.note("unread-connection");
            self.warnings.push(format!(
                "forwarding traffic to {server} without recording it: {reason}"
            ));
        }
    }

    /// Writes an event of `session` to the history. Does nothing if the session is unknown or has
    /// ended.
    fn record(&mut self, session: SessionId, kind: HistoryKind) {
        let Some(client) = self.clients.get(&session) else {
            return;
        };
        let mut event = HistoryEvent {
            time: self.now(),
            process: client.process,
            session,
            kind,
        };
        self.tokens.apply(&mut event.kind);
        let written = self.writer.event(&event);
        self.write_error = self.write_error.take().or(written.err());
    }

    fn record_session_change(&mut self, session: SessionId, change: SessionChange) {
        self.record(session, HistoryKind::Session { change });
    }

    /// Records a frame from the client. `number` is its position among the client's frames on this
    /// connection.
    fn on_client_frame(&mut self, id: u64, number: u64, frame: ClientFrame) {
        let connection = self.open_connection(id);
        let (session, frame) = match (&connection.state, frame) {
            (_, ClientFrame::Connect(request)) => {
                connection.state = State::Attaching(request);
                return;
            }
            (State::Attached(session), frame) => (*session, frame),
            (State::Detached(Some(session)), ClientFrame::Request { op, .. }) => {
                let session = *session;
                // The session has left this connection, but the server may still execute the
                // request, or use a zxid to reject it. The history must therefore include the
                // request.
                return self.record_lost_request(session, op);
            }
            _ => return,
        };

        let waiting = match frame {
            ClientFrame::Request { op, .. } => {
                let client = self
                    .clients
                    .get_mut(&session)
                    .expect("the session is attached");
                client.requests += 1;
                self.counts.requests += 1;
                let (call, xid) = (CallId(self.counts.requests), Xid(client.requests));
                let closes_session = op == Op::CloseSession;
                let kind = HistoryKind::Invoke {
                    id: call,
                    request: op,
                };
                self.record(session, kind);
                Waiting::Request {
                    call,
                    xid,
                    closes_session,
                }
            }
            ClientFrame::SetWatches {
                relative,
                data,
                exists,
                child,
                persistent,
                recursive,
            } => {
                let named = NamedWatches {
                    relative,
                    data,
                    exists,
                    child,
                    persistent,
                    recursive,
                };
                self.record_session_change(session, SessionChange::WatchesNamed(Box::new(named)));
                Waiting::SetWatches { relative }
            }
            ClientFrame::Ping | ClientFrame::Connect(_) => return,
        };
        let connection = self.open_connection(id);
        connection.waiting.insert(number, waiting);
    }

    /// Records a request that will get no response, with an unknown outcome.
    fn record_lost_request(&mut self, session: SessionId, request: Op) {
        let Some(client) = self.clients.get_mut(&session) else {
            return;
        };
        client.requests += 1;
        let xid = Xid(client.requests);
        self.counts.requests += 1;
        let id = CallId(self.counts.requests);
        self.record(session, HistoryKind::Invoke { id, request });
        self.record(session, lost_event(id, xid));
    }

    /// Records a frame from the server. If it is a reply, `number` is its request's key in
    /// `waiting`.
    fn on_server_frame(&mut self, id: u64, number: Option<u64>, frame: ServerFrame) {
        let connection = self.open_connection(id);
        let waiting = number.and_then(|number| connection.waiting.remove(&number));
        let (session, frame) = match (&connection.state, frame) {
            (State::Attaching(request), ServerFrame::Connected(reply)) => {
                let request = request.clone();
                return self.on_connect_response(id, &request, &reply);
            }
            (State::Attached(session), frame) => (*session, frame),
            _ => return,
        };

        let conn = self
            .clients
            .get(&session)
            .map_or(0, |client| client.connection_count);
        match (frame, waiting) {
            (ServerFrame::Event { zxid, event }, _) => {
                self.counts.notifications += 1;
                self.record(session, HistoryKind::Watch { zxid, conn, event });
            }
            (ServerFrame::WatchesSet { zxid }, Some(Waiting::SetWatches { relative })) => {
                let change = SessionChange::WatchesSet {
                    relative,
                    zxid,
                    conn,
                };
                self.record_session_change(session, change);
            }
            (
                ServerFrame::Reply {
                    zxid, mut result, ..
                },
                Some(Waiting::Request {
                    call,
                    xid,
                    closes_session,
                }),
            ) => {
                self.counts.answers += 1;
                let is_closed = closes_session && result == Ok(Reply::Closed);
                zabsim_simulator::put_in_order(&mut result);
                self.record(
                    session,
                    HistoryKind::answered(call, (xid, conn, zxid), result),
                );
                if is_closed {
                    self.record_pending_as_lost(id, session);
                    self.record_session_change(session, SessionChange::Closed);
                    self.end_session(session);
                }
            }
            _ => {}
        }
    }

    /// Handles the server's response to a handshake.
    fn on_connect_response(&mut self, id: u64, request: &ConnectRequest, reply: &ConnectReply) {
        let server = self.connections[&id].server;
        let known = self.clients.get(&request.session);
        if reply.session == SessionId::NONE || reply.timeout_ms == 0 {
            // The server refused the session. A wrong password gets the same response as an expired
            // session, so record an expiry only if the client sent the right password.
            let has_valid_password =
                known.is_some_and(|client| client.password == request.password);
            let previous_connection = known.and_then(|client| client.connection_id);
            self.set_state(id, State::Detached(None));
            if has_valid_password {
                previous_connection
                    .into_iter()
                    .for_each(|id| self.detach(id));
                self.record_session_change(request.session, SessionChange::Expired);
                self.end_session(request.session);
            }
            return;
        }
        // The history identifies a client by its session. If a server wrongly grants client A the
        // session of client B, the history would therefore only show B reconnecting. Record the
        // event for A too, so that the checker sees the error.
        if let Some(requester) = known.filter(|_| reply.session != request.session) {
            let change = SessionChange::Connected {
                server,
                conn: requester.connection_count + 1,
                timeout_ms: reply.timeout_ms,
                reattached: true,
                read_only: reply.read_only,
            };
            let event = HistoryEvent {
                time: self.now(),
                process: requester.process,
                session: reply.session,
                kind: HistoryKind::Session { change },
            };
            let written = self.writer.event(&event);
            self.write_error = self.write_error.take().or(written.err());
        }
        // The session has left its previous connection, even if that connection is still open.
        let previous_connection = self
            .clients
            .get(&reply.session)
            .and_then(|client| client.connection_id);
        previous_connection
            .into_iter()
            .for_each(|id| self.detach(id));
        let process = ProcessId(self.counts.sessions as u32 + 1);
        let client = self.clients.entry(reply.session).or_insert_with(|| {
            self.counts.sessions += 1;
            Client {
                process,
                password: reply.password,
                connection_id: None,
                connection_count: 0,
                requests: 0,
            }
        });
        client.connection_id = Some(id);
        client.connection_count += 1;
        let change = SessionChange::Connected {
            server,
            conn: client.connection_count,
            timeout_ms: reply.timeout_ms,
            reattached: request.session != SessionId::NONE,
            read_only: reply.read_only,
        };
        self.set_state(id, State::Attached(reply.session));
        self.record_session_change(reply.session, change);
        // Watches and identities do not carry over to a new connection unless the client sends them
        // again.
        self.record_session_change(reply.session, SessionChange::WatchesNamed(Box::default()));
        self.record_certificate(id);
    }

    /// Records the client's certificate, if any, as a successful `addAuth` request.
    fn record_certificate(&mut self, id: u64) {
        // Pending requests are keyed by their position among the client's frames. This request was
        // never sent, so give it a position that no real frame has.
        const POSITION: u64 = u64::MAX;
        let connection = self.connections.get_mut(&id);
        let Some(subject) = connection.and_then(|it| it.certificate_subject.take()) else {
            return;
        };
        let (xid, op) = (Xid(0), certificate_login(&subject));
        self.on_client_frame(id, POSITION, ClientFrame::Request { xid, op });
        let (zxid, result) = (Zxid::ZERO, Ok(Reply::AuthAdded));
        self.on_server_frame(id, Some(POSITION), ServerFrame::Reply { xid, zxid, result });
    }

    fn set_state(&mut self, id: u64, state: State) {
        if let Some(connection) = self.connections.get_mut(&id) {
            connection.state = state;
        }
    }

    /// Detaches the session from this connection, and records its pending requests as lost.
    fn detach(&mut self, id: u64) {
        let Some(State::Attached(session)) = self.connections.get(&id).map(|open| &open.state)
        else {
            return;
        };
        let session = *session;
        self.record_pending_as_lost(id, session);
        self.set_state(id, State::Detached(Some(session)));
        self.record_session_change(session, SessionChange::Disconnected);
        if let Some(client) = self.clients.get_mut(&session) {
            client.connection_id = None;
        }
    }

    /// Records the connection's pending requests as having an unknown outcome.
    fn record_pending_as_lost(&mut self, id: u64, session: SessionId) {
        let connection = self.open_connection(id);
        for waiting in std::mem::take(&mut connection.waiting).into_values() {
            if let Waiting::Request { call, xid, .. } = waiting {
                self.record(session, lost_event(call, xid));
            }
        }
    }

    /// Forgets a closed or expired session, so that later requests on its connection are not
    /// recorded.
    fn end_session(&mut self, session: SessionId) {
        if let Some(id) = self
            .clients
            .remove(&session)
            .and_then(|client| client.connection_id)
        {
            self.set_state(id, State::Detached(None));
        }
    }
}

/// Returns the history event for a request that got no response.
fn lost_event(id: CallId, xid: Xid) -> HistoryKind {
    HistoryKind::Info {
        id,
        error: ErrorCode::ConnectionLoss,
        sent: true,
        xid: Some(xid),
    }
}

#[cfg(test)]
mod tests;
