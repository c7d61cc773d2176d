//! **Prompt reads**: an unblocked read completes without further input. If a connection's oldest
//! pending request is a read, the server must have scheduled its apply stage.
//!
//! A forgotten read still completes at the client's next ping, seconds later, so no history shows
//! the bug. The check therefore runs whenever a server timer fires, which is every half tick. It
//! measures no time, so a slow stage is not a violation.
//!
//! A server also must not throttle a connection until more than `outstanding_max` requests are
//! pending. Other checks exempt throttled sessions, so early throttling could hide bugs.
//!
//! Source: ZooKeeper's `CommitProcessor.wakeup`, which must be called for each queued request;
//! `ZooKeeperServer.shouldThrottle`.

use super::CheckId::PromptReads as ID;
use super::check_log::CheckLog;
use super::client_connections::{ClientConnections, PendingRequest};
use super::observed_ensemble::ObservedEnsemble;
use zabsim_types::{ServerId, diagnosis};

pub(super) const NAME: &str = "prompt-reads";
pub(super) const ABOUT: &str =
    "a server is never idle while it has a pending read that it can serve locally.";

/// Checks for forgotten reads when a timer fires, after all earlier effects have been observed.
pub(super) fn on_timer(
    ensemble: &ObservedEnsemble,
    check_log: &mut CheckLog,
    connections: &ClientConnections,
    server: ServerId,
) {
    if ensemble.server(server).is_apply_scheduled {
        return;
    }
    for connection in connections.connected_to(server) {
        let unanswered = match connection.pending.front() {
            Some(PendingRequest::Read(xid)) => Some(xid),
            _ => None,
        };
        check_log.require(ID, unanswered.is_none(), || {
            let xid = unanswered.map_or(0, |xid| xid.0);
            diagnosis!(
                ReadUnanswered,
                "{server} has not replied to request {xid}, a read that \
                 is not blocked, and has no work in flight"
            )
            .about(server)
        });
    }
}

/// Checks that `server` has more than `outstanding_max` pending requests when it throttles a
/// client. The request that it leaves unread does not count.
pub(super) fn on_reading_stopped(
    ensemble: &ObservedEnsemble,
    check_log: &mut CheckLog,
    connections: &ClientConnections,
    server: ServerId,
) {
    let unanswered = connections
        .connected_to(server)
        .map(|connection| connection.pending.len() + connection.pings);
    let (waiting, limit) = (
        unanswered.sum::<usize>().saturating_sub(1),
        ensemble.outstanding_max,
    );
    check_log.require(ID, waiting > limit, || {
        diagnosis!(
            ThrottledBelowLimit,
            "{server} stops reading from a client while {waiting} \
             requests are pending; it must accept one more than its limit of {limit}"
        )
        .about(server)
    });
}
