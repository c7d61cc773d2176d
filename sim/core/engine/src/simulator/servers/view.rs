//! The view of the servers from which the fault injector resolves targets such as "the leader".

use super::Servers;
use crate::environment::server_process::ServerProcess;
use crate::faults::View;
use std::collections::BTreeSet;
use zab::PeerState;
use zabsim_collections::CompactSort;
use zabsim_types::ServerId;

impl View for Servers {
    fn voters(&self) -> &[ServerId] {
        &self.voters
    }

    fn observers(&self) -> &[ServerId] {
        &self.non_voters
    }

    fn leader(&self) -> Option<ServerId> {
        leader_of(&self.processes)
    }

    fn is_leading(&self, server: ServerId) -> bool {
        self.process(server).role.state == PeerState::Leading
    }

    fn deposed(&self) -> Vec<ServerId> {
        let leads = |server: &&ServerProcess| {
            server.is_up()
                && server.role.state == PeerState::Leading
                && server.established.is_some()
        };
        let newest = self.leader();
        let others = self.processes.iter().filter(leads).map(|server| server.id);
        others.filter(|id| Some(*id) != newest).collect()
    }

    fn is_up(&self, server: ServerId) -> bool {
        self.process(server).is_up()
    }

    fn synchronizing(&self) -> Vec<ServerId> {
        let mut learners: Vec<ServerId> = self
            .processes
            .iter()
            .flat_map(|server| server.synchronizing.iter().copied())
            .collect();
        learners.compact_sort();
        learners.dedup();
        learners
    }

    fn is_quorum(&self, servers: &BTreeSet<ServerId>) -> bool {
        self.memberships.is_quorum(servers.iter().copied())
    }
}

impl Servers {
    fn process(&self, server: ServerId) -> &ServerProcess {
        &self.processes[usize::from(server.0) - 1]
    }
}

/// Returns the established leader with the highest epoch. If no leader is established, returns the
/// prospective leader with the highest epoch.
fn leader_of(servers: &[ServerProcess]) -> Option<ServerId> {
    servers
        .iter()
        .filter(|server| server.is_up() && server.role.state == PeerState::Leading)
        .max_by_key(|server| (server.established, server.role.epoch, server.id))
        .map(|server| server.id)
}
