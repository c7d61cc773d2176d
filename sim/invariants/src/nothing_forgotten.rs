//! **Nothing forgotten**: an idle ensemble has replied to every request that reached a server. It
//! is *idle* if all servers serve under one leader, and no message, disk operation or stage is
//! pending.
//!
//! A dropped request may not show in any history, because a later request unblocks it or the client
//! retries elsewhere. The check therefore runs whenever a server timer fires. It measures no time,
//! so slow or delayed work just counts as pending. The simulator determines idleness in
//! `simulator/quiescence.rs`.
//!
//! Some work legitimately waits for a timer. A `sync` may need the leader's next ping if learners
//! rejoined after the last one, so it is checked only when the ensemble is also quiet. An ensemble
//! is not idle if its leader has lost its vote, or a voter is observing or absent, because it is
//! waiting for a tick to end the epoch.
//!
//! `prompt-reads` checks the same property for reads on a busy server.

use super::CheckId::NothingForgotten as ID;
use super::check_log::CheckLog;
use super::client_connections::{Connection, Open};
use zabsim_types::ServerId;
use zabsim_types::diagnosis;

pub(super) const NAME: &str = "nothing-forgotten";
pub(super) const ABOUT: &str = "an idle ensemble has replied to every request.";

/// Checks a connection while the ensemble is idle. `quiet` means that there has also been no recent
/// disturbance.
pub(super) fn on_idle(
    check_log: &mut CheckLog,
    server: ServerId,
    connection: &Connection,
    quiet: bool,
) {
    let owed = match connection.open.front() {
        _ if connection.session.is_none() => Some(("connect", "the connect request".to_owned())),
        Some(Open::Sync(_)) if !quiet => None,
        Some(Open::Request(xid) | Open::Sync(xid) | Open::Read(xid)) => {
            Some(("operation", format!("request {}", xid.0)))
        }
        Some(Open::SetWatches) => Some(("set-watches", "the SetWatches request".to_owned())),
        None if connection.pings > 0 => Some(("ping", "a ping".to_owned())),
        None => None,
    };
    check_log.require(ID, owed.is_none(), || {
        let (request, owed) = owed.unwrap_or_default();
        diagnosis!(
            "request-unanswered",
            "{server} has not replied to {owed}, and the ensemble has no work in flight"
        )
        .with("request", request)
    });
}
