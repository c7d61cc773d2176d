//! Read-only queries for the code that serves external clients: server status and client addresses.

use crate::environment::client_process::{ClientProcess, program_address};
use crate::environment::network::Net;
use crate::environment::network::Node;
use crate::environment::server_status::ServerStatus;
use crate::simulator::clients::Clients;
use crate::simulator::servers::Servers;
use std::net::Ipv4Addr;
use zab::PeerState;
use zabsim_collections::Lookup;
use zabsim_guarantees::TxnKind;
use zabsim_server::{Server, Serves};
use zabsim_types::{ProcessId, ServerId, SessionId};

/// The number of nodes in a new tree: the root, `/zookeeper` and its two children.
const SYSTEM_NODES: usize = 4;

/// Returns the address of the program that owns `client`, or `None` if no program does.
fn address_of(client: &ClientProcess) -> Option<Ipv4Addr> {
    let program = client.external.as_ref()?.program;
    program
        .filter(|_| client.test_process.is_none())
        .map(program_address)
}

impl Servers {
    /// The built-in server with this ID, or `None` if it is down or a real server replaces it.
    pub fn built_in_server(&self, server: ServerId) -> Option<&Server> {
        self[usize::from(server.0) - 1]
            .state_machine
            .as_ref()?
            .server()
    }

    /// The mode that a server reports to four-letter words, or `None` if it serves no client.
    pub(crate) fn server_mode(&self, serves: Serves, state: PeerState) -> Option<&'static str> {
        match (serves, state) {
            (Serves::Nobody, _) => None,
            (Serves::Readers, _) => Some("read-only"),
            (Serves::All, _) if self.len() == 1 => Some("standalone"),
            (Serves::All, PeerState::Leading) => Some("leader"),
            (Serves::All, PeerState::Observing) => Some("observer"),
            (Serves::All, _) => Some("follower"),
        }
    }

    /// A server's status, without traffic counters.
    pub fn server_status(&self, net: &Net, server: ServerId) -> ServerStatus {
        let process = &self[usize::from(server.0) - 1];
        let (serves, nodes) = match self.built_in_server(server) {
            Some(server) => (server.serves(), server.node_count()),
            None if process.serves() => (Serves::All, self.committed_nodes()),
            None => (Serves::Nobody, 0),
        };
        let mode = self.server_mode(serves, process.role.state);
        let links = net.live_at(Node::from(server.0) - 1).iter();
        let is_client = |link: &&u32| net.initiator(**link) as usize >= self.len();
        ServerStatus {
            is_up: process.is_up(),
            mode,
            applied: process.applied,
            // ZooKeeper counts the root twice, as "" and as "/".
            node_count: nodes + 1,
            connections: links.filter(is_client).count(),
            ..ServerStatus::default()
        }
    }

    /// Counts the tree's nodes by replaying the committed log, because a real server's tree cannot
    /// be read.
    fn committed_nodes(&self) -> usize {
        let (mut count, mut owners) = (SYSTEM_NODES, Lookup::<&str, SessionId>::new());
        for txn in &self.log.committed_so_far().txns {
            let parts = match &txn.what {
                TxnKind::Multi { parts } => parts.as_slice(),
                what => std::slice::from_ref(what),
            };
            for part in parts {
                match part {
                    TxnKind::Create {
                        path,
                        ephemeral: true,
                        ..
                    } => _ = owners.insert(path, txn.session),
                    TxnKind::Create { .. } => count += 1,
                    TxnKind::Delete { path } if owners.remove(&**path).is_none() => count -= 1,
                    TxnKind::CloseSession => owners.retain(|_, owner| *owner != txn.session),
                    _ => {}
                }
            }
        }
        count + owners.len()
    }
}

impl Clients {
    /// The address of the client at `node`, or `None` if it connects from the loopback address.
    pub fn client_address(&self, servers: &Servers, node: Node) -> Option<Ipv4Addr> {
        address_of(self.get((node as usize).checked_sub(servers.len())?)?)
    }

    /// The clients that belong to programs, with their programs' addresses.
    pub(crate) fn client_addresses(&self) -> impl Iterator<Item = (ProcessId, Ipv4Addr)> {
        self.iter()
            .filter_map(|client| Some((client.id, address_of(client)?)))
    }
}
