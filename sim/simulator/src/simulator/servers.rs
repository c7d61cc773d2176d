//! Event handlers for servers. They start, crash and pause processes, and deliver inputs. `server`
//! is a zero-based index.
//!
//! A *step* handles one input and produces *effects*, which the simulator performs one by one.
//! Examples are sends, disk writes and notes. A *note* reports an event inside the server.

mod data_loss;
mod inspect;

use super::Simulator;
use super::backend::Crash;
use crate::environment::event_queue::Event;
use crate::environment::host_event::HostOrder;
use crate::environment::network::{Datagram, Item, LinkKind};
use crate::environment::server_process::{
    DeferredEvent, PendingCrash, TIMERS, stage_slot, timer_slot,
};
use crate::faults::sync_marks;
use crate::plan::Unsynced;
use crate::record::trace::{Actor, Entry, ProcessEvent};
use std::collections::VecDeque;
use zab::{Note, PeerId};
use zabsim_invariants::Observed;
use zabsim_server::{Effect, Input};
use zabsim_types::run::Topic;
use zabsim_types::timeline::TimelineEvent;
use zabsim_types::{ServerId, diagnosis};

impl Simulator {
    /// Starts a server that is down.
    pub(crate) fn start_server(&mut self, server: usize) {
        if self.has_lost_all_data() {
            self.form_new_ensemble();
        }
        let process = &mut self.servers[server];
        assert!(!process.is_up(), "{} is already running", process.id);
        process.state_machine = Some(self.software.start(&process.config));
        process.fatal = None;
        process.start_at = None;
        let id = process.id;
        let had_crashed = process.incarnation > 0;
        self.record_disturbance();
        self.record(Actor::Server(id.0), &Entry::Process(ProcessEvent::Starts));
        if had_crashed {
            self.log_event(Topic::Process, id, &TimelineEvent::Restarted);
        }
        self.check_observation(server, &Observed::Booted);
        self.backend.boot(self, server);
    }

    /// Passes an input to a server, or queues it while the server is paused.
    pub(crate) fn server_input(&mut self, server: usize, input: Input) {
        let process = &mut self.servers[server];
        if process.state_machine.is_none() {
            return;
        }
        if process.pause_count > 0 {
            process.inbox.push_back(DeferredEvent::Input(input));
            return;
        }
        self.step_server(server, input);
    }

    /// Handles a timer event, or queues it while the server is paused.
    pub(super) fn server_timer(&mut self, server: usize, slot: u8, generation: u32) {
        let process = &mut self.servers[server];
        if process.pause_count > 0 {
            process
                .inbox
                .push_back(DeferredEvent::Timer { slot, generation });
            return;
        }
        let event = |generation| Event::ServerTimer {
            server: server as u8,
            timer: slot,
            generation,
        };
        let timer = &mut process.timers[usize::from(slot)];
        if timer.fires(&mut self.queue, &process.clock, self.now, generation, event) {
            self.server_input(server, Input::Timer(TIMERS[usize::from(slot)]));
        }
    }

    /// Passes an input to the server's state machine and performs the resulting effects.
    fn step_server(&mut self, server: usize, input: Input) {
        let actor = Actor::Server(self.servers[server].id.0);
        self.record(actor, &Entry::ServerInput(&input));
        self.check_failure(server, &input);
        let stepping_server = self.stepping_server.replace(server);
        if self.observes_events()
            && let Input::Zab(input) = &input
        {
            self.fire_input_triggers(server, input);
        }
        let local = zab::Time(self.servers[server].clock.read(self.now));
        self.check_input(server, local, &input);
        let opened = match input {
            Input::ClientOpened { conn } if self.external.is_some() => {
                let client = self.net.initiator(conn.0 as u32);
                self.client_address(client).map(|address| (conn, address))
            }
            _ => None,
        };
        let mut effects = std::mem::take(&mut self.server_effects);
        let process = &mut self.servers[server];
        if let Some(machine) = process.state_machine.as_mut() {
            machine.step(local, input, &mut effects);
            if let Some((conn, address)) = opened
                && let Some(server) = machine.server_mut()
            {
                server.set_client_address(conn, address);
            }
        }
        self.perform_effects(server, effects.drain(..));
        self.server_effects = effects;
        self.stepping_server = stepping_server;
    }

    /// Performs effects in order. The server can crash or be paused between any two.
    fn perform_effects(&mut self, server: usize, mut effects: impl Iterator<Item = Effect>) {
        let incarnation = self.servers[server].incarnation;
        loop {
            if let Some(crash) = self.servers[server].crash
                && crash.after_effects == 0
            {
                self.crash_server(server, crash.unsynced, crash.restart_after_us);
                return;
            }
            if self.servers[server].incarnation != incarnation {
                return;
            }
            if self.servers[server].pause_count > 0 {
                self.servers[server].remaining_effects.extend(effects);
                return;
            }
            let Some(effect) = effects.next() else {
                break;
            };
            let pending = self.servers[server].crash;
            self.perform_effect(server, effect);
            // Count this effect toward a pending crash, unless this effect triggered the crash.
            if let Some(crash) = &mut self.servers[server].crash
                && pending == Some(*crash)
            {
                crash.after_effects -= 1;
            }
        }
        // A pending crash happens at the end of the step at the latest, even if the step had fewer
        // effects than the crash waits for.
        if let Some(crash) = self.servers[server].crash {
            self.crash_server(server, crash.unsynced, crash.restart_after_us);
        }
    }

    /// Adds an effect to the trace, passes it to the fault triggers and the checks, and performs
    /// it.
    fn perform_effect(&mut self, server: usize, effect: Effect) {
        let id = self.servers[server].id;
        self.record(Actor::Server(id.0), &Entry::ServerEffect(&effect));
        if self.observes_events() {
            self.fire_effect_triggers(server, &effect);
        }
        self.check_effect(server, &effect);
        match effect {
            Effect::Zab(effect) => self.perform_zab_effect(server, effect),
            Effect::SetTimer { timer, at } => {
                let slot = timer_slot(timer);
                let process = &mut self.servers[server];
                process.timers[slot].set(
                    &mut self.queue,
                    &process.clock,
                    self.now,
                    at.0,
                    |generation| Event::ServerTimer {
                        server: server as u8,
                        timer: slot as u8,
                        generation,
                    },
                );
            }
            Effect::Schedule(stage) => {
                let process = &mut self.servers[server];
                let slot = &mut process.stages[stage_slot(stage)];
                let mut delay = slot.stream.range(self.plan.climate.stage_us);
                for (_, extra) in &slot.delays {
                    delay += slot.stream.range(*extra);
                }
                let event = Event::RunStage {
                    server: server as u8,
                    stage: stage_slot(stage) as u8,
                    incarnation: process.incarnation,
                };
                self.queue.push(self.now.plus(delay), event);
            }
            Effect::Frame { conn, frame } => {
                self.send_server_frame(server as u32, conn.0 as u32, frame);
            }
            Effect::CloseClient { conn } => {
                self.net
                    .close_gracefully(&mut self.queue, self.now, conn.0 as u32, server as u32);
            }
            Effect::Note(note) => self.handle_service_note(server, &note),
        }
    }

    fn perform_zab_effect(&mut self, server: usize, effect: zab::Effect) {
        let (now, node) = (self.now, server as u32);
        match effect {
            zab::Effect::Notify { to, notification } => {
                let datagram = Datagram {
                    from: node,
                    to: node_of(to),
                    notification,
                    number: self
                        .recorder
                        .as_ref()
                        .map_or(0, |recorder| recorder.last_message()),
                };
                self.net.notify(&mut self.queue, now, datagram);
                if self.net.has_election_storm() {
                    self.livelock.get_or_insert(diagnosis!(
                        "election-storm",
                        "election messages multiply without bound at {now}"
                    ));
                }
            }
            zab::Effect::Connect { peer } => {
                let to = node_of(peer);
                self.net
                    .connect(&mut self.queue, now, LinkKind::Zab, node, to);
            }
            zab::Effect::Send { link, message } => {
                let item = Item::Zab(message);
                self.net
                    .send(&mut self.queue, now, link.0 as u32, node, item);
            }
            zab::Effect::CloseLink { link } => {
                self.net.close(&mut self.queue, now, link.0 as u32, node);
            }
            zab::Effect::Disk(op) => {
                let process = &mut self.servers[server];
                if let Some(due) = process.disk.submit(now, op, &self.plan.climate) {
                    let event = Event::DiskCompletion {
                        server: server as u8,
                        incarnation: process.incarnation,
                    };
                    self.queue.push(due, event);
                }
            }
            zab::Effect::RoleChanged(role) => self.role_changed(server, role),
            zab::Effect::Fatal { reason } => self.server_stopped(server, &reason.to_string()),
            zab::Effect::Note(note) => self.handle_zab_note(server, &note),
            zab::Effect::SetTimer { .. }
            | zab::Effect::Deliver { .. }
            | zab::Effect::SyncDone { .. }
            | zab::Effect::SyncLost { .. }
            | zab::Effect::Restore { .. }
            | zab::Effect::BeginSnapshot { .. }
            | zab::Effect::AbandonSnapshot { .. }
            | zab::Effect::RequestReceived { .. }
            | zab::Effect::FromLearner { .. }
            | zab::Effect::FromLeader { .. } => {
                unreachable!("the server handles its peer's application effects internally")
            }
        }
    }

    /// Stores a server's new role and adds it to the timeline.
    pub(super) fn role_changed(&mut self, server: usize, role: zab::Role) {
        let process = &mut self.servers[server];
        let (id, before) = (process.id, process.role);
        process.role = role;
        self.disturbed_at = self.now;
        if role.state != zab::PeerState::Leading {
            process.established = None;
            process.synchronizing.clear();
        }
        if role.phase == zab::Phase::Broadcast {
            process.failed_starts = 0;
        }
        // Skip the timeline entry if a step-down has just added one, which includes the reason.
        let is_logged = self.records.timeline.last().is_some_and(|line| {
            line.at == self.now && line.topic == Topic::Role && line.who == id.to_string()
        });
        let is_logged = is_logged && role.state == zab::PeerState::Looking;
        if role.state != before.state && !is_logged {
            let event = match (role.state, role.leader.map(|leader| ServerId(leader.0))) {
                (zab::PeerState::Looking, _) => TimelineEvent::Looking { reason: None },
                (zab::PeerState::Leading, _) => TimelineEvent::Elected,
                (zab::PeerState::Following, Some(leader)) => TimelineEvent::Following { leader },
                (zab::PeerState::Observing, Some(leader)) => TimelineEvent::Observing { leader },
                (state, None) => return self.log_text(Topic::Role, id, format!("{state:?}")),
            };
            self.log_event(Topic::Role, id, &event);
        }
    }

    /// Updates the list of voters after the server `by` reported a membership change in `note`, and
    /// adds a timeline entry.
    pub(super) fn voters_changed(&mut self, by: ServerId, note: &Note) {
        self.record_disturbance();
        self.voters = self.memberships.voters();
        let voters = &self.voters;
        let ids = self.servers.iter().map(|server| server.id);
        self.non_voters = ids.filter(|id| !voters.contains(id)).collect();
        let what = match note {
            Note::ConfigurationPending(config) => format!("proposes the configuration {config}"),
            Note::ConfigurationActive(config) => format!("activates the configuration {config}"),
            _ => format!(
                "discards the pending configuration and keeps {}",
                self.memberships.active()
            ),
        };
        self.log_text(Topic::Leader, by, what);
    }

    /// Updates the damage budget, membership, committed log, coverage and timeline from a ZAB note.
    fn handle_zab_note(&mut self, server: usize, note: &Note) {
        let id = self.servers[server].id;
        self.damage_budget.observe(id, note);
        if self.memberships.observe(note) {
            self.voters_changed(id, note);
        }
        if self.servers[server].role.state == zab::PeerState::Leading {
            // The invariant checks have already seen this note, so reuse the transactions that they
            // decoded.
            for (txn, decoded) in self.checks.decoded() {
                self.log.cache_decoded(&txn, decoded);
            }
            self.log.observe(note);
        }
        match note {
            Note::Established { epoch, .. } => {
                self.servers[server].established = Some(*epoch);
                self.mark_resynchronized(server);
                self.records.elections += 1;
                self.log_event(
                    Topic::Leader,
                    id,
                    &TimelineEvent::LeaderEstablished { epoch: epoch.0 },
                );
            }
            Note::SyncChosen {
                learner,
                kind,
                source,
                ..
            } => {
                let (name, from_disk) = sync_marks(*kind, *source);
                self.count_mark(name);
                if let Some(mark) = from_disk {
                    self.count_mark(mark);
                }
                self.servers[server]
                    .synchronizing
                    .insert(ServerId(learner.0));
                self.log_text(
                    Topic::Recovery,
                    ServerId(learner.0),
                    // Omit the prefix `sync-` of the mark's name.
                    format!("synchronizes with {id}: {}", &name[5..]),
                );
            }
            Note::LearnerUpToDate { learner } => {
                self.servers[server]
                    .synchronizing
                    .remove(&ServerId(learner.0));
                self.mark_resynchronized(usize::from(learner.0) - 1);
            }
            Note::SteppedDown { reason } => {
                self.record_step_down(reason);
                let reason = reason.to_string();
                let event = match self.servers[server].role.state {
                    zab::PeerState::Leading => TimelineEvent::SteppedDown { reason },
                    _ => TimelineEvent::Looking {
                        reason: Some(reason),
                    },
                };
                self.log_event(Topic::Role, id, &event);
            }
            Note::Truncated { to } => {
                self.log_text(Topic::Recovery, id, format!("truncates its log to {to}"));
            }
            Note::Recovered {
                last, torn_bytes, ..
            } => {
                let torn = match torn_bytes {
                    0 => String::new(),
                    bytes => format!(", discarding {bytes} torn bytes"),
                };
                self.log_text(
                    Topic::Recovery,
                    id,
                    format!("recovers from disk up to {last}{torn}"),
                );
            }
            Note::SnapshotInstalled { .. } => self.count_mark("snapshot-installed"),
            Note::SnapshotTaken { .. } => self.count_mark("snapshot-taken"),
            // A server that started with a blank disk has been synchronized.
            Note::Mark("blank-ready") => {
                self.count_mark("blank-ready");
                self.mark_resynchronized(server);
            }
            Note::Mark(name) => self.count_mark(name),
            _ => {}
        }
    }

    /// Updates the applied zxid, coverage and timeline from a note of the service layer.
    fn handle_service_note(&mut self, server: usize, note: &zabsim_server::Note) {
        let id = self.servers[server].id;
        match note {
            zabsim_server::Note::Applied { zxid, .. } | zabsim_server::Note::Restored { zxid } => {
                self.servers[server].applied = *zxid;
            }
            zabsim_server::Note::SessionExpiring { session } => {
                self.count_mark("session-expired");
                let event = TimelineEvent::LeaderExpiredSession {
                    session: *session,
                    owner: None,
                    superseded: false,
                };
                self.log_event(Topic::Session, id, &event);
            }
            zabsim_server::Note::RefusedFromFuture { .. } => self.count_mark("refused-from-future"),
            zabsim_server::Note::SessionMoved { .. } => self.count_mark("session-moved"),
            zabsim_server::Note::Mark(name) => self.count_mark(name),
        }
    }

    /// Counts a visit to a coverage mark, which is a named, rarely executed code path.
    pub(crate) fn count_mark(&mut self, mark: &'static str) {
        *self.records.reached.entry(mark).or_default() += 1;
    }

    /// Handles a server's fatal error. The server stops, and restarts with exponential backoff.
    pub(super) fn server_stopped(&mut self, server: usize, reason: &str) {
        let process = &mut self.servers[server];
        let id = process.id;
        process.failed_starts += 1;
        // The backoff starts from at least 1 ms, and doubles with each of the first 8 failures.
        let restart = process
            .restart_stream
            .range(self.plan.climate.restart_us)
            .max(1_000);
        let wait = restart << process.failed_starts.min(8);
        self.log_text(Topic::Process, id, format!("stops: {reason}"));
        self.count_mark("fatal");
        self.damage_budget.fatal(id);
        self.servers[server].fatal = Some(reason.to_string());
        self.crash_server(server, Unsynced::Kept, Some(wait));
        if self.healed {
            self.replace_bad_disk(server);
        }
    }

    /// Crashes a server if it is up. With `Unsynced::Kept` only the process crashes, and otherwise
    /// its machine does too. The server restarts after `restart_after_us`, or stays down if that is
    /// `None`.
    pub(crate) fn crash_server(
        &mut self,
        server: usize,
        unsynced: Unsynced,
        restart_after_us: Option<u64>,
    ) {
        let process = &mut self.servers[server];
        if !process.is_up() {
            return;
        }
        let id = process.id;
        process.end_incarnation();
        self.disturbed_at = self.now;
        let Crash { disk, termination } = self.backend.crash(self, server, unsynced);
        self.net
            .terminate(&mut self.queue, self.now, server as u32, termination);
        self.record(Actor::Server(id.0), &Entry::Process(ProcessEvent::Crashes));
        let event = TimelineEvent::Crashed {
            disk: Some(disk),
            in_flight: 0,
        };
        self.log_event(Topic::Death, id, &event);
        self.check_observation(server, &Observed::Crashed);
        self.check_disk_after_crash(server);
        if let Some(after) = restart_after_us {
            self.start_server_at(server, after);
        }
        self.inject_deferred_damage(server);
    }

    /// Schedules the start of a crashed server in `after_us` microseconds.
    pub(crate) fn start_server_at(&mut self, server: usize, after_us: u64) {
        let at = self.now.plus(after_us);
        let process = &mut self.servers[server];
        process.start_at = Some(at);
        let event = Event::RestartServer {
            server: server as u8,
            incarnation: process.incarnation,
        };
        self.queue.push(at, event);
    }

    /// Schedules a crash after a number of further effects.
    pub(crate) fn crash_after(&mut self, server: usize, crash: PendingCrash) {
        self.servers[server].crash = Some(crash);
    }

    /// Pauses a server. It stays paused until every call has been matched by `resume_server`.
    pub(crate) fn pause_server(&mut self, server: usize) {
        self.servers[server].pause_count += 1;
        self.order_host(server, HostOrder::Pause);
        let id = self.servers[server].id;
        self.record(Actor::Server(id.0), &Entry::Process(ProcessEvent::Pauses));
        self.record_disturbance();
        self.check_observation(server, &Observed::Paused(true));
    }

    /// Ends one pause. After the last one, the server finishes its interrupted step and then
    /// processes its queued inputs.
    pub(crate) fn resume_server(&mut self, server: usize) {
        let process = &mut self.servers[server];
        assert!(process.pause_count > 0, "{} is not paused", process.id);
        process.pause_count -= 1;
        let id = process.id;
        self.record(Actor::Server(id.0), &Entry::Process(ProcessEvent::Resumes));
        self.record_disturbance();
        if self.servers[server].pause_count == 0 {
            self.check_observation(server, &Observed::Paused(false));
        }
        let remaining_effects: VecDeque<Effect> =
            std::mem::take(&mut self.servers[server].remaining_effects);
        // Mark the server as stepping, so that a crash that an effect triggers occurs after that
        // effect.
        let stepping_server = self.stepping_server.replace(server);
        self.perform_effects(server, remaining_effects.into_iter());
        self.stepping_server = stepping_server;
        self.order_host(server, HostOrder::Resume);
        while self.servers[server].pause_count == 0 {
            match self.servers[server].inbox.pop_front() {
                Some(DeferredEvent::Input(input)) => self.server_input(server, input),
                Some(DeferredEvent::Timer { slot, generation }) => {
                    self.server_timer(server, slot, generation);
                }
                None => break,
            }
        }
    }
}

/// Returns the network node of a ZAB peer.
pub(super) fn node_of(peer: PeerId) -> u32 {
    u32::from(peer.0) - 1
}
