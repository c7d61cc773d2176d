//! Runs an async test inside the simulation. The test sends requests, such as to create a client or
//! inject a fault, and this module performs them as they arrive.

mod executor_clock;

use crate::environment::event_queue::Event;
use crate::environment::executor::{BoxFuture, Outcome, guarded};
use crate::environment::network::{Item, LinkKind, Node};
use crate::record::trace::{Actor, Entry};
use crate::simulator::clients::test_requests::{Mailbox, TestChannel, TestRequest, TestResponse};
use crate::simulator::{Ending, Simulator};
use crate::spec::{Action, TEST_FAULT_PREFIX};
use zabsim_client::{Client, Input};
use zabsim_types::diagnosis;
use zabsim_types::internal::run::{FaultRecord, Topic};
use zabsim_types::{ClientFrame, ServerId};

/// The simulator's state for a running test.
pub(super) struct TestDriver {
    channel: TestChannel,
    /// The outcomes of the test's body and of the tasks that it spawned.
    tasks: Vec<Outcome>,
    /// The IDs of the requests that are waiting for an established leader.
    leader_requests: Vec<u32>,
    /// Number of faults that the test has requested. It numbers their labels.
    requested_fault_count: u32,
}

/// The executor process in which the test runs.
pub(super) const TEST_PROCESS: u32 = 0;

impl Simulator {
    /// Runs a test until it ends or the run halts. Fails if it exceeds `limit_us` microseconds of
    /// virtual time.
    pub(crate) fn run_test(
        &mut self,
        channel: TestChannel,
        body: BoxFuture,
        limit_us: u64,
    ) -> Result<(), Ending> {
        let (future, outcome) = guarded(body, &self.clients.step_counter);
        self.clients.test_driver = Some(TestDriver {
            channel,
            tasks: vec![outcome.clone()],
            leader_requests: Vec::new(),
            requested_fault_count: 0,
        });
        self.clients.executor.spawn(TEST_PROCESS, future);
        self.clients.has_runnable_tasks = true;
        self.run_programs();
        let end = self.now.plus(limit_us);
        while !outcome.ended() && !self.control.is_halted() {
            if !self.fire_executor_timers(end) && !self.handle_next(end) {
                return Err(self.timeout_ending(limit_us));
            }
        }
        Ok(())
    }

    /// Returns the ending of a test that is still waiting after `limit_us` microseconds.
    fn timeout_ending(&self, limit_us: u64) -> Ending {
        Ending::Stuck(self.test_timeout(limit_us))
    }

    /// Performs the test's pending requests. A request for the leader waits until one is
    /// established.
    pub(in crate::simulator) fn handle_requests(&mut self) {
        let Some(test_driver) = &mut self.clients.test_driver else {
            return;
        };
        for task in &test_driver.tasks {
            if let Some(message) = task.take_panic() {
                self.control.halt_at_panic(
                    diagnosis!("test-panicked", "the test panicked: {message}")
                        .with_error(&message),
                );
            }
            if task.is_livelocked() {
                self.control.halt_at_livelock(diagnosis!(
                    "test-spins",
                    "virtual time cannot advance at {}: the test keeps waking itself and never \
                     waits",
                    self.now
                ));
            }
        }
        let channel = test_driver.channel.clone();
        for (request_id, request) in channel.take(self.now) {
            self.handle_request(&channel, request_id, request);
        }
    }

    /// Completes the requests that are waiting for a leader, if one is established.
    #[inline(always)]
    pub(in crate::simulator) fn complete_leader_requests(&mut self) {
        if self
            .clients
            .test_driver
            .as_ref()
            .is_none_or(|test_driver| test_driver.leader_requests.is_empty())
        {
            return;
        }
        let leader = self.established_leader();
        if let (Some(leader), Some(test_driver)) = (leader, &mut self.clients.test_driver) {
            let channel = test_driver.channel.clone();
            for request_id in std::mem::take(&mut test_driver.leader_requests) {
                channel.respond(self.now, request_id, TestResponse::Leader(leader));
                self.clients.has_runnable_tasks = true;
            }
        }
    }

    /// Performs one request. The response is immediate, except for a sleep or a wait for the
    /// leader.
    fn handle_request(&mut self, channel: &TestChannel, request_id: u32, request: TestRequest) {
        let response = match request {
            TestRequest::Client => {
                let client = self.new_client();
                self.faults.add_test_client(client as u32 + 1);
                let process = &mut self.clients.processes[client];
                process.port.set_now(self.now);
                process.is_test_client = true;
                process.session.abandon_after_lost_close();
                TestResponse::Client(process.port.client())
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
                self.complete_leader_requests();
                return;
            }
            TestRequest::Fault(action, lasts_us) => {
                TestResponse::Injected(self.inject_for_test(*action, lasts_us))
            }
            TestRequest::ClientFault(client, action, lasts_us) => {
                // Give an unknown client a number that matches no target. An empty list would
                // instead select other clients.
                let unused = self.clients.len() as u32 + 1;
                let clients = vec![self.client_number(&client).unwrap_or(unused)];
                TestResponse::Injected(self.inject_for_test(action(clients), lasts_us))
            }
            TestRequest::Expire(client) => TestResponse::Injected(self.expire_for_test(&client)),
            TestRequest::Connect(server) => {
                TestResponse::Connected(self.open_raw_connection(server))
            }
            TestRequest::Send(link, frame) => {
                self.send_raw_frame(link, frame);
                TestResponse::Done
            }
            TestRequest::Close(link) => {
                self.close_raw_connection(link);
                TestResponse::Done
            }
            TestRequest::Spawn(future) => {
                let (future, outcome) = guarded(future, &self.clients.step_counter);
                if let Some(test_driver) = &mut self.clients.test_driver {
                    test_driver.tasks.push(outcome);
                }
                self.clients.executor.spawn(TEST_PROCESS, future);
                TestResponse::Done
            }
        };
        channel.respond(self.now, request_id, response);
        self.clients.has_runnable_tasks = true;
    }

    /// Completes a test's sleep request.
    pub(in crate::simulator) fn wake_test(&mut self, request_id: u32) {
        if let Some(test_driver) = &self.clients.test_driver {
            test_driver
                .channel
                .respond(self.now, request_id, TestResponse::Done);
            self.clients.has_runnable_tasks = true;
        }
    }

    pub(crate) fn has_test_driver(&self) -> bool {
        self.clients.test_driver.is_some()
    }

    /// Returns the one-based number by which faults refer to a test's client, or `None` if the
    /// client is not part of this run.
    fn client_number(&self, client: &Client) -> Option<u32> {
        let mut clients = (1..).zip(self.clients.iter());
        let found = clients.find(|(_, process)| client.belongs_to(&process.port));
        found.map(|(number, _)| number)
    }

    /// Expires a client's session. Returns a description, or `None` if that is not possible now.
    fn expire_for_test(&mut self, client: &Client) -> Option<String> {
        let number = self.client_number(client)?;
        let what = self.expire_session_now(client.session())?;
        self.recorder.add_fault(FaultRecord {
            at_ms: self.now.as_ms(),
            kind: "client-expire".to_string(),
            what: what.clone(),
        });
        self.log_text(Topic::Fault, "", format!("{what} of c{number}"));
        Some(what)
    }

    /// Injects a test's fault. Returns its effect or the reason for a refusal, or `None` if it had
    /// no target.
    fn inject_for_test(&mut self, action: Action, lasts_us: Option<u64>) -> Option<String> {
        let test_driver = self.clients.test_driver.as_mut()?;
        test_driver.requested_fault_count += 1;
        let label = format!("{TEST_FAULT_PREFIX}{}", test_driver.requested_fault_count);
        let result = self.inject_unplanned(label, action, lasts_us)?;
        Some(result.unwrap_or_else(|reason| reason))
    }
}

/// Raw connections, on which a test sends and receives individual frames. Each has its own client
/// process, which does nothing else.
impl Simulator {
    fn open_raw_connection(&mut self, server: ServerId) -> Mailbox {
        let client = self.new_client();
        self.clients.processes[client].is_test_client = true;
        let (node, to) = (self.client_node(client), Node::from(server.0) - 1);
        let kind = LinkKind::Raw;
        let link = self.net.connect(&mut self.queue, self.now, kind, node, to);
        let mailbox = Mailbox::new(link);
        self.clients.raw_connections.insert(link, mailbox.clone());
        mailbox
    }

    fn send_raw_frame(&mut self, link: u32, frame: ClientFrame) {
        let node = self.net.initiator(link);
        let item = Item::ToServer(Box::new(frame));
        self.net.send(&mut self.queue, self.now, link, node, item);
    }

    fn close_raw_connection(&mut self, link: u32) {
        let node = self.net.initiator(link);
        self.net.close(&mut self.queue, self.now, link, node);
    }

    pub(in crate::simulator) fn arrive_at_raw_connection(
        &mut self,
        client: usize,
        link: u32,
        input: Input,
    ) {
        let actor = Actor::Client(self.clients[client].id.0);
        self.record(actor, &Entry::ClientInput(&input));
        self.clients.raw_connections[&link].put(input);
        self.clients.has_runnable_tasks = true;
    }
}
