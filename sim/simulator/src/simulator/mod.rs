//! The simulator's state and event loop.
//!
//! The simulator handles each event to completion before it takes the next. A process receives an
//! input and produces *effects*, such as sends and disk writes. The simulator performs the effects
//! one by one, and the process can crash between any two. Any client programs that woke up then run
//! until they block.
//!
//! Before it performs an effect, the simulator adds the effect to the trace and passes it to two
//! observers. The *nemesis* may fire a fault. The *step checks* verify the protocol's invariants.
//!
//! Faults fire only during the *safety phase*. That phase ends with the *heal*, which undoes all
//! faults.

mod backend;
mod branches;
mod built_in_backend;
mod checkpoints;
mod claims;
mod clients;
mod ensemble_view;
mod event_hooks;
mod external;
mod fault_periods;
mod faults;
mod history_limit;
#[cfg(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu"))]
mod hosts;
#[cfg(not(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu")))]
#[path = "hosts_unsupported.rs"]
mod hosts;
mod landmarks;
mod phases;
mod programs;
mod quiescence;
mod record_overflow;
mod record_size;
mod recording;
mod segment_boundary;
mod servers;
mod setup;
mod test_driver;
pub(crate) mod test_requests;

use crate::plan::streams;
pub(crate) use branches::Branches;
pub use checkpoints::Checkpoints;
pub use clients::put_in_order;
use ensemble_view::ensemble_view;
pub(crate) use hosts::{CheckpointUse, HostsCheckpoint};
pub use phases::LAST_READS;
pub(crate) use setup::NOTIFY_TICKS_MAX;
use setup::{CLOCK_START_US, new_checks, new_server, non_members};

use crate::environment::client_process::ClientProcess;
use crate::environment::event_queue::{Event, Queue};
use crate::environment::executor::{BoxFuture, Executor, StepCounter, guarded};
use crate::environment::membership::MembershipHistory;
use crate::environment::network::{Arrival, Net, Node};
use crate::environment::program::{Program, ProgramContext, Stopping};
use crate::environment::scripted_ops::ScriptedOps;
use crate::environment::server_process::{STAGES, ServerProcess, Software};
use crate::environment::wire_connection::WireConnection;
use crate::faults::damage_budget::DamageBudget;
use crate::faults::{Ends, Nemesis};
use crate::plan::random::Stream;
use crate::plan::{ClientOptions, Plan, quorum_config};
use crate::record::committed_log::Log;
use crate::record::recording::Recorder;
use crate::record::trace::{Actor, Entry, Trace};
use crate::simulator::test_requests::Mailbox;
use claims::Claims;
use external::External;
use faults::Injection;
use std::collections::{BTreeMap, VecDeque};
use test_driver::TestDriver;
use zabsim_client::{Port, ReadyList, Session};
use zabsim_collections::{Lookup, LookupSet};
use zabsim_invariants::Checks;
use zabsim_types::cause::{Cause, Diagnosis};
use zabsim_types::diagnosis;
use zabsim_types::run::Violation;
use zabsim_types::run::{ClientOps, FaultRecord, RefusalRecord, TimelineEntry, Topic};
use zabsim_types::timeline::TimelineEvent;
use zabsim_types::{ConnectRequest, HistoryEvent, ProcessId, ServerId, SessionId, Time};

/// The data from which a run's report is built.
#[derive(Debug, Default)]
pub(crate) struct Records {
    /// The clients' operations and session events, in order.
    pub(crate) history: Vec<HistoryEvent>,
    /// The numbers of client operations, by outcome.
    pub(crate) ops: ClientOps,
    /// The number of times that a leader was established.
    pub(crate) elections: u32,
    /// The faults that took effect.
    pub(crate) faults: Vec<FaultRecord>,
    pub(crate) fault_periods: fault_periods::FaultPeriods,
    /// The faults that were skipped, with the reasons.
    pub(crate) refused: Vec<RefusalRecord>,
    /// How often each coverage mark was reached. A mark names a rarely executed code path.
    pub(crate) reached: BTreeMap<&'static str, u64>,
    pub(crate) timeline: Vec<TimelineEntry>,
}

/// Maximum number of events at one instant of virtual time before the run counts as stuck. A normal
/// run has a few dozen per instant.
const EVENTS_AT_INSTANT_MAX: u32 = 1_000_000;

/// A client's delay between connection attempts, in microseconds.
const RECONNECT_US: u64 = 100_000;

/// A simulated ensemble with its clients.
pub(crate) struct Simulator {
    pub(crate) plan: Plan,
    /// The seed with which the run started. This field is not updated when the run changes its
    /// seed, because each random stream then rekeys itself (see `plan/random.rs`).
    pub(crate) seed: u64,
    /// The progress through the run's warm-up and its changes of seed.
    pub(crate) branches: Branches,
    pub(crate) now: Time,
    pub(crate) queue: Queue,
    pub(crate) net: Net,
    pub(crate) trace: Trace,
    /// The recorder of the run's diagram, or `None` if no diagram was requested.
    pub(crate) recorder: Option<Box<Recorder>>,
    /// The states that the run has reached, as feedback for `zabsim search`, or `None` if none was
    /// requested.
    pub(crate) landmarks: Option<Box<landmarks::Landmarks>>,
    pub(crate) servers: Vec<ServerProcess>,
    pub(crate) clients: Vec<ClientProcess>,
    /// Runs the clients' async programs.
    pub(crate) executor: Box<dyn Executor>,
    pub(crate) records: Records,
    /// The estimated size of the history. The run ends early if it reaches its limit.
    history_size: history_limit::HistorySize,
    /// Set at the heal, to ask the clients' programs to finish.
    pub(crate) stopping: Stopping,
    /// The progress of scripted operations, shared with programs.
    scripted: ScriptedOps,
    /// Number of scripted operations that are scheduled but not yet due.
    ops_due: usize,
    pub(crate) nemesis: Nemesis,
    /// Decides whether the ensemble can survive a fault that destroys durable data.
    pub(crate) damage_budget: DamageBudget,
    /// The step checks.
    pub(crate) checks: Checks,
    /// The ensemble's past, active and pending configurations.
    memberships: MembershipHistory,
    /// The voters of the active and pending configurations.
    voters: Vec<ServerId>,
    /// The servers that are not in `voters`.
    non_voters: Vec<ServerId>,
    /// Every injection so far, including those that have ended. An injection is one firing of a
    /// fault, and its number is its index here.
    injections: Vec<Injection>,
    /// The plan indexes of the faults that are waiting for a target, with the time at which each
    /// was due.
    awaiting_target_since: BTreeMap<usize, Time>,
    /// The plan indexes of the faults that have taken effect.
    applied_faults: LookupSet<usize>,
    /// Whether the safety phase is over, so that no more faults fire.
    pub(crate) healed: bool,
    /// The time of the heal.
    healed_at: Time,
    /// The time of the last disturbance, such as a fault, restart or role change.
    disturbed_at: Time,
    /// The server whose effects are being performed, if any.
    stepping_server: Option<usize>,
    /// Whether a step check has failed.
    pub(crate) violated: bool,
    /// The message of a panic or fatal simulation error, if there was one.
    pub(crate) panicked: Option<Diagnosis>,
    /// The limitation of zabsim that stopped the run, if one did.
    pub(crate) limitation: Option<Diagnosis>,
    /// A description of a loop that keeps virtual time from advancing, if one was detected.
    pub(crate) livelock: Option<Diagnosis>,
    /// Advances with each event, so that a task that keeps waking itself within one event can be
    /// detected.
    step_counter: StepCounter,
    /// Number of events since virtual time last advanced.
    events_at_instant: u32,
    /// Sessions that their clients have abandoned. The leader may take a while to expire them.
    abandoned_sessions: Vec<SessionId>,
    /// The open claims, which are statements that a client or program holds a resource.
    claims: Claims,
    /// The committed log.
    pub(crate) log: Log,
    /// Number of observations passed to the step checks.
    observations: u64,
    /// The real time that the step checks spent on the observations that were timed, in
    /// nanoseconds. Only a sample of the observations is timed.
    sampled_checks_ns: u64,
    /// The real time spent on checking disk contents.
    disk_checks_ns: u64,
    /// The implementation of the servers.
    pub(crate) backend: &'static dyn backend::ServerBackend,
    /// Creates the state machine and the initial files of each server.
    software: Box<dyn Software>,
    /// A reusable buffer for a server's effects.
    server_effects: Vec<zabsim_server::Effect>,
    /// A reusable buffer for a session's effects.
    client_effects: Vec<zabsim_client::Effect>,
    /// A reusable buffer for a client program's commands.
    commands: Vec<zabsim_client::Command>,
    /// The clients whose programs have pending commands.
    clients_with_commands: ReadyList,
    /// A test's raw connections, by link.
    pub(crate) raw_connections: BTreeMap<u32, Mailbox>,
    /// The connections that the simulator opened to close a session on a real server, by link
    /// number. Each has its `Connect` request.
    session_closers: Lookup<u32, ConnectRequest>,
    /// The codec of each built-in client's connection, by link number. `None` if frames are not
    /// encoded (see [`ClientOptions::wire`]).
    wire_connections: Option<Lookup<u32, WireConnection>>,
    /// The state of the async test, or `None` if no test drives the run.
    test_driver: Option<TestDriver>,
    /// Whether events are recorded and checked.
    pub(crate) is_recorded: bool,
    /// Whether the step checks run. They need to observe every step of every server, so they are
    /// off for real servers and after recording has stopped.
    checks_invariants: bool,
    /// The external clients, or `None` if the run does not accept any.
    pub(crate) external: Option<Box<External>>,
    /// The simulated machines of programs and real servers, or `None` if the run has no real
    /// processes.
    hosts: Option<Box<hosts::Hosts>>,
    /// The debugger that stops the run, or `None` if there is none.
    pub(crate) debugger: Option<Box<crate::debugging::Debugger>>,
    /// Whether programs may have been woken since they last ran.
    has_runnable_tasks: bool,
    /// The tree that the servers start from, or `None` for an empty database.
    starting_tree: Option<crate::StartingTree>,
}

impl Simulator {
    /// Creates a simulation at time zero, with no process started.
    pub(crate) fn new(
        plan: Plan,
        seed: u64,
        software: Box<dyn Software>,
        executor: Box<dyn Executor>,
        keep_trace: bool,
    ) -> Simulator {
        let mut plan = plan.with_ops_marked().with_first_configuration();
        let encodes_frames = plan.client_options().wire && plan.ensemble.foreign.is_none();
        plan.set_client_options(ClientOptions::default());
        let ensemble = &plan.ensemble;
        let servers = ensemble.servers();
        let connect_timeout_us =
            u64::from(ensemble.sync_limit) * u64::from(ensemble.tick_ms) * 1_000;
        let net = Net::new(
            seed,
            servers,
            plan.clients,
            &plan.climate,
            connect_timeout_us,
        );
        let quorum = quorum_config(&plan);
        let memberships = MembershipHistory::new(quorum.clone());
        let voters = memberships.voters();
        let non_voters: Vec<ServerId> = (ensemble.voters + 1..=servers as u8)
            .map(ServerId)
            .collect();
        let joiners = || non_members(&quorum, servers as u8);
        let servers = (1..=servers as u8)
            .map(|id| new_server(&plan, seed, ServerId(id), &quorum, &*software))
            .collect();
        let mut simulator = Simulator {
            seed,
            branches: Branches::new(&Default::default(), seed, false),
            now: Time::ZERO,
            queue: Queue::default(),
            net,
            trace: Trace::new(keep_trace),
            recorder: None,
            landmarks: None,
            servers,
            clients: Vec::new(),
            executor,
            records: Records::default(),
            history_size: history_limit::HistorySize::new(),
            stopping: Stopping::default(),
            scripted: ScriptedOps::default(),
            ops_due: 0,
            nemesis: Nemesis::new(&plan, seed),
            damage_budget: DamageBudget::new(quorum.clone(), joiners(), plan.data_loss_allowed),
            checks: new_checks(&plan),
            memberships,
            voters,
            non_voters,
            injections: Vec::new(),
            awaiting_target_since: BTreeMap::new(),
            applied_faults: LookupSet::new(),
            healed: false,
            healed_at: Time::ZERO,
            disturbed_at: Time::ZERO,
            stepping_server: None,
            violated: false,
            panicked: None,
            limitation: None,
            livelock: None,
            step_counter: StepCounter::default(),
            events_at_instant: 0,
            abandoned_sessions: Vec::new(),
            claims: Claims::default(),
            log: Log::default(),
            observations: 0,
            sampled_checks_ns: 0,
            disk_checks_ns: 0,
            backend: &built_in_backend::BuiltInBackend,
            software,
            server_effects: Vec::new(),
            client_effects: Vec::new(),
            commands: Vec::new(),
            clients_with_commands: ReadyList::default(),
            test_driver: None,
            is_recorded: true,
            checks_invariants: true,
            external: None,
            raw_connections: BTreeMap::new(),
            session_closers: Lookup::new(),
            wire_connections: encodes_frames.then(Lookup::new),
            hosts: None,
            debugger: None,
            has_runnable_tasks: false,
            starting_tree: None,
            plan,
        };
        for _ in 0..simulator.plan.clients {
            simulator.new_client();
        }
        for (at, op) in simulator.nemesis.timed_ops() {
            simulator.schedule_op(at, op);
        }
        for (at, fault) in simulator.nemesis.timed_faults() {
            let fault = fault as u32;
            simulator.queue.push(at, Event::FireFault { fault });
        }
        simulator
    }

    /// Starts the servers, then the programs in client order.
    pub(crate) fn start(&mut self, programs: Vec<Program>) {
        for server in 0..self.servers.len() {
            self.start_server(server);
        }
        self.start_clients(programs);
    }

    /// Returns a client's network node.
    pub(crate) fn client_node(&self, client: usize) -> Node {
        (self.servers.len() + client) as Node
    }

    /// Adds a client process without a program and returns its index.
    pub(crate) fn new_client(&mut self) -> usize {
        self.new_client_of(self.server_ids())
    }

    fn server_ids(&self) -> Vec<ServerId> {
        self.servers.iter().map(|server| server.id).collect()
    }

    /// Adds a client that connects only to `servers` and returns its index.
    fn new_client_of(&mut self, servers: Vec<ServerId>) -> usize {
        let client = self.clients.len();
        if client >= self.plan.clients as usize {
            self.net.add_client();
        }
        self.clients.push(self.client_process(client, servers));
        client
    }

    /// Creates the process with the index `client`, which connects only to `servers`.
    fn client_process(&self, client: usize, mut servers: Vec<ServerId>) -> ClientProcess {
        Stream::new(self.seed, streams::CLIENT_SERVERS, client as u64).shuffle(&mut servers);
        let guid_seed = Stream::new(self.seed, streams::CLIENT_GUID, client as u64).next_u64();
        let session = Session::new(zabsim_client::Config {
            servers,
            timeout_ms: self.plan.session_timeout_ms,
            reconnect_us: RECONNECT_US,
            guid_seed,
            read_only: self.plan.is_read_only(client as u32 + 1),
            bugs: self.plan.bugs,
        })
        .with_frame_bytes_max(self.plan.ensemble.rules.frame_bytes_max)
        .with_first_xid(self.plan.ensemble.first_xid);
        let port = Port::new(guid_seed);
        port.set_injected_bugs(self.plan.bugs);
        port.call_by(&self.clients_with_commands, client as u32);
        ClientProcess {
            id: ProcessId(client as u32 + 1),
            session,
            session_before: SessionId::NONE,
            port,
            program: None,
            external: None,
            is_test_client: false,
            alive: true,
            pause_count: 0,
            inbox: VecDeque::new(),
            link: None,
            probe: None,
            timer: Default::default(),
            open_calls: Vec::new(),
            opened: false,
            completed: 0,
            completed_before_heal: 0,
        }
    }

    /// Starts a client's program.
    pub(crate) fn start_program(&mut self, client: usize, program: Program) {
        let context = ProgramContext {
            client: self.clients[client].port.client(),
            process: self.clients[client].id,
            stream: Stream::new(self.seed, streams::WORKLOAD, client as u64),
            stopping: self.stopping.clone(),
            scripted: self.scripted.clone(),
        };
        self.spawn(client, program(context));
    }

    /// Starts `future` as the client's program and runs it until it blocks.
    fn spawn(&mut self, client: usize, future: BoxFuture) {
        let (future, outcome) = guarded(future, &self.step_counter);
        self.clients[client].program = Some(outcome);
        let process = self.clients[client].id.0;
        self.clients[client].port.set_now(self.now);
        self.executor.spawn(process, future);
        self.has_runnable_tasks = true;
        self.run_programs();
    }

    /// Handles the events due at or before `until`, stopping early if the run halts or its history
    /// is full.
    pub(crate) fn run_until(&mut self, until: Time) {
        if self.debugger.is_some() && self.run_to_stops(until) {
            return;
        }
        while self.handle_next(until) {
            if self.halted() || self.is_history_full() {
                return;
            }
        }
        self.pass_branch_points(until);
        self.now = self.now.max(until);
    }

    /// Handles the next event due at or before `until`. Returns `false` if there is none.
    fn handle_next(&mut self, until: Time) -> bool {
        let Some((at, event)) = self.queue.pop(until) else {
            return false;
        };
        assert!(at >= self.now, "virtual time must not go backward");
        self.pass_branch_points(at);
        self.events_at_instant = if at > self.now {
            0
        } else {
            self.events_at_instant + 1
        };
        if self.events_at_instant > EVENTS_AT_INSTANT_MAX {
            self.livelock.get_or_insert(diagnosis!(
                "event-loop",
                "virtual time cannot advance: {EVENTS_AT_INSTANT_MAX} events at {at}, each scheduling \
                 another without a delay; the last was {event:?}"
            ));
        }
        self.now = at;
        self.step_counter.next_step();
        self.handle(event);
        self.count_history();
        true
    }

    /// Whether a violation, panic, endless loop or limitation has stopped the run.
    pub(crate) fn halted(&self) -> bool {
        self.violated
            || self.panicked.is_some()
            || self.livelock.is_some()
            || self.limitation.is_some()
    }

    /// Whether the run accepts no more external input.
    pub(crate) fn is_over(&self) -> bool {
        self.halted() || self.is_record_full() || self.is_history_full()
    }

    /// Dispatches an event to its handler, and then runs the programs that it woke.
    fn handle(&mut self, event: Event) {
        match event {
            Event::LinkArrival { link, direction } => self.link_due(link, direction),
            Event::ConnectTimeout { link } => {
                if let Some(refusal) = self.net.connect_timeout(link) {
                    self.deliver_arrival(refusal);
                }
            }
            Event::DatagramArrival { slot } => {
                if let Some(datagram) = self.net.take_datagram(slot) {
                    self.record_vote_arrival(&datagram);
                    let from = self.servers[datagram.from as usize].id;
                    let input = zab::Input::Notification {
                        from: zab::PeerId(from.0),
                        notification: datagram.notification,
                    };
                    self.server_input(datagram.to as usize, zabsim_server::Input::Zab(input));
                }
            }
            Event::ServerTimer {
                server,
                timer,
                generation,
            } => self.server_timer(usize::from(server), timer, generation),
            Event::RunStage {
                server,
                stage,
                incarnation,
            } => {
                if self.servers[usize::from(server)].incarnation == incarnation {
                    let (stage, _) = STAGES[usize::from(stage)];
                    self.server_input(usize::from(server), zabsim_server::Input::Run(stage));
                }
            }
            Event::DiskCompletion {
                server,
                incarnation,
            } => {
                let process = &mut self.servers[usize::from(server)];
                if process.incarnation == incarnation {
                    // Disk operations complete even while the process is paused.
                    let input = process.disk.complete(self.now);
                    self.check_completion(usize::from(server), &input);
                    self.server_input(usize::from(server), zabsim_server::Input::Zab(input));
                }
            }
            Event::RestartServer {
                server,
                incarnation,
            } => {
                let process = &self.servers[usize::from(server)];
                if process.incarnation == incarnation && !process.is_up() && !process.stays_broken {
                    self.start_server(usize::from(server));
                }
            }
            // A replay has no events for the hosts of programs. Return early for those events, so
            // that the code after this `match` runs equally often in the original run and in a
            // replay.
            Event::DeliverToPrograms => return self.program_delivery_due(),
            Event::AdvanceHost { host } => {
                if !self.host_due(host as usize) {
                    return;
                }
            }
            Event::ClientTimer { client, generation } => {
                self.client_timer(client as usize, generation);
            }
            Event::WakeClient { client, sleep_id } => self.wake_client(client as usize, sleep_id),
            Event::ReopenSession { client } => self.reopen_session(client as usize),
            Event::WakeTest { request_id } => self.wake_test(request_id),
            Event::ScriptedOp { op } => self.scripted_op_due(op as usize),
            Event::FireFault { fault } => self.fire_fault(fault as usize, Ends::default()),
            Event::EndFault { injection } => self.undo(injection as usize),
            Event::ContinueFault { injection, step } => self.continue_injection(injection, step),
            Event::CloseDuplicate { link } => self.expire_duplicate(link),
            Event::EndWarmUp => self.end_warm_up(),
        }
        self.end_claims_with_sessions();
        self.begin_early_expiry_spans();
        self.complete_leader_requests();
        self.run_programs();
        self.record_server_states();
        self.schedule_hosts();
    }

    /// Delivers the next item in one direction of a link.
    fn link_due(&mut self, link: u32, direction: u8) {
        let (servers, clients, hosts) = (&self.servers, &self.clients, self.hosts.as_deref());
        let alive = |node: Node| match servers.get(node as usize) {
            Some(server) => server.is_up() && hosts::accepts_client(hosts, node, link),
            None => clients[node as usize - servers.len()].alive,
        };
        let arrival = self
            .net
            .arrive(&mut self.queue, self.now, link, direction, alive);
        if let Some(arrival) = arrival {
            self.deliver_arrival(arrival);
        }
    }

    /// Passes an item that has arrived to the server or client that receives it.
    #[inline]
    fn deliver_arrival(&mut self, arrival: Arrival) {
        match arrival.to < self.servers.len() as u32 {
            true => self.backend.deliver(self, arrival),
            false => self.arrive_at_client(arrival),
        }
    }

    /// Adds a free-text timeline entry. Such an entry is only displayed, and no code interprets it.
    pub(crate) fn log_text(&mut self, topic: Topic, who: impl ToString, text: String) {
        let entry = TimelineEntry::note(self.now, who.to_string(), topic, text);
        self.records.timeline.push(entry);
    }

    /// Adds an event to the timeline.
    pub(crate) fn log_event(&mut self, topic: Topic, who: impl ToString, event: &TimelineEvent) {
        let entry = TimelineEntry::new(self.now, who.to_string(), topic, event);
        self.records.timeline.push(entry);
    }

    /// Adds an entry to the trace, and to the diagram if one is recorded.
    #[inline]
    fn record(&mut self, actor: Actor, entry: &Entry<'_>) {
        self.trace.record(self.now, actor, entry);
        if self.recorder.is_some() {
            self.feed_recorder(actor, entry);
        }
    }
}

/// A violation with its cause.
pub(crate) type Finding = (Violation, Cause);

/// How the execution of a run ended.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum Ending {
    /// The run completed. `all_returned` is set if every client program also returned.
    Finished { all_returned: bool },
    /// A step check failed.
    Violated,
    /// The run made no progress, for this reason.
    Stuck(Diagnosis),
    /// The run could not finish, for this reason, but liveness is not guaranteed in that situation.
    LivenessWaived(String),
    /// The system under test panicked.
    Panicked(Diagnosis),
}

#[cfg(test)]
pub(crate) mod tests;
