//! The deadlines of a client session, which share one timer. All are derived from the session
//! timeout, as the [parent module](super) explains.
//!
//! Sources: `ClientCnxn.SendThread.run` in ZooKeeper 3.9, and ZOOKEEPER-4508 for client-side
//! expiry.

use super::probe::Probe;
use super::{Link, Session};
use crate::Effect;
use crate::bugs::BreakableRules;
use zabsim_types::{ClientFrame, SessionId, Time};

/// The maximum ping interval in microseconds (`MAX_SEND_PING_INTERVAL`).
const PING_INTERVAL_US_MAX: u64 = 10_000_000;

impl Session {
    /// Handles the timer. Pings, disconnects, reconnects or expires the session if that is due.
    pub(super) fn check_deadlines(&mut self, now: Time, out: &mut Vec<Effect>) {
        self.timer = None;
        match self.link {
            Link::None => {}
            Link::Up { .. } => {
                if now >= self.read_deadline() {
                    self.drop_connection(now, out);
                } else if now >= self.ping_deadline() {
                    self.send(now, ClientFrame::Ping, out);
                }
                self.advance_probe(now, out);
            }
            Link::Waiting { until } => {
                if now >= self.expiry_deadline() {
                    self.expire(out);
                } else if now >= until {
                    self.connect_to_next(now, out);
                }
            }
            Link::Connecting { deadline, .. } | Link::Attaching { deadline, .. } => {
                if now >= self.expiry_deadline() {
                    out.push(Effect::Disconnect);
                    self.expire(out);
                } else if now >= deadline {
                    self.drop_connection(now, out);
                }
            }
        }
    }

    /// Sets the timer to the earliest deadline, unless the timer will already fire by then.
    pub(super) fn set_timer(&mut self, now: Time, out: &mut Vec<Effect>) {
        let at = match self.link {
            Link::None => return,
            Link::Up { .. } => {
                let probe = self.probe.as_ref().map_or(Time(u64::MAX), Probe::due);
                self.read_deadline().min(self.ping_deadline()).min(probe)
            }
            Link::Waiting { until: at }
            | Link::Connecting { deadline: at, .. }
            | Link::Attaching { deadline: at, .. } => at.min(self.expiry_deadline()),
        };
        // After a process pause, the deadline may be in the past.
        let at = at.max(now);
        if self.timer.is_none_or(|set| at < set) {
            self.timer = Some(at);
            out.push(Effect::SetTimer { at });
        }
    }

    pub(super) const fn timeout_us(&self) -> u64 {
        self.timeout_ms as u64 * 1_000
    }

    /// When the client drops the connection if nothing more arrives.
    fn read_deadline(&self) -> Time {
        self.last_received_at.plus(self.timeout_us() * 2 / 3)
    }

    /// When the client sends a ping if it has sent nothing else.
    fn ping_deadline(&self) -> Time {
        self.last_sent_at
            .plus((self.timeout_us() / 3).min(PING_INTERVAL_US_MAX))
    }

    /// Returns when the client declares the session expired on its own. A session that was never
    /// granted cannot expire.
    fn expiry_deadline(&self) -> Time {
        match self.id {
            SessionId::NONE => Time(u64::MAX),
            _ if !self.config.bugs.expires_without_server() => Time(u64::MAX),
            _ => self.last_received_at.plus(self.timeout_us() * 4 / 3),
        }
    }
}
