//! Observes the unmodified programs and turns their behavior into recorded inputs. A replay can
//! therefore use those inputs instead of running the programs.
//!
//! Each copy of a program runs on its own simulated machine, called a *host*.

use super::{Driver, present};
use crate::hosts::programs::Report;
use crate::hosts::{Effect, HostResources, Hosts, Preloads};
use crate::spec::programs::ProgramSpec;
use zabsim_engine::environment::external::ExternalInput;
use zabsim_engine::environment::host_event::HostEvent;
use zabsim_engine::spec::WarningKind;
use zabsim_machine::{HostId, supervisor};
use zabsim_programs::{Event as GuestEvent, Output};
use zabsim_types::Error;

impl Driver<'_> {
    /// Creates a host for each copy of each program. Nothing starts yet. With `images`, Python
    /// starts from images, and so do the JVMs that it lists.
    pub(crate) fn add_programs(
        &mut self,
        mut specs: Vec<ProgramSpec>,
        images: Option<&Preloads>,
        resources: HostResources,
    ) -> Result<(), Error> {
        // A fault that never heals requires no recovery.
        if !self.simulator.plan.heals_completely() {
            specs.iter_mut().for_each(|it| it.host.health_retries = 0);
        }
        if self.simulator.hosts.is_none() {
            let hosts = Hosts::new(&self.simulator.plan, self.simulator.seed, &resources)?;
            self.simulator.hosts = Some(Box::new(hosts));
        }
        let hosts = present(&mut self.simulator.hosts);
        hosts.add_programs(
            &self.simulator.plan,
            self.simulator.seed,
            specs,
            &resources.checkpoint_use,
        )?;
        if let Some(preloads) = images {
            // The runs of a warm-up already share their hash seeds.
            hosts.use_python_images(
                (!self.simulator.branches.is_warming_up()).then_some(self.simulator.seed),
            );
            hosts.use_preloads(preloads);
        }
        Ok(())
    }

    /// Records the final state of the programs, warns about likely configuration errors, and kills
    /// the programs. If the run `is_cut_short`, programs need not have finished or recovered.
    pub(crate) fn finish_programs(&mut self, is_cut_short: bool) {
        let now = self.simulator.now;
        for (injection, copy) in self.hosts().supervisor().queued_restarts() {
            if !self.simulator.plan.faults[self.simulator.faults.fault_of(injection)].generated {
                let warning = "not restarted, because faults ended before its turn";
                self.report(
                    self.simulator.servers.len() + copy,
                    Report::Warning(WarningKind::IdleFault, warning.into()),
                );
            }
        }
        self.heal_preemptions();
        for (host, warning) in self.hosts().file_races() {
            self.report(host, Report::Warning(WarningKind::RealFiles, warning));
        }
        for host in self.hosts().program_hosts() {
            let reports = self.hosts().final_reports(now, host, is_cut_short);
            self.report_all(host, reports);
        }
        self.hosts().programs.peer_connections.finish();
        self.record_peer_connections();
        self.hosts().remove_programs(now);
    }

    /// Records and applies an input. The other events that are due at the current time are handled
    /// first, because a replay uses that order too.
    pub(super) fn submit_input(&mut self, mut input: ExternalInput) {
        self.handle_due_events();
        if !self.simulator.is_over() {
            (self.simulator.recorder.redaction)
                .apply(self.simulator.clients.inputs().len(), &mut input);
            self.simulator.external_input(input);
        }
    }

    /// Handles the events that are due now, other than those of programs.
    pub(super) fn handle_due_events(&mut self) {
        while !self.simulator.is_over() && self.simulator.queue.has_ordinary_due(self.simulator.now)
        {
            self.simulator.handle_next(self.simulator.now);
        }
    }

    /// Passes a report about the program on `host` to the subsystem that it concerns.
    pub(super) fn report(&mut self, host: HostId, report: impl Into<Report>) {
        let copy = host - self.simulator.servers.len();
        match report.into() {
            Report::Event(event) => {
                let input = ExternalInput::Program(self.hosts().program_id(host), event);
                self.submit_input(input);
            }
            Report::Warning(kind, warning) => {
                self.simulator
                    .recorder
                    .trace()
                    .capture
                    .update(|captured| captured.warnings.insert(kind));
                if let Some(event) = self.instance(host).admit_warning(warning) {
                    self.report(host, event);
                }
            }
            Report::Note(note) => self.submit_input(ExternalInput::Note(note)),
            Report::Limitation(reason) => self.report_limitation(host, reason),
            Report::Line(line) => self.simulator.observer().observe_line_landmark(host, &line),
            Report::Site(site) => self.at_site(host, Some(site), None, |_| ()),
            Report::Ready => self.supervise(supervisor::Input::Ready(copy)),
            Report::CheckFailed => self.supervise(supervisor::Input::CheckFailed(copy)),
            Report::Unready => self.supervise(supervisor::Input::Unready(copy)),
        }
    }

    pub(super) fn report_all(&mut self, host: HostId, reports: Vec<Report>) {
        for report in reports {
            self.report(host, report);
        }
    }

    /// Records the pending changes to the programs' connections. Call this only after
    /// `schedule_hosts`. Recording an input schedules the hosts too, so an earlier call could
    /// reorder their events.
    pub(super) fn record_peer_connections(&mut self) {
        let now = self.simulator.now;
        for (host, period) in self.hosts().programs.peer_connections.take_updates(now) {
            // Bypass `submit_input`, which would first handle the events that are due. This input
            // affects no event, so it need not wait for them.
            if !self.simulator.is_over() {
                let event = HostEvent::PeerConnections(period).into();
                let program = self.hosts().program_id(host);
                self.simulator
                    .external_input(ExternalInput::Program(program, event));
            }
        }
    }

    /// Records a change in the host's numbers of threads and descriptors. The rules of
    /// [`record_peer_connections`](Self::record_peer_connections) apply.
    pub(super) fn record_resources(&mut self, host: HostId) {
        let now = self.simulator.now;
        if !self.simulator.is_over()
            && let Some(event) = self.hosts().changed_resources(now, host)
        {
            let program = self.hosts().program_id(host);
            self.simulator
                .external_input(ExternalInput::Program(program, event.into()));
        }
    }

    /// Handles `Event::DeliverToPrograms`.
    pub(super) fn program_delivery_due(&mut self) {
        self.deliver_to_programs();
        self.simulator.server_context().schedule_hosts();
        self.hosts().programs.is_delivery_scheduled = false;
    }

    /// Passes the servers' pending frames to the programs' hosts, and executes the pending orders.
    /// An *order* is an instruction to start or end a fault on a host.
    pub(super) fn deliver_to_programs(&mut self) {
        while !self.hosts().program_hosts().is_empty() {
            self.deliver_frames();
            for (program, order) in self.simulator.clients.take_host_orders() {
                let host = self.simulator.servers.len() + program.0 as usize - 1;
                present(&mut self.simulator.hosts).inherit_time_wait(self.simulator.now, host);
                self.execute_order(host, order);
            }
            if !self.simulator.clients.have_pending_output() {
                return;
            }
        }
    }

    /// Performs the program's effects that are due, and then handles its supervisor's timers.
    pub(super) fn perform_program_effects(&mut self, host: HostId) {
        let now = self.simulator.now;
        self.serve_gateways(host);
        self.apply_site_fault(host);
        while self.simulator.control.limitation().is_none()
            && let Some(effect) = self.host(host).next_effect(now)
        {
            let sending_socket = match effect {
                Effect::Output(Output::Send { connection, .. }) => Some(connection),
                _ => None,
            };
            match effect {
                Effect::Event(GuestEvent::File { event }) => {
                    self.perform_program_file_event(host, event)
                }
                Effect::Exit(end) => self.flush_output_and_exit(host, end),
                Effect::Output(Output::Text { stream, bytes }) => {
                    self.program_writes(host, stream, &bytes)
                }
                effect => {
                    let reports = self.hosts().observe_program_effect(now, host, &effect);
                    self.report_all(host, reports);
                    if let Effect::Event(event) = &effect {
                        self.hosts().network.apply_socket_event(now, host, event);
                    }
                    let site = self.hosts().site_of_effect(host, &effect);
                    self.at_site(host, site, sending_socket, |simulator| {
                        simulator.perform(host, effect)
                    });
                    self.serve_gateways(host);
                }
            }
            self.apply_site_fault(host);
            if sending_socket.is_some() {
                self.instance(host).count_effect();
                self.fire_program_triggers(host);
            }
        }
        if self.hosts().supervised(host).is_due_to_start(now) {
            present(&mut self.simulator.hosts).inherit_time_wait(self.simulator.now, host);
        }
        self.supervise(supervisor::Input::Timer(
            host - self.simulator.servers.len(),
        ));
    }
}
