//! The clients: simulated processes with their async programs, the test that drives a run, and
//! external clients, which include those of unmodified programs.

mod claims;
mod external;
mod fault_effects;
mod program_events;
mod script;
mod sessions;
mod setup;
mod test_driver;
mod test_processes;
pub(crate) mod test_requests;

pub(super) use claims::Claimant;
pub(super) use fault_effects::{ClientOrder, ProgramChange};
pub use sessions::put_in_order;
pub(super) use setup::RECONNECT_US;
pub(crate) use test_driver::TestMode;

use crate::environment::client_process::ClientProcess;
use crate::environment::executor::{Executor, StepCounter};
use crate::environment::program::Stopping;
use crate::environment::protocol::FrameCodec;
use crate::environment::scripted_ops::ScriptedOps;
use claims::Claims;
use external::External;
use program_events::ProgramProcess;
use std::ops::Deref;
use test_driver::TestDriver;
use test_processes::TestProcesses;
use zabsim_client::{ReadyList, SharedClock};
use zabsim_types::SessionId;

/// The state of all clients. Other subsystems can read the processes as a slice, but can change
/// them only through methods.
pub struct Clients {
    processes: Vec<ClientProcess>,
    /// Runs the clients' async programs.
    executor: Box<dyn Executor>,
    /// Whether programs may have been woken since they last ran.
    has_runnable_tasks: bool,
    /// Advances with each event, so that a task that keeps waking itself within one event can be
    /// detected.
    step_counter: StepCounter,
    /// The clock of the clients that are neither crashed nor paused.
    clock: SharedClock,
    /// Set at the heal, to ask the clients' programs to finish.
    stopping: Stopping,
    /// The progress of scripted operations, shared with programs.
    scripted: ScriptedOps,
    /// Number of scripted operations that are scheduled but not yet due.
    ops_due: usize,
    /// Sessions that their clients have abandoned. The leader may take a while to expire them.
    abandoned_sessions: Vec<SessionId>,
    /// The open claims, which are statements that a client or program holds a resource.
    claims: Claims,
    /// A reusable buffer for a session's effects.
    effects: Vec<zabsim_client::Effect>,
    /// A reusable buffer for a client program's commands.
    commands: Vec<zabsim_client::Command>,
    /// The clients whose programs have pending commands.
    with_commands: ReadyList,
    /// The codec of the built-in clients' connections, or `None` if frames are not encoded.
    codec: Option<Box<dyn FrameCodec>>,
    /// The state of the async test, or `None` if no test drives the run.
    test_driver: Option<TestDriver>,
    /// The hosts that faults can name, in ID order: the unmodified programs or the test's
    /// processes.
    programs: Vec<ProgramProcess>,
    /// The code and the progress of the test's processes.
    test_processes: TestProcesses,
    /// The external clients, or `None` if the run does not accept any.
    external: Option<Box<External>>,
}

/// An event of the client with this index that can trigger a fault. A [`ClientContext`] cannot fire
/// faults, so it returns the event.
#[derive(Clone, Copy)]
pub(super) enum ClientTrigger {
    Reply(usize),
    Notified(usize),
}

impl Deref for Clients {
    type Target = [ClientProcess];

    #[inline]
    fn deref(&self) -> &[ClientProcess] {
        &self.processes
    }
}

impl Clients {
    /// Creates the state without any client.
    pub(super) fn new(executor: Box<dyn Executor>) -> Clients {
        Clients {
            processes: Vec::new(),
            executor,
            has_runnable_tasks: false,
            step_counter: StepCounter::default(),
            clock: SharedClock::default(),
            stopping: Stopping::default(),
            scripted: ScriptedOps::default(),
            ops_due: 0,
            abandoned_sessions: Vec::new(),
            claims: Claims::default(),
            effects: Vec::new(),
            commands: Vec::new(),
            with_commands: ReadyList::default(),
            codec: None,
            test_driver: None,
            programs: Vec::new(),
            test_processes: TestProcesses::default(),
            external: None,
        }
    }

    /// Replaces the executor. Call it before any program starts.
    pub(crate) fn set_executor(&mut self, executor: Box<dyn Executor>) {
        self.executor = executor;
    }

    /// Passes the frames of built-in clients through `codec`. Call it before any client connects.
    pub fn set_codec(&mut self, codec: Box<dyn FrameCodec>) {
        self.codec = Some(codec);
    }

    /// Restarts the detection of tasks that keep waking themselves within one event.
    pub(super) fn begin_event(&self) {
        self.step_counter.next_step();
    }

    pub(super) fn have_open_claims(&self) -> bool {
        self.claims.has_open()
    }

    pub(crate) fn step_counter(&self) -> StepCounter {
        self.step_counter.clone()
    }

    /// Whether a thread outside the simulation has woken a task.
    pub(crate) fn were_woken_from_outside(&self) -> bool {
        self.executor.was_woken_from_outside()
    }

    /// Asks the programs to finish, and starts to count the responses after the last fault.
    pub(super) fn ask_to_finish(&mut self) {
        for client in &mut self.processes {
            client.completed_before_heal = client.completed;
        }
        self.stopping.set();
    }

    /// Drops all tasks, without performing the commands that their destructors issue.
    pub(super) fn shut_down(self) {
        for client in &self.processes {
            client.port.kill();
        }
        self.step_counter.in_executor(|| drop(self.executor));
        self.test_driver.into_iter().for_each(TestDriver::shut_down);
    }
}
