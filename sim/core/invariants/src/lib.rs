//! Server invariants: the guarantees of ZAB and the service, checked after every effect of every
//! server.
//!
//! Each file checks one property, named as in the literature. All checks read one model of the
//! ensemble (`observed_ensemble`). The model is built from disk operations, their completions,
//! messages and notes. A check takes O(1) or O(log n) time per event. Expensive work, such as
//! rereading disks and rebuilding trees, runs in full at crashes and at the end, and incrementally
//! at role changes.
//!
//! # Terms
//!
//! - **Learner**: a follower or an observer.
//! - **Note**: an event that a server reports about its own progress.
//! - **Established**: a leader is established once a quorum has acknowledged its NEWLEADER. Its log
//!   at that point is its *initial history*.
//! - **Tail**: the last zxid of a log. The *durable tail* is the last zxid of its durable prefix.
//! - **Committed**: part of the ensemble's single committed sequence. Only a leader extends it,
//!   with its initial history when it is established and then with each commit. All other commit
//!   points, logs and deliveries are compared with this sequence.
//! - **Delivered**: applied to a tree as committed. Replaying a server's own log is not delivery.
//!   Transactions that a learner applies before UPTODATE are not delivered either, because the
//!   leader may not be established yet.
//! - **Durable**: covered by a completed disk operation, such as an fsync.
//! - **Damaged**: a fault destroyed durable data. Until the server is resynchronized, the destroyed
//!   data still counts as durable. Recovery from flipped bits or corrupt reads is not checked, but
//!   a wiped disk must be recognized as blank.
//!
//! # The simulator's duties
//!
//! 1. Call [`Checks::observe`] for every effect, in order, *before* performing it.
//! 2. Report [`Observed::DiskDone`] and [`Observed::DiskFailed`] before the server learns of them.
//! 3. Report [`Observed::Damaged`] before the damage becomes visible.
//! 4. After [`Observed::Crashed`], call [`Checks::at_crash`] with the files that a restart will
//!    find. Call it again if they change while the server is down, as in a wipe.
//! 5. Call [`Checks::at_role_change`] after observing a role.
//! 6. Call [`Checks::at_end`] once, then [`Checks::at_listing`] for each running server.
//!
//! # Known bugs and the checks that catch them
//!
//! Numbers are ZOOKEEPER issues. The checks before a semicolon detect the cause, and those after it
//! detect the consequences.
//!
//! - Acknowledgment before logging (3911, 4646): durability-before-ack, disk-only-recovery;
//!   initial-history-integrity, committed-durability.
//! - Epoch written before history (4643): durability-before-ack; initial-history-integrity.
//! - NEWLEADER acknowledged before the history is applied (3023): commit-consistency.
//! - ACK overtakes ACK(NEWLEADER) (4685): no-illegal-event.
//! - COMMIT between NEWLEADER and UPTODATE stops the learner (4394): no-illegal-event.
//! - Gap in the committed log (4925): history-consistency; total-order.
//! - Vote from a tree that lags the log (2845): disk-only-recovery, durability-before-ack;
//!   history-consistency.
//! - Snapshot claims transactions that it lacks (3104, 3589): same-zxid-same-digest.
//! - Interrupted SNAP stays in memory (3642): disk-only-recovery.
//! - SNAP leaves the old log tail (2832): disk-only-recovery; history-consistency.
//! - Snapshot beyond the truncation point (1558, 4837): disk-only-recovery.
//! - Divergent log tail is not truncated (1154): history-consistency; agreement.
//! - Append through a stale file handle (1489): disk-only-recovery.
//! - Commit lost between DIFF and forwarding (962): history-consistency; total-order.
//! - Serving before commits are applied (2807): commit-consistency.
//! - Transaction applied but not logged (1264): disk-only-recovery.
//! - acceptedEpoch not persisted (335): durability-before-ack, epoch-promised-once; leadership,
//!   same-zxid-same-bytes.
//! - currentEpoch written only at UPTODATE (1282): durability-before-ack;
//!   initial-history-integrity.
//! - ACKEPOCH with epoch −1 counted toward the quorum: leadership.
//! - Epoch derived only from the log (582): epoch-monotonicity, local-primary-order.
//! - Refusal to start after a crash (1653, 2307, 4269): no-illegal-event.
//! - Server with an empty disk votes (2325): durability-before-ack, leadership;
//!   initial-history-integrity, committed-durability, agreement.
//! - Counter overflows into the epoch (1277): local-primary-order.
//! - Leader continues after a failed write (2247): no-illegal-event.
//! - Proposals sent only to learners that acknowledged NEWLEADER: history-consistency; total-order.
//! - Commit out of order: durability-before-ack, total-order.
//! - Endless elections and failures to join (480, 1732, 1805): timely-election, timely-join. After
//!   the faults have ended, the run itself reports them.

mod agreement;
mod answers_in_order;
mod calm;
mod check_log;
mod client_connections;
mod client_events;
mod client_limits;
mod commit_consistency;
mod commit_tracking;
mod committed_durability;
mod committed_monotonic;
mod decode;
mod disk_only_recovery;
mod durability_before_ack;
mod ephemeral_owners;
mod epoch_monotonicity;
mod epoch_promised_once;
mod exploration;
mod failure_detection;
mod global_primary_order;
mod health;
mod history;
mod history_consistency;
mod idle_leader;
mod initial_history_integrity;
mod integrity;
mod known_transactions;
mod leadership;
mod listings;
mod local_primary_order;
mod no_illegal_event;
mod nothing_forgotten;
mod observed_disk;
mod observed_ensemble;
pub mod panics;
mod prefix_consistency;
mod primary_integrity;
mod progress_events;
mod prompt_notifications;
mod prompt_reads;
mod readers_served;
mod same_zxid_same_bytes;
mod same_zxid_same_digest;
mod server_events;
mod service_facts;
mod session_admission;
mod session_expiry;
mod session_timeout;
mod session_upgrades;
mod sweeps;
mod timely_election;
mod timely_join;
mod timely_reconnect;
mod timing;
mod total_order;

#[cfg(test)]
mod test_ensemble;
#[cfg(test)]
mod tests;

pub use health::Conditions;
pub use progress_events::ProgressEvent;
pub use timely_reconnect::Search;
pub use timing::Timing;

pub use calm::Restless;
use check_log::CheckLog;
pub use client_events::ClientEvent;
use decode::Record;
pub use disk_only_recovery::Files;
pub use observed_ensemble::Damage;
use observed_ensemble::ObservedEnsemble;
pub use service_facts::ServiceFacts;
use std::collections::BTreeSet;
use std::sync::Arc;
use zab::{DiskOp, Message, Phase, Zxid};
use zabsim_server::Monitor;
use zabsim_types::cause::Cause;
use zabsim_types::recording::ServerState;
use zabsim_types::run::{CheckReport, Violation};
use zabsim_types::{ServerId, Time};

/// Defines `CheckId` and `STEP_CHECKS` from the list of check modules.
macro_rules! checks {
    ($($id:ident = $module:ident,)*) => {
        /// Identifies a check by its index in [`STEP_CHECKS`].
        #[derive(Clone, Copy, PartialEq, Eq, Debug)]
        pub(crate) enum CheckId { $($id,)* }

        /// The name and one-sentence description of every server invariant.
        pub const STEP_CHECKS: &[(&str, &str)] = &[$(($module::NAME, $module::ABOUT),)*];

        const CHECKS: usize = STEP_CHECKS.len();
    };
}

checks! {
    Leadership = leadership,
    Integrity = integrity,
    Agreement = agreement,
    PrefixConsistency = prefix_consistency,
    TotalOrder = total_order,
    LocalPrimaryOrder = local_primary_order,
    GlobalPrimaryOrder = global_primary_order,
    PrimaryIntegrity = primary_integrity,
    InitialHistoryIntegrity = initial_history_integrity,
    CommitConsistency = commit_consistency,
    HistoryConsistency = history_consistency,
    CommittedDurability = committed_durability,
    CommittedMonotonic = committed_monotonic,
    DurabilityBeforeAck = durability_before_ack,
    DiskOnlyRecovery = disk_only_recovery,
    EpochMonotonicity = epoch_monotonicity,
    EpochPromisedOnce = epoch_promised_once,
    SameZxidSameBytes = same_zxid_same_bytes,
    SameZxidSameDigest = same_zxid_same_digest,
    EphemeralOwners = ephemeral_owners,
    NoIllegalEvent = no_illegal_event,
    AnswersInOrder = answers_in_order,
    SessionTimeout = session_timeout,
    Calm = calm,
    PromptReads = prompt_reads,
    ReadersServed = readers_served,
    Listings = listings,
    NothingForgotten = nothing_forgotten,
    SessionExpiry = session_expiry,
    SessionAdmission = session_admission,
    SessionUpgrades = session_upgrades,
    Sweeps = sweeps,
    ClientLimits = client_limits,
    PromptNotifications = prompt_notifications,
    FailureDetection = failure_detection,
    TimelyElection = timely_election,
    TimelyJoin = timely_join,
    TimelyReconnect = timely_reconnect,
}

/// The initial state and settings of the ensemble.
#[derive(Clone, Debug)]
pub struct Facts {
    /// The initial voters, observers and quorum rule.
    pub quorum: zab::QuorumConfig,
    /// Servers that start with blank disks, outside the initial configuration.
    pub joiners: BTreeSet<ServerId>,
    /// The servers' `Rules::first_configuration`. `None` if reconfiguration is disabled.
    pub first_configuration: Option<Arc<str>>,
    /// The initial acceptedEpoch on the members' disks.
    pub accepted: zab::Epoch,
    /// The bugs injected into the servers. The checks rebuild a tree from disk with the same bugs.
    pub injected: zab::InjectedBugs,
    /// The number of pending requests above which a server throttles (`Rules::outstanding_max`).
    pub outstanding_max: u32,
    /// The length of a server tick, in microseconds.
    pub tick_us: u64,
}

/// An action of a server, or an event that affects it.
#[derive(Clone, Copy, Debug)]
pub enum Observed<'a> {
    /// The server's ZAB layer reported an event, such as a proposal or a commit.
    Zab(&'a zab::Note),
    /// The server's service layer reported an event, such as an applied transaction.
    Service(&'a zabsim_server::Note),
    /// The server changed its role or phase.
    Role(&'a zab::Role),
    /// A disk operation is issued.
    Disk(&'a DiskOp),
    /// A disk operation completed and is durable. The server is about to be notified.
    DiskDone(zab::Ticket),
    /// A disk operation failed. The server is about to be notified.
    DiskFailed,
    /// A message is sent.
    Sent {
        /// The recipient.
        to: ServerId,
        /// The link that carries the message.
        link: zab::LinkId,
        /// The message sent.
        message: &'a Message,
    },
    /// The process starts.
    Booted,
    /// The process or its machine crashed.
    Crashed,
    /// A fault destroyed durable data, or will corrupt reads at the next start.
    Damaged(Damage),
    /// A leader has resynchronized the server since its disk was damaged.
    Resynchronized,
    /// The server stopped itself for the given reason.
    Fatal(&'a str),
    /// The process was paused (`true`) or resumed (`false`).
    Paused(bool),
    /// The server took a disruptive action, such as closing a link or leaving its role. The flag is
    /// true if no recent event justifies it.
    Restless(Restless, bool),
    /// An event between the server and its clients.
    Client(&'a ClientEvent<'a>),
}

/// The state of all invariant checks for one run.
#[derive(Clone)]
pub struct Checks {
    /// The model of the servers that all checks read.
    ensemble: ObservedEnsemble,
    /// Each check's result so far, including the first violation.
    check_log: CheckLog,
    leadership: leadership::Leadership,
    epoch_promised_once: epoch_promised_once::EpochPromisedOnce,
    local_primary_order: local_primary_order::LocalPrimaryOrder,
    primary_integrity: primary_integrity::PrimaryIntegrity,
    initial_history_integrity: initial_history_integrity::InitialHistoryIntegrity,
    ephemeral_owners: ephemeral_owners::EphemeralOwners,
    /// Committed transactions, with their decoded form, that the caller has not yet drained.
    decoded: Vec<(Arc<zab::Txn>, zabsim_server::Txn)>,
    listings: listings::Listings,
    disk_only_recovery: disk_only_recovery::DiskOnlyRecovery,
    connections: client_connections::ClientConnections,
    session_timeout: session_timeout::SessionTimeout,
    readers_served: readers_served::ReadersServed,
    /// The service's settings, or `None` if the caller has not specified them.
    service: Option<ServiceFacts>,
    idle_leader: idle_leader::IdleLeader,
    session_expiry: session_expiry::SessionExpiry,
    session_admission: session_admission::SessionAdmission,
    session_upgrades: session_upgrades::SessionUpgrades,
    sweeps: sweeps::Sweeps,
    client_limits: client_limits::ClientLimits,
    /// The state of the timed progress checks, or `None` if they are off.
    progress: Option<Box<progress_events::Progress>>,
    /// A reused buffer for the records of the current append.
    records: Vec<Record>,
}

impl Checks {
    /// Creates the checks for an ensemble whose members have freshly formatted disks.
    pub fn new(facts: Facts) -> Checks {
        Checks {
            ensemble: ObservedEnsemble::new(&facts),
            check_log: CheckLog::new(),
            leadership: Default::default(),
            epoch_promised_once: Default::default(),
            local_primary_order: Default::default(),
            primary_integrity: Default::default(),
            initial_history_integrity: Default::default(),
            ephemeral_owners: Default::default(),
            listings: listings::Listings::new(),
            decoded: Vec::new(),
            disk_only_recovery: Default::default(),
            connections: Default::default(),
            session_timeout: session_timeout::SessionTimeout::new(facts.tick_us),
            readers_served: Default::default(),
            service: None,
            idle_leader: Default::default(),
            session_expiry: session_expiry::SessionExpiry::new(facts.tick_us),
            session_admission: Default::default(),
            session_upgrades: Default::default(),
            sweeps: Default::default(),
            client_limits: Default::default(),
            progress: None,
            records: Vec::new(),
        }
    }

    /// Returns each check's verdict, in the order of [`STEP_CHECKS`].
    pub fn reports(&self) -> Vec<CheckReport> {
        self.check_log.reports()
    }

    /// Makes the checks expect servers with the settings in `service`. Without this call, they do
    /// not check upgrades of local sessions or require that containers and TTL nodes are removed.
    pub fn with_service(mut self, service: ServiceFacts) -> Checks {
        self.service = Some(service);
        self
    }

    /// Makes the checks expect servers that start from `initial`, which contains `paths`. Call this
    /// before the first observation.
    pub fn start_from(
        &mut self,
        initial: Arc<zabsim_server::InitialState>,
        paths: impl Iterator<Item = zabsim_types::ZPath>,
    ) {
        self.listings.add_initial(paths);
        self.ephemeral_owners.add_initial(&initial);
        self.session_expiry.add_initial(&initial);
        self.session_admission.add_initial(&initial);
        self.sweeps.add_initial(&initial);
        self.ensemble.initial_state = Some(initial);
    }

    /// A server's observed progress: its log, commit and apply positions, and its epochs.
    pub fn standing(&self, server: ServerId) -> ServerState {
        let server = self.ensemble.server(server);
        let history = &server.disk.history;
        let epoch = |epoch: Option<zab::Epoch>| epoch.map_or(0, |epoch| epoch.0);
        let zxid = |zxid: Zxid| zabsim_types::Zxid(zxid.0);
        ServerState {
            logged: zxid(history.tail()),
            synced: zxid(history.durable_tail()),
            committed: zxid(server.committed),
            applied: zxid(server.applied),
            accepted_epoch: epoch(server.disk.accepted),
            current_epoch: epoch(server.disk.current),
        }
    }

    /// Checks one action or event of `server` at virtual time `at`.
    pub fn observe(&mut self, at: Time, server: ServerId, observed: &Observed<'_>) {
        self.check_log.set_time(at);
        self.track_health(at, server, observed);
        match *observed {
            Observed::Sent { to, link, message } => self.on_sent(server, to, link, message),
            Observed::Disk(op) => self.on_disk_op(server, op),
            Observed::DiskDone(ticket) => self.on_disk_done(server, ticket),
            Observed::Zab(note) => self.on_zab_note(server, note),
            Observed::Service(note) => self.on_service_note(server, note),
            Observed::Role(role) => self.on_role(server, role),
            Observed::DiskFailed => self.ensemble.server_mut(server).disk_failed = true,
            Observed::Booted => {
                self.epoch_promised_once.on_booting(&self.ensemble, server);
                self.ensemble.on_boot(server);
            }
            Observed::Crashed => {
                self.ensemble.on_crash(server);
                self.connections.on_crash(server);
                self.client_limits.on_crash(server);
                self.session_timeout.on_crash(server);
                self.readers_served.on_crash(server);
            }
            Observed::Paused(paused) => {
                self.ensemble.server_mut(server).paused = paused;
                self.session_expiry.on_pause();
            }
            Observed::Restless(event, quiet) => {
                calm::on_disruption(&mut self.check_log, server, event, quiet);
            }
            Observed::Client(event) => self.on_client_event(server, event),
            Observed::Damaged(damage) => self.ensemble.on_damage(server, damage),
            Observed::Resynchronized => self.ensemble.on_resynchronized(server),
            Observed::Fatal(reason) => {
                no_illegal_event::on_fatal(&self.ensemble, &mut self.check_log, server, reason);
            }
        }
    }

    /// Drains the transactions committed since the last call, each with its decoded form.
    pub fn decoded(&mut self) -> impl Iterator<Item = (Arc<zab::Txn>, zabsim_server::Txn)> {
        self.decoded.drain(..)
    }

    /// Checks a crashed server's disk. `files` is what a restart will find, after unsynced writes
    /// have been lost, kept or torn.
    pub fn at_crash(&mut self, at: Time, server: ServerId, files: &Files) {
        self.check_log.set_time(at);
        let disk = &self.ensemble.server(server).disk;
        let epochs = [disk.accepted, disk.current];
        let recovery = &mut self.disk_only_recovery;
        recovery.at_crash(&mut self.ensemble, &mut self.check_log, server, files);
        if !self.ensemble.server(server).damaged_since_boot {
            epoch_monotonicity::on_reload(&self.ensemble, &mut self.check_log, server, epochs);
        }
        committed_durability::on_loss(&self.ensemble, &mut self.check_log, server);
    }

    /// Checks `files` that a crash of the running server could leave now.
    #[doc(hidden)]
    pub fn at_crash_state(&mut self, at: Time, server: ServerId, files: &Files) {
        self.check_log.set_time(at);
        disk_only_recovery::at_crash_state(&mut self.ensemble, &mut self.check_log, server, files);
    }

    /// Checks a server's durable `files` after it changed its role or phase.
    pub fn at_role_change(&mut self, at: Time, server: ServerId, files: &Files) {
        let phase = self.ensemble.server(server).phase();
        if !matches!(phase, Some(Phase::Election | Phase::Broadcast)) {
            return; // in other phases, the disk is busy or was just checked
        }
        self.check_log.set_time(at);
        let recovery = &mut self.disk_only_recovery;
        recovery.at_role_change(&self.ensemble, &mut self.check_log, server, files);
    }

    /// Checks a server's durable `files` after it finished a snapshot.
    pub fn at_snapshot(&mut self, at: Time, server: ServerId, files: &Files) {
        self.check_log.set_time(at);
        let recovery = &mut self.disk_only_recovery;
        recovery.at_snapshot(&mut self.ensemble, &mut self.check_log, server, files);
    }

    /// Checks the durable files of all servers, running or not, at the end of the run.
    pub fn at_end<'a>(&mut self, at: Time, disks: impl IntoIterator<Item = (ServerId, &'a Files)>) {
        self.check_log.set_time(at);
        for (server, files) in disks {
            let recovery = &mut self.disk_only_recovery;
            recovery.at_end(&mut self.ensemble, &mut self.check_log, server, files);
            committed_durability::on_loss(&self.ensemble, &mut self.check_log, server);
        }
    }

    /// Checks a running server's nodes and watches at the end of the run. Calls `list` only if the
    /// server is not paused and has applied every commit.
    pub fn at_listing(&mut self, server: ServerId, list: impl FnOnce() -> Monitor) {
        let seen = self.ensemble.server(server);
        if seen.paused || seen.applied != self.ensemble.transactions.last_committed() {
            return;
        }
        let listed = list();
        // There is no digest while the log is being replayed over a fuzzy snapshot.
        if listed.digest.is_some() {
            let expected_state = (&self.ephemeral_owners, &self.connections);
            (self.listings).at_end(&mut self.check_log, expected_state, server, &listed);
        }
    }

    /// Whether any invariant has been violated. Cheap enough to call after every effect.
    #[inline]
    pub fn is_violated(&self) -> bool {
        self.check_log.violation().is_some()
    }

    /// The first violation, if any.
    pub fn violation(&self) -> Option<Violation> {
        self.check_log.violation().cloned()
    }

    /// The code and fields of the first violation, if any.
    pub fn cause(&self) -> Option<Cause> {
        self.check_log.cause().cloned()
    }
}
