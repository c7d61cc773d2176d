//! Observes the traffic between real servers. All of the traffic is added to the trace. Packets on
//! the quorum port are also parsed, to trigger faults and to infer the ensemble's state
//! (`quorum.rs`). A learner connects to its leader, so the leader's end is the one for which
//! `is_incoming` is true.

use super::quorum::packet_name;
use crate::faults::EventKind;
use crate::record::trace::{Actor, Entry};
use crate::simulator::Simulator;
use crate::simulator::hosts::zookeeper::QUORUM_PORT;
use zab::{Epoch, PeerId};
use zabsim_machine::internal::{Delivery, Flow, is_incoming};
use zabsim_programs::{Input, Output};
use zabsim_wire::QuorumPacket;

/// A flag in the trace's link numbers. It distinguishes the TCP connections between real servers
/// from the links of the network that carries the clients' frames.
const HOST_LINK_FLAG: u32 = 1 << 31;

impl Simulator {
    /// Whether leaders exchange ZAB packets with their learners on this port.
    fn is_quorum_port(&self, port: u16) -> bool {
        let mut servers = self.plan.ensemble.real_servers.iter();
        (port == QUORUM_PORT || servers.any(|it| it.quorum_ports.contains(&port)))
            && !self.plan.ensemble.is_opaque()
    }

    /// Whether followers relay the leader's packets to observers on this port.
    fn is_observer_master_port(&self, port: u16) -> bool {
        let servers = self
            .plan
            .ensemble
            .real_servers
            .as_ref()
            .filter(|real| real.speaks_zab);
        let setting = servers.and_then(|real| real.configuration.get("observerMasterPort"));
        setting.is_some_and(|setting| setting.trim().parse() == Ok(port))
    }

    /// Infers a server's state from the ports that it listens on and the packets that it sends.
    /// Fires the faults that wait for those packets.
    pub(super) fn observe_quorum_output(&mut self, server: usize, output: &Output) {
        let client_port = self.plan.deployment.client_port(server);
        match *output {
            Output::Listen { port } if port == client_port && self.plan.ensemble.is_opaque() => {
                self.assume_serving(server)
            }
            Output::Listen { port } if port == client_port && self.servers.len() == 1 => {
                self.observe_established(server, Epoch(1))
            }
            Output::Listen { port } if self.is_quorum_port(port) => self.observe_candidate(server),
            Output::Unlisten { port } if self.is_quorum_port(port) => self.observe_election(server),
            Output::Send {
                connection,
                ref bytes,
            } => {
                let Some(flow) = self.hosts().network.flow(server, connection) else {
                    return;
                };
                for packet in self.trace_and_parse(server, (connection, true), flow, bytes) {
                    let name = packet_name(&packet, is_incoming(connection));
                    let is_to_learner = is_incoming(connection) && self.is_quorum_port(flow.port);
                    self.record_packet(server, flow, (name, &packet), true);
                    // This comes first, because a fault that the packet triggers may crash the
                    // leader, whose history is committed by then.
                    if is_to_learner {
                        self.observe_broadcast(server, &packet);
                    }
                    self.fire_triggers(
                        server,
                        Some(self.servers[flow.peer].id),
                        EventKind::Send(name),
                    );
                    if is_to_learner {
                        self.observe_leader_send(server, flow.peer, packet);
                    }
                }
            }
            Output::Close { connection } => {
                if let Some(flow) = self.hosts().network.flow(server, connection) {
                    self.observe_disconnect(server, connection, flow);
                }
            }
            _ => {}
        }
    }

    /// Infers a server's state from the packets and resets that it receives. Fires the faults that
    /// wait for those packets.
    pub(super) fn observe_server_delivery(&mut self, server: usize, delivery: &Delivery) {
        let (connection, bytes, flow) = match *delivery {
            Delivery::Input(
                Input::Received {
                    connection,
                    ref bytes,
                },
                Some(flow),
            ) => (connection, bytes, flow),
            Delivery::Input(Input::Reset { connection }, Some(flow)) => {
                return self.observe_disconnect(server, connection, flow);
            }
            _ => return,
        };
        for packet in self.trace_and_parse(server, (connection, false), flow, bytes) {
            let name = packet_name(&packet, !is_incoming(connection));
            self.fire_triggers(
                server,
                Some(self.servers[flow.peer].id),
                EventKind::Receive(name),
            );
            if !self.servers[server].is_up() {
                return;
            }
            self.record_packet(server, flow, (name, &packet), false);
            if !is_incoming(connection) {
                let relayed = self.servers[flow.peer]
                    .role
                    .leader
                    .filter(|_| self.is_observer_master_port(flow.port));
                let leader = relayed.map_or(flow.peer, |leader| usize::from(leader.0) - 1);
                self.observe_learner_receive(server, leader, &packet);
            }
        }
    }

    /// Adds the bytes that a server sent or received to the trace, and returns the quorum packets
    /// that the bytes complete. Parsing stops at malformed data.
    fn trace_and_parse(
        &mut self,
        server: usize,
        (connection, is_sent): (u32, bool),
        flow: Flow,
        bytes: &[u8],
    ) -> Vec<QuorumPacket> {
        let entry = Entry::Bytes {
            link: HOST_LINK_FLAG | flow.id as u32,
            is_sent,
            bytes,
        };
        self.record(Actor::Server(self.servers[server].id.0), &entry);
        let carries_zab = self.is_quorum_port(flow.port) || self.is_observer_master_port(flow.port);
        if !carries_zab || !self.is_server(flow.peer) {
            return Vec::new();
        }
        let stream = self
            .observed_server(server)
            .quorum_streams
            .entry((connection, is_sent))
            .or_default();
        stream.receive(bytes);
        std::iter::from_fn(|| stream.poll_packet().ok().flatten()).collect()
    }

    /// Adds a parsed packet to the trace.
    fn record_packet(
        &mut self,
        server: usize,
        flow: Flow,
        (name, packet): (&'static str, &QuorumPacket),
        is_sent: bool,
    ) {
        let (link, peer) = (HOST_LINK_FLAG | flow.id as u32, self.servers[flow.peer].id);
        let entry = Entry::Packet {
            link,
            peer,
            is_sent,
            name,
            zxid: packet.zxid,
        };
        self.record(Actor::Server(self.servers[server].id.0), &entry);
    }

    /// Handles the end of a connection. A learner that loses its leader starts an election.
    fn observe_disconnect(&mut self, server: usize, connection: u32, flow: Flow) {
        for is_sent in [false, true] {
            self.observed_server(server)
                .quorum_streams
                .remove(&(connection, is_sent));
        }
        let is_leader = |leader: PeerId| usize::from(leader.0) == flow.peer + 1;
        let is_to_leader = self.is_quorum_port(flow.port)
            && self.servers[server].role.leader.is_some_and(is_leader);
        if !is_incoming(connection) && (is_to_leader || self.is_observer_master_port(flow.port)) {
            self.observe_election(server);
        }
    }
}
