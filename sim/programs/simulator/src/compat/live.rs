//! The released handle to a run in progress.

use super::ensemble::Ensemble;
use crate::run::live as engine;
use std::time::Duration;
use zabsim_engine::internal::compat::action::Action;
use zabsim_engine::internal::compat::inputs::{ExternalInput, RecordedInputs};
use zabsim_engine::internal::environment::external::{
    ConnectionId, ExternalOutput, ProgramOrder, ServerView,
};
use zabsim_engine::internal::environment::server_status::ServerStatus;
use zabsim_model::checks::Report as CheckReport;
use zabsim_server::NodeState;
use zabsim_types::internal::released::Released;
use zabsim_types::{ProgramId, ServerId, SessionId, Time};

/// A handle to a run in progress that accepts external clients.
pub struct Live<'a> {
    engine: engine::Live<'a>,
    ensemble: Ensemble,
}

impl<'a> From<engine::Live<'a>> for Live<'a> {
    fn from(engine: engine::Live<'a>) -> Live<'a> {
        let ensemble = Ensemble::from_engine(engine.ensemble());
        Live { engine, ensemble }
    }
}

impl<'a> AsMut<engine::Live<'a>> for Live<'a> {
    fn as_mut(&mut self) -> &mut engine::Live<'a> {
        &mut self.engine
    }
}

impl<'a> Live<'a> {
    /// The ensemble's settings.
    pub fn ensemble(&self) -> &Ensemble {
        &self.ensemble
    }

    /// Lets clients continue after the record reaches its size limit. `on_full` then receives the
    /// inputs so far, from which `run_recorded` reproduces the run up to that point. Later events
    /// are neither recorded nor checked, so this run's verdict is meaningless.
    pub fn continue_past_record_limit(&mut self, mut on_full: impl FnMut(RecordedInputs) + 'a) {
        self.engine
            .continue_past_record_limit(move |inputs| on_full(Released::from_engine(&inputs)));
    }

    /// Validates a fault by the same rules as in a scenario.
    ///
    /// # Errors
    /// Returns a description of the problem, such as a nonexistent server.
    pub fn validate(&self, action: &Action, lasts: Option<Duration>) -> Result<(), String> {
        self.engine.validate(&action.to_engine(), lasts)
    }

    /// Advances to `at`, unless that is in the past, and then applies an input.
    ///
    /// For a control command, such as a fault, returns a description of its effect or the reason
    /// why it had none. Returns `None` for other inputs and for a command without a target.
    pub fn input(&mut self, at: Time, input: ExternalInput) -> Option<Result<String, String>> {
        self.engine.input(at, input.to_engine())
    }

    /// Returns the current virtual time.
    pub fn now(&self) -> Time {
        self.engine.now()
    }

    /// Returns the time of the next scheduled event, or `None` if there is none.
    pub fn next_at(&self) -> Option<Time> {
        self.engine.next_at()
    }

    /// Processes all events that are due at or before `until`.
    pub fn advance(&mut self, until: Time) {
        self.engine.advance(until)
    }

    /// Whether events are still being recorded and checked.
    pub fn is_recorded(&self) -> bool {
        self.engine.is_recorded()
    }

    /// Whether the run accepts no more input because of a violation, a panic or a full record.
    pub fn is_over(&self) -> bool {
        self.engine.is_over()
    }

    /// Opens a connection to a server.
    pub fn open(&mut self, at: Time, server: ServerId) -> ConnectionId {
        self.engine.open(at, server)
    }

    /// Opens a connection from an unmodified program to a server.
    pub fn connect(&mut self, at: Time, program: ProgramId, server: ServerId) -> ConnectionId {
        self.engine.connect(at, program, server)
    }

    /// Ends all faults now, while external clients continue.
    pub fn heal(&mut self) {
        self.engine.heal()
    }

    /// Takes the program connections that servers have accepted since the last call.
    pub fn take_accepted(&mut self) -> Vec<ConnectionId> {
        self.engine.take_accepted()
    }

    /// Takes the instructions for unmodified programs that were issued since the last call, in
    /// order.
    pub fn take_orders(&mut self) -> Vec<(ProgramId, ProgramOrder)> {
        self.engine.take_orders()
    }

    /// Returns the time until which clients can run without the simulator. Nothing reaches them
    /// before that time, unless a fault breaks a connection.
    pub fn quiet_until(&self) -> Time {
        self.engine.quiet_until()
    }

    /// Moves the pending outputs for external clients into `outputs`, in order.
    pub fn take_outputs(&mut self, outputs: &mut Vec<ExternalOutput>) {
        self.engine.take_outputs(outputs)
    }

    /// Returns the leader that is running and can reach a running quorum, if any.
    pub fn leader(&self) -> Option<ServerId> {
        self.engine.leader()
    }

    /// Returns the owner of an ephemeral node on the most up-to-date server, or `None` if there is
    /// no such node.
    pub fn owner(&self, path: &str) -> Option<SessionId> {
        self.engine.owner(path)
    }

    /// Returns the client number that faults use for `session`, or `None` if no client has it.
    pub fn client_of(&self, session: SessionId) -> Option<u32> {
        self.engine.client_of(session)
    }

    /// Returns a server's monitoring view.
    pub fn server(&self, server: ServerId) -> ServerView {
        self.engine.server(server)
    }

    /// Whether a server is paused and therefore unresponsive.
    pub fn is_paused(&self, server: ServerId) -> bool {
        self.engine.is_paused(server)
    }

    /// Whether no fault is active and all servers are up, serving and at the same zxid.
    pub fn is_calm(&self) -> bool {
        self.engine.is_calm()
    }

    /// Whether `session` is open according to the committed log.
    pub fn is_session_open(&mut self, session: SessionId) -> bool {
        self.engine.is_session_open(session)
    }

    /// Returns all sessions that are open according to the committed log.
    pub fn open_sessions(&mut self) -> Vec<SessionId> {
        self.engine.open_sessions()
    }

    /// Checks the responses and claims from `since` onward, given the earlier history. A claim is a
    /// client's statement that it holds a resource. Checking does not affect the run.
    ///
    /// The returned flag is true if there is no open session, in-flight request or active fault.
    /// The history so far then cannot affect later events, so it is not checked again until the run
    /// ends.
    pub fn check_since(&mut self, since: Time) -> (Vec<CheckReport>, bool) {
        self.engine.check_since(since)
    }

    /// Whether any claim was made or still held at or after `since`.
    pub fn has_claims_since(&self, since: Time) -> bool {
        self.engine.has_claims_since(since)
    }

    /// Whether there are no sessions, in-flight requests or active faults.
    pub fn is_quiescent(&mut self) -> bool {
        self.engine.is_quiescent()
    }

    /// Whether every running server serves clients. A server that rejoins does not serve until it
    /// has applied its history.
    pub fn all_serve(&self) -> bool {
        self.engine.all_serve()
    }

    /// The tree that the servers started from, or `None` if they started empty.
    pub fn initial_tree(&self) -> Option<&zabsim_model::InitialTree> {
        self.engine.initial_tree()
    }

    /// A server's status. Unlike [`server`](Self::server), this does not walk the tree.
    pub fn server_status(&self, server: ServerId) -> ServerStatus {
        self.engine.server_status(server)
    }

    /// A built-in server's nodes, parents before their children. Empty if the server is down.
    pub fn nodes(&self, server: ServerId) -> impl Iterator<Item = NodeState> {
        self.engine.nodes(server)
    }

    /// The ensemble's members according to `server`, in the format of `/zookeeper/config`.
    pub fn membership(&self, server: ServerId) -> String {
        self.engine.membership(server)
    }
}

// Former names, kept for compatibility.
impl<'a> Live<'a> {
    #[doc(hidden)]
    pub fn judge(&mut self, since: Time) -> (Vec<CheckReport>, bool) {
        self.check_since(since)
    }

    #[doc(hidden)]
    pub fn is_at_rest(&mut self) -> bool {
        self.is_quiescent()
    }

    #[doc(hidden)]
    pub fn outlive_record(&mut self, on_full: impl FnMut(RecordedInputs) + 'a) {
        self.continue_past_record_limit(on_full)
    }
}
