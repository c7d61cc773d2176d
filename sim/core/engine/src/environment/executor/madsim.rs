//! An executor backed by madsim, a deterministic async runtime. Each client process is a madsim
//! node, so a crash kills the node.
//!
//! In a test, madsim is seeded from the run and its clock follows virtual time. madsim runs two
//! kinds of task:
//!
//! - *Managed* tasks come from [`Executor::spawn`]. They run in the order in which they were woken,
//!   as on the `Bare` executor, so code that does not use madsim has the same trace on both
//!   executors.
//! - *Unmanaged* tasks come from `madsim::task::spawn`. madsim schedules them by the seed.
//!
//! `block_on` returns only when no task is ready, so `block_on(async {})` means "run until idle".
//!
//! madsim does not reveal its next timer deadline. The clock therefore advances in steps of one
//! millisecond, which is also madsim's shortest sleep, until a timer has woken a task.

mod crashes;
mod network;

use super::run_queue::{Pauses, RunQueue, TaskWaker};
use super::{BoxFuture, CurrentProcess, Executor, NodeStatus, Nodes, SimulatorView, TEST_PROCESS};
use crate::environment::panics;
use madsim::net::NetSim;
use madsim::runtime::{Handle, NodeHandle, Runtime};
use madsim::task::{JoinHandle, NodeId};
use madsim::time::TimeHandle;
use network::Network;
use std::future::Future;
use std::net::Ipv4Addr;
use std::panic::AssertUnwindSafe;
use std::pin::{Pin, pin};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, Wake, Waker};
use std::time::Duration;
use zabsim_collections::SortedMap;
use zabsim_types::Time;

/// The resolution of madsim's timers, in microseconds.
const STEP_US: u64 = 1_000;

/// An executor backed by a madsim runtime.
pub(crate) struct Madsim {
    runtime: Runtime,
    clock: TimeHandle,
    /// The virtual time up to which timers have fired. madsim's own clock can be slightly ahead,
    /// because it adds 50 to 100 ns for each poll.
    now: Time,
    /// The madsim node of each client process, by process number.
    nodes: SortedMap<u32, NodeHandle>,
    /// The node of each named process. It keeps its ID and its address when the process restarts.
    named: Arc<Mutex<SortedMap<u32, NodeId>>>,
    /// The addresses and links of the named processes, or `None` before the first one.
    network: Option<Network>,
    pauses: Pauses,
    /// The managed tasks, in the order of spawning.
    tasks: Vec<Task>,
    /// The managed tasks that have been woken, as indexes into `tasks`.
    run_queue: RunQueue,
    /// Counts the live managed tasks through its reference count. Each of those tasks holds a
    /// clone.
    managed: Arc<()>,
    has_unmanaged_tasks: bool,
    /// The number of nodes that this executor has created. The test has created any others.
    own_node_count: usize,
    remains: crashes::Remains,
    /// For each process whose node the test has paused, a task that finishes when it resumes.
    canaries: SortedMap<u32, JoinHandle<()>>,
    watchdog: Watchdog,
    /// The first panic of an unmanaged task. No task runs after it.
    panic: Option<String>,
}

/// The executor's handle to a managed task.
struct Task {
    process: u32,
    task_waker: Arc<TaskWaker>,
    permit: Arc<Mutex<Permit>>,
}

/// A managed task's program, whether it may run, and the waker that makes madsim poll it.
struct Permit {
    /// `None` once the task has ended or its process has crashed.
    program: Option<BoxFuture>,
    granted: bool,
    waker: Option<Waker>,
}

/// The future of a managed task. It polls its program only when it has a permit, regardless of
/// madsim's scheduling.
struct Managed {
    /// Puts the task into [`Madsim::run_queue`].
    waker: Waker,
    permit: Arc<Mutex<Permit>>,
    /// A clone of `Madsim::managed`, which counts this task until it is dropped.
    _alive: Arc<()>,
}

impl Future for Managed {
    type Output = ();

    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<()> {
        let mut permit = lock(&self.permit);
        match &mut permit.waker {
            Some(waker) => waker.clone_from(context.waker()),
            none => *none = Some(context.waker().clone()),
        }
        match (std::mem::take(&mut permit.granted), &mut permit.program) {
            (true, Some(program)) => program.as_mut().poll(&mut Context::from_waker(&self.waker)),
            _ => Poll::Pending,
        }
    }
}

impl Drop for Managed {
    fn drop(&mut self) {
        lock(&self.permit).program = None;
    }
}

fn lock(permit: &Mutex<Permit>) -> MutexGuard<'_, Permit> {
    permit.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Madsim {
    pub(crate) fn new() -> Madsim {
        Madsim::with_seed(0)
    }

    pub(super) fn with_seed(seed: u64) -> Madsim {
        // The first hasher of a process takes random bytes, which would shift those of that run.
        _ = ahash::RandomState::new();
        let runtime = Runtime::with_seed_and_config(seed, madsim::Config::default());
        Madsim {
            clock: runtime.block_on(async { TimeHandle::current() }),
            runtime,
            now: Time::ZERO,
            nodes: SortedMap::new(),
            named: Arc::default(),
            network: None,
            pauses: Pauses::default(),
            tasks: Vec::new(),
            run_queue: RunQueue::default(),
            managed: Arc::default(),
            has_unmanaged_tasks: false,
            own_node_count: 0,
            remains: Default::default(),
            canaries: SortedMap::new(),
            watchdog: Watchdog::default(),
            panic: None,
        }
    }

    /// Runs `main` and all ready tasks. `main` must finish by the time `until`. Returns `None` if a
    /// task has panicked.
    fn block_on<T>(&mut self, until: Time, main: impl Future<Output = T>) -> Option<T> {
        if self.panic.is_some() {
            return None;
        }
        self.watchdog.arm(&self.clock, until);
        let result = panics::caught(AssertUnwindSafe(|| self.runtime.block_on(main)));
        self.watchdog.disarm();
        let managed = Arc::strong_count(&self.managed) - 1;
        // A timer can restart a node of the test's own, and so spawn a task at any time.
        let metrics = self.runtime.handle().metrics();
        self.has_unmanaged_tasks =
            metrics.num_nodes() > self.own_node_count || metrics.num_tasks() > managed;
        result.map_err(|message| self.panic = Some(message)).ok()
    }

    fn named_node(&self, process: u32) -> Option<NodeId> {
        self.named.lock().ok()?.get(&process).copied()
    }

    /// Returns the running node of `process`. Creates or restarts it if necessary.
    fn node(&mut self, process: u32) -> NodeHandle {
        if let Some(node) = self.nodes.get(&process) {
            return node.clone();
        }
        let (handle, named) = (self.runtime.handle().clone(), self.named_node(process));
        if let Some(id) = named.filter(|id| handle.is_exit(id)) {
            handle.restart(id);
        }
        let node = (named.and_then(|id| handle.get_node(id)))
            .unwrap_or_else(|| self.create_node(&format!("c{process}")));
        self.nodes.insert(process, node.clone());
        let probe = named.and_then(|_| self.network.as_ref()?.connect_probe(process));
        probe.into_iter().for_each(|task| self.spawn(process, task));
        node
    }

    fn create_node(&mut self, name: &str) -> NodeHandle {
        self.own_node_count += 1;
        self.runtime.create_node().name(name).build()
    }

    fn run_all_ready(&mut self) {
        self.block_on(self.now, async {});
    }

    /// Moves madsim's clock to `time`. Expired timers wake their tasks, but no task runs.
    fn set_clock(&mut self, time: Time) {
        self.now = time;
        let behind = Duration::from_micros(time.0).saturating_sub(self.clock.elapsed());
        self.clock.advance(behind);
    }

    /// Implements [`Executor::advance`] when all tasks are managed. Every wake-up then appears in
    /// `run_queue`, so this can detect an expired timer without running any task.
    fn advance_managed(&mut self, limit: Time) -> Option<Time> {
        let queued = self.run_queue.len();
        while self.now < limit {
            self.set_clock(limit.min(Time((self.now.0 / STEP_US + 1) * STEP_US)));
            if self.run_queue.len() > queued {
                return Some(self.now);
            }
        }
        None
    }

    /// Implements [`Executor::advance`] when there are unmanaged tasks. The executor cannot observe
    /// their wake-ups, so it runs all ready tasks after each step of the clock.
    ///
    /// All steps share one `block_on`, because each call of it leaks 168 bytes until the run ends.
    fn advance_unmanaged(&mut self, limit: Time, simulator: &dyn SimulatorView) -> Option<Time> {
        let (clock, run_queue) = (self.clock.clone(), self.run_queue.clone());
        let has_work = || simulator.has_work() || run_queue.len() > 0;
        let steps = async {
            loop {
                // Round up by 2 µs, so that the virtual time that a task reads is never earlier
                // than madsim's clock.
                let next = Time(Time::micros(clock.elapsed()) + STEP_US + 2);
                if next >= limit {
                    return None;
                }
                simulator.set_time(next);
                clock.sleep(Duration::from_micros(STEP_US)).await;
                if has_work() {
                    return Some(next);
                }
            }
        };
        let stopped = self.block_on(limit, steps).flatten();
        let time = stopped.unwrap_or(limit).max(self.now);
        simulator.set_time(time);
        self.set_clock(time);
        self.run_all_ready();
        (has_work() || self.panic.is_some()).then_some(time)
    }
}

impl Executor for Madsim {
    fn spawn(&mut self, process: u32, future: BoxFuture) {
        let node = self.node(process);
        let task_waker = self.run_queue.add_task(self.tasks.len());
        let permit = Arc::new(Mutex::new(Permit {
            program: Some(future),
            granted: false,
            waker: None,
        }));
        node.spawn(Managed {
            waker: task_waker.waker(),
            permit: permit.clone(),
            _alive: self.managed.clone(),
        });
        self.tasks.push(Task {
            process,
            task_waker,
            permit,
        });
    }

    fn run_until_idle(&mut self) {
        if self.has_unmanaged_tasks {
            self.run_all_ready();
        }
        while let Some(index) = self.run_queue.take() {
            let task = &self.tasks[index];
            if self.pauses.holds(task.process, index) {
                continue;
            }
            task.task_waker.mark_dequeued();
            let waker = {
                let mut permit = lock(&task.permit);
                permit.granted = true;
                permit.waker.clone()
            };
            // A new task has no waker yet, but madsim already considers it ready.
            if let Some(waker) = waker {
                waker.wake();
            }
            self.run_all_ready();
        }
    }

    fn set_paused(&mut self, process: u32, is_paused: bool) {
        self.pauses.set(process, is_paused, &self.run_queue);
        match self.named_node(process) {
            Some(id) if is_paused => self.runtime.handle().pause(id),
            Some(id) => self.runtime.handle().resume(id),
            None => {}
        }
    }

    fn current_process(&self) -> CurrentProcess {
        let named = self.named.clone();
        Arc::new(move || {
            let find = || {
                let id = Handle::try_current().ok().map(|_| madsim::plugin::node())?;
                let named = named.lock().ok()?;
                Some(*named.iter().find(|(_, node)| **node == id)?.0)
            };
            find().unwrap_or(TEST_PROCESS)
        })
    }

    fn nodes(&mut self) -> Option<&mut dyn Nodes> {
        Some(self)
    }

    fn kill(&mut self, process: u32) {
        // Otherwise madsim would drop the paused tasks while it holds its own locks.
        self.set_paused(process, false);
        if let Some(node) = self.nodes.remove(&process) {
            self.runtime.handle().kill(node.id());
            // madsim drops a killed task the next time it would poll it.
            self.run_all_ready();
        }
    }

    fn freeze(&mut self, process: u32, closes_connections: bool) {
        self.crash(process, closes_connections);
    }

    fn was_woken_from_outside(&self) -> bool {
        self.run_queue.was_woken_from_outside()
    }

    fn start_date_us(&self) -> Option<u64> {
        let since_epoch = self
            .clock
            .now_time()
            .duration_since(std::time::UNIX_EPOCH)
            .ok()?;
        Some(Time::micros(since_epoch - self.clock.elapsed()))
    }

    fn advance(&mut self, limit: Time, simulator: &dyn SimulatorView) -> Option<Time> {
        if limit <= self.now || self.panic.is_some() {
            None
        } else if self.has_unmanaged_tasks {
            self.advance_unmanaged(limit, simulator)
        } else {
            self.advance_managed(limit)
        }
    }

    fn panic(&self) -> Option<&str> {
        self.panic.as_deref()
    }
}

/// The executor process that stands for the servers in madsim's network.
const ENSEMBLE_PROCESS: u32 = u32::MAX;

impl Madsim {
    /// Calls `act` with the network and the node of a named process.
    fn with_node<T>(&mut self, process: u32, act: impl FnOnce(&mut Network, NodeId) -> T) -> T {
        let id = self.named_node(process).expect("the process has a node");
        act(self.network.as_mut().expect("a node has a network"), id)
    }
}

impl Nodes for Madsim {
    fn add(&mut self, process: u32, name: &str, address: Ipv4Addr) {
        if self.network.is_none() {
            let net = self.runtime.block_on(async { NetSim::current() });
            let ensemble = self.create_node(network::ENSEMBLE);
            let network = Network::new(net, self.node(TEST_PROCESS).id(), ensemble.id());
            self.nodes.insert(ENSEMBLE_PROCESS, ensemble);
            self.spawn(ENSEMBLE_PROCESS, network.accept_probes());
            self.network = Some(network);
        }
        let id = self.create_node(name).id();
        if let Ok(mut named) = self.named.lock() {
            named.insert(process, id);
        }
        self.with_node(process, |network, id| {
            network.add(process, id, name, address)
        });
    }

    fn status(&mut self, process: u32) -> NodeStatus {
        let handle = self.runtime.handle().clone();
        self.with_node(process, |network, id| NodeStatus {
            is_killed: handle.is_exit(id),
            ..network.probe(process)
        })
    }

    /// madsim does not reveal whether a node is paused, so each node gets a task to run.
    fn paused(&mut self) -> Vec<u32> {
        let handle = self.runtime.handle().clone();
        for process in Vec::from_iter(self.nodes.keys().copied()) {
            let id = self.named_node(process).filter(|id| !handle.is_exit(id));
            if let Some(node) = id.and_then(|id| handle.get_node(id))
                && !self.pauses.contains(process)
                && !self.canaries.contains_key(&process)
            {
                self.canaries.insert(process, node.spawn(async {}));
            }
        }
        self.run_all_ready();
        self.canaries.retain(|_, canary| !canary.is_finished());
        Vec::from_iter(self.canaries.keys().copied())
    }

    fn unclog(&mut self, process: u32) {
        self.with_node(process, |network, id| network.unclog(id));
    }

    fn set_blocked(&mut self, from: u32, to: u32, is_blocked: bool) {
        let to = self.with_node(to, |_, id| id);
        self.with_node(from, |network, from| {
            network.set_blocked(from, to, is_blocked)
        });
    }

    fn set_delay(&mut self, extra_us: Option<(u64, u64)>) {
        (self.network.iter_mut()).for_each(|network| network.set_delay(extra_us));
    }

    fn interrupt(&mut self, process: u32) -> bool {
        let (handle, id) = (
            self.runtime.handle().clone(),
            self.with_node(process, |_, id| id),
        );
        // Otherwise madsim could drop paused tasks while it holds its own locks.
        handle.resume(id);
        handle.send_ctrl_c(id);
        !handle.is_exit(id)
    }

    fn has_traffic(&self) -> bool {
        self.network.as_ref().is_some_and(Network::has_traffic)
    }
}

impl Drop for Madsim {
    /// Kills all tasks. Unfinished tasks and the runtime refer to each other, so each run would
    /// otherwise leak 19 KiB.
    fn drop(&mut self) {
        if std::thread::panicking() {
            return;
        }
        let crashes::Remains { futures, nodes } = std::mem::take(&mut self.remains);
        for node in std::mem::take(&mut self.nodes).into_values().chain(nodes) {
            self.runtime.handle().resume(node.id());
            self.runtime.handle().kill(node.id());
        }
        self.panic = None;
        self.block_on(self.now, async { drop(futures) });
    }
}

/// Panics to end a `block_on` that would never return because some unmanaged task is always ready.
///
/// Each poll advances madsim's clock a little. The watchdog sets a timer for a time after the
/// expected end of the `block_on`, so a spinning task eventually fires that timer.
#[derive(Default)]
struct Watchdog {
    /// The time of the watchdog's latest timer, on madsim's clock.
    deadline: Duration,
    /// The waker of that timer.
    tripwire: Arc<Tripwire>,
}

/// A waker that panics if it is woken while armed.
#[derive(Default)]
struct Tripwire(AtomicBool);

impl Watchdog {
    /// The minimum time between the expected end of a `block_on` and the watchdog's timer. It
    /// allows more than a million polls.
    const MARGIN: Duration = Duration::from_millis(100);

    /// Arms the watchdog for a `block_on` that is expected to end by `until`.
    fn arm(&mut self, clock: &TimeHandle, until: Time) {
        let until = Duration::from_micros(until.0).max(clock.elapsed());
        // madsim cannot cancel a timer, so reuse the current one while it is far enough in the
        // future.
        if self.deadline < until + Self::MARGIN {
            self.deadline = until + 2 * Self::MARGIN;
            self.tripwire = Arc::default();
            let waker = Waker::from(self.tripwire.clone());
            let timer = pin!(clock.sleep(self.deadline - clock.elapsed()));
            let _ = timer.poll(&mut Context::from_waker(&waker));
        }
        self.tripwire.0.store(true, Ordering::Relaxed);
    }

    fn disarm(&self) {
        self.tripwire.0.store(false, Ordering::Relaxed);
    }
}

impl Wake for Tripwire {
    fn wake(self: Arc<Self>) {
        assert!(
            !self.0.load(Ordering::Relaxed),
            "virtual time cannot advance because a task never waits or calls \
             `madsim::time::advance`; use `madsim::time::sleep`"
        );
    }
}
