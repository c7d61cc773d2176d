//! **Session expiry**: a leader closes every global session whose client has been silent for its
//! timeout plus one tick. The `session-timeout` check verifies that no session expires early, and
//! also covers local sessions.
//!
//! A session that never expires keeps its locks and other ephemeral nodes, but every response is
//! still legal. Slow disks and links can delay an expiry without limit, so the check runs only
//! while the leader and a quorum are *idle*, with no work in flight. It measures a silence on the
//! leader's clock from the first [`IdleTick`] after the last contact.
//!
//! Learners report their active sessions to the leader, and such a report counts as contact. A
//! learner therefore must not report a session whose client has sent it nothing since an earlier
//! report, because that would keep the session alive forever.
//!
//! Source: ZooKeeper's guarantee on sessions; `SessionTrackerImpl.run`, `ExpiryQueue`,
//! `LearnerSessionTracker.snapshot`.

use super::CheckId::SessionExpiry as ID;
use super::check_log::CheckLog;
use super::idle_leader::IdleTick;
use zab::{PeerId, Time};
use zabsim_collections::SortedMap;
use zabsim_server::{InitialState, Txn, TxnBody};
use zabsim_types::{ServerId, SessionId, diagnosis};

pub(super) const NAME: &str = "session-expiry";
pub(super) const ABOUT: &str =
    "a leader closes every session whose client is silent for longer than its timeout.";

/// An open global session.
#[derive(Clone)]
struct Session {
    /// The longest timeout that the session may have, in milliseconds.
    timeout_ms: u32,
    /// The leader's clock at the first idle tick after the last contact, if there has been one.
    silent_since: Option<Time>,
}

/// The progress of a client's latest frame on a server.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Frame {
    /// The frame may still be unread because of throttling, so it justifies any number of reports.
    Arrived,
    /// The server has read the frame, so it justifies only one more report.
    Read,
}

/// The open sessions, and how long their clients have been silent.
#[derive(Clone, Default)]
pub(super) struct SessionExpiry {
    /// The length of a tick, to which a leader rounds deadlines up, in microseconds.
    tick_us: u64,
    /// The sessions that are open after all committed transactions.
    sessions: SortedMap<SessionId, Session>,
    /// The longest timeout that each session's client has requested or been granted, in
    /// milliseconds.
    requested_ms: SortedMap<SessionId, u32>,
    /// The sessions that each server may still report as active.
    reportable: SortedMap<(SessionId, ServerId), Frame>,
}

impl SessionExpiry {
    pub(super) fn new(tick_us: u64) -> SessionExpiry {
        SessionExpiry {
            tick_us,
            ..SessionExpiry::default()
        }
    }

    /// Adds the sessions of an initial tree.
    pub(super) fn add_initial(&mut self, initial: &InitialState) {
        for (session, timeout_ms) in initial.session_timeouts_ms() {
            // When a client resumes a session, the server raises the timeout to at least the
            // minimum session timeout, which is two ticks by default.
            let min_ms = u32::try_from(2 * self.tick_us / 1_000).unwrap_or(u32::MAX);
            self.open(session, timeout_ms.max(min_ms));
        }
    }

    fn open(&mut self, session: SessionId, timeout_ms: u32) {
        let opened = Session {
            timeout_ms,
            silent_since: None,
        };
        self.sessions.insert(session, opened);
    }

    /// Tracks a newly committed createSession or closeSession.
    pub(super) fn on_commit(&mut self, txn: &Txn) {
        match txn.body {
            TxnBody::CreateSession { timeout_ms } => {
                self.open(txn.session, timeout_ms);
                // An idle tick forgets the frames of a local session, even the one that upgrades
                // it.
                self.on_frame(ServerId((txn.session.0 >> 56) as u8), txn.session);
            }
            TxnBody::CloseSession { .. } => {
                self.sessions.remove(&txn.session);
                self.requested_ms.remove(&txn.session);
            }
            _ => {}
        }
    }

    /// Records a frame of `session` that reaches `server`.
    #[inline]
    pub(super) fn on_frame(&mut self, server: ServerId, session: SessionId) {
        self.reportable.insert((session, server), Frame::Arrived);
        self.on_contact(session);
    }

    /// Records a timeout that a client requests or is granted. A request counts because the leader
    /// may adopt its timeout even if the connection breaks before the response.
    pub(super) fn on_timeout(&mut self, session: SessionId, timeout_ms: u32) {
        let longest_ms = self.requested_ms.entry(session).or_default();
        *longest_ms = timeout_ms.max(*longest_ms);
    }

    /// Records a frame of `session`, or a learner's report of one.
    pub(super) fn on_contact(&mut self, session: SessionId) {
        if let Some(open) = self.sessions.get_mut(&session) {
            open.silent_since = None;
        }
    }

    /// Restarts all silences. A leader that resumes from a pause processes queued reports, which
    /// the checks do not see if their link has broken in the meantime.
    pub(super) fn on_pause(&mut self) {
        for open in self.sessions.values_mut() {
            open.silent_since = None;
        }
    }

    /// Checks that `learner` may report `session` as active.
    pub(super) fn on_report_sent(
        &mut self,
        check_log: &mut CheckLog,
        learner: ServerId,
        session: SessionId,
    ) {
        let frame = self.reportable.get(&(session, learner)).copied();
        if frame == Some(Frame::Read) {
            self.reportable.remove(&(session, learner));
        }
        let is_open = self.sessions.contains_key(&session);
        check_log.require(ID, frame.is_some() || !is_open, || {
            diagnosis!(
                ContactInvented,
                "{learner} reports session {session} as active, although it has received nothing \
                 from the session's client since its last report"
            )
            .about((learner, session))
        });
    }

    /// Checks that no open session was overdue at the leader's previous timer.
    pub(super) fn on_idle_tick(&mut self, check_log: &mut CheckLog, tick: IdleTick) {
        self.reportable.retain(|(session, server), frame| {
            if !tick.busy.contains(PeerId(server.0)) {
                *frame = Frame::Read;
            }
            self.sessions.contains_key(session)
        });
        for (session, open) in &mut self.sessions {
            let (Some(since), Some(last_timer)) = (open.silent_since, tick.last_timer) else {
                open.silent_since = Some(tick.clock);
                continue;
            };
            let requested_ms = self.requested_ms.get(session).copied();
            let timeout_ms = open.timeout_ms.max(requested_ms.unwrap_or_default());
            let silent_us = last_timer.0.saturating_sub(since.0);
            let limit_us = u64::from(timeout_ms) * 1_000 + self.tick_us;
            check_log.require(ID, silent_us < limit_us, || {
                diagnosis!(
                    NeverExpired,
                    "{} keeps session {session} open after {} ms of silence; its timeout is \
                     {timeout_ms} ms",
                    tick.leader,
                    silent_us / 1_000
                )
                .about((tick.leader, session))
            });
        }
    }
}
