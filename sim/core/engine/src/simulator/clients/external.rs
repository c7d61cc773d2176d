//! Applies and records the inputs of external clients, which run outside the simulator. A *driver*
//! passes in their frames and takes the outputs. The *record* is the data that is kept for checking
//! and replaying the run. `environment/external.rs` describes the model.

mod connections;
mod raw;

use super::Clients;
use super::test_requests::Mailbox;
use crate::environment::client_process::{ClientProcess, ExternalClient};
use crate::environment::external::{
    ConnectionId, ExternalInput, ExternalOutput, ExternalSettings, Injected, RecordedInputs,
    ServerView,
};
use crate::environment::host_event::HostOrder;
use crate::environment::protocol::SaslRelay;
use crate::simulator::recorder::record_size;
use crate::simulator::servers::Servers;
use crate::simulator::{ClientContext, Simulator};
use std::collections::VecDeque;
use zabsim_collections::{Lookup, SortedMap};
use zabsim_server::{ConnId, Monitor};
use zabsim_types::run::Topic;
use zabsim_types::{
    CallId, ClientFrame, ConnectRequest, ProgramId, ServerId, SessionId, Time, Xid, Zxid,
};

/// The state of all external clients and unmodified programs.
pub(crate) struct External {
    pub(super) settings: ExternalSettings,
    sasl: &'static dyn SaslRelay,
    /// Whether the connections are a test's raw ones, which have no driver.
    is_raw: bool,
    /// The test's ends of those connections.
    mailboxes: SortedMap<ConnectionId, Mailbox>,
    /// The connections that are open at the client's end.
    pub(super) connections: SortedMap<ConnectionId, Connection>,
    /// The ID of each open connection, by its link number.
    by_link: Lookup<u32, ConnectionId>,
    /// The client index of each session that may still be resumed.
    pub(super) by_session: Lookup<SessionId, usize>,
    /// The indexes of clients that never got a session. They are reused for new connections.
    unused: Vec<usize>,
    /// Number of connections opened so far, which is also the newest connection's ID.
    opened_count: u32,
    /// Number of faults that control commands have requested. It numbers their labels.
    requested_fault_count: u32,
    /// The outputs that the driver has not taken yet.
    outputs: Vec<ExternalOutput>,
    /// The recorded inputs with their virtual times.
    pub(super) inputs: Vec<(Time, ExternalInput)>,
    /// Estimated size of the external clients' data in a saved run, in bytes.
    recorded_bytes: u64,
    /// The time at which the driver stopped supplying inputs.
    end: Time,
    /// The programs' connections that servers have accepted and the driver has not taken yet.
    pub(super) accepted: Vec<ConnectionId>,
    /// The indexes of the programs whose sessions a leader has expired, until the driver takes them.
    expiries: Vec<usize>,
    /// Pending instructions for the programs' processes.
    pub(super) orders: Vec<(ProgramId, HostOrder)>,
    /// All instructions so far, with their times.
    pub(super) past_orders: Vec<(Time, ProgramId, HostOrder)>,
}

/// The client's end of an external connection.
pub(super) struct Connection {
    /// The connection's link number in the simulated network.
    pub(super) link: u32,
    server: ServerId,
    /// The index of the connection's client.
    pub(super) client: usize,
    state: State,
    /// The client's frames that cannot be forwarded yet, because of the handshake or a stall fault.
    pub(super) held: VecDeque<ClientFrame>,
    /// The frames that await a response, in the order in which the responses arrive.
    pending: VecDeque<PendingFrame>,
}

/// The stage of an external connection's life cycle.
#[derive(Clone, PartialEq, Debug)]
enum State {
    /// The server has not accepted the connection yet.
    Opening,
    /// The connection is accepted, and the client has not sent `Connect`.
    AwaitingConnect,
    /// The client has sent this `Connect` request and awaits the response.
    Attaching(ConnectRequest),
    /// The client's session is attached to this connection.
    Attached,
    /// The session has moved or ended. Further frames are forwarded but not recorded in the
    /// history.
    Detached,
}

/// A client frame that awaits its response.
enum PendingFrame {
    /// A request for an operation.
    Request {
        /// The xid that the client chose.
        client_xid: Xid,
        /// The xid that the simulator substituted, which is unique within the session.
        server_xid: Xid,
        /// The call in the history, or `None` if the request is unrecorded or already recorded as
        /// lost.
        call: Option<CallId>,
        /// Whether the request is a `closeSession`.
        closes_session: bool,
        /// Whether the request relays a SASL token to a real server.
        is_sasl: bool,
    },
    Ping,
    SetWatches {
        /// The last zxid that the client has seen.
        relative: Zxid,
    },
}

impl External {
    pub(crate) fn new(settings: ExternalSettings, sasl: &'static dyn SaslRelay) -> External {
        External {
            settings,
            sasl,
            is_raw: false,
            mailboxes: SortedMap::new(),
            connections: SortedMap::new(),
            by_link: Lookup::new(),
            by_session: Lookup::new(),
            unused: Vec::new(),
            opened_count: 0,
            requested_fault_count: 0,
            outputs: Vec::new(),
            inputs: Vec::new(),
            recorded_bytes: 0,
            end: Time::ZERO,
            accepted: Vec::new(),
            expiries: Vec::new(),
            orders: Vec::new(),
            past_orders: Vec::new(),
        }
    }

    /// Takes the inputs recorded so far and lifts the size limit.
    pub(super) fn take_record(&mut self, end: Time) -> RecordedInputs {
        let recorded = RecordedInputs {
            settings: self.settings.clone(),
            inputs: std::mem::take(&mut self.inputs),
            end,
        };
        self.settings.record_bytes_max = u64::MAX;
        recorded
    }
}

impl Clients {
    /// Whether the run accepts external clients.
    pub fn accept_external(&self) -> bool {
        self.external
            .as_ref()
            .is_some_and(|external| !external.is_raw)
    }

    /// The inputs that external clients have supplied so far.
    pub fn inputs(&self) -> &[(Time, ExternalInput)] {
        self.external
            .as_ref()
            .map_or(&[], |external| &external.inputs)
    }

    /// Takes the inputs until `end`, and lifts the record's size limit.
    pub(in crate::simulator) fn take_inputs(&mut self, end: Time) -> RecordedInputs {
        self.external_mut().take_record(end)
    }

    /// Takes the inputs of a finished run. Returns `None` unless it accepted external clients.
    pub(crate) fn finish_inputs(&mut self) -> Option<RecordedInputs> {
        let mut external = self.external.take_if(|external| !external.is_raw)?;
        Some(external.take_record(external.end))
    }

    pub(in crate::simulator) fn forget_inputs(&mut self) {
        self.external_mut().inputs.clear();
    }

    /// Whether frames, accepted connections or instructions are waiting for the driver.
    pub fn have_pending_output(&self) -> bool {
        self.external.as_ref().is_some_and(|it| {
            it.outputs.len() + it.accepted.len() + it.orders.len() + it.expiries.len() > 0
        })
    }

    /// Notes that a leader expires `session`, if it belongs to a program.
    pub(in crate::simulator) fn observe_expiry(&mut self, session: SessionId) -> Option<()> {
        let external = self.external.as_mut()?;
        let client = &self.processes[*external.by_session.get(&session)?];
        let program = client.external.as_ref()?.program?;
        external.expiries.push(program.0 as usize - 1);
        Some(())
    }

    /// Takes the indexes of the programs whose sessions have expired since the last call.
    pub fn take_expiries(&mut self) -> Vec<usize> {
        std::mem::take(&mut self.external_mut().expiries)
    }

    /// Takes the instructions that faults have issued for the programs' hosts.
    pub fn take_host_orders(&mut self) -> Vec<(ProgramId, HostOrder)> {
        std::mem::take(&mut self.external_mut().orders)
    }

    /// Cancels a pending instruction for a program's host, and returns whether there was one.
    pub fn take_host_order(&mut self, order: (ProgramId, HostOrder)) -> bool {
        let orders = &mut self.external_mut().orders;
        orders
            .extract_if(.., |queued| *queued == order)
            .next()
            .is_some()
    }

    /// Takes all instructions that faults have given to the programs' hosts, with their times.
    pub(crate) fn take_past_orders(&mut self) -> Vec<(Time, ProgramId, HostOrder)> {
        let external = self.external.as_mut();
        external.map_or_else(Vec::new, |it| std::mem::take(&mut it.past_orders))
    }

    /// Returns the link number of an external connection, or `None` if it is closed.
    pub fn link_of(&self, id: ConnectionId) -> Option<u32> {
        Some(self.external.as_ref()?.connections.get(&id)?.link)
    }

    pub(super) fn external_mut(&mut self) -> &mut External {
        let external = self.external.as_mut();
        external.expect("external clients are enabled")
    }

    /// The servers' clock reading at time zero, if the driver of external clients has chosen one.
    pub fn requested_clock_start_us(&self) -> Option<u64> {
        self.external.as_ref()?.settings.clock_start_us
    }

    /// Whether the external clients' record has reached its size limit.
    pub fn is_record_full(&self) -> bool {
        let is_full =
            |external: &External| external.recorded_bytes >= external.settings.record_bytes_max;
        self.external.as_deref().is_some_and(is_full)
    }

    /// Returns the ID of the most recently opened connection, or ID 0 if there is none.
    pub fn last_external_connection(&self) -> ConnectionId {
        ConnectionId(
            self.external
                .as_ref()
                .map_or(0, |external| external.opened_count),
        )
    }

    /// Moves the pending outputs for external clients into `outputs`, in order.
    pub fn take_external_outputs(&mut self, outputs: &mut Vec<ExternalOutput>) {
        outputs.append(&mut self.external_mut().outputs);
    }

    /// Returns a server's monitoring view.
    pub fn server_view(&self, servers: &Servers, server: ServerId) -> ServerView {
        let process = &servers[usize::from(server.0) - 1];
        let machine = process.state_machine.as_ref();
        let monitor = machine.map_or_else(Monitor::default, |machine| machine.monitor());
        let mode = servers.server_mode(monitor.serves, process.role.state);
        let connections = self
            .external
            .iter()
            .flat_map(|external| &external.connections);
        let here = connections.filter(|(_, connection)| {
            connection.server == server && connection.state == State::Attached
        });
        let connections = here.map(|(id, connection)| {
            let conn = ConnId(u64::from(connection.link));
            (conn, *id, self[connection.client].session_id())
        });
        ServerView {
            is_up: process.is_up(),
            mode,
            applied: process.applied,
            monitor,
            connections: connections.collect(),
        }
    }
}

impl ClientContext<'_> {
    /// Resets a client of `program` whose session has ended, and returns its index for reuse.
    /// Returns `None` if there is no such client. Also returns `None` while recording, because the
    /// record must keep clients distinct.
    fn reuse_ended_client(&mut self, program: Option<ProgramId>) -> Option<usize> {
        if self.recorder.is_recording() {
            return None;
        }
        let disrupted: Vec<bool> = (0..self.clients.len())
            .map(|client| self.faults.is_disrupted(client))
            .collect();
        let external = self.clients.external.as_mut()?;
        let is_over = |(index, client): &(usize, &mut ClientProcess)| {
            let known = client.external.as_ref();
            let session = known.map_or(SessionId::NONE, |known| known.session);
            client.link.is_none()
                && known.is_some_and(|known| known.program == program)
                && !disrupted[*index]
                && session != SessionId::NONE
                && !self.servers.is_session_open(session)
                && external
                    .connections
                    .values()
                    .all(|open| open.client != *index)
        };
        let (index, client) = self
            .clients
            .processes
            .iter_mut()
            .enumerate()
            .find(is_over)?;
        let former = client
            .external
            .replace(Box::new(ExternalClient::new(program)));
        client.open_calls.clear();
        external.by_session.remove(&former?.session);
        Some(index)
    }

    /// Adds `bytes` to the record's estimated size. Adds a timeline entry when the size reaches the
    /// limit. A run with programs is then undecided, because they cannot finish.
    pub(in crate::simulator) fn add_to_record(&mut self, bytes: u64) {
        let was_full = self.clients.is_record_full();
        let external = self.clients.external_mut();
        external.recorded_bytes += bytes;
        let mib = external.settings.record_bytes_max >> 20;
        if !was_full && self.clients.is_record_full() {
            let what = format!(
                "the recording reaches its limit of {mib} MiB; later client activity is \
                     not checked"
            );
            self.recorder.log_text(self.now, Topic::Phase, "", what);
            if !self.clients.programs().is_empty() {
                let reason = format!("their traffic and output reached the limit of {mib} MiB");
                self.control.halt_at_limitation("the programs", &reason);
            }
        }
    }
}

impl Simulator {
    /// Enables external clients. Must be called before the run starts.
    pub fn allow_external(&mut self, settings: ExternalSettings, sasl: &'static dyn SaslRelay) {
        self.servers
            .configure_servers(&self.plan, &mut self.checks, &settings);
        self.clients.external = Some(Box::new(External::new(settings, sasl)));
    }

    /// Records and applies an external input. For a control command, returns a description of its
    /// effect or the reason for a refusal. Returns `None` for other inputs and for a command
    /// without a target.
    pub fn external_input(&mut self, input: ExternalInput) -> Option<Injected> {
        let now = self.now;
        self.clients
            .external_mut()
            .inputs
            .push((now, input.clone()));
        match &input {
            ExternalInput::Frame(_, frame) => self
                .client_context()
                .add_to_record(record_size::of_frame(frame)),
            ExternalInput::Program(_, event) => self
                .client_context()
                .add_to_record(record_size::of_program(event)),
            _ => {}
        }
        let result = match input {
            ExternalInput::Open(server) => {
                self.open_external(server, None);
                None
            }
            ExternalInput::Connect(program, server) => {
                self.open_external(server, Some(program));
                None
            }
            ExternalInput::Frame(id, frame) => {
                self.client_context().receive_frame(id, frame);
                None
            }
            ExternalInput::Close(id) => {
                self.client_context().close_external(id);
                None
            }
            ExternalInput::Fault(action, lasts) => {
                let external = self.clients.external_mut();
                external.requested_fault_count += 1;
                let label = format!("command-{}", external.requested_fault_count);
                let lasts_us = lasts.map(Time::micros);
                self.inject_unplanned(label, action, lasts_us)
            }
            ExternalInput::Expire(session) => {
                self.expire_session_now(session).map(Injected::Applied)
            }
            ExternalInput::Note(text) => {
                self.recorder
                    .log_text(self.now, Topic::Mark, "", text.clone());
                Some(Injected::Applied(text))
            }
            ExternalInput::Program(program, event) => {
                self.program_event(program, &event);
                None
            }
            ExternalInput::Claim {
                what,
                who,
                end,
                grace_us,
            } => self
                .client_context()
                .external_claim(what, who, end, grace_us)
                .map(Injected::Applied),
            ExternalInput::Heal => {
                self.heal();
                None
            }
        };
        self.run_programs();
        self.server_context().record_server_states();
        self.server_context().schedule_hosts();
        self.recorder
            .drop_unrecorded_data(&mut self.servers, &mut self.clients);
        result
    }

    /// Expires a session at the leader and, for a local session, also at the session's own server.
    /// Returns a description, or `None` if the session cannot be expired now, for example without a
    /// leader.
    pub(in crate::simulator) fn expire_session_now(
        &mut self,
        session: SessionId,
    ) -> Option<String> {
        // If the servers do not use ZAB, their leader is unknown, so use any serving server.
        let any = self.servers.iter().find(|server| server.serves());
        let any = any.filter(|_| self.plan.ensemble.is_opaque());
        let leader = self
            .servers
            .established_leader()
            .or(any.map(|server| server.id))?;
        self.clients.mark_all_holders_unaware(self.now);
        let mut clients = self.clients.iter();
        let client = clients.position(|client| client.session_id() == session);
        let home = client.and_then(|client| self.clients[client].attached_to());
        let home = home.filter(|home| self.plan.ensemble.local_sessions && *home != leader);
        let has_expired = self
            .servers
            .backend()
            .expire_session(self, session, leader, home);
        has_expired.then(|| format!("expires session {session}"))
    }
}
