//! **Session timeout**: a session lives for at least its timeout after the last contact with its
//! client.
//!
//! Time is measured on the clock of the server that ends the session, including its drift and
//! jumps.
//!
//! - A leader counts the timeout from the latest of these events: the start of its term, the
//!   session's creation, a frame from the client, and a learner's report that the client was active
//!   or has reconnected.
//! - A learner that is not paused reports client activity every half tick. It is a violation if a
//!   session expires while a learner has withheld its activity for a full tick.
//! - A *local session* is known to only one server, which counts its timeout. Learners' reports do
//!   not count, because other servers refuse the client. A local session must expire within two
//!   ticks after its timeout. Its expiry has no transaction, so the check observes the closing of
//!   the session's connection instead.
//!
//! A server does not count a frame as activity if the frame is too long, or authentication has
//! failed. Sessions that sent such a frame are exempt, as are sessions that a client or operator
//! closes. The session of a throttled connection is exempt until the server has replied to all of
//! that connection's frames.
//!
//! Source: ZooKeeper's guarantee on sessions; `SessionTrackerImpl.touchSession`, `Learner.ping`
//! (carries the touched sessions), `LeaderZooKeeperServer` (a new leader grants full timeouts).

use super::CheckId::SessionTimeout as ID;
use super::check_log::CheckLog;
use super::client_connections::{ClientConnections, Connection};
use super::observed_ensemble::ObservedEnsemble;
use zab::{PeerState, Phase, Role, Time};
use zabsim_collections::{Lookup, LookupSet, SortedMap, SortedSet};
use zabsim_server::{ConnId, SessionStep};
use zabsim_types::{ClientFrame, ErrorCode, Op, ServerFrame, ServerId, SessionId, diagnosis};

pub(super) const NAME: &str = "session-timeout";
pub(super) const ABOUT: &str =
    "no session expires before its timeout has passed since the last contact with its client.";

/// The timeouts negotiated for a session over all of its connections.
#[derive(Clone, Copy)]
struct NegotiatedTimeouts {
    /// The shortest negotiated timeout, in milliseconds.
    shortest_ms: u32,
    /// The longest negotiated timeout, in milliseconds.
    longest_ms: u32,
    /// Whether the session is exempt: it is closing or closed, or the server did not read its
    /// frames.
    is_exempt: bool,
}

/// Whether a session is local to one server or global.
#[derive(Clone, Copy)]
enum Scope {
    Local,
    Global,
}

/// The activity that one server has seen for a session.
#[derive(Clone, Copy, Default)]
struct Activity {
    /// The time of the last frame from the client.
    last_frame: Time,
    /// The time by which the server had read all frames of a throttled connection.
    last_unthrottled: Time,
    /// The time of the last report from a learner.
    last_report: Time,
    /// The time of the oldest activity not yet reported to the leader, if any.
    unreported_since: Option<Time>,
}

/// The state of a server during one period in the broadcast phase.
#[derive(Clone)]
struct Term {
    /// The server's clock when it entered the broadcast phase.
    began: Time,
    /// The server's leader, or `None` if it is the leader.
    leader: Option<ServerId>,
    activity: Lookup<SessionId, Activity>,
    /// Sessions whose expiry was already checked and whose closeSession is not yet proposed.
    expiring: Vec<SessionId>,
    /// The session and the connection of the most recent frame.
    last_frame_from: (SessionId, ConnId),
    /// The last step in which a local session expired. A connection closed in that step is assumed
    /// to belong to an expired local session.
    local_expiry_step: Option<u64>,
    /// The time at which the session timer last fired.
    last_timer: Time,
}

/// The timeout of each session, and the client activity that each server has seen.
#[derive(Clone)]
pub(super) struct SessionTimeout {
    /// The length of a server tick, in microseconds.
    tick_us: u64,
    sessions: Lookup<SessionId, NegotiatedTimeouts>,
    /// The sessions for which a leader has proposed a createSession.
    global: LookupSet<SessionId>,
    /// The throttled connections that may have unread frames, each with its session. A connection
    /// that closes in that state stays here.
    throttled: SortedSet<(SessionId, ConnId)>,
    /// The servers that are in the broadcast phase.
    terms: SortedMap<ServerId, Term>,
}

impl SessionTimeout {
    pub(super) fn new(tick_us: u64) -> SessionTimeout {
        SessionTimeout {
            tick_us,
            sessions: Lookup::new(),
            global: LookupSet::new(),
            throttled: SortedSet::new(),
            terms: SortedMap::new(),
        }
    }

    /// Starts or stops tracking `server` when it enters or leaves the broadcast phase.
    pub(super) fn on_role(&mut self, ensemble: &ObservedEnsemble, server: ServerId, role: &Role) {
        if role.phase != Phase::Broadcast {
            self.terms.remove(&server);
            return;
        }
        let leads = role.state == PeerState::Leading;
        let leader = role.leader.filter(|_| !leads);
        self.terms.entry(server).or_insert_with(|| Term {
            began: ensemble.server(server).clock,
            leader: leader.map(|leader| ServerId(leader.0)),
            activity: Lookup::new(),
            expiring: Vec::new(),
            last_frame_from: (SessionId::NONE, ConnId::NONE),
            local_expiry_step: None,
            last_timer: Time::default(),
        });
    }

    pub(super) fn on_crash(&mut self, server: ServerId) {
        self.terms.remove(&server);
    }

    /// Records a client's frame as activity of its session.
    #[inline]
    pub(super) fn on_frame(
        &mut self,
        ensemble: &ObservedEnsemble,
        server: ServerId,
        (conn, connection): (ConnId, &Connection),
        frame: &ClientFrame,
    ) {
        let (Some(session), Some(term)) = (connection.session, self.terms.get_mut(&server)) else {
            return;
        };
        if connection.is_read_only {
            return;
        }
        let clock = ensemble.server(server).clock;
        let activity = term.activity.entry(session).or_default();
        activity.last_frame = clock;
        if term.leader.is_some() {
            activity.unreported_since.get_or_insert(clock);
        }
        term.last_frame_from = (session, conn);
        let op = Op::CloseSession;
        if matches!(frame, ClientFrame::Request { op: requested, .. } if *requested == op) {
            self.exempt(session);
        }
    }

    /// Records the negotiated timeout, or failed authentication, from a server's frame.
    pub(super) fn on_server_frame(
        &mut self,
        server: ServerId,
        connection: &Connection,
        frame: &ServerFrame,
    ) {
        // Use the connection's session, not `last_frame_from`. An auth reply can be queued behind
        // a write, and a frame of another session may arrive in the meantime.
        if let (ServerFrame::Reply { result, .. }, Some(session)) = (frame, connection.session)
            && matches!(result, Err(ErrorCode::AuthFailed))
        {
            self.exempt(session);
        }
        let ServerFrame::Connected(reply) = frame else {
            return;
        };
        if reply.timeout_ms == 0 || reply.read_only {
            return;
        }
        let timeouts = self
            .sessions
            .entry(reply.session)
            .or_insert(NegotiatedTimeouts {
                shortest_ms: reply.timeout_ms,
                longest_ms: reply.timeout_ms,
                is_exempt: false,
            });
        timeouts.shortest_ms = timeouts.shortest_ms.min(reply.timeout_ms);
        timeouts.longest_ms = timeouts.longest_ms.max(reply.timeout_ms);
        // The connect request counts as activity at this server.
        if let Some(term) = self.terms.get_mut(&server) {
            let activity = term.activity.entry(reply.session).or_default();
            activity.last_frame = activity.last_frame.max(connection.began);
        }
    }

    /// Ends the exemption of a throttled connection if the server has replied to all of its frames.
    #[inline]
    pub(super) fn after_server_frame(
        &mut self,
        ensemble: &ObservedEnsemble,
        (conn, connection): (ConnId, &Connection),
    ) {
        if let Some(session) = connection.session
            && connection.pending.is_empty()
            && connection.pings == 0
            && self.throttled.remove(&(session, conn))
            && let Some(term) = self.terms.get_mut(&connection.server)
            && let Some(activity) = term.activity.get_mut(&session)
        {
            // Treat the throttled frames as arriving now, because the server could not count or
            // report them while they were unread.
            let clock = ensemble.server(connection.server).clock;
            activity.last_unthrottled = clock;
            activity.unreported_since = activity.unreported_since.map(|_| clock);
        }
    }

    /// Records the activity that a learner reported to `server`.
    pub(super) fn on_report_received(
        &mut self,
        ensemble: &ObservedEnsemble,
        server: ServerId,
        sessions: &[SessionId],
    ) {
        let Some(term) = self.terms.get_mut(&server) else {
            return;
        };
        if term.leader.is_none() {
            for session in sessions {
                term.activity.entry(*session).or_default().last_report =
                    ensemble.server(server).clock;
            }
        }
    }

    /// Records that `server` has reported activity to its leader.
    pub(super) fn on_report_sent(&mut self, server: ServerId, sessions: &[SessionId]) {
        if let Some(term) = self.terms.get_mut(&server)
            && term.leader.is_some()
        {
            for session in sessions {
                if let Some(activity) = term.activity.get_mut(session) {
                    activity.unreported_since = None;
                }
            }
        }
    }

    /// Exempts a session that is being closed, or whose frames the server does not read.
    pub(super) fn exempt(&mut self, session: SessionId) {
        if let Some(timeouts) = self.sessions.get_mut(&session) {
            timeouts.is_exempt = true;
        }
    }

    /// Handles a coverage mark (a named code path) that `server` has reached. Marks reveal that a
    /// local session expired, that a connection is throttled, or that the server rejected the most
    /// recent frame.
    pub(super) fn on_mark(&mut self, ensemble: &ObservedEnsemble, server: ServerId, mark: &str) {
        let Some(term) = self.terms.get_mut(&server) else {
            return;
        };
        match mark {
            "local-session-expired" => term.local_expiry_step = Some(ensemble.server(server).steps),
            "reading-stopped" => drop(self.throttled.insert(term.last_frame_from)),
            "frame-too-long" | "delete-container-refused" | "client-out-of-turn" => {
                let (session, _) = term.last_frame_from;
                self.exempt(session);
            }
            _ => {}
        }
    }

    /// Checks the timeout if `server` closes the connection because its local session expired.
    pub(super) fn on_closing(
        &mut self,
        ensemble: &ObservedEnsemble,
        check_log: &mut CheckLog,
        connections: &ClientConnections,
        server: ServerId,
        conn: ConnId,
    ) {
        let step = Some(ensemble.server(server).steps);
        let is_local_expiry =
            (self.terms.get(&server)).is_some_and(|term| term.local_expiry_step == step);
        if is_local_expiry
            && let Some(session) = connections.get(conn).and_then(|conn| conn.session)
        {
            self.check_expiry(ensemble, check_log, server, session, Scope::Local);
            self.exempt(session);
        }
    }

    /// Runs when the session timer fires. Checks that the server expired every local session that
    /// was overdue when the timer last fired.
    pub(super) fn on_session_timer(
        &mut self,
        ensemble: &ObservedEnsemble,
        check_log: &mut CheckLog,
        connections: &ClientConnections,
        server: ServerId,
    ) {
        let Some(term) = self.terms.get_mut(&server) else {
            return;
        };
        let last_timer = std::mem::replace(&mut term.last_timer, ensemble.server(server).clock);
        let term = &self.terms[&server];
        // Skip connections with a pending request, which may be upgrading the session from local to
        // global.
        let idle = connections
            .connected_to(server)
            .filter(|connection| connection.pending.is_empty());
        for session in idle.filter_map(|connection| connection.session) {
            if !self.global.contains(&session)
                && let Some(timeouts) = self.sessions.get(&session)
                && let Some(activity) = term.activity.get(&session)
            {
                let last_read = activity.last_frame.max(activity.last_unthrottled);
                let silent_us = last_timer.0.saturating_sub(last_read.0);
                let limit_us = u64::from(timeouts.longest_ms) * 1_000 + 2 * self.tick_us;
                check_log.require(ID, silent_us <= limit_us || self.is_exempt(session), || {
                    let (silent_ms, timeout_ms) = (silent_us / 1_000, timeouts.longest_ms);
                    diagnosis!(
                        LocalSessionOutlivedTimeout,
                        "{server} keeps the connection of its local session {session} after \
                         {silent_ms} ms of silence; its timeout is {timeout_ms} ms"
                    )
                    .about((server, session))
                });
            }
        }
    }

    /// Whether the session is unknown or exempt from the check.
    pub(super) fn is_exempt(&self, session: SessionId) -> bool {
        // `ConnId::NONE` is the highest ID, so this range covers all connections of the session.
        let connections = (session, ConnId(0))..=(session, ConnId::NONE);
        (self.sessions.get(&session)).is_none_or(|timeouts| timeouts.is_exempt)
            || self.throttled.range(connections).next().is_some()
    }

    /// Checks a session that `leader` has just declared expired.
    pub(super) fn on_expiring(
        &mut self,
        ensemble: &ObservedEnsemble,
        check_log: &mut CheckLog,
        leader: ServerId,
        session: SessionId,
    ) {
        self.check_expiry(ensemble, check_log, leader, session, Scope::Global);
        if let Some(term) = self.terms.get_mut(&leader) {
            term.expiring.push(session);
        }
    }

    /// Tracks a proposed createSession, or checks a proposed closeSession. `step` is `None` for
    /// other proposals.
    #[inline]
    pub(super) fn on_proposed(
        &mut self,
        ensemble: &ObservedEnsemble,
        check_log: &mut CheckLog,
        leader: ServerId,
        step: Option<(SessionId, SessionStep)>,
    ) {
        match step {
            None => {}
            Some((session, SessionStep::Begins)) => {
                self.global.insert(session);
                // Learners need not report activity from the time when the session was local.
                for term in self.terms.values_mut() {
                    if let Some(activity) = term.activity.get_mut(&session) {
                        activity.unreported_since = None;
                    }
                }
                if let Some(term) = self.terms.get_mut(&leader) {
                    term.activity.entry(session).or_default().last_frame =
                        ensemble.server(leader).clock;
                }
            }
            Some((session, SessionStep::Ends)) => {
                let term = self.terms.get_mut(&leader);
                let is_checked = term.is_some_and(|term| {
                    let at = term.expiring.iter().position(|other| *other == session);
                    at.map(|at| term.expiring.swap_remove(at)).is_some()
                });
                if !is_checked {
                    self.check_expiry(ensemble, check_log, leader, session, Scope::Global);
                }
                self.exempt(session);
            }
        }
    }

    /// Checks that `server` may expire `session` now.
    fn check_expiry(
        &self,
        ensemble: &ObservedEnsemble,
        check_log: &mut CheckLog,
        server: ServerId,
        session: SessionId,
        scope: Scope,
    ) {
        let (Some(term), Some(timeouts)) = (self.terms.get(&server), self.sessions.get(&session))
        else {
            return;
        };
        if self.is_exempt(session) {
            return;
        }
        let activity = term.activity.get(&session).copied().unwrap_or_default();
        let activity = match scope {
            Scope::Local => activity.last_frame,
            Scope::Global => activity.last_frame.max(activity.last_report),
        };
        let last = activity.max(term.began);
        let passed_us = ensemble.server(server).clock.0.saturating_sub(last.0);
        let timeout_ms = timeouts.shortest_ms;
        check_log.require(ID, passed_us >= u64::from(timeout_ms) * 1_000, || {
            let since = match activity > term.began {
                true => "the last contact with its client",
                false => "it became the leader",
            };
            let passed_ms = passed_us / 1_000;
            diagnosis!(
                ExpiredEarly,
                "{server} expires session {session} {passed_ms} ms after \
                 {since}; its timeout is {timeout_ms} ms"
            )
            .about((server, session))
            .with(
                "since",
                if activity > term.began {
                    "last-contact"
                } else {
                    "election"
                },
            )
        });
        let learners = self.terms.iter();
        let own_learners = learners.filter(|(learner, term)| {
            term.leader == Some(server) && !ensemble.server(**learner).paused
        });
        for (learner, term) in own_learners {
            let unreported_since = term
                .activity
                .get(&session)
                .and_then(|activity| activity.unreported_since);
            let withheld_us = unreported_since.map_or(0, |since| {
                ensemble.server(*learner).clock.0.saturating_sub(since.0)
            });
            if withheld_us >= self.tick_us {
                check_log.violate(ID, || {
                    let withheld_ms = withheld_us / 1_000;
                    diagnosis!(
                        ExpiredWithUnreportedContact,
                        "{server} expires session {session}, although {learner} had contact with \
                         its client and did not report it for {withheld_ms} ms"
                    )
                    .about((server, session, learner))
                });
            }
        }
    }
}
