//! Creates client processes and starts their async programs.

use crate::environment::client_process::ClientProcess;
use crate::environment::executor::{BoxFuture, guarded};
use crate::environment::network::Node;
use crate::environment::program::{Program, ProgramContext};
use crate::simulator::servers::Servers;
use crate::simulator::{ClientContext, Simulator};
use crate::spec::{history_id, streams};
use std::collections::VecDeque;
use zabsim_client::{Port, Session, attach_log};
use zabsim_random::Stream;
use zabsim_types::{CallId, ProcessId, ServerId, SessionId};

/// A client's delay between connection attempts, in microseconds.
pub(in crate::simulator) const RECONNECT_US: u64 = 100_000;

impl Servers {
    /// Returns a client's network node.
    pub fn client_node(&self, client: usize) -> Node {
        (self.len() + client) as Node
    }
}

impl ClientContext<'_> {
    /// Adds a client process without a program and returns its index.
    pub(crate) fn new_client(&mut self) -> usize {
        self.new_client_of(self.servers.ids())
    }

    /// Adds a client that connects only to `servers` and returns its index.
    pub fn new_client_of(&mut self, servers: Vec<ServerId>) -> usize {
        let client = self.clients.len();
        if client >= self.plan.clients as usize {
            self.net.add_client();
        }
        self.clients
            .processes
            .push(self.client_process(client, servers));
        client
    }

    /// Creates the plan's clients again, so that a new seed selects their servers.
    pub(in crate::simulator) fn recreate_clients(&mut self) {
        for client in 0..self.plan.clients as usize {
            self.clients.processes[client] = self.client_process(client, self.servers.ids());
        }
    }

    /// Creates the process with the index `client`, which connects only to `servers`.
    fn client_process(&self, client: usize, mut servers: Vec<ServerId>) -> ClientProcess {
        Stream::new(self.seed, streams::CLIENT_SERVERS, client as u64).shuffle(&mut servers);
        let guid_seed = Stream::new(self.seed, streams::CLIENT_GUID, client as u64).next_u64();
        let session = Session::new(zabsim_client::Config {
            servers,
            timeout_ms: self.plan.session_timeout_ms,
            reconnect_us: RECONNECT_US,
            guid_seed,
            read_only: self.plan.is_read_only(client as u32 + 1),
            bugs: self.plan.bugs,
        })
        .with_frame_bytes_max(self.plan.ensemble.rules.frame_bytes_max)
        .with_first_xid(self.plan.ensemble.first_xid);
        let port = Port::new(guid_seed);
        port.follow(Some(&self.clients.clock));
        port.set_injected_bugs(self.plan.bugs);
        port.call_by(&self.clients.with_commands, client as u32);
        let id = ProcessId(client as u32 + 1);
        let request_base = history_id(id.0, CallId(0));
        attach_log(&port, self.recorder.api_log(), id, request_base);
        ClientProcess {
            id,
            session,
            session_before: SessionId::NONE,
            port,
            program: None,
            external: None,
            is_test_client: false,
            test_process: None,
            alive: true,
            pause_count: 0,
            inbox: VecDeque::new(),
            link: None,
            probe: None,
            timer: Default::default(),
            open_calls: Vec::new(),
            opened: false,
            completed: 0,
            completed_before_heal: 0,
        }
    }
}

impl Simulator {
    /// Starts a client's program.
    pub fn start_program(&mut self, client: usize, program: Program) {
        let context = ProgramContext {
            client: self.clients[client].port.client(),
            process: self.clients[client].id,
            stream: Stream::new(self.seed, streams::WORKLOAD, client as u64),
            stopping: self.clients.stopping.clone(),
            scripted: self.clients.scripted.clone(),
            release: (self.hosts.as_ref())
                .and_then(|hosts| hosts.server_releases().iter().flatten().copied().min()),
        };
        self.spawn(client, program(context));
    }

    /// Starts `future` as the client's program and runs it until it blocks.
    fn spawn(&mut self, client: usize, future: BoxFuture) {
        let (future, outcome) = guarded(
            future,
            self.clients[client].id.0,
            &self.clients.step_counter,
        );
        self.clients.processes[client].program = Some(outcome);
        let process = self.clients[client].id.0;
        self.clients[client].port.set_now(self.now);
        self.clients.executor.spawn(process, future);
        self.clients.has_runnable_tasks = true;
        self.run_programs();
    }
}
