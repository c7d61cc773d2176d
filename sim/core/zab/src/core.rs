//! The state that a peer keeps across role changes: storage, election, in-memory history, and the
//! application's progress in applying that history. A transaction is *marked* as committed once the
//! peer has learned of its commit (see [`crate::history`]).

use crate::api::membership::{Configuration, Membership};
use crate::api::{FatalReason, IllegalMessage, StepDownReason};
use crate::bugs::{BreakableRules, BugState, rejects_gaps};
use crate::election::{Configurations, Elected, Election};
use crate::history::History;
use crate::marks::mark;
use crate::storage::{Configs, Storage};
use crate::{
    Config, Delivery, Effect, Epoch, Message, Note, Payload, PeerId, PeerState, Phase, Role,
    SnapshotId, SyncId, Time, Txn, Vote, Zxid,
};
use std::collections::VecDeque;
use std::hash::{Hash, Hasher};
use std::sync::Arc;

/// Why a role ends.
pub(crate) enum RoleExit {
    /// Step down and start a new election.
    StepDown(StepDownReason),
    /// Step down and accept this peer as the next leader, without an election.
    HandOver(PeerId, StepDownReason),
    /// Stop permanently, because continuing could violate a durability promise.
    Stop(FatalReason),
}

/// The outcome of handling an input: `Ok` keeps the current role and `Err` ends it.
pub(crate) type Flow = Result<(), RoleExit>;

/// The role-independent state of a peer.
#[derive(Clone)]
pub(crate) struct Core {
    pub(crate) config: Config,
    /// The time of the input that is being handled.
    pub(crate) now: Time,
    pub(crate) role: Role,
    /// The active configuration and the pending one, if any.
    pub(crate) membership: Arc<Membership>,
    /// A pending configuration that another peer reported during an election, and that is newer
    /// than any in this peer's log. `None` if there is no such configuration.
    reported_config: Option<Arc<Configuration>>,
    pub(crate) storage: Storage,
    pub(crate) election: Election,
    pub(crate) history: History,
    /// Whether the application holds state that is not on disk, such as a snapshot received from
    /// the leader. If the role ends while this is set, the state must be reloaded from disk.
    pub(crate) has_state_only_in_memory: bool,
    /// The pending sync barriers in order, each with the zxid that must be delivered before the
    /// barrier completes. A barrier implements one `sync` request.
    barriers: VecDeque<(Zxid, SyncId)>,
    /// How to deliver the remaining marked transactions after a role ends: `Committed` if the peer
    /// knew in that role that they were committed, and `Replayed` otherwise.
    pub(crate) drain_as: Delivery,
    /// Whether a `Storage::recover` call is in flight.
    pub(crate) is_recovering: bool,
    /// The number of transactions logged since the last snapshot began.
    logged_since_snapshot: u32,
    /// The local snapshot being written, if any.
    pub(crate) snapshot: Option<LocalSnapshot>,
    /// The last `SnapshotId` issued, or 0 before the first.
    last_snapshot_id: u64,
    /// The last value that `next_log_read_token` returned, or 0 before its first call.
    last_log_read_token: u64,
    /// State that is read only by the code that implements injected bugs.
    pub(crate) bug_state: BugState,
}

/// The hash omits state that cannot affect a later step: `drain_as` outside the `Recovery` and
/// `Draining` phases, and the state of bugs that are not injected.
impl Hash for Core {
    fn hash<H: Hasher>(&self, state: &mut H) {
        let Core {
            config,
            now,
            role,
            membership,
            reported_config,
            storage,
            election,
            history,
            has_state_only_in_memory,
            barriers,
            drain_as,
            is_recovering,
            logged_since_snapshot,
            snapshot,
            last_snapshot_id,
            last_log_read_token,
            bug_state,
        } = self;
        (config, now, role, membership, reported_config).hash(state);
        (storage, election, history, has_state_only_in_memory).hash(state);
        let is_draining = matches!(role.phase, Phase::Recovery | Phase::Draining);
        is_draining.then_some(drain_as).hash(state);
        (barriers, is_recovering, logged_since_snapshot).hash(state);
        (snapshot, last_snapshot_id, last_log_read_token).hash(state);
        bug_state.hash_for(config.bugs, state);
    }
}

/// A snapshot of this server's own state that is being written to disk.
#[derive(Clone, Hash)]
pub(crate) struct LocalSnapshot {
    pub(crate) id: SnapshotId,
    /// Whether the last chunk has been passed to storage.
    pub(crate) complete: bool,
}

impl Core {
    pub(crate) fn new(config: Config) -> Core {
        Core {
            now: Time(0),
            role: Role {
                state: PeerState::Looking,
                phase: Phase::Recovery,
                epoch: Epoch(0),
                leader: None,
            },
            membership: Arc::new(Membership::initial(config.quorum.clone())),
            reported_config: None,
            storage: Storage::new(&config),
            election: Election::new(&config),
            history: History::new(config.commit_log_count, config.bugs),
            has_state_only_in_memory: false,
            barriers: VecDeque::new(),
            drain_as: Delivery::Replayed,
            is_recovering: false,
            logged_since_snapshot: 0,
            snapshot: None,
            last_snapshot_id: 0,
            last_log_read_token: 0,
            bug_state: BugState::default(),
            config,
        }
    }

    /// Returns a new token that identifies a log read on behalf of a learner. Tokens are unique
    /// across leadership terms, because a read may complete in a later term.
    pub(crate) fn next_log_read_token(&mut self) -> u64 {
        self.last_log_read_token += 1;
        self.last_log_read_token
    }

    pub(crate) fn change_role(&mut self, role: Role, out: &mut Vec<Effect>) {
        self.role = role;
        out.push(Effect::RoleChanged(role));
    }

    pub(crate) fn enter_phase(&mut self, phase: Phase, epoch: Epoch, out: &mut Vec<Effect>) {
        let role = Role {
            phase,
            epoch,
            ..self.role
        };
        self.change_role(role, out);
    }

    /// Converts `count` ticks to microseconds.
    pub(crate) fn ticks_to_us(&self, count: u32) -> u64 {
        self.config.tick_us * u64::from(count)
    }

    /// Whether more than `count` ticks have elapsed since `since`.
    pub(crate) fn has_elapsed(&self, since: Time, count: u32) -> bool {
        self.now.0.saturating_sub(since.0) > self.ticks_to_us(count)
    }

    /// Starts recovery from disk. `finish_recovery` handles the result.
    pub(crate) fn start_recovery(&mut self, out: &mut Vec<Effect>) {
        assert!(!self.is_recovering, "only one recovery may run at a time");
        self.is_recovering = true;
        self.storage.recover(out);
    }

    /// Replaces the application's state with the recovered snapshot and log. `snapshot` is the zxid
    /// of the snapshot in `chunks`, and `replay` holds the logged transactions after it. Those
    /// transactions are not known to be committed.
    pub(crate) fn finish_recovery(
        &mut self,
        snapshot: Zxid,
        chunks: Vec<Payload>,
        configs: &Configs,
        replay: Vec<Arc<Txn>>,
        out: &mut Vec<Effect>,
    ) {
        self.is_recovering = false;
        self.has_state_only_in_memory = false;
        self.rebuild_membership(configs, out);
        self.restore(snapshot, chunks, out);
        self.logged_since_snapshot = u32::try_from(replay.len()).unwrap_or(u32::MAX);
        for txn in replay {
            self.history.push(txn);
        }
        self.history.deliver_rest(out);
        if rejects_gaps(self.config.bugs) {
            assert_eq!(self.history.delivered(), self.storage.durable());
        }
    }

    /// Resets the in-memory history to `zxid` and asks the application to load the snapshot.
    pub(crate) fn restore(&mut self, zxid: Zxid, chunks: Vec<Payload>, out: &mut Vec<Effect>) {
        assert!(
            self.barriers.is_empty(),
            "no sync barrier may be pending, because a restore discards the apply queue"
        );
        self.history.restore(zxid);
        self.logged_since_snapshot = 0;
        out.push(Effect::Restore { zxid, chunks });
    }

    /// Rebuilds the membership from disk, keeping any newer configuration that this process already
    /// knows to be committed.
    fn rebuild_membership(&mut self, configs: &Configs, out: &mut Vec<Effect>) {
        let initial = Membership::initial(self.config.quorum.clone());
        let mut membership = configs.membership(&initial);
        membership.activate(self.membership.active());
        let before = std::mem::replace(&mut self.membership, Arc::new(membership));
        if before.active() != self.membership.active() {
            let active = self.membership.active().clone();
            out.push(Effect::Note(Note::ConfigurationActive(active)));
        }
        self.election.advertise(self.membership.clone());
        if let Some(pending) = self.membership.pending() {
            mark("recovery-pending-configuration", out);
            out.push(Effect::Note(Note::ConfigurationPending(pending.clone())));
        }
    }

    /// Adopts `remote`, the membership in a leader's snapshot, and returns the resulting
    /// membership. The snapshot replaces the local history, so the local pending configuration is
    /// dropped.
    pub(crate) fn replace_membership(
        &mut self,
        remote: &Membership,
        out: &mut Vec<Effect>,
    ) -> Membership {
        self.activate(remote.active(), out);
        let mut membership = remote.clone();
        membership.activate(self.membership.active());
        self.membership = Arc::new(membership.clone());
        self.election.advertise(self.membership.clone());
        if let Some(pending) = membership.pending() {
            let pending = pending.clone();
            out.push(Effect::Note(Note::ConfigurationPending(pending)));
        }
        membership
    }

    /// Records that `config` is committed. Returns whether it is newer than the active one.
    pub(crate) fn activate(&mut self, config: &Arc<Configuration>, out: &mut Vec<Effect>) -> bool {
        let is_newer = config.version() > self.membership.active().version();
        if is_newer {
            Arc::make_mut(&mut self.membership).activate(config);
            self.election.advertise(self.membership.clone());
            self.storage.set_configuration(config, out);
            out.push(Effect::Note(Note::ConfigurationActive(config.clone())));
        }
        is_newer
    }

    /// Activates the pending configuration if its version is at most `zxid`, which must be
    /// committed.
    pub(crate) fn activate_up_to(&mut self, zxid: Zxid, out: &mut Vec<Effect>) {
        let pending = self.membership.pending();
        if let Some(pending) = pending.filter(|pending| pending.version() <= zxid) {
            self.activate(&pending.clone(), out);
        }
    }

    /// Advances the commit point to the last marked transaction, and reports the new commit point.
    pub(crate) fn note_committed(&mut self, out: &mut Vec<Effect>) {
        let zxid = self.history.last_marked();
        self.history.set_committed(zxid);
        out.push(Effect::Note(Note::Committed { zxid }));
    }

    /// Appends a transaction to the log without an fsync.
    pub(crate) fn append(&mut self, txn: Arc<Txn>, out: &mut Vec<Effect>) {
        if let Some(config) = txn.configuration() {
            Arc::make_mut(&mut self.membership).propose(config.clone());
            self.election.advertise(self.membership.clone());
            out.push(Effect::Note(Note::ConfigurationPending(config)));
        }
        self.logged_since_snapshot = self.logged_since_snapshot.saturating_add(1);
        self.history.push(txn.clone());
        self.storage.append(txn, out);
    }

    /// Delivers the marked transactions that are durable, then completes the sync barriers that
    /// waited for those transactions.
    pub(crate) fn deliver(&mut self, delivery: Delivery, out: &mut Vec<Effect>) {
        // With the bug `SnapshotBeforeLog` injected, also deliver unsynced transactions while a
        // snapshot is being written. Otherwise the snapshot could not include them, and the bug
        // would be harmless.
        let durable = match self.snapshot {
            Some(_) if !self.config.bugs.syncs_log_before_snapshot() => self.storage.last(),
            _ => self.storage.durable().max(self.bug_state.unlogged),
        };
        self.history.deliver_marked(durable, delivery, out);
        while let Some(&(zxid, id)) = self.barriers.front() {
            if zxid > self.history.delivered() {
                break;
            }
            self.barriers.pop_front();
            out.push(Effect::SyncDone { id });
        }
    }

    /// Queues a barrier that completes once all currently marked transactions are delivered.
    pub(crate) fn queue_barrier(&mut self, id: SyncId, delivery: Delivery, out: &mut Vec<Effect>) {
        self.barriers.push_back((self.history.last_marked(), id));
        self.deliver(delivery, out);
    }

    /// Reports every pending sync barrier as lost.
    pub(crate) fn fail_barriers(&mut self, out: &mut Vec<Effect>) {
        for (_, id) in self.barriers.drain(..) {
            out.push(Effect::SyncLost { id });
        }
    }

    /// Reports a message that is illegal in the current phase.
    pub(crate) fn report_illegal(
        &self,
        message: &Message,
        why: IllegalMessage,
        out: &mut Vec<Effect>,
    ) {
        out.push(Effect::Note(Note::IllegalMessage {
            message: message.name(),
            phase: self.role.phase,
            why,
        }));
    }

    /// Asks the application to start a snapshot at `zxid`, and returns the snapshot's ID.
    pub(crate) fn request_snapshot(&mut self, zxid: Zxid, out: &mut Vec<Effect>) -> SnapshotId {
        self.last_snapshot_id += 1;
        let snapshot = SnapshotId(self.last_snapshot_id);
        out.push(Effect::BeginSnapshot { snapshot, zxid });
        snapshot
    }

    /// Starts a snapshot if `snap_count` transactions have been logged and the peer is serving.
    /// Only a serving peer knows that every applied transaction is committed.
    ///
    /// ZooKeeper takes a snapshot on becoming leader, before a quorum has confirmed its history.
    /// That snapshot can contain uncommitted transactions, which truncating the log does not remove
    /// (ZOOKEEPER-1558, ZOOKEEPER-1549).
    pub(crate) fn begin_snapshot_if_due(&mut self, out: &mut Vec<Effect>) {
        let due = self.role.phase == Phase::Broadcast
            && self.logged_since_snapshot >= self.config.snap_count
            && self.snapshot.is_none();
        if due {
            self.take_snapshot(out);
        }
    }

    /// Starts writing a snapshot of this server's own state.
    pub(crate) fn take_snapshot(&mut self, out: &mut Vec<Effect>) {
        self.logged_since_snapshot = 0;
        let zxid = self.history.applied();
        let id = self.request_snapshot(zxid, out);
        let membership = self.membership.up_to(zxid);
        self.storage.begin_snapshot(zxid, &membership, out);
        self.snapshot = Some(LocalSnapshot {
            id,
            complete: false,
        });
    }

    /// Cancels an incomplete local snapshot when a role ends. The peer may apply uncommitted
    /// transactions before the next election, and the snapshot must not include them. A snapshot
    /// whose last chunk is written is unaffected.
    pub(crate) fn abandon_local_snapshot(&mut self, out: &mut Vec<Effect>) {
        if let Some(LocalSnapshot {
            id,
            complete: false,
        }) = self.snapshot
            && self.config.bugs.snapshots_only_while_serving()
        {
            mark("drain-abandoned-snapshot", out);
            self.snapshot = None;
            self.logged_since_snapshot = self.config.snap_count;
            self.storage.abandon_snapshot(out);
            out.push(Effect::AbandonSnapshot { snapshot: id });
        }
    }

    /// Starts an election with a vote for this peer. The applied history must equal the durable
    /// log, with no writes in flight.
    pub(crate) fn start_election(&mut self, out: &mut Vec<Effect>) {
        if rejects_gaps(self.config.bugs) {
            assert_eq!(self.history.applied(), self.storage.durable());
            assert_eq!(self.history.tail(), self.storage.last());
        }
        let role = Role {
            state: PeerState::Looking,
            phase: Phase::Election,
            epoch: self.storage.current(),
            leader: None,
        };
        self.change_role(role, out);
        let candidate = self.vote_for(self.config.id);
        // A blank disk may have lost data that a quorum relied on, so a peer with such a disk
        // follows the election without voting (ZOOKEEPER-2325).
        let may_vote = !self.storage.is_blank();
        let configs = Configurations {
            membership: self.membership.clone(),
            reported_config: self.reported_config.clone(),
        };
        self.election
            .start(self.now, candidate, may_vote, configs, out);
    }

    /// Returns the last zxid that this server reports to other peers: the end of its durable log.
    /// Differs from ZooKeeper, which reports its tree's last zxid. That zxid can be ⟨e,0⟩, which
    /// marks the start of epoch e and is not a transaction.
    pub(crate) fn last_reported(&self) -> Zxid {
        let bugs = self.config.bugs;
        if !bugs.votes_by_log() || !bugs.reloads_after_aborted_snap() {
            self.history.applied()
        } else if bugs.claims_only_what_arrived() {
            self.storage.durable()
        } else {
            self.storage.durable().max(self.bug_state.claimed)
        }
    }

    /// Returns a vote that names `leader` and carries this server's own zxid and epoch.
    fn vote_for(&self, leader: PeerId) -> Vote {
        Vote {
            leader,
            zxid: self.last_reported(),
            peer_epoch: self.storage.current(),
        }
    }

    /// Adopts newer configurations from an election notification. Returns whether there were any.
    pub(crate) fn adopt_configurations(
        &mut self,
        remote: &Membership,
        out: &mut Vec<Effect>,
    ) -> bool {
        let learned = self.activate(remote.active(), out);
        if learned {
            mark("configuration-learned", out);
        }
        let known = self
            .membership
            .configurations()
            .chain(&self.reported_config);
        let known = known.map(|config| config.version()).max();
        let reported_config = remote
            .pending()
            .filter(|pending| Some(pending.version()) > known);
        if let Some(reported_config) = reported_config {
            self.reported_config = Some(reported_config.clone());
        }
        learned || reported_config.is_some()
    }

    /// Discards `reported_config` once a leader is established, because a reconfiguration outside
    /// that leader's history can never commit.
    pub(crate) fn clear_reported_config(&mut self) {
        self.reported_config = None;
    }

    /// Accepts the `leader` that the outgoing leader designated, without an election. The applied
    /// history must equal the durable log. Returns `None` if this peer was designated but may not
    /// lead.
    pub(crate) fn accept_designated_leader(
        &mut self,
        leader: PeerId,
        out: &mut Vec<Effect>,
    ) -> Option<Elected> {
        let role = Role {
            state: PeerState::Looking,
            phase: Phase::Election,
            epoch: self.storage.current(),
            leader: None,
        };
        let may_vote = !self.storage.is_blank();
        let vote = self.vote_for(leader);
        let elected = self
            .election
            .designate(vote, may_vote, self.membership.clone())?;
        self.change_role(role, out);
        Some(elected)
    }

    /// Whether this peer joins a leader as an observer. An observer joins as a follower if a
    /// configuration that another peer reported would make it a voter.
    pub(crate) fn joins_as_observer(&self) -> bool {
        let me = self.config.id;
        let about_to_vote = self.reported_config.as_ref().is_some_and(|config| {
            config.version() > self.membership.active().version() && config.quorum().is_voter(me)
        });
        self.membership.is_observer(me) && !about_to_vote
    }
}
