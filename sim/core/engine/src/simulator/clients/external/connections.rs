//! The life cycle of the connections of external clients, which run outside the simulator. Each
//! session counts as one client.
//!
//! A connection's owner is unknown until its first frame names a session. The connection therefore
//! starts with a placeholder client, and moves to an existing client if it resumes that client's
//! session. Frames that a client pipelines after `Connect` are held until the response arrives,
//! because servers accept no other frame during the handshake.
//!
//! The simulator gives each request a new xid, which increases across the session's connections.
//! Client libraries restart their xids at 1 on each connection, so the committed log could not
//! otherwise distinguish the requests of a session.

use super::{Connection, PendingFrame, State};
use crate::environment::client_process::ExternalClient;
use crate::environment::external::{ConnectionId, ExternalOutput};
use crate::environment::network::{Arrival, Item, LinkKind, Node, Termination};
use crate::record::trace::Entry;
use crate::simulator::clients::ClientTrigger;
use crate::simulator::clients::Clients;
use crate::simulator::clients::sessions::actor_of;
use crate::simulator::recorder::record_size;
use crate::simulator::{ClientContext, Simulator};
use std::collections::VecDeque;
use zabsim_client::{Effect, Input, Outcome};
use zabsim_types::{
    CallId, ClientFrame, ConnectReply, ConnectRequest, ErrorCode, HistoryKind, NamedWatches, Op,
    OpResult, ProgramId, Reply, ServerFrame, ServerId, SessionChange, SessionId, Xid, Zxid,
};

/// The call IDs of unsent requests follow this one. Other requests use their xids, which are lower.
const FIRST_UNSENT_CALL: u64 = 1 << 31;

impl Clients {
    fn pop_pending_frame(&mut self, id: ConnectionId) -> Option<PendingFrame> {
        let connection = self.external_mut().connections.get_mut(&id)?;
        connection.pending.pop_front()
    }

    fn set_state(&mut self, id: ConnectionId, state: State) {
        if let Some(connection) = self.external_mut().connections.get_mut(&id) {
            connection.state = state;
        }
    }

    /// Retires a client whose session has ended. The next session is a new client, even in the same
    /// program.
    fn end_external_session(&mut self, client: usize) {
        let Some(external) = &mut self.processes[client].external else {
            return;
        };
        external.server = None;
        let (session, connection) = (external.session, external.connection.take());
        if let Some(id) = connection {
            self.set_state(id, State::Detached);
        }
        self.external_mut().by_session.remove(&session);
    }
}

impl ClientContext<'_> {
    /// Resets an external client's connection. In-flight frames may be lost.
    pub(in crate::simulator) fn break_external(&mut self, client: usize) {
        let known = self.clients[client].external.as_ref();
        if let Some(id) = known.and_then(|known| known.connection) {
            self.break_connection(id);
        }
    }

    /// Resets an external connection. In-flight frames may be lost.
    pub(in crate::simulator) fn break_connection(&mut self, id: ConnectionId) {
        let connection = &self.clients.external_mut().connections[&id];
        let (link, client) = (connection.link, connection.client);
        let node = self.servers.client_node(client);
        self.net.close(self.queue, self.now, link, node);
        self.remove_external_connection(id);
        self.clients.emit(id, Some(ExternalOutput::Broken(id)));
    }

    /// Drops a connection whose client's machine lost power. The server is not notified.
    pub(in crate::simulator) fn abandon_connection(&mut self, id: ConnectionId) {
        let client = self.clients.external_mut().connections[&id].client;
        let node = self.servers.client_node(client);
        self.net
            .terminate(self.queue, self.now, node, Termination::Machine);
        self.remove_external_connection(id);
    }

    /// Adds an entry to the trace under this client.
    fn record_external(&mut self, client: usize, entry: &Entry<'_>) {
        self.observer().record(actor_of(client), entry);
    }

    /// Takes a frame from the client's end of a connection, which the server may have just closed.
    pub(super) fn receive_frame(&mut self, id: ConnectionId, frame: ClientFrame) {
        match self.clients.external_mut().connections.get_mut(&id) {
            Some(connection) => {
                connection.held.push_back(frame);
                self.forward_held_frames(id);
            }
            None => self.lose_frame(id, frame),
        }
    }

    /// Forwards the held frames that the connection's state allows.
    pub(in crate::simulator) fn forward_held_frames(&mut self, id: ConnectionId) {
        if self.clients.is_stalled(id) {
            return;
        }
        loop {
            let Some(connection) = self.clients.external_mut().connections.get_mut(&id) else {
                return;
            };
            if matches!(connection.state, State::Opening | State::Attaching(_)) {
                return;
            }
            let Some(frame) = connection.held.pop_front() else {
                return;
            };
            match frame {
                ClientFrame::Connect(request) => self.attach_external(id, request),
                frame => self.forward_frame(id, frame),
            }
        }
    }

    /// Handles a `Connect` frame, moving the connection to the session's client if that is known.
    fn attach_external(&mut self, id: ConnectionId, request: ConnectRequest) {
        let external = self.clients.external_mut();
        let known = external.by_session.get(&request.session).copied();
        let connection = external
            .connections
            .get_mut(&id)
            .expect("the connection is open");
        connection.state = State::Attaching(request.clone());
        let (link, former) = (connection.link, connection.client);
        if let Some(client) = known.filter(|client| *client != former) {
            connection.client = client;
            external.unused.push(former);
            self.clients.processes[former].link = None;
            let node = self.servers.client_node(client);
            self.net.hand_over(link, node);
            self.clients.processes[client].link = Some(link);
        }
        self.send_external(id, ClientFrame::Connect(request));
    }

    /// Forwards a frame other than `Connect` to the server, and remembers that it awaits a
    /// response.
    fn forward_frame(&mut self, id: ConnectionId, frame: ClientFrame) {
        let connection = &self.clients.external_mut().connections[&id];
        let (client, is_attached) = (connection.client, connection.state == State::Attached);
        let (pending, frame) = match frame {
            ClientFrame::Request { xid, op } if is_attached => {
                self.submit_external(client, xid, op)
            }
            // No session is attached here, so forward the request unrecorded and let the server
            // handle it.
            ClientFrame::Request { xid, op } => {
                let (client_xid, server_xid, closes_session) = (xid, xid, false);
                let pending = PendingFrame::Request {
                    client_xid,
                    server_xid,
                    call: None,
                    closes_session,
                    is_sasl: false,
                };
                (pending, ClientFrame::Request { xid, op })
            }
            ClientFrame::Ping => (PendingFrame::Ping, frame),
            ClientFrame::SetWatches { relative, .. } if !is_attached => {
                (PendingFrame::SetWatches { relative }, frame)
            }
            ClientFrame::SetWatches {
                relative,
                ref data,
                ref exists,
                ref child,
                ref persistent,
                ref recursive,
            } => {
                let named = NamedWatches {
                    relative,
                    data: data.clone(),
                    exists: exists.clone(),
                    child: child.clone(),
                    persistent: persistent.clone(),
                    recursive: recursive.clone(),
                };
                let change = SessionChange::WatchesNamed(Box::new(named));
                self.record_history(client, HistoryKind::Session { change });
                (PendingFrame::SetWatches { relative }, frame)
            }
            ClientFrame::Connect(_) => unreachable!("the handshake is handled separately"),
        };
        let connection = self.clients.external_mut().connections.get_mut(&id);
        let connection = connection.expect("the connection is open");
        connection.pending.push_back(pending);
        self.send_external(id, frame);
    }

    /// Records a request in the history and assigns its new xid.
    fn submit_external(
        &mut self,
        client: usize,
        client_xid: Xid,
        op: Op,
    ) -> (PendingFrame, ClientFrame) {
        let sasl = self.clients.external_mut().sasl;
        let process = &mut self.clients.processes[client];
        let external = process.external.as_mut().expect("the client is external");
        external.requests += 1;
        let call = CallId(u64::from(external.requests));
        let server_xid = Xid(external.requests as i32);
        // The history omits the tokens of a SASL exchange, except for the one that names the user.
        let token = sasl.token(&op);
        let request = match &token {
            Some(token) => sasl.attempted_login(token),
            None => Some(op.clone()),
        };
        let is_recorded = request.is_some();
        if let Some(request) = request {
            let id = process.history_id(call);
            process.open_calls.push(id);
            self.record_history(client, HistoryKind::Invoke { id, request });
        }
        let submit = Input::Submit { call, op };
        self.record_external(client, &Entry::ClientInput(&submit));
        let Input::Submit { op, .. } = submit else {
            unreachable!("the input is a submit");
        };
        let pending = PendingFrame::Request {
            client_xid,
            server_xid,
            call: is_recorded.then_some(call),
            is_sasl: token.is_some(),
            closes_session: matches!(op, Op::CloseSession),
        };
        (
            pending,
            ClientFrame::Request {
                xid: server_xid,
                op,
            },
        )
    }

    /// Adds a frame to the trace and sends it to the connection's server.
    fn send_external(&mut self, id: ConnectionId, frame: ClientFrame) {
        let connection = &self.clients.external_mut().connections[&id];
        let (link, client) = (connection.link, connection.client);
        let effect = Effect::Send(frame);
        self.record_external(client, &Entry::ClientEffect(&effect));
        let Effect::Send(frame) = effect else {
            unreachable!("the effect is a send");
        };
        let (node, item) = (
            self.servers.client_node(client),
            Item::ToServer(Box::new(frame)),
        );
        self.net.send(self.queue, self.now, link, node, item);
    }

    /// Closes a connection at the client's end.
    pub(in crate::simulator::clients) fn close_external(&mut self, id: ConnectionId) {
        let connection = self.clients.external_mut().connections.get(&id);
        if let Some((link, client)) = connection.map(|found| (found.link, found.client)) {
            let node = self.servers.client_node(client);
            self.net.close_gracefully(self.queue, self.now, link, node);
            self.remove_external_connection(id);
        }
    }

    /// Records the end of the external inputs and closes all external connections.
    pub fn close_all_external(&mut self) {
        let now = self.now;
        if let Some(external) = &mut self.clients.external {
            external.end = now;
            let open: Vec<ConnectionId> = external.connections.keys().copied().collect();
            open.into_iter().for_each(|id| self.close_external(id));
        }
    }

    /// Removes a connection that is closed at the client's end.
    fn remove_external_connection(&mut self, id: ConnectionId) {
        self.detach_session(id);
        let external = self.clients.external_mut();
        let connection = external.connections.remove(&id);
        let Connection {
            link, client, held, ..
        } = connection.expect("the connection is open");
        external.by_link.remove(&link);
        for frame in held {
            self.lose_frame(id, frame);
        }
        let process = &mut self.clients.processes[client];
        if process.link == Some(link) {
            process.link = None;
        }
        let is_unused = |external: &ExternalClient| external.connections == 0;
        if process.external.as_deref().is_some_and(is_unused) {
            self.clients.external_mut().unused.push(client);
        }
        self.clients.on_program_disconnected(self.now, client);
        self.clients.end_early_expiry_span(self.now, client);
    }

    /// Records a request that never left the closed connection `id`. Only the history shows it, so
    /// it changes neither the trace nor the xids of later requests.
    fn lose_frame(&mut self, id: ConnectionId, frame: ClientFrame) {
        let sasl = self.clients.external_mut().sasl;
        let ClientFrame::Request { op: request, .. } = frame else {
            return;
        };
        let mut clients = self.clients.processes.iter_mut().enumerate();
        let owner = clients.find_map(|(client, process)| {
            let external = process.external.as_mut()?;
            (external.former_connection == Some(id)).then_some((client, external))
        });
        let Some((client, external)) = owner.filter(|_| sasl.token(&request).is_none()) else {
            return;
        };
        external.unsent_requests += 1;
        let call = CallId(FIRST_UNSENT_CALL + u64::from(external.unsent_requests));
        let id = self.clients[client].history_id(call);
        self.record_history(client, HistoryKind::Invoke { id, request });
        let outcome = Outcome::Lost {
            error: ErrorCode::ConnectionLoss,
            sent: false,
            xid: None,
        };
        self.complete_call(client, call, outcome);
    }

    /// Detaches the session from a connection and records its in-flight requests as lost.
    fn detach_session(&mut self, id: ConnectionId) {
        let connection = self.clients.external_mut().connections.get_mut(&id);
        let connection = connection.expect("the connection is open");
        if connection.state != State::Attached {
            return;
        }
        connection.state = State::Detached;
        let client = connection.client;
        self.lose_external_requests(id);
        self.record_session_change(client, SessionChange::Disconnected);
        if let Some(external) = &mut self.clients.processes[client].external {
            external.server = None;
            external.connection = None;
            external.former_connection = Some(id);
        }
    }

    /// Records the in-flight requests of a connection as having an unknown outcome.
    fn lose_external_requests(&mut self, id: ConnectionId) {
        let connection = self.clients.external_mut().connections.get_mut(&id);
        let connection = connection.expect("the connection is open");
        let client = connection.client;
        let mut lost = Vec::new();
        for pending in &mut connection.pending {
            if let PendingFrame::Request {
                server_xid, call, ..
            } = pending
            {
                lost.extend(call.take().map(|call| (*server_xid, call)));
            }
        }
        for (xid, call) in lost {
            let outcome = Outcome::Lost {
                error: ErrorCode::ConnectionLoss,
                sent: true,
                xid: Some(xid),
            };
            self.complete_call(client, call, outcome);
        }
    }

    fn record_session_change(&mut self, client: usize, change: SessionChange) {
        let session = self.clients[client].session_id();
        self.session_changed(client, session, change);
    }

    /// Handles the server's response to `Connect`.
    fn handle_connect_reply(
        &mut self,
        id: ConnectionId,
        request: &ConnectRequest,
        reply: &ConnectReply,
    ) {
        let connection = self.clients.external_mut().connections.get_mut(&id);
        let connection = connection.expect("the connection is open");
        let (client, server) = (connection.client, connection.server);
        let known = self.clients[client].external.as_ref();
        let known = known.expect("the client is external");
        let former = known.connection;
        if reply.session == SessionId::NONE || reply.timeout_ms == 0 {
            // A wrong password or a session from another run gets the same response as an expiry,
            // so record an expiry only if the client owns the session.
            let is_owned = request.session != SessionId::NONE
                && request.session == known.session
                && request.password == known.password;
            self.clients.set_state(id, State::Detached);
            if is_owned {
                former.into_iter().for_each(|id| self.detach_session(id));
                self.record_session_change(client, SessionChange::Expired);
                self.clients.end_external_session(client);
            }
            return;
        }
        // A client has only one connection at a time, so detach the session from its previous
        // connection if that is still open.
        former.into_iter().for_each(|id| self.detach_session(id));
        let reattached = request.session != SessionId::NONE;
        self.clients.set_state(id, State::Attached);
        let known = self.clients.processes[client].external.as_mut();
        let known = known.expect("the client is external");
        known.session = reply.session;
        known.password = reply.password;
        known.server = Some(server);
        known.connection = Some(id);
        known.connections += 1;
        let change = SessionChange::Connected {
            server,
            conn: known.connections,
            timeout_ms: reply.timeout_ms,
            reattached,
            read_only: reply.read_only,
        };
        self.clients
            .external_mut()
            .by_session
            .insert(reply.session, client);
        self.record_session_change(client, change);
        // An empty list tells the history checks that the new connection starts without the
        // session's earlier watches and credentials.
        self.record_session_change(client, SessionChange::WatchesNamed(Box::default()));
    }
}

impl Simulator {
    /// Opens a connection to `server`. As its placeholder client, the connection reuses a client
    /// that has no session, or else gets a new one. `program` is the program that owns the
    /// connection, if any.
    pub(super) fn open_external(&mut self, server: ServerId, program: Option<ProgramId>) {
        let clients = &self.clients.processes;
        let is_owned = |client: &usize| {
            let external = clients[*client].external.as_ref();
            external.is_some_and(|external| external.program == program)
        };
        let unused = self
            .clients
            .external
            .as_mut()
            .map(|external| &mut external.unused);
        let unused = unused.and_then(|unused| {
            let index = unused.iter().rposition(is_owned)?;
            Some(unused.remove(index))
        });
        let client = unused.or_else(|| self.client_context().reuse_ended_client(program));
        let client = match client {
            Some(client) => {
                // An active fault on all clients may not have been applied to the reused client
                // yet.
                if program.is_none() {
                    self.inject(|injector| injector.disrupt_new_client(client));
                }
                client
            }
            None => self.new_external_client(program),
        };
        let (node, to) = (self.servers.client_node(client), Node::from(server.0) - 1);
        let kind = LinkKind::External;
        let link = self.net.connect(&mut self.queue, self.now, kind, node, to);
        self.clients.processes[client].link = Some(link);
        self.client_context()
            .record_external(client, &Entry::ClientEffect(&Effect::Connect { server }));
        let external = self.clients.external_mut();
        external.opened_count += 1;
        let id = ConnectionId(external.opened_count);
        external.by_link.insert(link, id);
        let connection = Connection {
            link,
            server,
            client,
            state: State::Opening,
            held: VecDeque::new(),
            pending: VecDeque::new(),
        };
        external.connections.insert(id, connection);
    }

    /// Adds an external client, applies the active faults to it, and returns its index.
    fn new_external_client(&mut self, program: Option<ProgramId>) -> usize {
        let client = self.client_context().new_client();
        self.clients.processes[client].external = Some(Box::new(ExternalClient::new(program)));
        // Treat the client like a test's client, for which the simulator opens no session by
        // itself.
        self.clients.processes[client].is_test_client = true;
        let (node, link_us) = (
            self.servers.client_node(client),
            self.clients.external_mut().settings.link_us,
        );
        self.net.set_latency(node, link_us);
        if !self.clients.are_raw() {
            self.faults.add_client();
        }
        match program {
            Some(program) => {
                self.faults
                    .impair_new_client(&mut self.net, &self.servers, program, client)
            }
            None => self.inject(|injector| injector.disrupt_new_client(client)),
        }
        client
    }

    /// Handles an arrival at the client's end of an external connection.
    pub(in crate::simulator) fn arrive_at_external(&mut self, arrival: Arrival) {
        let external = self.clients.external_mut();
        let Some(&id) = external.by_link.get(&arrival.link) else {
            return;
        };
        let connection = external
            .connections
            .get_mut(&id)
            .expect("the connection is open");
        let client = connection.client;
        match arrival.item {
            Item::Accepted => {
                connection.state = State::AwaitingConnect;
                self.client_context()
                    .record_external(client, &Entry::ClientInput(&Input::Connected));
                match self.clients.are_raw() {
                    true => self.clients.emit(id, None),
                    false => self.clients.on_program_connected(client, id),
                }
                self.client_context().forward_held_frames(id);
            }
            Item::Refused | Item::Broken => {
                self.client_context()
                    .record_external(client, &Entry::ClientInput(&Input::Disconnected));
                self.client_context().remove_external_connection(id);
                let output = match self.net.ends_with_reset(arrival.link) {
                    true => ExternalOutput::Broken(id),
                    false => ExternalOutput::Closed(id),
                };
                self.clients.emit(id, Some(output));
            }
            Item::ToClient(frame) => {
                let input = Input::Frame(*frame);
                self.client_context()
                    .record_external(client, &Entry::ClientInput(&input));
                let Input::Frame(frame) = input else {
                    unreachable!("the input is a frame");
                };
                let frame = self.record_server_frame(id, frame);
                self.deliver_frame(id, frame);
                self.client_context().forward_held_frames(id);
            }
            item => unreachable!("a client should never receive {item:?}"),
        }
    }

    /// Records a server's frame in the history and returns it with the client's own xid.
    fn record_server_frame(&mut self, id: ConnectionId, frame: ServerFrame) -> ServerFrame {
        let connection = &self.clients.external_mut().connections[&id];
        let client = connection.client;
        if let State::Attaching(request) = &connection.state {
            let request = request.clone();
            if let ServerFrame::Connected(reply) = &frame {
                self.client_context()
                    .handle_connect_reply(id, &request, reply);
            }
            return frame;
        }
        let is_attached = connection.state == State::Attached;
        let external = self.clients[client].external.as_ref();
        let conn = external.map_or(0, |external| external.connections);
        match frame {
            ServerFrame::Reply { xid, zxid, result } => {
                self.complete_external(id, conn, (xid, zxid, result))
            }
            ServerFrame::Event { zxid, event } if is_attached => {
                let notification = event.clone();
                let kind = HistoryKind::Watch {
                    zxid,
                    conn,
                    event: notification,
                };
                self.client_context().record_history(client, kind);
                self.fire_client_trigger(Some(ClientTrigger::Notified(client)));
                ServerFrame::Event { zxid, event }
            }
            ServerFrame::WatchesSet { zxid } => {
                if let Some(PendingFrame::SetWatches { relative }) =
                    self.clients.pop_pending_frame(id)
                    && is_attached
                {
                    let change = SessionChange::WatchesSet {
                        relative,
                        zxid,
                        conn,
                    };
                    self.client_context().record_session_change(client, change);
                }
                frame
            }
            ServerFrame::Pong { .. } => {
                self.clients.pop_pending_frame(id);
                frame
            }
            ServerFrame::Connected(_) | ServerFrame::Event { .. } => frame,
        }
    }

    /// Records a response in the history and returns it with the client's own xid. `conn` numbers
    /// the connection among those of its client.
    fn complete_external(
        &mut self,
        id: ConnectionId,
        conn: u32,
        (xid, zxid, result): (Xid, Zxid, OpResult),
    ) -> ServerFrame {
        let connection = self.clients.external_mut().connections.get_mut(&id);
        let connection = connection.expect("the connection is open");
        let client = connection.client;
        // Search by xid instead of taking the first pending request, because a server bug can
        // reorder responses.
        let is_match = |pending: &PendingFrame| matches!(pending, PendingFrame::Request { server_xid, .. } if *server_xid == xid);
        let at = connection.pending.iter().position(is_match);
        let Some(PendingFrame::Request {
            client_xid,
            server_xid,
            call,
            closes_session,
            is_sasl,
        }) = at.and_then(|at| connection.pending.remove(at))
        else {
            panic!("a server replied to unknown request {}", xid.0);
        };
        if let Some(call) = call {
            self.client_context()
                .add_to_record(record_size::of_result(&result));
            let mut normalized = match is_sasl {
                true => self.clients.external_mut().sasl.login_result(&result),
                false => result.clone(),
            };
            self.servers.backend().normalize_result(&mut normalized);
            let outcome = Outcome::Replied {
                xid: server_xid,
                conn,
                zxid,
                result: normalized,
            };
            self.client_context().complete_call(client, call, outcome);
            self.fire_client_trigger(Some(ClientTrigger::Reply(client)));
        }
        if closes_session && call.is_some() && result == Ok(Reply::Closed) {
            self.client_context().lose_external_requests(id);
            self.client_context()
                .record_session_change(client, SessionChange::Closed);
            self.clients.end_external_session(client);
        }
        ServerFrame::Reply {
            xid: client_xid,
            zxid,
            result,
        }
    }
}
