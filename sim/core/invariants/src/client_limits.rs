//! **Client limits**: a server grants a new session the requested timeout, clamped to the
//! configured bounds. It accepts connections up to its limit, and no more.
//!
//! Source: `minSessionTimeout`, `maxSessionTimeout` and `maxClientCnxns` in ZooKeeper's
//! administrator's guide.

use super::CheckId::ClientLimits as ID;
use super::check_log::CheckLog;
use super::client_connections::Connection;
use super::service_facts::ServiceFacts;
use zabsim_server::ConnId;
use zabsim_types::{ConnectReply, ServerId, SessionId, diagnosis};

pub(super) const NAME: &str = "client-limits";
pub(super) const ABOUT: &str =
    "a server clamps session timeouts to their bounds, and accepts connections up to its limit.";

/// The open connections. They are tracked only if there is a limit.
#[derive(Clone, Default)]
pub(super) struct ClientLimits {
    open: Vec<(ServerId, ConnId)>,
}

impl ClientLimits {
    pub(super) fn on_open(&mut self, service: &ServiceFacts, server: ServerId, conn: ConnId) {
        if service.connections_max > 0 {
            self.open.push((server, conn));
        }
    }

    pub(super) fn on_close(&mut self, server: ServerId, conn: ConnId) {
        self.open.retain(|open| *open != (server, conn));
    }

    pub(super) fn on_crash(&mut self, server: ServerId) {
        self.open.retain(|(at, _)| *at != server);
    }

    fn count(&self, server: ServerId) -> u32 {
        self.open.iter().filter(|(at, _)| *at == server).count() as u32
    }

    /// Checks a server that is about to close its newest connection because of the limit.
    pub(super) fn on_rejection(
        &self,
        check_log: &mut CheckLog,
        service: &ServiceFacts,
        server: ServerId,
    ) {
        let (open, limit) = (self.count(server), service.connections_max);
        check_log.require(ID, open > limit, || {
            diagnosis!(
                RejectedBelowLimit,
                "{server} rejects a connection as one too many, although it is within the limit \
                 of {limit}"
            )
            .about(server)
        });
    }

    /// Checks the response to the connect request of `connection`.
    pub(super) fn on_connect_reply(
        &self,
        check_log: &mut CheckLog,
        service: &ServiceFacts,
        connection: &Connection,
        reply: &ConnectReply,
    ) {
        let server = connection.server;
        let (open, limit) = (self.count(server), service.connections_max);
        check_log.require(ID, open <= limit, || {
            diagnosis!(
                TooManyConnections,
                "{server} has {open} client connections, but its limit is {limit}"
            )
            .about(server)
        });
        let (requested_ms, granted_ms) = (connection.requested_timeout_ms, reply.timeout_ms);
        // A timeout of 0 is a rejection.
        if connection.requested_session == SessionId::NONE
            && granted_ms != 0
            && let Some(expected_ms) = service.clamped_timeout_ms(requested_ms)
        {
            check_log.require(ID, granted_ms == expected_ms, || {
                diagnosis!(
                    TimeoutNotClamped,
                    "{server} grants a session timeout of {granted_ms} ms for a request of \
                     {requested_ms} ms; expected {expected_ms} ms"
                )
                .about(server)
            });
        }
    }
}
