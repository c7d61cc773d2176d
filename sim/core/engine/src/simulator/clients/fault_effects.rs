//! The operations through which faults find and change external clients and unmodified programs.
//! `index` is a program's zero-based index.

use super::program_events::ActiveFaults;
use crate::environment::external::ConnectionId;
use crate::environment::host_event::HostOrder;
use crate::simulator::Simulator;
use zabsim_types::{ClientFrame, ProgramId, SessionId};

impl Simulator {
    /// Returns the faults that are active on a program.
    pub(in crate::simulator) fn program_faults(&mut self, index: usize) -> &mut ActiveFaults {
        &mut self.clients.programs[index].faults
    }

    /// Holds the frames of an external client until a matching [`Self::unstall_client`].
    pub(in crate::simulator) fn stall_client(&mut self, client: usize) {
        if let Some(external) = &mut self.clients.processes[client].external {
            external.stalls += 1;
        }
    }

    /// Ends one stall fault on an external client. If it was the last one, forwards the client's
    /// held frames.
    pub(in crate::simulator) fn unstall_client(&mut self, client: usize) {
        if let Some(external) = &mut self.clients.processes[client].external {
            external.stalls -= 1;
        }
        // Check every connection, because the client's `Connect` may be held on a connection that
        // is not assigned to the client yet.
        let open: Vec<ConnectionId> = self
            .clients
            .external_mut()
            .connections
            .keys()
            .copied()
            .collect();
        open.into_iter().for_each(|id| self.forward_held_frames(id));
    }

    /// Queues an instruction for the host of the program at `index`.
    pub(in crate::simulator) fn order_program(&mut self, index: usize, order: HostOrder) {
        if self.has_test_processes() {
            return self.order_process(index, order);
        }
        let program = ProgramId(index as u32 + 1);
        let external = self.clients.external_mut();
        external.orders.push((program, order));
        external.past_orders.push((self.now, program, order));
    }

    /// Issues an instruction for every program, whether or not it is running.
    pub(in crate::simulator) fn order_all(&mut self, order: HostOrder) {
        (0..self.programs().len()).for_each(|index| self.order_program(index, order));
    }

    /// Whether `client` belongs to the program at index `index`.
    fn is_client_of(&self, index: usize, client: usize) -> bool {
        self.clients[client].owner() == Some(index)
    }

    pub(in crate::simulator) fn clients_of(&self, index: usize) -> Vec<usize> {
        let clients = 0..self.clients.len();
        clients
            .filter(|client| self.is_client_of(index, *client))
            .collect()
    }

    /// Returns the program's open connections to the servers.
    pub(in crate::simulator) fn connections_of(&self, index: usize) -> Vec<ConnectionId> {
        let external = self.clients.external.iter();
        let open = external.flat_map(|external| &external.connections);
        open.filter(|(_, open)| self.is_client_of(index, open.client))
            .map(|(id, _)| *id)
            .collect()
    }

    /// Returns a program's open sessions.
    pub(in crate::simulator) fn sessions_of(&mut self, index: usize) -> Vec<SessionId> {
        let mut sessions = self.all_sessions_of(index);
        sessions.retain(|id| self.servers.is_session_open(*id));
        sessions
    }

    /// Returns all sessions that a program has had.
    pub(in crate::simulator) fn all_sessions_of(&self, index: usize) -> Vec<SessionId> {
        let clients = self.clients_of(index).into_iter();
        let sessions = clients.map(|client| self.clients[client].session_id());
        sessions.filter(|id| *id != SessionId::NONE).collect()
    }

    /// Whether a stall fault holds the frames of this connection.
    pub fn is_stalled(&mut self, id: ConnectionId) -> bool {
        let Some(state) = &self.clients.external else {
            return false;
        };
        let Some(open) = state.connections.get(&id) else {
            return false;
        };
        // A held `Connect` may move the connection to another client, so check that client too.
        let named = match open.held.front() {
            Some(ClientFrame::Connect(request)) => state.by_session.get(&request.session),
            _ => None,
        };
        [Some(&open.client), named]
            .into_iter()
            .flatten()
            .any(|client| {
                let external = self.clients[*client].external.as_ref();
                external.is_some_and(|external| {
                    let program = external
                        .program
                        .map(|id| &self.clients.programs[id.0 as usize - 1]);
                    external.stalls > 0 || program.is_some_and(|program| program.faults.stalls > 0)
                })
            })
    }
}
