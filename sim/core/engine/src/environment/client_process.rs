//! The state of a client process: its session state machine, the channel to its program, and
//! whether it is running, paused or crashed. `simulator/clients` handles the process's events.

use crate::environment::executor::Outcome;
use crate::environment::external::ConnectionId;
use crate::environment::server_process::TimerSlot;
use crate::spec::history_id;
use std::collections::VecDeque;
use zabsim_client::{Input, Port, Session};
use zabsim_types::{CallId, ProcessId, ProgramId, ServerId, SessionId};

/// An event that is queued while a client is paused.
#[derive(Debug)]
pub(crate) enum DeferredEvent {
    /// An input for the session, and the link on which it arrived, if any.
    Input { link: Option<u32>, input: Input },
    /// A session timer expiry. It is ignored if the timer is reset before the client resumes.
    Timer { generation: u32 },
    /// The end of a program's sleep.
    Wake { sleep_id: u32 },
    /// The opening of a new session, after the previous one ended.
    ReopenSession,
    /// A scripted operation, by its index in the plan. It is deferred because a paused client sends
    /// no requests.
    Op { op: usize },
}

/// A client process. It is either simulated or *external*, which means that the client runs outside
/// the simulator and only its frames pass through.
pub struct ClientProcess {
    /// The client's ID in the history.
    pub id: ProcessId,
    /// The session state machine.
    pub session: Session,
    /// The session ID before the current step. A close or an expiry makes the state machine drop
    /// its session ID, but the requests that complete in that step are still recorded under it.
    pub(crate) session_before: SessionId,
    /// The channel between the client's program and its session.
    pub(crate) port: Port,
    /// Records how the client's program ended, once it has. `None` if the client has no program.
    pub(crate) program: Option<Outcome>,
    /// The state of an external client, or `None` for a simulated one. An external client manages
    /// its own session, so `session` and `port` are unused.
    pub external: Option<Box<ExternalClient>>,
    /// Whether a test controls this client, in which case the simulator does nothing on its behalf.
    pub(crate) is_test_client: bool,
    /// The index of the test's process that the client belongs to, if any.
    pub(crate) test_process: Option<usize>,
    /// Whether the process is up, including while it is paused.
    pub(crate) alive: bool,
    /// Number of active faults that pause the client.
    pub(crate) pause_count: u16,
    /// The events that arrived while the client was paused.
    pub(crate) inbox: VecDeque<DeferredEvent>,
    /// The client's pending or established connection, if any.
    pub(crate) link: Option<u32>,
    /// A second connection, on which the client probes another server.
    pub(crate) probe: Option<u32>,
    /// The timer of the session state machine.
    pub(crate) timer: TimerSlot,
    /// History IDs of the in-flight requests, in order.
    pub(crate) open_calls: Vec<CallId>,
    /// Whether the client has ever opened a session.
    pub(crate) opened: bool,
    /// Number of completed requests, including those that failed.
    pub(crate) completed: u64,
    /// The value of `completed` when all faults were healed.
    pub(crate) completed_before_heal: u64,
}

impl ClientProcess {
    /// Returns the ID of a call in the history, which is unique across processes.
    pub(crate) fn history_id(&self, call: CallId) -> CallId {
        history_id(self.id.0, call)
    }

    /// Returns the client's session ID, or `NONE` before its first session.
    pub fn session_id(&self) -> SessionId {
        match &self.external {
            Some(external) => external.session,
            None => self.session.id(),
        }
    }

    /// Returns the index of the program or of the test's process that the client belongs to, if
    /// any.
    pub(crate) fn owner(&self) -> Option<usize> {
        let program = || Some(self.external.as_ref()?.program?.0 as usize - 1);
        self.test_process.or_else(program)
    }

    /// Returns the server to which the session is attached, if any.
    pub(crate) fn attached_to(&self) -> Option<ServerId> {
        match &self.external {
            Some(external) => external.server,
            None => self.session.attached_to(),
        }
    }

    /// Whether a fault can affect the client: it is alive and, if external, connected.
    pub(crate) fn is_fault_target(&self) -> bool {
        let is_detached = |external: &ExternalClient| external.server.is_none();
        self.alive && !self.external.as_deref().is_some_and(is_detached)
    }

    /// Returns the client's name in reports, such as `c1`.
    pub fn name(&self) -> String {
        format!("c{}", self.id.0)
    }

    /// Whether the client's program is running.
    pub(crate) fn runs_program(&self) -> bool {
        self.alive
            && self
                .program
                .as_ref()
                .is_some_and(|outcome| !outcome.ended())
    }
}

/// The state of an external client. Each session counts as one client, however often it reconnects.
#[derive(Debug, Default)]
pub struct ExternalClient {
    pub(crate) session: SessionId,
    /// The session's password.
    pub password: [u8; 16],
    /// The server to which the session is attached, if any.
    pub(crate) server: Option<ServerId>,
    /// The current connection, or `None` while the session is detached.
    pub(crate) connection: Option<ConnectionId>,
    /// The connection from which the session was last detached, if any.
    pub(crate) former_connection: Option<ConnectionId>,
    /// Number of requests that were lost with a connection before they left the client's end.
    pub(crate) unsent_requests: u32,
    /// Number of connections that the client has used.
    pub(crate) connections: u32,
    /// Number of requests that the client has sent. It is also the xid of the latest one.
    pub(crate) requests: u32,
    /// Number of active faults that keep the client's frames from reaching servers.
    pub(crate) stalls: u16,
    /// The unmodified program (a user's binary that runs under the simulator) that owns this
    /// client, if any.
    pub(crate) program: Option<ProgramId>,
}

impl ExternalClient {
    /// Creates a client that has not sent a frame yet.
    pub(crate) fn new(program: Option<ProgramId>) -> ExternalClient {
        ExternalClient {
            program,
            ..ExternalClient::default()
        }
    }
}

/// The IP address of a user's program. Programs are numbered from 1.
pub fn program_address(program: ProgramId) -> std::net::Ipv4Addr {
    let index = program.0 - 1;
    std::net::Ipv4Addr::new(10, 0, 1 + (index / 250) as u8, 1 + (index % 250) as u8)
}
