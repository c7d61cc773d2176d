//! The life cycle of a test's *processes*: async code that faults can pause, cut off and crash.
//!
//! Faults treat a process as an unmodified program, so both have an entry in `Clients::programs`
//! with the same index. A fault changes that entry, and [`Simulator::update_process`] then applies
//! the entry to the process's tasks and clients. Each start of a process creates a new client.

mod deadlocks;
mod ending;
mod nodes;
mod sites;

use super::claims::Claimant;
use super::program_events::ProgramProcess;
use super::test_requests::{ProcessCode, ProcessEnd, ProcessExit, executor_process};
use crate::environment::event_queue::Event;
use crate::environment::event_queue::Queue;
use crate::environment::host_event::HostOrder;
use crate::environment::network::Termination;
use crate::simulator::clients::Clients;
use crate::simulator::control::Control;
use crate::simulator::{ClientContext, Simulator};
use crate::spec::{STOP_TIMEOUT_US, Unsynced, process_address};
use nodes::{BlockedPath, NodeFaults};
use sites::Aiming;
use std::collections::BTreeMap;
use std::sync::Arc;
use zabsim_client::WallClock;
use zabsim_types::run::Topic;
use zabsim_types::timeline::TimelineEvent;
use zabsim_types::{Op, ProgramId, Time};

/// The time from a process's transient error to its restart, in microseconds.
const RESTART_US: u64 = 1_000_000;

/// The interval of [`Event::PollProcesses`] in microseconds. It is prime, so that timed faults do
/// not keep a fixed phase with the test's own timers.
const POLL_US: u64 = 97_003;

/// The processes of a test.
#[derive(Default)]
pub(super) struct TestProcesses {
    all: Vec<TestProcess>,
    aiming: Aiming,
    /// The paths between processes that faults have blocked.
    blocked: Vec<BlockedPath>,
    /// The range of each active delay between processes in microseconds, by its injection.
    delays: BTreeMap<u32, (u64, u64)>,
    is_polling: bool,
    /// Whether a fault is firing in the middle of a client's step, so that no task may run.
    is_at_site: bool,
}

struct TestProcess {
    code: ProcessCode,
    /// The clients of the current start, beginning with the one that its code received. It is empty
    /// while the process is down.
    clients: Vec<usize>,
    is_paused: bool,
    /// Whether the process has ended permanently.
    has_finished: bool,
    /// The time at which it is killed, while it handles the signal to stop.
    stop_by: Option<Time>,
    /// The earliest time of the next start.
    restart_at: Time,
    /// The open claims of the current start, each with its client.
    claims: Vec<(usize, Arc<str>)>,
    /// The transient errors that the process has returned, with their times.
    errors: Vec<(Time, String)>,
    /// The IDs of the requests that wait for the process to finish.
    waiters: Vec<u32>,
    node_faults: NodeFaults,
    /// The wall clock of its machine, which survives restarts.
    wall_clock: WallClock,
    /// The injection that makes that clock drift, if any.
    drifts_by: Option<u32>,
}

impl Clients {
    #[inline]
    pub(crate) fn has_test_processes(&self) -> bool {
        !self.test_processes.all.is_empty()
    }

    fn process(&mut self, index: usize) -> &mut TestProcess {
        &mut self.test_processes.all[index]
    }

    /// Whether the process has tasks. A paused process counts as running.
    pub(super) fn is_process_running(&self, index: usize) -> bool {
        !self.test_processes.all[index].clients.is_empty()
    }

    /// Whether `client` belongs to a process that has since exited or restarted.
    pub(super) fn is_retired(&self, client: usize) -> bool {
        let all = &self.test_processes.all;
        // The client of a raw connection has no code of its own, and a later start can reuse it.
        let process = self[client]
            .test_process
            .filter(|_| self[client].external.is_none());
        process.is_some_and(|index| !all[index].clients.contains(&client))
    }

    /// Completes the request with this ID once the process has ended permanently.
    pub(super) fn await_process(&mut self, now: Time, index: usize, request_id: u32) {
        match self.process(index).has_finished {
            true => self.wake_test(now, request_id),
            false => self.process(index).waiters.push(request_id),
        }
    }

    /// Stops the tasks of a process. Their destructors run unless it has a `crash` of this kind.
    fn stop_tasks(
        &mut self,
        now: Time,
        control: &mut Control,
        index: usize,
        crash: Option<Termination>,
    ) {
        let process = executor_process(index);
        self.step_counter.in_executor(|| match crash {
            Some(kind) => self.executor.freeze(process, kind != Termination::Machine),
            None => self.executor.kill(process),
        });
        self.check_test_tasks(now, control);
        self.test_driver().forget_tasks(index);
        self.test_driver().channel.discard_requests_of(index);
        self.has_runnable_tasks = true;
    }

    /// Asks a running process to stop. Returns whether it handles that, as with madsim's `ctrl_c`.
    fn interrupt(&mut self, now: Time, queue: &mut Queue, index: usize) -> bool {
        let is_handled = self.is_process_running(index)
            && !self.process(index).is_paused
            && (self.executor.nodes())
                .is_some_and(|nodes| nodes.interrupt(executor_process(index)));
        if is_handled {
            let stop_by = *self
                .process(index)
                .stop_by
                .get_or_insert(now.plus(STOP_TIMEOUT_US));
            queue.push(
                stop_by,
                Event::UpdateProcess {
                    index: index as u32,
                },
            );
            self.has_runnable_tasks = true;
        }
        is_handled
    }

    /// Applies a fault, or its end, to the wall clock of a process.
    fn order_wall_clock(&mut self, now: Time, index: usize, order: HostOrder) {
        let process = &mut self.test_processes.all[index];
        match order {
            HostOrder::MoveClock(by_us) => process.wall_clock.jump(by_us),
            HostOrder::Drift { injection, ppm } => {
                process.drifts_by = Some(injection);
                process.wall_clock.drift(now, ppm);
            }
            HostOrder::Restore { injection } if process.drifts_by == Some(injection) => {
                process.wall_clock.drift(now, 0)
            }
            _ => return,
        }
        for client in &process.clients {
            self.processes[*client]
                .port
                .set_wall_clock(process.wall_clock);
        }
    }

    /// Schedules the first [`Event::PollProcesses`].
    pub(super) fn start_polling(&mut self, now: Time, queue: &mut Queue) {
        if !std::mem::replace(&mut self.test_processes.is_polling, true) {
            queue.push(now, Event::PollProcesses);
        }
    }
}

impl ClientContext<'_> {
    /// Makes a new client part of a running process, with the faults that are active on it.
    pub(super) fn add_process_client(&mut self, index: usize, client: usize) {
        self.clients.process(index).clients.push(client);
        let wall_clock = self.clients.process(index).wall_clock;
        self.clients[client].port.set_wall_clock(wall_clock);
        self.faults
            .impair_new_client(self.net, self.servers, ProgramId(index as u32 + 1), client);
        if self.clients.process(index).is_paused {
            self.pause_client(client);
        }
    }
}

impl Simulator {
    /// Adds a process, and starts it.
    pub(super) fn add_process(&mut self, name: &str, code: ProcessCode) {
        let index = self.clients.programs.len();
        self.clients.programs.push(ProgramProcess::of_test(name));
        let mut wall_clock = WallClock::default();
        wall_clock.jump(self.servers.clock_start_us(&self.plan) as i64);
        self.clients.test_processes.all.push(TestProcess {
            wall_clock,
            drifts_by: None,
            code,
            clients: Vec::new(),
            is_paused: false,
            has_finished: false,
            stop_by: None,
            restart_at: Time::ZERO,
            claims: Vec::new(),
            errors: Vec::new(),
            waiters: Vec::new(),
            node_faults: NodeFaults::default(),
        });
        let test_driver = self.clients.test_driver();
        test_driver.mode.has_exact_clocks = true;
        test_driver.record.processes.push(name.into());
        if let Some(nodes) = self.clients.executor.nodes() {
            nodes.add(executor_process(index), name, process_address(index));
        }
        self.client_context().aim_at_process(name);
        self.clients.start_polling(self.now, &mut self.queue);
        self.update_process(index);
    }

    /// Applies a fault, or its end, to a process.
    pub(super) fn order_process(&mut self, index: usize, order: HostOrder) {
        let is_at_site = self.clients.test_processes.is_at_site;
        match order {
            // A client cannot close its session in the middle of another step.
            HostOrder::Restart { .. } if is_at_site => {
                self.crash_process(index, Termination::Process)
            }
            HostOrder::Crash(Unsynced::Kept) => self.crash_process(index, Termination::Flushed),
            HostOrder::Crash(_) => self.crash_process(index, Termination::Machine),
            HostOrder::Restart { .. }
                if self.clients.interrupt(self.now, &mut self.queue, index) => {}
            HostOrder::Restart { .. } => self.exit_process(index),
            _ => self.clients.order_wall_clock(self.now, index, order),
        }
        match order {
            HostOrder::Resume | HostOrder::Start if is_at_site => {
                self.queue.push(
                    self.now,
                    Event::UpdateProcess {
                        index: index as u32,
                    },
                );
            }
            _ => self.update_process(index),
        }
    }

    /// Starts, pauses or resumes a process, as the active faults require.
    pub(in crate::simulator) fn update_process(&mut self, index: usize) {
        if (self.clients.process(index).stop_by).is_some_and(|at| at <= self.now) {
            self.crash_process(index, Termination::Process);
        }
        let program = &self.clients.programs()[index];
        let (name, must_pause) = (program.name().clone(), program.faults.pause_count > 0);
        if !program.is_up() || self.now < self.clients.test_processes.all[index].restart_at {
            return;
        }
        if !self.clients.is_process_running(index) {
            self.recorder.log_event(
                self.now,
                Topic::Process,
                name,
                &TimelineEvent::ProgramStarted,
            );
            self.clients.observe_process_start(&self.faults, index);
            let client = self.client_context().new_test_client(Some(index));
            let client = self.clients[client].port.client();
            self.clients
                .test_driver()
                .channel
                .set_client(index, client.clone());
            let main = (self.clients.process(index).code)(client);
            self.clients.spawn_test_task(main, Some(index), None);
        }
        if std::mem::replace(&mut self.clients.process(index).is_paused, must_pause) == must_pause {
            return;
        }
        (self.clients.executor).set_paused(executor_process(index), must_pause);
        self.clients.has_runnable_tasks = true;
        let clients = self.clients.process(index).clients.clone();
        for client in &clients {
            self.clients[*client].port.set_now(self.now);
        }
        for client in clients {
            // The tasks run while a client resumes, so another fault may have fired.
            match must_pause {
                true => self.client_context().pause_client(client),
                false if self.clients[client].pause_count > 0 => self.resume_client(client),
                false => {}
            }
        }
    }

    /// Stops the tasks of a process without letting them clean up.
    fn crash_process(&mut self, index: usize, termination: Termination) {
        for client in self.clients.clients_of(index) {
            if self.clients[client].external.is_none() {
                self.client_context().terminate_client(client, termination);
            }
        }
        self.clients
            .stop_tasks(self.now, &mut self.control, index, Some(termination));
        self.retire_clients(index);
    }

    /// Drops the tasks of a process, lets their destructors run, and closes its sessions.
    fn exit_process(&mut self, index: usize) {
        self.clients
            .stop_tasks(self.now, &mut self.control, index, None);
        for client in self.clients.process(index).clients.clone() {
            let handle = self.clients[client].port.client();
            if !handle.state().is_over() {
                drop(handle.submit(Op::CloseSession));
            }
            self.perform_commands(client);
        }
        self.retire_clients(index);
    }

    /// Ends the claims of a process whose tasks have stopped, closes its raw connections, and detaches its clients.
    fn retire_clients(&mut self, index: usize) {
        for id in self.clients.connections_of(index) {
            self.client_context().close_external(id);
        }
        let name = self.clients.programs()[index].name().clone();
        self.client_context().end_claims_of(&Claimant::Named(name));
        self.clients.process(index).is_paused = false;
        self.clients.process(index).stop_by = None;
        self.clients.process(index).claims.clear();
        for client in std::mem::take(&mut self.clients.process(index).clients) {
            while self.clients[client].pause_count > 0 {
                self.resume_client(client);
            }
        }
    }

    /// Stops a process permanently.
    fn finish_process(&mut self, index: usize) {
        self.clients.process(index).has_finished = true;
        self.clients.programs[index].finish(self.now);
        self.exit_process(index);
        let waiters = std::mem::take(&mut self.clients.process(index).waiters);
        self.clients.complete_requests(self.now, waiters);
    }

    /// Handles the main tasks that have ended. Call it before the clients' commands are performed,
    /// because a killed process must not clean up.
    pub(super) fn handle_process_exits(&mut self) {
        for ProcessExit { client, end } in self.clients.test_driver().channel.take_exits() {
            let Some(client) = client else {
                if let ProcessEnd::Failed {
                    message,
                    is_transient,
                } = end
                    && !(is_transient && self.faults.has_any_fired())
                {
                    self.client_context()
                        .fail_test(&format!("the test returned an error: {message}"));
                }
                continue;
            };
            let client = self
                .clients
                .client_number(&client)
                .map(|number| number as usize - 1);
            let current = client.filter(|client| !self.clients.is_retired(*client));
            let Some(index) = current.and_then(|client| self.clients[client].test_process) else {
                continue;
            };
            let name = self.clients.programs()[index].name().clone();
            match end {
                ProcessEnd::Returned if self.clients.process(index).stop_by.is_some() => {
                    self.exit_process(index);
                    self.queue.push(
                        self.now,
                        Event::UpdateProcess {
                            index: index as u32,
                        },
                    );
                }
                ProcessEnd::Returned => {
                    self.recorder
                        .log_text(self.now, Topic::Process, name, "returns".into());
                    self.clients.test_driver().record.has_finished_process = true;
                    self.finish_process(index);
                }
                ProcessEnd::Failed {
                    message,
                    is_transient: true,
                } if self.faults.has_any_fired() => {
                    let summary = format!("returns an error: {message}");
                    self.recorder.log_event(
                        self.now,
                        Topic::Process,
                        name,
                        &TimelineEvent::ProgramFailed { summary },
                    );
                    let (now, restart_at) = (self.now, self.now.plus(RESTART_US));
                    self.clients.process(index).errors.push((now, message));
                    self.clients.process(index).restart_at = restart_at;
                    self.exit_process(index);
                    self.queue.push(
                        restart_at,
                        Event::UpdateProcess {
                            index: index as u32,
                        },
                    );
                }
                ProcessEnd::Failed { message, .. } => {
                    self.clients.test_driver().record.has_unexplained_error =
                        self.faults.has_any_fired();
                    self.client_context()
                        .fail_test(&format!("{name} returned an error: {message}"));
                }
                ProcessEnd::Killed => self.follow_killed_node(index),
            }
        }
    }

    /// Performs the work that no other event announces.
    ///
    /// The polls do not depend on whether the run aims faults. Each event advances madsim's random
    /// numbers, so a run that lists its faults would otherwise differ from the run that chose them.
    pub(in crate::simulator) fn poll_processes(&mut self) {
        self.follow_nodes();
        self.aim_timed_process_fault();
        if !self.clients.test_driver().heal_requests.is_empty()
            && self.faults.have_faults_ended(self.now, &self.plan)
        {
            self.heal_test();
            let requests = std::mem::take(&mut self.clients.test_driver().heal_requests);
            self.clients.complete_requests(self.now, requests);
        }
        self.queue
            .push(self.now.plus(POLL_US), Event::PollProcesses);
    }
}
