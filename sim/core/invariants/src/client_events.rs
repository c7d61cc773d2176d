//! Routes events between servers and clients to the client-facing checks.

use super::{
    Checks, ServiceFacts, answers_in_order, calm, nothing_forgotten, prompt_notifications,
    prompt_reads,
};
use zab::Message;
use zabsim_server::{ConnId, Timer};
use zabsim_types::{ClientFrame, Op, ProcessId, ServerFrame, ServerId, SessionId, Time, Xid};

/// An event that concerns a server's clients. The ensemble is *idle* if a leader and a quorum have
/// no work in flight, and *quiet* if there was no recent *disturbance*: a fault, a restart, or a
/// change of role or configuration.
#[derive(Clone, Copy, Debug)]
pub enum ClientEvent<'a> {
    /// A client's frame reaches the server.
    Asks(ConnId, &'a ClientFrame),
    /// The server sends a frame to a client.
    Answers(ConnId, &'a ServerFrame),
    /// The server closes a connection. The flag is true if the ensemble is quiet.
    Closes(ConnId, bool),
    /// A reconfig request arrives while the ensemble is idle and quiet. The last field is the time
    /// of the most recent disturbance.
    AskedInQuiet(ConnId, Xid, &'a Op, Time),
    /// The server refuses a reconfig for lack of a quorum. The last field is the time of the most
    /// recent disturbance.
    RefusesMembers(ConnId, Xid, Time),
    /// The ensemble is idle while this connection is open. The flag is true if the ensemble is also
    /// quiet.
    Idles(ConnId, bool),
    /// The server learns that a connection is gone.
    Gone(ConnId),
    /// A message about sessions arrives from another server.
    Told(&'a Message),
    /// A timer of the server fires.
    Wakes(Timer),
    /// An operator ends a session.
    Ends(SessionId),
    /// A client drops its connection because of a frame from the server, for the given reason.
    GivenUp(ProcessId, &'a str),
}

impl Checks {
    /// Records that `server` begins to process an input, and that its own clock reads `clock`.
    #[inline]
    pub fn steps(&mut self, server: ServerId, clock: zab::Time) {
        let server = self.ensemble.server_mut(server);
        server.clock = clock;
        server.steps += 1;
        server.applied_before_step = server.applied;
    }

    /// Specifies the servers that later [`ClientEvent::Idles`] events do not describe, because they
    /// are outside the idle quorum. By default there are none.
    #[doc(hidden)]
    pub fn set_busy_servers(&mut self, busy: zab::PeerSet) {
        self.idle_leader.busy = busy;
    }

    /// Records that the pipeline stage that applies commits on `server` was scheduled (`true`) or
    /// has run (`false`).
    #[inline]
    pub fn set_apply_scheduled(&mut self, server: ServerId, is_scheduled: bool) {
        self.ensemble.server_mut(server).is_apply_scheduled = is_scheduled;
    }

    /// Records that `server` is about to process a new connection. Call this for every connection
    /// if [`ServiceFacts::connections_max`](crate::ServiceFacts::connections_max) is set.
    pub fn opens(&mut self, server: ServerId, conn: ConnId) {
        if let Some(service) = &self.service {
            self.client_limits.on_open(service, server, conn);
        }
    }

    /// Updates the model of the client connections with `event`, and runs the checks that apply to
    /// it.
    pub(super) fn on_client_event(&mut self, server: ServerId, event: &ClientEvent<'_>) {
        let (ensemble, check_log) = (&self.ensemble, &mut self.check_log);
        let timeout = &mut self.session_timeout;
        match *event {
            ClientEvent::Asks(conn, frame) => {
                let connection = (self.connections).on_client_frame(ensemble, server, conn, frame);
                if let Some(connection) = connection {
                    timeout.on_frame(ensemble, server, (conn, connection), frame);
                }
                let session = connection.and_then(|connection| connection.session);
                if let Some(reconfig) = calm::unopposed_reconfig(ensemble, server, frame)
                    && !self.service.as_ref().is_some_and(|it| it.local_sessions)
                    && let Some(connection) = self.connections.get_mut(conn)
                {
                    connection.unopposed_reconfig = Some(reconfig);
                }
                self.on_session_frame(server, session, frame);
            }
            ClientEvent::Answers(conn, frame) => {
                if let ServerFrame::Event {
                    zxid: Some(zxid), ..
                } = frame
                {
                    prompt_notifications::on_event(ensemble, check_log, server, *zxid);
                }
                if let Some(connection) = self.connections.get(conn) {
                    answers_in_order::on_server_frame(check_log, server, connection, frame);
                    calm::on_server_frame(ensemble, check_log, (server, connection), frame);
                    timeout.on_server_frame(server, connection, frame);
                    if let ServerFrame::Connected(reply) = frame {
                        let admission = &mut self.session_admission;
                        admission.on_connect_reply(ensemble, check_log, connection, reply);
                        (self.session_expiry).on_timeout(reply.session, reply.timeout_ms);
                        if let Some(service) = &self.service {
                            let limits = &self.client_limits;
                            limits.on_connect_reply(check_log, service, connection, reply);
                        }
                    }
                }
                self.connections.on_server_frame(conn, frame);
                if let Some(connection) = self.connections.get(conn) {
                    timeout.after_server_frame(ensemble, (conn, connection));
                }
            }
            ClientEvent::Closes(conn, quiet) => {
                self.client_limits.on_close(server, conn);
                timeout.on_closing(ensemble, check_log, &self.connections, server, conn);
                if self.connections.get(conn).is_none() {
                    self.readers_served
                        .on_client_rejected(ensemble, check_log, server);
                }
                if let Some(connection) = self.connections.close(conn)
                    && let Some(session) = connection.session
                {
                    let quiet = quiet && !connection.may_close && !timeout.is_exempt(session);
                    calm::on_disruption(check_log, server, calm::Restless::ClosesClient, quiet);
                }
            }
            ClientEvent::AskedInQuiet(conn, xid, op, since) => {
                if let Some(connection) = self.connections.get_mut(conn)
                    && calm::reconfig_has_quorum(ensemble, op)
                {
                    connection.reconfig_with_quorum = Some((xid, since));
                }
            }
            ClientEvent::RefusesMembers(conn, xid, since) => {
                let requester = self.connections.get(conn);
                let quiet = requester
                    .is_some_and(|requester| requester.reconfig_with_quorum == Some((xid, since)));
                calm::on_disruption(check_log, server, calm::Restless::RefusesMembers, quiet);
            }
            ClientEvent::Idles(conn, quiet) => {
                self.idle_leader.on_idle(ensemble, server);
                if let Some(connection) = self.connections.get(conn) {
                    nothing_forgotten::on_idle(check_log, server, connection, quiet);
                }
            }
            ClientEvent::Gone(conn) => {
                self.client_limits.on_close(server, conn);
                self.connections.close(conn);
            }
            ClientEvent::Told(Message::App(payload)) => {
                let sessions = zabsim_server::live_sessions(payload);
                timeout.on_report_received(ensemble, server, &sessions);
                for session in sessions {
                    self.session_expiry.on_contact(session);
                }
            }
            ClientEvent::Told(_) => {}
            ClientEvent::Wakes(timer) => {
                prompt_reads::on_timer(ensemble, check_log, &self.connections, server);
                match timer {
                    Timer::Sessions => {
                        timeout.on_session_timer(ensemble, check_log, &self.connections, server);
                        self.check_leader_duties(server);
                    }
                    Timer::ReadOnly => self
                        .readers_served
                        .on_grace_over(ensemble, check_log, server),
                    Timer::Zab(_) => {}
                }
            }
            ClientEvent::Ends(session) => timeout.exempt(session),
            ClientEvent::GivenUp(client, reason) => {
                answers_in_order::on_client_abort(check_log, server, client, reason);
            }
        }
    }

    /// Passes a client's frame to the checks that follow sessions. `session` is `None` unless the
    /// frame's connection has completed its handshake.
    #[inline]
    fn on_session_frame(
        &mut self,
        server: ServerId,
        session: Option<SessionId>,
        frame: &ClientFrame,
    ) {
        if let ClientFrame::Connect(request) = frame {
            let clamp = |service: ServiceFacts| service.clamped_timeout_ms(request.timeout_ms);
            let timeout_ms = self.service.and_then(clamp).unwrap_or(request.timeout_ms);
            self.session_expiry.on_timeout(request.session, timeout_ms);
            self.session_expiry.on_frame(server, request.session);
        } else if let Some(session) = session {
            self.session_expiry.on_frame(server, session);
            let ClientFrame::Request { op, .. } = frame else {
                return;
            };
            if matches!(op, Op::CloseSession) {
                self.session_admission.on_close_request(session);
            }
            if let Some(service) = &self.service {
                self.session_upgrades.on_request(service, session, op);
            }
        }
    }

    /// Runs when the session timer of `server` fires. If the server leads an idle ensemble, checks
    /// that it has expired the sessions and removed the nodes that were due.
    fn check_leader_duties(&mut self, server: ServerId) {
        let Some(tick) = self.idle_leader.on_session_timer(&self.ensemble, server) else {
            return;
        };
        self.session_expiry.on_idle_tick(&mut self.check_log, tick);
        if let Some(service) = &self.service {
            self.sweeps.on_idle_tick(&mut self.check_log, service, tick);
        }
    }
}
