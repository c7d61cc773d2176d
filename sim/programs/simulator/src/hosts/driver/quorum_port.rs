//! Observes the traffic between real servers. All of the traffic is added to the trace. Packets on
//! the quorum port are also parsed, to trigger faults and to infer the ensemble's state
//! (`quorum.rs`). A learner connects to its leader, so the leader's end is the one for which
//! `is_incoming` is true.
//!
//! One write often has several packets, such as TRUNC, COMMIT and NEWLEADER. A fault at a packet
//! splits the write there, so that a reset loses that packet and not the whole write.

use super::Driver;
use super::quorum::packet_name;
use crate::hosts::zookeeper::inference::{ASSUMED_ROLE, begins_broadcast, electing};
use zab::Epoch;
use zabsim_engine::faults::EventKind;
use zabsim_engine::record::trace::{Actor, Entry};
use zabsim_machine::{Delivery, Flow, is_incoming};
use zabsim_programs::{Input, Output};
use zabsim_types::ServerId;
use zabsim_wire::QuorumPacket;

/// A flag in the trace's link numbers. It distinguishes the TCP connections between real servers
/// from the links of the network that carries the clients' frames.
const HOST_LINK_FLAG: u32 = 1 << 31;

impl Driver<'_> {
    /// Infers a server's state from the ports that it listens on and the packets that it sends.
    /// Fires the faults that wait for those packets. Sends the bytes before such a packet first, and
    /// removes them from `output`.
    pub(super) fn observe_quorum_output(&mut self, server: usize, output: &mut Output) {
        let client_port = self.simulator.plan.deployment.client_port(server);
        let (actor, role) = (
            Actor::Server(self.simulator.servers[server].id.0),
            self.simulator.servers[server].role,
        );
        match *output {
            Output::Listen { port }
                if port == client_port && self.simulator.plan.ensemble.is_opaque() =>
            {
                self.simulator.servers.assume_role(server, ASSUMED_ROLE)
            }
            Output::Listen { port } if port == client_port && self.simulator.servers.len() == 1 => {
                self.observe_established(server, Epoch(1))
            }
            Output::Listen { port } if self.hosts().ensemble.is_quorum_port(port) => {
                let role = self.hosts().ensemble.elect(server);
                self.observe_role(server, role);
            }
            Output::Unlisten { port } if self.hosts().ensemble.is_quorum_port(port) => {
                if let Some(role) = electing(role) {
                    self.observe_role(server, role);
                }
            }
            Output::Send {
                connection,
                ref mut bytes,
            } => {
                let Some(flow) = self.hosts().network.flow(server, connection) else {
                    return;
                };
                self.simulator
                    .observer()
                    .record(actor, &bytes_entry(flow, true, bytes));
                let (now, mut sent) = (self.simulator.now, 0);
                let observer = &mut self.hosts().ensemble;
                for (packet, offset) in observer.parse(server, (connection, true), flow, bytes) {
                    let name = packet_name(&packet, is_incoming(connection));
                    if offset > sent
                        && !self.simulator.plan.ensemble.has_whole_writes
                        && self.simulator.faults.waits_for(&EventKind::Send(name), now)
                    {
                        let bytes = Vec::from_iter(bytes.drain(..offset - sent));
                        let earlier = Output::Send { connection, bytes };
                        self.hosts().network.apply_output(now, server, earlier);
                        sent = offset;
                    }
                    let is_to_learner =
                        is_incoming(connection) && self.hosts().ensemble.is_quorum_port(flow.port);
                    self.simulator
                        .observer()
                        .record(actor, &packet_entry(flow, true, name, &packet));
                    // This comes first, because a fault that the packet triggers may crash the
                    // leader, whose history is committed by then.
                    let role = self.simulator.servers[server].role;
                    if is_to_learner && begins_broadcast(role, &packet) {
                        self.observe_established(server, role.epoch);
                    }
                    self.simulator.fire_triggers(
                        server,
                        Some(self.simulator.servers[flow.peer].id),
                        EventKind::Send(name),
                    );
                    if is_to_learner {
                        self.observe_leader_send(server, flow.peer, packet);
                    }
                }
            }
            Output::Close { connection } => {
                let hosts = self.hosts();
                if let Some(flow) = hosts.network.flow(server, connection)
                    && let Some(role) = hosts.ensemble.disconnect(server, role, connection, flow)
                {
                    self.observe_role(server, role);
                }
            }
            _ => {}
        }
    }

    /// Infers a server's state from the packets and resets that it receives. Fires the faults that
    /// wait for those packets. If one resets the connection, removes its packet and all later bytes
    /// from `delivery`. Returns false if nothing is left to deliver.
    pub(super) fn observe_server_delivery(
        &mut self,
        server: usize,
        delivery: &mut Delivery,
    ) -> bool {
        let (actor, role) = (
            Actor::Server(self.simulator.servers[server].id.0),
            self.simulator.servers[server].role,
        );
        let (connection, bytes, flow) = match *delivery {
            Delivery::Input(
                Input::Received {
                    connection,
                    ref mut bytes,
                },
                Some(flow),
            ) => (connection, bytes, flow),
            Delivery::Input(Input::Reset { connection }, Some(flow)) => {
                let observer = &mut self.hosts().ensemble;
                if let Some(role) = observer.disconnect(server, role, connection, flow) {
                    self.observe_role(server, role);
                }
                return true;
            }
            _ => return true,
        };
        if self
            .hosts()
            .observed(server)
            .cut_sockets
            .contains(&connection)
        {
            return false;
        }
        let may_cut = !self.simulator.plan.ensemble.has_whole_writes
            && !self.hosts().network.is_reset(server, connection);
        self.simulator
            .observer()
            .record(actor, &bytes_entry(flow, false, bytes));
        let observer = &mut self.hosts().ensemble;
        for (packet, offset) in observer.parse(server, (connection, false), flow, bytes) {
            let name = packet_name(&packet, !is_incoming(connection));
            self.simulator.fire_triggers(
                server,
                Some(self.simulator.servers[flow.peer].id),
                EventKind::Receive(name),
            );
            if !self.simulator.servers[server].is_up() {
                return true;
            }
            if may_cut && self.hosts().network.is_reset(server, connection) {
                self.hosts().observed(server).cut_sockets.push(connection);
                bytes.truncate(offset);
                return offset > 0;
            }
            self.simulator
                .observer()
                .record(actor, &packet_entry(flow, false, name, &packet));
            if !is_incoming(connection) {
                let relayed = self.simulator.servers[flow.peer]
                    .role
                    .leader
                    .filter(|_| self.hosts().ensemble.is_observer_master_port(flow.port));
                let leader = relayed.map_or(flow.peer, |leader| usize::from(leader.0) - 1);
                self.observe_learner_receive(server, leader, &packet);
            }
        }
        true
    }
}

/// Returns the trace entry for the bytes that a server sent or received.
fn bytes_entry(flow: Flow, is_sent: bool, bytes: &[u8]) -> Entry<'_> {
    Entry::Bytes {
        link: HOST_LINK_FLAG | flow.id as u32,
        is_sent,
        bytes,
    }
}

/// Returns the trace entry for a parsed packet.
fn packet_entry(
    flow: Flow,
    is_sent: bool,
    name: &'static str,
    packet: &QuorumPacket,
) -> Entry<'static> {
    Entry::Packet {
        link: HOST_LINK_FLAG | flow.id as u32,
        peer: ServerId(flow.peer as u8 + 1),
        is_sent,
        name,
        zxid: packet.zxid,
    }
}
