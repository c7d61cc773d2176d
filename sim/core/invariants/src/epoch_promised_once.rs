//! **An epoch is promised once**: a promise of epoch e counts toward a quorum only if its sender
//! has not promised e or a later epoch before.
//!
//! A promise is an ACKEPOCH that carries the sender's currentEpoch, or a leader's own LEADERINFO.
//! All LEADERINFO messages of one leadership term are a single promise.
//!
//! If one server counted twice, two leaders could both get a quorum for the same epoch. That needs
//! a rare schedule, so the check looks for the repeated promise instead. Any broken link can expose
//! it, because the follower reconnects and is offered the same epoch again.
//!
//! Promises from a blank server do not count, so it may repeat them. After disk damage, a server is
//! bound only by the epoch that it reads when it restarts. If its reads are corrupt, no earlier
//! promise binds it.
//!
//! Source: ZAB, DSN'11 §IV, phase 1; ZooKeeper 3.9 `Leader.getEpochToPropose` (the leader accepts
//! its own epoch) and `Learner.registerWithLeader` (a reply of −1 does not count); ZOOKEEPER-335.

use super::CheckId::EpochPromisedOnce as ID;
use super::check_log::CheckLog;
use super::observed_ensemble::ObservedEnsemble;
use std::hash::{Hash, Hasher};
use zab::{Epoch, Message};
use zabsim_collections::Lookup;
use zabsim_types::cause::Diagnosis;
use zabsim_types::{ServerId, diagnosis};

pub(super) const NAME: &str = "epoch-promised-once";
pub(super) const ABOUT: &str =
    "a server counts toward at most one leader's quorum per epoch, in increasing epoch order.";

/// The highest epoch that a server has promised, across restarts.
#[derive(Clone, Copy)]
struct Promise {
    epoch: Epoch,
    /// The leader that received the promise.
    to: ServerId,
    /// The leadership term in which a leader made the promise to itself. `None` for a learner.
    own_term: Option<u32>,
}

/// The highest promise of each server.
#[derive(Clone, Default)]
pub(super) struct EpochPromisedOnce {
    promised: Lookup<ServerId, Promise>,
}

impl EpochPromisedOnce {
    /// Hashes the state that later checks read. Omits each promise's recipient, which is used only
    /// in a violation's message.
    pub(super) fn hash_state(&self, ensemble: &ObservedEnsemble, state: &mut impl Hasher) {
        let EpochPromisedOnce { promised } = self;
        for server in ensemble.servers() {
            let promise = promised.get(&server.id);
            promise.map(|it| (it.epoch, it.own_term)).hash(state);
        }
    }

    /// Checks `message` if it is a promise.
    pub(super) fn on_sent(
        &mut self,
        ensemble: &ObservedEnsemble,
        check_log: &mut CheckLog,
        from: ServerId,
        to: ServerId,
        message: &Message,
    ) {
        match message {
            Message::LeaderInfo { epoch } => {
                let promise = Promise {
                    epoch: *epoch,
                    to: from,
                    own_term: Some(ensemble.server(from).term),
                };
                self.on_promise(ensemble, check_log, from, promise);
            }
            Message::AckEpoch {
                current: Some(_), ..
            } => {
                let Some(epoch) = ensemble.server(to).learner_progress(from).offered else {
                    return; // durability-before-ack reports this
                };
                let promise = Promise {
                    epoch,
                    to,
                    own_term: None,
                };
                self.on_promise(ensemble, check_log, from, promise);
            }
            _ => {}
        }
    }

    /// Records a promise by `from`, and checks that its epoch is higher than any that `from`
    /// promised before.
    fn on_promise(
        &mut self,
        ensemble: &ObservedEnsemble,
        check_log: &mut CheckLog,
        from: ServerId,
        promise: Promise,
    ) {
        let Promise {
            epoch,
            to,
            own_term,
        } = promise;
        let before = self.promised.get(&from).copied();
        let is_same_term = own_term.is_some()
            && before.is_some_and(|b| b.own_term == own_term && b.epoch == epoch);
        let is_new_epoch = before.is_none_or(|before| before.epoch < epoch);
        if is_new_epoch {
            self.promised.insert(from, promise);
        }
        if !ensemble.server(from).disk.is_initialized {
            return;
        }
        check_log.require(ID, is_new_epoch || is_same_term, || {
            let Some(before) = before else {
                return Diagnosis::default();
            };
            diagnosis!(
                EpochPromisedTwice,
                "{from} promises epoch {epoch} to {to} and counts toward its quorum, but already \
                 promised epoch {} to {}",
                before.epoch,
                before.to
            )
            .about((from, to, before.to))
        });
    }

    /// Lowers the recorded promise of a server that starts from a newly damaged disk.
    pub(super) fn on_booting(&mut self, ensemble: &ObservedEnsemble, server: ServerId) {
        let s = ensemble.server(server);
        if !s.damaged_since_boot {
            return;
        }
        let found = s.disk.accepted.filter(|_| !s.has_bad_reads);
        match (found, self.promised.get_mut(&server)) {
            (Some(found), Some(promise)) => promise.epoch = promise.epoch.min(found),
            _ => {
                self.promised.remove(&server);
            }
        }
    }
}
