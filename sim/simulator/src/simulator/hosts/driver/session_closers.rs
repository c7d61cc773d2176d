//! Expires a session on real servers, which have no command for that. Instead, the simulator opens
//! a second connection, which takes over the session and closes it. That connection is called a
//! *session closer*.

use crate::environment::network::{Arrival, Item, LinkKind, Node};
use crate::simulator::Simulator;
use zabsim_types::{ClientFrame, ConnectRequest, Op, ServerFrame, ServerId, Xid, Zxid};

/// The xid of the closing request, chosen so that it cannot be mistaken for a client's request.
const CLOSE_XID: Xid = Xid(0);

impl Simulator {
    /// Closes a client's session through `server`.
    pub(super) fn close_session_of(&mut self, client: usize, server: ServerId) {
        let process = &self.clients[client];
        let request = ConnectRequest {
            last_zxid_seen: Zxid::ZERO,
            timeout_ms: process.session.timeout_ms(),
            session: process.session_id(),
            password: match &process.external {
                Some(external) => external.password,
                None => process.session.password(),
            },
            read_only: false,
        };
        let (from, to) = (self.client_node(client), Node::from(server.0) - 1);
        let link = (self.net).connect(&mut self.queue, self.now, LinkKind::Duplicate, from, to);
        self.hosts().session_closers.insert(link, request);
    }

    /// Handles an arrival on a session closer's connection. The closer sends `Connect` once
    /// accepted, then `closeSession` once connected, and disconnects at any other arrival.
    pub(in crate::simulator) fn arrive_at_session_closer(&mut self, arrival: Arrival) {
        let link = arrival.link;
        let frame = match arrival.item {
            Item::Accepted => ClientFrame::Connect(self.hosts().session_closers[&link].clone()),
            Item::ToClient(frame) if matches!(*frame, ServerFrame::Connected(_)) => {
                ClientFrame::Request {
                    xid: CLOSE_XID,
                    op: Op::CloseSession,
                }
            }
            _ => {
                self.hosts().session_closers.remove(&link);
                return self.close_duplicate(link);
            }
        };
        let item = Item::ToServer(Box::new(frame));
        (self.net).send(&mut self.queue, self.now, link, arrival.to, item);
    }

    pub(in crate::simulator) fn is_session_closer(&self, link: u32) -> bool {
        (self.hosts.as_ref()).is_some_and(|hosts| hosts.session_closers.contains_key(&link))
    }
}
