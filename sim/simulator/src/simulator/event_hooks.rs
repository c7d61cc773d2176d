//! Passes the servers' and clients' events to their two observers. The *nemesis* fires the faults
//! that an event triggers. The *step checks* verify the protocol's invariants after each event.
//!
//! `server` and `client` are zero-based indexes. `quiescence.rs` defines a *quiet* and an *idle*
//! ensemble.

use super::{Simulator, ensemble_view};
use crate::environment::network::Node;
use crate::environment::real_time;
use crate::faults::damage_budget::Damage;
use crate::faults::{
    EventKind, ProtocolEvent, disk_event, note_name, note_peer, service_note_name, sync_marks,
};
use zabsim_invariants::{Checks, ClientEvent, Files, Observed, Restless};
use zabsim_server::{ConnId, Effect, Input, Stage};
use zabsim_types::{ClientFrame, ErrorCode, Op, ServerFrame, ServerId, Time};

impl Simulator {
    // Fault triggers.

    /// Whether protocol events must be passed to [`Self::fire_triggers`].
    #[inline]
    pub(super) fn observes_events(&self) -> bool {
        self.landmarks.is_some() || self.nemesis.has_event_triggers()
    }

    /// Fires the faults that wait for an input that a server is about to receive.
    pub(super) fn fire_input_triggers(&mut self, server: usize, input: &zab::Input) {
        match input {
            zab::Input::Message { link, message } => {
                let peer = self.net.other_end(link.0 as u32, server as Node);
                let kind = EventKind::Receive(message.name());
                self.fire_triggers(server, Some(ServerId(peer as u8 + 1)), kind);
            }
            zab::Input::Notification { from, .. } => {
                let kind = EventKind::Receive("NOTIFICATION");
                self.fire_triggers(server, Some(ServerId(from.0)), kind);
            }
            _ => {}
        }
    }

    /// Fires the faults that wait for an effect that is about to be performed.
    pub(super) fn fire_effect_triggers(&mut self, server: usize, effect: &Effect) {
        let (peer, kind) = match effect {
            Effect::Zab(zab::Effect::Send { link, message }) => {
                let peer = self.net.other_end(link.0 as u32, server as Node);
                let kind = EventKind::Send(message.name());
                (Some(ServerId(peer as u8 + 1)), kind)
            }
            Effect::Zab(zab::Effect::Notify { to, .. }) => {
                (Some(ServerId(to.0)), EventKind::Send("NOTIFICATION"))
            }
            Effect::Zab(zab::Effect::Disk(op)) => {
                let (op, file) = disk_event(op);
                (None, EventKind::Disk { op, file })
            }
            Effect::Zab(zab::Effect::Note(note)) => {
                if let zab::Note::SyncChosen { kind, source, .. } = note {
                    let (kind, from_disk) = sync_marks(*kind, *source);
                    for mark in [Some(kind), from_disk].into_iter().flatten() {
                        self.fire_triggers(server, note_peer(note), EventKind::Note(mark));
                    }
                }
                (note_peer(note), EventKind::Note(note_name(note)))
            }
            Effect::Zab(zab::Effect::Fatal { .. }) => (None, EventKind::Note("fatal")),
            Effect::Note(note) => {
                if matches!(note, zabsim_server::Note::SessionExpiring { .. }) {
                    self.fire_triggers(server, None, EventKind::Note("session-expired"));
                }
                (None, EventKind::Note(service_note_name(note)))
            }
            _ => return,
        };
        self.fire_triggers(server, peer, kind);
    }

    /// Fires the faults that wait for a client's response or watch notification. `kind` builds the
    /// event from the client's one-based number.
    pub(super) fn fire_client_triggers(
        &mut self,
        client: usize,
        kind: fn(u32) -> EventKind<'static>,
    ) {
        if self.nemesis.has_event_triggers()
            && let Some(server) = self.clients[client].attached_to()
        {
            let kind = kind(client as u32 + 1);
            self.fire_triggers(usize::from(server.0) - 1, None, kind);
        }
    }

    /// Fires the faults that wait for this protocol event. `peer` is the other server that the
    /// event involves, if any.
    #[inline]
    pub(super) fn fire_triggers(
        &mut self,
        server: usize,
        peer: Option<ServerId>,
        kind: EventKind<'_>,
    ) {
        if self.landmarks.is_some() {
            self.observe_protocol_landmark(server, peer, kind);
        }
        if self.nemesis.waits_for(&kind, self.now) {
            self.notify_nemesis(server, peer, kind);
        }
    }

    /// Passes the event to the nemesis and fires the faults that the nemesis returns.
    #[inline(never)]
    fn notify_nemesis(&mut self, server: usize, peer: Option<ServerId>, kind: EventKind<'_>) {
        let event = ProtocolEvent {
            at: self.now,
            server: self.servers[server].id,
            peer,
            kind,
        };
        let ensemble_view = ensemble_view!(self);
        let faults = self.nemesis.observe(&event, &ensemble_view);
        let ends = event.ends();
        for fault in faults {
            self.fire_fault(fault, ends);
        }
    }

    // Step checks.

    /// Passes an observation to the checks. A violation ends the run after the current event. A
    /// sample of the calls is timed for the report, which never affects the run.
    #[inline]
    pub(super) fn check_observation(&mut self, server: usize, observed: &Observed<'_>) {
        if !self.checks_invariants {
            return;
        }
        let id = self.servers[server].id;
        self.observations += 1;
        if self.observations.is_multiple_of(SAMPLE_INTERVAL) {
            let start = real_time::now();
            self.checks.observe(self.now, id, observed);
            self.sampled_checks_ns += (start.elapsed().as_nanos() as u64).min(SAMPLE_NS_MAX);
        } else {
            self.checks.observe(self.now, id, observed);
        }
        self.violated |= self.checks.is_violated();
    }

    /// Passes a server's effect to the checks before it is performed. Closing a link to a peer and
    /// leaving a role are also reported as `Restless`, because they must not happen in a quiet
    /// ensemble.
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
                    self.check_observation(server, &Observed::Restless(what, self.is_quiet()));
                }
            }
            Effect::Zab(zab::Effect::RoleChanged(role)) => {
                if self.servers[server].serves() && role.phase != zab::Phase::Broadcast {
                    let quiet = self.is_quiet();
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
                .set_apply_scheduled(self.servers[server].id, true),
            Effect::Note(note) => self.check_observation(server, &Observed::Service(note)),
            Effect::Frame { conn, frame } => {
                if let ServerFrame::Reply {
                    xid,
                    result: Err(ErrorCode::NewConfigNoQuorum),
                    ..
                } = **frame
                {
                    let what = ClientEvent::RefusesMembers(*conn, xid, self.disturbed_at);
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
                let quiet = self.is_quiet() && self.net.is_open(link, self.net.initiator(link));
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
        self.checks.steps(self.servers[server].id, clock);
        let what = match input {
            Input::ClientFrame { conn, frame } => {
                if let ClientFrame::Request {
                    xid,
                    op: op @ Op::Reconfig { .. },
                } = &**frame
                    && self.is_quiet()
                    && self.is_idle()
                {
                    let what = ClientEvent::AskedInQuiet(*conn, *xid, op, self.disturbed_at);
                    self.check_observation(server, &Observed::Client(&what));
                }
                ClientEvent::Asks(*conn, frame)
            }
            Input::ClientClosed { conn } => ClientEvent::Gone(*conn),
            Input::Timer(timer) => {
                self.check_idle(server);
                ClientEvent::Wakes(*timer)
            }
            Input::Run(Stage::Apply) => {
                return self
                    .checks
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

    /// Reports each of the server's connections to the checks if the ensemble has no work left. A
    /// request that is still pending at such a time will never get a response.
    fn check_idle(&mut self, server: usize) {
        if self.is_recorded && self.is_idle() {
            let quiet = self.is_quiet();
            for link in self.net.live_at(server as Node).to_vec() {
                let what = ClientEvent::Idles(ConnId(u64::from(link)), quiet);
                self.check_observation(server, &Observed::Client(&what));
            }
        }
    }

    /// Reports that a client dropped its connection because of an invalid frame.
    pub(super) fn check_dropped_connection(&mut self, client: usize, link: u32, reason: &str) {
        let server = self.net.other_end(link, self.client_node(client)) as usize;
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

    /// Reports a disk failure when the server receives it. A paused server receives it only after
    /// it resumes.
    pub(super) fn check_failure(&mut self, server: usize, input: &Input) {
        if let Input::Zab(zab::Input::DiskFailed { .. }) = input {
            self.check_observation(server, &Observed::DiskFailed);
        }
    }

    /// Checks the files that a restart would read after a crash.
    pub(super) fn check_disk_after_crash(&mut self, server: usize) {
        self.check_disk(server, Checks::at_crash);
    }

    /// Runs `check` on the files that a restart would read.
    fn check_disk(&mut self, server: usize, check: fn(&mut Checks, Time, ServerId, &Files)) {
        if !self.checks_invariants {
            return;
        }
        let start = real_time::now();
        let process = &mut self.servers[server];
        check(
            &mut self.checks,
            self.now,
            process.id,
            process.disk.durable(),
        );
        self.disk_checks_ns += start.elapsed().as_nanos() as u64;
        self.violated |= self.checks.is_violated();
    }

    /// Reports that a server's durable data is about to be destroyed.
    pub(super) fn notify_checks_of_damage(&mut self, server: usize, damage: Damage) {
        self.servers[server].damaged = true;
        self.check_observation(server, &Observed::Damaged(damage));
    }

    /// Clears a server's damaged flag after a leader has synchronized it. The leader may be
    /// reporting a synchronization from before the damage, so the disk must also meet two
    /// conditions. It must have the `Initialized` file, which allows the server to vote, and it
    /// must have no flipped bit.
    pub(super) fn mark_resynchronized(&mut self, server: usize) {
        let process = &mut self.servers[server];
        let marked = process
            .disk
            .durable()
            .contains_key(&zab::FileName::Initialized);
        if process.damaged && marked && !process.disk.is_corrupt() {
            process.damaged = false;
            self.check_observation(server, &Observed::Resynchronized);
        }
    }

    /// Estimates the real time spent in step checks, in nanoseconds.
    pub(crate) fn checks_ns(&self) -> u64 {
        self.sampled_checks_ns * SAMPLE_INTERVAL + self.disk_checks_ns
    }
}

/// One observation in this many is timed.
const SAMPLE_INTERVAL: u64 = 64;

/// Upper limit for one timing sample, in nanoseconds. A longer sample means that the thread was
/// preempted, and the estimate would multiply that delay by `SAMPLE_INTERVAL`.
const SAMPLE_NS_MAX: u64 = 50_000;
