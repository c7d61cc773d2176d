//! **Failure detection**: a healthy learner stops serving once its leader has been silent for
//! `syncLimit`, and a healthy leader stops once it has had no contact with a quorum for that long.
//!
//! A server that notices late still recovers, but until then it serves stale data, keeps its
//! clients from a working server and takes no part in the election. The bound allows two more
//! ticks: one because a leader checks once per tick, and one of slack.
//!
//! Source: `syncLimit` in ZooKeeper's administrator's guide; `Learner.syncWithLeader`, which lowers
//! the socket's timeout from `initLimit`; `Leader.lead`.

use super::CheckId::FailureDetection as ID;
use super::check_log::CheckLog;
use super::health::Sample;
use zabsim_types::{ServerId, diagnosis};

pub(super) const NAME: &str = "failure-detection";
pub(super) const ABOUT: &str =
    "a server stops serving once its leader or quorum has been silent for syncLimit.";

/// Checks `server`, which serves under `leader`.
pub(super) fn on_sample(
    sample: &Sample<'_>,
    check_log: &mut CheckLog,
    server: ServerId,
    leader: ServerId,
) {
    let Some(healthy_since) = sample.healthy_since(server) else {
        return;
    };
    let since = healthy_since.max(sample.times(server).role_changed_at);
    let sync_limit = sample.timing.sync_limit;
    let limit_us = sample.timing.ticks(sync_limit + 2);
    let is_in_contact = |other: &ServerId| {
        let heard_at = sample.heard_at(server, *other);
        *other == server || !sample.is_overdue(since.max(heard_at), limit_us)
    };
    let (has_contact, silent) = match server == leader {
        true => {
            let in_contact = sample.servers().filter(is_in_contact);
            (sample.is_quorum(in_contact), "quorum")
        }
        false => (is_in_contact(&leader), "leader"),
    };
    check_log.require(ID, has_contact, || {
        diagnosis!(
            SilenceIgnored,
            "{server} still serves, although its {silent} has been silent for more than {} ms; \
             syncLimit is {} ms",
            limit_us / 1_000,
            sample.timing.ticks(sync_limit) / 1_000
        )
        .about(server)
        .with("silent", silent)
    });
}
