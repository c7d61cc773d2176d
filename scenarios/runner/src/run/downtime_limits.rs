//! Compares the downtime of a run with the limits in its scenario's `[expect]`.

use zabsim_format::format::Expect;
use zabsim_types::cause::Diagnosis;
use zabsim_types::downtime::Downtime;
use zabsim_types::text::{duration, rounded_duration};
use zabsim_types::{Time, diagnosis};

/// Describes each limit that the run exceeded.
pub(super) fn exceeded(expect: &Expect, downtime: &Downtime) -> Vec<Diagnosis> {
    let mut exceeded = Vec::new();
    for (subject, gaps) in downtime.subjects() {
        let longest_us = gaps.longest_ms * 1_000;
        let limit_us = expect.downtime_us.get(subject.name());
        if let Some(&limit_us) = limit_us.filter(|limit_us| longest_us > **limit_us) {
            let found = diagnosis!(
                DowntimeExceeded,
                "{subject} for {} from {}, but `downtime` allows {}",
                rounded_duration(longest_us),
                Time::from_ms(gaps.since_ms),
                duration(limit_us)
            );
            exceeded.push(found.with("subject", subject.name()));
        }
    }
    let count = downtime.expired_sessions;
    if let Some(limit) = expect.expired_sessions.filter(|limit| count > *limit) {
        let noun = if count == 1 { "session" } else { "sessions" };
        exceeded.push(diagnosis!(
            SessionsExpired,
            "{count} {noun} expired, but `expired_sessions` allows {limit}"
        ));
    }
    exceeded
}

/// Iterates over the names in the `downtime` table that match nothing in the run.
pub(super) fn unmeasured<'a>(
    expect: &'a Expect,
    downtime: &'a Downtime,
) -> impl Iterator<Item = &'a String> {
    let names = expect.downtime_us.keys();
    names.filter(|name| downtime.subjects().all(|(it, _)| it.name() != *name))
}
