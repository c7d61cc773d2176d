//! The released way to run an async test with a plan, which may have real servers.

use super::plan_type::Plan;
use super::run::RunOptions;
use crate::run::run_test;
use zabsim_engine::internal::compat::outcome::RunOutcome;
use zabsim_engine::internal::directed as engine;
use zabsim_engine::internal::directed::sim::Sim;
use zabsim_types::internal::released::Released;

/// A directed test that has not started. It is `Send` even if the closure that created it is not.
pub struct DirectedTest(engine::DirectedTest);

impl DirectedTest {
    /// Creates a test by calling `test` with a new [`Sim`].
    pub fn by<Fut>(test: impl FnOnce(Sim) -> Fut) -> DirectedTest
    where
        Fut: Future<Output = ()> + Send + 'static,
    {
        DirectedTest(engine::DirectedTest::by(test))
    }

    /// Returns the default plan for a test with `voters` servers. Snapshots are frequent enough for
    /// a short test to cause them, and clients are created on demand.
    pub fn plan(voters: u8) -> Plan {
        Plan::from_engine(&zabsim_engine::internal::spec::Plan::for_test(voters))
    }

    /// Runs the test to its verdict. If `draw` is set, the outcome includes the data for rendering
    /// the run's diagram.
    ///
    /// # Panics
    /// Panics if [`validate`](crate::validate) rejects the plan.
    pub fn run(self, plan: &Plan, seed: u64, draw: bool) -> RunOutcome {
        let options = RunOptions {
            draw,
            ..RunOptions::default()
        };
        run_test(self.0, &plan.to_engine(), seed, options.into_engine()).into()
    }
}
