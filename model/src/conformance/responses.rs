//! Compares a connection's responses, handshake and notifications with the recording, for one step
//! of a conformance case. All backends share this code.

use super::compare::{Comparison, Mismatch};
use super::read::{Connect, Step};
use super::request::Request;
use serde_json::{Value, json};
use zabsim_types::{ConnectReply, OpResult, SessionId, WatchEvent, Zxid};

/// A reply to any kind of request.
#[derive(Debug)]
#[non_exhaustive]
pub struct Response {
    /// The xid of the request.
    pub xid: i32,
    /// The zxid in the reply header.
    pub zxid: Zxid,
    /// The operation's result, or `None` for a reply to a ping or `setWatches`.
    pub result: Option<OpResult>,
}

impl Response {
    /// Creates a response from its header and result.
    pub fn new(xid: i32, zxid: Zxid, result: Option<OpResult>) -> Response {
        Response { xid, zxid, result }
    }
}

impl Comparison {
    /// Compares the response to `request` with the recorded one.
    pub fn response(
        &mut self,
        request: &Request,
        recorded: &Value,
        got: &Response,
    ) -> Result<(), Mismatch> {
        match (request, &got.result) {
            (Request::Op(op), Some(result)) => self.reply(op, recorded, got.zxid, result),
            (Request::Unreadable(_), _) => self.unread(recorded, got.zxid),
            _ => self.bare_reply(recorded, got.zxid),
        }
    }

    /// Compares a connect response. If it grants a new session, binds the session's recorded name.
    pub fn handshake(
        &mut self,
        step: &Step,
        connect: &Connect,
        reply: &ConnectReply,
    ) -> Result<(), Mismatch> {
        let recorded = &step.reply["sessionId"];
        let is_refused = reply.session == SessionId::NONE;
        match recorded.as_str() {
            Some(name) if connect.resume.is_none() && !is_refused => {
                self.bind_session(name, reply.session);
            }
            Some(name) if self.session(name) == Some(reply.session) => {}
            None if recorded == 0 && is_refused => {}
            _ => return Err(Mismatch::new("sessionId", recorded, reply.session)),
        }
        // The handshake of old clients has no read-only flag in the request or the response.
        let read_only = (!connect.without_read_only).then_some(reply.read_only);
        for (key, got) in [
            ("protocolVersion", json!(0)),
            ("timeout", json!(reply.timeout_ms)),
            ("passwdLen", json!(reply.password.len())),
            ("passwdZero", json!(reply.password == [0; 16])),
            ("readOnly", json!(read_only)),
        ] {
            self.value(key, &step.reply[key], got)?;
        }
        Ok(())
    }

    /// Compares the watch events that the connection `name` received, and whether the server closed
    /// the connection. `any_order` allows the events to arrive in a different order.
    pub fn received(
        &mut self,
        name: &str,
        recorded: &[Value],
        events: &[(Option<Zxid>, WatchEvent)],
        closed: bool,
        any_order: bool,
    ) -> Result<(), Mismatch> {
        let is_close = |item: &Value| item["kind"] == "closed";
        if recorded.iter().any(is_close) != closed {
            let at = format!("events.{name}: closed");
            return Err(Mismatch::new(&at, !closed, closed));
        }
        let mut expected = recorded.to_vec();
        expected.retain(|item| !is_close(item));
        let compared = self.events(&expected, events, any_order);
        compared.map_err(|mismatch| Mismatch {
            at: format!("events of {name}: {}", mismatch.at),
            ..mismatch
        })
    }
}
