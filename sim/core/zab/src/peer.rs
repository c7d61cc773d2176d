//! The top-level state machine: dispatches inputs to the current role and manages the transitions
//! between roles (ZooKeeper's `QuorumPeer`).
//!
//! ```text
//! Recovery ──► Draining ──► Election ──► Discovery ──► Synchronization ──► Broadcast
//!                 ▲                          │                │                │
//!                 └──────────────────────────┴────────────────┴────────────────┘
//! ```
//!
//! When an election starts, the application has applied exactly what a restart would load from
//! disk, and the peer votes with that history. ZooKeeper keeps its data tree across role changes,
//! which has caused several data loss bugs. The `Draining` phase prevents those bugs:
//!
//! - It waits for in-flight writes, then applies the logged but uncommitted transactions. In
//!   ZOOKEEPER-2845, a server whose tree lagged its log reported too low a zxid and received a DIFF
//!   instead of a TRUNC. A restart then restored the transaction that should have been truncated.
//! - It reloads from disk if a leader's snapshot was restored but not installed, or if a truncation
//!   was in progress (ZOOKEEPER-3642).
//! - It abandons an incomplete local snapshot, which must not include the uncommitted transactions
//!   applied while draining (ZOOKEEPER-1558).

use crate::api::{FatalReason, StepDownReason};
use crate::bugs::BreakableRules;
use crate::core::{Core, Flow, RoleExit};
use crate::election::Elected;
use crate::leader::Leader;
use crate::learner::Learner;
use crate::marks::mark;
use crate::storage::Event;
use crate::{
    Config, Effect, Epoch, Input, LinkId, Membership, Note, Payload, PeerId, PeerSet, PeerState,
    Phase, QuorumConfig, ReconfigureRefusal, Role, SnapshotId, Time, Timer, Zxid,
};

/// One server's ZAB state machine. The [crate documentation](crate) lists its driver's duties.
///
/// A state-space explorer can clone and hash a peer. The hash covers all state that can influence
/// a later step.
#[derive(Clone, Hash)]
pub struct Peer {
    /// The state that the peer keeps across role changes.
    core: Core,
    mode: Mode,
    /// The next leader, if the outgoing leader designated one.
    successor: Option<PeerId>,
}

/// The state that is specific to the peer's current role.
#[derive(Clone, Hash)]
enum Mode {
    /// Recovering, draining, electing or stopped.
    Idle,
    Learner(Box<Learner>),
    Leader(Box<Leader>),
}

impl Peer {
    /// Returns a peer that has not started. Its first input must be [`Input::Boot`].
    ///
    /// # Panics
    ///
    /// Panics if `config` is invalid: a server ID outside 1 to 127, an invalid quorum
    /// configuration, a tick below 2 µs, or a limit of zero.
    pub fn new(config: Config) -> Peer {
        if let Err(reason) = config.quorum.validate() {
            panic!("{}: {reason}", config.id);
        }
        assert!(
            (1..=PeerSet::ID_MAX).contains(&config.id.0),
            "{}: a server ID must be from 1 to 127",
            config.id
        );
        assert!(config.tick_us >= 2, "tick_us must be at least 2");
        assert!(
            config.init_limit > 0 && config.sync_limit > 0,
            "init_limit and sync_limit must be positive"
        );
        assert!(config.counter_max > 0, "counter_max must be positive");
        assert!(config.snap_count > 0, "snap_count must be positive");
        Peer {
            core: Core::new(config),
            mode: Mode::Idle,
            successor: None,
        }
    }

    /// Handles one input at time `now`, and appends the resulting effects to `out` in the order in
    /// which the driver must perform them.
    pub fn step(&mut self, now: Time, input: Input, out: &mut Vec<Effect>) {
        if self.core.role.phase == Phase::Stopped {
            return;
        }
        self.core.now = now;
        let flow = self.dispatch(input, out);
        self.apply_flow(flow, out);
        self.advance_between_roles(out);
    }

    /// Restarts the numbering of disk tickets, unless a disk operation is in flight. A state-space
    /// explorer calls this so that two peers that differ only in their number of past disk
    /// operations get the same hash.
    pub fn restart_tickets(&mut self) {
        self.core.storage.restart_tickets();
    }

    /// Passes an input to the storage, the election or the current role.
    fn dispatch(&mut self, input: Input, out: &mut Vec<Effect>) -> Flow {
        match input {
            Input::Boot => {
                out.push(Effect::RoleChanged(self.core.role));
                self.core.start_recovery(out);
                Ok(())
            }
            Input::DiskDone { ticket } => {
                let events = self.core.storage.on_disk_done(ticket, out);
                self.on_storage_events(events, out)
            }
            Input::ReadDone { ticket, data } => {
                let events = self.core.storage.on_read_done(ticket, data, out);
                self.on_storage_events(events, out)
            }
            Input::DiskFailed { file, error } => {
                let events = self.core.storage.on_disk_failed(file, error, out);
                self.on_storage_events(events, out)
            }
            Input::Timer(timer) => self.on_timer(timer, out),
            Input::Notification { from, notification } => {
                // Between roles there is no vote to report. The sender will retry.
                if matches!(self.core.role.phase, Phase::Recovery | Phase::Draining) {
                    return Ok(());
                }
                let core = &mut self.core;
                let is_looking = core.role.phase == Phase::Election;
                if is_looking && core.adopt_configurations(&notification.membership, out) {
                    core.start_election(out);
                }
                let elected = core
                    .election
                    .on_notification(core.now, from, &notification, out);
                self.on_elected(elected, out)
            }
            Input::LinkOpened {
                link,
                peer,
                outgoing,
            } => self.on_link_opened(link, peer, outgoing, out),
            Input::ConnectFailed { peer } => match &mut self.mode {
                Mode::Learner(learner) => learner.on_connect_failed(&mut self.core, peer, out),
                _ => Ok(()),
            },
            Input::LinkBroken { link } => match &mut self.mode {
                Mode::Learner(learner) => learner.on_link_broken(&mut self.core, link, out),
                Mode::Leader(leader) => leader.on_link_broken(&mut self.core, link, out),
                Mode::Idle => Ok(()),
            },
            Input::Message { link, message } => match &mut self.mode {
                Mode::Learner(learner) => learner.on_message(&mut self.core, link, message, out),
                Mode::Leader(leader) => leader.on_message(&mut self.core, link, message, out),
                Mode::Idle => Ok(()),
            },
            application => self.on_application(application, out),
        }
    }

    /// Handles the inputs that come from the application.
    fn on_application(&mut self, input: Input, out: &mut Vec<Effect>) -> Flow {
        match input {
            Input::Propose { zxid, payload } => match &mut self.mode {
                Mode::Leader(leader) => leader.propose(&mut self.core, zxid, &payload, out),
                _ => {
                    mark("proposal-refused", out);
                    Ok(())
                }
            },
            Input::Reconfigure {
                zxid,
                quorum,
                payload,
            } => match &mut self.mode {
                Mode::Leader(leader) => {
                    leader.reconfigure(&mut self.core, zxid, quorum, &payload, out)
                }
                _ => {
                    mark("proposal-refused", out);
                    Ok(())
                }
            },
            Input::Request { payload } => {
                if let Mode::Learner(learner) = &mut self.mode {
                    learner.request(payload, out);
                }
                Ok(())
            }
            Input::ToLeader { payload } => {
                if let Mode::Learner(learner) = &mut self.mode {
                    learner.send_to_leader(payload, out);
                }
                Ok(())
            }
            Input::ToLearner { peer, payload } => {
                if let Mode::Leader(leader) = &mut self.mode {
                    leader.send_to_learner(peer, payload, out);
                }
                Ok(())
            }
            Input::Sync { id, quorum } => match &mut self.mode {
                Mode::Learner(learner) => {
                    learner.sync(id, quorum, out);
                    Ok(())
                }
                Mode::Leader(leader) => leader.sync(&mut self.core, None, id, quorum, out),
                Mode::Idle => {
                    out.push(Effect::SyncLost { id });
                    Ok(())
                }
            },
            Input::Applied { zxid } => self.on_applied(zxid, out),
            Input::SnapshotChunk {
                snapshot,
                bytes,
                last,
            } => {
                self.on_snapshot_chunk(snapshot, bytes, last, out);
                Ok(())
            }
            Input::RestoreFailed => match &mut self.mode {
                Mode::Learner(learner) if self.core.has_state_only_in_memory => {
                    learner.on_restore_failed(out)
                }
                _ => Err(RoleExit::Stop(FatalReason::CannotRestore(format!(
                    "{}: the application cannot restore the snapshot {} of this server's own disk",
                    self.core.config.id,
                    self.core.history.base()
                )))),
            },
            _ => unreachable!("the caller passes only application inputs"),
        }
    }

    /// Handles storage events in order. An event that ends the role takes effect before the next
    /// event is handled, so the result is always `Ok`.
    fn on_storage_events(&mut self, events: Vec<Event>, out: &mut Vec<Effect>) -> Flow {
        for event in events {
            let flow = self.on_storage_event(event, out);
            self.apply_flow(flow, out);
        }
        Ok(())
    }

    /// Handles a storage event, and then lets the leader or learner act on the progress. If the
    /// peer has no role, `step` continues with `advance_between_roles` instead.
    fn on_storage_event(&mut self, event: Event, out: &mut Vec<Effect>) -> Flow {
        let core = &mut self.core;
        match event {
            Event::Recovered {
                last,
                accepted,
                current,
                blank,
                torn_bytes,
                snapshot,
                chunks,
                configs,
                replay,
                ..
            } => {
                out.push(Effect::Note(Note::Recovered {
                    last,
                    accepted,
                    current,
                    torn_bytes,
                    blank,
                }));
                core.finish_recovery(snapshot, chunks, &configs, replay, out);
            }
            Event::Logged { zxid } => out.push(Effect::Note(Note::Logged { zxid })),
            Event::AcceptedEpoch(epoch) => out.push(Effect::Note(Note::AcceptedEpoch(epoch))),
            Event::CurrentEpoch(epoch) => out.push(Effect::Note(Note::CurrentEpoch(epoch))),
            Event::Initialized => mark("blank-ready", out),
            Event::Truncated { to } => {
                out.push(Effect::Note(Note::Truncated { to }));
                // Reload the truncated history from disk, even if the role has ended in the
                // meantime.
                core.start_recovery(out);
            }
            Event::SnapshotInstalled { zxid } => {
                core.has_state_only_in_memory = false;
                out.push(Effect::Note(Note::SnapshotInstalled { zxid }));
            }
            Event::SnapshotTaken { zxid } => {
                core.snapshot = None;
                out.push(Effect::Note(Note::SnapshotTaken { zxid }));
            }
            Event::LogRead { token, start, txns } => {
                return match &mut self.mode {
                    Mode::Leader(leader) => leader.on_log_read(core, token, start, txns, out),
                    _ => Ok(()),
                };
            }
            Event::Fatal { reason } => return Err(RoleExit::Stop(reason)),
        }
        match &mut self.mode {
            Mode::Learner(learner) => learner.on_disk_progress(core, out),
            Mode::Leader(leader) => leader.on_disk_progress(core, out),
            Mode::Idle => Ok(()),
        }
    }

    fn on_timer(&mut self, timer: Timer, out: &mut Vec<Effect>) -> Flow {
        let core = &mut self.core;
        match (timer, &mut self.mode) {
            (Timer::Election, Mode::Idle) if core.role.phase == Phase::Election => {
                let elected = core.election.on_timer(core.now, out);
                self.on_elected(elected, out)
            }
            (Timer::Tick, Mode::Leader(leader)) => leader.on_tick(core, out),
            (Timer::Tick, Mode::Learner(learner)) => learner.on_tick(core, out),
            (Timer::Deadline, Mode::Learner(learner)) => learner.on_deadline(core, out),
            _ => Ok(()),
        }
    }

    fn on_link_opened(
        &mut self,
        link: LinkId,
        peer: PeerId,
        outgoing: bool,
        out: &mut Vec<Effect>,
    ) -> Flow {
        match &mut self.mode {
            Mode::Learner(learner) if outgoing => {
                learner.on_link_opened(&mut self.core, link, peer, out)
            }
            Mode::Leader(leader) if !outgoing => {
                leader.on_link_opened(&mut self.core, link, peer, out)
            }
            // Either the role that requested this link has ended, or a learner connected before
            // this peer knew that it was elected. The learner retries, as it does in ZooKeeper when
            // the port is closed.
            _ => {
                out.push(Effect::CloseLink { link });
                Ok(())
            }
        }
    }

    fn on_applied(&mut self, zxid: Zxid, out: &mut Vec<Effect>) -> Flow {
        self.core.history.set_applied(zxid);
        self.core.begin_snapshot_if_due(out);
        match &mut self.mode {
            Mode::Learner(learner) => learner.advance(&mut self.core, out),
            _ => Ok(()),
        }
    }

    /// Passes a chunk to the storage if it belongs to the local snapshot, or else to the leader,
    /// which sends it to a learner.
    fn on_snapshot_chunk(
        &mut self,
        snapshot: SnapshotId,
        bytes: Payload,
        last: bool,
        out: &mut Vec<Effect>,
    ) {
        match &mut self.core.snapshot {
            Some(own) if own.id == snapshot => {
                own.complete = last;
                self.core.storage.snapshot_chunk(bytes, last, out);
            }
            _ => {
                if let Mode::Leader(leader) = &mut self.mode {
                    leader.on_snapshot_chunk(snapshot, bytes, last, out);
                }
            }
        }
    }

    /// Starts leading, following or observing. Does nothing if `elected` is `None`.
    fn on_elected(&mut self, elected: Option<Elected>, out: &mut Vec<Effect>) -> Flow {
        let Some(elected) = elected else {
            return Ok(());
        };
        assert_eq!(self.core.role.phase, Phase::Election);
        let core = &mut self.core;
        let me = core.config.id;
        let state = if elected.leader == me {
            PeerState::Leading
        } else if core.joins_as_observer() {
            PeerState::Observing
        } else {
            PeerState::Following
        };
        core.election.set_state(state);
        core.change_role(
            Role {
                state,
                phase: Phase::Discovery,
                epoch: core.storage.current(),
                leader: Some(elected.leader),
            },
            out,
        );
        if state == PeerState::Leading {
            assert!(
                !core.storage.is_blank(),
                "a server with a blank disk must not lead"
            );
            let mut leader = Box::new(Leader::new(core));
            let flow = leader.begin(core, out);
            self.mode = Mode::Leader(leader);
            flow
        } else {
            let mut learner = Box::new(Learner::new(core, elected.leader));
            learner.begin(core, out);
            self.mode = Mode::Learner(learner);
            Ok(())
        }
    }

    /// Ends the current role if `flow` requests it.
    fn apply_flow(&mut self, flow: Flow, out: &mut Vec<Effect>) {
        match flow {
            Ok(()) => {}
            Err(RoleExit::StepDown(reason)) => self.step_down(reason, out),
            Err(RoleExit::HandOver(leader, reason)) => {
                self.successor = Some(leader);
                self.step_down(reason, out);
            }
            Err(RoleExit::Stop(reason)) => {
                self.core.role.phase = Phase::Stopped;
                self.mode = Mode::Idle;
                out.push(Effect::Fatal { reason });
            }
        }
    }

    /// Closes the current role, and enters the `Draining` phase.
    fn step_down(&mut self, reason: StepDownReason, out: &mut Vec<Effect>) {
        out.push(Effect::Note(Note::SteppedDown { reason }));
        let core = &mut self.core;
        let delivery = match std::mem::replace(&mut self.mode, Mode::Idle) {
            Mode::Leader(mut leader) => {
                leader.close(out);
                leader.delivery()
            }
            Mode::Learner(mut learner) => {
                learner.close(core, out);
                learner.delivery()
            }
            Mode::Idle => unreachable!("an idle peer has no role to leave"),
        };
        core.fail_barriers(out);
        core.election.set_state(PeerState::Looking);
        core.abandon_local_snapshot(out);
        core.change_role(
            Role {
                state: PeerState::Looking,
                phase: Phase::Draining,
                epoch: core.storage.current(),
                leader: None,
            },
            out,
        );
        core.drain_as = delivery;
    }

    /// Advances recovery or draining. Once nothing is being written or applied, starts an election
    /// or joins the designated leader.
    fn advance_between_roles(&mut self, out: &mut Vec<Effect>) {
        let core = &mut self.core;
        if !matches!(core.role.phase, Phase::Recovery | Phase::Draining) || core.is_recovering {
            return;
        }
        core.history
            .deliver_marked(core.storage.durable(), core.drain_as, out);
        if !core.storage.is_idle() {
            return;
        }
        if core.has_state_only_in_memory && !core.config.bugs.reloads_after_aborted_snap() {
            core.has_state_only_in_memory = false;
        }
        if core.has_state_only_in_memory {
            mark("drain-reload", out);
            core.start_recovery(out);
            return;
        }
        core.history.drop_outstanding_if_bug_injected();
        if core.history.tail() > core.history.delivered() {
            mark("drain-replayed-tail", out);
            core.history.deliver_rest(out);
        }
        if core.history.applied() == core.history.delivered() {
            let successor = self.successor.take();
            let designated =
                successor.and_then(|leader| core.accept_designated_leader(leader, out));
            match designated {
                Some(elected) => {
                    let flow = self.on_elected(Some(elected), out);
                    self.apply_flow(flow, out);
                }
                None => core.start_election(out),
            }
        }
    }
}

/// Accessors for drivers, checks and diagnostics.
impl Peer {
    /// Returns this server's ID.
    pub fn id(&self) -> PeerId {
        self.core.config.id
    }

    /// Returns the current role and phase.
    pub fn role(&self) -> Role {
        self.core.role
    }

    /// Returns the settings that this peer was created with.
    pub fn config(&self) -> &Config {
        &self.core.config
    }

    /// Returns the active configuration and the pending one, if any.
    pub fn membership(&self) -> &Membership {
        &self.core.membership
    }

    /// Checks whether this peer may now propose a reconfiguration to `quorum`.
    pub fn may_reconfigure(&self, quorum: &QuorumConfig) -> Result<(), ReconfigureRefusal> {
        match &self.mode {
            Mode::Leader(leader) => leader.may_reconfigure(&self.core, quorum),
            _ => Err(ReconfigureRefusal::NotLeading),
        }
    }

    /// Returns the last zxid appended to the log, whether or not it is durable.
    pub fn last_logged(&self) -> Zxid {
        self.core.storage.last()
    }

    /// Returns the last zxid that this peer knows to be committed.
    pub fn last_committed(&self) -> Zxid {
        self.core.history.committed()
    }

    /// Returns the last zxid delivered to the application.
    pub fn last_delivered(&self) -> Zxid {
        self.core.history.delivered()
    }

    /// Returns the durable acceptedEpoch.
    pub fn accepted_epoch(&self) -> Epoch {
        self.core.storage.accepted()
    }

    /// Returns the durable currentEpoch.
    pub fn current_epoch(&self) -> Epoch {
        self.core.storage.current()
    }

    /// Whether this peer started with a blank disk and no established leader has synchronized it
    /// yet.
    pub fn is_blank(&self) -> bool {
        self.core.storage.is_blank()
    }

    /// Returns the number of transactions that the application may still propose in this epoch.
    /// Returns zero unless this peer is an established leader.
    pub fn proposals_left(&self) -> u32 {
        match &self.mode {
            Mode::Leader(leader) => leader.proposals_left(&self.core),
            _ => 0,
        }
    }

    /// Describes what this peer is waiting for, for the report of a stuck run.
    pub fn waiting_for(&self) -> String {
        match (&self.mode, self.core.role.phase) {
            (_, Phase::Stopped) => "nothing: it stopped".into(),
            (Mode::Leader(leader), _) => leader.waiting_for(&self.core),
            (Mode::Learner(learner), _) => learner.waiting_for(&self.core),
            (Mode::Idle, Phase::Election) => format!(
                "a quorum of votes for one leader, in round {}",
                self.core.election.round()
            ),
            (Mode::Idle, _) if self.core.is_recovering => "its disk to be read".into(),
            (Mode::Idle, _) if !self.core.storage.is_idle() => "its disk queue to drain".into(),
            (Mode::Idle, _) => format!(
                "the application to apply {} (it is at {})",
                self.core.history.delivered(),
                self.core.history.applied()
            ),
        }
    }

    /// Whether the peer is serving and, if it leads, has no outstanding proposal.
    pub fn is_settled(&self) -> bool {
        match &self.mode {
            _ if self.core.role.phase == Phase::Stopped => false,
            Mode::Leader(leader) => leader.is_settled(&self.core),
            Mode::Learner(learner) => learner.is_settled(),
            _ => false,
        }
    }
}
