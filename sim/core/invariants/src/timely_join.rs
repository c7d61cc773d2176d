//! **Timely join**: a healthy server catches up and serves if it has clear paths to an established
//! leader and a quorum of that leader's followers. A server learns of a leader only from a quorum.
//!
//! If the server began to look for a leader under these conditions, its first attempt must succeed,
//! whatever the other servers do. Otherwise it may first have to resend its vote and wait for one
//! attempt with an obsolete leader to fail. That bound applies only while the other servers are
//! silent, because one of them could be that leader.
//!
//! Source: `initLimit` in ZooKeeper's administrator's guide; `FastLeaderElection.lookForLeader`,
//! `LearnerHandler.run`. ZOOKEEPER-1732 and ZOOKEEPER-1805 keep a server from joining.

use super::CheckId::TimelyJoin as ID;
use super::check_log::CheckLog;
use super::health::Sample;
use zab::PeerState;
use zabsim_types::{ServerId, Time, diagnosis};

pub(super) const NAME: &str = "timely-join";
pub(super) const ABOUT: &str =
    "a healthy server that can reach an established leader and its quorum serves in time.";

/// Checks `server`, which does not serve, against the established `leader`.
pub(super) fn on_sample(
    sample: &Sample<'_>,
    check_log: &mut CheckLog,
    server: ServerId,
    leader: ServerId,
) {
    let Some((quorum, reachable_since)) = reachable_quorum(sample, server, leader) else {
        return;
    };
    let (timing, times) = (sample.timing, sample.times(server));
    let (since, limit_us) = match times.looking_since {
        Some(began) if began > reachable_since => (began, timing.attempt_us()),
        _ => {
            let since = reachable_since.max(times.served_until);
            let since = since.max(sample.heard_outsider_at(server, &quorum));
            let obsolete_us = timing.finalize_wait_us + timing.failed_attempt_us();
            let backoff_us = sample.backoff_us(server, since);
            (since, backoff_us + obsolete_us + timing.attempt_us())
        }
    };
    check_log.require(ID, !sample.is_overdue(since, limit_us), || {
        diagnosis!(
            JoinOverdue,
            "{server} does not serve, although it has been able to reach the leader {leader} and \
             its quorum since {since}; joining takes at most {} ms",
            limit_us / 1_000
        )
        .about((server, leader))
    });
}

/// Returns `leader` and its followers that `server` can reach, and since when all of them have been
/// healthy, serving and reachable. Returns `None` if they are no quorum or lack the leader.
fn reachable_quorum(
    sample: &Sample<'_>,
    server: ServerId,
    leader: ServerId,
) -> Option<(Vec<ServerId>, Time)> {
    let (mut quorum, mut since) = (Vec::new(), sample.healthy_since(server)?);
    let reachable_since = |voter: ServerId| {
        let role = sample.ensemble.server(voter).role?;
        let supports = sample.serves_under(voter) == Some(leader)
            && role.state != PeerState::Observing
            && sample.is_voter(voter);
        // A vote from before the voter served may still be in flight.
        let changed_at = sample.times(voter).role_changed_at;
        let serving_since = supports.then(|| changed_at.plus(sample.timing.link_us))?;
        let healthy_since = serving_since.max(sample.healthy_since(voter)?);
        Some(healthy_since.max(sample.connected_since(server, voter)?))
    };
    for voter in sample.servers() {
        if let Some(reachable_since) = reachable_since(voter) {
            quorum.push(voter);
            since = since.max(reachable_since);
        }
    }
    let can_join = quorum.contains(&leader) && sample.is_quorum(quorum.iter().copied());
    can_join.then_some((quorum, since))
}
