//! Programs for simulated clients. A program is ordinary async code over [`Client`]. It may wait
//! only for replies, watches and the client's clock.

use crate::environment::executor::BoxFuture;
use crate::environment::scripted_ops::{ScriptedOpWatch, ScriptedOps};
use crate::spec::streams;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use zabsim_client::{Client, Port};
use zabsim_random::Stream;
use zabsim_types::ProcessId;
use zabsim_types::release::Release;

/// The program of a client process. It is called once, when the process starts.
pub type Program = Box<dyn FnOnce(ProgramContext) -> BoxFuture + Send>;

/// The resources that a program receives when it starts.
pub struct ProgramContext {
    /// The client, whose session is not open yet. Clones share the session.
    pub client: Client,
    /// The process ID, starting at 1.
    pub process: ProcessId,
    /// The random stream for the workload's choices.
    pub stream: Stream,
    /// Set when the program should finish.
    pub(crate) stopping: Stopping,
    /// The progress of the plan's scripted operations.
    pub(crate) scripted: ScriptedOps,
    /// The oldest release among the real servers, or `None` if it is unknown.
    #[doc(hidden)]
    pub release: Option<Release>,
}

impl ProgramContext {
    /// Creates a context for a program that runs outside the simulator, against a live ensemble.
    /// The caller executes the commands that arrive on `port`. There are no scripted operations.
    pub fn outside(port: &Port, process: ProcessId, seed: u64, stopping: Stopping) -> Self {
        let scripted = ScriptedOps::default();
        scripted.end();
        ProgramContext {
            client: port.client(),
            process,
            stream: Stream::new(seed, streams::WORKLOAD, u64::from(process.0) - 1),
            stopping,
            scripted,
            release: None,
        }
    }

    /// Whether the program should finish, because the run's fault injection (the safety phase) is
    /// over. A looping program must poll this.
    pub fn stopping(&self) -> bool {
        self.stopping.is_set()
    }

    /// Returns the flag behind [`stopping`](Self::stopping), for a program's concurrent tasks.
    pub fn stopping_flag(&self) -> Stopping {
        self.stopping.clone()
    }

    /// Returns the oldest release of the real servers, or `None` if they are built in or unknown.
    #[doc(hidden)]
    pub fn server_release(&self) -> Option<Release> {
        self.release
    }

    /// Returns a handle to the scripted operation at the zero-based index `op` of the plan's `ops`,
    /// so that the program can synchronize with it.
    pub fn scripted_op(&self, op: usize) -> ScriptedOpWatch {
        ScriptedOpWatch {
            ops: self.scripted.clone(),
            op,
        }
    }
}

/// A shared flag that asks programs to finish.
#[derive(Clone, Debug, Default)]
pub struct Stopping(Arc<AtomicBool>);

impl Stopping {
    /// Whether programs have been asked to finish.
    pub fn is_set(&self) -> bool {
        self.0.load(Ordering::Relaxed)
    }

    /// Asks programs to finish.
    pub fn set(&self) {
        self.0.store(true, Ordering::Relaxed);
    }
}
