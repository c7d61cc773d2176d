//! Executors for async client code. In this module, a *program* is the future of a workload or
//! test, not an unmodified `[[program]]`.
//!
//! The simulator is synchronous. When an event concerns a program (a reply or a timer), the
//! simulator delivers it to the program's *port*, the channel between a program and the simulator.
//! The delivery wakes the program's task. The simulator then calls `Executor::run_until_idle` and
//! collects the commands from the ports in process order.
//!
//! Both executors run tasks in the order in which they were woken, so a plan has the same trace on
//! `Bare` and on `Madsim` unless its programs use madsim's time, randomness or tasks. madsim is
//! available only with `--cfg madsim`.

mod bare;
#[cfg(feature = "madsim")]
mod madsim;
mod run_queue;

pub(crate) use bare::Bare;
#[cfg(feature = "madsim")]
pub(crate) use madsim::Madsim;

use crate::environment::panics;
use std::future::Future;
use std::net::Ipv4Addr;
use std::panic::AssertUnwindSafe;
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll};
use zabsim_types::Time;

/// The boxed future of a client program.
pub type BoxFuture = Pin<Box<dyn Future<Output = ()> + Send>>;

/// Runs the futures of client processes.
pub(crate) trait Executor {
    /// Adds a task to a process. The task first runs at the next `run_until_idle`.
    fn spawn(&mut self, process: u32, future: BoxFuture);

    /// Runs tasks until none is runnable.
    fn run_until_idle(&mut self);

    /// Drops all tasks of a process. If dropping them wakes other tasks, those run at the next
    /// `run_until_idle`.
    fn kill(&mut self, process: u32);

    /// Stops all tasks of a process for good, without running their destructors before the executor
    /// is dropped. A runtime may have to drop them anyway, if `closes_connections` is set.
    fn freeze(&mut self, process: u32, closes_connections: bool);

    /// Whether a thread outside the simulation has woken a task.
    fn was_woken_from_outside(&self) -> bool;

    /// Pauses or resumes all tasks of a process, whatever they wait for. A kill ends the pause.
    fn set_paused(&mut self, process: u32, is_paused: bool);

    /// Returns a function that tells a task the number of its process.
    fn current_process(&self) -> CurrentProcess;

    /// Returns the runtime's own network, or `None` if it has none.
    fn nodes(&mut self) -> Option<&mut dyn Nodes> {
        None
    }

    /// Returns the runtime's `SystemTime` at the start of the run, in microseconds since the Unix
    /// epoch, or `None` if it does not simulate that clock.
    fn start_date_us(&self) -> Option<u64> {
        None
    }

    /// Advances the executor's own clock, if it has one, toward `limit`.
    ///
    /// Stops early if a timer wakes a task or creates work for the simulator, and returns the time
    /// of that stop. Otherwise returns `None`.
    fn advance(&mut self, _limit: Time, _simulator: &dyn SimulatorView) -> Option<Time> {
        None
    }

    /// Returns the panic message of a task that a program spawned directly on the runtime, or
    /// `None` if no such task has panicked.
    fn panic(&self) -> Option<&str> {
        None
    }
}

/// Returns the number of the process whose task is running. The result is [`TEST_PROCESS`] for a
/// task that belongs to no other process.
pub(crate) type CurrentProcess = Arc<dyn Fn() -> u32 + Send + Sync>;

/// The executor process in which a test's body runs.
pub(crate) const TEST_PROCESS: u32 = 0;

/// A runtime's network, in which each named process of a test is a node.
pub(crate) trait Nodes {
    /// Creates the node of a process, before its first task.
    fn add(&mut self, process: u32, name: &str, address: Ipv4Addr);

    /// Returns the faults that the test has injected into a node through the runtime.
    fn status(&mut self, process: u32) -> NodeStatus;

    /// Returns the processes whose nodes the test has paused through the runtime.
    fn paused(&mut self) -> Vec<u32>;

    /// Reconnects a node that the test has cut off through the runtime.
    fn unclog(&mut self, process: u32);

    /// Blocks or opens the path from one process to another.
    fn set_blocked(&mut self, from: u32, to: u32, is_blocked: bool);

    /// Delays each message between any processes by a time in this range of microseconds. `None`
    /// ends the delay.
    fn set_delay(&mut self, extra_us: Option<(u64, u64)>);

    /// Sends the signal to stop, and returns whether the process handles it. If not, it is killed.
    fn interrupt(&mut self, process: u32) -> bool;

    /// Whether the test's code has sent a message.
    fn has_traffic(&self) -> bool;
}

/// The state of a node in the runtime.
#[derive(Clone, Copy, Default, Debug)]
pub(crate) struct NodeStatus {
    pub(crate) is_killed: bool,
    /// Whether the path from the node to the servers is clogged.
    pub(crate) cannot_send: bool,
    /// Whether the path from the servers to the node is clogged.
    pub(crate) cannot_receive: bool,
}

/// Whether the caller runs inside a madsim runtime, which cannot start the thread of a run.
pub fn is_inside_runtime() -> bool {
    #[cfg(feature = "madsim")]
    return ::madsim::runtime::Handle::try_current().is_ok();
    #[cfg(not(feature = "madsim"))]
    false
}

/// Whether `error` comes from the runtime's own `timeout`.
#[cfg_attr(
    not(feature = "madsim"),
    expect(unused_variables, reason = "only madsim has such an error")
)]
pub(crate) fn is_timeout(error: &(dyn std::error::Error + 'static)) -> bool {
    #[cfg(feature = "madsim")]
    return error.is::<::madsim::time::error::Elapsed>();
    #[cfg(not(feature = "madsim"))]
    false
}

/// Returns the executor for a test: madsim with the run's seed if it is available.
pub(crate) fn for_test(seed: u64) -> Box<dyn Executor> {
    #[cfg(feature = "madsim")]
    return Box::new(Madsim::with_seed(seed));
    #[cfg(not(feature = "madsim"))]
    {
        let _ = seed;
        Box::new(Bare::default())
    }
}

/// Calls `run` with the choices of `tokio::select!` derived from `seed`, which tokio allows only
/// under `--cfg tokio_unstable`. Also returns whether `run` has spawned a task on the real tokio,
/// which never runs.
#[cfg(all(feature = "madsim", tokio_unstable))]
pub(crate) fn with_seeded_select<T>(seed: u64, run: impl FnOnce() -> T) -> (T, bool) {
    use tokio::runtime::{Builder, RngSeed};
    let seed = RngSeed::from_bytes(&seed.to_le_bytes());
    let runtime = Builder::new_current_thread().rng_seed(seed).build();
    let runtime = runtime.expect("a runtime without I/O needs no resources");
    // The handle, unlike the runtime, does not defer the wake-up of a task that yields.
    let result = runtime
        .handle()
        .block_on(tokio::task::unconstrained(async { run() }));
    (result, runtime.metrics().num_alive_tasks() > 0)
}

#[cfg(not(all(feature = "madsim", tokio_unstable)))]
pub(crate) fn with_seeded_select<T>(_seed: u64, run: impl FnOnce() -> T) -> (T, bool) {
    (run(), false)
}

/// The simulator as an executor sees it during [`Executor::advance`].
#[cfg_attr(
    not(feature = "madsim"),
    allow(dead_code, reason = "only madsim has a clock")
)]
pub(crate) trait SimulatorView {
    /// Sets the virtual time that programs read.
    fn set_time(&self, now: Time);

    /// Whether a task has issued a command that the simulator has not collected yet.
    fn has_work(&self) -> bool;
}

/// How a task ended.
#[derive(Debug)]
pub(crate) enum TaskEnd {
    /// The task returned.
    Returned,
    /// The task panicked with this message.
    Panicked(String),
    /// The task was stopped because it kept waking itself without letting time advance.
    Livelocked,
}

/// State shared between the simulator and its tasks: a step counter, which detects a task that
/// spins within one step, and a flag that is set when a task ends.
#[derive(Clone, Debug, Default)]
pub(crate) struct StepCounter(Arc<Shared>);

/// The state that all clones of a `StepCounter` share.
#[derive(Debug, Default)]
struct Shared {
    steps: AtomicU64,
    /// Whether a task has ended since the last call of `take_ended`.
    has_ended: AtomicBool,
    task_count: AtomicU64,
    /// The numbers of the tasks that have ended since the last call of `take_ended_tasks`.
    ended_tasks: Mutex<Vec<u64>>,
    /// Whether the executor has control, and not the simulator.
    is_in_executor: AtomicBool,
    /// The process whose guarded task is being polled, or [`TEST_PROCESS`] if none is.
    polled: AtomicU32,
}

impl StepCounter {
    /// Starts the next simulator step.
    #[inline]
    pub(crate) fn next_step(&self) {
        // Only the simulator writes the counter, so a separate load and store are safe. An atomic
        // add would slow down every event.
        self.0
            .steps
            .store(self.current_step() + 1, Ordering::Relaxed);
    }

    fn current_step(&self) -> u64 {
        self.0.steps.load(Ordering::Relaxed)
    }

    /// Calls `act`, in which the executor may run the code of programs.
    #[inline]
    pub(crate) fn in_executor<T>(&self, act: impl FnOnce() -> T) -> T {
        self.0.is_in_executor.store(true, Ordering::Relaxed);
        let result = act();
        self.0.is_in_executor.store(false, Ordering::Relaxed);
        result
    }

    /// If the executor has control, returns the current step and the process that is being polled.
    /// Another thread can call this.
    pub(crate) fn running(&self) -> Option<(u64, u32)> {
        let polled = self.0.polled.load(Ordering::Relaxed);
        (self.0.is_in_executor.load(Ordering::Relaxed)).then(|| (self.current_step(), polled))
    }

    /// Returns the number that the next guarded task gets.
    pub(crate) fn next_task(&self) -> u64 {
        self.0.task_count.load(Ordering::Relaxed)
    }

    /// Returns the numbers of the tasks that have ended since the last call, in ascending order.
    pub(crate) fn take_ended_tasks(&self) -> Vec<u64> {
        let mut ended = self
            .0
            .ended_tasks
            .lock()
            .map(|mut ended| std::mem::take(&mut *ended))
            .unwrap_or_default();
        ended.sort_unstable();
        ended
    }

    /// Returns whether any task has ended since the last call.
    pub(crate) fn take_ended(&self) -> bool {
        let has_ended = &self.0.has_ended;
        has_ended.load(Ordering::Relaxed) && has_ended.swap(false, Ordering::Relaxed)
    }
}

/// Maximum number of polls of one task in one simulator step. A well-behaved task needs a few.
const POLLS_MAX: u32 = 100_000;

/// A shared slot that records how a task ended.
#[derive(Clone, Debug, Default)]
pub(crate) struct Outcome(Arc<Mutex<Option<TaskEnd>>>);

impl Outcome {
    /// Whether the task has ended.
    pub(crate) fn ended(&self) -> bool {
        self.0.lock().is_ok_and(|end| end.is_some())
    }

    /// Whether the task was stopped for spinning.
    pub(crate) fn is_livelocked(&self) -> bool {
        self.0
            .lock()
            .is_ok_and(|end| matches!(*end, Some(TaskEnd::Livelocked)))
    }

    /// Takes the task's panic message. Returns `None` if it did not panic or the message was taken.
    pub(crate) fn take_panic(&self) -> Option<String> {
        let mut end = self.0.lock().ok()?;
        match end.take() {
            Some(TaskEnd::Panicked(message)) => {
                *end = Some(TaskEnd::Returned);
                Some(message)
            }
            other => {
                *end = other;
                None
            }
        }
    }
}

/// Wraps a program so that a panic or a busy loop ends only that program and is recorded in its
/// [`Outcome`]. Otherwise a panic would unwind the simulator, and a busy loop would hang it.
pub(crate) fn guarded(
    program: BoxFuture,
    process: u32,
    step_counter: &StepCounter,
) -> (BoxFuture, Outcome) {
    let outcome = Outcome::default();
    let guarded = Guarded {
        program: Some(program),
        number: step_counter.0.task_count.fetch_add(1, Ordering::Relaxed),
        process,
        outcome: outcome.clone(),
        step_counter: step_counter.clone(),
        polled_in: 0,
        polls: 0,
    };
    (Box::pin(guarded), outcome)
}

/// The future that [`guarded`] returns.
struct Guarded {
    /// `None` once the program has ended.
    program: Option<BoxFuture>,
    number: u64,
    process: u32,
    outcome: Outcome,
    step_counter: StepCounter,
    /// The simulator step of the last poll.
    polled_in: u64,
    /// The number of repeated polls in that step.
    polls: u32,
}

impl Guarded {
    fn record(&self, end: TaskEnd) {
        if let (Ok(mut slot), Ok(mut ended)) = (
            self.outcome.0.lock(),
            self.step_counter.0.ended_tasks.lock(),
        ) {
            *slot = Some(end);
            ended.push(self.number);
        }
    }
}

impl Drop for Guarded {
    /// Records a panic of the program's destructors, at which madsim would abort the process.
    fn drop(&mut self) {
        let program = self.program.take();
        if let Err(message) = panics::caught(AssertUnwindSafe(|| drop(program))) {
            self.record(TaskEnd::Panicked(message));
        }
    }
}

impl Future for Guarded {
    type Output = ();

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<()> {
        let step = self.step_counter.current_step();
        self.polls = match self.polled_in == step {
            true => self.polls + 1,
            false => 0,
        };
        self.polled_in = step;
        let livelock = self.polls > POLLS_MAX;
        let this = &mut *self;
        let Some(program) = this.program.as_mut() else {
            return Poll::Ready(());
        };
        this.step_counter
            .0
            .polled
            .store(this.process, Ordering::Relaxed);
        let polled = match livelock {
            true => Ok(Poll::Ready(TaskEnd::Livelocked)),
            false => panics::caught(AssertUnwindSafe(|| {
                program.as_mut().poll(context).map(|()| TaskEnd::Returned)
            })),
        };
        self.step_counter
            .0
            .polled
            .store(TEST_PROCESS, Ordering::Relaxed);
        let end = match polled {
            Ok(Poll::Pending) => return Poll::Pending,
            Ok(Poll::Ready(end)) => end,
            Err(message) => TaskEnd::Panicked(message),
        };
        self.program = None;
        self.record(end);
        self.step_counter.0.has_ended.store(true, Ordering::Relaxed);
        Poll::Ready(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::run::{Runtime, executor};
    use std::future::poll_fn;
    use std::task::Waker;

    /// Returns a program that waits for `gate` to open and then appends `name` to `log`. A gate is
    /// a pair of (whether it is open, the waker of the waiting program).
    fn gated_program(
        gate: Arc<Mutex<(bool, Option<Waker>)>>,
        log: Arc<Mutex<Vec<u32>>>,
        name: u32,
    ) -> BoxFuture {
        Box::pin(async move {
            poll_fn(|context| {
                let mut gate = gate.lock().unwrap();
                if gate.0 {
                    return Poll::Ready(());
                }
                gate.1 = Some(context.waker().clone());
                Poll::Pending
            })
            .await;
            log.lock().unwrap().push(name);
        })
    }

    fn open_gate(gate: &Arc<Mutex<(bool, Option<Waker>)>>) {
        let mut gate = gate.lock().unwrap();
        gate.0 = true;
        if let Some(waker) = gate.1.take() {
            waker.wake();
        }
    }

    fn check_run_and_kill(executor: &mut dyn Executor) {
        let log = Arc::new(Mutex::new(Vec::new()));
        let gates: Vec<_> = (0..3)
            .map(|_| Arc::new(Mutex::new((false, None))))
            .collect();
        for (name, gate) in gates.iter().enumerate() {
            executor.spawn(
                name as u32 + 1,
                gated_program(gate.clone(), log.clone(), name as u32 + 1),
            );
        }
        executor.run_until_idle();
        assert!(log.lock().unwrap().is_empty());
        open_gate(&gates[2]);
        executor.run_until_idle();
        assert_eq!(*log.lock().unwrap(), [3]);
        executor.kill(1);
        open_gate(&gates[0]);
        open_gate(&gates[1]);
        executor.run_until_idle();
        assert_eq!(
            *log.lock().unwrap(),
            [3, 2],
            "the killed task never resumes"
        );
        // The killed task is dropped immediately, which releases its reference to the gate.
        assert_eq!(Arc::strong_count(&gates[0]), 1);
        executor.spawn(1, gated_program(gates[0].clone(), log.clone(), 11));
        executor.run_until_idle();
        assert_eq!(
            *log.lock().unwrap(),
            [3, 2, 11],
            "a process can be restarted"
        );
    }

    #[test]
    fn every_executor_runs_woken_tasks_and_kills_processes() {
        for runtime in [Runtime::Bare, Runtime::default()] {
            check_run_and_kill(executor(runtime).as_mut());
        }
    }

    #[test]
    fn every_executor_holds_the_tasks_of_a_paused_process() {
        for runtime in [Runtime::Bare, Runtime::default()] {
            let (mut executor, log) = (executor(runtime), Arc::new(Mutex::new(Vec::new())));
            let gate = Arc::new(Mutex::new((false, None)));
            executor.spawn(1, gated_program(gate.clone(), log.clone(), 1));
            executor.run_until_idle();
            executor.set_paused(1, true);
            open_gate(&gate);
            executor.spawn(1, gated_program(gate.clone(), log.clone(), 11));
            executor.spawn(2, gated_program(gate.clone(), log.clone(), 2));
            executor.run_until_idle();
            assert_eq!(*log.lock().unwrap(), [2]);
            executor.set_paused(1, false);
            executor.run_until_idle();
            assert_eq!(*log.lock().unwrap(), [2, 1, 11]);
        }
    }

    #[test]
    fn every_executor_keeps_frozen_tasks_until_it_is_dropped() {
        for runtime in [Runtime::Bare, Runtime::default()] {
            let (mut executor, log) = (executor(runtime), Arc::new(Mutex::new(Vec::new())));
            let gate = Arc::new(Mutex::new((false, None)));
            executor.spawn(1, gated_program(gate.clone(), log.clone(), 1));
            executor.run_until_idle();
            executor.freeze(1, false);
            open_gate(&gate);
            executor.run_until_idle();
            assert_eq!(
                (log.lock().unwrap().len(), Arc::strong_count(&gate)),
                (0, 2)
            );
            drop(executor);
            assert_eq!(Arc::strong_count(&gate), 1);
        }
    }

    #[test]
    fn a_panic_ends_only_its_program() {
        let (program, outcome) = guarded(
            Box::pin(async { panic!("no lock after {}", 3) }),
            1,
            &StepCounter::default(),
        );
        let mut executor = executor(Runtime::default());
        executor.spawn(1, program);
        executor.run_until_idle();
        assert!(outcome.ended());
        let message = outcome.take_panic().unwrap_or_default();
        assert!(message.starts_with("no lock after 3 ("), "{message}");
        assert_eq!(outcome.take_panic(), None);
        assert!(outcome.ended());
    }
}
