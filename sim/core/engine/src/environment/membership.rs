//! The ensemble's membership history: the configurations that have been active, and the one that is
//! pending. It is reconstructed from the events that all servers report, so it includes every
//! configuration that any one server has activated.

use std::collections::BTreeSet;
use std::sync::Arc;
use zab::{Configuration, Epoch, Note, PeerId, PeerSet, QuorumConfig, Zxid};
use zabsim_collections::CompactCollect;
use zabsim_types::ServerId;

/// The past, active and pending configurations of an ensemble.
#[derive(Clone, Debug)]
pub struct MembershipHistory {
    /// Every configuration that has been active. The current one is last.
    past: Vec<Arc<Configuration>>,
    /// The newest logged configuration that is not active but may still commit, if any.
    pending: Option<Arc<Configuration>>,
    /// The newest epoch that has a committed transaction.
    committed: Epoch,
}

impl MembershipHistory {
    /// Creates the history of a new ensemble.
    pub(crate) fn new(first: QuorumConfig) -> MembershipHistory {
        MembershipHistory {
            past: vec![Arc::new(Configuration::new(Zxid::ZERO, first))],
            pending: None,
            committed: Epoch(0),
        }
    }

    /// Processes a server's note. Returns whether the active or pending configuration changed.
    pub(crate) fn observe(&mut self, note: &Note) -> bool {
        match note {
            Note::ConfigurationPending(config) => {
                let known = self.pending.as_ref().unwrap_or(self.active());
                // Ignore a proposal whose epoch is older than that of the latest commit. A server
                // that was down may still report such a proposal after the others have truncated
                // it.
                let may_commit = config.version().epoch() >= self.committed;
                let is_newer = may_commit && config.version() > known.version();
                if is_newer {
                    self.pending = Some(config.clone());
                }
                is_newer
            }
            // A new leader activates a pending configuration in its history before the first commit
            // of its epoch. A configuration that is still pending from an older epoch is therefore
            // lost. A server that logged it must truncate it before that server can lead.
            Note::Committed { zxid } => {
                self.committed = self.committed.max(zxid.epoch());
                let lost = |next: &mut Arc<Configuration>| next.version().epoch() < zxid.epoch();
                self.pending.take_if(lost).is_some()
            }
            Note::ConfigurationActive(config) => {
                let is_newer = config.version() > self.active().version();
                if is_newer {
                    self.past.push(config.clone());
                    self.pending
                        .take_if(|next| next.version() <= config.version());
                }
                is_newer
            }
            _ => false,
        }
    }

    /// Returns the active configuration.
    pub(crate) fn active(&self) -> &Arc<Configuration> {
        self.past
            .last()
            .expect("the initial configuration is never removed")
    }

    /// Whether a reconfiguration is pending or has completed.
    pub(crate) fn was_changed(&self) -> bool {
        self.past.len() > 1 || self.pending.is_some()
    }

    /// Iterates over the active configuration and the pending one, if any.
    pub fn present(&self) -> impl Iterator<Item = &Arc<Configuration>> {
        std::iter::once(self.active()).chain(&self.pending)
    }

    /// Iterates over all past, active and pending configurations, because a lagging server may
    /// still use any of them.
    ///
    /// The flag is true if an election may need a quorum of that configuration. This applies to the
    /// active, pending and previous configurations. The previous configuration counts because its
    /// replacement may not be on any disk yet.
    pub(crate) fn all(&self) -> impl Iterator<Item = (&Arc<Configuration>, bool)> {
        let last = self.past.len().saturating_sub(2);
        let past = self.past.iter().enumerate();
        let past = past.map(move |(at, config)| (config, at >= last));
        past.chain(self.pending.iter().map(|config| (config, true)))
    }

    /// Whether `servers` are a quorum of both the active and any pending configuration.
    pub fn is_quorum(&self, servers: impl IntoIterator<Item = ServerId>) -> bool {
        let set = peers(servers);
        self.present().all(|config| config.is_quorum(set))
    }

    /// Whether `servers` are a quorum of the previous, the active and any pending configuration. If
    /// so, they can elect a leader whichever of these configurations they use.
    pub(crate) fn can_elect(&self, servers: impl IntoIterator<Item = ServerId>) -> bool {
        let set = peers(servers);
        let mut needed = self.all().filter(|(_, needed)| *needed);
        needed.all(|(config, _)| config.is_quorum(set))
    }

    /// Returns the voters of the active and pending configurations, in ID order.
    pub(crate) fn voters(&self) -> Vec<ServerId> {
        let voters: BTreeSet<ServerId> = self
            .present()
            .flat_map(|config| &config.quorum().voters)
            .map(|id| ServerId(id.0))
            .compact_collect();
        voters.into_iter().collect()
    }
}

/// Converts server IDs to a set for quorum checks.
pub(crate) fn peers(servers: impl IntoIterator<Item = ServerId>) -> PeerSet {
    servers.into_iter().map(|id| PeerId(id.0)).collect()
}

/// Iterates over the servers with IDs up to `servers` that are not members of `quorum`.
pub(crate) fn non_members(quorum: &QuorumConfig, servers: u8) -> impl Iterator<Item = ServerId> {
    let member = |id: &u8| quorum.members().any(|member| member.0 == *id);
    let others: Vec<u8> = (1..=servers).filter(|id| !member(id)).collect();
    others.into_iter().map(ServerId)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns a majority configuration of `voters` whose version is the zxid ⟨1,`counter`⟩.
    fn config(counter: u32, voters: &[u8]) -> Arc<Configuration> {
        let quorum = QuorumConfig::majority(voters.iter().map(|id| PeerId(*id)));
        Arc::new(Configuration::new(Zxid::new(Epoch(1), counter), quorum))
    }

    fn ids(servers: &[u8]) -> Vec<ServerId> {
        servers.iter().map(|id| ServerId(*id)).collect()
    }

    #[test]
    fn survivors_may_still_use_the_previous_configuration() {
        let mut memberships = MembershipHistory::new(QuorumConfig::majority([2, 4].map(PeerId)));
        memberships.observe(&Note::ConfigurationActive(config(6, &[1, 2, 4])));
        assert!(memberships.is_quorum(ids(&[1, 2])));
        assert!(!memberships.can_elect(ids(&[1, 2])));
        assert!(memberships.can_elect(ids(&[2, 4])));
        memberships.observe(&Note::ConfigurationActive(config(7, &[1, 2, 3])));
        assert!(memberships.can_elect(ids(&[1, 2])));
    }

    #[test]
    fn active_and_pending_configurations_both_need_a_quorum() {
        let mut memberships = MembershipHistory::new(QuorumConfig::majority([1, 2, 3].map(PeerId)));
        assert!(memberships.is_quorum(ids(&[1, 2])));
        let next = config(4, &[3, 4, 5]);
        assert!(memberships.observe(&Note::ConfigurationPending(next.clone())));
        assert!(!memberships.observe(&Note::ConfigurationPending(next.clone())));
        assert!(!memberships.is_quorum(ids(&[1, 2])) && !memberships.is_quorum(ids(&[4, 5])));
        assert!(memberships.is_quorum(ids(&[1, 3, 4])));
        assert_eq!(memberships.voters(), ids(&[1, 2, 3, 4, 5]));
        assert!(memberships.observe(&Note::ConfigurationActive(next)));
        assert!(memberships.is_quorum(ids(&[4, 5])));
        assert_eq!(memberships.voters(), ids(&[3, 4, 5]));
        let old = Note::ConfigurationPending(config(2, &[1]));
        assert!(
            !memberships.observe(&old),
            "a lagging server's old configuration should be ignored"
        );
        assert_eq!(
            memberships
                .all()
                .map(|(_, needed)| needed)
                .collect::<Vec<_>>(),
            [true, true]
        );
    }

    #[test]
    fn a_new_epoch_drops_a_pending_configuration_that_it_lacks() {
        let mut memberships = MembershipHistory::new(QuorumConfig::majority([1, 2, 3].map(PeerId)));
        let committed = |epoch| Note::Committed {
            zxid: Zxid::new(Epoch(epoch), 1),
        };
        memberships.observe(&committed(1));
        let lost = Note::ConfigurationPending(config(4, &[3, 4, 5]));
        assert!(memberships.observe(&lost));
        assert!(
            !memberships.observe(&committed(1)),
            "the configuration belongs to that epoch"
        );
        assert_eq!(memberships.voters(), ids(&[1, 2, 3, 4, 5]));
        assert!(memberships.observe(&committed(2)));
        assert_eq!(memberships.voters(), ids(&[1, 2, 3]));
        assert!(
            !memberships.observe(&lost),
            "read from the disk of a server that was down"
        );
        // A configuration in the new leader's history becomes active before the leader is
        // established.
        let kept = config(7, &[1, 2]);
        memberships.observe(&Note::ConfigurationActive(kept));
        assert!(!memberships.observe(&committed(3)));
        assert_eq!(memberships.voters(), ids(&[1, 2]));
    }
}
