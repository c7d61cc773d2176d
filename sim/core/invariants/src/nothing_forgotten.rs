//! **Nothing forgotten**: an idle quorum has replied to every request that reached one of its
//! servers. A quorum is *idle* if it serves under one leader, and has no pending message, disk
//! operation or stage. The other servers may be down, slow or unreachable.
//!
//! A dropped request may not show in any history, because a later request unblocks it or the client
//! retries elsewhere. The check therefore runs whenever a server timer fires. It measures no time,
//! so slow or delayed work just counts as pending. The simulator determines idleness in
//! `simulator/checks/quiescence.rs`.
//!
//! Some work legitimately waits for a timer. A `sync` may need the leader's next ping if learners
//! rejoined after the last one, so it is checked only when the ensemble is also *quiet*, with no
//! recent fault, restart or change of role or configuration. If the leader is no longer a voter,
//! the ensemble may be waiting for a tick to end the epoch, and does not count as idle. Nor does a
//! voter that is still observing count toward the quorum.
//!
//! `prompt-reads` checks the same property for reads on a busy server.

use super::CheckId::NothingForgotten as ID;
use super::check_log::CheckLog;
use super::client_connections::{Connection, PendingRequest};
use zabsim_types::{ServerId, diagnosis};

pub(super) const NAME: &str = "nothing-forgotten";
pub(super) const ABOUT: &str =
    "an idle quorum has replied to every request, even if the other servers are faulty.";

/// Checks a connection while the ensemble is idle. `quiet` means that there has also been no recent
/// disturbance.
pub(super) fn on_idle(
    check_log: &mut CheckLog,
    server: ServerId,
    connection: &Connection,
    quiet: bool,
) {
    let unanswered = match connection.pending.front() {
        _ if connection.session.is_none() => Some(("connect", "the connect request".to_owned())),
        Some(PendingRequest::Sync(_)) if !quiet => None,
        Some(
            PendingRequest::Request(xid) | PendingRequest::Sync(xid) | PendingRequest::Read(xid),
        ) => Some(("operation", format!("request {}", xid.0))),
        Some(PendingRequest::SetWatches) => {
            Some(("set-watches", "the SetWatches request".to_owned()))
        }
        None if connection.pings > 0 => Some(("ping", "a ping".to_owned())),
        None => None,
    };
    check_log.require(ID, unanswered.is_none(), || {
        let (request, unanswered) = unanswered.unwrap_or_default();
        diagnosis!(
            RequestUnanswered,
            "{server} has not replied to {unanswered}, and its quorum has no work in flight"
        )
        .about(server)
        .with("request", request)
    });
}
