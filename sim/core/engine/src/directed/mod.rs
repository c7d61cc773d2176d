//! Directed tests: runs that an async test drives. The test connects clients and injects faults.
//! Fault injection ends when the test returns, unless it has started processes. The run then
//! finishes with the same checks as any other run.

pub mod extension;
pub mod process;
pub mod raw_connection;
pub mod rng;
pub mod sim;
pub mod task;

use crate::environment::executor::{self, BoxFuture};
use crate::record::holders::Holders;
use crate::run::{RunOptions, RunOutcome, Runtime, Watchdog, finish, simulate};
use crate::simulator::test_requests::{TestChannel, TestRequest};
use crate::simulator::{Ending, Simulator, TestMode};
use crate::spec::{FaultSelection, Plan, TEST_US_MAX};
use send_wrapper::SendWrapper;
use sim::Sim;
use std::future::Future;
use std::pin::Pin;
use zabsim_types::run::Verdict;
use zabsim_types::{Time, diagnosis};

/// A directed test that has not started. It is `Send` even if the closure that created it is not.
pub struct DirectedTest {
    /// Carries the test's requests to the simulator.
    channel: TestChannel,
    body: BoxFuture,
}

impl DirectedTest {
    /// Creates a test by calling `test` with a new [`Sim`].
    pub fn by<Fut>(test: impl FnOnce(Sim) -> Fut) -> DirectedTest
    where
        Fut: Future<Output = ()> + Send + 'static,
    {
        let channel = TestChannel::default();
        let body = Box::pin(test(Sim {
            channel: channel.clone(),
        }));
        DirectedTest { channel, body }
    }
}

/// The body of a test that need not be `Send`.
pub type LocalBody = Pin<Box<dyn Future<Output = zabsim_client::Result>>>;

/// The code of a test.
pub enum TestCode<'a> {
    /// A body that was created on another thread. It can run only once.
    Created(DirectedTest),
    /// A function that creates the body on the run's own thread.
    Local(&'a (dyn Fn(Sim) -> LocalBody + Sync)),
}

impl TestCode<'_> {
    /// Calls `test` on this thread, for a run of `plan` with `seed`.
    pub fn create(plan: &Plan, seed: u64, test: impl FnOnce(Sim) -> BoxFuture) -> Self {
        TestCode::Created(DirectedTest::by(|sim| {
            sim.channel.set_seed(plan.branching.first_seed(seed));
            test(sim)
        }))
    }
}

/// The random faults of a test's processes.
pub struct ProcessFaults {
    /// The kinds and the goals of the faults.
    pub selection: FaultSelection,
    /// Whether they replace the generated faults of the plan, instead of adding to them.
    pub replaces_faults: bool,
}

impl Plan {
    /// Returns the default plan for a test with `voters` servers. Snapshots are frequent enough for
    /// a short test to cause them, and clients are created on demand.
    pub fn for_test(voters: u8) -> Plan {
        let mut plan = Plan::of(voters, 0);
        plan.name = "test".to_string();
        plan.ensemble.snap_count = 1_000;
        plan.session_timeout_ms = 5_000;
        plan.safety_us = 1;
        plan
    }
}

/// Runs a test to its verdict, on the runtime for tests.
///
/// # Panics
/// Panics if `validate` rejects the plan.
pub fn run_test(
    code: TestCode<'_>,
    plan: &Plan,
    seed: u64,
    faults: Option<ProcessFaults>,
    options: RunOptions,
) -> RunOutcome {
    assert!(
        plan.ensemble.servers() > 0,
        "invalid ensemble: an ensemble needs at least one voter"
    );
    if let Err(problem) = crate::faults::validate(plan) {
        panic!("invalid ensemble: {problem}");
    }
    execute(code, (plan, seed), faults, options, false).0
}

/// Executes a test once. Returns its outcome, and the claims of its processes.
fn execute(
    code: TestCode<'_>,
    (plan, seed): (&Plan, u64),
    faults: Option<ProcessFaults>,
    options: RunOptions,
    is_control: bool,
) -> (RunOutcome, Holders) {
    let options = RunOptions {
        // A placeholder, which `drive` replaces with the test's executor. The first madsim
        // runtime on a thread fixes that thread's hash keys. The placeholder must not be
        // madsim, so that the test's seeded runtime comes first.
        runtime: Runtime::Bare,
        ..options
    };
    let local = match code {
        TestCode::Local(create) => Some(create),
        TestCode::Created(_) => None,
    };
    let mode = TestMode {
        has_exact_clocks: local.is_some(),
        is_control,
        tracks_places: options.record,
    };
    let (mut holders, watchdog) = (Holders::default(), options.watchdog.clone());
    let run = |simulator: &mut Simulator, first_seed: u64| {
        if let Some(faults) = faults {
            simulator.clients.aim_at_processes(
                simulator.seed,
                &simulator.plan,
                faults.selection,
                faults.replaces_faults,
            );
        }
        simulator.start(Vec::new());
        let test = start(code, first_seed);
        if let Some(watchdog) = &watchdog {
            watchdog.attach(simulator.clients.step_counter(), test.channel.clone());
        }
        if let Err(ending) = simulator.run_test(test.channel, test.body, mode, TEST_US_MAX) {
            return ending;
        }
        if simulator.clients.has_test_processes() {
            let watchdog = watchdog.as_ref();
            let control = local.filter(|_| !is_control).map(|create| {
                move |until| control_run(create, (plan, first_seed), watchdog, until)
            });
            holders = simulator.finish_processes(control.as_ref().map(|run| run as _));
        }
        if !simulator.control.is_halted() && simulator.faults.are_healed() {
            simulator.heal_test();
        }
        finish(simulator)
    };
    let drive = |simulator: &mut Simulator| {
        let seed = simulator.seed;
        simulator.clients.set_executor(executor::for_test(seed));
        let (ending, has_real_tasks) = executor::with_seeded_select(seed, || run(simulator, seed));
        let problem = if has_real_tasks {
            "a task was spawned on the real tokio, so it never ran\n\
             hint: depend on madsim-tokio under the name `tokio`, or spawn with `Sim::current().spawn`"
        } else if simulator.clients.were_woken_from_outside() {
            "a thread outside the simulation woke a task, so the run depends on real time\n\
             hint: do that work in a task, or test the code as a program with `programs()`"
        } else {
            return ending;
        };
        Ending::Panicked(diagnosis!(TestPanicked, "{problem}").with_error(problem))
    };
    let outcome = simulate(plan, seed, options, Box::new(drive));
    (outcome, holders)
}

/// Makes the test's simulation the current one of this thread, and returns the test.
fn start(code: TestCode<'_>, seed: u64) -> DirectedTest {
    let enter = |channel: &TestChannel| {
        channel.set_seed(seed);
        Sim::set_current(channel.clone());
    };
    match code {
        TestCode::Created(test) => {
            enter(&test.channel);
            test
        }
        TestCode::Local(create) => DirectedTest::by(|sim| {
            enter(&sim.channel);
            let body = SendWrapper::new(create(sim.clone()));
            async move {
                if let Some(message) = body.await.err().map(|error| error.to_string()) {
                    let message = format!("the test returned an error: {message}");
                    sim.channel.command(TestRequest::Fail(message));
                }
            }
        }),
    }
}

/// Executes a test without any fault, with a period of faults that lasts `until` this time. Returns
/// the claims of its processes, or `None` if it fails.
fn control_run(
    create: &(dyn Fn(Sim) -> LocalBody + Sync),
    (plan, seed): (&Plan, u64),
    watchdog: Option<&Watchdog>,
    until: Time,
) -> Option<Holders> {
    let plan = Plan {
        faults: Vec::new(),
        branching: Default::default(),
        safety_us: until.0.max(1),
        ..plan.clone()
    };
    let code = TestCode::Local(create);
    let options = RunOptions {
        watchdog: watchdog.map(Watchdog::for_control_run),
        ..RunOptions::default()
    };
    let (outcome, holders) = execute(code, (&plan, seed), None, options, true);
    (outcome.report.verdict == Verdict::Pass).then_some(holders)
}
