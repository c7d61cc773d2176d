//! The emulated kernel of a simulated host. Its state is in memory that all the host's processes
//! share, and only the scheduled thread may access it.

pub mod clock;
pub mod credentials;
pub mod exec;
pub mod failures;
pub mod file;
pub mod freezer;
pub mod fs;
pub mod ids;
pub mod io;
pub mod ipc;
pub mod link;
pub mod loops;
pub mod memory;
pub mod net;
pub mod preemption;
pub mod process;
pub mod random;
pub mod readiness;
pub mod refusals;
pub mod scheduler;
pub mod signal;
pub mod startup;
pub mod timers;

use super::sys::heap;
use crate::protocol::{Epoch, Setup};
use exec::PendingExec;
use file::File;
use freezer::Freezer;
use fs::FileSystem;
use ids::{FileId, INIT, Pid};
use ipc::Ipc;
use loops::{CountingLoop, Probe};
use net::Network;
use preemption::Preemptions;
use process::{Process, Thread};
use random::Random;
use refusals::Refusals;
use startup::Startup;
use std::collections::BTreeMap;
use timers::SignalTimer;

// Arbitrary numbers that distinguish the random streams of one seed.
const ENTROPY: u64 = 2;
const DISK_LATENCY: u64 = 4;

/// The complete state of a simulated host.
pub struct Kernel {
    /// The host's configuration, which the simulator sends at startup.
    pub setup: Setup,
    /// Virtual time in nanoseconds.
    pub now: u64,
    /// The origins of the wall clock and the monotonic clock.
    pub epoch: Epoch,
    /// The running thread.
    pub tid: Pid,
    /// The process of the running thread.
    pub pid: Pid,
    /// The most recently assigned process or thread ID.
    pub last_pid: Pid,
    pub threads: BTreeMap<Pid, Thread>,
    pub processes: BTreeMap<Pid, Process>,
    pub files: BTreeMap<FileId, File>,
    /// Timers that send signals, by process and timer ID.
    pub timers: BTreeMap<(Pid, i32), SignalTimer>,
    /// The number of signals queued so far. Edge-triggered `epoll` uses it to detect new signals on
    /// a `signalfd`.
    pub signals_sent: u64,
    /// The process that runs the pod's `preStop` hook, if there is one.
    pub stop_hook: Option<signal::StopHook>,
    pub scheduler: scheduler::Scheduler,
    pub preemptions: Preemptions,
    pub startup: Box<Startup>,
    pub link: link::Link,
    pub network: Network,
    pub fs: FileSystem,
    pub ipc: Ipc,
    pub refusals: Box<Refusals>,
    /// The `execve` in progress, if any.
    pub exec: Option<PendingExec>,
    /// The search for a spin loop in the running thread, if one is in progress.
    pub probe: Option<Box<Probe>>,
    /// The counting loop that a probe found most recently.
    pub counting_loop: Option<Box<CountingLoop>>,
    pub freezer: Freezer,
    /// The source of the random bytes that the program requests.
    pub entropy: Random,
    /// The random stream from which disk delays are sampled.
    pub disk_latency: Random,
    /// The last result of `next_serial`.
    last_serial: u64,
}

const _: () = assert!(size_of::<Kernel>() <= heap::KERNEL_SIZE);

impl Kernel {
    /// Returns the state of a host that has no process yet.
    pub fn new(setup: Setup) -> Self {
        Self {
            now: 0,
            epoch: Epoch::default(),
            tid: INIT,
            pid: INIT,
            last_pid: INIT,
            threads: BTreeMap::new(),
            processes: BTreeMap::new(),
            files: BTreeMap::new(),
            timers: BTreeMap::new(),
            signals_sent: 0,
            stop_hook: None,
            scheduler: Default::default(),
            preemptions: Preemptions::default(),
            startup: Box::default(),
            link: Default::default(),
            refusals: Box::default(),
            network: Network::default(),
            fs: FileSystem::default(),
            ipc: Ipc::default(),
            exec: None,
            probe: None,
            counting_loop: None,
            freezer: Freezer::default(),
            entropy: Random::new(setup.seed, ENTROPY),
            disk_latency: Random::new(setup.seed, DISK_LATENCY),
            last_serial: 0,
            setup,
        }
    }

    /// Returns the running thread.
    pub fn thread(&mut self) -> &mut Thread {
        self.threads
            .get_mut(&self.tid)
            .expect("the running thread exists")
    }

    /// Returns the running process.
    pub fn process(&mut self) -> &mut Process {
        self.processes
            .get_mut(&self.pid)
            .expect("the running process exists")
    }

    /// Derives all later random choices from `seed`. `switches` is the new rate of preemptions.
    pub fn reseed(&mut self, seed: u64, switches: u32) {
        (self.setup.seed, self.setup.switches) = (seed, switches);
        self.entropy = Random::new(seed, ENTROPY);
        self.disk_latency = Random::new(seed, DISK_LATENCY);
    }

    /// Returns the position of `entropy` in its stream.
    pub fn entropy_position(&self) -> u64 {
        self.entropy.distance_from(&self.entropy_at(0))
    }

    /// Returns the current seed's `entropy` at a result of [`Self::entropy_position`].
    pub fn entropy_at(&self, position: u64) -> Random {
        Random::new(self.setup.seed, ENTROPY).advanced_by(position)
    }

    /// Returns a number greater than all previous ones.
    pub fn next_serial(&mut self) -> u64 {
        self.last_serial += 1;
        self.last_serial
    }
}
