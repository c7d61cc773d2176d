//! **Timely election**: a quorum of healthy servers with clear paths between them establishes a
//! leader, without waiting for the faults of the other servers to end.
//!
//! The other servers must be silent, because a slow or partly connected server can win every
//! election and then fail to lead. There are two bounds, and each begins with the time until every
//! server has resent its vote:
//!
//! - If all voters of the group are looking, one of them decides after one exchange of votes per
//!   server and the finalize wait.
//! - A leader is established after at most one failed attempt per server, and one more to leave the
//!   previous roles. A server can spoil an attempt with a vote or epoch from before the group
//!   formed, or by entering the election late.
//!
//! Source: ZooKeeper's guarantee that the service is available while a majority of servers can
//! communicate; `FastLeaderElection.lookForLeader`.

use super::CheckId::TimelyElection as ID;
use super::check_log::CheckLog;
use super::health::Sample;
use zab::Phase;
use zabsim_types::{ServerId, Time, diagnosis};

pub(super) const NAME: &str = "timely-election";
pub(super) const ABOUT: &str =
    "a healthy, connected quorum establishes a leader in time while the other servers are silent.";

/// Checks the group of `server`, which does not serve.
pub(super) fn on_sample(sample: &Sample<'_>, check_log: &mut CheckLog, server: ServerId) {
    let Some((group, since)) = leaderless_quorum(sample, server) else {
        return;
    };
    let (timing, size) = (sample.timing, group.len() as u64);
    let backoff_us = |since| {
        let backoffs = group.iter().map(|it| sample.backoff_us(*it, since));
        backoffs.max().unwrap_or(0)
    };
    let names = || sample.ensemble.format_servers(|it| group.contains(&it.id));
    let vote_us = (size + 1) * (timing.notify_us.0 + 2 * timing.link_us) + timing.finalize_wait_us;

    let mut voters = group.iter().filter(|it| sample.is_voter(**it));
    let all_looking_since = voters.try_fold(since, |since, voter| {
        let is_looking = sample.phase(*voter) == Some(Phase::Election);
        is_looking.then(|| since.max(sample.times(*voter).role_changed_at))
    });
    if let Some(since) = all_looking_since {
        let limit_us = backoff_us(since) + vote_us;
        check_log.require(ID, !sample.is_overdue(since, limit_us), || {
            diagnosis!(
                ElectionUndecided,
                "a healthy, connected quorum ({}) has been voting since {since}, but an election \
                 takes at most {} ms",
                names(),
                limit_us / 1_000
            )
            .about(&group)
        });
    }

    let failures_us = (size + 1) * (timing.failed_attempt_us() + vote_us);
    let limit_us = backoff_us(since) + failures_us + vote_us + timing.attempt_us();
    check_log.require(ID, !sample.is_overdue(since, limit_us), || {
        diagnosis!(
            LeaderOverdue,
            "a healthy, connected quorum ({}) has had no leader since {since}, but establishing \
             one takes at most {} ms",
            names(),
            limit_us / 1_000
        )
        .about(&group)
    });
}

/// Returns a group of healthy, connected servers that includes `first`, and since when the group
/// has had no leader and no contact with other servers. Returns `None` if the group has a leader or
/// is no quorum.
fn leaderless_quorum(sample: &Sample<'_>, first: ServerId) -> Option<(Vec<ServerId>, Time)> {
    let (mut group, mut since) = (vec![first], sample.healthy_since(first)?);
    for server in sample.servers().filter(|server| *server != first) {
        let connected_since = sample.healthy_since(server).and_then(|healthy_since| {
            (group.iter()).try_fold(healthy_since, |since, member| {
                Some(since.max(sample.connected_since(server, *member)?))
            })
        });
        if let Some(connected_since) = connected_since {
            group.push(server);
            since = since.max(connected_since);
        }
    }
    for &member in &group {
        if sample.serves_under(member) == Some(member) {
            return None;
        }
        let led_until = sample.times(member).led_until;
        since = (since.max(led_until)).max(sample.heard_outsider_at(member, &group));
    }
    (sample.is_quorum(group.iter().copied())).then_some((group, since))
}
