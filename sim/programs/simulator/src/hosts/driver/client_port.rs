//! Routes the connections from unmodified programs to ZooKeeper's client port. The servers, whether
//! built-in or real, treat a program as an external client. `host` identifies the program's
//! simulated machine, and `number` is the program's own ID for a socket. The server's end of each
//! TCP connection is a *gateway* (see `zabsim-machine`).

use super::{Driver, present};
use crate::hosts::programs::Report;
use std::time::Duration;
use zabsim_engine::environment::external::ExternalInput;
use zabsim_engine::faults::aimed::{Site, Trait};
use zabsim_engine::spec::WarningKind;
use zabsim_machine::{GatewayInput, HostId};

impl Driver<'_> {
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
    pub(super) fn handle_gateway_inputs(&mut self, host: HostId) -> bool {
        let mut has_handled = false;
        while let Some((number, input)) = self.hosts().network.take_gateway_input(host) {
            has_handled = true;
            if let GatewayInput::Syn(server) = input {
                let (program, server) = (
                    self.hosts().program_id(host),
                    self.simulator.servers[server].id,
                );
                self.hosts().observe_trait(host, Trait::Ensemble);
                self.submit_input(ExternalInput::Connect(program, server));
                let (to, hosts) = (
                    (self.simulator.clients.last_external_connection(), server),
                    present(&mut self.simulator.hosts),
                );
                hosts.open_ensemble_connection(
                    self.simulator.now,
                    (host, number),
                    to,
                    &self.simulator.plan.ensemble,
                );
            } else if let Some(input) = self.hosts().apply_gateway_input((host, number), input) {
                self.submit_input(input);
            }
            self.pump(host, number);
        }
        has_handled
    }

    /// Delivers the servers' pending frames and connection events to the programs.
    pub(super) fn deliver_frames(&mut self) {
        for id in self.simulator.clients.take_accepted() {
            present(&mut self.simulator.hosts).accept_ensemble_connection(self.simulator.now, id);
        }
        for copy in self.simulator.clients.take_expiries() {
            self.at_site(
                self.simulator.servers.len() + copy,
                Some(Site::of_expiry()),
                None,
                |_| (),
            );
        }
        let mut outputs = Vec::new();
        self.simulator.clients.take_external_outputs(&mut outputs);
        for output in outputs {
            let (hosts, timeout_us) = (
                present(&mut self.simulator.hosts),
                self.simulator.net.connect_timeout_us(),
            );
            let received = hosts.receive_frame(
                self.simulator.now,
                output,
                &self.simulator.servers,
                timeout_us,
            );
            if let Some(((host, number), reports)) = received {
                self.pump(host, number);
                self.report_all(host, reports);
            }
        }
        for (host, number) in std::mem::take(&mut self.hosts().programs.delayed_responses) {
            self.pump(host, number);
        }
    }

    /// Forwards data in both directions between a program's socket and its server. Also responds to
    /// a FIN or a four-letter word (an admin command), as soon as no fault prevents that.
    fn pump(&mut self, host: HostId, number: u32) {
        let Some(connection) = self.instance(host).connections.get(&number) else {
            return;
        };
        let (id, index) = (connection.id, usize::from(connection.server.0) - 1);
        // This matters for the responses that do not pass through the servers' network.
        let can_respond = self.simulator.servers[index].pause_count == 0
            && !id.is_some_and(|id| self.simulator.clients.is_stalled(id))
            && self.hosts().network.is_reachable((index, host));
        let (now, wall_us) = (
            self.simulator.now,
            self.simulator.servers[index].clock.read(self.simulator.now),
        );
        let is_expired = self.simulator.clients.programs()[host - self.simulator.servers.len()]
            .faults
            .expired_certificates
            > 0;
        let Some(connection) = self.instance(host).connections.get_mut(&number) else {
            return;
        };
        connection.wire.set_expired(is_expired);
        // The server verifies certificates against its wall clock.
        connection.wire.set_time(Duration::from_micros(wall_us));
        let (outputs, requests) = connection.pump(can_respond);
        let (server, has_word) = (connection.server, connection.has_pending_word());
        let has_pending_fin = connection.has_received_fin && connection.id.is_some();
        let oversized = connection.oversized_request.take();
        if let Some(problem) = connection.wire.take_problem() {
            self.report(
                host,
                Report::Warning(WarningKind::Reaction, problem.to_string()),
            );
        }
        // A client usually retries, and the size may differ each time.
        if let Some(warning) = oversized
            && !std::mem::replace(&mut self.instance(host).has_sent_oversized_request, true)
        {
            self.report(host, Report::Warning(WarningKind::Reaction, warning));
        }
        for output in outputs {
            self.hosts()
                .network
                .gateway_output(now, (host, number), output);
        }
        for request in requests {
            if let ExternalInput::Close(id) = &request {
                self.hosts().programs.sockets.remove(id);
            }
            let site = match &request {
                ExternalInput::Frame(_, frame) => Site::of_request(frame),
                _ => None,
            };
            self.at_site(host, site, Some(number), |simulator| {
                simulator.submit_input(request)
            });
        }
        if !can_respond && (has_word || has_pending_fin) {
            (self.hosts().programs.delayed_responses).insert((host, number));
        }
        if !can_respond || !has_word {
            return;
        }
        let status = self
            .simulator
            .servers
            .server_status(&self.simulator.net, server);
        if let Some(connection) = self.instance(host).connections.get_mut(&number) {
            connection.respond_to_word(&status);
        }
        self.pump(host, number);
    }
}
