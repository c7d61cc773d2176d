//! Tracks a program's ports, connections and traffic, and reports what is new.

use super::Report;
use crate::hosts::{Effect, Hosts};
use crate::spec::Readiness;
use zabsim_engine::environment::external::ProgramEvent;
use zabsim_engine::environment::host_event::HostEvent;
use zabsim_engine::spec::WarningKind;
use zabsim_machine::{Delivery, Flow, HostId};
use zabsim_programs::{Control, Event as GuestEvent, Input, Output};
use zabsim_types::Time;
use zabsim_types::timeline::ConnectionEnd;

/// The shortest time between two reports of a host's changed resources, in microseconds.
const RESOURCES_INTERVAL_US: u64 = 500_000;

impl Hosts {
    /// Tracks a program's traffic and listening ports, and reports its warnings.
    pub(crate) fn observe_program_effect(
        &mut self,
        now: Time,
        host: HostId,
        effect: &Effect,
    ) -> Vec<Report> {
        let mut reports = Vec::new();
        match effect {
            // The requests to the ensemble are recorded in full.
            Effect::Output(Output::Send { connection, .. })
                if self.instance(host).connections.contains_key(connection) => {}
            Effect::Output(Output::Send { bytes, .. })
            | Effect::Event(
                GuestEvent::Datagram { bytes, .. } | GuestEvent::Ipv6Datagram { bytes, .. },
            ) => {
                self.instance(host).traffic.record_send(now, bytes);
            }
            Effect::Output(Output::Listen { port })
            | Effect::Event(GuestEvent::LocalListen { port }) => {
                if let Some(other) = self.network.neighbor_on(host, *port) {
                    let other = &self.names[other];
                    let warning =
                        format!("port {port} is in use by {other}, so Linux might refuse it");
                    reports.push(Report::Warning(WarningKind::Simulation, warning));
                }
                if self.instance(host).traffic.ports.insert(*port) {
                    reports.push(HostEvent::Listening(*port).into());
                }
                if self.instance(host).options.ready == Some(Readiness::Port(*port)) {
                    reports.push(Report::Ready);
                }
            }
            Effect::Output(Output::Close { connection }) => {
                let all = &mut self.programs.peer_connections;
                all.end(now, host, *connection, ConnectionEnd::Closed);
            }
            Effect::Output(Output::Unlisten { port })
                if self.instance(host).options.ready == Some(Readiness::Port(*port)) =>
            {
                reports.push(Report::Unready);
            }
            Effect::Output(Output::Connect { to, .. })
                if self.network.host_at(*to.ip()).is_none()
                    && !self.is_service_endpoint(host, *to) =>
            {
                let former = self.network.former_host_at(*to.ip());
                let former = former.map(|host| self.names[host].clone());
                self.instance(host)
                    .traffic
                    .record_miss(to.to_string(), former);
                reports.push(ProgramEvent::Misses(to.to_string()).into());
            }
            Effect::Event(GuestEvent::Unsupported { call }) => {
                let warning =
                    format!("the system call {call} is not simulated, and returned an error");
                reports.push(Report::Warning(WarningKind::Simulation, warning));
            }
            Effect::Event(GuestEvent::WroteOutside { path }) => {
                let path = String::from_utf8_lossy(path);
                let warning =
                    format!("wrote to {path}, which is outside the host and outlasts the run");
                reports.push(Report::Warning(WarningKind::RealFiles, warning));
            }
            Effect::Event(GuestEvent::Warning { message }) => {
                reports.push(Report::Warning(WarningKind::Simulation, message.clone()))
            }
            _ => {}
        }
        reports
    }

    /// Tracks which of a program's connections were accepted or refused, and whether a peer has
    /// contacted it.
    pub(crate) fn observe_program_delivery(
        &mut self,
        now: Time,
        host: HostId,
        delivery: &Delivery,
    ) -> Option<HostEvent> {
        self.observe_peer_connection(now, host, delivery);
        let destination = |flow: &Flow| format!("{}:{}", self.names[flow.peer], flow.port);
        match delivery {
            Delivery::Input(Input::Accepted { .. }, Some(flow)) => {
                let destination = destination(flow);
                if self
                    .instance(host)
                    .traffic
                    .record_connection(destination.clone())
                {
                    return Some(HostEvent::Connected(destination));
                }
            }
            Delivery::Input(Input::Refused { .. }, Some(flow)) => {
                let destination = destination(flow);
                self.instance(host).traffic.record_refusal(destination);
            }
            Delivery::Input(Input::Incoming { .. }, _)
            | Delivery::Control(
                Control::Ipv6Incoming { .. }
                | Control::Datagram { .. }
                | Control::Ipv6Datagram { .. },
            ) => {
                let was_contacted =
                    std::mem::replace(&mut self.instance(host).traffic.is_contacted, true);
                if !was_contacted {
                    return Some(HostEvent::Contacted);
                }
            }
            _ => {}
        }
        None
    }

    /// Tracks a delivery to the program on `host`, if it opens, refuses or ends a connection.
    fn observe_peer_connection(&mut self, now: Time, host: HostId, delivery: &Delivery) {
        let (all, names) = (&mut self.programs.peer_connections, &self.names);
        match *delivery {
            Delivery::Input(Input::Accepted { connection }, Some(flow)) => {
                all.connect(now, (host, Some(connection)), flow, &names[flow.peer])
            }
            Delivery::Input(Input::Refused { .. }, Some(flow)) => {
                all.connect(now, (host, None), flow, &names[flow.peer])
            }
            Delivery::Input(Input::Ended { connection }, _) => {
                all.end(now, host, connection, ConnectionEnd::ClosedByPeer)
            }
            Delivery::Input(Input::Reset { connection }, _) => {
                all.end(now, host, connection, ConnectionEnd::Reset)
            }
            Delivery::Control(Control::TimedOut { connection }) => {
                all.end(now, host, connection, ConnectionEnd::TimedOut)
            }
            _ => {}
        }
    }

    /// Returns the TCP ports on which each copy of a program listens.
    pub(crate) fn listening_ports(&mut self) -> Vec<Vec<u16>> {
        let ports = self.program_hosts().map(|host| {
            let mut ports = Vec::from_iter(self.instance(host).traffic.ports.iter().copied());
            ports.retain(|port| self.network.is_listening(host, *port));
            ports
        });
        ports.collect()
    }

    /// Reports the host's numbers of threads and descriptors, for the hints about leaks and growth.
    pub(super) fn resources(&mut self, now: Time, host: HostId) -> HostEvent {
        let counts @ (threads, descriptors) = self.machine(host).resources;
        self.instance(host).resources = (now, counts);
        HostEvent::Resources {
            threads,
            descriptors,
        }
    }

    /// Like [`resources`](Self::resources), if a client of ZooKeeper has changed those numbers and
    /// they were not reported recently.
    pub(crate) fn changed_resources(&mut self, now: Time, host: HostId) -> Option<HostEvent> {
        let counts = self.machines[host].as_ref()?.resources;
        let instance = self.instance(host);
        let (reported_at, reported) = instance.resources;
        let is_due = counts != reported && now.since(reported_at) >= RESOURCES_INTERVAL_US;
        (is_due && !instance.connections.is_empty()).then(|| self.resources(now, host))
    }
}
