//! Runs real servers in place of the built-in ones. Each server runs on a simulated machine, called
//! its *host*. This file handles the servers' life cycle, their client port, and the file
//! operations that trigger faults. `server` is a zero-based index, which is also the server's host
//! ID.

use super::backend::{HostBackend, log_host_event};
use super::disks::DiskOperation;
use super::{Driver, present};
use crate::hosts::zookeeper::{LogFiles, RunOnce, configure_server, warm_up_requests};
use crate::hosts::{Effect, HostResources, Hosts};
use std::net::Ipv4Addr;
use zab::FileName;
use zabsim_engine::environment::external::{ProgramEnd, ProgramEvent};
use zabsim_engine::environment::host_event::HostEvent;
use zabsim_engine::environment::network::{Arrival, Item, Node};
use zabsim_engine::environment::server_process::NO_ROLE;
use zabsim_engine::faults::{EventKind, View};
use zabsim_engine::record::trace::{Actor, Entry, describe_program_event};
use zabsim_engine::simulator::clients::put_in_order;
use zabsim_engine::simulator::servers::CLOCK_START_US;
use zabsim_engine::spec::Unsynced;
use zabsim_programs::files::FileEvent;
use zabsim_programs::{Event as GuestEvent, Input, Output, machine_problem};
use zabsim_properties::sanitizers;
use zabsim_server::{ConnId, Effect as ServerEffect, Input as ServerInput};
use zabsim_types::run::Topic;
use zabsim_types::{ServerFrame, Time, diagnosis};

impl Driver<'_> {
    /// Creates the hosts of the plan's real servers, if it has any. Call it before the run starts.
    /// `run` executes a training run if the JVM's class archive must be built.
    pub(crate) fn add_real_servers(&mut self, resources: &HostResources, run: RunOnce) {
        let Some(spec) = &self.simulator.plan.ensemble.real_servers else {
            return;
        };
        match Hosts::with_real_servers(
            &self.simulator.plan,
            spec,
            self.simulator.seed,
            resources,
            run,
        ) {
            Ok(mut hosts) => {
                if self.simulator.branches.clients_start() > Time::ZERO {
                    hosts.prepare_servers_for_warm_up(&self.simulator.plan);
                }
                self.simulator.hosts = Some(Box::new(hosts));
                self.simulator.servers.set_backend(&HostBackend);
                self.simulator.checks.disable();
            }
            Err(failure) => self
                .simulator
                .control
                .halt_at_limitation("the servers", &format!("they {failure}")),
        }
    }

    /// If the servers are real, starts one client for each voter. The clients send requests until
    /// `end`.
    pub(super) fn start_warm_up_clients(&mut self, end: Time) {
        if self.simulator.plan.ensemble.real_servers.is_none() {
            return;
        }
        for id in self.simulator.servers.voters().to_vec() {
            let client = self.simulator.client_context().new_client_of(vec![id]);
            self.simulator
                .start_program(client, warm_up_requests(id, end));
        }
    }

    pub(super) fn start_real_server(&mut self, server: usize) {
        if self.simulator.servers[server].incarnation > 0 {
            // Reset the role explicitly, because a real server does not report it and would
            // otherwise keep its role from before the crash.
            self.observe_role(server, NO_ROLE);
            let committed = &self.simulator.servers.log().committed_so_far().txns;
            if let Some(holes) =
                present(&mut self.simulator.hosts).describe_log_holes(server, committed)
            {
                self.simulator.recorder.log_text(
                    self.simulator.now,
                    Topic::Process,
                    self.simulator.servers[server].id,
                    holes,
                );
            }
        }
        if self.hosts().ensemble.standalone_log.is_some() {
            // A standalone server commits whatever it recovers. Make that data durable, so that a
            // later crash cannot roll back a commit.
            self.host(server).flush_disk("recovery");
            self.read_standalone_log(LogFiles::read_remaining);
        }
        self.hosts().observed(server).output.restart();
        present(&mut self.simulator.hosts).inherit_time_wait(self.simulator.now, server);
        self.update_wall_clock(server);
        let (versions, relocation) = (
            self.hosts().observed(server).versions.clone(),
            self.simulator.plan.relocation.clone(),
        );
        self.check_log_survives(server);
        let address = self.hosts().network.address(server);
        let machine = self.host(server);
        let was_upgraded = machine.is_upgraded;
        let prepared = configure_server(machine, (server, address), &versions, &relocation)
            .inspect_err(|it| _ = machine_problem::check_error(it))
            .map_err(|error| error.to_string());
        if machine.is_upgraded != was_upgraded {
            log_host_event(
                &mut self.simulator.server_context(),
                server,
                HostEvent::Upgraded(!was_upgraded),
            );
        }
        let started = prepared.and_then(|()| {
            self.start_host(server, 0)
                .map_err(|error| error.to_string())
        });
        if let Err(error) = started {
            let id = self.simulator.servers[server].id;
            let failure = diagnosis!(ServerNotStarted, "{id} cannot be started: {error}");
            self.simulator
                .control
                .halt_at_panic(failure.with_error(&error));
        }
    }

    /// Sets the host's wall clock from the server's simulated clock, including its offset, drift
    /// and jumps.
    fn update_wall_clock(&mut self, server: usize) {
        let start_us = self.simulator.clients.requested_clock_start_us();
        let (now, reading_us) = (
            self.simulator.now,
            self.simulator.servers[server]
                .clock
                .read(self.simulator.now),
        );
        // Unless the run sets a start time, the simulated clock starts at `CLOCK_START_US`. Shift
        // that reading to the date at which the hosts' wall clocks start.
        let wall_us = if start_us.is_some() || self.simulator.plan.start_date.is_some() {
            reading_us
        } else {
            reading_us + self.simulator.plan.start_date_us() - CLOCK_START_US
        };
        self.host(server).set_wall_clock(now, wall_us);
    }

    /// Performs the server's buffered effects (such as sends and file writes) that are due. A fault
    /// can crash the server between any two.
    pub(super) fn perform_server_effects(&mut self, server: usize) {
        let (now, stepping_server) = (
            self.simulator.now,
            self.simulator.servers.replace_stepping(Some(server)),
        );
        self.update_wall_clock(server);
        if let Some(shutdown) = self.hosts().observed(server).shutdown
            && shutdown.kill_at <= now
        {
            self.simulator
                .crash_server(server, Unsynced::Kept, Some(shutdown.downtime_us));
        }
        while self.simulator.servers[server].is_up()
            && self.simulator.servers[server].pause_count == 0
        {
            let pending = self.simulator.servers[server].crash;
            if let Some(crash) = pending.filter(|crash| crash.after_effects == 0) {
                self.simulator
                    .crash_server(server, crash.unsynced, crash.restart_after_us);
                break;
            }
            match self.host(server).next_effect(now) {
                None => break,
                Some(Effect::Output(output)) => self.perform_server_output(server, output),
                Some(Effect::Exit(end)) => self.server_exited(server, end),
                Some(Effect::Event(GuestEvent::File { event })) => {
                    if !self.perform_server_file_event(server, event) {
                        continue;
                    }
                }
                Some(event) => {
                    if let Effect::Event(event) = &event {
                        self.hosts().network.apply_socket_event(now, server, event);
                    }
                    self.perform(server, event);
                    continue;
                }
            }
            self.simulator.servers.count_effect(server, pending);
        }
        self.simulator.servers.replace_stepping(stepping_server);
    }

    /// Handles the exit of a server's process. The exit counts as a fatal error unless a shutdown
    /// was requested.
    fn server_exited(&mut self, server: usize, end: ProgramEnd) {
        if self.hosts().observed(server).shutdown.is_none()
            && self.finish_init_container(server, &end)
        {
            return self.start_real_server(server);
        }
        let was_orderly = matches!(end, ProgramEnd::Exited(_) | ProgramEnd::Killed(_));
        let mut reason = describe_program_event(&ProgramEvent::Ends(end));
        let observed = self.hosts().observed(server);
        if let Some(shutdown) = observed.shutdown.filter(|_| was_orderly) {
            self.simulator.recorder.log_text(
                self.simulator.now,
                Topic::Process,
                self.simulator.servers[server].id,
                reason,
            );
            return self
                .simulator
                .crash_server(server, Unsynced::Kept, Some(shutdown.downtime_us));
        }
        let last = observed.output.last();
        if !last.is_empty() {
            reason += &format!("; last output: {last}");
        }
        self.simulator.server_stopped(server, &reason);
    }

    fn perform_server_output(&mut self, server: usize, output: Output) {
        let now = self.simulator.now;
        let observed = self.hosts().observed(server);
        match output {
            Output::Text { bytes, .. } => {
                let line = String::from_utf8_lossy(&bytes);
                let line = self.simulator.recorder.redaction.mask().apply(&line);
                (self.hosts().observed(server).output).append(now, line.as_bytes());
                self.simulator
                    .observer()
                    .observe_line_landmark(server, &bytes);
                if let Some(reason) = sanitizers::limitation(&line) {
                    self.report_limitation(server, reason);
                }
            }
            Output::Send { connection, .. }
            | Output::End { connection }
            | Output::Close { connection }
                if observed.clients.contains_key(&connection) =>
            {
                self.perform_client_output(server, connection, &output);
            }
            mut output => {
                self.observe_quorum_output(server, &mut output);
                self.hosts().network.apply_output(now, server, output);
            }
        }
    }

    /// Handles a server's send, shutdown or close on a client connection.
    fn perform_client_output(&mut self, server: usize, connection: u32, output: &Output) {
        let observed = self.hosts().observed(server);
        let Some(socket) = observed.clients.get_mut(&connection) else {
            return;
        };
        let link = socket.link;
        match output {
            Output::Send { .. } if socket.is_closed => {
                observed.remove_client(connection);
                return self.host(server).deliver(Input::Reset { connection });
            }
            Output::Send { bytes, .. } => {
                socket.codec.receive(bytes);
                self.host(server).deliver(Input::Taken {
                    connection,
                    bytes: bytes.len() as u32,
                });
                if self.simulator.plan.ensemble.is_opaque() {
                    // If the servers do not use ZAB, a response to a client is the only sign that
                    // they are serving.
                    (0..self.simulator.servers.len())
                        .for_each(|one| self.hosts().observe_serving(one));
                }
                return self.forward_responses(server, connection, link);
            }
            Output::End { .. } => {
                socket.is_closed = true;
                self.host(server).deliver(Input::Ended { connection });
            }
            _ => observed.remove_client(connection),
        }
        self.simulator.net.close_gracefully(
            &mut self.simulator.queue,
            self.simulator.now,
            link,
            server as Node,
        );
    }

    /// Decodes the frames that a server sent to a client and forwards them.
    fn forward_responses(&mut self, server: usize, connection: u32, link: u32) {
        let (node, id) = (server as Node, self.simulator.servers[server].id);
        while let Some(socket) = self.hosts().observed(server).clients.get_mut(&connection) {
            let mut frame = match socket.codec.poll_frame() {
                Ok(Some(frame)) => frame,
                Ok(None) => return,
                Err(error) => {
                    let failure = diagnosis!(
                        InvalidClientFrame,
                        "{id} sent an invalid frame to a client: {error}"
                    );
                    self.simulator
                        .control
                        .halt_at_panic(failure.with_error(&error));
                    return;
                }
            };
            if let ServerFrame::Connected(reply) = &frame {
                let role = self.simulator.servers[server].role;
                if self.hosts().ensemble.is_established_by(server, role, reply) {
                    self.observe_established(server, role.epoch);
                }
                if reply.timeout_ms > 0 && !reply.read_only {
                    self.check_not_standalone(server);
                }
                // A fault that waits for an established leader may have crashed the server.
                if !self.simulator.servers[server].is_up() {
                    return;
                }
            }
            let client =
                self.simulator.net.other_end(link, node) as usize - self.simulator.servers.len();
            // Sort unordered lists for simulated clients only. External clients receive the
            // response as the server sent it.
            if let (ServerFrame::Reply { result, .. }, None) =
                (&mut frame, &self.simulator.clients[client].external)
            {
                put_in_order(result);
            }
            let effect = ServerEffect::Frame {
                conn: ConnId(u64::from(link)),
                frame: Box::new(frame),
            };
            self.simulator
                .observer()
                .record(Actor::Server(id.0), &Entry::ServerEffect(&effect));
            if let ServerEffect::Frame { frame, .. } = effect {
                self.simulator.net.send(
                    &mut self.simulator.queue,
                    self.simulator.now,
                    link,
                    node,
                    Item::ToClient(frame),
                );
            }
        }
    }

    /// Handles an arrival from a client.
    pub(super) fn arrive_at_real_server(&mut self, arrival: Arrival) {
        let (server, link) = (arrival.to as usize, arrival.link);
        let observed = &mut present(&mut self.simulator.hosts).ensemble.servers[server];
        let input = match arrival.item {
            Item::Syn => {
                let address = self
                    .simulator
                    .clients
                    .client_address(&self.simulator.servers, arrival.from)
                    .unwrap_or(Ipv4Addr::LOCALHOST);
                Some(self.hosts().accept_client(server, link, address))
            }
            _ if !observed.by_link.contains_key(&link) => None,
            Item::ToServer(frame) => {
                let encoded = observed
                    .encode_request(link, &self.simulator.recorder.redaction.restore(&frame));
                let (actor, conn) = (
                    Actor::Server(self.simulator.servers[server].id.0),
                    ConnId(link.into()),
                );
                self.simulator.observer().record(
                    actor,
                    &Entry::ServerInput(&ServerInput::ClientFrame { conn, frame }),
                );
                // A frame that cannot be encoded closes the connection, like a malformed request.
                if encoded.is_none() {
                    self.simulator.net.close_gracefully(
                        &mut self.simulator.queue,
                        self.simulator.now,
                        link,
                        arrival.to,
                    );
                }
                encoded
            }
            _ => observed.end_client(link),
        };
        if let Some(input) = input {
            self.host(server).deliver(input);
            self.schedule_host(server);
        }
    }

    /// Applies a file operation, and fires the faults that wait for it. Returns whether it counts
    /// toward `after_effects`.
    fn perform_server_file_event(&mut self, server: usize, event: FileEvent) -> bool {
        let (now, operation) = (self.simulator.now, DiskOperation::of(&event));
        if let (FileEvent::SyncEnded { thread, .. }, Some(sync)) = (&event, &operation) {
            let end = self.host(server).disk.end_of_sync(*thread);
            self.read_standalone_log(|log| log.read_up_to(&sync.file, end.unwrap_or(0)));
        }
        self.host(server).record_file_event(now, event);
        let Some(DiskOperation { names, file }) = operation else {
            return false;
        };
        if let [.., op @ ("sync" | "replace")] = names
            && self
                .simulator
                .faults
                .observes_events(&self.simulator.recorder)
        {
            if let Some(file) = file_name(&file) {
                let file = Some(&file);
                self.simulator
                    .fire_triggers(server, None, EventKind::Disk { op, file });
            }
            if let Some(note) = file_note(op, &file) {
                self.simulator
                    .fire_triggers(server, None, EventKind::Note(note));
            }
        }
        true
    }
}

/// Maps a ZooKeeper file name to its built-in equivalent, for fault triggers.
fn file_name(name: &str) -> Option<FileName> {
    let (word, rest) = name.split_once('.').unwrap_or((name, ""));
    let zxid = || zab::Zxid(u64::from_str_radix(rest, 16).unwrap_or(0));
    match word {
        "log" => Some(FileName::Log {
            generation: 0,
            first: zxid(),
        }),
        "snapshot" => Some(FileName::Snapshot {
            generation: 0,
            zxid: zxid(),
        }),
        "currentEpoch" => Some(FileName::CurrentEpoch),
        "acceptedEpoch" => Some(FileName::AcceptedEpoch),
        _ => None,
    }
}

/// Returns the note that a built-in server emits after the operation `op` on the file `name`.
fn file_note(op: &str, name: &str) -> Option<&'static str> {
    match (op, name) {
        ("sync", name) if name.starts_with("log.") => Some("logged"),
        ("replace", "currentEpoch") => Some("current-epoch"),
        ("replace", "acceptedEpoch") => Some("accepted-epoch"),
        _ => None,
    }
}
