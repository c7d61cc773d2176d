//! Runs an async test inside the simulation. The test sends requests, such as to create a client or
//! inject a fault, and this module performs them as they arrive.

mod executor_clock;
mod faults;

use crate::environment::event_queue::Event;
use crate::environment::executor::{BoxFuture, Outcome, TEST_PROCESS, guarded};
use crate::record::test_record::{TestCheck, TestRecord};
use crate::simulator::clients::Clients;
use crate::simulator::clients::test_requests::{
    Caller, TestChannel, TestRequest, TestResponse, executor_process,
};
use crate::simulator::control::Control;
use crate::simulator::faults::Faults;
use crate::simulator::servers::Servers;
use crate::simulator::{ClientContext, Ending, Simulator};
use std::collections::BTreeMap;
use zabsim_client::WallClock;
use zabsim_types::{Time, diagnosis};

/// The simulator's state for a running test.
pub(super) struct TestDriver {
    pub(super) channel: TestChannel,
    /// The test's body and its other tasks by their numbers, until they have ended.
    tasks: BTreeMap<u64, TestTask>,
    /// The IDs of the requests that are waiting for an established leader.
    leader_requests: Vec<u32>,
    /// The IDs of the requests that are waiting for the end of the faults.
    pub(super) heal_requests: Vec<u32>,
    /// Number of faults that the test has requested. It numbers their labels.
    requested_fault_count: u32,
    /// Whether the test has injected a fault since the heal, so that it needs another one.
    pub(super) needs_heal: bool,
    /// The checks of the test's own models, for the end of the run.
    pub(super) checks: Vec<Box<dyn FnOnce() -> TestCheck + Send>>,
    pub(super) mode: TestMode,
    pub(super) record: TestRecord,
}

/// The differences between the ways to run a test.
#[derive(Clone, Copy, Default)]
pub(crate) struct TestMode {
    /// Whether every task reads the current time. Otherwise the clocks of the test and its clients
    /// advance only with their own events, on which the traces of earlier releases depend.
    pub(crate) has_exact_clocks: bool,
    /// Whether this is a control run, which ignores the faults that the test requests.
    pub(crate) is_control: bool,
    /// Whether the clients capture the places at which the test's code waits and loses requests.
    pub(crate) tracks_places: bool,
}

/// A task of a test.
struct TestTask {
    outcome: Outcome,
    /// The index of its process, or `None` for the test's body and the tasks that it spawns.
    process: Option<usize>,
    spawned_at: Caller,
}

impl TestDriver {
    /// Drops the requests that were never performed. They must not outlive the run's thread.
    pub(super) fn shut_down(self) {
        while self.channel.has_requests() {
            drop((
                self.channel.take(self.channel.now()),
                self.channel.take_exits(),
            ));
        }
    }

    /// Forgets the tasks of a process, which the executor has dropped.
    pub(super) fn forget_tasks(&mut self, process: usize) {
        self.tasks.retain(|_, task| task.process != Some(process));
    }
}

impl Clients {
    pub(super) fn test_driver(&mut self) -> &mut TestDriver {
        (self.test_driver.as_mut()).expect("a test drives the run")
    }

    /// Adds a task to the process with this index, or to the test's body.
    pub(super) fn spawn_test_task(
        &mut self,
        future: BoxFuture,
        process: Option<usize>,
        spawned_at: Caller,
    ) -> Outcome {
        let number = process.map_or(TEST_PROCESS, executor_process);
        let task = self.step_counter.next_task();
        let (future, outcome) = guarded(future, number, &self.step_counter);
        self.test_driver().tasks.insert(
            task,
            TestTask {
                outcome: outcome.clone(),
                process,
                spawned_at,
            },
        );
        self.executor.spawn(number, future);
        self.has_runnable_tasks = true;
        outcome
    }

    /// Halts the run if a task of the test has panicked or spins.
    pub(super) fn check_test_tasks(&mut self, now: Time, control: &mut Control) {
        let ended = self.step_counter.take_ended_tasks();
        let Some(test_driver) = &mut self.test_driver else {
            return;
        };
        for task in ended
            .iter()
            .filter_map(|number| test_driver.tasks.remove(number))
        {
            let who = (task.process).map_or("the test", |index| self.programs[index].name());
            if let Some(message) = task.outcome.take_panic() {
                control.halt_at_panic(
                    diagnosis!(TestPanicked, "{who} panicked: {message}").with_error(&message),
                );
            }
            if task.outcome.is_livelocked() {
                control.halt_at_livelock(diagnosis!(
                    TestSpins,
                    "virtual time cannot advance at {}: {who} keeps waking itself and never waits",
                    now
                ));
            }
        }
    }

    /// If a test's own clients have crashed, names them and the tasks that may still wait for them.
    pub(in crate::simulator) fn describe_abandoned_tasks(&self) -> Option<String> {
        let crashed = (self.iter()).filter(|client| !client.alive && client.owner().is_none());
        let crashed = Vec::from_iter(crashed.map(|client| client.name())).join(" and ");
        let tasks = self.test_driver.as_ref()?.tasks.values();
        let places = tasks
            .filter(|task| task.process.is_none())
            .filter_map(|task| task.spawned_at);
        let mut places = Vec::from_iter(places.map(|at| format!("{}:{}", at.file(), at.line())));
        places.dedup();
        let tasks = match &places[..] {
            [] => String::new(),
            places => format!(
                ", and the task from {} has not finished",
                places.join(" and ")
            ),
        };
        (!crashed.is_empty())
            .then(|| format!("a future of the crashed client {crashed} never completes{tasks}"))
    }

    /// Completes the requests with these IDs, which have no result.
    pub(super) fn complete_requests(&mut self, now: Time, request_ids: Vec<u32>) {
        request_ids
            .into_iter()
            .for_each(|id| self.wake_test(now, id));
    }

    /// Moves the places that the clients have captured to the test's record.
    pub(super) fn keep_places(&mut self) {
        for index in 0..self.len() {
            let (client, mut places) = (&self[index], self[index].port.take_places());
            let is_running = client.alive && !self.is_retired(index);
            places.retain(|place| is_running || place.until.is_some());
            let name = self.client_name(client.id);
            (self.test_driver().record.places)
                .extend(places.into_iter().map(|place| (name.clone(), place)));
        }
    }

    /// Takes the record of the test's run, which is empty if there is no test.
    pub(crate) fn take_test_record(&mut self, faults: &Faults) -> TestRecord {
        if self.test_driver.is_some() {
            self.keep_places();
        }
        let Some(driver) = &mut self.test_driver else {
            return TestRecord {
                has_planned_faults: faults.has_planned_fired(),
                ..TestRecord::default()
            };
        };
        let (mut record, marks) = (
            std::mem::take(&mut driver.record),
            driver.channel.take_marks(),
        );
        record.has_peer_traffic = self
            .executor
            .nodes()
            .is_some_and(|nodes| nodes.has_traffic());
        record.client_names = Vec::from_iter(self.iter().map(|client| self.client_name(client.id)));
        TestRecord {
            has_planned_faults: faults.has_planned_fired(),
            marks,
            ..record
        }
    }

    /// Performs the checks of the test's own code.
    pub(crate) fn perform_test_checks(&mut self) -> Vec<TestCheck> {
        let Some(test_driver) = &mut self.test_driver else {
            return Vec::new();
        };
        let checks = Vec::from_iter(test_driver.checks.drain(..).map(|check| check()));
        test_driver.record.checks.clone_from(&checks);
        checks
    }

    /// Completes the requests that are waiting for a leader, if one is established.
    #[inline(always)]
    pub(in crate::simulator) fn complete_leader_requests(&mut self, now: Time, servers: &Servers) {
        if self
            .test_driver
            .as_ref()
            .is_none_or(|test_driver| test_driver.leader_requests.is_empty())
        {
            return;
        }
        let leader = servers.established_leader();
        if let (Some(leader), Some(test_driver)) = (leader, &mut self.test_driver) {
            let channel = test_driver.channel.clone();
            for request_id in std::mem::take(&mut test_driver.leader_requests) {
                channel.respond(now, request_id, TestResponse::Leader(leader));
                self.has_runnable_tasks = true;
            }
        }
    }

    /// Completes a test's sleep request.
    pub(in crate::simulator) fn wake_test(&mut self, now: Time, request_id: u32) {
        if let Some(test_driver) = &self.test_driver {
            test_driver
                .channel
                .respond(now, request_id, TestResponse::Done);
            self.has_runnable_tasks = true;
        }
    }

    pub(crate) fn has_test_driver(&self) -> bool {
        self.test_driver.is_some()
    }
}

impl ClientContext<'_> {
    /// Halts the run as a failed assertion does.
    pub(super) fn fail_test(&mut self, message: &str) {
        (self.control).halt_at_panic(diagnosis!(TestPanicked, "{message}").with_error(message));
    }

    /// Returns how far the executor's `SystemTime` is ahead of the servers' clocks, in
    /// milliseconds. The test sees all dates on that clock. The servers keep theirs, so that the
    /// trace is the same on every executor, unless the test writes a date into a node.
    pub(in crate::simulator::clients) fn date_shift_ms(&self) -> i64 {
        let (own_us, servers_us) = (
            self.clients.executor.start_date_us(),
            self.servers.clock_start_us(self.plan),
        );
        own_us.map_or(0, |us| us.saturating_sub(servers_us) / 1_000) as i64
    }

    /// Creates a client for the test's body, or for the process with this index.
    pub(super) fn new_test_client(&mut self, owner: Option<usize>) -> usize {
        let client = self.new_client();
        if owner.is_none() {
            self.faults.add_test_client(client as u32 + 1);
        }
        let tracks_places = self.clients.test_driver().mode.tracks_places;
        let mut wall_clock = WallClock::default();
        wall_clock.jump(self.servers.clock_start_us(self.plan) as i64);
        let date_shift_ms = self.date_shift_ms();
        let process = &mut self.clients.processes[client];
        process.port.set_now(self.now);
        process.port.shift_dates(date_shift_ms);
        process.port.set_wall_clock(wall_clock);
        if tracks_places {
            process.port.track_places();
        }
        (process.is_test_client, process.test_process) = (true, owner);
        process.session.abandon_after_lost_close();
        owner.inspect(|index| self.add_process_client(*index, client));
        client
    }
}

impl Simulator {
    /// Runs a test's body until it ends or the run halts. Fails if it exceeds `limit_us`
    /// microseconds of virtual time.
    pub(crate) fn run_test(
        &mut self,
        channel: TestChannel,
        body: BoxFuture,
        mode: TestMode,
        limit_us: u64,
    ) -> Result<(), Ending> {
        channel.attach(self.clients.executor.current_process());
        self.clients.test_driver = Some(TestDriver {
            channel,
            tasks: BTreeMap::new(),
            leader_requests: Vec::new(),
            heal_requests: Vec::new(),
            requested_fault_count: 0,
            needs_heal: false,
            checks: Vec::new(),
            mode,
            record: TestRecord::default(),
        });
        let outcome = self.clients.spawn_test_task(body, None, None);
        self.run_programs();
        let is_finished = self.run_test_until(self.now.plus(limit_us), |_| outcome.ended());
        if is_finished && !self.control.is_halted() {
            let record = &mut self.clients.test_driver().record;
            (record.body_end, record.end) = (self.now, self.now);
        }
        match is_finished {
            true => Ok(()),
            false => Err(Ending::Stuck(self.inspector().test_timeout(limit_us))),
        }
    }

    /// Handles events and timers until `is_done` holds or the run halts. Returns false if neither
    /// happens by `end`.
    pub(super) fn run_test_until(
        &mut self,
        end: Time,
        is_done: impl Fn(&Simulator) -> bool,
    ) -> bool {
        while !is_done(self) && !self.control.is_halted() {
            if !self.fire_executor_timers(end) && !self.handle_next(end) {
                return false;
            }
        }
        true
    }

    /// Performs the test's pending requests. A request for the leader waits until one is
    /// established.
    pub(in crate::simulator) fn handle_requests(&mut self) {
        let Some(test_driver) = &self.clients.test_driver else {
            return;
        };
        let channel = test_driver.channel.clone();
        for (request_id, request) in channel.take(self.now) {
            self.handle_request(&channel, request_id, request);
        }
    }

    /// Performs one request. The response is immediate, unless the request is to wait.
    fn handle_request(&mut self, channel: &TestChannel, request_id: u32, request: TestRequest) {
        // An earlier request of the same batch may have stopped the process.
        if (request.owner()).is_some_and(|index| !self.clients.is_process_running(index)) {
            return;
        }
        let response = match request {
            TestRequest::Client(owner) => {
                let client = self.client_context().new_test_client(owner);
                TestResponse::Client(self.clients[client].port.client())
            }
            TestRequest::Sleep(micros) => {
                let event = Event::WakeTest { request_id };
                self.queue.push(self.now.plus(micros), event);
                return;
            }
            TestRequest::Leader => {
                if let Some(test_driver) = &mut self.clients.test_driver {
                    test_driver.leader_requests.push(request_id);
                }
                self.clients
                    .complete_leader_requests(self.now, &self.servers);
                return;
            }
            TestRequest::EndOfFaults => {
                self.clients.test_driver().heal_requests.push(request_id);
                return self.clients.start_polling(self.now, &mut self.queue);
            }
            TestRequest::Fault(action, lasts_us, caller) => {
                if !self
                    .client_context()
                    .require_servers(action.servers(), caller)
                {
                    return;
                }
                TestResponse::Injected(self.inject_requested(*action, lasts_us, caller))
            }
            TestRequest::ClientFault(client, fault, lasts_us) => {
                TestResponse::Injected(self.inject_into_client(&client, fault, lasts_us))
            }
            TestRequest::NumberedFault(number, fault, lasts_us) => {
                TestResponse::Injected(self.inject_by_number(number, fault, lasts_us))
            }
            TestRequest::Expire(client) => TestResponse::Injected(self.expire_for_test(&client)),
            TestRequest::Connect(server, owner, caller) => {
                if !self.client_context().require_servers(vec![server], caller) {
                    return;
                }
                TestResponse::Connected(self.open_raw_connection(server, owner))
            }
            TestRequest::Send(id, frame) => {
                self.send_raw_frame(id, frame);
                TestResponse::Done
            }
            TestRequest::Close(id) => {
                self.close_raw_connection(id);
                TestResponse::Done
            }
            TestRequest::Spawn(future, process, caller) => {
                self.clients.spawn_test_task(future, process, caller);
                TestResponse::Done
            }
            TestRequest::Process(name, code) => {
                self.add_process(&name, code);
                TestResponse::Done
            }
            TestRequest::Finished(index) => {
                return self.clients.await_process(self.now, index, request_id);
            }
            TestRequest::Check(check) => {
                self.clients.test_driver().checks.push(check);
                self.clients.test_driver().mode.has_exact_clocks = true;
                TestResponse::Done
            }
            TestRequest::Fail(message) => return self.client_context().fail_test(&message),
        };
        channel.respond(self.now, request_id, response);
        self.clients.has_runnable_tasks = true;
    }
}
