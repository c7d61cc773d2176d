//! A harness for a single peer. The test acts as the other peers, and sends one message at a time.

use super::{config, describe, describe_effect, s};
use std::collections::VecDeque;
use std::sync::Arc;
use zab::{
    Config, DiskOp, Effect, Epoch, Input, LinkId, MemoryDisk, Message, Notification, Peer, PeerId,
    PeerState, QuorumConfig, Time, Timer, Vote, Zxid,
};

/// Server s1 of three, with a disk and an application that respond immediately.
pub struct Solo {
    pub peer: Peer,
    pub disk: MemoryDisk,
    /// The peer's clock, in microseconds.
    pub now: u64,
    /// The transcript since the last `take_transcript`.
    pub lines: Vec<String>,
    /// The peer at the other end of each link, indexed by link ID.
    links: Vec<PeerId>,
    /// Whether disk operations are held until `release_disk`.
    pub disk_is_stuck: bool,
    /// The disk operations that are being held.
    held_ops: Vec<DiskOp>,
}

impl Solo {
    /// Boots s1 on a formatted disk. `adjust` changes the peer's settings.
    pub fn new(adjust: impl Fn(&mut Config)) -> Solo {
        Solo::with_disk(MemoryDisk::formatted(), adjust)
    }

    pub fn with_disk(disk: MemoryDisk, adjust: impl Fn(&mut Config)) -> Solo {
        let quorum = QuorumConfig::majority([1, 2, 3].map(PeerId));
        let mut config = config(1, &quorum);
        adjust(&mut config);
        let mut solo = Solo {
            peer: Peer::new(config),
            disk,
            now: 0,
            lines: Vec::new(),
            links: Vec::new(),
            disk_is_stuck: false,
            held_ops: Vec::new(),
        };
        solo.input(Input::Boot);
        solo
    }

    /// Passes an input to the peer, followed by the resulting disk and application responses.
    /// Returns the effects of all those steps.
    pub fn input(&mut self, input: Input) -> Vec<Effect> {
        let mut all = Vec::new();
        let mut inputs = VecDeque::from([input]);
        while let Some(input) = inputs.pop_front() {
            let mut effects = Vec::new();
            self.peer.step(Time(self.now), input, &mut effects);
            for effect in &effects {
                let links = &self.links;
                let peer_of = |link: LinkId| Some(links[link.0 as usize]);
                self.lines.extend(describe_effect(s(1), effect, peer_of));
                match effect {
                    Effect::Disk(op) if self.disk_is_stuck => self.held_ops.push(op.clone()),
                    Effect::Disk(op) => inputs.extend(self.disk.perform(op.clone())),
                    Effect::Deliver { txn, .. } => {
                        inputs.push_back(Input::Applied { zxid: txn.zxid });
                    }
                    _ => {}
                }
            }
            all.extend(effects);
        }
        all
    }

    /// Performs the held disk operations.
    pub fn release_disk(&mut self) {
        self.disk_is_stuck = false;
        for op in std::mem::take(&mut self.held_ops) {
            if let Some(done) = self.disk.perform(op) {
                self.input(done);
            }
        }
    }

    /// Elects this peer with the votes of s2 and s3.
    pub fn lead(&mut self) {
        for from in [2, 3] {
            self.receive_vote(from, 1, PeerState::Looking, 0);
        }
        self.now += 1_000_000;
        self.input(Input::Timer(Timer::Election));
        assert_eq!(self.peer.role().state, PeerState::Leading, "s1 was elected");
    }

    /// Passes the peer a round-1 notification in which server `from` votes for `leader`.
    fn receive_vote(&mut self, from: u8, leader: u8, state: PeerState, epoch: u32) {
        let notification = Notification {
            vote: Vote {
                leader: s(leader),
                zxid: Zxid::ZERO,
                peer_epoch: Epoch(epoch),
            },
            round: 1,
            state,
            membership: Arc::new(self.peer.membership().clone()),
        };
        let from = s(from);
        self.input(Input::Notification { from, notification });
    }

    /// Makes s2 and s3 report `leader` as established, and opens this peer's link to it.
    pub fn follow(&mut self, leader: u8, epoch: u32) -> LinkId {
        let other = if leader == 3 { 2 } else { 3 };
        self.receive_vote(other, leader, PeerState::Following, epoch);
        self.receive_vote(leader, leader, PeerState::Leading, epoch);
        assert_eq!(
            self.peer.role().leader,
            Some(s(leader)),
            "s1 joined the leader"
        );
        self.open(leader, true)
    }

    /// Opens the link on which learner `peer` connects to s1.
    pub fn accept_link_from(&mut self, peer: u8) -> LinkId {
        self.open(peer, false)
    }

    /// Opens a link between s1 and `peer`. `outgoing` is true if s1 requested the link.
    fn open(&mut self, peer: u8, outgoing: bool) -> LinkId {
        let link = LinkId(self.links.len() as u64);
        self.links.push(s(peer));
        let peer = s(peer);
        self.input(Input::LinkOpened {
            link,
            peer,
            outgoing,
        });
        link
    }

    /// Passes the peer a message from the other end of `link`, and returns the resulting effects.
    pub fn receive(&mut self, link: LinkId, message: Message) -> Vec<Effect> {
        let from = self.links[link.0 as usize];
        self.lines
            .push(format!("{from} → s1  {}", describe(&message)));
        self.input(Input::Message { link, message })
    }

    pub fn take_transcript(&mut self) -> String {
        std::mem::take(&mut self.lines).join("\n")
    }
}
