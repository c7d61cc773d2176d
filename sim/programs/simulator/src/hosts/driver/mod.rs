//! Drives the *hosts*, the simulated machines on which programs and real servers run. A host runs
//! its processes in *steps*. Each step produces *effects*, such as sends and file writes. The host
//! buffers each effect until virtual time reaches it.
//!
//! Each host has one event in the simulator's queue. When that event is due, the simulator delivers
//! the host's packets, performs its buffered effects, and starts its next step.
//!
//! The driver has the handlers that can reenter the simulator, because they record an input or
//! fire a fault. This file applies effects to the network, and `disks.rs` to the disk. Others see
//! them first: `servers.rs` and `quorum_port.rs` for real servers, and `program_effects.rs`,
//! `supervisor.rs` and `client_port.rs` for programs.
//!
//! A saved run must replay without its programs. The programs' events therefore come after all
//! other events with the same virtual time, so that omitting them does not reorder the others.
//! Programs also affect the rest of the simulator only through recorded inputs.

mod backend;
mod client_port;
mod debugging;
mod disks;
mod interface;
mod kubelet;
mod output;
mod program_effects;
mod quorum;
mod quorum_port;
mod servers;
mod sites;
mod supervisor;
mod threads;

use super::Hosts;
use crate::hosts::launch::set;
use crate::hosts::programs::Instance;
use crate::hosts::{Effect, Host, name_server};
use std::io;
use zabsim_engine::environment::host_event::{HostEvent, NetworkOrder};
use zabsim_engine::simulator::Simulator;
use zabsim_engine::simulator::host_interface::HostSet;
use zabsim_engine::spec::Unsynced;
use zabsim_engine::spec::limits::listener::Listener;
use zabsim_machine::{Delivery, HostId, Loss};
use zabsim_programs::{Control, Error, Event as GuestEvent, machine_problem};

/// Returns the hosts of a run that has some, without borrowing the rest of the simulator.
fn present(hosts: &mut Option<Box<dyn HostSet>>) -> &mut Hosts {
    Hosts::downcast(hosts.as_deref_mut().expect("the run has hosts"))
}

/// Describes an error of a host's real files, and reports it if the real machine is at fault.
fn disk_limitation(error: &io::Error) -> String {
    machine_problem::check_error(error);
    format!("its disk cannot be updated: {error}")
}

/// Access to the hosts of a run, together with the simulator that owns them.
pub(crate) struct Driver<'a> {
    simulator: &'a mut Simulator,
}

impl Driver<'_> {
    pub(crate) fn new(simulator: &mut Simulator) -> Driver<'_> {
        Driver { simulator }
    }

    fn hosts(&mut self) -> &mut Hosts {
        present(&mut self.simulator.hosts)
    }

    fn host(&mut self, host: HostId) -> &mut Host {
        self.hosts().machine(host)
    }

    fn instance(&mut self, host: HostId) -> &mut Instance {
        self.hosts().instance(host)
    }

    fn schedule_host(&mut self, host: HostId) {
        present(&mut self.simulator.hosts).schedule(
            &mut self.simulator.queue,
            self.simulator.now,
            host,
        );
    }

    /// Handles a host's event. Returns whether the event also occurs in a replay, which is true
    /// only for a real server.
    pub(super) fn host_due(&mut self, host: HostId) -> bool {
        let now = self.simulator.now;
        let is_real_server = self.hosts().is_real_server(host);
        if self.hosts().scheduled[host] == Some(now) {
            if !is_real_server {
                self.deliver_to_programs();
            }
            self.receive_packets(host);
            if self.hosts().has_machine(host) {
                match is_real_server {
                    true => self.perform_server_effects(host),
                    false => self.perform_program_effects(host),
                }
                let hosts = present(&mut self.simulator.hosts);
                hosts.refresh_names(host, &self.simulator.servers);
                hosts.refresh_forwards(now, host);
                hosts.begin_step(
                    &self.simulator.queue,
                    now,
                    host,
                    &self.simulator.clients,
                    &self.simulator.net,
                );
            }
            self.hosts().scheduled[host] = None;
            self.schedule_host(host);
            self.simulator.server_context().schedule_hosts();
            if !self.hosts().is_server(host) {
                self.record_peer_connections();
                self.record_resources(host);
            }
        }
        is_real_server
    }

    /// Delivers the packets and socket events that are due to the host's processes.
    fn receive_packets(&mut self, host: HostId) {
        let now = self.simulator.now;
        while let Some(mut delivery) = self.hosts().network.receive(now, host) {
            let is_from_dns = matches!(
                delivery,
                Delivery::Control(Control::Datagram { from, .. }) if from == name_server::ADDRESS
            );
            match self.hosts().is_server(host) {
                _ if is_from_dns => {}
                true => {
                    if !self.observe_server_delivery(host, &mut delivery) {
                        continue;
                    }
                }
                false => {
                    if let Some(event) = self.hosts().observe_program_delivery(now, host, &delivery)
                    {
                        self.report(host, event);
                    }
                }
            }
            match delivery {
                Delivery::Input(input, _) => self.host(host).deliver(input),
                Delivery::Control(control) => self.host(host).control(control),
            }
        }
    }

    /// Performs an effect on the network, or reports an event of the host's threads.
    fn perform(&mut self, host: HostId, effect: Effect) {
        let (now, hosts) = (self.simulator.now, present(&mut self.simulator.hosts));
        match effect {
            Effect::Output(output) => hosts.network.apply_output(now, host, output),
            Effect::Event(GuestEvent::Datagram { from, to, bytes })
                if to == name_server::ADDRESS =>
            {
                hosts.serve_dns(now, host, from, &bytes, &self.simulator.servers)
            }
            Effect::Event(GuestEvent::Probed { probe, failure }) => {
                self.probe_changed(host, probe, failure)
            }
            Effect::Event(GuestEvent::ProbeRefused { failures, output }) => {
                self.probe_refused(host, failures, &output)
            }
            Effect::Event(GuestEvent::Listener {
                port,
                arguments,
                environment,
                files,
            }) => {
                let words = |bytes: &[u8]| {
                    Vec::from_iter(
                        String::from_utf8_lossy(bytes)
                            .split_terminator('\0')
                            .map(String::from),
                    )
                };
                let listener = Listener {
                    host: hosts.names[host].clone(),
                    port,
                    arguments: words(&arguments),
                    environment: words(&environment),
                    files,
                };
                let capture = &self.simulator.recorder.trace().capture;
                if capture.keeps_listeners {
                    capture.update(|captured| captured.listeners.push(listener));
                }
            }
            Effect::Event(event) => {
                self.observe_threads(host, &event);
                self.hosts().network.apply_event(now, host, event);
            }
            Effect::Limitation(reason) => self.report_limitation(host, reason),
            Effect::Exit(_) => unreachable!("supervisors handle exits"),
        }
    }

    /// Starts the host's command, whose first instruction runs after `delay_us`.
    fn start_host(&mut self, host: HostId, delay_us: u64) -> Result<(), Error> {
        if !present(&mut self.simulator.hosts).admit_container(self.simulator.now, host) {
            return Ok(());
        }
        self.simulator.update_random_preemptions();
        let hosts = present(&mut self.simulator.hosts);
        if let Some(hold) = hosts.hold.clone()
            && hosts.host_named(&hold.host) == Some(host)
        {
            hosts.machine(host).hold = Some(hold);
        }
        if let Some(variable) = hosts.variable.clone()
            && hosts.host_named(&variable.host) == Some(host)
        {
            set(
                &mut hosts.machine(host).launch,
                variable.name,
                variable.value,
            );
        }
        let capture = self.simulator.recorder.trace().capture.clone();
        let started = hosts.start(
            self.simulator.now,
            host,
            delay_us,
            &self.simulator.servers,
            capture,
        );
        if let Err(Error::Unfit(reason)) = &started {
            self.report_limitation(host, reason.clone());
        }
        started?;
        self.schedule_host(host);
        if self.hosts().pod(host).is_some() {
            self.start_pending_containers(host);
        }
        Ok(())
    }

    /// Ends the host's processes. Its machine crashes too, unless `unsynced` is `Kept`. Returns the
    /// data that was lost, or `None` after an I/O error.
    fn stop_host(&mut self, host: HostId, unsynced: Unsynced) -> Option<Loss> {
        let loss = present(&mut self.simulator.hosts).stop(
            &mut self.simulator.net,
            self.simulator.now,
            host,
            unsynced,
        );
        self.check_disk_io(host, loss)
    }

    /// Halts the run because zabsim cannot simulate `host` further.
    fn report_limitation(&mut self, host: HostId, reason: String) {
        if self.hosts().is_server(host) {
            let name = self.hosts().names[host].clone();
            self.simulator.control.halt_at_limitation(&name, &reason);
        } else {
            let reports = self.instance(host).take_omitted_lines();
            self.report_all(host, reports);
            self.report(host, HostEvent::Limitation(reason));
        }
    }

    /// Halts the run if an operation on the host's real files failed.
    fn check_disk_io<T>(&mut self, host: HostId, result: io::Result<T>) -> Option<T> {
        if let Err(error) = &result {
            self.report_limitation(host, disk_limitation(error));
        }
        result.ok()
    }

    /// Makes half-open connections respond with resets, and ends the preemptions and pending fsync
    /// errors. Call it when all faults end. These faults have no duration that would end them.
    pub(super) fn heal_hosts(&mut self) {
        self.simulator
            .inject(|injector| injector.order_network(NetworkOrder::ClearBlackholes));
        self.heal_preemptions();
        self.hosts().heal();
    }
}
