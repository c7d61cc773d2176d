//! Detects sessions, threads, descriptors, watches and nodes that accumulate with reconnections.

use super::misuse::{Detected, Misuse};
use super::series::Series;
use super::usage::{Reconnection, Usage};
use crate::evaluation::index::activity::Activity;
use std::collections::BTreeSet;
use zabsim_engine::spec::{Hint, HintLevel, SuspectedLeak};
use zabsim_types::Time;

/// The number of consecutive reconnections that must each add the same amount.
const EQUAL_STEPS_MIN: usize = 3;

/// The number of reconnections that must add something, if the amounts differ.
const UNEVEN_STEPS_MIN: usize = 5;

/// The number of such reconnections that justifies another run. A single one often starts a thread
/// that the program then keeps.
const SUSPICIOUS_STEPS_MIN: usize = 2;

/// The time after a reconnection in which growth is attributed to it, in microseconds.
const REACTION_US: u64 = 2_000_000;

/// Examines each host since its last start.
pub(super) fn detect<'a>(activity: &Activity<'a>, usages: &[Usage<'_>]) -> Detected<'a> {
    let mut detected = Detected {
        examined: usages.iter().map(|it| it.reconnections.len() as u64).sum(),
        ..Detected::default()
    };
    for (host, usage) in settled(activity, usages) {
        let misuse = leak(usage, activity.end).map(|message| Misuse {
            host,
            at: activity.end,
            path: "/",
            message,
        });
        detected.misuses.extend(misuse);
    }
    detected
}

/// Returns the programs that look as if they leak, but reconnected too rarely to show it.
pub(super) fn suspects(activity: &Activity<'_>, usages: &[Usage<'_>]) -> BTreeSet<SuspectedLeak> {
    let mut suspects = BTreeSet::new();
    for (index, usage) in settled(activity, usages) {
        let host = &activity.hosts[index];
        if Hint::Leak.level(&host.levels) == HintLevel::Off || leak(usage, activity.end).is_some() {
            continue;
        }
        for (_, series) in amounts(usage) {
            let steps = steps(usage, series, activity.end).unwrap_or_default();
            let adding = usage.reconnections.iter().zip(steps).filter(|it| it.1 > 0);
            if adding.clone().count() >= SUSPICIOUS_STEPS_MIN {
                suspects.insert(SuspectedLeak {
                    program: host.program.clone(),
                    needs_expiry: adding.clone().all(|it| it.0.has_new_session),
                });
            }
        }
    }
    suspects
}

/// Iterates over the hosts that had time to clean up after their last reconnection.
fn settled<'a, 'b>(
    activity: &Activity<'_>,
    usages: &'a [Usage<'b>],
) -> impl Iterator<Item = (usize, &'a Usage<'b>)> {
    usages.iter().enumerate().filter(|(host, usage)| {
        let last = usage.reconnections.last();
        last.is_some_and(|it| activity.had_time_to_restore(*host, it.at))
    })
}

/// Returns the amounts that can leak, each with its name. Causes precede their effects.
fn amounts<'a>(usage: &'a Usage<'_>) -> [(&'static str, &'a Series); 5] {
    [
        ("sessions", &usage.sessions),
        ("threads", &usage.threads),
        ("descriptors", &usage.descriptors),
        ("watches", &usage.watches),
        ("nodes", &usage.nodes),
    ]
}

/// Describes the first amount that leaks, if any.
fn leak(usage: &Usage<'_>, end: Time) -> Option<String> {
    amounts(usage).into_iter().find_map(|(name, series)| {
        let reconnections = usage.reconnections.iter();
        let mut counts = Vec::from_iter(reconnections.map(|it| match name {
            "watches" => it.listed_watches,
            "nodes" => series.before(it.at),
            _ => series.at(it.at),
        }));
        counts.push(match name {
            // A client lists its watches only when it reconnects.
            "watches" => *counts.last()?,
            _ => series.last(),
        });
        if let Some(step) = equal_step(&counts) {
            return Some(format!("leaks {name}: each reconnection added {step}"));
        }
        let steps = steps(usage, series, end).filter(|steps| keeps_adding(steps))?;
        let (count, total) = (steps.len(), steps.iter().sum::<u64>());
        Some(format!("leaks {name}: {count} reconnections added {total}"))
    })
}

/// Returns the amount by which the last reconnections each raised a count. `counts` ends with the
/// count after the fault-free period. If that fell or kept rising, the growth is not a leak.
fn equal_step(counts: &[u64]) -> Option<u64> {
    let (end, counts) = counts.split_last()?;
    let recent = counts.last_chunk::<{ EQUAL_STEPS_MIN + 1 }>()?;
    let step = recent[1].checked_sub(recent[0]).filter(|step| *step > 0)?;
    let is_steady = recent.windows(2).all(|pair| pair[0] + step == pair[1]);
    (is_steady && end.checked_sub(recent[EQUAL_STEPS_MIN])? <= step).then_some(step)
}

/// Returns the amount that each reconnection added. Returns `None` if the amount ever fell from one
/// connection to the next, or if it also grew while the program was connected.
fn steps(usage: &Usage<'_>, series: &Series, end: Time) -> Option<Vec<u64>> {
    let losses = usage.reconnections.iter().map(|it| it.lost);
    let mut level = series.before(losses.clone().next()?);
    let periods = usage.reconnections.iter().zip(losses.skip(1).chain([end]));
    let step = |(reconnection, until): (&Reconnection, Time)| {
        let settled = reconnection.at.plus(REACTION_US);
        // The next reconnection gets the growth of a connection that was too short to measure.
        if until <= settled {
            return Some(0);
        }
        let lowest = series.lowest(settled, until);
        let step = lowest.checked_sub(std::mem::replace(&mut level, lowest))?;
        (series.before(until) == lowest).then_some(step)
    };
    periods.map(step).collect()
}

/// Whether enough steps added something, and they have not stopped as those of a full pool do.
fn keeps_adding(steps: &[u64]) -> bool {
    // The numbers of consecutive steps that added nothing, after the first that did.
    let mut pauses = steps.split(|step| *step > 0).map(<[u64]>::len);
    let (_, last) = (pauses.next(), pauses.next_back());
    steps.iter().filter(|step| **step > 0).count() >= UNEVEN_STEPS_MIN && last <= pauses.max()
}
