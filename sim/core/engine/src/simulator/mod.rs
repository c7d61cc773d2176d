//! The simulator, which consists of an event loop and subsystems.
//!
//! Each directory is a subsystem, and its state is one field of [`Simulator`]. The fields of that
//! state are private to the directory. Most handlers borrow only what they use (`contexts.rs`). A
//! handler is a method of `Simulator` only if its calls can nest: a server's effect can trigger a
//! fault that crashes that server.
//!
//! The simulator handles each event to completion before it takes the next. A process receives an
//! input and produces *effects*, such as sends and disk writes. The simulator performs the effects
//! one by one, and the process can crash between any two. Any client programs that woke up then run
//! until they block.
//!
//! Before it performs an effect, the simulator adds the effect to the trace and passes it to two
//! observers. The *nemesis* may fire a fault. The *step checks* verify the protocol's invariants.
//!
//! Faults fire only during the *safety phase*. That phase ends with the *heal*, which undoes all
//! faults.

mod branches;

mod checks;
pub mod clients;
mod contexts;
mod control;
mod event_loop;
mod faults;
pub mod host_interface;
mod host_orders;
mod phases;
mod recorder;
pub mod servers;
mod stops;

pub(crate) use branches::Branches;
pub use branches::CheckpointVisitor;
pub use branches::Position;
pub use checks::StepChecks;
pub use clients::put_in_order;
pub(crate) use clients::{TestMode, test_requests};
pub use contexts::{Checker, ClientContext, Injector, Inspector, Observer, ServerContext};
pub(crate) use control::Ending;
pub use faults::TURN_US_MAX;
pub use phases::LAST_READS;
pub(crate) use servers::NOTIFY_TICKS_MAX;
pub use stops::Stops;

use crate::environment::event_queue::Queue;
use crate::environment::executor::Executor;
use crate::environment::network::Net;
use crate::environment::program::Program;
use crate::environment::server_process::Software;
use crate::spec::Plan;
use clients::Clients;
use control::Control;
use faults::Faults;
use host_interface::HostSet;
use recorder::Recorder;
use servers::Servers;
use zabsim_types::Time;

/// A simulated ensemble with its clients.
pub struct Simulator {
    /// The plan, with the faults that the run has added so far.
    pub plan: Plan,
    /// The seed with which the run started. This field is not updated when the run changes its
    /// seed, because each random stream then rekeys itself (see `Stream`).
    pub seed: u64,
    /// The progress through the run's warm-up and its changes of seed.
    pub branches: Branches,
    /// The virtual time.
    pub now: Time,
    /// The pending events.
    pub queue: Queue,
    /// The network between the servers and their clients.
    pub net: Net,
    /// The failures that have halted the run.
    pub control: Control,
    /// The times at which a debugger stops the run, or `None` without a debugger.
    pub(crate) stops: Option<Box<Stops>>,
    /// The ensemble.
    pub servers: Servers,
    /// The built-in and external clients, and a test's processes.
    pub clients: Clients,
    /// The simulated machines of programs and real servers, or `None` if the run has no real
    /// processes.
    pub hosts: Option<Box<dyn HostSet>>,
    /// The pending and active faults.
    pub faults: Faults,
    /// The invariants that are checked at each step.
    pub checks: StepChecks,
    /// The trace, history and timeline so far.
    pub recorder: Recorder,
}

impl Simulator {
    /// Creates a simulation at time zero, with no process started.
    pub(crate) fn new(
        plan: Plan,
        seed: u64,
        software: Box<dyn Software>,
        executor: Box<dyn Executor>,
        keep_trace: bool,
    ) -> Simulator {
        let plan = plan.with_ops_marked().with_first_configuration();

        let ensemble = &plan.ensemble;
        let servers = ensemble.servers();
        let connect_timeout_us =
            u64::from(ensemble.sync_limit) * u64::from(ensemble.tick_ms) * 1_000;
        let net = Net::new(
            seed,
            servers,
            plan.clients,
            &plan.environment,
            connect_timeout_us,
        );
        let mut simulator = Simulator {
            seed,
            branches: Branches::new(&Default::default(), seed, false),
            now: Time::ZERO,
            queue: Queue::default(),
            net,
            control: Control::default(),
            stops: None,
            servers: Servers::new(&plan, seed, software),
            clients: Clients::new(executor),
            hosts: None,
            faults: Faults::new(&plan, seed),
            checks: StepChecks::new(&plan),
            recorder: Recorder::new(keep_trace),
            plan,
        };
        for _ in 0..simulator.plan.clients {
            simulator.client_context().new_client();
        }
        simulator.client_context().schedule_timed_ops();
        simulator.faults.schedule(&mut simulator.queue);
        simulator
    }

    /// Starts the servers, then the programs in client order.
    pub fn start(&mut self, programs: Vec<Program>) {
        for server in 0..self.servers.len() {
            if !self.servers[server].stays_broken {
                self.start_server(server);
            }
        }
        self.start_clients(programs);
    }
}

#[cfg(test)]
pub(crate) mod tests;
