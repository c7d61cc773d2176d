//! Closes a client's connections, schedules reconnection, and ends its session.
//!
//! Effects are reported in a fixed order: the requests that were in flight fail, then the
//! connection ends, then the session ends.

use super::{InFlight, Link, Session};
use crate::bugs::BreakableRules;
use crate::{Effect, Outcome};
use zabsim_types::{CallId, ErrorCode, ServerId, SessionChange, SessionId, Time, Xid};

impl Session {
    /// Handles a connection that broke or could not be established.
    pub(super) fn on_connection_lost(&mut self, now: Time, out: &mut Vec<Effect>) {
        match self.link {
            Link::None | Link::Waiting { .. } => {}
            Link::Connecting { .. } | Link::Attaching { .. } | Link::Up { .. } => {
                self.stop_probing(out);
                self.fail_in_flight(out);
                if !self.config.bugs.keeps_queued_requests() {
                    self.fail_queued(ErrorCode::ConnectionLoss, out);
                }
                self.schedule_reconnect(now, out);
            }
        }
    }

    /// Closes the connection on the client's initiative.
    pub(super) fn drop_connection(&mut self, now: Time, out: &mut Vec<Effect>) {
        out.push(Effect::Disconnect);
        self.on_connection_lost(now, out);
    }

    /// Closes the connection because the server violated the protocol.
    pub(super) fn disconnect_on_violation(
        &mut self,
        now: Time,
        reason: &'static str,
        out: &mut Vec<Effect>,
    ) {
        self.violation = Some(reason);
        self.drop_connection(now, out);
    }

    /// Fails the in-flight requests with `ConnectionLoss`. If the session was attached, also
    /// reports the disconnection.
    pub(super) fn fail_in_flight(&mut self, out: &mut Vec<Effect>) {
        for request in self.in_flight.drain(..) {
            if let InFlight::Request {
                call, xid, closes, ..
            } = request
            {
                self.closing &= !closes;
                self.is_abandoned |= closes && self.abandons_on_lost_close;
                if self.config.bugs.fails_in_flight_requests() {
                    out.push(lost_effect(call, ErrorCode::ConnectionLoss, Some(xid)));
                }
            }
        }
        if let Link::Up { .. } = self.link {
            out.push(Effect::Changed {
                session: self.id,
                change: SessionChange::Disconnected,
            });
        }
    }

    /// Schedules the next connection attempt, unless the client has abandoned the session.
    fn schedule_reconnect(&mut self, now: Time, out: &mut Vec<Effect>) {
        if self.is_abandoned {
            self.fail_queued(ErrorCode::SessionExpired, out);
            // The client has abandoned the session, so it never reconnects. The expiry deadline
            // ends the session.
            self.link = Link::Waiting {
                until: Time(u64::MAX),
            };
            return;
        }
        if self.config.reconnect_us == 0 {
            return self.connect_to_next(now, out);
        }
        let rounds = (self.failures / self.config.servers.len() as u32).min(16);
        self.failures = self.failures.saturating_add(1);
        let until = now.plus((self.config.reconnect_us << rounds).min(self.reconnect_us_max));
        self.link = Link::Waiting { until };
    }

    /// Disconnects, then connects to server `to`, or to the next server in the list if `to` is
    /// `None`.
    pub(super) fn move_to(&mut self, now: Time, to: Option<ServerId>, out: &mut Vec<Effect>) {
        match self.link {
            Link::None => return,
            Link::Waiting { .. } => {}
            Link::Connecting { .. } | Link::Attaching { .. } | Link::Up { .. } => {
                out.push(Effect::Disconnect);
                self.stop_probing(out);
                self.fail_in_flight(out);
            }
        }
        if self.is_abandoned {
            return self.schedule_reconnect(now, out);
        }
        match to {
            Some(server) => self.connect(now, server, out),
            None => self.connect_to_next(now, out),
        }
    }

    /// Fails the queued requests and ends the session as expired. No request may be in flight.
    pub(super) fn expire(&mut self, out: &mut Vec<Effect>) {
        assert!(
            self.in_flight.is_empty(),
            "in-flight requests fail with their connection"
        );
        self.fail_queued(ErrorCode::SessionExpired, out);
        self.end_session(SessionChange::Expired, out);
    }

    /// Fails all requests that have not been sent with `error`.
    pub(super) fn fail_queued(&mut self, error: ErrorCode, out: &mut Vec<Effect>) {
        for (call, _) in self.queue.drain(..) {
            out.push(lost_effect(call, error, None));
        }
    }

    /// Reports `change` as the session's final state, and resets the session.
    pub(super) fn end_session(&mut self, change: SessionChange, out: &mut Vec<Effect>) {
        self.stop_probing(out);
        out.push(Effect::Changed {
            session: self.id,
            change,
        });
        self.link = Link::None;
        self.id = SessionId::NONE;
        self.closing = false;
        self.is_abandoned = false;
        self.watches.clear();
    }
}

/// Returns the effect that fails `call`. `xid` is `None` if the request was never sent.
pub(super) fn lost_effect(call: CallId, error: ErrorCode, xid: Option<Xid>) -> Effect {
    Effect::Complete {
        call,
        outcome: Outcome::Lost {
            error,
            sent: xid.is_some(),
            xid,
        },
    }
}
