//! Observes the unmodified programs and turns their behavior into recorded inputs. A replay can
//! therefore use those inputs instead of running the programs.
//!
//! Each copy of a program runs on its own simulated machine, called a *host*.

use super::CRASH_LOOP_FAILURES;
use crate::environment::client_process::program_address;
use crate::environment::event_queue::Event;
use crate::environment::external::{ExternalInput, ProgramEvent};
use crate::environment::host_event::HostEvent;
use crate::simulator::Simulator;
use crate::simulator::hosts::programs::{Phase, Programs, Unit, program_host};
use crate::simulator::hosts::shared_files;
use crate::simulator::hosts::{Effect, Hosts};
use crate::spec::programs::ProgramSpec;
use crate::spec::{ProgramKind, Readiness};
use zabsim_machine::internal::{Delivery, Flow, HostId};
use zabsim_programs::{Control, Event as GuestEvent, Input, Output};
use zabsim_types::ProgramId;
use zabsim_types::timeline::ConnectionEnd;

/// Maximum number of warnings about one host.
const WARNINGS_MAX: usize = 20;

impl Simulator {
    /// Creates a host for each copy of each program. Nothing starts yet.
    pub(crate) fn add_programs(&mut self, specs: Vec<ProgramSpec>) -> Result<(), String> {
        let ports = self.client_ports();
        let hosts = match &mut self.hosts {
            Some(hosts) => hosts,
            none => {
                let hosts = Hosts::new(&self.plan, self.seed, &self.branches.checkpoint_use)?;
                none.insert(Box::new(hosts))
            }
        };
        let (names, owners) = (
            ProgramSpec::all_names(&specs),
            ProgramSpec::machines(&specs),
        );
        let mut programs = Programs::new(specs, self.seed);
        for unit in &mut programs.units {
            unit.security = crate::simulator::hosts::programs::load_security(&unit.options)
                .map_err(|error| format!("cannot be started: {}", error.problem))?;
        }
        for (number, (name, unit)) in names.iter().zip(&programs.units).enumerate() {
            let owner = owners[number];
            let root = hosts.directory.path();
            let machine = program_host(
                &self.plan,
                self.seed,
                root,
                ([name, &names[owner]], number as u64),
                &unit.options,
            );
            let mut machine = machine.map_err(|error| format!("cannot be started: {error}"))?;
            machine.options.has_neighbors = owners.iter().filter(|it| **it == owner).count() > 1;
            hosts.add(
                name.clone(),
                program_address(ProgramId(owner as u32 + 1)),
                Some(machine),
            );
        }
        hosts.assign_tapes(self.servers.len(), &self.branches.checkpoint_use);
        hosts.network.use_gateways(ports);
        hosts.programs = programs;
        Ok(())
    }

    /// Whether a program is running or will run.
    pub(crate) fn has_live_programs(&self) -> bool {
        let programs = self.hosts.as_ref().map(|hosts| &hosts.programs);
        programs.is_some_and(|all| !all.has_failed_to_start && all.exited < all.units.len())
    }

    /// Records the final state of the programs, warns about likely configuration errors, and kills
    /// the programs. If the run `is_cut_short`, programs need not have finished or recovered.
    pub(crate) fn finish_programs(&mut self, is_cut_short: bool) {
        let (now, has_begun) = (self.now, !self.hosts().programs.has_failed_to_start);
        self.abandon_rolling_restarts();
        self.heal_preemptions();
        self.warn_of_file_races();
        for host in self.program_hosts() {
            self.finish_output(host);
            self.confirm_deadlock(host);
            if !self.unit(host).connections.is_empty() {
                self.record_resources(host);
            }
            let unit = self.unit(host);
            let failure = match (unit.options.kind, unit.phase) {
                (Some(ProgramKind::Service), phase)
                    if phase != Phase::Exited
                        && (is_cut_short || !unit.is_overdue)
                        && unit.late_failures < CRASH_LOOP_FAILURES =>
                {
                    None
                }
                (Some(ProgramKind::Service), _) => Some(HostEvent::NotRunning),
                (Some(_), Phase::Exited) | (None, _) => None,
                _ if is_cut_short => None,
                (Some(ProgramKind::Job | ProgramKind::Check), _) => Some(HostEvent::NotFinished),
            };
            for event in unit
                .traffic
                .take_summary()
                .into_iter()
                .chain(failure.filter(|_| has_begun))
            {
                self.report(host, event);
            }
            let unit = self.unit(host);
            let late = std::mem::take(&mut unit.late_warnings);
            let has_had_time = !is_cut_short
                || unit.phase == Phase::Exited
                || unit.late_failures >= CRASH_LOOP_FAILURES;
            let unreached = unit.traffic.warnings().into_iter().filter(|_| has_had_time);
            for warning in unreached.chain(late) {
                self.warn(host, warning);
            }
        }
        self.hosts().programs.peer_connections.finish();
        self.record_peer_connections();
        for host in self.program_hosts() {
            self.hosts().network.stop(now, host, false);
            if self.recorder.trace().capture.keeps_host_directories {
                self.hosts().keep_survivor(host, now);
            }
            self.hosts().machines[host] = None;
        }
        self.hosts().programs = Programs::default();
    }

    /// Records the host's numbers of threads and descriptors, for the hint about leaks.
    pub(super) fn record_resources(&mut self, host: HostId) {
        let (threads, descriptors) = self.host(host).resources;
        self.report(
            host,
            HostEvent::Resources {
                threads,
                descriptors,
            },
        );
    }

    /// Warns about programs that share a file outside their volumes, because their accesses race.
    fn warn_of_file_races(&mut self) {
        let programs = self.program_hosts();
        let Hosts {
            machines, names, ..
        } = &*self.hosts();
        let files: Vec<_> = programs
            .filter_map(|host| Some((host, &machines[host].as_ref()?.outside_files)))
            .collect();
        for (host, warning) in shared_files::races(&files, names) {
            self.warn(host, warning);
        }
    }

    /// Returns the IDs of the hosts that run programs.
    pub(super) fn program_hosts(&mut self) -> std::ops::Range<HostId> {
        self.servers.len()..self.servers.len() + self.hosts().programs.units.len()
    }

    /// Returns the supervisor's state for the program on `host`.
    pub(super) fn unit(&mut self, host: HostId) -> &mut Unit {
        let program = host - self.servers.len();
        &mut self.hosts().programs.units[program]
    }

    pub(super) fn program_id(&self, host: HostId) -> ProgramId {
        ProgramId((host - self.servers.len()) as u32 + 1)
    }

    /// Records and applies an input. The other events that are due at the current time are handled
    /// first, because a replay uses that order too.
    pub(super) fn submit_input(&mut self, mut input: ExternalInput) {
        self.handle_due_events();
        if !self.is_over() {
            (self.recorder.redaction).apply(self.clients.inputs().len(), &mut input);
            self.external_input(input);
        }
    }

    /// Handles the events that are due now, other than those of programs.
    pub(super) fn handle_due_events(&mut self) {
        while !self.is_over() && self.queue.has_ordinary_due(self.now) {
            self.handle_next(self.now);
        }
    }

    /// Submits an event of the program on `host` as a recorded input.
    pub(super) fn report(&mut self, host: HostId, event: impl Into<ProgramEvent>) {
        let input = ExternalInput::Program(self.program_id(host), event.into());
        if let Some(warning) = self.recorder.redaction.exposure(&input) {
            self.warn(host, warning);
        }
        self.submit_input(input);
    }

    /// Reports a warning, unless the host has already had the same one or has reached
    /// `WARNINGS_MAX`.
    pub(super) fn warn(&mut self, host: HostId, warning: String) {
        let warnings = &mut self.unit(host).warnings;
        if warnings.len() < WARNINGS_MAX && warnings.insert(warning.clone()) {
            self.report(host, HostEvent::Warning(warning));
        }
    }

    /// Schedules [`Event::DeliverToPrograms`] if there is anything to deliver and that event is not
    /// already queued.
    pub(super) fn schedule_program_delivery(&mut self) {
        let Some(hosts) = &mut self.hosts else {
            return;
        };
        let programs = &mut hosts.programs;
        let has_work = self.clients.have_pending_output() || !programs.delayed_responses.is_empty();
        if has_work
            && !programs.units.is_empty()
            && !std::mem::replace(&mut programs.is_delivery_scheduled, true)
        {
            self.queue.push_last(self.now, Event::DeliverToPrograms);
        }
    }

    /// Handles [`Event::DeliverToPrograms`].
    pub(in crate::simulator) fn program_delivery_due(&mut self) {
        self.deliver_to_programs();
        self.schedule_hosts();
        self.hosts().programs.is_delivery_scheduled = false;
    }

    /// Passes the servers' pending frames to the programs' hosts, and executes the pending orders.
    /// An *order* is an instruction to start or end a fault on a host.
    pub(super) fn deliver_to_programs(&mut self) {
        while !self.program_hosts().is_empty() {
            self.deliver_frames();
            for (program, order) in self.clients.take_host_orders() {
                let host = self.servers.len() + program.0 as usize - 1;
                self.inherit_time_wait(host);
                self.execute_order(host, order);
            }
            if !self.clients.have_pending_output() {
                return;
            }
        }
    }

    /// Performs the program's effects that are due, and then handles its supervisor's timers.
    pub(super) fn perform_program_effects(&mut self, host: HostId) {
        let now = self.now;
        self.serve_gateways(host);
        self.apply_site_fault(host);
        while self.control.limitation().is_none()
            && let Some(effect) = self.host(host).next_effect(now)
        {
            let is_send = matches!(effect, Effect::Output(Output::Send { .. }));
            match effect {
                Effect::Event(GuestEvent::File { event }) => {
                    self.perform_program_file_event(host, event)
                }
                Effect::Exit(end) => self.flush_output_and_exit(host, end),
                Effect::Output(Output::Text { stream, bytes }) => {
                    self.program_writes(host, stream, &bytes)
                }
                effect => {
                    self.observe_program_effect(host, &effect);
                    if let Effect::Event(event) = &effect {
                        self.hosts().network.apply_socket_event(now, host, event);
                    }
                    let site = self.site_of_effect(host, &effect);
                    self.at_site(host, site, |simulator| simulator.perform(host, effect));
                    self.serve_gateways(host);
                }
            }
            self.apply_site_fault(host);
            if is_send {
                self.count_program_effect(host);
                self.fire_program_triggers(host);
            }
        }
        if matches!(self.unit(host).phase, Phase::Backoff(at) if at <= now) {
            self.inherit_time_wait(host);
        }
        self.supervise(host);
    }

    /// Tracks a program's traffic and listening ports, and reports its warnings.
    fn observe_program_effect(&mut self, host: HostId, effect: &Effect) {
        let now = self.now;
        match effect {
            // The requests to the ensemble are recorded in full.
            Effect::Output(Output::Send { connection, .. })
                if self.unit(host).connections.contains_key(connection) => {}
            Effect::Output(Output::Send { bytes, .. })
            | Effect::Event(
                GuestEvent::Datagram { bytes, .. } | GuestEvent::Ipv6Datagram { bytes, .. },
            ) => {
                self.unit(host).traffic.record_send(now, bytes);
            }
            Effect::Output(Output::Listen { port })
            | Effect::Event(GuestEvent::LocalListen { port }) => {
                if let Some(other) = self.hosts().network.neighbor_on(host, *port) {
                    let other = &self.hosts().names[other];
                    let warning =
                        format!("port {port} is in use by {other}, so Linux might refuse it");
                    self.warn(host, warning);
                }
                if self.unit(host).traffic.ports.insert(*port) {
                    self.report(host, HostEvent::Listening(*port));
                }
                let unit = self.unit(host);
                if unit.phase == Phase::Running
                    && unit.options.ready == Some(Readiness::Port(*port))
                {
                    self.on_program_ready(host);
                }
            }
            Effect::Output(Output::Close { connection }) => {
                let all = &mut self.hosts().programs.peer_connections;
                all.end(now, host, *connection, ConnectionEnd::Closed);
            }
            Effect::Output(Output::Unlisten { port }) => {
                let unit = self.unit(host);
                unit.is_ready &= unit.options.ready != Some(Readiness::Port(*port));
            }
            Effect::Output(Output::Connect { to, .. })
                if self.hosts().network.host_at(*to.ip()).is_none() =>
            {
                let hosts = self.hosts();
                let former = hosts.network.former_host_at(*to.ip());
                let former = former.map(|host| hosts.names[host].clone());
                self.unit(host).traffic.record_miss(to.to_string(), former);
                self.report(host, ProgramEvent::Misses(to.to_string()));
            }
            Effect::Event(GuestEvent::Unsupported { call }) => {
                self.warn(
                    host,
                    format!("the system call {call} is not simulated, and returned an error"),
                );
            }
            Effect::Event(GuestEvent::WroteOutside { path }) => {
                let path = String::from_utf8_lossy(path);
                self.warn(
                    host,
                    format!("wrote to {path}, which is outside the host and outlasts the run"),
                );
            }
            Effect::Event(GuestEvent::Warning { message }) => self.warn(host, message.clone()),
            _ => {}
        }
    }

    /// Tracks which of a program's connections were accepted or refused, and whether a peer has
    /// contacted it.
    pub(super) fn observe_program_delivery(&mut self, host: HostId, delivery: &Delivery) {
        self.observe_peer_connection(host, delivery);
        let mut destination =
            |flow: &Flow| format!("{}:{}", self.hosts().names[flow.peer], flow.port);
        match delivery {
            Delivery::Input(Input::Accepted { .. }, Some(flow)) => {
                let destination = destination(flow);
                if self
                    .unit(host)
                    .traffic
                    .record_connection(destination.clone())
                {
                    self.report(host, HostEvent::Connected(destination));
                }
            }
            Delivery::Input(Input::Refused { .. }, Some(flow)) => {
                let destination = destination(flow);
                self.unit(host).traffic.record_refusal(destination);
            }
            Delivery::Input(Input::Incoming { .. }, _)
            | Delivery::Control(
                Control::Ipv6Incoming { .. }
                | Control::Datagram { .. }
                | Control::Ipv6Datagram { .. },
            ) => {
                let was_contacted =
                    std::mem::replace(&mut self.unit(host).traffic.is_contacted, true);
                if !was_contacted {
                    self.report(host, HostEvent::Contacted);
                }
            }
            _ => {}
        }
    }
}
