//! Runs with external clients, either live or replayed. The caller passes a closure, called the
//! *driver*, that supplies inputs and advances virtual time.
//!
//! The run's *record* consists of its inputs, history and timeline. The record is kept in memory
//! and has a size limit.

use crate::hosts::{Driver, Hosts};
use crate::run::execute::{ExternalClients, simulate_live};
use crate::run::options::RunOptions;
use std::time::Duration;
use zabsim_engine::environment::external::{
    ConnectionId, ExternalInput, ExternalOutput, ExternalSettings, Injected, ProgramEvent,
    ProgramOrder, RecordedInputs, ServerView,
};
use zabsim_engine::environment::host_event::HostEvent;
use zabsim_engine::environment::program::Program;
use zabsim_engine::faults::validate_command;
use zabsim_engine::run::RunOutcome;
use zabsim_engine::run::history_checks::check_segment;
use zabsim_engine::simulator::Simulator;
use zabsim_engine::spec::{Action, Plan};
use zabsim_machine::supervisor::Supervisor;
use zabsim_model::checks::{Pieces, Report as CheckReport};
use zabsim_types::{Error, ProgramId, ServerId, SessionId, Time};

/// A handle to a run in progress that accepts external clients.
pub struct Live<'a> {
    pub(crate) simulator: &'a mut Simulator,
    /// The state of the incremental history checks.
    pieces: Pieces,
    /// Receives the recorded inputs when the record reaches its size limit. If `None`, reaching the
    /// limit ends the run.
    on_full: Option<Box<dyn FnMut(RecordedInputs) + 'a>>,
    /// Is called after each virtual second of a control run or a continuation.
    pub(super) on_progress: Option<super::extra_runs::Listener>,
}

impl<'a> Live<'a> {
    pub(crate) fn new(simulator: &'a mut Simulator) -> Live<'a> {
        let pieces = simulator.servers.new_pieces(&simulator.plan);
        Live {
            simulator,
            pieces,
            on_full: None,
            on_progress: None,
        }
    }

    /// Returns the supervisor of the programs, which must have been added.
    pub(super) fn supervisor(&self) -> &Supervisor {
        Hosts::of(self.simulator.hosts.as_deref())
            .expect("the run has hosts")
            .supervisor()
    }

    /// Returns the number of pods that wait for their turn in a scripted rollout.
    pub(crate) fn pending_turns(&self) -> usize {
        let (plan, hosts) = (&self.simulator.plan, self.simulator.hosts.as_deref());
        self.simulator.faults.pending_turns(plan, hosts)
    }

    /// Returns the driver of the run's hosts.
    pub(super) fn hosts(&mut self) -> Driver<'_> {
        Driver::new(self.simulator)
    }

    /// Returns the current virtual time.
    pub fn now(&self) -> Time {
        self.simulator.now
    }

    /// Returns the time of the next scheduled event, or `None` if there is none.
    pub fn next_at(&self) -> Option<Time> {
        self.simulator.queue.next_at()
    }

    /// Processes all events that are due at or before `until`.
    pub fn advance(&mut self, until: Time) {
        while !self.is_over() {
            self.simulator.run_with_external(until);
            if !self.stop_recording_if_full() {
                return;
            }
        }
    }

    /// Lets clients continue after the record reaches its size limit. `on_full` then receives the
    /// inputs so far, from which [`run_recorded`] reproduces the run up to that point. Later events
    /// are neither recorded nor checked, so this run's verdict is meaningless.
    pub fn continue_past_record_limit(&mut self, on_full: impl FnMut(RecordedInputs) + 'a) {
        self.on_full = Some(Box::new(on_full));
    }

    /// Whether events are still being recorded and checked.
    pub fn is_recorded(&self) -> bool {
        self.simulator.recorder.is_recording()
    }

    /// Stops recording if the record is full and clients may continue. Returns whether it did.
    fn stop_recording_if_full(&mut self) -> bool {
        let is_full =
            self.simulator.clients.is_record_full() && !self.simulator.control.is_halted();
        if let Some(on_full) = self.on_full.as_mut().filter(|_| is_full) {
            self.pieces = Pieces::default();
            on_full(self.simulator.stop_recording());
            return true;
        }
        false
    }

    /// Whether the run accepts no more input because of a violation, a panic or a full record.
    pub fn is_over(&self) -> bool {
        self.simulator.is_over()
    }

    /// Validates a fault by the same rules as in a scenario.
    ///
    /// # Errors
    /// Returns a description of the problem, such as a nonexistent server.
    pub fn validate(&self, action: &Action, lasts: Option<Duration>) -> Result<(), Error> {
        let lasts_us = lasts.map(Time::micros);
        let clients = self.simulator.clients.len() as u32;
        validate_command(&self.simulator.plan, clients, action, lasts_us)
    }

    /// Advances to `at`, unless that is in the past, and then applies an input.
    ///
    /// For a control command, such as a fault, returns a description of its effect or the reason
    /// why it had none. Returns `None` for other inputs and for a command without a target.
    pub fn input(&mut self, at: Time, input: ExternalInput) -> Option<Injected> {
        // Apply the programs' declarations before any event, even one at time zero, because a
        // declaration can postpone the faults until the programs are ready.
        let is_declaration = matches!(
            &input,
            ExternalInput::Program(
                _,
                ProgramEvent::Host(
                    HostEvent::Declared { .. }
                        | HostEvent::HintLevels(_)
                        | HostEvent::AimsFaults
                        | HostEvent::Infers
                        | HostEvent::MasksSecrets
                )
            )
        );
        if !is_declaration {
            self.advance(at.max(self.now()));
        }
        if self.is_over() {
            return None;
        }
        let result = self.simulator.external_input(input);
        self.stop_recording_if_full();
        result
    }

    /// Opens a connection to a server.
    pub fn open(&mut self, at: Time, server: ServerId) -> ConnectionId {
        self.input(at, ExternalInput::Open(server));
        self.simulator.clients.last_external_connection()
    }

    /// Opens a connection from an unmodified program to a server.
    pub fn connect(&mut self, at: Time, program: ProgramId, server: ServerId) -> ConnectionId {
        self.input(at, ExternalInput::Connect(program, server));
        self.simulator.clients.last_external_connection()
    }

    /// Ends all faults now, while external clients continue.
    pub fn heal(&mut self) {
        self.input(self.now(), ExternalInput::Heal);
    }

    /// Takes the program connections that servers have accepted since the last call.
    pub fn take_accepted(&mut self) -> Vec<ConnectionId> {
        self.simulator.clients.take_accepted()
    }

    /// Takes the instructions for unmodified programs that were issued since the last call, in
    /// order.
    pub fn take_orders(&mut self) -> Vec<(ProgramId, ProgramOrder)> {
        self.simulator.clients.take_program_orders()
    }

    /// Returns the time until which clients can run without the simulator. Nothing reaches them
    /// before that time, unless a fault breaks a connection.
    pub fn quiet_until(&self) -> Time {
        self.simulator.clients.external_quiet_until(
            self.simulator.now,
            &self.simulator.queue,
            &self.simulator.net,
        )
    }

    /// Moves the pending outputs for external clients into `outputs`, in order.
    pub fn take_outputs(&mut self, outputs: &mut Vec<ExternalOutput>) {
        self.simulator.clients.take_external_outputs(outputs);
    }

    /// Returns the leader that is running and can reach a running quorum, if any.
    pub fn leader(&self) -> Option<ServerId> {
        self.simulator.servers.working_leader(&self.simulator.net)
    }

    /// Returns the owner of an ephemeral node on the most up-to-date server, or `None` if there is
    /// no such node.
    pub fn owner(&self, path: &str) -> Option<SessionId> {
        let views = (self.simulator.servers.iter()).map(|server| self.server(server.id));
        let newest = views.max_by_key(|view| view.applied)?;
        let mut owners = newest.monitor.ephemerals.into_iter();
        let owner = owners.find(|(_, paths)| paths.iter().any(|own| **own == *path));
        owner.map(|(session, _)| session)
    }

    /// Returns the client number that faults use for `session`, or `None` if no client has it.
    pub fn client_of(&self, session: SessionId) -> Option<u32> {
        let mut clients = self.simulator.clients.iter();
        let client = clients.find(|client| client.session_id() == session)?;
        Some(client.id.0)
    }

    /// Returns a server's monitoring view.
    pub fn server(&self, server: ServerId) -> ServerView {
        self.simulator
            .clients
            .server_view(&self.simulator.servers, server)
    }

    /// Whether a server is paused and therefore unresponsive.
    pub fn is_paused(&self, server: ServerId) -> bool {
        self.simulator.servers[usize::from(server.0) - 1].pause_count > 0
    }

    /// Whether no fault is active and all servers are up, serving and at the same zxid.
    pub fn is_calm(&self) -> bool {
        self.simulator
            .servers
            .is_fault_free_and_converged(&self.simulator.faults)
    }

    /// Whether `session` is open according to the committed log.
    pub fn is_session_open(&mut self, session: SessionId) -> bool {
        self.simulator.servers.is_session_open(session)
    }

    /// Returns all sessions that are open according to the committed log.
    pub fn open_sessions(&mut self) -> Vec<SessionId> {
        self.simulator.servers.open_sessions()
    }

    /// Checks the responses and claims from `since` onward, given the earlier history. A claim is a
    /// client's statement that it holds a resource. Checking does not affect the run.
    ///
    /// The returned flag is true if there is no open session, in-flight request or active fault.
    /// The history so far then cannot affect later events, so it is not checked again until the run
    /// ends.
    pub fn check_since(&mut self, since: Time) -> (Vec<CheckReport>, bool) {
        check_segment(
            &self.simulator.inspector(),
            &mut self.pieces,
            since,
            zabsim_model::applications::CHECKS,
        )
    }

    /// Whether any claim was made or still held at or after `since`.
    pub fn has_claims_since(&self, since: Time) -> bool {
        self.simulator
            .clients
            .has_claims_since(&self.simulator.recorder, since)
    }

    /// Whether there are no sessions, in-flight requests or active faults.
    pub fn is_quiescent(&mut self) -> bool {
        self.simulator.inspector().is_quiescent()
    }

    /// Whether every running server serves clients. A server that rejoins does not serve until it
    /// has applied its history.
    pub fn all_serve(&self) -> bool {
        self.simulator
            .servers
            .backend()
            .all_serve(&self.simulator.inspector())
    }
}

/// Like [`run`](crate::run), but `drive` supplies external clients. When `drive` returns, their
/// connections close, all faults are healed (unless [`Live::heal`] already did so), and the checks
/// execute. [`RunOutcome::inputs`] contains the recorded inputs.
///
/// # Panics
/// Panics under the same conditions as [`run`](crate::run).
pub fn run_live(
    plan: &Plan,
    seed: u64,
    programs: Vec<Program>,
    options: RunOptions,
    settings: ExternalSettings,
    drive: impl FnOnce(Live<'_>) + Send + 'static,
) -> RunOutcome {
    let drive = move |simulator: &mut Simulator, _| drive(Live::new(simulator));
    let external = ExternalClients {
        settings,
        has_programs: false,
    };
    simulate_live(plan, seed, programs, options, external, drive)
}

/// Reproduces a run with external clients from its recorded inputs.
///
/// # Panics
/// Panics under the same conditions as [`run`](crate::run).
pub fn run_recorded(
    plan: &Plan,
    seed: u64,
    programs: Vec<Program>,
    options: RunOptions,
    recorded: RecordedInputs,
) -> RunOutcome {
    let is_of_program = |(_, input): &(Time, _)| matches!(input, ExternalInput::Program(..));
    let external = ExternalClients {
        settings: recorded.settings.clone(),
        has_programs: recorded.inputs.iter().any(is_of_program),
    };
    simulate_live(
        plan,
        seed,
        programs,
        options,
        external,
        move |simulator, _| {
            let (mut live, mut discarded) = (Live::new(simulator), Vec::new());
            // Free the inputs as they are consumed. The run records them again, so keeping them would
            // double the memory use.
            let mut inputs = recorded.inputs;
            inputs.reverse();
            while let Some((at, input)) = inputs.pop() {
                if inputs.len() <= inputs.capacity() / 2 {
                    inputs.shrink_to_fit();
                }
                live.input(at, input);
                live.take_outputs(&mut discarded);
                discarded.clear();
            }
            live.advance(recorded.end);
        },
    )
}
