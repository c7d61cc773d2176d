//! The follower and observer roles: discovery, synchronization and broadcast (ZooKeeper's
//! `Learner`, `Follower` and `Observer`).
//!
//! ```text
//! Connecting ─► AwaitLeaderInfo ─► WritingAcceptedEpoch ─► AwaitSync ─► Receiving
//!            ─► Preparing ─► Logging ─► WritingCurrentEpoch ─► Applying
//!            ─► AwaitUpToDate ─► WritingMarker ─► CatchingUp ─► Serving
//! ```
//!
//! A *learner* is a follower or an observer. Until NEWLEADER, it buffers the leader's history in
//! memory, and changes its log only to perform a TRUNC. After NEWLEADER, the learner does the
//! following, in order:
//!
//! 1. *Preparing*: installs the snapshot on disk, or finishes the truncation and reloads its state.
//! 2. *Logging*: appends all received proposals, committed or not, and fsyncs them.
//! 3. *WritingCurrentEpoch*: writes currentEpoch. In the opposite order, a crash could leave a
//!    short history with the highest epoch, which would win elections and truncate committed
//!    transactions on other servers (ZOOKEEPER-4643).
//! 4. *Applying*: applies the transactions that the leader has committed (ZOOKEEPER-3023).
//! 5. Acknowledges NEWLEADER. The log write must be durable by then, not merely queued
//!    (ZOOKEEPER-3911, ZOOKEEPER-4646). ACKs of proposals must come after this ACK
//!    (ZOOKEEPER-4685).
//!
//! A COMMIT is accepted at any time after its proposal, including between NEWLEADER and UPTODATE
//! (ZOOKEEPER-4394), and its transaction is logged before it is applied (ZOOKEEPER-1264). Until
//! UPTODATE, deliveries are `Replayed`: the learner does not yet know that the leader is
//! established. If the leader never becomes established, this history may be truncated.

mod broadcast;
mod synchronization;

use crate::api::StepDownReason;
use crate::bugs::BreakableRules;
use crate::core::{Core, Flow, RoleExit};
use crate::marks::mark;
use crate::{
    Delivery, Effect, Epoch, LinkId, Membership, Message, Payload, PeerId, SyncId, Time, Timer,
    Txn, Zxid,
};
use std::collections::VecDeque;
use std::hash::{Hash, Hasher};
use std::sync::Arc;

/// The number of attempts to connect to the leader, half a tick apart, before starting a new
/// election (`Learner.connectToLeader`).
const CONNECT_TRIES: u32 = 5;

/// The state of a follower or observer for one leader.
#[derive(Clone)]
pub(crate) struct Learner {
    leader: PeerId,
    /// Whether this peer joined the leader as an observer instead of a follower.
    observer: bool,
    stage: Stage,
    /// The link to the leader, or `None` while this learner is not connected.
    link: Option<LinkId>,
    /// The leader's epoch, or zero before LEADERINFO.
    epoch: Epoch,
    /// The number of failed connection attempts.
    connect_failures: u32,
    /// When the leader last sent a message that counts as progress.
    last_heard: Time,
    buffer: SyncBuffer,
    /// The zxid of the last ACK sent.
    acked: Zxid,
    /// The `sync` requests that the leader has not answered, in order.
    syncs: VecDeque<SyncId>,
}

/// The hash omits each field of the `SyncBuffer` that the remaining stages no longer depend on.
impl Hash for Learner {
    fn hash<H: Hasher>(&self, state: &mut H) {
        let Learner {
            leader,
            observer,
            stage,
            link,
            epoch,
            connect_failures,
            last_heard,
            buffer,
            acked,
            syncs,
        } = self;
        let SyncBuffer {
            method,
            base,
            proposals,
            announced,
            committed_count,
        } = buffer;
        (leader, observer, stage, link, epoch, connect_failures).hash(state);
        (last_heard, acked, syncs, proposals, committed_count).hash(state);
        (*stage <= Stage::Receiving)
            .then_some(announced)
            .hash(state);
        if *stage <= Stage::AwaitUpToDate {
            (method, base).hash(state);
        }
    }
}

/// A learner's progress toward serving, in order. The module documentation describes the stages
/// after NEWLEADER. An `applied` field is the zxid that the application must reach.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
enum Stage {
    Connecting,
    AwaitLeaderInfo,
    WritingAcceptedEpoch,
    /// Waiting for DIFF, TRUNC or SNAP.
    AwaitSync,
    /// Receiving the leader's history, until NEWLEADER.
    Receiving,
    Preparing,
    /// Waiting until the log is durable up to `durable`. Transactions up to `applied` must be
    /// applied before NEWLEADER is acknowledged.
    Logging {
        durable: Zxid,
        applied: Zxid,
    },
    WritingCurrentEpoch {
        applied: Zxid,
    },
    Applying {
        applied: Zxid,
    },
    AwaitUpToDate,
    /// Writing the `initialized` marker on a disk that was blank.
    WritingMarker,
    /// Applying the commits received before UPTODATE. Clients must not be served until they are
    /// applied (ZOOKEEPER-2807).
    CatchingUp {
        applied: Zxid,
    },
    Serving,
}

impl Stage {
    /// Whether proposals are logged as they arrive. Until currentEpoch is durable, new proposals
    /// are buffered instead. The initial history is thus logged before currentEpoch is written, and
    /// all later proposals are logged afterward.
    fn is_logging(self) -> bool {
        self >= Stage::Applying {
            applied: Zxid::ZERO,
        }
    }
}

/// The history received from the leader that is not logged yet.
#[derive(Clone, Default)]
struct SyncBuffer {
    method: SyncMethod,
    /// The zxid that precedes `proposals`: the last local transaction to keep, or the snapshot's.
    base: Zxid,
    /// The received proposals, in order.
    proposals: Vec<Arc<Txn>>,
    /// The commit point that DIFF announced. Everything up to it must arrive before NEWLEADER.
    announced: Zxid,
    /// The number of transactions at the front of `proposals` that are committed.
    committed_count: usize,
}

/// The kind of synchronization that the leader chose, and its progress.
#[derive(Clone, Default, Hash)]
enum SyncMethod {
    #[default]
    Diff,
    Trunc {
        /// Whether the log has been truncated and the state reloaded.
        done: bool,
    },
    Snap {
        chunks: Vec<Payload>,
        membership: Arc<Membership>,
        /// Whether the last chunk has arrived.
        complete: bool,
        /// Whether the snapshot is durable on this server's disk.
        installed: bool,
    },
}

impl SyncBuffer {
    /// Returns the last zxid received, or `base` if no proposal has arrived.
    fn tail(&self) -> Zxid {
        self.proposals.last().map_or(self.base, |txn| txn.zxid)
    }

    /// Whether all announced transactions have arrived with their commits.
    fn is_complete(&self) -> bool {
        let committed = self.proposals[..self.committed_count].last();
        committed.map_or(self.base, |txn| txn.zxid) >= self.announced
    }
}

/// Ends the role after the leader has sent an illegal message.
const ILLEGAL_MESSAGE: Flow = Err(RoleExit::StepDown(StepDownReason::IllegalMessage));

impl Learner {
    pub(crate) fn new(core: &Core, leader: PeerId) -> Learner {
        Learner {
            leader,
            observer: core.joins_as_observer(),
            stage: Stage::Connecting,
            link: None,
            epoch: Epoch(0),
            connect_failures: 0,
            last_heard: core.now,
            buffer: SyncBuffer::default(),
            acked: Zxid::ZERO,
            syncs: VecDeque::new(),
        }
    }

    /// Starts connecting to the leader.
    pub(crate) fn begin(&mut self, core: &mut Core, out: &mut Vec<Effect>) {
        out.push(Effect::Connect { peer: self.leader });
        self.set_deadline(core, out);
    }

    /// Closes the link, fails the pending `sync` requests and abandons the synchronization.
    pub(crate) fn close(&mut self, core: &Core, out: &mut Vec<Effect>) {
        if let Some(link) = self.link.take() {
            out.push(Effect::CloseLink { link });
        }
        for id in self.syncs.drain(..) {
            out.push(Effect::SyncLost { id });
        }
        match self.buffer.method {
            SyncMethod::Trunc { done: false } => mark("drain-unfinished-truncation", out),
            SyncMethod::Snap {
                complete: false, ..
            } => mark("drain-received-snapshot", out),
            _ => {}
        }
        // A snapshot that was restored but not installed exists only in memory.
        debug_assert!(
            !matches!(
                self.buffer.method,
                SyncMethod::Snap {
                    complete: true,
                    installed: false,
                    ..
                }
            ) || core.has_state_only_in_memory
        );
    }

    /// Returns how transactions that have a COMMIT are delivered: as `Replayed` until UPTODATE, and
    /// as `Committed` afterward.
    pub(crate) fn delivery(&self) -> Delivery {
        if self.stage > Stage::AwaitUpToDate {
            Delivery::Committed
        } else {
            Delivery::Replayed
        }
    }

    /// Whether proposals are logged as they arrive.
    fn is_logging(&self, core: &Core) -> bool {
        let logs_late = !core.config.bugs.logs_history_at_newleader();
        self.stage.is_logging() && !(logs_late && self.stage <= Stage::AwaitUpToDate)
    }

    fn send(&self, message: Message, out: &mut Vec<Effect>) {
        if let Some(link) = self.link {
            out.push(Effect::Send { link, message });
        }
    }
}

/// Connecting and timeouts.
impl Learner {
    pub(crate) fn on_link_opened(
        &mut self,
        core: &mut Core,
        link: LinkId,
        peer: PeerId,
        out: &mut Vec<Effect>,
    ) -> Flow {
        if peer != self.leader || self.link.is_some() {
            out.push(Effect::CloseLink { link });
            return Ok(());
        }
        self.link = Some(link);
        self.stage = Stage::AwaitLeaderInfo;
        self.last_heard = core.now;
        let blank = core.storage.is_blank();
        if blank {
            mark("blank-join", out);
        }
        let info = Message::LearnerInfo {
            // Report acceptedEpoch, unless an injected bug reports currentEpoch instead.
            accepted: match core.config.bugs.refuses_lower_epoch() {
                true => core.storage.accepted(),
                false => core.storage.current(),
            },
            observer: self.observer,
            blank,
            config: core.membership.active().version(),
        };
        self.send(info, out);
        Ok(())
    }

    pub(crate) fn on_connect_failed(
        &mut self,
        core: &mut Core,
        peer: PeerId,
        out: &mut Vec<Effect>,
    ) -> Flow {
        if peer != self.leader || self.link.is_some() {
            return Ok(());
        }
        self.retry_connect(core, out)
    }

    pub(crate) fn on_link_broken(
        &mut self,
        core: &mut Core,
        link: LinkId,
        out: &mut Vec<Effect>,
    ) -> Flow {
        if self.link != Some(link) {
            return Ok(());
        }
        self.link = None;
        if self.stage == Stage::AwaitLeaderInfo {
            // Retry, because the elected leader may still be in its finalize wait and not accept
            // learners yet.
            self.stage = Stage::Connecting;
            return self.retry_connect(core, out);
        }
        mark("leader-link-broke", out);
        Err(RoleExit::StepDown(StepDownReason::LinkBroke))
    }

    /// Schedules another connection attempt, or ends the role after `CONNECT_TRIES` failures.
    fn retry_connect(&mut self, core: &Core, out: &mut Vec<Effect>) -> Flow {
        self.connect_failures += 1;
        if self.connect_failures >= CONNECT_TRIES {
            mark("leader-unreachable", out);
            return Err(RoleExit::StepDown(StepDownReason::LeaderUnreachable));
        }
        out.push(Effect::SetTimer {
            timer: Timer::Tick,
            at: Time(core.now.0 + core.config.tick_us / 2),
        });
        Ok(())
    }

    /// Retries connecting to the leader.
    pub(crate) fn on_tick(&mut self, _core: &mut Core, out: &mut Vec<Effect>) -> Flow {
        if self.stage == Stage::Connecting {
            out.push(Effect::Connect { peer: self.leader });
        }
        Ok(())
    }

    /// Steps down if the leader has been silent too long. Messages do not reset the timer, so this
    /// method recomputes the deadline from the time of the last message.
    pub(crate) fn on_deadline(&mut self, core: &mut Core, out: &mut Vec<Effect>) -> Flow {
        if core.now >= self.deadline(core) {
            mark("leader-silent", out);
            return Err(RoleExit::StepDown(StepDownReason::LeaderSilent));
        }
        self.set_deadline(core, out);
        Ok(())
    }

    /// Returns the time at which the learner gives up on a silent leader.
    fn deadline(&self, core: &Core) -> Time {
        let limit = if self.stage == Stage::Serving && core.config.bugs.serves_with_sync_limit() {
            core.config.sync_limit
        } else {
            core.config.init_limit
        };
        Time(self.last_heard.0 + core.ticks_to_us(limit))
    }

    fn set_deadline(&self, core: &Core, out: &mut Vec<Effect>) {
        out.push(Effect::SetTimer {
            timer: Timer::Deadline,
            at: self.deadline(core),
        });
    }
}

/// Requests from the application.
impl Learner {
    /// Forwards a write request to the leader. Drops it if this learner is not serving.
    pub(crate) fn request(&mut self, payload: Payload, out: &mut Vec<Effect>) {
        if self.stage == Stage::Serving {
            self.send(Message::Request(payload), out);
        }
    }

    /// Sends application data to the leader. Drops it if this learner is not serving.
    pub(crate) fn send_to_leader(&mut self, payload: Payload, out: &mut Vec<Effect>) {
        if self.stage == Stage::Serving {
            self.send(Message::App(payload), out);
        }
    }

    /// Forwards a `sync` request to the leader. Reports it as lost if this learner is not serving.
    pub(crate) fn sync(&mut self, id: SyncId, quorum: bool, out: &mut Vec<Effect>) {
        if self.stage == Stage::Serving {
            self.syncs.push_back(id);
            self.send(Message::Sync { id, quorum }, out);
        } else {
            out.push(Effect::SyncLost { id });
        }
    }

    /// Describes what the learner is waiting for, for the report of a stuck run.
    pub(crate) fn waiting_for(&self, core: &Core) -> String {
        let leader = self.leader;
        match self.stage {
            Stage::Connecting => format!("a link to {leader}"),
            Stage::AwaitLeaderInfo => format!("LEADERINFO from {leader}"),
            Stage::WritingAcceptedEpoch => format!("acceptedEpoch {} on disk", self.epoch),
            Stage::AwaitSync => format!("DIFF, TRUNC or SNAP from {leader}"),
            Stage::Receiving if !self.receives_history() => format!("a snapshot from {leader}"),
            Stage::Receiving => format!("NEWLEADER from {leader}"),
            Stage::Preparing => match self.buffer.method {
                SyncMethod::Snap { .. } => format!("the snapshot from {leader} on disk"),
                _ => format!("its log to be truncated to {}", self.buffer.base),
            },
            Stage::Logging { durable, .. } => format!("its log up to {durable} on disk"),
            Stage::WritingCurrentEpoch { .. } => format!("currentEpoch {} on disk", self.epoch),
            Stage::Applying { applied } | Stage::CatchingUp { applied } => format!(
                "the application to apply {applied} (it is at {})",
                core.history.applied()
            ),
            Stage::AwaitUpToDate => format!("UPTODATE from {leader}"),
            Stage::WritingMarker => "its `initialized` marker on disk".into(),
            Stage::Serving => "nothing: it serves".into(),
        }
    }

    /// Whether the learner has finished joining its leader.
    pub(crate) fn is_settled(&self) -> bool {
        matches!(self.stage, Stage::Serving)
    }
}
