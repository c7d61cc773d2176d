//! Queries about the servers of a run in progress. No query changes the run.

use super::live::Live;
use zabsim_engine::environment::server_status::ServerStatus;
use zabsim_engine::spec::Ensemble;
use zabsim_server::NodeState;
use zabsim_types::{CONFIG_NODE, ServerId};

impl Live<'_> {
    /// The ensemble's settings.
    pub fn ensemble(&self) -> &Ensemble {
        &self.simulator.plan.ensemble
    }

    /// The tree that the servers started from, or `None` if they started empty.
    pub fn initial_tree(&self) -> Option<&zabsim_model::InitialTree> {
        self.simulator.servers.initial_tree().map(|tree| &**tree)
    }

    /// A server's status. Unlike [`server`](Self::server), this does not walk the tree.
    pub fn server_status(&self, server: ServerId) -> ServerStatus {
        self.simulator
            .servers
            .server_status(&self.simulator.net, server)
    }

    /// A built-in server's nodes, parents before their children. Empty if the server is down.
    pub fn nodes(&self, server: ServerId) -> impl Iterator<Item = NodeState> {
        let server = self.simulator.servers.built_in_server(server);
        server.into_iter().flat_map(|server| server.nodes())
    }

    /// The ensemble's members according to `server`, in the format of `/zookeeper/config`.
    pub fn membership(&self, server: ServerId) -> String {
        let server = self.simulator.servers.built_in_server(server);
        let data = server.and_then(|server| server.node(&CONFIG_NODE.into())?.data);
        match data.filter(|data| !data.is_empty()) {
            Some(data) => String::from_utf8_lossy(&data).into_owned(),
            None => self.simulator.plan.first_members(),
        }
    }
}
