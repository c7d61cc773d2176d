//! The internal client with which the control API of `zabsim serve` creates and deletes nodes as
//! the super user. It connects like any external client, so its requests appear in the history.

use std::collections::VecDeque;
use zabsim_simulator::{ConnectionId, ExternalInput, Live};
use zabsim_types::{
    ClientFrame, ConnectRequest, ErrorCode, Op, Reply, ServerFrame, ServerId, SessionId, Time, Xid,
    Zxid,
};

/// The digest of the default super user.
pub(crate) const SUPER_DIGEST: &str = "super:D/InIHSb7yEEbrWz8b9l71RjZJU=";
/// The user name and password that match `SUPER_DIGEST`.
const SUPER_CREDENTIAL: &str = "super:test";

/// The maximum number of in-flight requests.
const IN_FLIGHT_MAX: usize = 100;

/// A session that executes a list of requests in order.
pub(crate) struct Admin {
    /// The simulated connection that carries this session.
    pub(crate) id: ConnectionId,
    /// The requests that have not been sent yet.
    queued: VecDeque<Op>,
    /// The requests that await a response, oldest first.
    in_flight: VecDeque<Op>,
    next_xid: i32,
    /// The first error, if any request failed.
    pub(crate) first_error: Option<String>,
    /// The time of the server's last response. Initially, the time when the connection opened.
    pub(crate) progress_at: Time,
    is_over: bool,
}

impl Admin {
    /// Connects to `server`, and queues authentication, `ops` and a session close.
    pub(crate) fn new(live: &mut Live<'_>, now: Time, server: ServerId, ops: Vec<Op>) -> Admin {
        let id = live.open(now, server);
        let connect = ClientFrame::Connect(ConnectRequest {
            last_zxid_seen: Zxid::ZERO,
            timeout_ms: 60_000,
            session: SessionId::NONE,
            password: [0; 16],
            read_only: false,
        });
        live.input(now, ExternalInput::Frame(id, connect));
        let authenticate = Op::AddAuth {
            scheme: "digest".into(),
            auth: SUPER_CREDENTIAL.into(),
        };
        let queued = std::iter::once(authenticate)
            .chain(ops)
            .chain([Op::CloseSession]);
        Admin {
            id,
            queued: queued.collect(),
            in_flight: VecDeque::new(),
            next_xid: 1,
            first_error: None,
            progress_at: now,
            is_over: false,
        }
    }

    /// Whether the session has finished or lost its connection.
    pub(crate) fn is_over(&self) -> bool {
        self.is_over
    }

    /// Handles the server closing the connection.
    pub(crate) fn on_close(&mut self) {
        if !self.is_over {
            self.is_over = true;
            let reason = "the server closed the control API's connection\nhint: try again";
            self.first_error.get_or_insert_with(|| reason.to_string());
        }
    }

    /// Handles a frame from the server and sends more requests.
    pub(crate) fn receive(&mut self, live: &mut Live<'_>, now: Time, frame: &ServerFrame) {
        self.progress_at = now;
        if let ServerFrame::Reply { result, .. } = frame
            && let Some(op) = self.in_flight.pop_front()
        {
            let failure = match (result, &op) {
                (Ok(Reply::MultiFailed { errors }), Op::Multi { ops }) => ops
                    .iter()
                    .zip(errors)
                    .find(|(_, error)| **error != ErrorCode::Ok),
                (Ok(_), _) => None,
                // The node is already gone, for example because it was ephemeral or an empty
                // container.
                (Err(ErrorCode::NoNode), Op::Delete { .. }) => None,
                (Err(error), op) => Some((op, error)),
            };
            if let Some((op, error)) = failure {
                let path = op.path().map_or(String::new(), |path| format!(" {path}"));
                self.first_error
                    .get_or_insert(format!("{:?}{path}: {error}", op.kind()));
            }
            self.is_over |= op == Op::CloseSession;
        }
        while self.in_flight.len() < IN_FLIGHT_MAX
            && let Some(op) = self.queued.pop_front()
        {
            self.in_flight.push_back(op.clone());
            let xid = Xid(self.next_xid);
            self.next_xid += 1;
            let request = ClientFrame::Request { xid, op };
            live.input(now, ExternalInput::Frame(self.id, request));
        }
    }
}
