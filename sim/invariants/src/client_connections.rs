//! Clients' connections as their servers must see them: whose each is, and which of its requests are open. Drawn from the frames
//! both ways; the checks of what clients are owed read it.

use std::collections::{BTreeMap, VecDeque};
use zabsim_collections::Lookup;
use zabsim_server::ConnId;
use zabsim_types::{ClientFrame, Op, ServerFrame, ServerId, SessionId, Time, Xid};

/// What a client waits for on a connection.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Open {
    /// The answer to this request.
    Request(Xid),
    /// The same, of a `sync`.
    Sync(Xid),
    /// The same, of one that its server answers alone.
    Read(Xid),
    /// That its watches are set again.
    SetWatches,
}

/// One connection.
#[derive(Clone, Debug)]
pub(super) struct Connection {
    pub(super) server: ServerId,
    /// The server's clock when the client asked for a session.
    pub(super) began: zab::Time,
    /// The session that the client wants to take up again; `NONE`: a new one.
    pub(super) wanted: SessionId,
    /// The session that goes on here, once the server has said so.
    pub(super) session: Option<SessionId>,
    /// A server without a leader has it: no other hears of the session from there.
    pub(super) only_reads: bool,
    /// The client has asked for something that no server knows, or goes on at another connection: this one ends.
    pub(super) may_close: bool,
    /// A request for members that had a quorum when it came, and since when it had been quiet then.
    pub(super) has_quorum: Option<(Xid, Time)>,
    /// What is to be answered, oldest first.
    pub(super) open: VecDeque<Open>,
    /// Pings that are not answered yet.
    pub(super) pings: usize,
}

/// Those that are open at their server's end.
#[derive(Default)]
pub(super) struct ClientConnections {
    connections: BTreeMap<ConnId, Connection>,
    /// How often each session was asked for by a connection which ended without an answer. Each of those requests may still reach the leader.
    asked_in_vain: Lookup<SessionId, u32>,
}

impl ClientConnections {
    pub(super) fn get(&self, conn: ConnId) -> Option<&Connection> {
        self.connections.get(&conn)
    }

    pub(super) fn get_mut(&mut self, conn: ConnId) -> Option<&mut Connection> {
        self.connections.get_mut(&conn)
    }

    /// Those of a server on which a session goes on.
    pub(super) fn at(&self, server: ServerId) -> impl Iterator<Item = &Connection> {
        let all = self.connections.values();
        all.filter(move |connection| connection.server == server && connection.session.is_some())
    }

    /// A client's frame reaches `server`. Gives its connection; none where the server has closed it.
    pub(super) fn asked(
        &mut self,
        server: ServerId,
        clock: zab::Time,
        conn: ConnId,
        frame: &ClientFrame,
    ) -> Option<&Connection> {
        if let ClientFrame::Connect(request) = frame {
            // Of two that ask for one session at once, either may be the last to reach the leader.
            let mut has_rival = false;
            for older in self.connections.values_mut() {
                let is_rival = older.session.is_none()
                    && older.wanted == request.session
                    && request.session != SessionId::NONE;
                older.may_close |= is_rival || older.session == Some(request.session);
                has_rival |= is_rival;
            }
            // A second one is no beginning: the server closes the connection over it.
            self.connections.entry(conn).or_insert_with(|| Connection {
                server,
                began: clock,
                wanted: request.session,
                session: None,
                only_reads: false,
                may_close: has_rival,
                has_quorum: None,
                open: VecDeque::new(),
                pings: 0,
            });
            return None;
        }
        let connection = self.connections.get_mut(&conn)?;
        match frame {
            ClientFrame::Request { xid, op } => {
                connection.open.push_back(match op {
                    Op::Sync { .. } => Open::Sync(*xid),
                    Op::Check { .. } => Open::Request(*xid),
                    _ if op.is_update() => Open::Request(*xid),
                    _ => Open::Read(*xid),
                });
                connection.may_close |= matches!(op, Op::Check { .. });
            }
            ClientFrame::SetWatches { .. } => connection.open.push_back(Open::SetWatches),
            ClientFrame::Ping => connection.pings += 1,
            ClientFrame::Connect(_) => {}
        }
        Some(connection)
    }

    /// A server sends a frame to a client.
    pub(super) fn answers(&mut self, conn: ConnId, frame: &ServerFrame) {
        let Some(connection) = self.connections.get_mut(&conn) else {
            return;
        };
        match frame {
            ServerFrame::Connected(reply) => {
                connection.session = Some(reply.session);
                connection.only_reads = reply.read_only;
            }
            ServerFrame::Reply { .. } | ServerFrame::WatchesSet { .. } => {
                connection.open.pop_front();
            }
            ServerFrame::Pong { .. } => connection.pings = connection.pings.saturating_sub(1),
            ServerFrame::Event { .. } => {}
        }
    }

    /// `server` learns that the leader has given `session` to another connection. That is a reason to close the client's present one, once
    /// for each earlier attempt of the client that can have reached the leader after it. (One that still waits has excused it when it was made.)
    pub(super) fn moved(&mut self, server: ServerId, session: SessionId) {
        let present = self.connections.values_mut().find(|connection| {
            connection.server == server
                && connection.session == Some(session)
                && !connection.may_close
        });
        if let Some(present) = present
            && let Some(attempts @ 1..) = self.asked_in_vain.get_mut(&session)
        {
            *attempts -= 1;
            present.may_close = true;
        }
    }

    /// A connection is over at its server's end.
    pub(super) fn over(&mut self, conn: ConnId) -> Option<Connection> {
        let connection = self.connections.remove(&conn)?;
        if connection.session.is_none() {
            *self.asked_in_vain.entry(connection.wanted).or_default() += 1;
        }
        Some(connection)
    }

    /// A server's process is gone, and its connections with it.
    pub(super) fn crashed(&mut self, server: ServerId) {
        let all = self.connections.iter();
        let its = all.filter(|(_, connection)| connection.server == server);
        for conn in its.map(|(conn, _)| *conn).collect::<Vec<_>>() {
            self.over(conn);
        }
    }
}
