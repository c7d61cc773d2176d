//! The programs' connections to ZooKeeper's client port. Each is identified by the program's host
//! and its own number for the socket.

use super::Report;
use crate::hosts::Hosts;
use crate::hosts::zookeeper::EnsembleConnection;
use zabsim_engine::environment::external::{ConnectionId, ExternalInput, ExternalOutput};
use zabsim_engine::environment::network::Net;
use zabsim_engine::environment::server_process::ServerProcess;
use zabsim_engine::simulator::clients::Clients;
use zabsim_engine::spec::Ensemble;
use zabsim_engine::spec::WarningKind;
use zabsim_machine::{GatewayInput, GatewayOutput, HostId};
use zabsim_types::text::duration;
use zabsim_types::{ServerFrame, ServerId, Time};
use zabsim_wire::Limits;
use zabsim_wire::sasl::Sasl;

impl Hosts {
    /// Registers the external connection `id` to `server` for a program's socket.
    pub(crate) fn open_ensemble_connection(
        &mut self,
        now: Time,
        (host, number): (HostId, u32),
        (id, server): (ConnectionId, ServerId),
        ensemble: &Ensemble,
    ) {
        self.programs.sockets.insert(id, (host, number));
        let is_real = ensemble.real_servers.is_some();
        let security = &self.instance(host).security;
        let sasl = match is_real {
            true => Sasl::Relay,
            false => security.sasl(id.0.into()),
        };
        let limits = Limits {
            frame_bytes: ensemble.rules.frame_bytes_max,
            ..Limits::default()
        };
        let connection =
            EnsembleConnection::new(now, id, server, security.accept_with(limits, sasl));
        self.instance(host).connections.insert(number, connection);
    }

    /// Completes the program's connection attempt, which the server has accepted.
    pub(crate) fn accept_ensemble_connection(&mut self, now: Time, id: ConnectionId) {
        if let Some(&(host, number)) = self.programs.sockets.get(&id)
            && let Some(connection) = self.instance(host).connections.get_mut(&number)
        {
            connection.is_accepted = true;
            self.network
                .gateway_output(now, (host, number), GatewayOutput::Accept);
        }
    }

    /// Applies an input for an existing connection. Returns the resulting input for the servers.
    pub(crate) fn apply_gateway_input(
        &mut self,
        (host, number): (HostId, u32),
        input: GatewayInput,
    ) -> Option<ExternalInput> {
        let connections = &mut self.instance(host).connections;
        match input {
            GatewayInput::Data(bytes) => connections.get_mut(&number)?.send(&bytes),
            GatewayInput::Read(bytes) => connections.get_mut(&number)?.consume(bytes),
            GatewayInput::Fin => connections.get_mut(&number)?.has_received_fin = true,
            GatewayInput::Closed => {
                let id = connections.remove(&number)?.id?;
                self.programs.sockets.remove(&id);
                return Some(ExternalInput::Close(id));
            }
            GatewayInput::Syn(_) => unreachable!("the caller opens connections"),
        }
        None
    }

    /// Passes a server's frame or close to its connection. If that is established, returns it with
    /// the reports that follow once its data is forwarded. `connect_timeout_us` is that of the
    /// servers' network.
    pub(crate) fn receive_frame(
        &mut self,
        now: Time,
        output: ExternalOutput,
        servers: &[ServerProcess],
        connect_timeout_us: u64,
    ) -> Option<((HostId, u32), Vec<Report>)> {
        let sockets = &mut self.programs.sockets;
        let (host, number) = match &output {
            ExternalOutput::Frame(id, _) => *sockets.get(id)?,
            ExternalOutput::Closed(id) | ExternalOutput::Broken(id) => sockets.remove(id)?,
        };
        let mut connection = self.instance(host).connections.remove(&number)?;
        if !connection.is_accepted {
            // The servers' network reports its own connect timeout like a refusal.
            let response = match now.since(connection.opened_at) < connect_timeout_us {
                true => GatewayOutput::Refuse,
                false => GatewayOutput::Ignore,
            };
            self.network.gateway_output(now, (host, number), response);
            return None;
        }
        let mut reports = Vec::new();
        if let ExternalOutput::Frame(_, ServerFrame::Connected(_)) = output {
            reports.push(self.resources(now, host).into());
        }
        reports.extend(self.site_of_frame(now, host, &output).map(Report::Site));
        if let Some((requested, granted)) = connection.clamped_timeout(&output) {
            let [requested, granted] =
                [requested, granted].map(|ms| duration(u64::from(ms) * 1_000));
            let hint = "servers grant 2 to 20 ticks, so set `tick` as in production";
            reports.push(Report::Warning(
                WarningKind::Reaction,
                format!("the session timeout of {requested} was clamped to {granted}; {hint}"),
            ));
        }
        connection.receive(
            output,
            servers[usize::from(connection.server.0) - 1].is_up(),
        );
        self.instance(host).connections.insert(number, connection);
        Some(((host, number), reports))
    }

    /// Returns the time at which the next frame in flight reaches the program, if there is one.
    pub(crate) fn next_frame_at(&self, host: HostId, clients: &Clients, net: &Net) -> Option<Time> {
        let instance = &self.programs.instances[host - self.servers];
        let links = instance
            .connections
            .values()
            .filter_map(|one| clients.link_of(one.id?));
        links.filter_map(|link| net.next_at_initiator(link)).min()
    }
}
