//! **Session admission**: a client can resume a session if and only if it has the password and the
//! session is alive. A live session's requests never fail with `SessionExpired`.
//!
//! The history checks cannot detect a false report of an expiry, because the client abandons its
//! session, which then really expires.
//!
//! A server's response is compared with the transactions that were committed when the connect
//! request arrived. Transactions of an epoch after the server's own are ignored, because a deposed
//! leader cannot know them. Once the client or any leader has begun to close the session, a server
//! may either accept it or report it as expired. A read-only server cannot know whether a session
//! is alive, so it checks only the password.
//!
//! Source: ZooKeeper's guarantee on sessions; `ZooKeeperServer.reopenSession`,
//! `LearnerHandler` (REVALIDATE), `SessionTrackerImpl.checkSession`.

use super::CheckId::SessionAdmission as ID;
use super::check_log::{CheckLog, ZabFacts};
use super::client_connections::Connection;
use super::observed_ensemble::ObservedEnsemble;
use zab::Zxid;
use zabsim_collections::{Lookup, LookupSet};
use zabsim_server::{InitialState, Txn, TxnBody};
use zabsim_types::{ConnectReply, ErrorCode, SessionId, diagnosis};

pub(super) const NAME: &str = "session-admission";
pub(super) const ABOUT: &str =
    "a client can use a session if and only if it has the password and the session is alive.";

/// The committed transactions that began and ended a global session.
#[derive(Clone, Copy)]
struct Lifetime {
    /// The zxid of the createSession, or zero for a session of the initial tree.
    created: Zxid,
    /// The zxid of the closeSession, or `None` while the session is open.
    closed: Option<Zxid>,
}

/// The lifetime and the password of each session.
#[derive(Clone, Default)]
pub(super) struct SessionAdmission {
    lifetimes: Lookup<SessionId, Lifetime>,
    /// The sessions that a leader has declared expired, or has proposed to close.
    closing: LookupSet<SessionId>,
    /// The sessions whose clients have sent a close. These may be reported as expired even without
    /// a proposal, because a leader can prepare the close and then be unable to propose it.
    close_requested: LookupSet<SessionId>,
    /// The password that each session's client received.
    passwords: Lookup<SessionId, [u8; 16]>,
}

impl SessionAdmission {
    /// Adds the sessions of an initial tree.
    pub(super) fn add_initial(&mut self, initial: &InitialState) {
        for (session, _) in initial.session_timeouts_ms() {
            let (created, closed) = (Zxid::ZERO, None);
            self.lifetimes.insert(session, Lifetime { created, closed });
        }
    }

    /// Records that a leader has begun to close `session`.
    pub(super) fn on_closing(&mut self, session: SessionId) {
        self.closing.insert(session);
    }

    /// Records that a server has received a request to close `session`.
    pub(super) fn on_close_request(&mut self, session: SessionId) {
        self.close_requested.insert(session);
    }

    /// Checks and tracks a newly committed transaction.
    pub(super) fn on_commit(&mut self, check_log: &mut CheckLog, zxid: Zxid, txn: &Txn) {
        let session = txn.session;
        match txn.body {
            TxnBody::CreateSession { .. } => {
                let (created, closed) = (zxid, None);
                self.lifetimes.insert(session, Lifetime { created, closed });
            }
            TxnBody::CloseSession { .. } => {
                if let Some(lifetime) = self.lifetimes.get_mut(&session) {
                    lifetime.closed.get_or_insert(zxid);
                }
            }
            TxnBody::Error(ErrorCode::SessionExpired) => {
                let is_alive =
                    self.lifetimes.contains_key(&session) && !self.closing.contains(&session);
                check_log.require(ID, !is_alive, || {
                    diagnosis!(
                        LiveSessionRefused,
                        "{zxid} rejects a request of session {session} with SessionExpired, \
                         although no leader has begun to close that session"
                    )
                    .about(session)
                    .about_zxids([zxid])
                    .with("request", "update")
                });
            }
            _ => {}
        }
    }

    /// Checks the response to the connect request of `connection`.
    pub(super) fn on_connect_reply(
        &mut self,
        ensemble: &ObservedEnsemble,
        check_log: &mut CheckLog,
        connection: &Connection,
        reply: &ConnectReply,
    ) {
        let (server, session) = (connection.server, connection.requested_session);
        // A timeout of 0 reports that the session has expired.
        let is_accepted = reply.timeout_ms != 0;
        if session == SessionId::NONE {
            self.passwords.insert(reply.session, reply.password);
            return;
        }
        let password = self.passwords.get(&session);
        let has_password = password.map(|password| *password == connection.password);
        check_log.require(ID, !is_accepted || has_password != Some(false), || {
            diagnosis!(
                WrongPasswordAccepted,
                "{server} lets a client resume session {session} with a wrong password"
            )
            .about((server, session))
        });
        let (Some(lifetime), Some(role)) =
            (self.lifetimes.get(&session), ensemble.server(server).role)
        else {
            return;
        };
        // Whether the server must have known the transaction when the request arrived.
        let is_known =
            |zxid: Zxid| zxid <= connection.committed_at_start && zxid.epoch() <= role.epoch;
        if is_accepted {
            let closed = lifetime.closed.filter(|closed| is_known(*closed));
            check_log.require(ID, reply.read_only || closed.is_none(), || {
                diagnosis!(
                    ClosedSessionResumed,
                    "{server} lets a client resume session {session}, which {} closed",
                    closed.unwrap_or(Zxid::ZERO)
                )
                .about((server, session))
                .about_zxids([closed.unwrap_or(Zxid::ZERO)])
            });
        } else if has_password == Some(true) && is_known(lifetime.created) {
            let is_closing =
                self.closing.contains(&session) || self.close_requested.contains(&session);
            check_log.require(ID, is_closing, || {
                diagnosis!(
                    LiveSessionRefused,
                    "{server} reports session {session} as expired, although no leader has begun \
                     to close it"
                )
                .about((server, session))
                .with("request", "connect")
            });
        }
    }
}
