//! **Replies in order**: a server replies to a connection's requests in arrival order, and sends no
//! unexpected frames.
//!
//! A client that receives an unexpected frame reconnects, which hides the bug from its history.
//! This check therefore compares each frame with the connection's pending requests when it is sent:
//!
//! - The first frame, and no other, confirms the session that the client asked for.
//! - A reply must match the oldest pending request, including `SetWatches`.
//! - Watch events and ping replies may come at any time after the first frame.
//!
//! It is also a violation if a client drops its connection because of a frame, unless the frame
//! exceeds the client's own size limit.
//!
//! Source: ZooKeeper's `ClientCnxn.SendThread.readResponse` ("Xid out of order"),
//! `CommitProcessor`.

use super::CheckId::AnswersInOrder as ID;
use super::check_log::CheckLog;
use super::client_connections::{Connection, PendingRequest};
use zabsim_types::{ProcessId, ServerFrame, ServerId, SessionId, diagnosis};

pub(super) const NAME: &str = "answers-in-order";
pub(super) const ABOUT: &str =
    "a server replies to each connection's requests in order, and sends no unsolicited replies.";

/// Checks that `frame` is expected on `connection`.
#[inline]
pub(super) fn on_server_frame(
    check_log: &mut CheckLog,
    server: ServerId,
    connection: &Connection,
    frame: &ServerFrame,
) {
    let oldest = connection.pending.front().copied();
    let is_expected = match frame {
        ServerFrame::Connected(reply) => {
            let requested_session = connection.requested_session;
            let is_valid_session = reply.timeout_ms == 0
                || reply.session == SessionId::NONE
                || requested_session == SessionId::NONE
                || reply.session == requested_session;
            connection.session.is_none() && is_valid_session
        }
        _ if connection.session.is_none() => false,
        ServerFrame::Reply { xid, .. } => {
            matches!(
                oldest,
                Some(
                    PendingRequest::Request(expected)
                    | PendingRequest::Sync(expected)
                    | PendingRequest::Read(expected)
                ) if expected == *xid
            )
        }
        ServerFrame::WatchesSet { .. } => oldest == Some(PendingRequest::SetWatches),
        ServerFrame::Event { .. } | ServerFrame::Pong { .. } => true,
    };
    check_log.require(ID, is_expected, || {
        let (sent, action) = match frame {
            ServerFrame::Connected(reply) => {
                ("connected", format!("accepts session {}", reply.session))
            }
            ServerFrame::Reply { xid, .. } => ("reply", format!("replies to request {}", xid.0)),
            ServerFrame::WatchesSet { .. } => ("watches-set", "replies to SetWatches".to_owned()),
            ServerFrame::Event { .. } => ("event", "sends a watch event".to_owned()),
            ServerFrame::Pong { .. } => ("pong", "replies to a ping".to_owned()),
        };
        let (awaited, expected) = match (connection.session, oldest) {
            (None, _) => match connection.requested_session {
                SessionId::NONE => ("new-session", "a new session".to_owned()),
                requested_session => ("session", format!("session {requested_session}")),
            },
            (
                Some(_),
                Some(
                    PendingRequest::Request(xid)
                    | PendingRequest::Sync(xid)
                    | PendingRequest::Read(xid),
                ),
            ) => ("reply", format!("the reply to request {}", xid.0)),
            (Some(_), Some(PendingRequest::SetWatches)) => {
                ("watches-set", "the reply to SetWatches".to_owned())
            }
            (Some(_), None) => ("nothing", "nothing".to_owned()),
        };
        let accepted = match frame {
            ServerFrame::Connected(reply) => Some(reply.session),
            _ => None,
        };
        let requested = Some(connection.requested_session)
            .filter(|requested| connection.session.is_none() && *requested != SessionId::NONE);
        diagnosis!(
            UnexpectedFrame,
            "{server} {action} on a connection whose client waits for {expected}"
        )
        .about((server, accepted, requested))
        .with("frame", sent)
        .with("awaited", awaited)
    });
}

/// Reports a client that dropped its connection because of a frame from `server`.
pub(super) fn on_client_abort(
    check_log: &mut CheckLog,
    server: ServerId,
    client: ProcessId,
    reason: &str,
) {
    check_log.violate(ID, || {
        diagnosis!(
            RejectedByClient,
            "client {} closes its connection to {server}, which {reason}",
            client.0
        )
        .about((client, server))
        .with_error(reason)
    });
}
