//! The damage budget, which decides whether an ensemble can survive a given loss of durable data.
//! No protocol keeps its guarantees beyond this limit, so a failure there would prove nothing.
//!
//! # Terms
//!
//! - *Damage* is harm to durable data: a wiped (*blank*) disk, a flipped bit or a bad read.
//! - A damaged voter is *known-bad* if it can detect the damage (an empty disk, or a bad checksum
//!   in the middle of the log or in an epoch file). It then neither votes nor acknowledges.
//! - Other damage is *silent*. The server cannot distinguish a corrupt log tail from one that a
//!   crash tore, so it truncates the log. Such a voter may have lost any suffix of its history, and
//!   still votes.
//! - A voter counts as damaged until a leader has resynchronized it, no flipped bit remains, and a
//!   blank disk is durably marked as fit to vote.
//! - The *owed* transactions are those that must not be lost. They are the committed transactions,
//!   plus those that the damaged voter logged in the newest established epoch. Such a logged
//!   transaction counts because the voter's in-flight ACK may still commit it.
//!
//! # Conditions
//!
//! Damage is survivable if both conditions hold afterward:
//!
//! 1. The undamaged voters are a quorum.
//! 2. No voter that may lack an owed transaction can gather a quorum. A voter would support such a
//!    candidate if the voter is not known-bad and its (currentEpoch, last zxid) does not exceed the
//!    candidate's.
//!
//! A leader completes discovery only with a quorum in which no (currentEpoch, last zxid) exceeds
//! its own (`Leader.waitForEpochAck` in ZooKeeper 3.9). A voter that violates condition 2 can
//! therefore be elected and truncate the other logs.
//!
//! A simpler rule would require one intact voter with all owed transactions in every electing
//! quorum. That rule is equivalent only if the intact voter's currentEpoch is at least the damaged
//! voter's. For example, s1 follows the leader of epoch 3, which has proposed nothing yet, and then
//! silently loses the tail of its log. s2 is intact and complete, but still in epoch 2. s1 wins the
//! election despite its shorter log, because a higher currentEpoch normally proves that a server
//! has all earlier commits.
//!
//! Whether a server is up is irrelevant, because it can restart at any time and an election may
//! need it. Damage to an observer is always survivable.
//!
//! # Timing
//!
//! Silent damage is injected only while a server is down. A running server would keep acknowledging
//! transactions that a restart cannot recover, because recovery truncates the log at the damage.
//! Such damage is therefore deferred to the server's next crash ([`Decision::AtNextCrash`]) and
//! evaluated then.
//!
//! # Reconfiguration
//!
//! Both conditions apply to the active, the pending and the previous configuration. The previous
//! one counts because its replacement may be known only in memory, so its quorum may be needed
//! again. Condition 2 also applies to all earlier configurations. A *joiner* is a server that a
//! reconfiguration adds. It counts as damaged until its blank disk is marked as fit to vote.

use crate::environment::membership::{MembershipHistory, peers};
use std::collections::BTreeSet;
use std::fmt;
use zab::QuorumConfig;
use zabsim_collections::{CompactCollect, SortedMap};
pub(crate) use zabsim_invariants::Damage;
use zabsim_types::{ServerId, Zxid};

/// The durable state of a voter that matters for the budget.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct VoterState {
    /// The currentEpoch on disk.
    pub(crate) epoch: u32,
    /// The last logged zxid. For a damaged disk, this is the value before the damage.
    pub(crate) tail: Zxid,
    /// The damage to the voter's disk.
    pub(crate) health: Health,
}

/// The condition of a voter's disk.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum Health {
    /// All durable data is present.
    Intact,
    /// A suffix of the log may be missing, and the server cannot detect it.
    Silent,
    /// The disk is blank or fails a checksum. The server knows this and does not vote.
    KnownBad,
}

/// The reason why damage is not allowed.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Refusal {
    /// A description of the violated condition.
    pub(crate) reason: String,
}

/// Formats as `would exceed the ensemble's fault tolerance: …`.
impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "would exceed the ensemble's fault tolerance: {}",
            self.reason
        )
    }
}

/// Checks the two conditions from the module documentation for one configuration. `owed` is the
/// zxid of the last owed transaction.
pub(crate) fn survivable(
    voters: &SortedMap<ServerId, VoterState>,
    owed: Zxid,
    is_quorum: &dyn Fn(&BTreeSet<ServerId>) -> bool,
) -> Result<(), Refusal> {
    check_intact_quorum(voters, is_quorum)?;
    check_no_lossy_leader(voters, owed, is_quorum)
}

/// Checks that the undamaged voters are a quorum.
fn check_intact_quorum(
    voters: &SortedMap<ServerId, VoterState>,
    is_quorum: &dyn Fn(&BTreeSet<ServerId>) -> bool,
) -> Result<(), Refusal> {
    let ids = |intact: bool| -> BTreeSet<ServerId> {
        let chosen = voters
            .iter()
            .filter(|(_, s)| (s.health == Health::Intact) == intact);
        chosen.map(|(&id, _)| id).compact_collect()
    };
    let (undamaged, damaged) = (ids(true), ids(false));
    if damaged.is_empty() || is_quorum(&undamaged) {
        return Ok(());
    }
    Err(Refusal {
        reason: format!(
            "{} would be damaged at the same time, and {} not a quorum",
            join_names(&damaged),
            match undamaged.len() {
                0 => "the empty set is".to_string(),
                1 => format!("{} alone is", join_names(&undamaged)),
                _ => format!("{} are", join_names(&undamaged)),
            }
        ),
    })
}

/// A vote as (currentEpoch, last zxid). The server ID is omitted, so a tie can go either way.
type Vote = (u32, Zxid);

/// Checks condition 2: no voter can be elected with a log that ends before `owed`.
fn check_no_lossy_leader(
    voters: &SortedMap<ServerId, VoterState>,
    owed: Zxid,
    is_quorum: &dyn Fn(&BTreeSet<ServerId>) -> bool,
) -> Result<(), Refusal> {
    for (&candidate, voter_state) in voters {
        let Some(vote) = best_vote_without(owed, voter_state) else {
            continue;
        };
        // Any superset of a quorum is a quorum, so it suffices to check the largest possible set of
        // followers.
        let mut followers: BTreeSet<ServerId> = voters
            .iter()
            .filter(|(_, other)| worst_vote(other).is_some_and(|worst| worst <= vote))
            .map(|(&id, _)| id)
            .compact_collect();
        followers.insert(candidate);
        if is_quorum(&followers) {
            return Err(Refusal {
                reason: format!(
                    "{candidate} could lead {} in an epoch after {} with a log that ends before {owed}",
                    join_names(&followers),
                    voter_state.epoch,
                ),
            });
        }
    }
    Ok(())
}

/// Returns the best vote that a voter could cast while it lacks an owed transaction, or `None` if
/// it cannot vote in that state.
fn best_vote_without(owed: Zxid, voter_state: &VoterState) -> Option<Vote> {
    let tail = match voter_state.health {
        Health::KnownBad => return None,
        Health::Intact => voter_state.tail,
        Health::Silent => voter_state.tail.min(Zxid(owed.0.saturating_sub(1))),
    };
    (tail < owed).then_some((voter_state.epoch, tail))
}

/// Returns the worst vote that a voter could cast, or `None` if it cannot vote.
fn worst_vote(voter_state: &VoterState) -> Option<Vote> {
    match voter_state.health {
        Health::KnownBad => None,
        Health::Intact => Some((voter_state.epoch, voter_state.tail)),
        Health::Silent => Some((voter_state.epoch, Zxid::ZERO)),
    }
}

fn join_names(servers: &BTreeSet<ServerId>) -> String {
    let names: Vec<String> = servers.iter().map(ServerId::to_string).collect();
    names.join(", ")
}

fn votes_in(config: &zab::Configuration, server: ServerId) -> bool {
    config.quorum().is_voter(zab::PeerId(server.0))
}

/// The decision on a request to damage a disk.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum Decision {
    /// Inject the damage now. The budget has accounted for it.
    Inject,
    /// Defer the damage to the server's next crash, when `DamageBudget::crashed` returns it.
    AtNextCrash,
    /// The damage is not survivable and must not be injected.
    Refused(Refusal),
}

/// Tracks the servers' durable state from their notes (event reports), in order to decide at any
/// time whether damage is survivable.
#[derive(Debug)]
pub(crate) struct DamageBudget {
    memberships: MembershipHistory,
    /// The state of every server, since a reconfiguration can make any of them a voter.
    servers: SortedMap<ServerId, VoterState>,
    /// The highest committed zxid.
    committed: Zxid,
    /// The newest epoch that a quorum has acknowledged.
    established: u32,
    /// The highest zxid that a voter had logged at the time it was damaged.
    acknowledged: Zxid,
    /// Damaged voters that a leader has since resynchronized.
    resynchronized: BTreeSet<ServerId>,
    /// Voters whose blank disk is not yet known to be marked as fit to vote.
    not_fit_to_vote: BTreeSet<ServerId>,
    /// For each server, the plan indexes of the damage faults that are deferred to its next crash.
    deferred: SortedMap<ServerId, Vec<usize>>,
    /// Whether the scenario disables the budget with `[expect] data_loss = true`.
    data_loss_allowed: bool,
    /// Whether a fault has wiped any disk.
    pub(crate) has_wiped: bool,
}

impl DamageBudget {
    /// Creates the budget for an initial configuration. The joiners start with blank disks.
    pub(crate) fn new(
        first: QuorumConfig,
        joiners: impl IntoIterator<Item = ServerId>,
        data_loss_allowed: bool,
    ) -> DamageBudget {
        let voter_state = |health| VoterState {
            epoch: 0,
            tail: Zxid::ZERO,
            health,
        };
        let joiners: BTreeSet<ServerId> = joiners.into_iter().compact_collect();
        let members = first.members().map(|id| ServerId(id.0));
        let mut servers: SortedMap<ServerId, VoterState> = members
            .map(|id| (id, voter_state(Health::Intact)))
            .compact_collect();
        servers.extend(
            joiners
                .iter()
                .map(|&id| (id, voter_state(Health::KnownBad))),
        );
        DamageBudget {
            servers,
            memberships: MembershipHistory::new(first),
            committed: Zxid::ZERO,
            established: 0,
            acknowledged: Zxid::ZERO,
            resynchronized: BTreeSet::new(),
            not_fit_to_vote: joiners,
            deferred: SortedMap::new(),
            data_loss_allowed,
            has_wiped: false,
        }
    }

    /// Processes a note from a server's ZAB peer.
    pub(crate) fn observe(&mut self, server: ServerId, note: &zab::Note) {
        self.memberships.observe(note);
        match *note {
            zab::Note::Committed { zxid } => self.committed = self.committed.max(Zxid(zxid.0)),
            zab::Note::Established { epoch, .. } => {
                self.established = self.established.max(epoch.0);
                // The leader's history is now authoritative, regardless of earlier damage to its
                // disk.
                self.mark_resynchronized(server);
            }
            // The server has durably marked its blank disk as fit to vote.
            zab::Note::Mark("blank-ready") => {
                self.not_fit_to_vote.remove(&server);
            }
            zab::Note::LearnerUpToDate { learner } => self.mark_resynchronized(ServerId(learner.0)),
            zab::Note::Recovered {
                last,
                current,
                blank,
                ..
            } => {
                match blank {
                    true => self.not_fit_to_vote.insert(server),
                    false => self.not_fit_to_vote.remove(&server),
                };
                if let Some(voter_state) = self.servers.get_mut(&server) {
                    voter_state.tail = Zxid(last.0);
                    voter_state.epoch = current.0;
                    // The server recovered without an error, so it is unaware of any loss.
                    if voter_state.health == Health::KnownBad && !blank {
                        voter_state.health = Health::Silent;
                    }
                }
            }
            zab::Note::Logged { zxid }
            | zab::Note::Truncated { to: zxid }
            | zab::Note::SnapshotInstalled { zxid } => {
                if let Some(voter_state) = self.servers.get_mut(&server) {
                    voter_state.tail = Zxid(zxid.0);
                }
            }
            zab::Note::CurrentEpoch(epoch) => {
                if let Some(voter_state) = self.servers.get_mut(&server) {
                    voter_state.epoch = epoch.0;
                }
            }
            _ => {}
        }
    }

    fn mark_resynchronized(&mut self, server: ServerId) {
        if self.is_damaged(server) {
            self.resynchronized.insert(server);
        }
    }

    /// Records that a server stopped with a fatal error. If the server had silent damage, it now
    /// counts as known-bad.
    pub(crate) fn fatal(&mut self, server: ServerId) {
        if let Some(voter_state) = self.servers.get_mut(&server)
            && voter_state.health == Health::Silent
        {
            voter_state.health = Health::KnownBad;
        }
    }

    /// Records a crash and returns the faults that were deferred until then. The caller must pass
    /// each of them to `decide` again.
    pub(crate) fn crashed(&mut self, server: ServerId) -> Vec<usize> {
        self.deferred.remove(&server).unwrap_or_default()
    }

    /// Returns the damage that is still deferred, as (server, fault index).
    pub(crate) fn deferred_damage(&self) -> Vec<(ServerId, usize)> {
        let deferred = self.deferred.iter();
        deferred
            .flat_map(|(&server, faults)| faults.iter().map(move |&fault| (server, fault)))
            .collect()
    }

    /// Whether a voter counts as damaged.
    pub(crate) fn is_damaged(&self, server: ServerId) -> bool {
        let voter_state = self.servers.get(&server);
        voter_state.is_some_and(|voter_state| voter_state.health != Health::Intact)
    }

    /// Decides whether the fault with the index `fault` may damage `server`. `up` is whether the
    /// server is running. `corrupt` reports whether a flipped bit remains on a server's disk.
    pub(crate) fn decide(
        &mut self,
        fault: usize,
        server: ServerId,
        damage: Damage,
        up: bool,
        corrupt: &dyn Fn(ServerId) -> bool,
    ) -> Decision {
        self.clear_recovered(corrupt);
        if up && damage != Damage::Wipe && !self.data_loss_allowed {
            self.deferred.entry(server).or_default().push(fault);
            return Decision::AtNextCrash;
        }
        let mut after = self.servers.clone();
        let Some(voter_state) = after.get_mut(&server) else {
            return Decision::Inject;
        };
        voter_state.health = match damage {
            Damage::Wipe => Health::KnownBad,
            // A known-bad server does not regain its vote through further damage.
            Damage::Rot | Damage::BadRead => voter_state.health.max(Health::Silent),
        };
        let mut configs = self.memberships.all();
        let acknowledged = match configs.any(|(config, _)| votes_in(config, server)) {
            true => self.acknowledged.max(voter_state.tail),
            false => self.acknowledged,
        };
        if !self.data_loss_allowed
            && let Err(refusal) = self.survivable(&after, self.owed(acknowledged))
        {
            return Decision::Refused(refusal);
        }
        self.servers = after;
        self.acknowledged = acknowledged;
        self.resynchronized.remove(&server);
        if damage == Damage::Wipe {
            self.not_fit_to_vote.insert(server);
        }
        Decision::Inject
    }

    /// Checks the voter states in `after` against every configuration that some server may still
    /// consider current. A voter that lacks an owed transaction must not find a quorum in any of
    /// them, however old.
    fn survivable(
        &self,
        after: &SortedMap<ServerId, VoterState>,
        owed: Zxid,
    ) -> Result<(), Refusal> {
        // Condition 1 applies only if an election may need a quorum of the configuration.
        for (config, election_may_need_it) in self.memberships.all() {
            let voters = after.iter().filter(|(id, _)| votes_in(config, **id));
            let voters = voters
                .map(|(&id, &voter_state)| (id, voter_state))
                .compact_collect();
            let is_quorum = |set: &BTreeSet<ServerId>| config.is_quorum(peers(set.iter().copied()));
            match election_may_need_it {
                true => survivable(&voters, owed, &is_quorum)?,
                false => check_no_lossy_leader(&voters, owed, &is_quorum)?,
            }
        }
        Ok(())
    }

    /// Returns the highest owed zxid, given the highest zxid that a damaged voter has
    /// `acknowledged`. That zxid is ignored if its epoch is superseded, because the transaction is
    /// then either in the new epoch's history or will never commit.
    fn owed(&self, acknowledged: Zxid) -> Zxid {
        match acknowledged.epoch() >= self.established {
            true => self.committed.max(acknowledged),
            false => self.committed,
        }
    }

    /// Marks as intact the voters that are resynchronized, fit to vote and free of flipped bits.
    pub(crate) fn clear_recovered(&mut self, corrupt: &dyn Fn(ServerId) -> bool) {
        let (servers, not_fit_to_vote) = (&mut self.servers, &self.not_fit_to_vote);
        self.resynchronized.retain(|&server| {
            let still_damaged = not_fit_to_vote.contains(&server) || corrupt(server);
            if let (false, Some(voter_state)) = (still_damaged, servers.get_mut(&server)) {
                voter_state.health = Health::Intact;
            }
            still_damaged
        });
    }
}

#[cfg(test)]
mod tests;
