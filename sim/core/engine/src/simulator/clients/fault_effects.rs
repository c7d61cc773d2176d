//! The operations through which faults find and change external clients and unmodified programs.
//! `index` is a program's zero-based index.

use super::Claimant;
use crate::environment::external::ConnectionId;
use crate::environment::host_event::HostOrder;
use crate::environment::network::Termination;
use crate::simulator::clients::Clients;
use crate::simulator::servers::Servers;
use crate::simulator::{ClientContext, Simulator};
use crate::spec::Unsynced;
use zabsim_client::Input;
use zabsim_types::{ClientFrame, ProgramId, ServerId, SessionId};

/// The effect of a fault on one client.
#[derive(Clone, Copy, Debug)]
pub(in crate::simulator) enum ClientOrder {
    Crash,
    Pause,
    Resume,
    /// Reconnects to this server, or to the client's next one.
    Move(Option<ServerId>),
    Expire,
    /// Resets an external client's connection.
    Reset,
    /// Holds an external client's frames.
    Stall,
    Unstall,
}

/// The effect of a fault on one program.
#[derive(Clone, Copy, Debug)]
pub(in crate::simulator) enum ProgramChange {
    /// Kills the program. Its machine crashes too, unless `unsynced` is `Kept`.
    Crash {
        injection: usize,
        unsynced: Unsynced,
    },
    /// Restarts the program, unless another injection keeps it down.
    EndCrash {
        injection: usize,
    },
    /// Restarts the program, although injections keep it down.
    Start,
    Pause,
    Resume,
    /// Holds the program's requests.
    Stall,
    Unstall,
    /// Resets the program's connections to the servers.
    Reset,
    /// Makes the program's TLS handshakes fail.
    ExpireCertificate,
    RenewCertificate,
    /// Passes this order to the program's host.
    Order(HostOrder),
}

impl Clients {
    /// Holds the frames of an external client until a matching [`Self::unstall_client`].
    fn stall_client(&mut self, client: usize) {
        if let Some(external) = &mut self.processes[client].external {
            external.stalls += 1;
        }
    }

    /// Whether `client` belongs to the program at index `index`.
    fn is_client_of(&self, index: usize, client: usize) -> bool {
        self[client].owner() == Some(index)
    }

    pub(in crate::simulator) fn clients_of(&self, index: usize) -> Vec<usize> {
        let clients = 0..self.len();
        clients
            .filter(|client| self.is_client_of(index, *client))
            .collect()
    }

    /// Returns the program's open connections to the servers.
    pub(in crate::simulator) fn connections_of(&self, index: usize) -> Vec<ConnectionId> {
        let external = self.external.iter();
        let open = external.flat_map(|external| &external.connections);
        open.filter(|(_, open)| self.is_client_of(index, open.client))
            .map(|(id, _)| *id)
            .collect()
    }

    /// Returns a program's open sessions.
    pub(in crate::simulator) fn sessions_of(
        &self,
        servers: &Servers,
        index: usize,
    ) -> Vec<SessionId> {
        let mut sessions = self.all_sessions_of(index);
        sessions.retain(|id| servers.is_session_open(*id));
        sessions
    }

    /// Returns all sessions that a program has had.
    pub(in crate::simulator) fn all_sessions_of(&self, index: usize) -> Vec<SessionId> {
        let clients = self.clients_of(index).into_iter();
        let sessions = clients.map(|client| self[client].session_id());
        sessions.filter(|id| *id != SessionId::NONE).collect()
    }

    /// Whether a stall fault holds the frames of this connection.
    pub fn is_stalled(&self, id: ConnectionId) -> bool {
        let Some(state) = &self.external else {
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
                let external = self[*client].external.as_ref();
                external.is_some_and(|external| {
                    let program = external.program.map(|id| &self.programs[id.0 as usize - 1]);
                    external.stalls > 0 || program.is_some_and(|program| program.faults.stalls > 0)
                })
            })
    }
}

impl ClientContext<'_> {
    /// Applies a fault, or its end, to a program's connections and claims. Returns the order for its
    /// processes, if they are affected.
    pub(in crate::simulator) fn change_program(
        &mut self,
        index: usize,
        change: ProgramChange,
    ) -> Option<HostOrder> {
        let program = &mut self.clients.programs[index];
        let (claimant, faults) = (Claimant::Named(program.name().clone()), &mut program.faults);
        match change {
            ProgramChange::Crash {
                injection,
                unsynced,
            } => {
                faults.crashed_by.push(injection);
                if unsynced != Unsynced::Kept {
                    for id in self.clients.connections_of(index) {
                        self.abandon_connection(id);
                    }
                }
                return Some(HostOrder::Crash(unsynced));
            }
            ProgramChange::EndCrash { injection } => {
                let is_last = faults.crashed_by == [injection];
                faults.crashed_by.retain(|by| *by != injection);
                return is_last.then_some(HostOrder::Start);
            }
            ProgramChange::Start => {
                faults.crashed_by.clear();
                return Some(HostOrder::Start);
            }
            ProgramChange::Pause => {
                faults.pause_count += 1;
                if faults.pause_count == 1 {
                    self.clients.begin_unaware_span(self.now, claimant);
                    return Some(HostOrder::Pause);
                }
            }
            ProgramChange::Resume => {
                faults.pause_count -= 1;
                if faults.pause_count == 0 {
                    self.clients.end_unaware_span(self.now, &claimant);
                    return Some(HostOrder::Resume);
                }
            }
            ProgramChange::Stall => faults.stalls += 1,
            ProgramChange::Unstall => {
                faults.stalls -= 1;
                for id in self.clients.connections_of(index) {
                    self.forward_held_frames(id);
                }
            }
            ProgramChange::Reset => {
                for id in self.clients.connections_of(index) {
                    self.break_connection(id);
                }
            }
            ProgramChange::ExpireCertificate => faults.expired_certificates += 1,
            ProgramChange::RenewCertificate => faults.expired_certificates -= 1,
            ProgramChange::Order(order) => return Some(order),
        }
        None
    }

    /// Ends one stall fault on an external client. If it was the last one, forwards the client's
    /// held frames.
    fn unstall_client(&mut self, client: usize) {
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
}

impl Simulator {
    /// Applies a fault, or its end, to a client.
    pub(in crate::simulator) fn order_client(&mut self, client: usize, order: ClientOrder) {
        match order {
            ClientOrder::Crash => self
                .client_context()
                .terminate_client(client, Termination::Process),
            ClientOrder::Pause => self.client_context().pause_client(client),
            ClientOrder::Resume => self.resume_client(client),
            ClientOrder::Move(to) => self.client_input(client, None, Input::Move { to }),
            ClientOrder::Expire => _ = self.expire_session_now(self.clients[client].session_id()),
            ClientOrder::Reset => self.client_context().break_external(client),
            ClientOrder::Stall => self.clients.stall_client(client),
            ClientOrder::Unstall => self.client_context().unstall_client(client),
        }
    }

    /// Expires the sessions of a program, and returns whether it had any.
    pub(in crate::simulator) fn expire_program(&mut self, index: usize) -> bool {
        // If the servers do not use ZAB, no committed log shows which sessions are open. In
        // that case, expire every session that the program has had.
        let sessions = match self.plan.ensemble.is_opaque() {
            true => self.clients.all_sessions_of(index),
            false => self.clients.sessions_of(&self.servers, index),
        };
        let ended = sessions
            .into_iter()
            .filter(|id| self.expire_session_now(*id).is_some());
        let has_ended = ended.count() > 0;
        if has_ended && self.clients.has_test_processes() {
            self.clients.begin_early_expiry_window(self.now);
        }
        // The program is unaware of the expiry until its connection closes, so excuse its
        // claims until then. A program without a connection is not excused, because it must
        // already assume that its session may have expired.
        if has_ended && !self.clients.connections_of(index).is_empty() {
            let faults = &mut self.clients.programs[index].faults;
            if !std::mem::replace(&mut faults.expired, true) {
                let name = self.clients.programs()[index].name().clone();
                self.clients
                    .begin_unaware_span(self.now, Claimant::Named(name));
            }
        }
        has_ended
    }

    /// Queues an instruction for the host of the program at `index`.
    pub(in crate::simulator) fn order_program(&mut self, index: usize, order: HostOrder) {
        if self.clients.has_test_processes() {
            return self.order_process(index, order);
        }
        let program = ProgramId(index as u32 + 1);
        let external = self.clients.external_mut();
        external.orders.push((program, order));
        external.past_orders.push((self.now, program, order));
    }
}
