//! The ensemble: its server processes, membership and committed log.
//! `server` is a zero-based index.

pub mod backend;
mod built_in_backend;
mod data_loss;
mod fault_effects;
mod inspect;
mod notes;
mod setup;
mod steps;

pub(super) use fault_effects::ServerOrder;
mod view;

pub use setup::CLOCK_START_US;
pub(crate) use setup::NOTIFY_TICKS_MAX;
pub(super) use setup::{FINALIZE_WAIT_US, notify_us};

use crate::environment::membership::MembershipHistory;
use crate::environment::server_process::{ServerProcess, Software};
use crate::environment::starting_tree::StartingTree;
use crate::record::committed_log::Log;
use crate::spec::{Plan, quorum_config};
use backend::ServerBackend;
use std::ops::Deref;
use zabsim_guarantees::CommittedTxn;
use zabsim_types::{ServerId, SessionId, Zxid};

/// The state of the ensemble. Other subsystems can read the processes as a slice, but can change
/// them only through methods.
pub struct Servers {
    processes: Vec<ServerProcess>,
    /// The ensemble's past, active and pending configurations.
    memberships: MembershipHistory,
    /// The voters of the active and pending configurations.
    voters: Vec<ServerId>,
    /// The servers that are not in `voters`.
    non_voters: Vec<ServerId>,
    /// The committed log.
    log: Log,
    /// The server whose effects are being performed, if any.
    stepping_server: Option<usize>,
    /// The implementation of the servers.
    backend: &'static dyn ServerBackend,
    /// Creates the state machine and the initial files of each server.
    software: Box<dyn Software>,
    /// The tree that the servers start from, or `None` for an empty database.
    starting_tree: Option<StartingTree>,
    /// A reusable buffer for a server's effects.
    effects: Vec<zabsim_server::Effect>,
}

impl Deref for Servers {
    type Target = [ServerProcess];

    #[inline]
    fn deref(&self) -> &[ServerProcess] {
        &self.processes
    }
}

impl Servers {
    /// Creates the plan's servers, none of which has started.
    pub(super) fn new(plan: &Plan, seed: u64, software: Box<dyn Software>) -> Servers {
        let (quorum, count) = (quorum_config(plan), plan.ensemble.servers() as u8);
        let processes = (1..=count)
            .map(|id| setup::new_server(plan, seed, ServerId(id), &quorum, &*software))
            .collect();
        let memberships = MembershipHistory::new(quorum);
        let mut servers = Servers {
            processes,
            voters: memberships.voters(),
            non_voters: (plan.ensemble.voters + 1..=count).map(ServerId).collect(),
            memberships,
            log: Log::default(),
            stepping_server: None,
            backend: &built_in_backend::BuiltInBackend,
            software,
            starting_tree: None,
            effects: Vec::new(),
        };
        if servers.iter().any(|it| it.stays_broken) {
            servers.adopt_existing_pods(plan);
        }
        servers
    }

    /// Makes the servers whose pods exist the voters. Their static configuration is not observed.
    pub(super) fn adopt_existing_pods(&mut self, plan: &Plan) {
        let mut quorum = quorum_config(plan);
        (quorum.voters).retain(|it| !self[usize::from(it.0) - 1].stays_broken);
        self.memberships = MembershipHistory::new(quorum);
        self.update_voters();
    }

    /// Lets a server whose pod a rollout adds start.
    pub(super) fn add_pod(&mut self, server: usize, plan: &Plan) {
        self.processes[server].stays_broken = false;
        self.adopt_existing_pods(plan);
    }

    pub(super) fn ids(&self) -> Vec<ServerId> {
        self.iter().map(|server| server.id).collect()
    }

    /// Returns the implementation of the servers.
    pub fn backend(&self) -> &'static dyn ServerBackend {
        self.backend
    }

    /// Replaces the implementation of the servers. Call it before any server starts.
    pub fn set_backend(&mut self, backend: &'static dyn ServerBackend) {
        self.backend = backend;
    }

    /// Returns the ensemble's past, active and pending configurations.
    pub fn memberships(&self) -> &MembershipHistory {
        &self.memberships
    }

    /// Derives the lists of voters and non-voters from the membership.
    fn update_voters(&mut self) {
        self.voters = self.memberships.voters();
        self.non_voters = self.ids();
        self.non_voters.retain(|id| !self.voters.contains(id));
    }

    /// Whether the server's effects are being performed.
    pub(super) fn is_stepping(&self, server: usize) -> bool {
        self.stepping_server == Some(server)
    }

    /// Sets the server whose effects are being performed. Steps can nest, so the caller must
    /// restore the returned value afterward.
    #[inline]
    pub fn replace_stepping(&mut self, server: Option<usize>) -> Option<usize> {
        std::mem::replace(&mut self.stepping_server, server)
    }

    /// Frees the servers' disks and trees.
    pub(crate) fn release(&mut self) {
        for server in &mut self.processes {
            server.state_machine = None;
            server.disk.release();
        }
    }
}

/// The committed log.
impl Servers {
    /// Returns the committed log.
    pub fn log(&self) -> &Log {
        &self.log
    }

    pub(crate) fn take_log(&mut self) -> Log {
        std::mem::take(&mut self.log)
    }

    /// Whether `session` is open according to the committed log.
    pub fn is_session_open(&self, session: SessionId) -> bool {
        self.log.is_open(session)
    }

    /// Returns all sessions that are open according to the committed log.
    pub fn open_sessions(&self) -> Vec<SessionId> {
        self.log.all_open()
    }

    /// Forgets the committed transactions, but not which sessions are open.
    pub(super) fn drop_committed(&mut self) {
        self.log.drop_committed();
    }

    /// Like [`Self::drop_committed`], and also frees the memory.
    pub(super) fn free_committed(&mut self) {
        self.log.free_committed();
    }
}

/// Progress that a built-in server reports in a note, or that a real server's traffic reveals.
impl Servers {
    /// Appends a transaction to the committed log.
    pub fn commit(&mut self, txn: CommittedTxn) {
        self.log.add(txn);
    }

    /// Sets the role of a server whose actual role cannot be observed.
    pub fn assume_role(&mut self, server: usize, role: zab::Role) {
        self.processes[server].role = role;
    }

    /// Sets the epoch of a server's role.
    pub fn set_epoch(&mut self, server: usize, epoch: zab::Epoch) {
        self.processes[server].role.epoch = epoch;
    }

    /// Records that `leader` has established `epoch`.
    pub fn establish(&mut self, leader: usize, epoch: zab::Epoch) {
        self.processes[leader].established = Some(epoch);
    }

    /// Records that `leader` has begun to synchronize `learner`.
    pub fn begin_sync(&mut self, leader: usize, learner: ServerId) {
        self.processes[leader].synchronizing.insert(learner);
    }

    /// Records that `leader` no longer synchronizes `learner`.
    pub fn end_sync(&mut self, leader: usize, learner: ServerId) {
        self.processes[leader].synchronizing.remove(&learner);
    }

    /// Sets the zxid of the last transaction that a server has applied.
    pub fn set_applied(&mut self, server: usize, zxid: Zxid) {
        self.processes[server].applied = zxid;
    }

    /// Makes the next restart after a fatal error as quick as the first one.
    pub fn reset_backoff(&mut self, server: usize) {
        self.processes[server].failed_starts = 0;
    }
}
