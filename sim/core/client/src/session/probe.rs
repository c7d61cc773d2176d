//! Probes for a read-write server while the session is attached to a read-only one.
//!
//! A probe, or *trial*, is a second connection whose connect request does not allow read-only mode.
//! A server without a quorum closes it, and the next server is tried after a backoff. A server that
//! accepts it takes over the session.
//!
//! Source: `ClientCnxn.SendThread.pingRwServer` in ZooKeeper 3.9, which uses the same backoff.

use super::{Link, Session};
use crate::Effect;
use zabsim_types::{ClientFrame, ServerFrame, ServerId, SessionId, Time};

/// The initial backoff between probes, in microseconds (`minPingRwTimeout`).
const BACKOFF_US_MIN: u64 = 100_000;
/// The maximum backoff between probes, in microseconds (`maxPingRwTimeout`).
const BACKOFF_US_MAX: u64 = 60_000_000;

/// The state of the search for a read-write server.
#[derive(Debug)]
pub(super) struct Probe {
    /// The delay after the next failed probe, in microseconds.
    backoff_us: u64,
    /// When the next probe starts, or when the current one times out.
    due: Time,
    /// The server being probed, or `None` between probes.
    trial: Option<ServerId>,
}

impl Probe {
    pub(super) fn new(now: Time) -> Probe {
        Probe {
            backoff_us: BACKOFF_US_MIN,
            due: now.plus(BACKOFF_US_MIN),
            trial: None,
        }
    }

    /// When `advance_probe` must next run.
    pub(super) fn due(&self) -> Time {
        self.due
    }
}

impl Session {
    /// Starts a probe or times out the current one, if either is due.
    pub(super) fn advance_probe(&mut self, now: Time, out: &mut Vec<Effect>) {
        let (Link::Up { server: current }, Some(probe)) = (self.link, &self.probe) else {
            return;
        };
        if now < probe.due {
            return;
        }
        if probe.trial.is_some() {
            out.push(Effect::TrialEnd);
            return self.on_trial_failed(now);
        }
        let servers = &self.config.servers;
        let count = servers.len();
        let Some(step) = (0..count).find(|i| servers[(self.next_server + i) % count] != current)
        else {
            // There is no other server to probe. The read-only server will disconnect its clients
            // when it regains a quorum.
            return self.on_trial_failed(now);
        };
        let index = (self.next_server + step) % count;
        let server = servers[index];
        self.next_server = (index + 1) % count;
        let deadline = now.plus(self.timeout_us() / count as u64);
        if let Some(probe) = &mut self.probe {
            probe.trial = Some(server);
            probe.due = deadline;
        }
        out.push(Effect::Try { server });
    }

    pub(super) fn on_trial_connected(&mut self, out: &mut Vec<Effect>) {
        if self.probed_server().is_some() {
            let request = self.connect_request(false);
            out.push(Effect::TrialSend(ClientFrame::Connect(request)));
        }
    }

    /// Schedules the next probe after a failed one, and doubles the backoff.
    pub(super) fn on_trial_failed(&mut self, now: Time) {
        if let Some(probe) = &mut self.probe {
            probe.trial = None;
            probe.due = now.plus(probe.backoff_us);
            probe.backoff_us = (2 * probe.backoff_us).min(BACKOFF_US_MAX);
        }
    }

    /// Handles the probed server's response to the connect request. If the server accepts the
    /// session, the probe's connection replaces the main one.
    pub(super) fn on_trial_frame(&mut self, now: Time, frame: ServerFrame, out: &mut Vec<Effect>) {
        let Some(server) = self.probed_server() else {
            return; // A late frame from an abandoned probe.
        };
        let session_id = self.reattach_id();
        match frame {
            ServerFrame::Connected(reply) if reply.timeout_ms == 0 => {
                // A read-write server reports that the session has expired.
                self.last_received_at = now;
                out.push(Effect::Disconnect);
                self.stop_probing(out);
                self.fail_in_flight(out);
                self.expire(out);
            }
            ServerFrame::Connected(reply)
                if !reply.read_only
                    && (session_id == SessionId::NONE || session_id == reply.session) =>
            {
                self.last_received_at = now;
                self.fail_in_flight(out);
                out.push(Effect::TrialTake);
                self.complete_handshake(now, server, reply, session_id != SessionId::NONE, out);
            }
            _ => {
                out.push(Effect::TrialEnd);
                self.on_trial_failed(now);
            }
        }
    }

    /// Cancels the search because the main connection is closing.
    pub(super) fn stop_probing(&mut self, out: &mut Vec<Effect>) {
        if self.probed_server().is_some() {
            out.push(Effect::TrialEnd);
        }
        self.probe = None;
    }

    fn probed_server(&self) -> Option<ServerId> {
        self.probe.as_ref().and_then(|probe| probe.trial)
    }
}
