//! Dynamic reconfiguration: the configurations that define a peer's quorums. They correspond to the
//! quorum verifier and the last seen quorum verifier in ZooKeeper's `QuorumPeer`.
//!
//! A reconfiguration is a transaction. Its configuration is *pending* on a peer from when the peer
//! logs the transaction until the peer learns that the transaction is committed. During that time,
//! every quorum (of epoch acknowledgments, histories, commits or votes) must be a quorum of both
//! the active **and** the pending configuration. After the commit, only the new configuration
//! counts. At most one reconfiguration is in flight.
//!
//! # Safety
//!
//! Suppose that transaction `r` replaces configuration `C` with `P`, and is committed by a quorum
//! of each. A prospective leader without `r` uses `C`. Any quorum of `C` includes a server that has
//! `r`, and that server's history is ahead of the leader's, so the leader cannot become
//! established. A leader that has `r` needs both quorums until it *knows* that `r` is committed.
//! From then on, no leader without `r` can become established.
//!
//! # Storage
//!
//! Differs from ZooKeeper, which writes the pending configuration to a separate `.next` file that
//! can disagree with the log after a TRUNC or a crash. Here the pending configuration is the last
//! reconfiguration in the on-disk history (snapshot and log), so truncating the history removes it.
//! The `configuration` file records that the last reconfiguration is committed, because the log
//! does not store commits. Losing that file is harmless, because the peer then merely requires both
//! quorums again.
//!
//! Source: Shraer, Reed, Malkhi, Junqueira, "Dynamic Reconfiguration of Primary/Backup Clusters"
//! (USENIX ATC 2012).

use crate::api::quorum::{PeerSet, QuorumConfig, QuorumRule};
use crate::{PeerId, Zxid};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;

/// One version of an ensemble's members and quorum rule.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Configuration {
    version: Zxid,
    quorum: QuorumConfig,
    /// The voters as a bit set, for fast majority checks. `None` for hierarchical quorums.
    majority_voters: Option<PeerSet>,
}

impl Configuration {
    /// Returns the configuration that transaction `version` creates. The initial configuration has
    /// version zero.
    pub fn new(version: Zxid, quorum: QuorumConfig) -> Configuration {
        let majority_voters = matches!(quorum.rule, QuorumRule::Majority)
            .then(|| quorum.voters.iter().copied().collect());
        Configuration {
            version,
            quorum,
            majority_voters,
        }
    }

    /// Returns the zxid of the transaction that created this configuration.
    pub fn version(&self) -> Zxid {
        self.version
    }

    /// Returns the voters, the observers and the quorum rule.
    pub fn quorum(&self) -> &QuorumConfig {
        &self.quorum
    }

    /// Whether `set` is a quorum of this configuration.
    pub fn is_quorum(&self, set: PeerSet) -> bool {
        match self.majority_voters {
            Some(voters) => set.intersection(voters).len() > voters.len() / 2,
            None => self.quorum.is_quorum(set),
        }
    }

    /// Appends the on-disk encoding to `bytes`. All integers are little-endian.
    pub(crate) fn encode(&self, bytes: &mut Vec<u8>) {
        fn write_peers(bytes: &mut Vec<u8>, peers: &BTreeSet<PeerId>) {
            bytes.push(u8::try_from(peers.len()).expect("at most 127 servers"));
            bytes.extend(peers.iter().map(|id| id.0));
        }
        bytes.extend_from_slice(&self.version.0.to_le_bytes());
        write_peers(bytes, &self.quorum.voters);
        write_peers(bytes, &self.quorum.observers);
        match &self.quorum.rule {
            QuorumRule::Majority => bytes.push(0),
            QuorumRule::Hierarchical { groups, weights } => {
                bytes.push(1);
                bytes.push(u8::try_from(groups.len()).expect("at most one group for each server"));
                for group in groups {
                    write_peers(bytes, group);
                }
                bytes.push(u8::try_from(weights.len()).expect("at most 127 servers"));
                for (id, weight) in weights {
                    bytes.push(id.0);
                    bytes.extend_from_slice(&weight.to_le_bytes());
                }
            }
        }
    }

    /// Decodes a configuration and returns it with the remaining bytes. Returns `None` if `bytes`
    /// does not start with a valid configuration.
    pub(crate) fn decode(bytes: &[u8]) -> Option<(Configuration, &[u8])> {
        let mut rest = Cursor(bytes);
        let version = Zxid(u64::from_le_bytes(rest.take()?));
        let voters = rest.read_peers()?;
        let observers = rest.read_peers()?;
        let rule = match rest.read_byte()? {
            0 => QuorumRule::Majority,
            1 => {
                let count = rest.read_byte()?;
                let groups = (0..count)
                    .map(|_| rest.read_peers())
                    .collect::<Option<_>>()?;
                let count = rest.read_byte()?;
                let weight = |rest: &mut Cursor<'_>| {
                    Some((PeerId(rest.read_byte()?), u32::from_le_bytes(rest.take()?)))
                };
                let weights: Option<BTreeMap<_, _>> =
                    (0..count).map(|_| weight(&mut rest)).collect();
                QuorumRule::Hierarchical {
                    groups,
                    weights: weights?,
                }
            }
            _ => return None,
        };
        let quorum = QuorumConfig {
            voters,
            observers,
            rule,
        };
        quorum.validate().ok()?;
        Some((Configuration::new(version, quorum), rest.0))
    }
}

/// The unread part of a byte slice.
struct Cursor<'a>(&'a [u8]);

impl Cursor<'_> {
    fn take<const N: usize>(&mut self) -> Option<[u8; N]> {
        let (taken, rest) = self.0.split_first_chunk::<N>()?;
        self.0 = rest;
        Some(*taken)
    }

    fn read_byte(&mut self) -> Option<u8> {
        self.take::<1>().map(|[byte]| byte)
    }

    /// Reads a one-byte count, followed by that many server IDs.
    fn read_peers(&mut self) -> Option<BTreeSet<PeerId>> {
        let count = self.read_byte()?;
        (0..count).map(|_| self.read_byte().map(PeerId)).collect()
    }
}

/// A peer's active configuration and, during a reconfiguration, the pending one.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Membership {
    active: Arc<Configuration>,
    pending: Option<Arc<Configuration>>,
}

impl Membership {
    /// Returns the membership before any reconfiguration.
    pub fn initial(quorum: QuorumConfig) -> Membership {
        Membership {
            active: Arc::new(Configuration::new(Zxid::ZERO, quorum)),
            pending: None,
        }
    }

    /// Returns the latest configuration that is known to be committed.
    pub fn active(&self) -> &Arc<Configuration> {
        &self.active
    }

    /// Returns the configuration that is logged but not known to be committed, if any.
    pub fn pending(&self) -> Option<&Arc<Configuration>> {
        self.pending.as_ref()
    }

    /// Whether transaction `zxid` created the pending configuration.
    pub(crate) fn is_pending(&self, zxid: Zxid) -> bool {
        self.pending
            .as_ref()
            .is_some_and(|next| next.version == zxid)
    }

    /// Whether `set` is a quorum of the active configuration and of the pending one, if any.
    pub fn is_quorum(&self, set: PeerSet) -> bool {
        self.active.is_quorum(set) && self.pending.as_ref().is_none_or(|next| next.is_quorum(set))
    }

    /// Whether acknowledgments from `set` commit transaction `zxid`. Transactions that precede the
    /// pending reconfiguration need only a quorum of the active configuration.
    pub(crate) fn commits(&self, zxid: Zxid, set: PeerSet) -> bool {
        let next = self.pending.as_ref().filter(|next| zxid >= next.version);
        self.active.is_quorum(set) && next.is_none_or(|next| next.is_quorum(set))
    }

    /// Returns the active configuration, then the pending one, if any.
    pub fn configurations(&self) -> impl Iterator<Item = &Arc<Configuration>> {
        std::iter::once(&self.active).chain(&self.pending)
    }

    /// Whether `id` is a voter in the active or the pending configuration.
    pub fn is_voter(&self, id: PeerId) -> bool {
        self.configurations()
            .any(|config| config.quorum.is_voter(id))
    }

    /// Whether `id` is an observer that the pending configuration does not promote to voter.
    pub fn is_observer(&self, id: PeerId) -> bool {
        self.active.quorum.is_observer(id) && !self.is_voter(id)
    }

    /// Whether `id` has a nonzero weight in the active or the pending configuration.
    pub(crate) fn has_weight(&self, id: PeerId) -> bool {
        self.configurations()
            .any(|config| config.quorum.weight(id) > 0)
    }

    /// Returns the voters of the active and the pending configuration.
    pub(crate) fn voters(&self) -> BTreeSet<PeerId> {
        let voters = self
            .configurations()
            .flat_map(|config| &config.quorum.voters);
        voters.copied().collect()
    }

    /// Records a logged reconfiguration. A configuration that was still pending becomes active,
    /// because a leader proposes a reconfiguration only after the previous one has committed.
    pub(crate) fn propose(&mut self, next: Arc<Configuration>) {
        if next.version <= self.active.version {
            return;
        }
        if let Some(before) = self.pending.replace(next) {
            self.active = before;
        }
    }

    /// Records that `config` is committed. Returns whether it is newer than the active one.
    pub(crate) fn activate(&mut self, config: &Arc<Configuration>) -> bool {
        let is_newer = config.version > self.active.version;
        if is_newer {
            self.active = config.clone();
            self.pending.take_if(|next| next.version <= config.version);
        }
        is_newer
    }

    /// Returns the membership to store in a snapshot taken at `zxid`. The result omits a pending
    /// configuration that is later than `zxid`.
    pub(crate) fn up_to(&self, zxid: Zxid) -> Membership {
        let mut known = self.clone();
        known.pending.take_if(|next| next.version > zxid);
        known
    }

    /// Appends the active configuration to `bytes`, followed by the pending one, if any.
    pub(crate) fn encode(&self, bytes: &mut Vec<u8>) {
        for config in self.configurations() {
            config.encode(bytes);
        }
    }

    /// Decodes the output of `encode`. Returns `None` if `bytes` is malformed.
    pub(crate) fn decode(bytes: &[u8]) -> Option<Membership> {
        let (active, rest) = Configuration::decode(bytes)?;
        let pending = match rest {
            [] => None,
            rest => {
                let (pending, rest) = Configuration::decode(rest)?;
                (rest.is_empty() && pending.version > active.version).then_some(())?;
                Some(Arc::new(pending))
            }
        };
        Some(Membership {
            active: Arc::new(active),
            pending,
        })
    }
}

/// Formats as `⟨1,5⟩ of s1 s2 s3 +s4`, where `+` marks an observer.
impl fmt::Display for Configuration {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} of", self.version)?;
        for id in &self.quorum.voters {
            write!(f, " {id}")?;
        }
        for id in &self.quorum.observers {
            write!(f, " +{id}")?;
        }
        Ok(())
    }
}

/// Formats the active configuration, then the pending one, if any.
impl fmt::Display for Membership {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.active)?;
        if let Some(next) = &self.pending {
            write!(f, ", then {next}")?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Epoch;

    /// Returns the majority configuration of `voters` that transaction ⟨1,`counter`⟩ creates.
    fn majority(counter: u32, voters: &[u8]) -> Arc<Configuration> {
        let quorum = QuorumConfig::majority(voters.iter().map(|id| PeerId(*id)));
        Arc::new(Configuration::new(Zxid::new(Epoch(1), counter), quorum))
    }

    fn set(ids: &[u8]) -> PeerSet {
        ids.iter().map(|id| PeerId(*id)).collect()
    }

    /// Returns a membership that is changing from servers 1, 2, 3 to 3, 4, 5 at zxid ⟨1,5⟩.
    fn joint() -> Membership {
        let mut membership = Membership::initial(QuorumConfig::majority([1, 2, 3].map(PeerId)));
        membership.propose(majority(5, &[3, 4, 5]));
        membership
    }

    #[test]
    fn pending_configuration_requires_both_quorums() {
        let mut membership = joint();
        assert!(
            !membership.is_quorum(set(&[1, 2])),
            "a quorum of the old configuration only"
        );
        assert!(
            !membership.is_quorum(set(&[4, 5])),
            "a quorum of the new configuration only"
        );
        assert!(membership.is_quorum(set(&[1, 3, 4])));
        assert!(membership.is_voter(PeerId(1)) && membership.is_voter(PeerId(5)));
        assert!(membership.commits(Zxid::new(Epoch(1), 4), set(&[1, 2])));
        assert!(!membership.commits(Zxid::new(Epoch(1), 5), set(&[1, 2])));
        assert!(membership.activate(&majority(5, &[3, 4, 5])));
        assert!(membership.is_quorum(set(&[4, 5])));
        assert!(!membership.is_voter(PeerId(1)));
    }

    #[test]
    fn second_reconfiguration_activates_the_first() {
        let mut membership = joint();
        membership.propose(majority(9, &[4, 5, 6]));
        assert_eq!(membership.active(), &majority(5, &[3, 4, 5]));
        assert_eq!(membership.pending(), Some(&majority(9, &[4, 5, 6])));
        assert!(
            !membership.activate(&majority(5, &[3, 4, 5])),
            "already active"
        );
        assert!(membership.activate(&majority(12, &[7])));
        assert_eq!(membership.pending(), None);
    }

    #[test]
    fn promoted_observer_votes_while_pending() {
        let mut quorum = QuorumConfig::majority([PeerId(1)]);
        quorum.observers.insert(PeerId(2));
        let mut membership = Membership::initial(quorum);
        assert!(membership.is_observer(PeerId(2)));
        membership.propose(majority(1, &[1, 2]));
        assert!(!membership.is_observer(PeerId(2)) && membership.is_voter(PeerId(2)));
    }

    #[test]
    fn only_the_complete_encoding_round_trips() {
        let mut groups = QuorumConfig::majority([1, 2, 3].map(PeerId));
        groups.observers.insert(PeerId(9));
        groups.rule = QuorumRule::Hierarchical {
            groups: vec![[1, 2].map(PeerId).into(), [PeerId(3)].into()],
            weights: [(PeerId(1), 7), (PeerId(3), 0)].into(),
        };
        let mut membership = Membership::initial(groups);
        membership.propose(majority(5, &[3, 4]));
        for membership in [membership.up_to(Zxid::ZERO), membership] {
            let mut bytes = Vec::new();
            membership.encode(&mut bytes);
            assert_eq!(Membership::decode(&bytes).as_ref(), Some(&membership));
            for cut in 0..bytes.len() {
                assert_ne!(
                    Membership::decode(&bytes[..cut]).as_ref(),
                    Some(&membership)
                );
            }
        }
    }
}
