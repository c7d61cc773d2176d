//! The checks' model of the ensemble, built only from the servers' disk operations, their messages
//! and the events that they report.
//!
//! It tracks each server's log, durable state, epochs, role and applied zxid, and all transactions.
//! Wherever possible it derives a fact independently instead of trusting the server's own report.

use super::Facts;
use super::history::History;
use super::known_transactions::KnownTransactions;
use super::observed_disk::{Disk, DiskChange};
use std::hash::{Hash, Hasher};
use std::sync::Arc;
use zab::{Configuration, DiskOp, Epoch, LinkId, Message, PeerState, Phase, Role, Ticket, Zxid};
use zabsim_types::ServerId;

/// A way in which a fault destroys or corrupts durable data.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Damage {
    /// The disk is erased. This implies a crash, and the server can detect it.
    Wipe,
    /// A flipped bit.
    Rot,
    /// A read at the next start returns wrong data, on which the server may act.
    BadRead,
}

/// How far a leader has synchronized one learner on their current link.
#[derive(Clone, Copy, Default, PartialEq, Hash, Debug)]
pub(super) struct LearnerProgress {
    /// The epoch offered in LEADERINFO.
    pub(super) offered: Option<Epoch>,
    /// The leader's term at LEADERINFO. Replies do not count toward a later term.
    pub(super) term: u32,
    /// The synchronization point: the zxid that must be durable before ACK(NEWLEADER).
    pub(super) sync_point: Zxid,
    /// The snapshot's zxid, if the synchronization uses SNAP.
    pub(super) snap: Option<Zxid>,
    /// The epoch of NEWLEADER, once sent. Later messages belong to the broadcast phase.
    pub(super) new_leader: Option<Epoch>,
    /// The learner has acknowledged NEWLEADER.
    pub(super) acknowledged: bool,
    /// The last transaction that was announced as committed.
    pub(super) announced: Zxid,
    /// Once UPTODATE is sent, the zxid that the learner must apply before it serves.
    pub(super) up_to_date: Option<Zxid>,
}

/// The last two links on which a server has sent to one other server.
#[derive(Clone, Copy, Default, Hash)]
struct RecentLinks {
    current: Option<LinkId>,
    /// The link that `current` replaced, if any.
    previous: Option<LinkId>,
}

/// The durable contents of a disk just before it was damaged.
#[derive(Clone, Hash)]
pub(super) struct StateBeforeDamage {
    pub(super) history: History,
    /// The durable currentEpoch, or `None` if there was no valid file.
    pub(super) current: Option<Epoch>,
}

/// The observed state of one server.
#[derive(Clone)]
pub(super) struct Server {
    pub(super) id: ServerId,
    /// Whether the server's process is running.
    pub(super) up: bool,
    /// Whether the machine is paused. A pause outlasts a crash, and then holds up the restart.
    pub(super) paused: bool,
    /// The server's own clock at its last step.
    pub(super) clock: zab::Time,
    /// The number of steps that the server has taken.
    pub(super) steps: u64,
    /// The server's role and phase, or `None` if it has not taken a role since it last started or
    /// crashed.
    pub(super) role: Option<Role>,
    /// A counter that identifies the server's current leadership term, even within one epoch. It
    /// increases at each crash, start and election.
    pub(super) term: u32,
    pub(super) disk: Disk,
    /// The durable state before each damage to the disk. This state still counts as durable until
    /// the server is resynchronized.
    pub(super) before_damage: Vec<StateBeforeDamage>,
    /// Whether the disk was damaged since the last start, so the next start may miss durable data.
    pub(super) damaged_since_boot: bool,
    /// Whether the disk has flipped bits, so a restart may lose data or fail. Cleared by
    /// resynchronization.
    pub(super) has_bit_rot: bool,
    /// Whether reads at startup return wrong data. Cleared by resynchronization. A wipe does not
    /// set this, because a wiped disk reads correctly as blank.
    pub(super) has_bad_reads: bool,
    /// The epoch that the server established as leader in this term, if any.
    pub(super) established: Option<Epoch>,
    /// The highest zxid that the server has known to be committed since it started.
    pub(super) committed: Zxid,
    /// The last transaction in its tree.
    pub(super) applied: Zxid,
    /// The value of `applied` at the start of the server's last step.
    pub(super) applied_before_step: Zxid,
    /// Whether the server has delivered a transaction since it started.
    pub(super) has_delivered: bool,
    /// The highest zxid that the server has ever delivered, across restarts.
    pub(super) delivered: Zxid,
    /// The epoch whose NEWLEADER the server acknowledged in this term, if any.
    pub(super) acked_epoch: Option<Epoch>,
    /// Whether a disk operation has failed and the server has not stopped yet.
    pub(super) disk_failed: bool,
    /// The zxid of a received snapshot that is in memory but not yet installed on disk, if any.
    pub(super) snap_in_memory: Option<Zxid>,
    /// The zxids of all snapshots that the server has received from leaders, across restarts.
    pub(super) received_snapshots: Vec<Zxid>,
    /// The lowest and highest log tail that the last crash could have left.
    pub(super) tail_range_at_crash: (Zxid, Zxid),
    /// The progress of this server's learners, indexed by learner ID. This survives role changes
    /// and crashes, which the learner may not have noticed.
    learners: Vec<LearnerProgress>,
    /// The links used to send to each server, indexed by server ID.
    links: Vec<RecentLinks>,
    /// Whether the apply stage is scheduled and has not run yet.
    pub(super) is_apply_scheduled: bool,
}

/// Omits the fields that only the checks of clients read, and `tail_range_at_crash`, which is read
/// only during the crash that sets it. Also omits `received_snapshots`, because it matters only for
/// fuzzy snapshots, which exploration does not generate.
impl Hash for Server {
    fn hash<H: Hasher>(&self, state: &mut H) {
        let Server {
            id,
            up,
            paused: _,
            clock: _,
            steps: _,
            role,
            term,
            disk,
            before_damage,
            damaged_since_boot,
            has_bit_rot,
            has_bad_reads,
            established,
            committed,
            applied,
            applied_before_step: _,
            has_delivered: _,
            delivered,
            acked_epoch,
            disk_failed,
            snap_in_memory,
            received_snapshots: _,
            tail_range_at_crash: _,
            learners,
            links,
            is_apply_scheduled: _,
        } = self;
        (id, up, role, term, disk, disk_failed, links).hash(state);
        (
            before_damage,
            damaged_since_boot,
            has_bit_rot,
            has_bad_reads,
        )
            .hash(state);
        (established, committed, applied, delivered).hash(state);
        (acked_epoch, snap_in_memory).hash(state);
        // Skip default entries, because they are equivalent to missing ones.
        for learner in learners.iter().enumerate() {
            if *learner.1 != LearnerProgress::default() {
                learner.hash(state);
            }
        }
        state.write_usize(usize::MAX);
    }
}

impl Server {
    pub(super) fn phase(&self) -> Option<Phase> {
        self.role.map(|role| role.phase)
    }

    pub(super) fn leads(&self) -> bool {
        (self.role).is_some_and(|role| role.state == PeerState::Leading)
    }

    /// Whether damage may make a restart recover something other than the durable state.
    pub(super) fn may_misread(&self) -> bool {
        self.damaged_since_boot || self.has_bit_rot || self.has_bad_reads
    }

    /// The history and currentEpoch of the current disk, and of the disk before each damage.
    pub(super) fn current_and_pre_damage_states(
        &self,
    ) -> impl Iterator<Item = (&History, Option<Epoch>)> {
        let before_damage = self
            .before_damage
            .iter()
            .map(|before_damage| (&before_damage.history, before_damage.current));
        std::iter::once((&self.disk.history, self.disk.current)).chain(before_damage)
    }

    /// Returns how far this server has synchronized its learner `to`.
    pub(super) fn learner_progress(&self, to: ServerId) -> LearnerProgress {
        self.learners
            .get(to.0 as usize)
            .copied()
            .unwrap_or_default()
    }

    fn learner_progress_mut(&mut self, to: ServerId) -> &mut LearnerProgress {
        let at = to.0 as usize;
        if at >= self.learners.len() {
            self.learners.resize(at + 1, LearnerProgress::default());
        }
        &mut self.learners[at]
    }

    /// The link to `to` that the current one replaced, if any.
    #[inline]
    pub(super) fn former_link(&self, to: ServerId) -> Option<LinkId> {
        self.links.get(to.0 as usize)?.previous
    }

    /// Records that the server sends to `to` on `link`.
    #[inline]
    pub(super) fn record_link(&mut self, to: ServerId, link: LinkId) {
        let at = to.0 as usize;
        if at >= self.links.len() {
            self.links.resize(at + 1, RecentLinks::default());
        }
        let last = self.links[at].current;
        if last != Some(link) {
            self.links[at] = RecentLinks {
                current: Some(link),
                previous: last,
            };
        }
    }

    /// Adds what is durable now to `before_damage`.
    fn save_durable_state(&mut self) {
        let (mut history, current) = (self.disk.history.clone(), self.disk.current);
        history.drop_unsynced();
        self.before_damage
            .push(StateBeforeDamage { history, current });
    }

    /// Resets the state that does not survive a restart.
    fn reset_volatile_state(&mut self) {
        self.role = None;
        self.established = None;
        self.committed = Zxid::ZERO;
        self.applied = Zxid::ZERO;
        self.acked_epoch = None;
        self.disk_failed = false;
        self.is_apply_scheduled = false;
        self.has_delivered = false;
        self.snap_in_memory = None;
        self.term += 1;
    }
}

/// When a quorum of both the old and the new configuration is required.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum JointQuorum {
    /// Only for the reconfiguration transaction itself.
    ReconfigOnly,
    /// For the reconfiguration and all later transactions, until it is committed.
    WhileUncommitted,
}

/// The observed state of all servers and transactions.
#[derive(Clone)]
pub(super) struct ObservedEnsemble {
    /// The ensemble's first configuration.
    initial_config: Configuration,
    /// The initial content of `/zookeeper/config`, or `None` if reconfiguration is disabled.
    first_configuration: Option<Arc<str>>,
    /// The servers' state before the first transaction, or `None` for an empty database.
    pub(super) initial_state: Option<Arc<zabsim_server::InitialState>>,
    /// The bugs injected into the servers.
    pub(super) injected: zab::InjectedBugs,
    /// The number of pending requests above which a server may throttle.
    pub(super) outstanding_max: usize,
    /// Indexed by server ID. Index 0 is unused.
    servers: Vec<Option<Server>>,
    pub(super) transactions: KnownTransactions,
}

impl ObservedEnsemble {
    pub(super) fn new(facts: &Facts) -> ObservedEnsemble {
        let mut servers: Vec<Option<Server>> = Vec::new();
        let members = facts.quorum.members().map(|id| (ServerId(id.0), false));
        for (id, joiner) in members.chain(facts.joiners.iter().map(|id| (*id, true))) {
            let at = id.0 as usize;
            if at >= servers.len() {
                servers.resize_with(at + 1, || None);
            }
            servers[at] = Some(Server {
                id,
                up: false,
                paused: false,
                clock: zab::Time(0),
                steps: 0,
                role: None,
                term: 0,
                disk: if joiner {
                    Disk::blank()
                } else {
                    Disk::new(facts.accepted)
                },
                before_damage: Vec::new(),
                damaged_since_boot: false,
                has_bit_rot: false,
                has_bad_reads: false,
                established: None,
                committed: Zxid::ZERO,
                applied: Zxid::ZERO,
                applied_before_step: Zxid::ZERO,
                delivered: Zxid::ZERO,
                acked_epoch: None,
                disk_failed: false,
                snap_in_memory: None,
                received_snapshots: Vec::new(),
                tail_range_at_crash: (Zxid::ZERO, Zxid::ZERO),
                learners: Vec::new(),
                links: Vec::new(),
                is_apply_scheduled: false,
                has_delivered: false,
            });
        }
        ObservedEnsemble {
            first_configuration: facts.first_configuration.clone(),
            initial_state: None,
            injected: facts.injected,
            outstanding_max: facts.outstanding_max as usize,
            initial_config: Configuration::new(Zxid::ZERO, facts.quorum.clone()),
            servers,
            transactions: KnownTransactions::default(),
        }
    }

    pub(super) fn first_configuration(&self) -> Option<&str> {
        self.first_configuration.as_deref()
    }

    /// The state of server `id`.
    ///
    /// # Panics
    ///
    /// Panics if the ensemble has no such server, which is a bug in the caller.
    #[inline]
    pub(super) fn server(&self, id: ServerId) -> &Server {
        (self.servers.get(id.0 as usize))
            .and_then(Option::as_ref)
            .expect("the server is in the ensemble")
    }

    #[inline]
    pub(super) fn server_mut(&mut self, id: ServerId) -> &mut Server {
        (self.servers.get_mut(id.0 as usize))
            .and_then(Option::as_mut)
            .expect("the server is in the ensemble")
    }

    pub(super) fn servers(&self) -> impl Iterator<Item = &Server> {
        self.servers.iter().flatten()
    }

    /// Discards the parts of each [`LearnerProgress`] that no later check needs. If the leader and
    /// the learner are not connected, discards all of it. If the learner is serving, discards only
    /// the zxids.
    pub(super) fn prune_learners(&mut self, are_connected: impl Fn(ServerId, ServerId) -> bool) {
        for leader in 0..self.servers.len() {
            let count = self.servers[leader]
                .as_ref()
                .map_or(0, |it| it.learners.len());
            let leader = ServerId(leader as u8);
            for learner in (0..count).map(|id| ServerId(id as u8)) {
                let progress = self.server(leader).learner_progress(learner);
                if progress.offered.is_none() {
                    continue;
                }
                let is_serving = self.server(learner).role.is_some_and(|role| {
                    role.phase == Phase::Broadcast && role.leader == Some(zab::PeerId(leader.0))
                });
                let progress = self.server_mut(leader).learner_progress_mut(learner);
                if !are_connected(leader, learner) {
                    *progress = LearnerProgress::default();
                } else if is_serving {
                    (progress.sync_point, progress.announced) = (Zxid::ZERO, Zxid::ZERO);
                    (progress.snap, progress.up_to_date) = (None, None);
                }
            }
        }
    }

    /// Whether the servers that satisfy `predicate` form a quorum of the configuration at `end`,
    /// and of the previous configuration if `joint` requires it.
    pub(super) fn is_quorum_for(
        &self,
        end: Zxid,
        joint: JointQuorum,
        predicate: impl Fn(&Server) -> bool,
    ) -> bool {
        let set = (self.servers())
            .filter(|s| predicate(s))
            .map(|s| zab::PeerId(s.id.0))
            .collect();
        let (Some(config), before) = self.transactions.configs_at(end) else {
            return self.initial_config.is_quorum(set);
        };
        let needs_both_quorums = match joint {
            JointQuorum::ReconfigOnly => config.version() == end,
            JointQuorum::WhileUncommitted => !self.transactions.is_committed(config.version()),
        };
        let before = before.map_or(&self.initial_config, |before| before);
        config.is_quorum(set) && (!needs_both_quorums || before.is_quorum(set))
    }

    /// Whether the server has a nonzero weight in any configuration so far.
    pub(super) fn has_voting_weight(&self, id: ServerId) -> bool {
        let has_weight = |config: &Configuration| config.quorum().weight(zab::PeerId(id.0)) > 0;
        has_weight(&self.initial_config)
            || self.transactions.configs().any(|config| has_weight(config))
    }

    /// Lists the servers that satisfy `predicate`, for a message.
    pub(super) fn format_servers(&self, predicate: impl Fn(&Server) -> bool) -> String {
        let ids = self.server_ids(predicate);
        let names: Vec<String> = ids.iter().map(ServerId::to_string).collect();
        match names.is_empty() {
            true => "no server".to_owned(),
            false => names.join(", "),
        }
    }

    /// The IDs of the servers that satisfy `predicate`.
    pub(super) fn server_ids(&self, predicate: impl Fn(&Server) -> bool) -> Vec<ServerId> {
        self.servers()
            .filter(|s| predicate(s))
            .map(|s| s.id)
            .collect()
    }

    pub(super) fn on_boot(&mut self, id: ServerId) {
        let server = self.server_mut(id);
        server.reset_volatile_state();
        server.up = true;
        server.damaged_since_boot = false;
    }

    /// Discards the server's volatile state, pending disk operations and unsynced log entries.
    pub(super) fn on_crash(&mut self, id: ServerId) {
        let server = self.server_mut(id);
        server.reset_volatile_state();
        if std::mem::take(&mut server.up) && server.damaged_since_boot {
            // The server kept running on a damaged disk, which happens only in scenarios that allow
            // data loss. The damage also destroys the data that the server wrote afterward, so save
            // the durable state again.
            server.save_durable_state();
        }
        server.tail_range_at_crash = server.disk.tail_range_after_crash();
        server.disk.discard_pending();
        server.disk.history.drop_unsynced();
    }

    /// Records damage to the server's disk, and saves what was durable before it.
    pub(super) fn on_damage(&mut self, id: ServerId, damage: Damage) {
        let server = self.server_mut(id);
        // Add to `before_damage` instead of replacing it. The server may have logged more since the
        // previous damage without being resynchronized, for example if it never read the flipped
        // bit.
        server.save_durable_state();
        server.damaged_since_boot = true;
        match damage {
            Damage::Wipe => (server.has_bit_rot, server.has_bad_reads) = (false, false),
            Damage::Rot => server.has_bit_rot = true,
            Damage::BadRead => server.has_bad_reads = true,
        }
    }

    /// Records that a leader has repaired the server's damaged disk, so its earlier contents no
    /// longer count as durable.
    pub(super) fn on_resynchronized(&mut self, id: ServerId) {
        let server = self.server_mut(id);
        server.before_damage.clear();
        (server.has_bit_rot, server.has_bad_reads) = (false, false);
    }

    /// Whether `history` contains this transaction, durable or not.
    #[inline]
    pub(super) fn holds(&self, history: &History, zxid: Zxid, hash: u64) -> bool {
        match zxid <= history.base() {
            true => self.transactions.chain_includes(history.base(), zxid),
            false => history.holds(zxid, hash),
        }
    }

    /// Whether this transaction is durable on `server`, or was before its disk was damaged.
    #[inline]
    pub(super) fn holds_durably(&self, server: &Server, zxid: Zxid, hash: u64) -> bool {
        let is_durable_in = |history: &History| match zxid <= history.base() {
            true => self.transactions.chain_includes(history.base(), zxid),
            false => history.holds_durably(zxid, hash),
        };
        is_durable_in(&server.disk.history)
            || server
                .before_damage
                .iter()
                .any(|before_damage| is_durable_in(&before_damage.history))
    }

    /// Records a change of role or phase, and returns the previous role.
    pub(super) fn on_role(&mut self, id: ServerId, role: &Role) -> Option<Role> {
        let server = self.server_mut(id);
        let before = server.role.replace(*role);
        let leaves_role = matches!(role.phase, Phase::Draining | Phase::Election);
        if leaves_role && before.is_some_and(|b| b.phase != role.phase) {
            server.term += 1;
            server.established = None;
            server.acked_epoch = None;
        }
        before
    }

    /// Records a disk operation that will have a completion. The caller records appends while it
    /// checks their transactions.
    pub(super) fn on_disk_op(&mut self, id: ServerId, op: &DiskOp) {
        self.server_mut(id).disk.issue(op);
    }

    pub(super) fn on_disk_done(&mut self, id: ServerId, ticket: Ticket) -> DiskChange {
        let server = self.server_mut(id);
        let change = server.disk.complete(ticket);
        if change == DiskChange::Installed {
            server.snap_in_memory = None;
        }
        change
    }

    /// Records that a server loaded a snapshot, from its own disk or from its leader.
    pub(super) fn on_restored(&mut self, id: ServerId, zxid: Zxid) {
        let server = self.server(id);
        let leader = (server.role)
            .filter(|role| role.phase == Phase::Synchronization)
            .and_then(|role| role.leader);
        let sent =
            leader.and_then(|leader| self.server(ServerId(leader.0)).learner_progress(id).snap);
        let server = self.server_mut(id);
        server.applied = zxid;
        server.snap_in_memory = sent.filter(|sent| *sent == zxid);
        server.received_snapshots.extend(server.snap_in_memory);
    }

    /// Records a message's effect on the synchronization between a leader and a learner.
    #[inline]
    pub(super) fn on_sent(&mut self, from: ServerId, to: ServerId, message: &Message) {
        match message {
            Message::LeaderInfo { epoch } => {
                // A new LEADERINFO means that the learner has replaced its link.
                let leader = self.server_mut(from);
                let term = leader.term;
                *leader.learner_progress_mut(to) = LearnerProgress {
                    offered: Some(*epoch),
                    term,
                    ..LearnerProgress::default()
                };
            }
            Message::Diff { to: sync_point } | Message::Trunc { to: sync_point } => {
                self.server_mut(from).learner_progress_mut(to).sync_point = *sync_point;
            }
            Message::Snap { zxid, .. } => {
                let progress = self.server_mut(from).learner_progress_mut(to);
                progress.sync_point = *zxid;
                progress.snap = Some(*zxid);
            }
            Message::Commit { zxid } | Message::CommitAndActivate { zxid, .. } => {
                let progress = self.server_mut(from).learner_progress_mut(to);
                progress.announced = *zxid;
                if progress.new_leader.is_none() {
                    progress.sync_point = progress.sync_point.max(*zxid);
                }
            }
            Message::Inform(txn) | Message::InformAndActivate { txn, .. } => {
                self.server_mut(from).learner_progress_mut(to).announced = txn.zxid;
            }
            Message::UpToDate => {
                let progress = self.server_mut(from).learner_progress_mut(to);
                progress.up_to_date = Some(progress.announced.max(progress.sync_point));
            }
            Message::NewLeader { epoch } => {
                self.server_mut(from).learner_progress_mut(to).new_leader = Some(*epoch);
            }
            Message::AckNewLeader { epoch } => {
                self.server_mut(from).acked_epoch = Some(*epoch);
                self.server_mut(to).learner_progress_mut(from).acknowledged = true;
            }
            _ => {}
        }
    }
}

/// Whether a transaction whose predecessor is `prev` may directly follow the zxid `position`.
/// Normally the two must be equal. A `position` with counter 0 marks the start of an epoch instead
/// of a transaction, so it matches any lower `prev`.
#[inline]
pub(super) fn follows(prev: Zxid, position: Zxid) -> bool {
    prev == position || position.counter() == 0 && prev < position && position != Zxid::ZERO
}
