//! Directed tests: runs that an async test drives. The test connects clients and injects faults.
//! Fault injection ends when the test returns. The run then finishes with the same checks as any
//! other run.

pub(crate) mod raw_connection;
pub(crate) mod sim;

use crate::environment::executor::{self, BoxFuture};
use crate::run::{RunOptions, RunOutcome, Runtime, finish, simulate};
use crate::simulator::Simulator;
use crate::simulator::test_requests::TestChannel;
use crate::spec::Plan;
use sim::Sim;
use std::future::Future;

/// Limit on a test's virtual time, in microseconds. A test that exceeds it is assumed to be stuck.
const TEST_US_MAX: u64 = 3_600_000_000;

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
/// Panics if [`validate`](crate::validate) rejects the plan.
pub fn run_test(test: DirectedTest, plan: &Plan, seed: u64, options: RunOptions) -> RunOutcome {
    assert!(
        plan.ensemble.servers() > 0,
        "invalid ensemble: an ensemble needs at least one voter"
    );
    if let Err(problem) = crate::faults::validate(plan) {
        panic!("invalid ensemble: {problem}");
    }
    let options = RunOptions {
        // A placeholder, which `drive` replaces with the test's executor. The first madsim
        // runtime on a thread fixes that thread's hash keys. The placeholder must not be
        // madsim, so that the test's seeded runtime comes first.
        runtime: Runtime::Bare,
        ..options
    };
    let drive = move |simulator: &mut Simulator| {
        simulator.clients.set_executor(executor::for_test(seed));
        simulator.start(Vec::new());
        match simulator.run_test(test.channel, test.body, TEST_US_MAX) {
            Ok(()) => finish(simulator),
            Err(ending) => ending,
        }
    };
    simulate(plan, seed, options, Box::new(drive))
}
