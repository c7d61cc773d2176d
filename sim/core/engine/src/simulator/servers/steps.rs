//! Event handlers for servers. They start, crash and pause processes, and deliver inputs. `server`
//! is a zero-based index.
//!
//! A *step* handles one input and produces *effects*, which the simulator performs one by one.
//! Examples are sends, disk writes and notes. A *note* reports an event inside the server.

use crate::environment::event_queue::Event;
use crate::environment::event_queue::Queue;
use crate::environment::host_event::HostOrder;
use crate::environment::network::{Datagram, Item, LinkKind};
use crate::environment::server_process::{
    DeferredEvent, PendingCrash, STAGES, TIMERS, stage_slot, timer_slot,
};
use crate::record::trace::{Actor, Entry, ProcessEvent};
use crate::simulator::Simulator;
use crate::simulator::host_interface::HostSet;
use crate::simulator::servers::Servers;
use crate::simulator::servers::backend::Crash;
use crate::spec::{KUBELET_BACKOFF_US, KUBELET_FIRST_RESTART_US, Plan, Unsynced};
use std::collections::VecDeque;
use zab::PeerId;
use zabsim_invariants::Observed;
use zabsim_server::{Effect, Input, Stage};
use zabsim_types::run::Topic;
use zabsim_types::timeline::TimelineEvent;
use zabsim_types::{Time, diagnosis};

impl Servers {
    /// Counts a failure of the server, and returns the time until its restart, in microseconds.
    pub fn advance_backoff(
        &mut self,
        plan: &Plan,
        hosts: Option<&dyn HostSet>,
        server: usize,
    ) -> u64 {
        let is_pod = self.server_pod(hosts, server).is_some();
        let process = &mut self.processes[server];
        process.failed_starts += 1;
        let doublings = process.failed_starts.min(8);
        if is_pod {
            let (first_us, max_us) = KUBELET_BACKOFF_US;
            return match doublings {
                1 => KUBELET_FIRST_RESTART_US,
                _ => max_us.min(first_us << (doublings - 2)),
            };
        }
        let first_us = (process.restart_stream).range(plan.environment.restart_us);
        first_us.max(1_000) << doublings
    }

    /// Schedules the start of a crashed server in `after_us` microseconds.
    pub(crate) fn start_server_at(
        &mut self,
        now: Time,
        queue: &mut Queue,
        server: usize,
        after_us: u64,
    ) {
        let at = now.plus(after_us);
        let process = &mut self.processes[server];
        process.start_at = Some(at);
        let event = Event::RestartServer {
            server: server as u8,
            incarnation: process.incarnation,
        };
        queue.push(at, event);
    }

    /// Schedules a crash after a number of further effects.
    pub(crate) fn crash_after(&mut self, server: usize, crash: PendingCrash) {
        self.processes[server].crash = Some(crash);
    }
}

impl Simulator {
    /// Starts a server that is down.
    pub(crate) fn start_server(&mut self, server: usize) {
        if self
            .servers
            .has_lost_all_data(&self.plan, &self.control, &self.faults)
        {
            self.form_new_ensemble(None);
        }
        self.faults.end_outage(self.now, &self.servers, server);
        let process = &mut self.servers.processes[server];
        assert!(!process.is_up(), "{} is already running", process.id);
        let mut machine = self.servers.software.start(&process.config);
        if let Some(server) = machine.server_mut() {
            server.set_access_control(self.plan.ensemble.access_control());
        }
        process.state_machine = Some(machine);
        process.fatal = None;
        process.start_at = None;
        let id = process.id;
        let had_crashed = process.incarnation > 0;
        self.checks.record_disturbance(self.now);
        self.observer()
            .record(Actor::Server(id.0), &Entry::Process(ProcessEvent::Starts));
        if had_crashed {
            self.recorder
                .log_event(self.now, Topic::Process, id, &TimelineEvent::Restarted);
        }
        self.inject(|injector| injector.move_replaced_pod(server));
        self.checker().check_observation(server, &Observed::Booted);
        self.servers.backend.boot(self, server);
    }

    /// Passes an input to a server, or queues it while the server is paused.
    pub(crate) fn server_input(&mut self, server: usize, input: Input) {
        let process = &mut self.servers.processes[server];
        if process.state_machine.is_none() {
            return;
        }
        if process.pause_count > 0 {
            process.inbox.push_back(DeferredEvent::Input(input));
            return;
        }
        self.step_server(server, input);
    }

    /// Delivers an election message.
    pub(in crate::simulator) fn deliver_vote(&mut self, datagram: Datagram) {
        self.recorder.record_vote_arrival(&self.servers, &datagram);
        let input = zab::Input::Notification {
            from: PeerId(self.servers[datagram.from as usize].id.0),
            notification: datagram.notification,
        };
        self.server_input(datagram.to as usize, Input::Zab(input));
    }

    /// Runs the pipeline stage in `slot`, unless the server has crashed since `incarnation`.
    pub(in crate::simulator) fn stage_due(&mut self, server: usize, slot: u8, incarnation: u32) {
        if self.servers[server].incarnation == incarnation {
            let (stage, _) = STAGES[usize::from(slot)];
            self.server_input(server, Input::Run(stage));
        }
    }

    /// Completes a disk operation, unless the server has crashed since `incarnation`. Disk
    /// operations complete even while the process is paused.
    pub(in crate::simulator) fn disk_operation_due(&mut self, server: usize, incarnation: u32) {
        if self.servers[server].incarnation == incarnation {
            self.checker().check_crash_state(server);
            let input = self.servers.processes[server].disk.complete(self.now);
            self.checker().check_completion(server, &input);
            self.server_input(server, Input::Zab(input));
        }
    }

    /// Starts a server that is still down after the crash that began `incarnation`.
    pub(in crate::simulator) fn restart_due(&mut self, server: usize, incarnation: u32) {
        let process = &self.servers[server];
        if process.incarnation == incarnation && !process.is_up() && !process.stays_broken {
            self.start_server(server);
        }
    }

    /// Handles a timer event, or queues it while the server is paused.
    pub(in crate::simulator) fn server_timer(&mut self, server: usize, slot: u8, generation: u32) {
        let process = &mut self.servers.processes[server];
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
        self.observer().record(actor, &Entry::ServerInput(&input));
        if let Input::Zab(zab::Input::DiskFailed { .. }) = input {
            self.servers.processes[server].disk.receive_error();
            self.checker()
                .check_observation(server, &Observed::DiskFailed);
        }
        let stepping_server = self.servers.replace_stepping(Some(server));
        if self.faults.observes_events(&self.recorder)
            && let Input::Zab(input) = &input
            && self.fire_input_triggers(server, input)
        {
            self.servers.replace_stepping(stepping_server);
            return;
        }
        let local = zab::Time(self.servers[server].clock.read(self.now));
        self.checker().check_input(server, local, &input);
        let opened = match input {
            Input::ClientOpened { conn } if self.clients.accept_external() => {
                let client = self.net.initiator(conn.0 as u32);
                self.clients
                    .client_address(&self.servers, client)
                    .map(|address| (conn, address))
            }
            _ => None,
        };
        let mut effects = std::mem::take(&mut self.servers.effects);
        let process = &mut self.servers.processes[server];
        if let Some(machine) = process.state_machine.as_mut() {
            machine.step(local, input, &mut effects);
            if let Some((conn, address)) = opened
                && let Some(server) = machine.server_mut()
            {
                server.set_client_address(conn, address);
            }
        }
        self.perform_effects(server, effects.drain(..));
        self.servers.effects = effects;
        self.servers.replace_stepping(stepping_server);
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
                self.servers.processes[server]
                    .remaining_effects
                    .extend(effects);
                return;
            }
            let Some(effect) = effects.next() else {
                break;
            };
            let pending = self.servers[server].crash;
            self.perform_effect(server, effect);
            self.servers.count_effect(server, pending);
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
        self.observer()
            .record(Actor::Server(id.0), &Entry::ServerEffect(&effect));
        if self.faults.observes_events(&self.recorder) {
            self.fire_effect_triggers(server, &effect);
        }
        self.checker().check_effect(server, &effect);
        match effect {
            Effect::Zab(effect) => self.perform_zab_effect(server, effect),
            Effect::SetTimer { timer, at } => {
                let slot = timer_slot(timer);
                let process = &mut self.servers.processes[server];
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
                let process = &mut self.servers.processes[server];
                let slot = &mut process.stages[stage_slot(stage)];
                let mut delay = slot.stream.range(self.plan.environment.stage_us);
                for (_, extra) in &slot.delays {
                    delay += slot.stream.range(*extra);
                }
                let event = Event::RunStage {
                    server: server as u8,
                    stage: stage_slot(stage) as u8,
                    incarnation: process.incarnation,
                };
                self.queue.push(self.now.plus(delay), event);
                self.checks.check_work(
                    self.now,
                    &self.plan,
                    &self.servers,
                    server,
                    self.now.plus(delay),
                    stage == Stage::Snapshot,
                );
            }
            Effect::Frame { conn, frame } => {
                self.clients.send_server_frame(
                    self.now,
                    &mut self.queue,
                    &mut self.net,
                    server as u32,
                    conn.0 as u32,
                    frame,
                );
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
                    number: self.recorder.last_message(),
                };
                self.net.notify(&mut self.queue, now, datagram);
                if self.net.has_election_storm() {
                    self.control.halt_at_livelock(diagnosis!(
                        ElectionStorm,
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
                let reads = matches!(op, zab::DiskOp::Read { .. } | zab::DiskOp::List { .. });
                let process = &mut self.servers.processes[server];
                if let Some(due) = process.disk.submit(now, op, &self.plan.environment) {
                    let event = Event::DiskCompletion {
                        server: server as u8,
                        incarnation: process.incarnation,
                    };
                    self.queue.push(due, event);
                    self.checks
                        .check_work(self.now, &self.plan, &self.servers, server, due, reads);
                }
            }
            zab::Effect::RoleChanged(role) => self.servers.role_changed(
                self.now,
                &mut self.checks,
                &mut self.recorder,
                server,
                role,
            ),
            zab::Effect::Fatal { reason } => self.server_stopped(server, &reason.to_string()),
            zab::Effect::Note(note) => self.server_context().handle_zab_note(server, &note),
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

    /// Handles a server's fatal error. The server stops, and restarts with exponential backoff.
    pub fn server_stopped(&mut self, server: usize, reason: &str) {
        let (id, wait) = (
            self.servers[server].id,
            self.servers
                .advance_backoff(&self.plan, self.hosts.as_deref(), server),
        );
        self.recorder
            .log_text(self.now, Topic::Process, id, format!("stops: {reason}"));
        self.recorder.count_mark("fatal");
        self.faults.observe_fatal_error(id);
        self.servers.processes[server].fatal = Some(reason.to_string());
        self.crash_server(server, Unsynced::Kept, Some(wait));
        if self.faults.are_healed() {
            self.server_context().replace_bad_disk(server);
        }
    }

    /// Crashes a server if it is up. With `Unsynced::Kept` only the process crashes, and otherwise
    /// its machine does too. The server restarts after `restart_after_us`, or stays down if that is
    /// `None`.
    pub fn crash_server(
        &mut self,
        server: usize,
        unsynced: Unsynced,
        restart_after_us: Option<u64>,
    ) {
        let process = &mut self.servers.processes[server];
        if !process.is_up() {
            return;
        }
        let id = process.id;
        for event in process.inbox.iter().filter(|_| unsynced == Unsynced::Kept) {
            if let DeferredEvent::Input(
                Input::ClientOpened { conn } | Input::ClientFrame { conn, .. },
            ) = event
            {
                self.net.mark_unread(conn.0 as u32);
            }
        }
        process.end_incarnation();
        if unsynced != Unsynced::Kept {
            self.faults
                .replace_pod(&self.plan, &self.servers, &self.clients, server);
        }
        self.checks.record_disturbance(self.now);
        let Crash { disk, termination } =
            self.servers
                .backend()
                .crash(&mut self.server_context(), server, unsynced);
        self.net
            .terminate(&mut self.queue, self.now, server as u32, termination);
        self.observer()
            .record(Actor::Server(id.0), &Entry::Process(ProcessEvent::Crashes));
        let event = TimelineEvent::Crashed {
            disk: Some(disk),
            in_flight: 0,
        };
        self.recorder.log_event(self.now, Topic::Death, id, &event);
        self.checker().check_observation(server, &Observed::Crashed);
        self.checker().check_disk_after_crash(server);
        if let Some(after) = restart_after_us {
            self.servers
                .start_server_at(self.now, &mut self.queue, server, after);
        }
        self.inject_deferred_damage(server);
    }

    /// Pauses a server. It stays paused until every call has been matched by `resume_server`.
    pub(crate) fn pause_server(&mut self, server: usize) {
        self.servers.processes[server].pause_count += 1;
        self.server_context().order_host(server, HostOrder::Pause);
        let id = self.servers[server].id;
        self.observer()
            .record(Actor::Server(id.0), &Entry::Process(ProcessEvent::Pauses));
        self.checks.record_disturbance(self.now);
        self.recorder.record_pause(self.now, id, true);
        self.checker()
            .check_observation(server, &Observed::Paused(true));
    }

    /// Ends one pause. After the last one, the server finishes its interrupted step and then
    /// processes its queued inputs.
    pub(crate) fn resume_server(&mut self, server: usize) {
        let process = &mut self.servers.processes[server];
        assert!(process.pause_count > 0, "{} is not paused", process.id);
        process.pause_count -= 1;
        let id = process.id;
        self.observer()
            .record(Actor::Server(id.0), &Entry::Process(ProcessEvent::Resumes));
        self.checks.record_disturbance(self.now);
        if self.servers[server].pause_count == 0 {
            self.recorder.record_pause(self.now, id, false);
            self.checker()
                .check_observation(server, &Observed::Paused(false));
        }
        let remaining_effects: VecDeque<Effect> =
            std::mem::take(&mut self.servers.processes[server].remaining_effects);
        // Mark the server as stepping, so that a crash that an effect triggers occurs after that
        // effect.
        let stepping_server = self.servers.replace_stepping(Some(server));
        self.perform_effects(server, remaining_effects.into_iter());
        self.servers.replace_stepping(stepping_server);
        self.server_context().order_host(server, HostOrder::Resume);
        while self.servers[server].pause_count == 0 {
            match self.servers.processes[server].inbox.pop_front() {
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
pub(in crate::simulator) fn node_of(peer: PeerId) -> u32 {
    u32::from(peer.0) - 1
}
