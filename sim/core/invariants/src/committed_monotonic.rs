//! **Monotonic commits**: a server's commit point never decreases, either while it runs or when it
//! serves again after a restart.
//!
//! This holds even after disk damage. A server serves only after synchronizing with an established
//! leader, which has every delivered transaction. Prefix consistency checks that the committed
//! sequence itself is never rewritten.
//!
//! Source: ZooKeeper TLA+ specification, `CommittedLogMonotonicity`, `MonotonicRead`.

use super::CheckId::CommittedMonotonic as ID;
use super::check_log::{CheckLog, ZabFacts};
use super::observed_ensemble::ObservedEnsemble;
use zab::Zxid;
use zabsim_types::{ServerId, diagnosis};

pub(super) const NAME: &str = "committed-monotonic";
pub(super) const ABOUT: &str = "a server's commit point never decreases.";

/// Checks that the new commit point `zxid` is not below the old one, `before`.
#[inline]
pub(super) fn on_committed(check_log: &mut CheckLog, server: ServerId, before: Zxid, zxid: Zxid) {
    check_log.require(ID, zxid >= before, || {
        diagnosis!(
            CommitPointDecreased,
            "{server}'s commit point decreases from {before} to {zxid}"
        )
        .about(server)
        .about_zxids([before, zxid])
    });
}

/// Checks that the commit point of a server that starts serving covers its earlier deliveries.
pub(super) fn on_serving(ensemble: &ObservedEnsemble, check_log: &mut CheckLog, server: ServerId) {
    let server = ensemble.server(server);
    check_log.require(ID, server.committed >= server.delivered, || {
        diagnosis!(
            CommitPointBelowDelivered,
            "{} resumes serving with commit point {}, although it has already delivered {}",
            server.id,
            server.committed,
            server.delivered
        )
        .about(server.id)
        .about_zxids([server.committed, server.delivered])
    });
}
