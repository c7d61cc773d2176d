//! Stops a run at chosen virtual times, and gives a debugger access to its *hosts*, the simulated
//! machines of programs and real servers. A host executes its processes in *steps*, each of which
//! covers a span of virtual time. This module is not part of the supported API.
//!
//! A stop happens between two events and adds no event, so it does not change the run. Only the
//! methods of [`StoppedRun`] that take `&mut self` can change it.

use zabsim_engine::environment::external::ExternalInput;
use zabsim_engine::simulator::Stops;
use zabsim_types::Time;

#[cfg(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu"))]
pub use zabsim_programs::{Program, debug as programs};

/// Handles a stop. Returns the time of the next stop, which must be later. `None` abandons the run
/// and makes its verdict meaningless.
pub type OnStop = Box<dyn FnMut(&mut dyn StoppedRun) -> Option<Time> + Send>;

/// The instructions for debugging one run.
pub struct Debugger {
    pub(crate) stops: Stops,

    /// An additional environment variable for the processes of one host, if any.
    pub variable: Option<HostVariable>,
    /// The step at which a thread stops, if any.
    pub hold: Option<Hold>,
}

/// A step of a host at which its thread stops. No fault fires at the host's sites from then on.
#[derive(Clone, Debug)]
pub struct Hold {
    /// The hostname.
    pub host: String,
    /// The time of the step.
    pub at: Time,
    /// The step.
    pub step: HeldStep,
}

/// Selects one of the steps that a host takes in the same microsecond.
#[derive(Clone, Debug)]
pub enum HeldStep {
    /// The line of output that follows this number of others.
    Line(u32),
    /// The request that ZooKeeper's Java client queues after this number of others.
    Request(u32),
    /// The first change or sync of a file whose name starts with this text.
    File(String),
}

/// An environment variable of one host.
#[derive(Clone, Debug)]
pub struct HostVariable {
    /// The hostname.
    pub host: String,
    /// The variable's name.
    pub name: String,
    /// The variable's value.
    pub value: String,
}

/// The state of a host's processes at a stop.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum HostState {
    /// The processes wait for their next step.
    Running,
    /// The processes are executing a step ahead of virtual time, as they do during startup.
    Stepping,
    /// A fault has paused the processes.
    Paused,
    /// The processes have run ahead of virtual time and ended. The simulator has yet to reach the
    /// time of their exit.
    Exiting,
    /// The host has no processes.
    Down,
}

/// A run whose virtual time is frozen.
pub trait StoppedRun {
    /// Returns the virtual time.
    fn now(&self) -> Time;

    /// Returns the time of the next event, or `None` if none is scheduled.
    fn next_event_at(&self) -> Option<Time>;

    /// Returns a hash of all events so far.
    fn trace_hash(&self) -> u64;

    /// Returns the inputs that the programs have supplied so far.
    fn inputs(&self) -> &[(Time, ExternalInput)];

    /// Returns the name and state of each real server and each copy of a program.
    fn hosts(&self) -> Vec<(String, HostState)>;

    /// Returns the processes of the host `name`, or `None` if it has none. Waits for a step that is
    /// in progress, which can change the run unless the host is [`HostState::Running`].
    #[cfg(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu"))]
    fn program(&mut self, name: &str) -> Option<&mut Program>;

    /// Schedules a step of the host `name` at the current time.
    fn wake(&mut self, name: &str);

    /// Handles the events at or before `until`. Unlike a later stop, this does not begin the run's
    /// next phase: the faults do not heal, and the run does not end.
    fn advance(&mut self, until: Time);
}
