//! Drives the *hosts*, the simulated machines on which programs and real servers run. A host runs
//! its processes in *steps*. Each step produces *effects*, such as sends and file writes. The host
//! buffers each effect until virtual time reaches it.
//!
//! Each host has one event in the simulator's queue. When that event is due, the simulator delivers
//! the host's packets, performs its buffered effects, and starts its next step.
//!
//! This file applies effects to the network, and `disks.rs` to the disk. Others see them first:
//! `servers.rs` and `quorum_port.rs` for real servers, and `program_effects.rs`, `supervisor.rs`
//! and `client_port.rs` for programs.
//!
//! A saved run must replay without its programs. The programs' events therefore come after all
//! other events with the same virtual time, so that omitting them does not reorder the others.
//! Programs also affect the rest of the simulator only through recorded inputs.

mod backend;
mod branches;
mod client_port;
mod deadlocks;
mod debugging;
mod disks;
mod names;
mod output;
mod peer_connections;
mod preemptions;
mod program_effects;
mod properties;
mod quorum;
mod quorum_port;
mod rolling_restart;
mod servers;
mod session_closers;
mod sites;
mod supervisor;

pub(in crate::simulator) use servers::accepts_client;

use super::Hosts;
use crate::environment::event_queue::Event;
use crate::environment::host_event::{HostEvent, HostOrder, Impairment};
use crate::environment::network::Node;
use crate::simulator::Simulator;
use crate::simulator::hosts::launch::{image_cache, min_latency_us};
use crate::simulator::hosts::name_server;
use crate::simulator::hosts::programs::Unit;
use crate::simulator::hosts::{Effect, Host};
use crate::spec::{STOP_TIMEOUT_US, Unsynced};
use std::io;
use zabsim_machine::internal::{Delivery, HostId, Loss, Network};
use zabsim_programs::internal::machine_problem;
use zabsim_programs::{Control, Error, Event as GuestEvent};
use zabsim_types::Time;
use zabsim_types::internal::run::Topic;
use zabsim_types::timeline::TimelineEvent;

/// A service that fails this many times after all faults have ended is in a crash loop.
const CRASH_LOOP_FAILURES: u32 = 3;

impl Simulator {
    fn hosts(&mut self) -> &mut Hosts {
        self.hosts.as_mut().expect("the run has hosts")
    }

    fn host(&mut self, host: HostId) -> &mut Host {
        self.hosts().machines[host]
            .as_mut()
            .expect("the host has a machine")
    }

    /// Whether `host` runs real processes. Built-in servers and replayed programs do not.
    fn has_machine(&self, host: HostId) -> bool {
        matches!(
            self.hosts
                .as_ref()
                .and_then(|hosts| hosts.machines.get(host)),
            Some(Some(_))
        )
    }

    /// Returns the client port of each server.
    fn client_ports(&self) -> Vec<u16> {
        (0..self.servers.len())
            .map(|it| self.plan.deployment.client_port(it))
            .collect()
    }

    fn is_server(&self, host: HostId) -> bool {
        host < self.servers.len()
    }

    /// Checks the machine, and warns about caches that could not be used. Passes the hosts'
    /// directories and processes to the caller of the run, if its capture requests them.
    pub(crate) fn finish_hosts(&mut self) {
        let Some(hosts) = &mut self.hosts else {
            return;
        };
        machine_problem::check_space(hosts.directory.path(), machine_problem::FREE_BYTES_MIN);
        image_cache::check_images_if_due();
        let capture = &self.recorder.trace().capture;
        if capture.keeps_host_directories {
            (0..hosts.machines.len()).for_each(|host| hosts.keep_survivor(host, self.now));
            let directories = hosts.share_directories();
            capture.update(|captured| captured.host_directories = Some(directories));
        }
        for summary in zabsim_programs::cache::take_problems() {
            self.log_event(
                Topic::Process,
                "zabsim",
                &TimelineEvent::Warning { summary },
            );
        }
    }

    /// Schedules the hosts whose network state has changed. Also schedules
    /// [`Event::DeliverToPrograms`] if it is needed.
    #[inline(always)]
    pub(in crate::simulator) fn schedule_hosts(&mut self) {
        if let Some(hosts) = &mut self.hosts {
            for host in hosts.network.take_changed() {
                self.schedule_host(host);
            }
            self.schedule_program_delivery();
        }
    }

    /// Queues an event for the host's next packet, step or supervisor timer, unless an event that
    /// is at least as early is already queued.
    fn schedule_host(&mut self, host: HostId) {
        let (now, program) = (self.now, host.checked_sub(self.servers.len()));
        let is_real_server = program.is_none() && self.has_machine(host);
        let hosts = self.hosts();
        let machine = hosts.machines[host]
            .as_ref()
            .and_then(|machine| machine.next_at(now));
        let supervisor = match program {
            Some(program) => hosts.programs.units.get(program).and_then(Unit::next_at),
            None => hosts.ensemble.kill_at(host),
        };
        let next = [machine, supervisor, hosts.network.next_at(host)]
            .into_iter()
            .flatten()
            .min();
        let scheduled = &mut hosts.scheduled[host];
        if let Some(at) = next
            .map(|at| at.max(now))
            .filter(|at| scheduled.is_none_or(|known| *at < known))
        {
            *scheduled = Some(at);
            let event = Event::AdvanceHost { host: host as u32 };
            match is_real_server {
                true => self.queue.push(at, event),
                false => self.queue.push_last(at, event),
            }
        }
    }

    /// Handles a host's event. Returns whether the event also occurs in a replay, which is true
    /// only for a real server.
    pub(in crate::simulator) fn host_due(&mut self, host: HostId) -> bool {
        let now = self.now;
        let is_real_server = self.is_server(host) && self.has_machine(host);
        if self.hosts().scheduled[host] == Some(now) {
            if !is_real_server {
                self.deliver_to_programs();
            }
            self.receive_packets(host);
            if self.has_machine(host) {
                self.advance_host(host);
            }
            self.hosts().scheduled[host] = None;
            self.schedule_host(host);
            self.schedule_hosts();
            if !self.is_server(host) {
                self.record_peer_connections();
            }
        }
        is_real_server
    }

    /// Delivers the packets and socket events that are due to the host's processes.
    fn receive_packets(&mut self, host: HostId) {
        let now = self.now;
        while let Some(delivery) = self.hosts().network.receive(now, host) {
            let is_from_dns = matches!(
                delivery,
                Delivery::Control(Control::Datagram { from, .. }) if from == name_server::ADDRESS
            );
            match self.is_server(host) {
                _ if is_from_dns => {}
                true => self.observe_server_delivery(host, &delivery),
                false => self.observe_program_delivery(host, &delivery),
            }
            match delivery {
                Delivery::Input(input, _) => self.host(host).deliver(input),
                Delivery::Control(control) => self.host(host).control(control),
            }
        }
    }

    /// Performs the host's due effects, and starts its next step if it is runnable.
    fn advance_host(&mut self, host: HostId) {
        let now = self.now;
        match self.is_server(host) {
            true => self.perform_server_effects(host),
            false => self.perform_program_effects(host),
        }
        // Only start the step here. The host's next event collects the result, so that the other
        // due hosts can start their steps in the meantime.
        if self.host(host).is_runnable(now) {
            let horizon = self.horizon(host);
            self.host(host).begin_step(now, horizon);
        }
    }

    /// Returns the earliest time at which any input could reach the host. The host can safely run
    /// ahead until then.
    fn horizon(&mut self, host: HostId) -> Time {
        // No packet is sent before the next event, unless the run has external clients or programs.
        // Those can send at any time.
        let next_event = self
            .queue
            .next_at()
            .filter(|_| !self.clients.accept_external());
        let unsent = next_event
            .unwrap_or(self.now)
            .plus(min_latency_us(&self.plan));
        let frame = match self.is_server(host) {
            true => self.net.next_arrival(host as Node),
            false => self.next_frame_at(host),
        };
        let in_flight = frame.into_iter().chain(self.hosts().network.next_at(host));
        in_flight.fold(unsent, Time::min).max(self.now.plus(1))
    }

    /// Performs an effect on the network.
    fn perform(&mut self, host: HostId, effect: Effect) {
        match effect {
            Effect::Output(output) => {
                let now = self.now;
                self.hosts().network.apply_output(now, host, output)
            }
            Effect::Event(event) => self.perform_event(host, event),
            Effect::Limitation(reason) => self.report_limitation(host, reason),
            Effect::Exit(_) => unreachable!("supervisors handle exits"),
        }
    }

    /// Applies a datagram or a socket option, or reports an event of the host's threads. Other
    /// events are only diagnostics and are ignored.
    fn perform_event(&mut self, host: HostId, event: GuestEvent) {
        self.observe_threads(host, &event);
        let now = self.now;

        match event {
            GuestEvent::Datagram { from, to, bytes } if to == name_server::ADDRESS => {
                self.serve_dns(host, from, &bytes)
            }
            event => self.hosts().network.apply_event(now, host, event),
        }
    }

    /// Starts the host's command, whose first instruction runs after `delay_us`.
    fn start_host(&mut self, host: HostId, delay_us: u64) -> Result<(), Error> {
        let now = self.now;
        let hosts = self.hosts();
        hosts.network.start(now, host);
        let (address, names) = (hosts.network.address(host), self.hosts_file(host));
        let capture = self.recorder.trace().capture.clone();
        self.set_debugger_variable(host);
        self.update_random_preemptions();
        let machine = self.host(host);
        (machine.launch.address, machine.launch.names) = (address, names);
        let started = machine.start(now, now.plus(delay_us), capture);
        if let Err(Error::Unfit(reason)) = &started {
            self.report_limitation(host, reason.clone());
        }
        started?;
        self.schedule_host(host);
        Ok(())
    }

    /// Ends the host's processes. Its machine crashes too, unless `unsynced` is `Kept`. Returns the
    /// data that was lost, or `None` after an I/O error.
    fn stop_host(&mut self, host: HostId, unsynced: Unsynced) -> Option<Loss> {
        let now = self.now;
        let unread = self.host(host).take_unread_connections(now);
        if unsynced == Unsynced::Kept {
            for number in unread {
                self.reset_unread(host, number);
            }
        }
        let hosts = self.hosts();
        hosts.network.stop(now, host, unsynced != Unsynced::Kept);
        let loss = self.host(host).stop(now, unsynced);
        self.check_disk_io(host, loss)
    }

    /// Resets the connection `number`, whose process ends without having read its input.
    fn reset_unread(&mut self, host: HostId, number: u32) {
        let (now, hosts) = (self.now, self.hosts());
        let server = hosts.ensemble.servers.get(host);
        match server.and_then(|it| Some(it.clients.get(&number)?.link)) {
            Some(link) => self.net.mark_unread(link),
            None => hosts.network.abort(now, host, number),
        }
    }

    /// Halts the run because zabsim cannot simulate `host` further.
    fn report_limitation(&mut self, host: HostId, reason: String) {
        if self.is_server(host) {
            let name = self.hosts().names[host].clone();
            self.control.halt_at_limitation(&name, &reason);
        } else {
            self.record_omitted_lines(host);
            self.report(host, HostEvent::Limitation(reason));
        }
    }

    /// Halts the run if an operation on the host's real files failed.
    fn check_disk_io<T>(&mut self, host: HostId, result: io::Result<T>) -> Option<T> {
        if let Err(error) = &result {
            machine_problem::check_error(error);
            self.report_limitation(host, format!("its disk cannot be updated: {error}"));
        }
        result.ok()
    }

    // Faults. Each of these methods does nothing for a host that has no real processes.

    /// Applies a pause, a clock fault or a disk fault.
    pub(in crate::simulator) fn order_host(&mut self, host: HostId, order: HostOrder) {
        if self.has_machine(host) {
            let now = self.now;
            self.host(host).apply(now, order);
            self.schedule_host(host);
        }
    }

    /// Applies `change` to the hosts' network and reschedules the affected hosts. Returns the
    /// default value if the run has no hosts.
    fn change_network<T: Default>(&mut self, change: impl FnOnce(&mut Network, Time) -> T) -> T {
        let result = self
            .hosts
            .as_mut()
            .map(|hosts| change(&mut hosts.network, self.now));
        self.schedule_hosts();
        result.unwrap_or_default()
    }

    /// Applies a network fault to the path from one host to another.
    pub(in crate::simulator) fn impair_host_path(
        &mut self,
        injection: u32,
        path: (HostId, HostId),
        impairment: Impairment,
    ) {
        self.change_network(|network, _| network.impair(injection, path, impairment));
    }

    /// Drops and duplicates datagrams between hosts. Both rates are per 1,000.
    pub(in crate::simulator) fn disturb_host_datagrams(
        &mut self,
        injection: u32,
        lost: u32,
        duplicated: u32,
    ) {
        self.change_network(|network, _| network.disturb_datagrams(injection, lost, duplicated));
    }

    /// Ends the effects of the fault injection `injection` on the hosts' network and on DNS.
    pub(in crate::simulator) fn restore_host_paths(&mut self, injection: u32) {
        if let Some(hosts) = &mut self.hosts {
            hosts.name_server.restore(injection);
        }
        self.change_network(|network, now| network.restore(now, injection));
    }

    /// Resets the TCP connections between two hosts and returns how many were reset.
    pub(in crate::simulator) fn reset_host_connections(
        &mut self,
        host: HostId,
        peer: HostId,
        half_open: bool,
    ) -> usize {
        match self.has_machine(host) {
            true => self.change_network(|network, now| network.reset(now, host, peer, half_open)),
            false => 0,
        }
    }

    /// Makes half-open connections respond with resets, and ends the preemptions and pending fsync
    /// errors. Call it when all faults end. These faults have no duration that would end them.
    pub(in crate::simulator) fn heal_hosts(&mut self) {
        self.change_network(Network::clear_blackholes);
        self.heal_preemptions();
        let machines = self.hosts.iter_mut().flat_map(|hosts| &mut hosts.machines);
        machines.flatten().for_each(Host::cancel_sync_error);
    }
}
