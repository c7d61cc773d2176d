//! **Prefix consistency**: for any two servers, the committed part of one log is a prefix of the
//! committed part of the other.
//!
//! Each log entry up to the server's commit point is compared once with the committed sequence. It
//! is compared again only after a truncation or reload.
//!
//! Source: ZooKeeper TLA+ specification, `PrefixConsistency`; ZOOKEEPER-2832, 1558, 2845, 4925.

use super::CheckId::PrefixConsistency as ID;
use super::check_log::{CheckLog, ZabFacts};
use super::observed_ensemble::{ObservedEnsemble, follows};
use zab::Zxid;
use zabsim_types::{ServerId, diagnosis};

pub(super) const NAME: &str = "prefix-consistency";
pub(super) const ABOUT: &str = "of any two committed logs, one is a prefix of the other.";

/// Checks a committed entry `zxid` that follows `before` in a server's log. `index` is its position
/// in the committed sequence, or that sequence's length if it is new.
#[inline]
pub(super) fn on_committed_entry(
    ensemble: &ObservedEnsemble,
    check_log: &mut CheckLog,
    server: ServerId,
    before: Zxid,
    zxid: Zxid,
    index: usize,
) {
    let expected = ensemble.transactions.committed_before(index);
    check_log.require(ID, follows(expected, before), || {
        if index == ensemble.transactions.committed().len() {
            diagnosis!(
                CommitOutOfSequence,
                "{server} commits {zxid}, which follows {before} in its log; the committed \
                 sequence ends with {expected}"
            )
            .about(server)
            .about_zxids([zxid, before, expected])
        } else {
            diagnosis!(
                CommitOutOfSequence,
                "{server} commits {zxid}, which follows {before} \
                 in its log; everywhere else it follows {expected}"
            )
            .about(server)
            .about_zxids([zxid, before, expected])
        }
    });
}
