//! Tracks each client connection's session and pending requests from the frames in both directions.
//! The client-facing checks read this state.

use super::observed_ensemble::ObservedEnsemble;
use std::collections::VecDeque;
use zabsim_collections::{Lookup, SortedMap};
use zabsim_server::ConnId;
use zabsim_types::{ClientFrame, Op, ServerFrame, ServerId, SessionId, Time, Xid};

/// A pending request on a connection.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum PendingRequest {
    /// An update or a `check`.
    Request(Xid),
    /// A `sync`.
    Sync(Xid),
    /// A request that the server handles without the leader.
    Read(Xid),
    /// A re-registration of watches.
    SetWatches,
}

/// The observed state of a client connection.
#[derive(Clone, Debug)]
pub(super) struct Connection {
    pub(super) server: ServerId,
    /// The server's clock when the client asked for a session.
    pub(super) began: zab::Time,
    /// The last committed transaction when the client asked for a session.
    pub(super) committed_at_start: zab::Zxid,
    /// The password in the connect request.
    pub(super) password: [u8; 16],
    /// The session that the client asked to reattach, or `NONE` for a new one.
    pub(super) requested_session: SessionId,
    /// The session timeout in the connect request, in milliseconds.
    pub(super) requested_timeout_ms: u32,
    /// The session on this connection, or `None` until the server confirms it.
    pub(super) session: Option<SessionId>,
    /// Whether the server is in read-only mode, in which it reports no session activity.
    pub(super) is_read_only: bool,
    /// Whether the server may close the connection, because the client sent an unknown operation or
    /// its session may have moved.
    pub(super) may_close: bool,
    /// The last reconfig that the server must not refuse for lack of a quorum, because all of its
    /// new voters were leading or following when it arrived. Holds the request's xid and the start
    /// of the period without faults. If a later fault ends that period, a refusal is allowed.
    pub(super) reconfig_with_quorum: Option<(Xid, Time)>,
    /// The last reconfig that arrived while no other was in progress. Holds the request's xid and
    /// the number of configurations that had been proposed by then.
    pub(super) unopposed_reconfig: Option<(Xid, usize)>,
    /// Pending requests, oldest first.
    pub(super) pending: VecDeque<PendingRequest>,
    /// The number of pings awaiting a reply.
    pub(super) pings: usize,
}

/// All connections that are open on the server side.
#[derive(Clone, Default)]
pub(super) struct ClientConnections {
    connections: SortedMap<ConnId, Connection>,
    /// For each session, the number of reattach attempts whose connection ended without a reply.
    /// Each of them may still reach the leader and move the session, so each justifies closing one
    /// connection. Attempts do not expire, because the checks cannot tell whether one was dropped
    /// or is only delayed.
    abandoned_reattaches: Lookup<SessionId, u32>,
}

impl ClientConnections {
    pub(super) fn get(&self, conn: ConnId) -> Option<&Connection> {
        self.connections.get(&conn)
    }

    pub(super) fn get_mut(&mut self, conn: ConnId) -> Option<&mut Connection> {
        self.connections.get_mut(&conn)
    }

    /// The connections of `server` whose connect request has received its reply.
    pub(super) fn connected_to(&self, server: ServerId) -> impl Iterator<Item = &Connection> {
        let all = self.connections.values();
        all.filter(move |connection| connection.server == server && connection.session.is_some())
    }

    /// Records a frame from a client and returns its connection. Returns `None` for a connect
    /// request or a closed connection.
    pub(super) fn on_client_frame(
        &mut self,
        ensemble: &ObservedEnsemble,
        server: ServerId,
        conn: ConnId,
        frame: &ClientFrame,
    ) -> Option<&Connection> {
        if let ClientFrame::Connect(request) = frame {
            // If two connections reattach one session concurrently, either may reach the leader
            // last and take over the session. The servers may therefore close either connection.
            let mut has_concurrent_reattach = false;
            for older in self.connections.values_mut() {
                let is_concurrent_reattach = older.session.is_none()
                    && older.requested_session == request.session
                    && request.session != SessionId::NONE;
                older.may_close |= is_concurrent_reattach || older.session == Some(request.session);
                has_concurrent_reattach |= is_concurrent_reattach;
            }
            // A second connect request on one connection is ignored here, because the server
            // responds by closing the connection.
            self.connections.entry(conn).or_insert_with(|| Connection {
                server,
                began: ensemble.server(server).clock,
                committed_at_start: ensemble.transactions.last_committed(),
                password: request.password,
                requested_session: request.session,
                requested_timeout_ms: request.timeout_ms,
                session: None,
                is_read_only: false,
                may_close: has_concurrent_reattach,
                reconfig_with_quorum: None,
                unopposed_reconfig: None,
                pending: VecDeque::new(),
                pings: 0,
            });
            return None;
        }
        let connection = self.connections.get_mut(&conn)?;
        match frame {
            ClientFrame::Request { xid, op } => {
                connection.pending.push_back(match op {
                    Op::Sync { .. } => PendingRequest::Sync(*xid),
                    Op::Check { .. } => PendingRequest::Request(*xid),
                    _ if op.is_update() => PendingRequest::Request(*xid),
                    _ => PendingRequest::Read(*xid),
                });
                // A server treats a `check` outside a multi as an unknown operation.
                connection.may_close |= matches!(op, Op::Check { .. });
            }
            ClientFrame::SetWatches { .. } => {
                connection.pending.push_back(PendingRequest::SetWatches)
            }
            ClientFrame::Ping => connection.pings += 1,
            ClientFrame::Connect(_) => {}
        }
        Some(connection)
    }

    /// Records a frame that a server sends to a client.
    pub(super) fn on_server_frame(&mut self, conn: ConnId, frame: &ServerFrame) {
        let Some(connection) = self.connections.get_mut(&conn) else {
            return;
        };
        match frame {
            ServerFrame::Connected(reply) => {
                connection.session = Some(reply.session);
                connection.is_read_only = reply.read_only;
            }
            ServerFrame::Reply { .. } | ServerFrame::WatchesSet { .. } => {
                connection.pending.pop_front();
            }
            ServerFrame::Pong { .. } => connection.pings = connection.pings.saturating_sub(1),
            ServerFrame::Event { .. } => {}
        }
    }

    /// Records that the leader moved `session` to another connection. An abandoned reattach can
    /// cause this by reaching the leader late, so each abandoned reattach allows the server to
    /// close one connection. A reattach that is still pending has already set `may_close`.
    pub(super) fn on_session_moved(&mut self, server: ServerId, session: SessionId) {
        let current = self.connections.values_mut().find(|connection| {
            connection.server == server
                && connection.session == Some(session)
                && !connection.may_close
        });
        if let Some(current) = current
            && let Some(attempts @ 1..) = self.abandoned_reattaches.get_mut(&session)
        {
            *attempts -= 1;
            current.may_close = true;
        }
    }

    /// Removes and returns a connection that has ended on the server side.
    pub(super) fn close(&mut self, conn: ConnId) -> Option<Connection> {
        let connection = self.connections.remove(&conn)?;
        if connection.session.is_none() {
            *self
                .abandoned_reattaches
                .entry(connection.requested_session)
                .or_default() += 1;
        }
        Some(connection)
    }

    /// Removes all connections of a crashed server.
    pub(super) fn on_crash(&mut self, server: ServerId) {
        let all = self.connections.iter();
        let of_server = all.filter(|(_, connection)| connection.server == server);
        for conn in of_server.map(|(conn, _)| *conn).collect::<Vec<_>>() {
            self.close(conn);
        }
    }
}
