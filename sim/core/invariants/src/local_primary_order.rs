//! **Local primary order**: a leader's transactions are delivered in broadcast order, without gaps.
//!
//! A leader must number its proposals 1, 2, 3, … within the epoch that it established. A server
//! must deliver each epoch's counters consecutively.
//!
//! Source: ZAB, DSN'11 §III, "Local primary order"; ZooKeeper TLA+ specification,
//! `LocalPrimaryOrder`; ZOOKEEPER-1277 (the counter overflows into the epoch).

use super::CheckId::LocalPrimaryOrder as ID;
use super::check_log::{CheckLog, ZabFacts};
use super::observed_ensemble::ObservedEnsemble;
use std::hash::{Hash, Hasher};
use zab::{Epoch, Zxid};
use zabsim_collections::Lookup;
use zabsim_types::{ServerId, diagnosis};

pub(super) const NAME: &str = "local-primary-order";
pub(super) const ABOUT: &str =
    "a leader's transactions are numbered without gaps and delivered in that order.";

/// The state needed to check that each leader numbers its proposals consecutively.
#[derive(Clone, Default)]
pub(super) struct LocalPrimaryOrder {
    /// The last broadcast of each epoch. A deposed leader may still broadcast alongside the new
    /// one.
    last: Lookup<Epoch, Zxid>,
}

impl Hash for LocalPrimaryOrder {
    fn hash<H: Hasher>(&self, state: &mut H) {
        let LocalPrimaryOrder { last } = self;
        last.in_order().as_slice().hash(state);
    }
}

impl LocalPrimaryOrder {
    /// Checks that `zxid` is the next one in the leader's established epoch.
    pub(super) fn on_proposed(
        &mut self,
        ensemble: &ObservedEnsemble,
        check_log: &mut CheckLog,
        leader: ServerId,
        zxid: Zxid,
    ) {
        let epoch = zxid.epoch();
        let last = (self.last)
            .insert(epoch, zxid)
            .unwrap_or(Zxid::new(epoch, 0));
        let established = ensemble.server(leader).established;
        let is_established_epoch = established == Some(epoch);
        check_log.require(ID, is_established_epoch && zxid.0 == last.0 + 1, || {
            if is_established_epoch {
                diagnosis!(
                    BroadcastOutOfOrder,
                    "{leader} broadcasts {zxid} after {last}; expected ⟨{},{}⟩",
                    epoch,
                    last.counter() as u64 + 1
                )
                .about(leader)
                .about_zxids([
                    zxid,
                    last,
                    Zxid::new(epoch, last.counter().wrapping_add(1)),
                ])
            } else {
                diagnosis!(
                    BroadcastInForeignEpoch,
                    "{leader} broadcasts {zxid} but has established {}",
                    match established {
                        Some(e) => format!("epoch {e}"),
                        None => "no epoch".to_owned(),
                    }
                )
                .about(leader)
                .about_zxids([zxid])
                .with(
                    "established",
                    if established.is_some() {
                        "other"
                    } else {
                        "none"
                    },
                )
            }
        });
    }
}

/// Checks the delivery of `zxid` to a tree that was at `before`.
pub(super) fn on_delivered(check_log: &mut CheckLog, server: ServerId, before: Zxid, zxid: Zxid) {
    let in_order = if before.epoch() == zxid.epoch() {
        zxid.0 == before.0 + 1
    } else {
        zxid.counter() == 1
    };
    check_log.require(ID, in_order, || {
        diagnosis!(
            DeliveredOutOfOrder,
            "{server} delivers {zxid} after {before}, but the leader of epoch {} broadcast {} \
             before it",
            zxid.epoch(),
            Zxid(zxid.0 - 1)
        )
        .about(server)
        .about_zxids([zxid, before, Zxid(zxid.0 - 1)])
        .lacking(server, before, Zxid(zxid.0 - 1))
    });
}
