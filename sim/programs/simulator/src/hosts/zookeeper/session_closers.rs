//! Expires a session on real servers, which have no command for that. Instead, the simulator opens
//! a second connection, which takes over the session and closes it. That connection is called a
//! *session closer*.

use crate::hosts::Hosts;
use zabsim_engine::environment::client_process::ClientProcess;
use zabsim_engine::environment::network::Item;
use zabsim_types::{ClientFrame, ConnectRequest, Op, ServerFrame, Xid, Zxid};

/// The xid of the closing request, chosen so that it cannot be mistaken for a client's request.
const CLOSE_XID: Xid = Xid(0);

impl Hosts {
    /// Makes the new connection `link` close the session of the client `process`.
    pub(crate) fn add_session_closer(&mut self, link: u32, process: &ClientProcess) {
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
        self.session_closers.insert(link, request);
    }

    /// Returns a session closer's response to `item`: `Connect` once accepted, and `closeSession`
    /// once connected. Otherwise returns `None`, and the caller must close the connection.
    pub(crate) fn step_session_closer(&mut self, link: u32, item: Item) -> Option<Item> {
        let frame = match item {
            Item::Accepted => ClientFrame::Connect(self.session_closers[&link].clone()),
            Item::ToClient(frame) if matches!(*frame, ServerFrame::Connected(_)) => {
                ClientFrame::Request {
                    xid: CLOSE_XID,
                    op: Op::CloseSession,
                }
            }
            _ => {
                self.session_closers.remove(&link);
                return None;
            }
        };
        Some(Item::ToServer(Box::new(frame)))
    }

    pub(crate) fn is_session_closer(&self, link: u32) -> bool {
        self.session_closers.contains_key(&link)
    }
}
