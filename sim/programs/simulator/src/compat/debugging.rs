//! The released interface for stopping a run. It differs from the engine's in the type of inputs.

pub use crate::debugger::{HostState, HostVariable};
#[cfg(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu"))]
pub use crate::debugger::{Program, programs};

use crate::debugger as engine;
use std::cell::OnceCell;
use zabsim_engine::internal::compat::inputs::ExternalInput;
use zabsim_engine::internal::environment::external::ExternalInput as EngineInput;
use zabsim_types::Time;
use zabsim_types::internal::released::Released;

/// Handles a stop. Returns the time of the next stop, or `None` to abandon the run.
pub type OnStop = Box<dyn FnMut(&mut dyn StoppedRun) -> Option<Time> + Send>;

/// The instructions for debugging one run.
pub struct Debugger {
    engine: engine::Debugger,
    /// An additional environment variable for the processes of one host, if any.
    pub variable: Option<HostVariable>,
}

impl Debugger {
    /// Creates a debugger whose first stop follows all events at or before `stop_at`.
    pub fn new(stop_at: Time, mut on_stop: OnStop) -> Debugger {
        let on_stop = move |run: &mut dyn engine::StoppedRun| on_stop(&mut Adapter::new(run));
        Debugger {
            engine: engine::Debugger::new(stop_at, Box::new(on_stop)),
            variable: None,
        }
    }

    /// Calls `run`, and attaches this debugger to the first run that it starts on this thread.
    pub fn during<T>(mut self, run: impl FnOnce() -> T) -> T {
        self.engine.variable = self.variable;
        self.engine.during(run)
    }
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

/// Returns `run` with the engine's interface.
pub fn stopped_run_to_engine(run: &mut dyn StoppedRun) -> impl engine::StoppedRun {
    Adapter::new(run)
}

/// Gives a run with one of the two `StoppedRun` traits the other one.
struct Adapter<R, I> {
    run: R,
    /// The converted inputs, if they were requested since the run last changed.
    inputs: OnceCell<Vec<(Time, I)>>,
}

impl<R, I> Adapter<R, I> {
    fn new(run: R) -> Self {
        let inputs = OnceCell::new();
        Adapter { run, inputs }
    }

    fn run_mut(&mut self) -> &mut R {
        self.inputs.take();
        &mut self.run
    }
}

macro_rules! adapt {
    ($from:path => $to:path, $input:ty, $convert:path) => {
        impl<R: $from + ?Sized> $to for Adapter<&mut R, $input> {
            fn now(&self) -> Time {
                self.run.now()
            }

            fn next_event_at(&self) -> Option<Time> {
                self.run.next_event_at()
            }

            fn trace_hash(&self) -> u64 {
                self.run.trace_hash()
            }

            fn inputs(&self) -> &[(Time, $input)] {
                let inputs = self.run.inputs().iter().map(|(at, it)| (*at, $convert(it)));
                self.inputs.get_or_init(|| inputs.collect())
            }

            fn hosts(&self) -> Vec<(String, HostState)> {
                self.run.hosts()
            }

            #[cfg(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu"))]
            fn program(&mut self, name: &str) -> Option<&mut Program> {
                self.run_mut().program(name)
            }

            fn wake(&mut self, name: &str) {
                self.run_mut().wake(name);
            }

            fn advance(&mut self, until: Time) {
                self.run_mut().advance(until);
            }
        }
    };
}
adapt!(engine::StoppedRun => StoppedRun, ExternalInput, ExternalInput::from_engine);
adapt!(StoppedRun => engine::StoppedRun, EngineInput, ExternalInput::to_engine);
