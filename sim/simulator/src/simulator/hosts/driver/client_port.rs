//! Routes the connections from unmodified programs to ZooKeeper's client port. The servers, whether
//! built-in or real, treat a program as an external client. `host` identifies the program's
//! simulated machine, and `number` is the program's own ID for a socket. The server's end of each
//! TCP connection is a *gateway* (see `zabsim-machine`).

use crate::environment::external::{ExternalInput, ExternalOutput};
use crate::faults::aimed::{Site, Trait};
use crate::simulator::Simulator;
use crate::simulator::hosts::zookeeper::EnsembleConnection;
use std::time::Duration;
use zabsim_machine::internal::{GatewayInput, GatewayOutput, HostId};
use zabsim_types::text::duration;
use zabsim_types::{ServerFrame, ServerId, Time};
use zabsim_wire::Limits;
use zabsim_wire::sasl::Sasl;

impl Simulator {
    /// Handles what the program on `host` has sent to the client port, and delivers the packets
    /// that result immediately.
    pub(super) fn serve_gateways(&mut self, host: HostId) {
        loop {
            self.receive_packets(host);
            if !self.handle_gateway_inputs(host) {
                return;
            }
        }
    }

    /// Handles the pending inputs of the host's gateways. Returns whether there were any.
    fn handle_gateway_inputs(&mut self, host: HostId) -> bool {
        let mut has_handled = false;
        while let Some((number, input)) = self.hosts().network.take_gateway_input(host) {
            has_handled = true;
            match (input, self.unit(host).connections.get_mut(&number)) {
                (GatewayInput::Syn(server), _) => {
                    self.connect_to_ensemble(host, number, self.servers[server].id)
                }
                (GatewayInput::Closed, _) => self.close_ensemble_connection(host, number),
                (GatewayInput::Data(bytes), Some(connection)) => connection.send(&bytes),
                (GatewayInput::Read(bytes), Some(connection)) => connection.consume(bytes),
                (GatewayInput::Fin, Some(connection)) => connection.has_received_fin = true,
                (_, None) => {}
            }
            self.pump(host, number);
        }
        has_handled
    }

    /// Performs an action of the server's end of the program's connection `number`.
    fn send_to_program(&mut self, host: HostId, number: u32, output: GatewayOutput) {
        let now = self.now;
        let network = &mut self.hosts().network;
        network.gateway_output(now, (host, number), output);
    }

    /// Records whether the machine of a built-in server has power. Without it, the server does not
    /// respond to programs.
    pub(in crate::simulator) fn set_server_power(&mut self, server: usize, has_power: bool) {
        self.change_network(|network, now| network.set_power(now, server, has_power));
    }

    /// Opens an external connection to `server` for the program's socket `number`.
    fn connect_to_ensemble(&mut self, host: HostId, number: u32, server: ServerId) {
        self.observe_trait(host, Trait::Ensemble);
        self.submit_input(ExternalInput::Connect(self.program_id(host), server));
        let (id, frame_bytes) = (
            self.last_external_connection(),
            self.plan.ensemble.rules.frame_bytes_max,
        );
        self.hosts().programs.sockets.insert(id, (host, number));
        let now = self.now;
        let is_real = self.plan.ensemble.real_servers.is_some();
        let security = &self.unit(host).security;
        let sasl = match is_real {
            true => Sasl::Relay,
            false => security.sasl(id.0.into()),
        };
        let limits = Limits {
            frame_bytes,
            ..Limits::default()
        };
        let connection =
            EnsembleConnection::new(now, id, server, security.accept_with(limits, sasl));
        self.unit(host).connections.insert(number, connection);
    }

    fn close_ensemble_connection(&mut self, host: HostId, number: u32) {
        let connection = self.unit(host).connections.remove(&number);
        if let Some(id) = connection.and_then(|connection| connection.id) {
            self.hosts().programs.sockets.remove(&id);
            self.submit_input(ExternalInput::Close(id));
        }
    }

    /// Closes the connections to the ensemble of a host whose sockets the network has closed.
    pub(super) fn close_ensemble_connections(&mut self, host: HostId) {
        self.handle_gateway_inputs(host);
    }

    /// Returns the time at which the next frame in flight reaches the program, if there is one.
    pub(super) fn next_frame_at(&self, host: HostId) -> Option<Time> {
        let unit = &self.hosts.as_ref()?.programs.units[host - self.servers.len()];
        let links = unit
            .connections
            .values()
            .filter_map(|one| self.clients.link_of(one.id?));
        links
            .filter_map(|link| self.net.next_at_initiator(link))
            .min()
    }

    /// Delivers the servers' pending frames and connection events to the programs.
    pub(super) fn deliver_frames(&mut self) {
        for id in self.take_accepted() {
            if let Some(&(host, number)) = self.hosts().programs.sockets.get(&id)
                && let Some(connection) = self.unit(host).connections.get_mut(&number)
            {
                connection.is_accepted = true;
                self.send_to_program(host, number, GatewayOutput::Accept);
            }
        }
        let mut outputs = Vec::new();
        self.take_external_outputs(&mut outputs);
        for output in outputs {
            let sockets = &mut self.hosts().programs.sockets;
            let socket = match &output {
                ExternalOutput::Frame(id, _) => sockets.get(id).copied(),
                ExternalOutput::Closed(id) | ExternalOutput::Broken(id) => sockets.remove(id),
            };
            if let Some((host, number)) = socket {
                self.deliver_frame(host, number, output);
            }
        }
        for (host, number) in std::mem::take(&mut self.hosts().programs.delayed_responses) {
            self.pump(host, number);
        }
    }

    /// Delivers a frame or a close to the host's connection `number`. Warns if the server did not
    /// grant the requested session timeout.
    fn deliver_frame(&mut self, host: HostId, number: u32, output: ExternalOutput) {
        let Some(mut connection) = self.unit(host).connections.remove(&number) else {
            return;
        };
        if !connection.is_accepted {
            // The servers' network reports its own connect timeout like a refusal.
            let response = match self.now.since(connection.opened_at) {
                us if us < self.net.connect_timeout_us() => GatewayOutput::Refuse,
                _ => GatewayOutput::Ignore,
            };
            return self.send_to_program(host, number, response);
        }
        let site = self.site_of_frame(host, &output);
        let is_handshake = matches!(output, ExternalOutput::Frame(_, ServerFrame::Connected(_)));
        let clamped = connection.clamped_timeout(&output);
        connection.receive(
            output,
            self.servers[usize::from(connection.server.0) - 1].is_up(),
        );
        self.unit(host).connections.insert(number, connection);
        self.pump(host, number);
        if is_handshake {
            self.record_resources(host);
        }
        self.at_site(host, site, |_| ());
        if let Some((requested, granted)) = clamped {
            let [requested, granted] =
                [requested, granted].map(|ms| duration(u64::from(ms) * 1_000));
            let hint = "servers grant 2 to 20 ticks, so set `tick` as in production";
            self.warn(
                host,
                format!("the session timeout of {requested} was clamped to {granted}; {hint}"),
            );
        }
    }

    /// Whether the server of the program's connection `number` can respond now. This matters for the
    /// responses that do not pass through the servers' network.
    fn can_respond(&mut self, host: HostId, number: u32) -> bool {
        let Some(connection) = self.unit(host).connections.get(&number) else {
            return false;
        };
        let (id, server) = (connection.id, usize::from(connection.server.0) - 1);
        self.servers[server].pause_count == 0
            && !id.is_some_and(|id| self.is_stalled(id))
            && self.hosts().network.is_reachable((server, host))
    }

    /// Makes the server of the connection `number` verify certificates against its wall clock.
    fn update_tls_clock(&mut self, host: HostId, number: u32) {
        let hosts = self.hosts.as_mut().expect("the run has hosts");
        let unit = &mut hosts.programs.units[host - self.servers.len()];
        if let Some(connection) = unit.connections.get_mut(&number) {
            let clock = &self.servers[usize::from(connection.server.0) - 1].clock;
            connection
                .wire
                .set_time(Duration::from_micros(clock.read(self.now)));
        }
    }

    /// Forwards data in both directions between a program's socket and its server. Also responds to
    /// a FIN or a four-letter word (an admin command), as soon as no fault prevents that.
    fn pump(&mut self, host: HostId, number: u32) {
        let can_respond = self.can_respond(host, number);
        self.update_tls_clock(host, number);
        let Some(connection) = self.unit(host).connections.get_mut(&number) else {
            return;
        };
        let (outputs, requests) = connection.pump(can_respond);
        let (server, has_word) = (connection.server, connection.has_pending_word());
        let has_pending_fin = connection.has_received_fin && connection.id.is_some();
        if let Some(problem) = connection.wire.take_problem() {
            self.warn(host, problem.to_string());
        }
        for output in outputs {
            self.send_to_program(host, number, output);
        }
        for request in requests {
            if let ExternalInput::Close(id) = &request {
                self.hosts().programs.sockets.remove(id);
            }
            if let Some(warning) = self.recorder.redaction.exposure(&request) {
                self.warn(host, warning);
            }
            let site = match &request {
                ExternalInput::Frame(_, frame) => Site::of_request(frame),
                _ => None,
            };
            self.at_site(host, site, |simulator| simulator.submit_input(request));
        }
        if !can_respond && (has_word || has_pending_fin) {
            (self.hosts().programs.delayed_responses).insert((host, number));
        }
        if !can_respond || !has_word {
            return;
        }
        let status = self.server_status(server);
        if let Some(connection) = self.unit(host).connections.get_mut(&number) {
            connection.respond_to_word(&status);
        }
        self.pump(host, number);
    }
}
