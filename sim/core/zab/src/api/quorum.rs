//! Quorum systems: majority and hierarchical (ZooKeeper's `QuorumMaj` and `QuorumHierarchical`).
//!
//! ZAB requires only that any two quorums intersect.

use crate::PeerId;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

/// A set of peers, stored as a bit set so that counting acknowledgments is cheap.
///
/// ```
/// use zab::{PeerId, PeerSet};
/// let mut acks = PeerSet::new();
/// acks.insert(PeerId(3));
/// acks.insert(PeerId(1));
/// assert_eq!(acks.iter().collect::<Vec<_>>(), [PeerId(1), PeerId(3)]);
/// ```
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct PeerSet(u128);

impl PeerSet {
    /// The highest valid server ID.
    pub const ID_MAX: u8 = 127;

    /// Returns the empty set.
    pub const fn new() -> PeerSet {
        PeerSet(0)
    }

    /// Adds a peer. Returns whether it was absent.
    ///
    /// # Panics
    ///
    /// Panics if `id` exceeds [`ID_MAX`](PeerSet::ID_MAX). [`QuorumConfig::validate`] rejects such
    /// IDs.
    pub const fn insert(&mut self, id: PeerId) -> bool {
        assert!(id.0 <= PeerSet::ID_MAX, "a peer ID is at most 127");
        let before = self.0;
        self.0 |= 1 << id.0;
        self.0 != before
    }

    /// Removes a peer. Returns whether it was present.
    pub const fn remove(&mut self, id: PeerId) -> bool {
        let was_present = self.contains(id);
        if was_present {
            self.0 &= !(1 << id.0);
        }
        was_present
    }

    /// Whether a peer is in the set.
    pub const fn contains(self, id: PeerId) -> bool {
        id.0 <= PeerSet::ID_MAX && self.0 >> id.0 & 1 == 1
    }

    /// Returns the number of peers in the set.
    pub const fn len(self) -> usize {
        self.0.count_ones() as usize
    }

    /// Whether the set has no peers.
    pub const fn is_empty(self) -> bool {
        self.0 == 0
    }

    /// Returns the peers that are in both sets.
    pub const fn intersection(self, other: PeerSet) -> PeerSet {
        PeerSet(self.0 & other.0)
    }

    /// Returns the peers that are in either set.
    pub const fn union(self, other: PeerSet) -> PeerSet {
        PeerSet(self.0 | other.0)
    }

    /// Iterates over the peers in ascending order of ID.
    pub fn iter(self) -> impl Iterator<Item = PeerId> {
        let mut rest = self.0;
        std::iter::from_fn(move || {
            (rest != 0).then(|| {
                let id = rest.trailing_zeros() as u8;
                rest &= rest - 1;
                PeerId(id)
            })
        })
    }
}

impl FromIterator<PeerId> for PeerSet {
    fn from_iter<I: IntoIterator<Item = PeerId>>(peers: I) -> PeerSet {
        let mut set = PeerSet::new();
        for peer in peers {
            set.insert(peer);
        }
        set
    }
}

impl Extend<PeerId> for PeerSet {
    fn extend<I: IntoIterator<Item = PeerId>>(&mut self, peers: I) {
        for peer in peers {
            self.insert(peer);
        }
    }
}

impl fmt::Debug for PeerSet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_set().entries(self.iter()).finish()
    }
}

/// The members of an ensemble and its quorum rule.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct QuorumConfig {
    /// The servers that vote. Must not be empty.
    pub voters: BTreeSet<PeerId>,
    /// The servers that replicate the log without voting. Must be disjoint from `voters`.
    pub observers: BTreeSet<PeerId>,
    /// Decides which sets of voters are quorums.
    pub rule: QuorumRule,
}

/// The rule that decides whether a set of voters is a quorum.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum QuorumRule {
    /// More than half of the voters.
    Majority,
    /// A set must hold more than half of the weight in more than half of the groups. Groups with a
    /// total weight of zero are ignored. A single group gives a weighted majority.
    Hierarchical {
        /// The groups of voters. Every voter must be in exactly one.
        groups: Vec<BTreeSet<PeerId>>,
        /// The weight of each voter. A voter without an entry has weight 1.
        weights: BTreeMap<PeerId, u32>,
    },
}

impl QuorumConfig {
    /// Returns an ensemble of `voters` with majority quorums and no observers.
    pub fn majority(voters: impl IntoIterator<Item = PeerId>) -> QuorumConfig {
        QuorumConfig {
            voters: voters.into_iter().collect(),
            observers: BTreeSet::new(),
            rule: QuorumRule::Majority,
        }
    }

    /// Checks that the configuration is valid. The error describes the first problem found.
    pub fn validate(&self) -> Result<(), String> {
        if self.voters.is_empty() {
            return Err("an ensemble needs at least one voter".into());
        }
        for id in self.members() {
            if id.0 == 0 || id.0 > PeerSet::ID_MAX {
                return Err(format!("{id}: a server ID must be from 1 to 127"));
            }
        }
        if let Some(id) = self.voters.intersection(&self.observers).next() {
            return Err(format!("{id} is both a voter and an observer"));
        }
        if let QuorumRule::Hierarchical { groups, weights } = &self.rule {
            self.validate_groups(groups, weights)?;
        }
        Ok(())
    }

    fn validate_groups(
        &self,
        groups: &[BTreeSet<PeerId>],
        weights: &BTreeMap<PeerId, u32>,
    ) -> Result<(), String> {
        for id in &self.voters {
            let in_groups = groups.iter().filter(|group| group.contains(id)).count();
            if in_groups != 1 {
                return Err(format!(
                    "{id} is in {in_groups} groups; a voter must be in exactly one"
                ));
            }
        }
        if let Some(id) = groups.iter().flatten().find(|id| !self.is_voter(**id)) {
            return Err(format!("{id} is in a group but is not a voter"));
        }
        if let Some(id) = weights.keys().find(|id| !self.is_voter(**id)) {
            return Err(format!("{id} has a weight but is not a voter"));
        }
        if self.voters.iter().all(|id| self.weight(*id) == 0) {
            return Err("every voter has weight 0, so no quorum is possible".into());
        }
        Ok(())
    }

    /// Whether `set` is a quorum. Peers that are not voters are ignored.
    pub fn is_quorum(&self, set: PeerSet) -> bool {
        match &self.rule {
            QuorumRule::Majority => {
                let counted = self.voters.iter().filter(|id| set.contains(**id)).count();
                counted > self.voters.len() / 2
            }
            QuorumRule::Hierarchical { groups, .. } => {
                let (mut weighted_groups, mut groups_with_majority) = (0usize, 0usize);
                for group in groups {
                    let (mut total, mut counted) = (0u64, 0u64);
                    for id in group {
                        let weight = u64::from(self.weight(*id));
                        total += weight;
                        counted += if set.contains(*id) { weight } else { 0 };
                    }
                    weighted_groups += usize::from(total > 0);
                    groups_with_majority += usize::from(counted > total / 2);
                }
                groups_with_majority > weighted_groups / 2
            }
        }
    }

    /// Whether `id` is a voter.
    pub fn is_voter(&self, id: PeerId) -> bool {
        self.voters.contains(&id)
    }

    /// Whether `id` is an observer.
    pub fn is_observer(&self, id: PeerId) -> bool {
        self.observers.contains(&id)
    }

    /// Returns the weight of `id`'s vote, which is 0 for observers and non-members.
    pub fn weight(&self, id: PeerId) -> u32 {
        match &self.rule {
            _ if !self.is_voter(id) => 0,
            QuorumRule::Majority => 1,
            QuorumRule::Hierarchical { weights, .. } => weights.get(&id).copied().unwrap_or(1),
        }
    }

    /// Iterates over the voters and then the observers, each in ascending order of ID.
    pub fn members(&self) -> impl Iterator<Item = PeerId> {
        self.voters.iter().chain(&self.observers).copied()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn peers(ids: &[u8]) -> PeerSet {
        ids.iter().map(|id| PeerId(*id)).collect()
    }

    /// Returns a configuration with these groups of server IDs. `weights` pairs an ID with its
    /// weight.
    fn hierarchical(groups: &[&[u8]], weights: &[(u8, u32)]) -> QuorumConfig {
        let groups: Vec<BTreeSet<PeerId>> = groups
            .iter()
            .map(|group| group.iter().map(|id| PeerId(*id)).collect())
            .collect();
        QuorumConfig {
            voters: groups.iter().flatten().copied().collect(),
            observers: BTreeSet::new(),
            rule: QuorumRule::Hierarchical {
                groups,
                weights: weights.iter().map(|(id, w)| (PeerId(*id), *w)).collect(),
            },
        }
    }

    #[test]
    fn a_majority_is_more_than_half() {
        let four = QuorumConfig::majority([1, 2, 3, 4].map(PeerId));
        assert!(
            !four.is_quorum(peers(&[1, 2])),
            "half is not more than half"
        );
        assert!(four.is_quorum(peers(&[1, 2, 4])));
        assert!(
            !four.is_quorum(peers(&[1, 2, 9, 10])),
            "non-members do not count"
        );
        assert!(QuorumConfig::majority([PeerId(7)]).is_quorum(peers(&[7])));
    }

    #[test]
    fn groups_need_more_than_half_of_their_weight_and_more_than_half_of_the_groups() {
        let nine = hierarchical(&[&[1, 2, 3], &[4, 5, 6], &[7, 8, 9]], &[]);
        assert!(nine.is_quorum(peers(&[1, 2, 4, 5])), "four of nine suffice");
        assert!(
            !nine.is_quorum(peers(&[1, 2, 3, 4, 7])),
            "a majority of only one group"
        );
        let weighted = hierarchical(&[&[1, 2, 3]], &[(1, 3), (2, 1), (3, 1)]);
        assert!(weighted.is_quorum(peers(&[1])), "3 of 5");
        assert!(!weighted.is_quorum(peers(&[2, 3])), "2 of 5");
    }

    #[test]
    fn zero_weight_group_is_ignored() {
        let config = hierarchical(&[&[1, 2, 3], &[4, 5]], &[(4, 0), (5, 0)]);
        assert_eq!(config.validate(), Ok(()));
        assert!(config.is_quorum(peers(&[1, 2])));
        assert!(!config.is_quorum(peers(&[1, 4, 5])));
        assert_eq!(config.weight(PeerId(4)), 0);
    }

    /// Checks the only property that ZAB needs, exhaustively over all pairs of voter sets.
    #[test]
    fn any_two_quorums_intersect() {
        let configs = [
            QuorumConfig::majority([1, 2, 3, 4, 5].map(PeerId)),
            QuorumConfig::majority([1, 2, 3, 4].map(PeerId)),
            hierarchical(&[&[1, 2, 3], &[4, 5, 6]], &[]),
            hierarchical(&[&[1, 2], &[3, 4], &[5]], &[(1, 2), (2, 0)]),
            hierarchical(&[&[1, 2, 3, 4, 5]], &[(1, 4), (5, 2)]),
        ];
        for config in &configs {
            config.validate().unwrap();
            let sets: Vec<PeerSet> = (0..1u128 << 7).map(PeerSet).collect();
            let quorums: Vec<&PeerSet> = sets.iter().filter(|s| config.is_quorum(**s)).collect();
            assert!(!quorums.is_empty());
            for a in &quorums {
                for b in &quorums {
                    let both = config
                        .voters
                        .iter()
                        .any(|id| a.contains(*id) && b.contains(*id));
                    assert!(both, "{a:?} and {b:?} under {config:?}");
                }
            }
        }
    }

    #[test]
    fn invalid_configuration_is_rejected() {
        let error = |config: &QuorumConfig| config.validate().unwrap_err();
        assert!(error(&QuorumConfig::majority([])).contains("at least one voter"));
        assert!(error(&QuorumConfig::majority([PeerId(0)])).contains("from 1 to 127"));
        assert!(error(&QuorumConfig::majority([PeerId(200)])).contains("s200"));
        let mut both = QuorumConfig::majority([PeerId(1)]);
        both.observers.insert(PeerId(1));
        assert!(error(&both).contains("both a voter and an observer"));
        let mut invalid = hierarchical(&[&[1, 2], &[2, 3]], &[]);
        assert!(error(&invalid).contains("s2 is in 2 groups"));
        invalid = hierarchical(&[&[1, 2]], &[(1, 0), (2, 0)]);
        assert!(error(&invalid).contains("weight 0"));
        invalid = hierarchical(&[&[1, 2]], &[(9, 1)]);
        assert!(error(&invalid).contains("s9 has a weight"));
    }

    #[test]
    fn peer_set_operations() {
        let mut set = PeerSet::new();
        assert!(set.is_empty());
        assert!(set.insert(PeerId(127)) && !set.insert(PeerId(127)));
        assert!(set.contains(PeerId(127)) && !set.contains(PeerId(255)));
        assert!(set.remove(PeerId(127)) && !set.remove(PeerId(127)));
        assert_eq!(
            peers(&[5, 1])
                .union(peers(&[2]))
                .intersection(peers(&[1, 2, 9])),
            peers(&[1, 2])
        );
        assert_eq!(format!("{:?}", peers(&[3, 1])), "{s1, s3}");
        assert_eq!(peers(&[1, 2]).len(), 2);
    }
}
