//! The detailed recording of a run, which is the source of HTML reports, exports and event tables.
//!
//! Each list is in time order, and refers to other lists by 0-based index. The central list holds
//! the *steps*. In each step, a process handles one input. A step's cause is the earlier step that
//! sent the message, issued the disk operation or set the timer. Following the causes from a
//! failure leads to its origin.

use crate::run::Violation;
use crate::{CallId, Data, OpKind, ProcessId, ProgramId, ServerId, SessionId, Time, ZPath, Zxid};
use serde::{Deserialize, Serialize};
use std::borrow::Cow;
use std::fmt;

/// A short label: static when recorded, and owned when deserialized.
pub type Word = Cow<'static, str>;

/// An index into one of the recording's lists.
pub type Place = u32;

/// Every event of a run, with its cause.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
pub struct Recording {
    /// The virtual time at which the run ended.
    pub end: Time,
    /// The number of servers, which are named from `s1`.
    pub servers: u8,
    /// The number of clients, which are named from `c1`.
    pub clients: u32,
    /// The unmodified programs, which are named from `p1`.
    #[serde(default)]
    pub programs: Vec<ProgramLane>,
    /// Every input that a process handled.
    pub steps: Vec<Step>,
    /// The messages between processes.
    pub messages: Vec<Message>,
    /// The servers' disk operations. An append is represented by the sync that follows it.
    pub disk: Vec<DiskWork>,
    /// The times at which processes started, paused or went down.
    pub lives: Vec<Life>,
    /// The servers' changes of role and phase.
    pub roles: Vec<RoleChange>,
    /// The changes in the servers' log, commit and apply positions.
    pub states: Vec<StateChange>,
    /// The injected faults.
    pub faults: Vec<FaultSpan>,
    /// The periods in which a network path was blocked.
    pub cuts: Vec<Cut>,
    /// The clients' operations.
    pub operations: Vec<Operation>,
    /// The locks and leadership terms that clients held.
    pub holds: Vec<Hold>,
    /// The servers that clients were connected to.
    pub connections: Vec<Connection>,
    /// The nodes that existed, according to the committed log.
    #[serde(default)]
    pub znodes: Vec<Znode>,
    /// The violation or the reason why the run is stuck, or `None` if it passed.
    pub violation: Option<Violation>,
    /// A minimal set of client observations that contradict each other. Empty if the violation is
    /// between servers.
    pub evidence: Vec<Evidence>,
    /// A sentence that explains the contradiction, if any. It cites evidence by 1-based number, as
    /// in `(2)`.
    #[serde(default)]
    pub contradiction: Option<String>,
}

/// The process at which something happens. It displays as `s1`, `c2`, `p1`, or `--` for the
/// simulator.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Lane {
    /// The simulator itself.
    World,
    /// A server.
    Server(ServerId),
    /// A client.
    Client(ProcessId),
    /// An unmodified program.
    Program(ProgramId),
}

impl fmt::Display for Lane {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Lane::World => write!(f, "--"),
            Lane::Server(id) => write!(f, "{id}"),
            Lane::Client(id) => write!(f, "c{}", id.0),
            Lane::Program(id) => write!(f, "p{}", id.0),
        }
    }
}

/// An unmodified program in the run.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct ProgramLane {
    /// The program's name in the scenario.
    pub name: String,
    /// The program's clients, one for each session that it had.
    pub clients: Vec<ProcessId>,
}

/// One step, in which a process handles an input.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Step {
    /// The virtual time of the step.
    pub at: Time,
    /// The process that took the step.
    pub lane: Lane,
    /// The input that it handled.
    pub input: StepInput,
    /// The index of the earlier step that caused this one, if any.
    pub cause: Option<Place>,
}

/// The input of a step.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum StepInput {
    /// A message, as an index into `messages`.
    Message(Place),
    /// A disk completion, as an index into `disk`.
    Disk(Place),
    /// The named timer fired.
    Timer(Word),
    /// The named pipeline stage ran.
    Stage(Word),
    /// A connection opened or broke, as described.
    Link(Word),
    /// A program resumed, made a request or printed a line, as described.
    Program(Word),
    /// The process started, crashed, paused or resumed.
    Process(Word),
}

/// A message from one process to another.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Message {
    /// The message's type, such as `PROPOSAL`, `NOTIFICATION` or `request`.
    pub kind: Word,
    /// The sender.
    pub from: Lane,
    /// The recipient.
    pub to: Lane,
    /// The step that sent the message, or `None` if a fault sent it on a client's behalf.
    pub sent: Option<Place>,
    /// The time at which the message was sent.
    pub sent_at: Time,
    /// The step that received the message, or `None` if it was lost or still in flight at the end.
    pub received: Option<Place>,
    /// The time at which the message was received, or `None` if it never was.
    pub received_at: Option<Time>,
    /// The zxid that the message refers to, if any.
    pub zxid: Option<Zxid>,
    /// A description of the message's content.
    pub text: String,
}

/// A disk operation.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct DiskWork {
    /// The server that issued the operation.
    pub server: ServerId,
    /// The operation's type, such as `sync`, `replace` or `read`.
    pub kind: Word,
    /// The name of the file.
    pub file: String,
    /// The step that issued the operation.
    pub asked: Place,
    /// The time at which the operation was issued.
    pub since: Time,
    /// The time at which the operation completed or failed, or `None` if the process ended first.
    pub until: Option<Time>,
    /// Whether the operation failed.
    pub failed: bool,
}

/// The execution state of a process.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Liveness {
    /// The process is running.
    Up,
    /// The process is paused and handles no input.
    Paused,
    /// The process is not running.
    Down,
}

/// A change in the execution state of a process.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Life {
    /// The time of the change.
    pub at: Time,
    /// The process.
    pub lane: Lane,
    /// The new state.
    pub state: Liveness,
}

/// A change in a server's role or phase.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct RoleChange {
    /// The time of the change.
    pub at: Time,
    /// The server that changed.
    pub server: ServerId,
    /// The new role: `looking`, `following`, `leading` or `observing`.
    pub state: Word,
    /// The new phase, such as `election`, `discovery`, `synchronization` or `broadcast`.
    pub phase: Word,
    /// The server's epoch.
    pub epoch: u32,
    /// The server's leader, which may be itself, or `None` if it has none.
    pub leader: Option<ServerId>,
    /// Whether the server is a leader that a quorum has acknowledged.
    pub established: bool,
}

/// A server's progress, on disk and in memory.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct ServerState {
    /// The last transaction in its log, synced or not.
    pub logged: Zxid,
    /// The last transaction that would survive a crash.
    pub synced: Zxid,
    /// The last transaction that it knows to be committed.
    pub committed: Zxid,
    /// The last transaction in its tree.
    pub applied: Zxid,
    /// The durable acceptedEpoch.
    pub accepted_epoch: u32,
    /// The durable currentEpoch.
    pub current_epoch: u32,
}

/// A change in a server's progress.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct StateChange {
    /// The time of the change.
    pub at: Time,
    /// The server that changed.
    pub server: ServerId,
    /// The server's new state.
    pub state: ServerState,
}

/// An injected fault and its duration.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct FaultSpan {
    /// The fault's label in the scenario.
    pub label: String,
    /// The fault's kind, such as `crash`, `partition` or `clock-jump`.
    pub kind: Word,
    /// A description of the fault and its targets.
    pub what: String,
    /// The servers, clients and programs that the fault targets.
    pub lanes: Vec<Lane>,
    /// The time at which the fault fired.
    pub since: Time,
    /// The time at which the fault ended. It equals `since` for an instantaneous fault.
    pub until: Time,
}

/// A period in which messages in one direction between two processes are blocked.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Cut {
    /// The sender.
    pub from: Lane,
    /// The recipient.
    pub to: Lane,
    /// The start of the period.
    pub since: Time,
    /// The end of the period.
    pub until: Time,
}

/// The outcome of an operation, as its client knows it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum OperationOutcome {
    /// The operation succeeded.
    Ok,
    /// The operation failed with a definite error.
    Failed,
    /// The operation may have taken effect, may do so later, or may never.
    Unknown,
    /// The operation was still pending when the run ended.
    Open,
}

/// A client's operation.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Operation {
    /// The call's ID in the history.
    pub id: CallId,
    /// The client that invoked the operation.
    pub client: ProcessId,
    /// The client's session.
    pub session: SessionId,
    /// The kind of operation.
    pub kind: OpKind,
    /// The target node, or `None` if there is no single target.
    pub path: Option<ZPath>,
    /// The operation in scenario syntax.
    pub text: String,
    /// The time of the invocation.
    pub since: Time,
    /// The time at which the operation ended for the client, or `None` if it never did.
    pub until: Option<Time>,
    /// How the operation ended.
    pub outcome: OperationOutcome,
    /// A description of the response.
    pub answer: String,
    /// For a write, its transaction. For a read, the state that it saw. `None` without a response.
    pub zxid: Option<Zxid>,
    /// The step in which the client's session received the request, if any.
    pub asked: Option<Place>,
    /// The step in which the operation ended, if any.
    pub ended: Option<Place>,
}

/// A period in which a client assumed that it held a lock or leadership.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Hold {
    /// The holder.
    pub client: ProcessId,
    /// The lock's or the election's node.
    pub object: ZPath,
    /// True for a leadership term, false for a lock.
    pub is_term: bool,
    /// The fencing token, or the term.
    pub token: Zxid,
    /// The start of the hold.
    pub since: Time,
    /// The end of the hold, or `None` if it lasted until the run or the process ended.
    pub until: Option<Time>,
    /// Whether the client gave up the hold because it could no longer be sure that it was the
    /// holder.
    pub lost: bool,
}

/// A period in which a client's session was attached to a server.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Connection {
    /// The connected client.
    pub client: ProcessId,
    /// The server to which it was connected.
    pub server: ServerId,
    /// The attached session.
    pub session: SessionId,
    /// The start of the period.
    pub since: Time,
    /// The time at which the client saw the connection end, or `None` if the connection lasted
    /// until the end of the run.
    pub until: Option<Time>,
}

/// One incarnation of a node, from its creation to its deletion.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Znode {
    /// The node's path.
    pub path: ZPath,
    /// The owning session, or `None` if the node is not ephemeral.
    pub owner: Option<SessionId>,
    /// Each version of the data, with the zxid that wrote it. The first is the creation.
    pub values: Vec<(Zxid, Data)>,
    /// The transaction that deleted the node, or `None` if it still exists.
    pub deleted: Option<Zxid>,
}

/// A client observation that is part of a contradiction.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Evidence {
    /// The time of the observation.
    pub at: Time,
    /// The client that made the observation.
    pub client: ProcessId,
    /// The index in `operations`, or `None` if the observation is not an operation.
    pub operation: Option<Place>,
    /// A description of the observation, if it is not an operation.
    pub text: String,
}
