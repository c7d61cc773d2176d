//! The interface between the simulator and the implementation of its servers.
//!
//! The simulator owns what all servers share: their life cycle, roles, client links and faults. A
//! backend does the rest. `built_in_backend.rs` steps state machines, and `hosts/driver/backend.rs`
//! runs real processes.

use crate::environment::network::{Arrival, Termination};
use crate::environment::program::Program;
use crate::environment::server_process::ServerProcess;
use crate::simulator::clients::Clients;
use crate::simulator::host_interface::HostSet;
use crate::simulator::servers::Servers;
use crate::simulator::{Inspector, ServerContext};
use crate::simulator::{Simulator, StepChecks};
use crate::spec::{Action, Plan, Unsynced};
use zabsim_types::recording::ServerState;
use zabsim_types::run::{CheckReport, Finding};
use zabsim_types::{Op, OpResult, ServerId, SessionId};

/// The consequences of a server's crash.
pub struct Crash {
    /// Describes the data that was lost.
    pub disk: String,
    /// How the crash appears to the server's peers on the network.
    pub termination: Termination,
}

/// An implementation of the servers. A backend keeps its state in the simulator, because a call
/// that steps a server can trigger a fault that calls the backend again. `server` is a zero-based index.
pub trait ServerBackend: Sync {
    // Life cycle.

    /// Runs a server that the simulator has just marked as up.
    fn boot(&self, simulator: &mut Simulator, server: usize);

    /// Stops the process of a server that the simulator has just marked as down.
    fn crash(&self, context: &mut ServerContext<'_>, server: usize, unsynced: Unsynced) -> Crash;

    /// Crashes the machine of a server that was already down.
    fn power_off(&self, context: &mut ServerContext<'_>, server: usize, unsynced: Unsynced);

    /// Asks a running server to stop as an operator would, so that it starts again `downtime_us`
    /// after it has stopped. Returns `false` if the server has no shutdown procedure.
    fn begin_shutdown(
        &self,
        _context: &mut ServerContext<'_>,
        _server: usize,
        _downtime_us: u64,
    ) -> bool {
        false
    }

    /// Repairs a server that is still down when all faults end, so that it can start.
    fn repair(&self, context: &mut ServerContext<'_>, server: usize);

    // Clients.

    /// Delivers a connection event or a message to a server.
    fn deliver(&self, simulator: &mut Simulator, arrival: Arrival);

    /// Rewrites a built-in client's request into one that the servers understand.
    fn adapt_request(&self, _op: &mut Op) {}

    /// Rewrites an external client's result into the form that the history checks expect.
    fn normalize_result(&self, _result: &mut OpResult) {}

    /// Expires a session, and returns whether that was possible. If the session may be local to a
    /// server other than the leader, `home` is that server.
    fn expire_session(
        &self,
        simulator: &mut Simulator,
        session: SessionId,
        leader: ServerId,
        home: Option<ServerId>,
    ) -> bool;

    // Faults.

    /// Returns the reason why `action` cannot be injected, if there is one.
    fn refuse_action(&self, _clients: &Clients, _action: &Action) -> Option<&'static str> {
        None
    }

    /// Returns the backend's own reason to refuse to erase the server's disk, if any. The caller
    /// separately checks that the ensemble can survive the loss.
    fn refuse_wipe(
        &self,
        _plan: &Plan,
        _servers: &Servers,
        _server: usize,
    ) -> Option<&'static str> {
        None
    }

    /// Erases the data of a server that is down.
    fn wipe(&self, context: &mut ServerContext<'_>, server: usize);

    // Observation.

    /// Whether there is a leader and every running server serves clients.
    fn all_serve(&self, run: &Inspector<'_>) -> bool;

    /// Returns a server's zxids and epochs, for the diagram.
    fn progress(
        &self,
        checks: &StepChecks,
        hosts: Option<&dyn HostSet>,
        server: &ServerProcess,
    ) -> ServerState;

    /// Describes a running server, to explain why a run is stuck.
    fn describe(&self, server: &ServerProcess) -> String;

    /// Returns a program that reads a server's whole tree, if only clients can see the final state.
    fn final_reads(&self) -> Option<fn() -> Program> {
        None
    }

    /// Checks the invariants on the servers' final state.
    fn check_final_state(&self, _context: &mut ServerContext<'_>) {}

    /// Adds the backend's own checks to `checks`, and returns their first violation.
    fn report_checks(
        &self,
        _run: &Inspector<'_>,
        _checks: &mut Vec<CheckReport>,
    ) -> Option<Finding> {
        None
    }
}
