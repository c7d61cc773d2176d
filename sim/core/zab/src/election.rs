//! Fast leader election (ZooKeeper's `FastLeaderElection`).
//!
//! A peer that has no leader is *looking*. Each looking voter first votes for itself, then switches
//! to any better [`Vote`] that it receives. Votes are ranked by epoch, zxid and server ID, and a
//! candidate with weight 0 never wins. A leader is elected once a quorum votes for it in the same
//! round and no better vote arrives during the [finalize wait](Config::finalize_wait_us). A peer
//! joins an established leader regardless of the round if a quorum, including the leader itself,
//! reports that leader.
//!
//! **Only liveness depends on the outcome.** Notifications may be lost, duplicated or reordered,
//! and two peers may elect different leaders; discovery and synchronization remain safe. For
//! liveness, peers resend their votes with exponential backoff and respond to lagging peers.
//!
//! ZooKeeper uses FIFO connections and resends its last notification on each reconnect. Datagrams
//! have no reconnect, so this module adds two rules. A peer also responds to a worse vote *from the
//! same round*, and it resets the backoff whenever another peer's vote, round or state changes.
//!
//! # Reconfiguration
//!
//! While a configuration is pending, a vote needs a quorum of both configurations. Every
//! notification carries the sender's configurations. A looking peer restarts its election when it
//! learns of a newer configuration, and responds to senders that have an older configuration. A
//! quorum of either configuration suffices to join an established leader, because the pending
//! reconfiguration may never have committed.
//!
//! # Listeners
//!
//! Observers, non-members and voters with a blank disk are *listeners*. Their logs may lack
//! committed transactions, so their votes must not count (ZOOKEEPER-2325). They follow the leader
//! that the others elect, and their notifications name [`NO_CANDIDATE`], which corresponds to
//! ZooKeeper's zxid −1.

use crate::api::membership::{Configuration, Membership};
use crate::bugs::BreakableRules;
use crate::marks::mark;
use crate::{
    Config, Effect, Epoch, InjectedBugs, Note, Notification, PeerId, PeerSet, PeerState, Time,
    Timer, Vote, Zxid,
};
use std::cmp::Ordering;
use std::collections::BTreeSet;
use std::hash::{Hash, Hasher};
use std::sync::Arc;
use zabsim_collections::SortedMap;

/// The placeholder candidate in a listener's vote.
pub(crate) const NO_CANDIDATE: PeerId = PeerId(0);

/// The vote of a peer that has no candidate.
const NO_VOTE: Vote = Vote {
    leader: NO_CANDIDATE,
    zxid: Zxid::ZERO,
    peer_epoch: Epoch(0),
};

/// The outcome of an election.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Elected {
    /// The elected leader, which may be this peer.
    pub leader: PeerId,
    /// The winning vote.
    pub vote: Vote,
}

/// The configurations that determine who may vote and what a quorum is.
#[derive(Clone, Hash, Debug)]
pub(crate) struct Configurations {
    /// This peer's own configurations. A vote needs a quorum of each.
    pub membership: Arc<Membership>,
    /// A pending configuration that another peer reported, if any. Its voters may vote, because the
    /// reconfiguration may need them in order to commit. An election needs no quorum of those
    /// voters, because the reconfiguration may never commit. A peer that is a voter only in this
    /// configuration cannot be its own candidate.
    pub reported_config: Option<Arc<Configuration>>,
}

impl Configurations {
    fn is_voter(&self, id: PeerId) -> bool {
        let reported = |config: &Arc<Configuration>| config.quorum().is_voter(id);
        self.membership.is_voter(id) || self.reported_config.as_ref().is_some_and(reported)
    }

    fn has_weight(&self, id: PeerId) -> bool {
        let reported = |config: &Arc<Configuration>| config.quorum().weight(id) > 0;
        self.membership.has_weight(id) || self.reported_config.as_ref().is_some_and(reported)
    }

    fn voters(&self) -> BTreeSet<PeerId> {
        let reported = self
            .reported_config
            .iter()
            .flat_map(|config| &config.quorum().voters);
        let mut voters = self.membership.voters();
        voters.extend(reported);
        voters
    }
}

/// A received vote, with the sender's round and state.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
struct Ballot {
    vote: Vote,
    round: u64,
    state: PeerState,
}

impl Ballot {
    fn from_notification(n: &Notification) -> Ballot {
        Ballot {
            vote: n.vote,
            round: n.round,
            state: n.state,
        }
    }

    /// Whether two ballots express the same choice (`Vote.equals`). Members of an established
    /// ensemble voted in different rounds and at different zxids, so only the leader and epoch are
    /// compared between them (ZOOKEEPER-1732, ZOOKEEPER-1805).
    fn agrees(&self, other: &Ballot, bugs: InjectedBugs) -> bool {
        let (a, b) = (&self.vote, &other.vote);
        let same = a.leader == b.leader && a.peer_epoch == b.peer_epoch;
        let looking = self.state == PeerState::Looking
            || other.state == PeerState::Looking
            || !bugs.established_votes_match_by_leader();
        same && (!looking || (a.zxid == b.zxid && self.round == other.round))
    }
}

/// One peer's election state.
#[derive(Clone, Debug)]
pub(crate) struct Election {
    id: PeerId,
    configs: Configurations,
    /// The membership sent in notifications. It excludes `Configurations::reported_config`.
    advertised: Arc<Membership>,
    finalize_wait_us: u64,
    /// The initial value of `resend_interval_us`.
    resend_min_us: u64,
    /// The maximum value of `resend_interval_us`.
    resend_max_us: u64,
    /// The election round (ZooKeeper's `logicalclock`). It is volatile and unrelated to epochs.
    round: u64,
    /// Whether an election is in progress. If not, and `state` is `Looking`, the peer is between
    /// two roles.
    running: bool,
    state: PeerState,
    /// Whether this peer's vote counts. False for a listener.
    may_vote: bool,
    /// This peer's vote for itself.
    own: Vote,
    /// The current vote, or the winning vote after the election ends.
    vote: Vote,
    /// The ballots of the current round, including this peer's.
    received: SortedMap<PeerId, Ballot>,
    /// The ballots of following and leading peers, from any round.
    established: SortedMap<PeerId, Ballot>,
    /// When the finalize wait ends. `None` while no quorum agrees with `vote`.
    finalize_at: Option<Time>,
    /// When the vote was last sent to all voters.
    broadcast_at: Time,
    /// When to resend the vote to all voters.
    resend_at: Time,
    /// The current interval between resends of the vote. It doubles with each resend.
    resend_interval_us: u64,
    /// The election timer's current deadline, or `None` if it is not set.
    timer_deadline: Option<Time>,
    bugs: InjectedBugs,
}

/// The hash omits the ballots and deadlines of an election that has ended. [`Election::start`]
/// resets them before they are read again.
impl Hash for Election {
    fn hash<H: Hasher>(&self, state: &mut H) {
        let Election {
            id,
            configs,
            advertised,
            finalize_wait_us,
            resend_min_us,
            resend_max_us,
            round,
            running,
            state: peer_state,
            may_vote,
            own,
            vote,
            received,
            established,
            finalize_at,
            broadcast_at,
            resend_at,
            resend_interval_us,
            timer_deadline,
            bugs,
        } = self;
        (id, finalize_wait_us, resend_min_us, resend_max_us, bugs).hash(state);
        (configs, advertised, round, running, peer_state).hash(state);
        (may_vote, vote).hash(state);
        if *running {
            (own, received, established, finalize_at, broadcast_at).hash(state);
            (resend_at, resend_interval_us, timer_deadline).hash(state);
        }
    }
}

impl Election {
    /// Returns an idle election, which ignores notifications until [`start`](Election::start).
    pub(crate) fn new(config: &Config) -> Election {
        let membership = Arc::new(Membership::initial(config.quorum.clone()));
        let (resend_min_us, resend_max_us) = config.notify_us;
        Election {
            id: config.id,
            advertised: membership.clone(),
            configs: Configurations {
                membership,
                reported_config: None,
            },
            finalize_wait_us: config.finalize_wait_us,
            resend_min_us,
            resend_max_us,
            round: 0,
            running: false,
            state: PeerState::Looking,
            may_vote: false,
            own: NO_VOTE,
            vote: NO_VOTE,
            received: SortedMap::new(),
            established: SortedMap::new(),
            finalize_at: None,
            broadcast_at: Time(0),
            resend_at: Time(0),
            resend_interval_us: resend_min_us,
            timer_deadline: None,
            bugs: config.bugs,
        }
    }

    /// Starts looking for a leader in a new round. `may_vote` is false if the disk is blank, which
    /// makes this peer a listener.
    pub(crate) fn start(
        &mut self,
        now: Time,
        candidate: Vote,
        may_vote: bool,
        configs: Configurations,
        out: &mut Vec<Effect>,
    ) {
        assert_eq!(candidate.leader, self.id, "a peer first votes for itself");
        self.configs = configs;
        self.running = true;
        self.state = PeerState::Looking;
        self.may_vote = may_vote && self.configs.is_voter(self.id);
        self.own = candidate;
        self.round += 1;
        self.timer_deadline = None;
        self.established.clear();
        self.enter_round(self.own_vote(), now, out);
        self.update_finalize_wait(now);
        self.arm_timer(out);
    }

    /// Handles a notification in any state. Counts the vote if this peer is looking, and may
    /// respond if the sender is looking. Returns the outcome if the election ends.
    pub(crate) fn on_notification(
        &mut self,
        now: Time,
        from: PeerId,
        n: &Notification,
        out: &mut Vec<Effect>,
    ) -> Option<Elected> {
        if self.running {
            self.respond_while_looking(now, from, n, out);
            let elected = self.tally(now, from, n, out);
            if elected.is_none() {
                self.arm_timer(out);
            }
            return elected;
        }
        if self.state != PeerState::Looking && n.state == PeerState::Looking {
            self.send(from, out);
        }
        None
    }

    /// Finalizes the vote or resends it, whichever is due. Returns the outcome if the election
    /// ends.
    pub(crate) fn on_timer(&mut self, now: Time, out: &mut Vec<Effect>) -> Option<Elected> {
        if !self.running {
            return None;
        }
        self.timer_deadline = None;
        if self.finalize_at.is_some_and(|at| at <= now) {
            return Some(self.conclude(self.vote));
        }
        if self.resend_at <= now {
            self.resend_interval_us = (self.resend_interval_us * 2).min(self.resend_max_us);
            if !self.bugs.resends_notifications() {
                self.resend_at = Time(u64::MAX);
                return None;
            }
            self.broadcast(now, out);
        }
        self.arm_timer(out);
        None
    }

    /// Ends the election, and sets the state that notifications report. `Looking` means that the
    /// peer has left a role and is not ready to vote, so it sends no notifications.
    pub(crate) fn set_state(&mut self, state: PeerState) {
        self.running = false;
        self.state = state;
    }

    /// Sets the membership to send in future notifications.
    pub(crate) fn advertise(&mut self, membership: Arc<Membership>) {
        self.advertised = membership;
    }

    /// Accepts a leader designated by its predecessor, without an election. Returns `None` if this
    /// peer is designated but may not lead. `may_vote` is as in [`start`](Election::start).
    pub(crate) fn designate(
        &mut self,
        vote: Vote,
        may_vote: bool,
        membership: Arc<Membership>,
    ) -> Option<Elected> {
        self.configs = Configurations {
            membership,
            reported_config: None,
        };
        self.may_vote = may_vote && self.configs.is_voter(self.id);
        let may_lead = vote.leader != self.id || self.may_lead();
        may_lead.then(|| self.conclude(vote))
    }

    /// Updates the vote's epoch after synchronization, so that a joining peer sees matching votes
    /// (ZOOKEEPER-1732).
    pub(crate) fn set_vote_epoch(&mut self, epoch: Epoch) {
        if self.bugs.updates_epoch_of_vote() {
            self.vote.peer_epoch = epoch;
        }
    }

    pub(crate) fn round(&self) -> u64 {
        self.round
    }

    /// Whether this peer may be a candidate. Its vote must count, and it must be a voter in its own
    /// active or pending configuration. Being a voter only in `reported_config` is not enough.
    fn may_lead(&self) -> bool {
        self.may_vote && self.configs.membership.is_voter(self.id)
    }

    /// Returns this peer's vote for itself, or `NO_VOTE` if it may not lead.
    fn own_vote(&self) -> Vote {
        if self.may_lead() { self.own } else { NO_VOTE }
    }

    /// Whether `new` outranks `old` (`totalOrderPredicate`).
    ///
    /// Differs from ZooKeeper, where a peer with weight 0 keeps its own vote if that ranks highest,
    /// and learns the outcome only after the others are leading and following.
    fn outranks(&self, new: &Vote, old: &Vote) -> bool {
        let has_weight =
            |vote: &Vote| self.configs.has_weight(vote.leader) || !self.bugs.leader_needs_weight();
        let id_before_history =
            |vote: &Vote| (!self.bugs.orders_votes_by_history()).then_some(vote.leader);
        let zxid = |vote: &Vote| self.bugs.compares_zxids_of_votes().then_some(vote.zxid);
        let key = |vote: &Vote| {
            let history = (vote.peer_epoch, zxid(vote));
            (
                has_weight(vote),
                id_before_history(vote),
                history,
                vote.leader,
            )
        };
        has_weight(new) && key(new) > key(old)
    }

    /// Sends this peer's vote to a looking sender that is a listener, or that has an older
    /// configuration, an earlier round or a worse vote.
    fn respond_while_looking(
        &self,
        now: Time,
        from: PeerId,
        n: &Notification,
        out: &mut Vec<Effect>,
    ) {
        if n.state != PeerState::Looking {
            return;
        }
        let version = |membership: &Membership| membership.active().version();
        if version(&self.advertised) > version(&n.membership) {
            return self.send(from, out);
        }
        // A peer without a candidate has no vote to report. If it responded, the sender would
        // respond in turn, and the exchange would never end.
        if !self.may_vote || self.vote.leader == NO_CANDIDATE {
            return;
        }
        let is_listener = n.vote.leader == NO_CANDIDATE;
        // A worse vote that arrives soon after a broadcast was probably sent before the sender
        // received that broadcast, so it needs no response.
        let crossed_broadcast = now.0 < self.broadcast_at.0 + self.resend_min_us;
        let worse =
            !crossed_broadcast && n.round == self.round && self.outranks(&self.vote, &n.vote);
        if is_listener || worse || n.round < self.round {
            self.send(from, out);
        }
    }

    /// Counts a notification, provided that its sender and its candidate are voters. Returns the
    /// outcome if the election ends.
    fn tally(
        &mut self,
        now: Time,
        from: PeerId,
        n: &Notification,
        out: &mut Vec<Effect>,
    ) -> Option<Elected> {
        if !self.configs.is_voter(from) || !self.configs.is_voter(n.vote.leader) {
            return None;
        }
        match n.state {
            PeerState::Looking => {
                self.tally_looking(now, from, n, out);
                None
            }
            PeerState::Following | PeerState::Leading => self.tally_established(now, from, n, out),
            PeerState::Observing => None,
        }
    }

    /// Records a looking peer's ballot, and adopts a later round or a better vote from it.
    fn tally_looking(&mut self, now: Time, from: PeerId, n: &Notification, out: &mut Vec<Effect>) {
        let better = self.outranks(&n.vote, &self.vote);
        // During the finalize wait, ignore a vote from another round unless the vote is better. A
        // peer that starts late with a higher round must not disrupt a quorum's agreement. That
        // peer joins the leader later.
        if self.finalize_at.is_some() && !better && n.round != self.round {
            mark("election-late-riser-ignored", out);
            return;
        }
        if self.finalize_at.is_some() && better && n.round >= self.round {
            mark("election-reconsidered", out);
        }
        // A peer that is a voter only in `reported_config` cannot vote for itself. While it has no
        // candidate, it may return to the sender's earlier round in order to get one. It moves to a
        // later round only if it can adopt the sender's candidate. Otherwise it could alternate
        // between two rounds and broadcast each time.
        let has_no_candidate = self.may_vote && self.vote.leader == NO_CANDIDATE;
        let needs_candidate = self.may_vote && !self.may_lead();
        match n.round.cmp(&self.round) {
            Ordering::Greater if needs_candidate && !self.outranks(&n.vote, &NO_VOTE) => return,
            Ordering::Less if !has_no_candidate => {
                mark("election-old-round-ignored", out);
                return;
            }
            Ordering::Less | Ordering::Greater => {
                mark("election-round-taken-over", out);
                self.round = n.round;
                let own = self.own_vote();
                let vote = if self.outranks(&n.vote, &own) {
                    n.vote
                } else {
                    own
                };
                self.enter_round(vote, now, out);
            }
            Ordering::Equal if better => {
                mark("election-better-vote", out);
                self.switch_vote(n.vote, now, out);
            }
            Ordering::Equal => {}
        }
        let ballot = Ballot::from_notification(n);
        if self.received.insert(from, ballot) != Some(ballot) {
            self.resend_interval_us = self.resend_min_us;
            self.resend_at = self.resend_at.min(Time(now.0 + self.resend_interval_us));
        }
        self.update_finalize_wait(now);
    }

    /// Records a following or leading peer's ballot. Ends the election and returns the outcome if
    /// that peer's leader is established.
    fn tally_established(
        &mut self,
        now: Time,
        from: PeerId,
        n: &Notification,
        out: &mut Vec<Effect>,
    ) -> Option<Elected> {
        let ballot = Ballot::from_notification(n);
        if n.round == self.round {
            self.received.insert(from, ballot);
            if self.is_established(&self.received, &ballot) {
                mark("election-outcome-heard", out);
                return Some(self.conclude(n.vote));
            }
            self.update_finalize_wait(now);
        }
        self.established.insert(from, ballot);
        if self.is_established(&self.established, &ballot) {
            if self.round != n.round {
                self.round = n.round;
                out.push(Effect::Note(Note::ElectionRound { round: n.round }));
            }
            out.push(Effect::Note(Note::Mark("election-joined-established")));
            return Some(self.conclude(n.vote));
        }
        None
    }

    /// Whether a quorum of `ballots` agrees with `ballot`, and the leader that `ballot` names is
    /// itself leading (`checkLeader`). The second condition is needed because peers may keep voting
    /// for a leader that crashed just after its election (ZOOKEEPER-480). If `ballot` names this
    /// peer, it must be from this peer's current round, because an older ballot may predate this
    /// peer's restart.
    fn is_established(&self, ballots: &SortedMap<PeerId, Ballot>, ballot: &Ballot) -> bool {
        let leader = ballot.vote.leader;
        let is_leader_confirmed = if leader == self.id {
            self.may_lead() && self.round == ballot.round
        } else {
            let leader_ballot = ballots.get(&leader);
            leader_ballot.is_some_and(|b| b.state == PeerState::Leading && b.vote.leader == leader)
                || !self.bugs.requires_leader_confirmation()
        };
        let followers = supporters(ballots, ballot, self.bugs);
        let mut configs = self.configs.membership.configurations();
        is_leader_confirmed && configs.any(|config| config.is_quorum(followers))
    }

    /// Starts, continues or cancels the finalize wait, based on the current ballots.
    fn update_finalize_wait(&mut self, now: Time) {
        let choice = Ballot {
            vote: self.vote,
            round: self.round,
            state: PeerState::Looking,
        };
        // Votes for this peer may predate the loss of its disk. In that case, the peer must not
        // lead, and waits to learn of another leader.
        let may_lead = self.vote.leader != self.id || self.may_lead();
        let decided = may_lead
            && self.configs.is_voter(self.vote.leader)
            && self
                .configs
                .membership
                .is_quorum(supporters(&self.received, &choice, self.bugs));
        let awaits_voter = !self.bugs.elects_without_missing_voters()
            && self.received.len() < self.configs.voters().len();
        let end = match awaits_voter {
            true => Time(now.0 + self.resend_max_us),
            false => Time(now.0 + self.finalize_wait_us),
        };
        self.finalize_at = decided.then(|| self.finalize_at.map_or(end, |at| at.min(end)));
    }

    /// Ends the election with `vote` as the winner.
    fn conclude(&mut self, vote: Vote) -> Elected {
        let leader = vote.leader;
        assert!(
            leader != self.id || self.may_lead(),
            "a peer must be eligible to lead before it elects itself"
        );
        let state = match leader {
            _ if leader == self.id => PeerState::Leading,
            _ if self.configs.membership.is_observer(self.id) => PeerState::Observing,
            _ => PeerState::Following,
        };
        self.vote = vote;
        self.finalize_at = None;
        self.set_state(state);
        Elected { leader, vote }
    }

    /// Discards the previous round's ballots, and broadcasts `vote` in the round `self.round`.
    fn enter_round(&mut self, vote: Vote, now: Time, out: &mut Vec<Effect>) {
        out.push(Effect::Note(Note::ElectionRound { round: self.round }));
        self.received.clear();
        self.switch_vote(vote, now, out);
    }

    /// Switches to `vote` and broadcasts it, canceling the finalize wait for the previous vote.
    fn switch_vote(&mut self, vote: Vote, now: Time, out: &mut Vec<Effect>) {
        self.vote = vote;
        self.finalize_at = None;
        self.resend_interval_us = self.resend_min_us;
        self.broadcast(now, out);
    }

    /// Records this peer's own ballot and sends it to all other voters.
    fn broadcast(&mut self, now: Time, out: &mut Vec<Effect>) {
        if self.may_vote {
            let ballot = Ballot::from_notification(&self.notification());
            self.received.insert(self.id, ballot);
        }
        for to in self.configs.voters() {
            if to != self.id {
                self.send(to, out);
            }
        }
        self.broadcast_at = now;
        self.resend_at = Time(now.0 + self.resend_interval_us);
    }

    fn send(&self, to: PeerId, out: &mut Vec<Effect>) {
        out.push(Effect::Notify {
            to,
            notification: self.notification(),
        });
    }

    /// Builds this peer's notification. A listener that is looking names no candidate, so it does
    /// not relay other peers' votes. A listener that is following names its leader. That is safe,
    /// because such a vote makes no claim about the listener's own log.
    fn notification(&self) -> Notification {
        let is_listener = self.state == PeerState::Looking && !self.may_vote;
        Notification {
            vote: if is_listener {
                self.own_vote()
            } else {
                self.vote
            },
            round: self.round,
            state: self.state,
            membership: self.advertised.clone(),
        }
    }

    /// Sets the election timer to the next resend or the end of the finalize wait, whichever is
    /// first.
    fn arm_timer(&mut self, out: &mut Vec<Effect>) {
        let at = self
            .finalize_at
            .map_or(self.resend_at, |at| at.min(self.resend_at));
        if self.timer_deadline.replace(at) == Some(at) {
            return;
        }
        out.push(Effect::SetTimer {
            timer: Timer::Election,
            at,
        });
    }
}

/// Returns the peers whose ballots agree with `choice`.
fn supporters(ballots: &SortedMap<PeerId, Ballot>, choice: &Ballot, bugs: InjectedBugs) -> PeerSet {
    let agreeing = ballots
        .iter()
        .filter(|(_, ballot)| ballot.agrees(choice, bugs));
    agreeing.map(|(from, _)| *from).collect()
}

#[cfg(test)]
mod tests;
