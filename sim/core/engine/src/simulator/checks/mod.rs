//! Passes the servers' events to the *step checks*, which verify the protocol's invariants.
//!
//! `server` and `client` are zero-based indexes. `quiescence.rs` defines a *quiet* and an *idle*
//! ensemble.

mod crash_states;
mod progress;
mod quiescence;
mod segment_boundary;
mod state;

pub use state::StepChecks;

use crate::environment::network::Node;
use crate::simulator::Checker;
use zabsim_invariants::{Checks, ClientEvent, Files, Observed, ProgressEvent, Restless};
use zabsim_server::{ConnId, Effect, Input, Stage};
use zabsim_types::{ClientFrame, ErrorCode, Op, ServerFrame, ServerId, Time};

impl Checker<'_> {
    /// Passes an observation to the checks. A violation ends the run after the current event.
    #[inline]
    pub(super) fn check_observation(&mut self, server: usize, observed: &Observed<'_>) {
        if self
            .checks
            .observe(self.now, self.servers[server].id, observed)
        {
            self.control.halt_at_violation();
        }
    }

    /// Passes a server's effect to the checks before it is performed. Closing a link to a peer and
    /// leaving a role are also reported as `Restless`, because they must not happen in a quiet
    /// ensemble.
    #[inline]
    pub(super) fn check_effect(&mut self, server: usize, effect: &Effect) {
        match effect {
            Effect::Zab(zab::Effect::Send { link, message }) => {
                let to = self.net.other_end(link.0 as u32, server as Node);
                let (to, link) = (ServerId(to as u8 + 1), *link);
                self.check_observation(server, &Observed::Sent { to, link, message });
            }
            Effect::Zab(zab::Effect::Disk(op)) => {
                self.check_observation(server, &Observed::Disk(op))
            }
            Effect::Zab(zab::Effect::Note(note)) => {
                self.check_observation(server, &Observed::Zab(note));
                if matches!(note, zab::Note::SnapshotTaken { .. }) {
                    self.check_disk(server, Checks::at_snapshot);
                }
            }
            Effect::Zab(zab::Effect::Fatal { reason }) => {
                self.check_observation(server, &Observed::Fatal(reason));
            }
            Effect::Zab(zab::Effect::CloseLink { link }) => {
                let (link, node) = (link.0 as u32, server as Node);
                if self.net.is_open(link, node) {
                    let other = ServerId(self.net.other_end(link, node) as u8 + 1);
                    let what = Restless::ClosesLink(other);
                    self.check_observation(
                        server,
                        &Observed::Restless(
                            what,
                            self.checks
                                .is_quiet(self.now, self.plan, self.servers, self.faults),
                        ),
                    );
                }
            }
            Effect::Zab(zab::Effect::RoleChanged(role)) => {
                if self.servers[server].serves() && role.phase != zab::Phase::Broadcast {
                    let quiet =
                        self.checks
                            .is_quiet(self.now, self.plan, self.servers, self.faults);
                    self.check_observation(
                        server,
                        &Observed::Restless(Restless::LeavesRole, quiet),
                    );
                }
                self.check_observation(server, &Observed::Role(role));
                self.check_disk(server, Checks::at_role_change);
            }
            Effect::Schedule(Stage::Apply) => self
                .checks
                .invariants
                .set_apply_scheduled(self.servers[server].id, true),
            Effect::Note(note) => self.check_observation(server, &Observed::Service(note)),
            Effect::Frame { conn, frame } => {
                if let ServerFrame::Reply {
                    xid,
                    result: Err(ErrorCode::NewConfigNoQuorum),
                    ..
                } = **frame
                {
                    let what = ClientEvent::RefusesMembers(*conn, xid, self.checks.disturbed_at);
                    self.check_observation(server, &Observed::Client(&what));
                }
                self.check_observation(
                    server,
                    &Observed::Client(&ClientEvent::Answers(*conn, frame)),
                );
            }
            Effect::CloseClient { conn } => {
                let link = conn.0 as u32;
                // Closing a connection is harmless if the client has already disconnected. Report
                // the ensemble as not quiet in that case, so that the checks allow the close.
                let quiet = self
                    .checks
                    .is_quiet(self.now, self.plan, self.servers, self.faults)
                    && self.net.is_open(link, self.net.initiator(link));
                self.check_observation(
                    server,
                    &Observed::Client(&ClientEvent::Closes(*conn, quiet)),
                );
            }
            _ => {}
        }
    }

    /// Passes a client-related input to the checks before the server processes it.
    #[inline]
    pub(super) fn check_input(&mut self, server: usize, clock: zab::Time, input: &Input) {
        let id = self.servers[server].id;
        self.checks.invariants.steps(id, clock);
        match input {
            Input::Zab(zab::Input::Message { link, .. }) => {
                let from = self.net.other_end(link.0 as u32, server as Node);
                self.checks
                    .check_progress(self.now, ProgressEvent::Hears(id, ServerId(from as u8 + 1)));
            }
            Input::Zab(zab::Input::Notification { from, .. }) => {
                self.checks
                    .check_progress(self.now, ProgressEvent::Hears(id, ServerId(from.0)));
            }
            _ => {}
        }
        let what = match input {
            Input::ClientFrame { conn, frame } => {
                if let ClientFrame::Request {
                    xid,
                    op: op @ Op::Reconfig { .. },
                } = &**frame
                    && self
                        .checks
                        .is_quiet(self.now, self.plan, self.servers, self.faults)
                    && self.is_idle()
                {
                    let what = ClientEvent::AskedInQuiet(*conn, *xid, op, self.checks.disturbed_at);
                    self.check_observation(server, &Observed::Client(&what));
                }
                ClientEvent::Asks(*conn, frame)
            }
            Input::ClientOpened { conn } => {
                return self.checks.on_connection(self.servers[server].id, *conn);
            }
            Input::ClientClosed { conn } => ClientEvent::Gone(*conn),
            Input::Timer(timer) => {
                self.check_idle(server);
                ClientEvent::Wakes(*timer)
            }
            Input::Run(Stage::Apply) => {
                return self
                    .checks
                    .invariants
                    .set_apply_scheduled(self.servers[server].id, false);
            }
            Input::ExpireSession { session } => ClientEvent::Ends(*session),
            // Report the messages about sessions that other servers send. Skip those on a link that
            // this server has closed, because the server ignores them.
            Input::Zab(zab::Input::Message { link, message })
                if matches!(message, zab::Message::App(_))
                    && self.net.is_open(link.0 as u32, server as Node) =>
            {
                ClientEvent::Told(message)
            }
            _ => return,
        };
        self.check_observation(server, &Observed::Client(&what));
    }

    /// Reports each of the server's connections to the checks if the server is in an idle quorum.
    /// A request that is still pending at such a time waits for something that it does not need.
    fn check_idle(&mut self, server: usize) {
        if self.recorder.is_recording()
            && let Some(busy) = self.outside_idle_quorum(&self.servers[server])
        {
            self.checks.invariants.set_busy_servers(busy);
            let quiet = self
                .checks
                .is_quiet(self.now, self.plan, self.servers, self.faults);
            for link in self.net.live_at(server as Node).to_vec() {
                let what = ClientEvent::Idles(ConnId(u64::from(link)), quiet);
                self.check_observation(server, &Observed::Client(&what));
            }
        }
    }

    /// Reports that a client dropped its connection because of an invalid frame.
    pub(super) fn check_dropped_connection(&mut self, client: usize, link: u32, reason: &str) {
        let server = self.net.other_end(link, self.servers.client_node(client)) as usize;
        let client = self.clients[client].id;
        self.check_observation(
            server,
            &Observed::Client(&ClientEvent::GivenUp(client, reason)),
        );
    }

    /// Reports a disk completion to the checks when it occurs. The data is then durable, even if
    /// the server never receives the completion.
    pub(super) fn check_completion(&mut self, server: usize, input: &zab::Input) {
        if let zab::Input::DiskDone { ticket } = input {
            self.check_observation(server, &Observed::DiskDone(*ticket));
        }
    }

    /// Checks the files that a restart would read after a crash.
    pub(super) fn check_disk_after_crash(&mut self, server: usize) {
        self.check_disk(server, Checks::at_crash);
    }

    /// Runs `check` on the files that a restart would read.
    fn check_disk(&mut self, server: usize, check: fn(&mut Checks, Time, ServerId, &Files)) {
        let (id, disk) = (self.servers[server].id, self.servers.disk(server));
        if self
            .checks
            .timed(|checks| check(checks, self.now, id, disk.durable()))
        {
            self.control.halt_at_violation();
        }
    }
}
