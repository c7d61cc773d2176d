//! **Leadership** (primary uniqueness): an epoch has at most one leader, for a single term, and
//! that leader has the required quorums. A *term* is one uninterrupted period in which a server
//! leads.
//!
//! - Sending NEWLEADER requires a quorum of ACKEPOCH. Establishing the epoch requires a quorum of
//!   ACK(NEWLEADER). An established leader needs no new quorum to send NEWLEADER to a late learner,
//!   even after a reconfiguration.
//! - Only voters count, including the leader. A server with a blank disk does not count, and
//!   neither does an ACKEPOCH with epoch −1.
//! - The quorum is that of the last configuration in the leader's history. While that configuration
//!   is uncommitted, a quorum of the previous one is also required.
//! - A server that regains leadership needs a new epoch.
//! - A leader proposes nothing once it knows that it is not a voter in the active configuration.
//! - A server with weight 0 in every configuration is never established (ZOOKEEPER-498).
//!
//! Source: ZAB, DSN'11 §III (primary order needs unique epochs); ZooKeeper TLA+ specification,
//! `Leadership1` and `Leadership2`; ZOOKEEPER-335 (acceptedEpoch not persisted).

use super::CheckId::Leadership as ID;
use super::check_log::{CheckLog, ZabFacts};
use super::decode::Record;
use super::observed_ensemble::{JointQuorum, ObservedEnsemble, Server};
use std::hash::{Hash, Hasher};
use zab::{Epoch, Message, PeerId, PeerSet};
use zabsim_collections::Lookup;
use zabsim_types::cause::Diagnosis;
use zabsim_types::{ServerId, diagnosis};

pub(super) const NAME: &str = "leadership";
pub(super) const ABOUT: &str =
    "an epoch has at most one leader, which is elected once and acknowledged by a quorum.";

/// The leader of each epoch, and the acknowledgments that each leader has collected.
#[derive(Clone, Default)]
pub(super) struct Leadership {
    /// The first server to lead each epoch, and its term at that time.
    claims: Lookup<Epoch, (ServerId, u32)>,
    /// The acknowledgments that each leader received in its latest term.
    acks: Lookup<ServerId, Acks>,
}

/// The acknowledgments that one leader has received for one epoch in one leadership term.
#[derive(Clone, Default, Hash)]
struct Acks {
    term: u32,
    epoch: Epoch,
    /// The servers whose ACKEPOCH counts.
    promised: PeerSet,
    /// The servers whose ACK(NEWLEADER) counts.
    acknowledged: PeerSet,
}

impl Leadership {
    /// Hashes the state that later checks read. Omits the acknowledgments of ended terms.
    pub(super) fn hash_state(&self, ensemble: &ObservedEnsemble, state: &mut impl Hasher) {
        let Leadership { claims, acks } = self;
        claims.in_order().as_slice().hash(state);
        for server in ensemble.servers() {
            let acks = acks.get(&server.id);
            acks.filter(|acks| acks.term == server.term).hash(state);
        }
    }

    /// Records acknowledgments, and checks the quorum for a NEWLEADER.
    pub(super) fn on_sent(
        &mut self,
        ensemble: &ObservedEnsemble,
        check_log: &mut CheckLog,
        from: ServerId,
        to: ServerId,
        message: &Message,
    ) {
        match message {
            Message::AckEpoch {
                current: Some(_), ..
            } if ensemble.server(from).disk.is_initialized => {
                let offered = ensemble.server(to).learner_progress(from).offered;
                if let Some(acks) =
                    offered.and_then(|epoch| self.acks_if_current(ensemble, from, to, epoch))
                {
                    acks.promised.insert(PeerId(from.0));
                }
            }
            Message::AckNewLeader { epoch } if ensemble.server(from).disk.is_initialized => {
                if let Some(acks) = self.acks_if_current(ensemble, from, to, *epoch) {
                    acks.acknowledged.insert(PeerId(from.0));
                }
            }
            Message::NewLeader { epoch } => {
                self.check_sole_leader(ensemble, check_log, from, *epoch);
                // The leader is already established, so this NEWLEADER is for a late learner. Skip
                // the quorum check, which passed earlier, because the voters may have changed since
                // then.
                if ensemble.server(from).established == Some(*epoch) {
                    return;
                }
                let promised = self.acks(ensemble, from, *epoch).promised;
                check_quorum(ensemble, check_log, from, promised, || {
                    diagnosis!(
                        NewleaderWithoutQuorum,
                        "{from} sends NEWLEADER({epoch}) to {to} with ACKEPOCH from"
                    )
                    .about((from, to))
                });
            }
            _ => {}
        }
    }

    /// Checks the quorum and weight of a newly established leader.
    pub(super) fn on_established(
        &mut self,
        ensemble: &ObservedEnsemble,
        check_log: &mut CheckLog,
        leader: ServerId,
        epoch: Epoch,
    ) {
        self.check_sole_leader(ensemble, check_log, leader, epoch);
        let acknowledged = self.acks(ensemble, leader, epoch).acknowledged;
        check_quorum(ensemble, check_log, leader, acknowledged, || {
            diagnosis!(
                EstablishedWithoutQuorum,
                "{leader} has established epoch {epoch} with ACK(NEWLEADER) from"
            )
            .about(leader)
        });
        check_log.require(ID, ensemble.has_voting_weight(leader), || {
            diagnosis!(
                LeaderWithoutWeight,
                "{leader} has established epoch {epoch}, but has \
                 no voting weight in any configuration"
            )
            .about(leader)
        });
    }

    /// Returns the leader's acknowledgments for `epoch`, to which the caller adds a reply from
    /// `from`. Returns `None` if the reply belongs to an earlier term. That happens if LEADERINFO
    /// was delayed and the learner has not noticed the broken link.
    fn acks_if_current(
        &mut self,
        ensemble: &ObservedEnsemble,
        from: ServerId,
        leader: ServerId,
        epoch: Epoch,
    ) -> Option<&mut Acks> {
        let is_current_term =
            ensemble.server(leader).learner_progress(from).term == ensemble.server(leader).term;
        is_current_term.then(|| self.acks(ensemble, leader, epoch))
    }

    /// Returns the leader's acknowledgments for `epoch`, after resetting them if the term or epoch
    /// has changed.
    fn acks(&mut self, ensemble: &ObservedEnsemble, leader: ServerId, epoch: Epoch) -> &mut Acks {
        let term = ensemble.server(leader).term;
        let acks = self.acks.entry(leader).or_default();
        if (acks.term, acks.epoch) != (term, epoch) {
            *acks = Acks {
                term,
                epoch,
                ..Acks::default()
            };
        }
        acks
    }

    /// Checks that no other leader or term has claimed `epoch`.
    fn check_sole_leader(
        &mut self,
        ensemble: &ObservedEnsemble,
        check_log: &mut CheckLog,
        leader: ServerId,
        epoch: Epoch,
    ) {
        let claim = (leader, ensemble.server(leader).term);
        let first = *self.claims.entry(epoch).or_insert(claim);
        check_log.require(ID, first == claim, || {
            if first.0 == leader {
                diagnosis!(
                    EpochReused,
                    "{leader} leads epoch {epoch} for a second term; a new term needs a new epoch"
                )
                .about(leader)
            } else {
                diagnosis!(
                    TwoLeadersInEpoch,
                    "{leader} leads epoch {epoch}, which {} has led before; an epoch has one leader",
                    first.0
                ).about((leader, first.0))
            }
        });
    }
}

/// Checks that a proposing leader is still a voter in the configuration that it knows to be
/// committed.
#[inline]
pub(super) fn on_proposed(
    ensemble: &ObservedEnsemble,
    check_log: &mut CheckLog,
    leader: ServerId,
    record: &Record,
) {
    let (Some(config), _) = ensemble.transactions.configs_at(record.prev) else {
        return;
    };
    let in_force = ensemble.server(leader).committed >= config.version();
    let votes = config.quorum().is_voter(PeerId(leader.0));
    check_log.require(ID, votes || !in_force, || {
        diagnosis!(
            ProposalByNonVoter,
            "{leader} proposes {}, but is not a voter in the active configuration {config}",
            record.zxid
        )
        .about(leader)
        .about_zxids([record.zxid, config.version()])
    });
}

/// Checks that the leader and `acks` form a quorum. `message_start` supplies the start of the
/// violation's message.
fn check_quorum(
    ensemble: &ObservedEnsemble,
    check_log: &mut CheckLog,
    leader: ServerId,
    acks: PeerSet,
    message_start: impl Fn() -> Diagnosis,
) {
    let is_counted = |s: &Server| s.id == leader || acks.contains(PeerId(s.id.0));
    let tail = ensemble.server(leader).disk.history.durable_tail();
    check_log.require(
        ID,
        ensemble.is_quorum_for(tail, JointQuorum::WhileUncommitted, is_counted),
        || {
            message_start()
                .map_message(|start| {
                    format!(
                        "{start} {}, which is not a quorum",
                        ensemble.format_servers(is_counted)
                    )
                })
                .about(ensemble.server_ids(is_counted))
        },
    );
}
