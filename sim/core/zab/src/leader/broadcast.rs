//! The broadcast phase on the leader: proposals, commits, sync barriers and leadership proofs
//! (`Leader.propose`, `Leader.tryToCommit`).
//!
//! A transaction commits once a quorum has it on disk and all earlier transactions have committed.
//! The leader counts toward that quorum only after its own fsync.
//!
//! A *sync barrier* is a pending `sync` request. A *leadership proof* is a round of pings that a
//! quorum has answered, which shows that this server was still the leader when the round began.

use super::{Barrier, Leader};
use crate::api::StepDownReason;
use crate::api::membership::Configuration;
use crate::bugs::BreakableRules;
use crate::core::{Core, Flow, RoleExit};
use crate::handler::{Handler, HandlerStage};
use crate::marks::mark;
use crate::{
    Delivery, Effect, LinkId, Message, Note, PeerId, PeerSet, QuorumConfig, ReconfigureRefusal,
    SyncId, Txn, Zxid,
};
use std::sync::Arc;

/// Broadcast.
impl Leader {
    /// Proposes the application's transaction. Drops it if this leader may not propose.
    pub(crate) fn propose(
        &mut self,
        core: &mut Core,
        zxid: Zxid,
        payload: &[u8],
        out: &mut Vec<Effect>,
    ) -> Flow {
        if self.proposals_left(core) == 0 {
            mark("proposal-refused", out);
            return Ok(());
        }
        let txn = Txn::new(zxid, core.storage.last(), payload);
        self.propose_txn(core, txn, out);
        Ok(())
    }

    /// Proposes a reconfiguration. From this transaction on, commits need quorums of both
    /// configurations.
    pub(crate) fn reconfigure(
        &mut self,
        core: &mut Core,
        zxid: Zxid,
        quorum: QuorumConfig,
        payload: &[u8],
        out: &mut Vec<Effect>,
    ) -> Flow {
        if self.proposals_left(core) == 0 {
            mark("proposal-refused", out);
            return Ok(());
        }
        assert!(
            core.membership.pending().is_none(),
            "only one reconfiguration may be pending"
        );
        let config = Configuration::new(zxid, quorum);
        let txn = Txn::reconfigure(core.storage.last(), &config, payload);
        self.propose_txn(core, txn, out);
        Ok(())
    }

    /// Checks whether a reconfiguration to `quorum` may be proposed now. Only one may be in flight.
    /// A quorum of the new configuration must also be following, because otherwise no later
    /// transaction could commit.
    ///
    /// Differs from ZooKeeper: a server that started with a blank disk counts only once its
    /// `initialized` marker is durable. A crash before then would leave the server blank and could
    /// cause a deadlock. The server would need an established leader in order to vote again, but no
    /// leader could be established without the server's vote.
    pub(crate) fn may_reconfigure(
        &self,
        core: &Core,
        quorum: &QuorumConfig,
    ) -> Result<(), ReconfigureRefusal> {
        if !self.is_established() || self.retired {
            Err(ReconfigureRefusal::NotLeading)
        } else if core.membership.pending().is_some() {
            Err(ReconfigureRefusal::InProgress)
        } else if quorum.validate().is_err()
            || !quorum.is_quorum(self.active_followers(core, false))
        {
            Err(ReconfigureRefusal::NoQuorum)
        } else {
            Ok(())
        }
    }

    /// Appends `txn` to the local log, sends it to the followers, and starts an fsync.
    fn propose_txn(&mut self, core: &mut Core, txn: Txn, out: &mut Vec<Effect>) {
        let (zxid, txn) = (txn.zxid, Arc::new(txn));
        if core.config.bugs.ends_epoch_at_last_counter() {
            assert_eq!(
                zxid,
                self.proposed.next(),
                "proposals must have consecutive zxids"
            );
        }
        self.proposed = zxid;
        out.push(Effect::Note(Note::Proposed { txn: txn.clone() }));
        core.append(txn.clone(), out);
        for (link, handler) in &mut self.handlers {
            if handler.is_forwarding() && !handler.observer {
                handler.propose(*link, &txn, core.now, out);
            }
        }
        core.storage.sync(out);
    }

    /// Returns the number of zxids left in this epoch, or 0 if this leader may not propose.
    pub(crate) fn proposals_left(&self, core: &Core) -> u32 {
        if self.is_established() && !self.retired {
            if !core.config.bugs.ends_epoch_at_last_counter() {
                return u32::MAX;
            }
            core.config.counter_max - self.proposed.counter()
        } else {
            0
        }
    }

    /// Handles a cumulative ACK (`Leader.processAck`). Ignores duplicates and zxids that were never
    /// proposed.
    pub(super) fn on_ack(
        &mut self,
        core: &mut Core,
        link: LinkId,
        zxid: Zxid,
        out: &mut Vec<Effect>,
    ) -> Flow {
        let handler = &mut self.handlers[&link];
        handler.marker_pending = false;
        if zxid.counter() == 0 || zxid > self.proposed || zxid <= handler.acked {
            return Ok(());
        }
        handler.acknowledge(zxid, self.proposed, core.now);
        core.bug_state.acks.insert(handler.peer, zxid);
        if zxid <= core.history.last_marked() {
            return Ok(());
        }
        self.commit(core, out)
    }

    /// Commits, strictly in order, the transactions that a quorum has on disk. The leader counts
    /// toward the quorum only for transactions that are durable in its own log.
    pub(super) fn commit(&mut self, core: &mut Core, out: &mut Vec<Effect>) -> Flow {
        let before = core.history.last_marked();
        let mut leader = self.me;
        while let Some(next) = core.history.next_outstanding() {
            if self.retired {
                break;
            }
            let mut ack_set = PeerSet::new();
            let bugs = core.config.bugs;
            let own_log_end = match bugs.counts_own_log_when_durable() {
                true => core.storage.durable(),
                false => core.storage.last(),
            };
            if own_log_end >= next {
                ack_set.insert(self.me);
            }
            for handler in self.handlers.values() {
                if handler.acked >= next && handler.counts_toward_quorum() {
                    ack_set.insert(handler.peer);
                }
            }
            if !bugs.forgets_acks_with_link() {
                let acks = core.bug_state.acks.iter();
                ack_set.extend(
                    acks.filter(|(_, acked)| **acked >= next)
                        .map(|(peer, _)| *peer),
                );
            }
            let half_suffices = !bugs.needs_quorum_to_commit()
                && 2 * ack_set.len() >= core.membership.voters().len();
            if !core.membership.commits(next, ack_set) && !half_suffices {
                break;
            }
            let lags = |it: &Handler| {
                it.stage == HandlerStage::UpToDate && it.counts_toward_quorum() && it.acked < next
            };
            if !bugs.commits_without_slow_followers() && self.handlers.values().any(lags) {
                break;
            }
            core.history.mark_next();
            if core.membership.is_pending(next) {
                core.note_committed(out);
                core.activate_up_to(next, out);
                leader = self.next_leader(core, next, out);
            }
        }
        let zxid = core.history.last_marked();
        if zxid == before {
            return Ok(());
        }
        core.note_committed(out);
        let announce_after = if core.config.bugs.announces_every_commit() {
            before
        } else {
            Zxid(zxid.0 - 1)
        };
        for (link, handler) in &mut self.handlers {
            if handler.is_forwarding() {
                for txn in core.history.marked_after(announce_after) {
                    handler.commit(*link, txn, leader, out);
                }
            }
        }
        core.deliver(self.delivery(), out);
        self.complete_barriers(core, out);
        if !self.retired
            && self.proposals_left(core) == 0
            && core.history.next_outstanding().is_none()
        {
            // The next transaction's counter would overflow into the epoch (ZOOKEEPER-1277).
            mark("rollover", out);
            return Err(RoleExit::StepDown(StepDownReason::CounterUsedUp));
        }
        Ok(())
    }
}

/// Reconfiguration.
impl Leader {
    /// Chooses the leader for the configuration that transaction `zxid` just activated
    /// (`Leader.getDesignatedLeader`). This server stays leader if it is a voter. Otherwise it
    /// retires. Its successor is the voter with the highest ACK, among those that have a nonzero
    /// weight and have acknowledged `zxid`. If there is no such voter, this server returns its own
    /// ID.
    pub(super) fn next_leader(&mut self, core: &Core, zxid: Zxid, out: &mut Vec<Effect>) -> PeerId {
        let config = core.membership.active().quorum();
        if config.is_voter(self.me) {
            return self.me;
        }
        mark("leader-retired", out);
        self.retired = true;
        let has_reconfiguration =
            |handler: &&Handler| handler.acked >= zxid && handler.counts_toward_quorum();
        let candidates = self.handlers.values().filter(has_reconfiguration);
        candidates
            .filter(|handler| config.weight(handler.peer) > 0)
            .max_by_key(|handler| (handler.acked, handler.peer))
            .map_or(self.me, |handler| handler.peer)
    }
}

/// Sync barriers and leadership proofs.
impl Leader {
    /// Queues a `sync` barrier, which completes after all current proposals have committed. `link`
    /// is the requesting learner's link, or `None` for the leader's own application.
    ///
    /// In ZooKeeper, a leader that has not noticed that it is deposed also answers `sync`
    /// (ZOOKEEPER-2136). If `quorum` is true, the barrier additionally waits until a quorum answers
    /// a new ping round. The answers prove that no later epoch was established before the request,
    /// so this leader has proposed every transaction that was committed by then.
    pub(crate) fn sync(
        &mut self,
        core: &mut Core,
        link: Option<LinkId>,
        id: SyncId,
        quorum: bool,
        out: &mut Vec<Effect>,
    ) -> Flow {
        if !self.is_established() {
            assert!(
                link.is_none(),
                "no learner is up to date before the leader is established"
            );
            out.push(Effect::SyncLost { id });
            return Ok(());
        }
        // Ping now instead of waiting for the next tick.
        let needs_proof = quorum && core.config.bugs.proves_quorum_sync();
        let round = needs_proof.then(|| self.ping(out));
        self.barriers.push_back(Barrier {
            link,
            id,
            zxid: core.storage.last(),
            round,
        });
        self.complete_barriers(core, out);
        Ok(())
    }

    /// Completes the barriers that are ready. A learner receives `Synced` after the commits on its
    /// link. A local barrier completes once the committed transactions have been delivered.
    pub(super) fn complete_barriers(&mut self, core: &mut Core, out: &mut Vec<Effect>) {
        if self.barriers.is_empty() {
            return;
        }
        let committed = core.history.last_marked();
        for barrier in std::mem::take(&mut self.barriers) {
            let is_ready = barrier.zxid <= committed
                && barrier
                    .round
                    .is_none_or(|round| self.is_leadership_proven(core, round, None));
            // Each requester's barriers complete in the order of its requests.
            let is_first = !self.barriers.iter().any(|other| other.link == barrier.link);
            if !(is_ready && is_first) {
                self.barriers.push_back(barrier);
                continue;
            }
            let id = barrier.id;
            match barrier.link {
                None => core.queue_barrier(id, Delivery::Committed, out),
                Some(link) => {
                    let handler = &mut self.handlers[&link];
                    handler.send(link, Message::Synced { id }, out);
                }
            }
        }
    }

    /// Whether a quorum, not counting `except`, has answered ping `round` or a later one.
    pub(super) fn is_leadership_proven(
        &self,
        core: &Core,
        round: u64,
        except: Option<PeerId>,
    ) -> bool {
        let mut answered = PeerSet::new();
        answered.insert(self.me);
        for handler in self.handlers.values() {
            let counts =
                handler.counts_toward_quorum() && handler.stage >= HandlerStage::Acknowledged;
            if counts && handler.answered_round >= round && Some(handler.peer) != except {
                answered.insert(handler.peer);
            }
        }
        core.membership.is_quorum(answered)
    }

    /// Completes the barriers whose ping round a quorum has answered. Also sends UPTODATE to each
    /// learner with a blank disk once a quorum of the other servers has confirmed this leader.
    pub(super) fn on_pong(&mut self, core: &mut Core, out: &mut Vec<Effect>) {
        if !self.is_established() {
            return;
        }
        self.complete_barriers(core, out);
        let blank: Vec<LinkId> = self
            .handlers
            .iter()
            .filter(|(_, handler)| handler.blank && handler.stage == HandlerStage::Acknowledged)
            .filter(|(_, handler)| {
                self.is_leadership_proven(core, handler.round_before_join + 1, Some(handler.peer))
            })
            .map(|(link, _)| *link)
            .collect();
        for link in blank {
            mark("blank-proof", out);
            let handler = &mut self.handlers[&link];
            // Counting the learner now is safe, because it acknowledges proposals only after its
            // `initialized` marker is durable.
            handler.blank = false;
            self.send_uptodate(link, out);
        }
    }

    /// Starts a new ping round and returns its number.
    pub(super) fn ping(&mut self, out: &mut Vec<Effect>) -> u64 {
        self.ping_round += 1;
        let round = self.ping_round;
        for (link, handler) in &mut self.handlers {
            // Skip a learner that is receiving a snapshot, because its pings would only be queued
            // until the last chunk is sent.
            if handler.is_forwarding() && handler.snapshot.is_none() {
                handler.send(*link, Message::Ping { round }, out);
            }
        }
        round
    }
}
