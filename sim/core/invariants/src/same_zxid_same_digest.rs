//! **Same zxid, same digest**: all trees at the same zxid are equal, whether they got there by
//! broadcast, DIFF, SNAP or replay.
//!
//! A server reports no digest while it replays the log over a fuzzy snapshot, because its tree then
//! corresponds to no single zxid.
//!
//! Source: ZooKeeper 3.6 `DataTree.compareDigest`; ZOOKEEPER-3104, 3589, 3145, 4837.

use super::CheckId::SameZxidSameDigest as ID;
use super::check_log::{CheckLog, ZabFacts};
use super::observed_ensemble::ObservedEnsemble;
use zab::Zxid;
use zabsim_types::{ServerId, diagnosis};

pub(super) const NAME: &str = "same-zxid-same-digest";
pub(super) const ABOUT: &str = "trees at the same zxid are the same on every server.";

/// Compares a server's digest at `zxid` with the first one reported for that zxid.
#[inline]
pub(super) fn on_applied(
    ensemble: &mut ObservedEnsemble,
    check_log: &mut CheckLog,
    server: ServerId,
    zxid: Zxid,
    digest: u64,
) {
    let Some(known_txn) = ensemble.transactions.get_mut(zxid) else {
        return; // the integrity check reports unknown transactions
    };
    let (first, by) = *known_txn.digest.get_or_insert((digest, server));
    check_log.require(ID, first == digest, || {
        diagnosis!(
            DigestDiffers,
            "{server}'s tree at {zxid} has the digest {digest:016x}, but {by}'s had {first:016x}"
        )
        .about((server, by))
        .about_zxids([zxid])
    });
}
