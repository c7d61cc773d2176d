//! Client connections: creating and reattaching sessions, request queues and throttling.
//!
//! - Each connection has a FIFO queue of pending requests. A read waits for earlier writes and
//!   syncs on its own connection, but not for those on others (`CommitProcessor`).
//! - Reads, pings and setWatches that are not blocked execute in the next run of `Stage::Apply`,
//!   with the state and zxid at that time.
//! - A reattaching session must be *revalidated*: the leader confirms that it is alive. The session
//!   resumes only after this server has applied everything that the leader had proposed by then.
//!   The last such zxid is the *barrier*. A write that got no reply is thus either visible to the
//!   first read or never applied. Differs from ZooKeeper, where such a write is ordered only before
//!   the session's later writes.
//! - A client that has seen a later zxid than this server has applied is refused, because its reads
//!   would go back in time.
//!
//! Source: ZooKeeper 3.9 `ZooKeeperServer.processConnectRequest`, `FinalRequestProcessor`,
//! `DataTree.setWatches`.

use crate::auth::Identities;
use crate::bugs::BreakableRules;
use crate::encoding::frame_len::fits;
use crate::encoding::request::{Request, RequestKind, SessionMessage};
use crate::prepare::Ensemble;
use crate::prepare::leader::Revalidation;
use crate::prepare::sessions::{first_session_id, negotiate_timeout_ms, password};
use crate::service::watches::Watches;
use crate::service::{Out, Service, Serving};
use crate::{ConnId, Effect, Note, Rules};
use std::collections::VecDeque;
use zab::{InjectedBugs, SyncId, Time};
use zabsim_collections::{SortedMap, SortedSet};
use zabsim_types::release::Change;
use zabsim_types::{
    ClientFrame, ConnectReply, ConnectRequest, ErrorCode, NamedWatches, Op, ServerFrame, ServerId,
    SessionId, Xid, ZPath, Zxid,
};

/// All connections, and their watches.
#[derive(Default)]
pub(crate) struct Clients {
    pub(crate) conns: SortedMap<ConnId, Conn>,
    pub(crate) conn_by_session: SortedMap<SessionId, ConnId>,
    pub(crate) watches: Watches,
    /// Connections whose first queued request can complete, in the order they became ready.
    pub(crate) ready: VecDeque<ConnId>,
    /// The reattaching connections, each with the zxid that must be applied before its session
    /// resumes.
    pub(crate) awaiting_barrier: SortedSet<(Zxid, ConnId)>,
    /// The connection that waits for each in-flight sync.
    pub(crate) syncs: SortedMap<SyncId, ConnId>,
    /// The last `SyncId` issued, or 0 before the first.
    pub(crate) last_sync_id: u64,
    /// The total number of requests in all connections' queues.
    pub(crate) queued_requests: usize,
    /// Throttled connections that have unread frames.
    pub(crate) unread: SortedSet<ConnId>,
    /// The last session ID issued, or `None` before the first.
    pub(crate) last_session: Option<SessionId>,
}

/// The state of one client connection.
pub(crate) struct Conn {
    pub(crate) state: State,
    /// The connection's session, or `NONE` before the connect request.
    pub(crate) session: SessionId,
    pub(crate) ids: Identities,
    /// Whether authentication failed. If so, later frames are ignored, and the connection closes
    /// after the reply to the failed `addAuth`.
    pub(crate) auth_failed: bool,
    /// The negotiated session timeout, or 0 before the connect request.
    pub(crate) timeout_ms: u32,
    /// The requests that await their replies, oldest first.
    pub(crate) queue: VecDeque<Pending>,
    /// Frames that have arrived but are unread because the connection is throttled.
    unread: VecDeque<ClientFrame>,
    /// The watch events that an injected bug holds back until the client's next frame.
    pub(crate) unflushed: Vec<ServerFrame>,
    /// Whether the connection is in `Clients::ready`.
    pub(crate) ready: bool,
    /// Whether the session was created in read-only mode. No other server will ever know such a
    /// session.
    pub(crate) provisional: bool,
}

/// A connection's progress through the handshake.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum State {
    /// No connect request has arrived yet.
    Fresh,
    /// The createSession transaction is in flight.
    Creating,
    /// Waiting for the leader's revalidation, or for its barrier zxid to be applied.
    Reattaching,
    Established,
}

/// A request that is awaiting its reply.
pub(crate) enum Pending {
    /// A write, which completes when its transaction is applied.
    Write {
        xid: Xid,
        with_stat: WithStat,
    },
    /// A write that is waiting for an earlier sync. See [`Conn::has_pending_sync`].
    Held {
        xid: Xid,
        op: Op,
    },
    /// A sync, which blocks later replies until it is `done`.
    Sync {
        xid: Xid,
        path: ZPath,
        id: SyncId,
        done: bool,
    },
    /// A read, which executes when it reaches the front of the queue.
    Read {
        xid: Xid,
        op: Op,
    },
    /// The result of `addAuth`, which takes effect immediately but gets its reply in order.
    Auth {
        xid: Xid,
        result: Result<(), ErrorCode>,
    },
    /// A request that was rejected without reading the tree.
    Refused {
        xid: Xid,
        error: ErrorCode,
    },
    /// The close of a session that only this server knows, which needs no transaction.
    Close {
        xid: Xid,
    },
    Ping,
    SetWatches(Box<NamedWatches>),
}

/// Whether the reply to a create includes a `Stat`. The connection must remember this, because the
/// transaction does not record it.
pub(crate) enum WithStat {
    /// The flag of a single operation.
    One(bool),
    /// One flag for each operation of a multi.
    Parts(Box<[bool]>),
}

impl Clients {
    pub(crate) fn len(&self) -> usize {
        self.conns.len()
    }

    /// Removes a connection with its watches and pending requests. Returns whether it existed.
    fn remove(&mut self, id: ConnId) -> bool {
        let Some(conn) = self.conns.remove(&id) else {
            return false;
        };
        self.watches.remove_conn(id);
        self.queued_requests -= conn.queue.len();
        self.unread.remove(&id);
        if self.conn_by_session.get(&conn.session) == Some(&id) {
            self.conn_by_session.remove(&conn.session);
        }
        if conn.state == State::Reattaching {
            self.awaiting_barrier.retain(|(_, other)| *other != id);
        }
        for pending in &conn.queue {
            if let Pending::Sync { id, .. } = pending {
                self.syncs.remove(id);
            }
        }
        true
    }

    /// Adds the connection to `ready`. Returns false if it is already there or is closed.
    pub(crate) fn make_ready(&mut self, id: ConnId) -> bool {
        match self.conns.get_mut(&id) {
            Some(conn) if !conn.ready => {
                conn.ready = true;
                self.ready.push_back(id);
                true
            }
            _ => false,
        }
    }
}

pub(crate) fn send_frame(conn: ConnId, frame: ServerFrame, out: &mut Out<'_>) {
    let frame = Box::new(frame);
    out.effects.push(Effect::Frame { conn, frame });
}

impl Conn {
    /// Whether new writes must wait for a pending sync before they go to the leader.
    ///
    /// For a quorum sync, the leader first pings a quorum to confirm its leadership. A write sent
    /// immediately could be applied during that round trip, before the sync completes. The write's
    /// reply must follow the sync's reply, but would carry the lower zxid. That would break the
    /// guarantee that a connection's zxids never decrease.
    pub(crate) fn has_pending_sync(&self) -> bool {
        let is_pending_sync =
            |pending: &Pending| matches!(pending, Pending::Sync { done: false, .. });
        self.queue.iter().any(is_pending_sync)
    }

    /// Whether to stop reading from this connection. That is the case if the connection has pending
    /// requests, and the server's total of `queued_requests` exceeds the limit.
    fn is_throttled(&self, queued_requests: usize, rules: &Rules) -> bool {
        !self.queue.is_empty() && queued_requests > rules.outstanding_max as usize
    }

    /// Removes and returns the first request if it is ready for its reply. An injected bug lets a
    /// later read overtake a blocked request.
    pub(crate) fn take_next(&mut self, bugs: InjectedBugs) -> Option<Pending> {
        if self.can_reply() {
            return self.queue.pop_front();
        }
        if bugs.answers_in_order() {
            return None;
        }
        let is_read = |pending: &Pending| matches!(pending, Pending::Read { .. });
        let read = self.queue.iter().position(is_read)?;
        self.queue.remove(read)
    }

    /// Whether the first queued request is ready for its reply.
    pub(crate) fn can_reply(&self) -> bool {
        match self.queue.front() {
            None | Some(Pending::Write { .. } | Pending::Held { .. }) => false,
            Some(Pending::Sync { done, .. }) => *done,
            Some(
                Pending::Read { .. }
                | Pending::Auth { .. }
                | Pending::Refused { .. }
                | Pending::Close { .. }
                | Pending::Ping
                | Pending::SetWatches(_),
            ) => true,
        }
    }
}

/// Connecting and disconnecting.
impl Service {
    pub(crate) fn on_client_opened(&mut self, id: ConnId, out: &mut Out<'_>) {
        assert_ne!(id, ConnId::NONE, "this connection ID is reserved");
        if !matches!(self.serving, Serving::Yes | Serving::ReadOnly) {
            out.effects.push(Effect::CloseClient { conn: id });
            return;
        }
        let limit = self.config.rules.connections_max as usize;
        let open = self.clients.len();
        let is_full =
            open > limit || open == limit && self.config.zab.bugs.enforces_connection_limit();
        if limit > 0 && is_full {
            out.note(Note::Mark("too-many-connections"));
            out.effects.push(Effect::CloseClient { conn: id });
            return;
        }
        let conn = Conn {
            state: State::Fresh,
            session: SessionId::NONE,
            ids: Identities::default(),
            auth_failed: false,
            timeout_ms: 0,
            queue: VecDeque::new(),
            unread: VecDeque::new(),
            unflushed: Vec::new(),
            ready: false,
            provisional: false,
        };
        let old = self.clients.conns.insert(id, conn);
        assert!(
            old.is_none(),
            "connection {} must not be opened twice",
            id.0
        );
    }

    pub(crate) fn on_client_closed(&mut self, id: ConnId) {
        self.clients.remove(id);
    }

    pub(crate) fn close_client(&mut self, id: ConnId, out: &mut Out<'_>) {
        if self.clients.remove(id) {
            out.effects.push(Effect::CloseClient { conn: id });
        }
    }

    pub(crate) fn close_all_clients(&mut self, out: &mut Out<'_>) {
        // Keep the counters, because the same process must not reuse IDs.
        let clients = Clients {
            last_session: self.clients.last_session,
            last_sync_id: self.clients.last_sync_id,
            ..Clients::default()
        };
        for (conn, _) in std::mem::replace(&mut self.clients, clients).conns {
            out.effects.push(Effect::CloseClient { conn });
        }
    }

    pub(crate) fn on_client_frame(
        &mut self,
        id: ConnId,
        frame: ClientFrame,
        now: Time,
        out: &mut Out<'_>,
    ) {
        // Drop frames that arrive after the server closed the connection.
        let Some(conn) = self.clients.conns.get_mut(&id) else {
            return;
        };
        if !conn.unread.is_empty()
            || conn.is_throttled(self.clients.queued_requests, &self.config.rules)
        {
            conn.unread.push_back(frame);
            if self.clients.unread.insert(id) {
                out.note(Note::Mark("reading-stopped"));
            }
            return;
        }
        self.read_frame(id, frame, now, out);
    }

    /// Resumes reading from connections that are no longer throttled.
    pub(crate) fn resume_reading(&mut self, now: Time, out: &mut Out<'_>) {
        for id in self.clients.unread.clone() {
            while let Some(conn) = self.clients.conns.get_mut(&id)
                && !conn.is_throttled(self.clients.queued_requests, &self.config.rules)
            {
                let Some(frame) = conn.unread.pop_front() else {
                    self.clients.unread.remove(&id);
                    break;
                };
                self.read_frame(id, frame, now, out);
            }
        }
    }

    /// Handles a frame from a connection that is not throttled. A frame that is invalid in the
    /// connection's state closes the connection.
    fn read_frame(&mut self, id: ConnId, frame: ClientFrame, now: Time, out: &mut Out<'_>) {
        let Some(conn) = self.clients.conns.get(&id) else {
            return;
        };
        match (conn.state, frame) {
            (State::Fresh, ClientFrame::Connect(request)) => self.connect(id, &request, now, out),
            (State::Established, ClientFrame::Connect(_)) | (State::Fresh, _) => {
                out.note(Note::Mark("client-out-of-turn"));
                self.close_client(id, out);
            }
            (State::Established, _) if conn.auth_failed => {}
            // Drop frames that follow a closeSession.
            (State::Established, _) if matches!(conn.queue.back(), Some(Pending::Close { .. })) => {
            }
            (State::Established, ClientFrame::Request { op, .. })
                if !fits(&op, self.config.rules.frame_bytes_max) =>
            {
                out.note(Note::Mark("frame-too-long"));
                self.close_client(id, out);
            }
            (
                State::Established,
                ClientFrame::Request {
                    op: Op::DeleteContainer { .. },
                    ..
                },
            ) if self
                .config
                .rules
                .release
                .has(Change::RejectsDeleteContainer) =>
            {
                out.note(Note::Mark("delete-container-refused"));
                self.close_client(id, out);
            }
            (State::Established, frame) => {
                self.touch_session(id, now);
                self.queue_request(id, frame, out);
            }
            (State::Creating | State::Reattaching, _) => {
                out.note(Note::Mark("client-out-of-turn"));
                self.close_client(id, out);
            }
        }
    }

    /// Handles a connect request: creates a session, reattaches one, or rejects the client.
    fn connect(&mut self, id: ConnId, request: &ConnectRequest, now: Time, out: &mut Out<'_>) {
        if self.serving == Serving::ReadOnly && !request.read_only {
            out.note(Note::Mark("read-only-refused"));
            self.close_client(id, out);
            return;
        }
        let applied = self.view().applied();
        let checks_zxid = self.config.zab.bugs.refuses_client_from_future();
        if request.last_zxid_seen > applied && checks_zxid {
            let seen = request.last_zxid_seen;
            out.note(Note::RefusedFromFuture { seen, applied });
            self.close_client(id, out);
            return;
        }
        let timeout_ms = negotiate_timeout_ms(&self.config, request.timeout_ms);
        if request.session == SessionId::NONE {
            self.create_session(id, timeout_ms, now, out);
        } else if request.password == password(request.session, self.config.password_salt) {
            self.reattach(id, request.session, timeout_ms, now, out);
        } else {
            self.reject_as_expired(id, out);
        }
    }

    /// Assigns a new session ID. A session that only this server knows (local, or created in
    /// read-only mode) completes its handshake immediately. A global session completes it after the
    /// createSession transaction.
    fn create_session(&mut self, id: ConnId, timeout_ms: u32, now: Time, out: &mut Out<'_>) {
        let last = self.clients.last_session;
        let first = || first_session_id(self.server_id(), now);
        let session = last.map_or_else(first, |last| SessionId(last.0 + 1));
        self.clients.last_session = Some(session);
        self.bind_session(id, session, timeout_ms, State::Creating);
        if self.serving == Serving::ReadOnly {
            if let Some(conn) = self.clients.conns.get_mut(&id) {
                conn.provisional = true;
            }
            self.complete_handshake(id, out);
        } else if self.config.local_sessions {
            self.local.open(session, timeout_ms, now);
            out.note(Note::Mark("local-session"));
            self.complete_handshake(id, out);
        } else {
            self.submit_create_session(session, id, timeout_ms, out);
        }
    }

    /// Submits the createSession request for a global session.
    pub(crate) fn submit_create_session(
        &mut self,
        session: SessionId,
        conn: ConnId,
        timeout_ms: u32,
        out: &mut Out<'_>,
    ) {
        let request = Request {
            session,
            conn,
            xid: Xid(0),
            ids: Identities::default(),
            local: false,
            kind: RequestKind::CreateSession { timeout_ms },
        };
        self.submit(request, out);
    }

    /// Moves an existing session to connection `id` and asks the leader to revalidate it.
    fn reattach(
        &mut self,
        id: ConnId,
        session: SessionId,
        timeout_ms: u32,
        now: Time,
        out: &mut Out<'_>,
    ) {
        // A client has one connection at a time, so it must have abandoned any older connection of
        // this session.
        if let Some(older) = self.clients.conn_by_session.get(&session) {
            self.close_client(*older, out);
        }
        self.bind_session(id, session, timeout_ms, State::Reattaching);
        if self.serving == Serving::ReadOnly {
            // There is no leader to revalidate the session. Accept it anyway, because the client
            // can only read.
            self.complete_handshake(id, out);
            return;
        }
        let local = self.local.touch(session, now);
        match self.leader {
            Some(_) => {
                let Revalidation { valid, barrier } =
                    self.revalidate(session, timeout_ms, id, local, now, out);
                self.on_revalidated(id, valid, barrier, out);
            }
            None => {
                let payload = SessionMessage::Revalidate {
                    conn: id,
                    session,
                    timeout_ms,
                    local,
                }
                .encode();
                out.zab.push_back(zab::Input::ToLeader { payload });
            }
        }
    }

    /// On the leader, returns whether a session may reattach on `conn`, and the zxid that must be
    /// applied first. `local` is whether only the client's server tracks the session.
    pub(crate) fn revalidate(
        &mut self,
        session: SessionId,
        timeout_ms: u32,
        conn: ConnId,
        local: bool,
        now: Time,
        out: &mut Out<'_>,
    ) -> Revalidation {
        // If a queued request upgrades this session from local to global, prepare that request
        // first. Otherwise the session would be reported as expired.
        if self
            .leader
            .as_ref()
            .is_some_and(|leader| leader.is_creation_pending(session))
        {
            out.note(Note::Mark("moved-while-upgrading"));
            self.run_prepare(now, &Ensemble::RECONFIGURING, out);
        }
        let leader = self
            .leader
            .as_mut()
            .expect("only a leader revalidates sessions");
        leader.revalidate(session, timeout_ms, conn, local, now)
    }

    /// Associates connection `id` with `session` and sets the connection's handshake state.
    fn bind_session(&mut self, id: ConnId, session: SessionId, timeout_ms: u32, state: State) {
        let conn = self.clients.conns.get_mut(&id);
        let conn = conn.expect("the caller checked that the connection is open");
        conn.session = session;
        conn.timeout_ms = timeout_ms;
        conn.state = state;
        self.clients.conn_by_session.insert(session, id);
    }

    /// Handles the leader's decision about a reattaching session. If the session is `valid`, it
    /// resumes once this server has applied the zxid `barrier`. Otherwise the client is told that
    /// the session expired.
    pub(crate) fn on_revalidated(
        &mut self,
        id: ConnId,
        valid: bool,
        barrier: Zxid,
        out: &mut Out<'_>,
    ) {
        let conn = self.clients.conns.get(&id);
        let Some(conn) = conn.filter(|conn| conn.state == State::Reattaching) else {
            return;
        };
        if !valid {
            self.local.end(conn.session);
            self.reject_as_expired(id, out);
        } else if barrier.counter() == 0
            || barrier <= self.db.applied()
            || !self.config.zab.bugs.applies_writes_before_reattach()
        {
            // Counter 0 means that the epoch has no proposals yet. The epoch's initial history was
            // applied before serving began, so there is nothing to wait for.
            self.complete_handshake(id, out);
        } else {
            self.clients.awaiting_barrier.insert((barrier, id));
        }
    }

    /// Marks the connection as established and sends the connect reply.
    pub(crate) fn complete_handshake(&mut self, id: ConnId, out: &mut Out<'_>) {
        let server = self.server_id();
        let read_only = self.serving == Serving::ReadOnly;
        let Some(conn) = self.clients.conns.get_mut(&id) else {
            return;
        };
        conn.state = State::Established;
        let reply = ConnectReply {
            timeout_ms: conn.timeout_ms,
            session: conn.session,
            password: password(conn.session, self.config.password_salt),
            server,
            read_only,
        };
        send_frame(id, ServerFrame::Connected(reply), out);
    }

    /// Rejects a reattach because the session has expired or the password is wrong.
    fn reject_as_expired(&mut self, id: ConnId, out: &mut Out<'_>) {
        let reply = ConnectReply {
            timeout_ms: 0,
            session: SessionId::NONE,
            password: [0; 16],
            server: self.server_id(),
            read_only: false,
        };
        send_frame(id, ServerFrame::Connected(reply), out);
        self.close_client(id, out);
    }

    fn server_id(&self) -> ServerId {
        ServerId(self.config.zab.id.0)
    }

    /// Restarts the timeout of the connection's session. For a global session, a follower or
    /// observer only records the activity for its next report to the leader.
    fn touch_session(&mut self, id: ConnId, now: Time) {
        let Some(conn) = self.clients.conns.get(&id) else {
            return;
        };
        if self.serving != Serving::Yes || self.local.touch(conn.session, now) {
            return;
        }
        match &mut self.leader {
            Some(leader) => {
                leader.tracker.touch(conn.session, conn.timeout_ms, now);
            }
            None => {
                self.touched.insert(conn.session, conn.timeout_ms);
            }
        }
    }
}
