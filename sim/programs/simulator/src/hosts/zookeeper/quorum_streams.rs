//! Parses the connections on which real servers exchange ZAB packets.

use super::Observer;
use super::inference::electing;
use super::members::QUORUM_PORT;
use zab::{PeerId, Role};
use zabsim_engine::spec::RealServerSettings;
use zabsim_machine::{Flow, is_incoming};
use zabsim_wire::QuorumPacket;

/// The ports that carry ZAB packets.
#[derive(Default)]
pub(crate) struct ZabPorts {
    quorum: Vec<u16>,
    observer_master: Option<u16>,
}

impl ZabPorts {
    pub(super) fn of(settings: &RealServerSettings) -> ZabPorts {
        if !settings.speaks_zab {
            return ZabPorts::default();
        }
        let observer_master = settings.configuration.get("observerMasterPort");
        ZabPorts {
            quorum: settings
                .quorum_ports
                .iter()
                .copied()
                .chain([QUORUM_PORT])
                .collect(),
            observer_master: observer_master.and_then(|port| port.trim().parse().ok()),
        }
    }
}

impl Observer {
    /// Whether leaders exchange ZAB packets with their learners on this port.
    pub(crate) fn is_quorum_port(&self, port: u16) -> bool {
        self.ports.quorum.contains(&port)
    }

    /// Whether followers relay the leader's packets to observers on this port.
    pub(crate) fn is_observer_master_port(&self, port: u16) -> bool {
        self.ports.observer_master == Some(port)
    }

    /// Returns the packets that the `bytes` that a server sent or received complete, each with the
    /// offset of its first part in `bytes`. Parsing stops at malformed data.
    pub(crate) fn parse(
        &mut self,
        server: usize,
        (connection, is_sent): (u32, bool),
        flow: Flow,
        bytes: &[u8],
    ) -> Vec<(QuorumPacket, usize)> {
        let carries_zab = self.is_quorum_port(flow.port) || self.is_observer_master_port(flow.port);
        if !carries_zab || flow.peer >= self.servers.len() {
            return Vec::new();
        }
        let stream = self.servers[server]
            .quorum_streams
            .entry((connection, is_sent))
            .or_default();
        stream.receive(bytes);
        let packets = std::iter::from_fn(|| stream.poll_with_offset().ok().flatten());
        packets
            .map(|(packet, from_end)| (packet, bytes.len().saturating_sub(from_end)))
            .collect()
    }

    /// Handles the end of a connection of a server with `role`. Returns its new role if it has lost
    /// its leader.
    pub(crate) fn disconnect(
        &mut self,
        server: usize,
        role: Role,
        connection: u32,
        flow: Flow,
    ) -> Option<Role> {
        self.servers[server]
            .cut_sockets
            .retain(|cut| *cut != connection);
        for is_sent in [false, true] {
            self.servers[server]
                .quorum_streams
                .remove(&(connection, is_sent));
        }
        let is_leader = |leader: PeerId| usize::from(leader.0) == flow.peer + 1;
        let is_to_leader = self.is_quorum_port(flow.port) && role.leader.is_some_and(is_leader)
            || self.is_observer_master_port(flow.port);
        electing(role).filter(|_| is_to_leader && !is_incoming(connection))
    }
}
