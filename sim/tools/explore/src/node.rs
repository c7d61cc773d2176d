//! One server: a [`Peer`] with its disk, its application and its ends of the links.
//!
//! [`Node::handle`] is a pure function of the node and an [`Event`]. It performs the peer's
//! effects, and passes the peer all inputs that the model does not delay. The clock advances only
//! when a leader times out.

use crate::bounds::Bounds;
use crate::hashing::Shared;
use crate::monitor::{Observation, Violation, quorum};
use crate::step::index;
use std::collections::VecDeque;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use xxhash_rust::xxh3::xxh3_64_with_seed;
use zab::{
    Config, Delivery, DiskOp, Effect, InjectedBugs, Input, LinkId, MemoryDisk, Message,
    Notification, Payload, Peer, PeerId, PeerState, Phase, Time, Timer, Txn, Zxid,
};
use zabsim_invariants::panics;

/// Something that happens to one server.
#[derive(Hash)]
pub(crate) enum Event {
    /// The server starts for the first time.
    Boot,
    /// The server crashes and restarts. `keeps_unsynced` is whether its unsynced appends survive.
    Crash { keeps_unsynced: bool },
    /// The election timer fires.
    ElectionTimer,
    Notification {
        from: u8,
        notification: Notification,
    },
    /// A link to the server `peer` opens. `outgoing` is true at the follower's end.
    LinkOpened {
        link: LinkId,
        peer: u8,
        outgoing: bool,
    },
    /// The open link to the server `peer` breaks.
    LinkBroken { peer: u8 },
    /// A message arrives on the open link to the server `from`.
    Message { from: u8, message: Shared<Message> },
    /// The oldest pending disk operation completes.
    Disk,
    /// The application applies the oldest delivered transaction.
    Apply,
    /// The application proposes a transaction whose payload is `number`.
    Propose { number: u8 },
    /// The leader's timeouts expire.
    Timeout,
}

/// The result of an [`Event`].
pub(crate) struct Outcome {
    /// The server afterward.
    pub(crate) node: Shared<Node>,
    pub(crate) observations: Shared<Vec<Observation>>,
    /// The election notifications that the server sent, each with its recipient.
    pub(crate) notifications: Vec<(u8, Notification)>,
}

/// The state of one server.
#[derive(Clone, Hash)]
pub(crate) struct Node {
    pub(crate) peer: Peer,
    /// The time on this server's clock.
    now: Time,
    disk: MemoryDisk,
    /// The disk operations that were issued but not performed, oldest first.
    pub(crate) disk_queue: VecDeque<DiskOp>,
    /// The application's whole state: a hash of the transactions that it has applied, in order.
    digest: u64,
    /// The transactions that were delivered but not applied, oldest first.
    pub(crate) apply_queue: VecDeque<(Arc<Txn>, Delivery)>,
    /// Whether transactions wait in `apply_queue` for an [`Event::Apply`].
    slow_apply: bool,
    /// The link to each other server that is open at this end, if any.
    pub(crate) links: [Option<LinkId>; 3],
    /// The number of times that this server has started to lead or follow, across restarts.
    pub(crate) elections: u8,
}

impl Node {
    /// Returns the server `id` with a freshly formatted disk. Its first event must be `Boot`.
    pub(crate) fn new(id: u8, bounds: &Bounds, bugs: InjectedBugs) -> Node {
        let mut config = Config::new(PeerId(id), quorum());
        config.bugs = bugs;
        // The clock does not advance during an election, so use zero delays to make the election
        // timer always due.
        config.finalize_wait_us = 0;
        config.notify_us = (0, 0);
        if bounds.snapshots {
            (config.snap_count, config.snap_retain) = (1, 1);
            config.commit_log_count = 0;
        }
        Node {
            peer: Peer::new(config),
            now: Time(0),
            disk: MemoryDisk::formatted(),
            disk_queue: VecDeque::new(),
            digest: 0,
            apply_queue: VecDeque::new(),
            slow_apply: bounds.slow_apply,
            links: [None; 3],
            elections: 0,
        }
    }

    pub(crate) fn id(&self) -> u8 {
        self.peer.id().0
    }

    pub(crate) fn is_leading(&self) -> bool {
        self.peer.role().state == PeerState::Leading
    }

    /// Whether the server takes part in an election.
    pub(crate) fn is_looking(&self) -> bool {
        self.peer.role().phase == Phase::Election
    }

    /// Whether a crash would have different results depending on the fate of unsynced appends.
    pub(crate) fn has_unsynced_appends(&self) -> bool {
        self.disk.has_unsynced_bytes()
    }

    /// Returns the result of `event`. Fails if the peer panics.
    pub(crate) fn handle(&self, event: &Event) -> Result<Outcome, Violation> {
        let mut driver = Driver {
            node: self.clone(),
            inputs: VecDeque::new(),
            observations: Vec::new(),
            notifications: Vec::new(),
        };
        panics::caught(AssertUnwindSafe(|| driver.handle(event))).map_err(|message| Violation {
            check: Violation::PANIC.to_owned(),
            code: Violation::PANIC.to_owned(),
            message: format!("s{} panics: {message}", self.id()),
        })?;
        Ok(Outcome {
            node: Shared::new(driver.node),
            observations: Shared::new(driver.observations),
            notifications: driver.notifications,
        })
    }
}

/// Handles one event, and collects what the server does.
struct Driver {
    node: Node,
    /// The application's responses that the peer has not received yet.
    inputs: VecDeque<Input>,
    observations: Vec<Observation>,
    notifications: Vec<(u8, Notification)>,
}

impl Driver {
    fn handle(&mut self, event: &Event) {
        match *event {
            Event::Boot => self.boot(),
            Event::Crash { keeps_unsynced } => {
                self.crash(keeps_unsynced);
                self.boot();
            }
            Event::ElectionTimer => self.step(Input::Timer(Timer::Election)),
            Event::Notification {
                from,
                ref notification,
            } => self.step(Input::Notification {
                from: PeerId(from),
                notification: notification.clone(),
            }),
            Event::LinkOpened {
                link,
                peer,
                outgoing,
            } => {
                self.node.links[index(peer)] = Some(link);
                let peer = PeerId(peer);
                self.step(Input::LinkOpened {
                    link,
                    peer,
                    outgoing,
                });
            }
            Event::LinkBroken { peer } => self.break_link(peer),
            Event::Message { from, ref message } => self.step(Input::Message {
                link: self.node.links[index(from)].expect("the link is open"),
                message: Message::clone(message),
            }),
            Event::Disk => self.perform_disk_op(),
            Event::Apply => self.apply(),
            Event::Propose { number } => {
                let peer = &self.node.peer;
                let epoch_start = Zxid::new(peer.role().epoch, 0);
                let zxid = peer.last_logged().max(epoch_start).next();
                let payload = Payload::from([number]);
                self.step(Input::Propose { zxid, payload });
            }
            Event::Timeout => {
                let config = self.node.peer.config();
                let ticks = config.init_limit + config.sync_limit + 1;
                self.node.now.0 += config.tick_us * u64::from(ticks);
                // Fire the timer twice, because an established leader checks its quorum only on
                // every other firing.
                self.step(Input::Timer(Timer::Tick));
                self.step(Input::Timer(Timer::Tick));
            }
        }
        self.settle();
        self.node.peer.restart_tickets();
    }

    fn boot(&mut self) {
        self.observations.push(Observation::Booted);
        self.step(Input::Boot);
    }

    fn crash(&mut self, keeps_unsynced: bool) {
        let node = &mut self.node;
        node.disk.crash(|len| if keeps_unsynced { len } else { 0 });
        node.peer = Peer::new(node.peer.config().clone());
        node.now = Time(0);
        node.disk_queue.clear();
        node.apply_queue.clear();
        node.links = [None; 3];
        let files = node.disk.durable_files();
        self.observations.push(Observation::Crashed(files));
    }

    /// Reports a broken link. If the server tries to reconnect, all of its attempts fail.
    fn break_link(&mut self, peer: u8) {
        let link = self.node.links[index(peer)].take();
        let link = link.expect("the link is open");
        self.step(Input::LinkBroken { link });
        while self.node.peer.role().state == PeerState::Following {
            self.step(Input::Timer(Timer::Tick));
            self.step(Input::ConnectFailed { peer: PeerId(peer) });
        }
    }

    /// Runs the pending inputs, deliveries and disk operations that the model does not schedule as
    /// separate steps.
    fn settle(&mut self) {
        loop {
            let node = &self.node;
            let is_booting = node.peer.role().phase == Phase::Recovery;
            let is_immediate = |op: &DiskOp| match op {
                DiskOp::Append { .. } => true,
                DiskOp::List { .. } | DiskOp::Read { .. } => !node.is_leading(),
                _ => is_booting,
            };
            if let Some(input) = self.inputs.pop_front() {
                self.step(input);
            } else if !node.apply_queue.is_empty() && (is_booting || !node.slow_apply) {
                self.apply();
            } else if node.disk_queue.front().is_some_and(is_immediate) {
                self.perform_disk_op();
            } else {
                return;
            }
        }
    }

    fn perform_disk_op(&mut self) {
        let op = self.node.disk_queue.pop_front();
        let op = op.expect("a disk operation is pending");
        let removes = matches!(
            op,
            DiskOp::Truncate { .. } | DiskOp::Delete { .. } | DiskOp::Rename { .. }
        );
        let Some(input) = self.node.disk.perform(op) else {
            return;
        };
        if let Input::DiskDone { ticket } = input {
            self.observations
                .push(Observation::DiskDone { ticket, removes });
        }
        self.step(input);
    }

    fn apply(&mut self) {
        let delivered = self.node.apply_queue.pop_front();
        let (txn, delivery) = delivered.expect("a transaction is delivered");
        self.node.digest = xxh3_64_with_seed(&txn.record, self.node.digest);
        self.observations.push(Observation::Applied {
            zxid: txn.zxid,
            digest: self.node.digest,
            committed: delivery == Delivery::Committed,
        });
        self.step(Input::Applied { zxid: txn.zxid });
    }

    /// Passes `input` to the peer, and performs its effects.
    fn step(&mut self, input: Input) {
        let (node, mut effects) = (&mut self.node, Vec::new());
        let was_looking = node.is_looking();
        node.peer.step(node.now, input, &mut effects);
        node.elections += u8::from(was_looking && !node.is_looking());
        for effect in effects {
            let observation = self.perform(effect);
            self.observations.extend(observation);
        }
    }

    /// Performs an effect, and returns what the checks observe of it, if anything.
    fn perform(&mut self, effect: Effect) -> Option<Observation> {
        let node = &mut self.node;
        match effect {
            Effect::Send { link, message } => {
                let (to, message) = (other_end(link, node.id()), Shared::new(message));
                return Some(Observation::Sent { to, link, message });
            }
            Effect::Disk(op) => {
                node.disk_queue.push_back(op.clone());
                return Some(Observation::DiskIssued(op));
            }
            Effect::Restore { zxid, chunks } => {
                node.apply_queue.clear();
                node.digest = chunks.concat().try_into().map_or(0, u64::from_le_bytes);
                return Some(Observation::Restored(zxid));
            }
            Effect::RoleChanged(role) => {
                return Some(Observation::Role(role, node.disk.durable_files()));
            }
            Effect::Fatal { reason } => return Some(Observation::Fatal(reason.to_string())),
            Effect::Note(zab::Note::Mark(_) | zab::Note::ElectionRound { .. }) => {}
            Effect::Note(note) => return Some(Observation::Note(note)),
            Effect::Notify { to, notification } => self.notifications.push((to.0, notification)),
            Effect::CloseLink { link } => {
                node.links[index(other_end(link, node.id()))].take_if(|open| *open == link);
            }
            Effect::Deliver { txn, delivery } => node.apply_queue.push_back((txn, delivery)),
            Effect::BeginSnapshot { snapshot, .. } => self.inputs.push_back(Input::SnapshotChunk {
                snapshot,
                bytes: node.digest.to_le_bytes().into(),
                last: true,
            }),
            // The model opens links and fires timers by the peer's role, and completes each
            // snapshot immediately.
            Effect::Connect { .. } | Effect::SetTimer { .. } | Effect::AbandonSnapshot { .. } => {}
            Effect::SyncDone { .. }
            | Effect::SyncLost { .. }
            | Effect::RequestReceived { .. }
            | Effect::FromLearner { .. }
            | Effect::FromLeader { .. } => unreachable!("the application sends no requests"),
        }
        None
    }
}

/// Returns the ID of the link that `follower` opens to `leader` after its latest election. The ID
/// does not depend on other servers' steps, so different orders of those steps can still reach
/// equal states.
pub(crate) fn new_link(follower: &Node, leader: u8) -> LinkId {
    let bytes = [follower.id(), leader, follower.elections, 0, 0, 0, 0, 0];
    LinkId(u64::from_le_bytes(bytes))
}

/// Returns the server that `link` connects to `server`.
fn other_end(link: LinkId, server: u8) -> u8 {
    let [follower, leader, ..] = link.0.to_le_bytes();
    if server == follower { leader } else { follower }
}
