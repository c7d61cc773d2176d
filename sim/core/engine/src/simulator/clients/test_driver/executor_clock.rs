//! Keeps the clock of the async executor equal to virtual time, so that timers fire in tasks that
//! use the madsim runtime.
//!
//! These timers are not in the simulator's event queue. A run in which no such timer fires is
//! therefore identical to the same run on the `Bare` executor.

use crate::environment::executor::{SimulatorView, StepCounter};
use crate::simulator::Simulator;
use crate::simulator::clients::Clients;
use crate::simulator::clients::test_requests::TestChannel;
use zabsim_client::{ReadyList, SharedClock};
use zabsim_types::Time;

/// The parts of the simulator that tasks interact with.
struct TaskView<'a> {
    clock: &'a SharedClock,
    /// The clients whose programs have issued commands.
    clients_with_commands: &'a ReadyList,
    /// The channel of the test that drives the run, if there is one.
    test: Option<&'a TestChannel>,
    step_counter: &'a StepCounter,
}

impl SimulatorView for TaskView<'_> {
    fn set_time(&self, now: Time) {
        self.step_counter.next_step();
        set_clocks(self.clock, self.test, now);
    }

    fn has_work(&self) -> bool {
        !self.clients_with_commands.is_empty() || self.test.is_some_and(TestChannel::has_requests)
    }
}

/// Sets the clocks of the test and of the running clients.
fn set_clocks(clock: &SharedClock, test: Option<&TestChannel>, now: Time) {
    clock.set(now);
    if let Some(test) = test {
        test.set_now(now);
    }
}

impl Clients {
    /// Lets the tasks that are about to run read the current time.
    #[inline]
    pub(in crate::simulator::clients) fn update_test_clocks(&self, now: Time) {
        if let Some(driver) = &self.test_driver
            && driver.mode.has_exact_clocks
        {
            set_clocks(&self.clock, Some(&driver.channel), now);
        }
    }
}

impl Simulator {
    /// Advances the executor's clock to the next event, or to `until` if that is earlier.
    ///
    /// If a timer wakes a task before then, stops at that time, runs the tasks and returns `true`.
    pub(super) fn fire_executor_timers(&mut self, until: Time) -> bool {
        let limit = self.queue.next_at().map_or(until, |next| next.min(until));
        let view = TaskView {
            clock: &self.clients.clock,
            clients_with_commands: &self.clients.with_commands,
            test: self
                .clients
                .test_driver
                .as_ref()
                .map(|driver| &driver.channel),
            step_counter: &self.clients.step_counter,
        };
        let executor = &mut self.clients.executor;
        let Some(at) = view
            .step_counter
            .in_executor(|| executor.advance(limit, &view))
        else {
            return false;
        };
        self.now = self.now.max(at);
        view.set_time(self.now);
        self.control.begin_instant();
        self.clients.has_runnable_tasks = true;
        self.run_programs();
        true
    }
}
