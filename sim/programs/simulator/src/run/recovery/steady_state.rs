//! Infers properties from the observation of a fault-free run.
//!
//! Only the last two thirds of the run count, which excludes the startup. A signal is *steady* if it
//! lasts or recurs until the end. Signals are counted over all hosts, so that roles may move.

use super::observation::Observation;
use super::series::{Period, Series, covered_us};
use crate::evaluation::checks::recovery::ANY_REQUEST;
use std::collections::BTreeSet;
use zabsim_engine::internal::spec::{HintLevel, InferredProperty, Signal};
use zabsim_types::Time;

/// The share of the time for which a count above one must hold, in percent.
const COVERAGE_PERCENT: u64 = 90;

/// The allowance for jitter in the gaps of a signal, in microseconds.
pub(super) const JITTER_US: u64 = 2_000_000;

/// The most properties of one signal. Those with the shortest gaps are kept.
const PROPERTIES_MAX: usize = 32;

/// The inferred properties, or the reason why there are none.
pub(super) type SteadyState = Result<Vec<InferredProperty>, String>;

/// Returns how long a signal may be absent if its longest fault-free gap is `gap_us`.
pub(super) fn tolerance_us(gap_us: u64) -> u64 {
    2 * gap_us + JITTER_US
}

/// Returns the properties of the fault-free run `seen`, the most telling first. With `is_long`, the
/// run has lasted for long enough to show that a session is never used.
pub(super) fn infer(seen: &Observation, is_long: bool) -> Vec<InferredProperty> {
    let start = seen.origin.plus(seen.end.since(seen.origin) / 3);
    let window = (start, seen.end);
    let has_exited = |host: usize| {
        let series = seen
            .series
            .get(&(Signal::Process, seen.hosts[host].program.clone()));
        let mut lifetimes = series.into_iter().flat_map(|it| &it.sightings);
        lifetimes.any(|it| it.period.1 < seen.end)
    };
    let mut properties = Vec::new();
    for ((signal, subject), series) in &seen.series {
        let is_completion = *signal == Signal::Completion;
        // A job that takes most of the long run could not start again and finish in time.
        let completions = is_completion
            .then(|| series.within((seen.origin, if is_long { start } else { seen.end })));
        let series = completions.unwrap_or_else(|| series.within(window));
        let (hosts, is_event) = (series.hosts(), *signal == Signal::Requests);
        let level = match is_completion {
            true => completion_level(&series, seen.origin),
            false => steady_level(&series, is_event, window),
        };
        let Some(mut level) = level else {
            continue;
        };
        if *signal == Signal::Session && is_long {
            level.count = level.count.min(session_users(seen, &hosts, window));
        }
        let is_redundant = subject.starts_with(ANY_REQUEST) && is_event && level.count < 2;
        let is_finite = !is_completion && hosts.iter().copied().any(has_exited);
        let consequence = default_level(seen, *signal, subject, window);
        if level.count == 0 || is_redundant || is_finite || consequence == HintLevel::Off {
            continue;
        }
        let programs = BTreeSet::from_iter(hosts.iter().map(|it| seen.hosts[*it].program.clone()));
        properties.push(InferredProperty {
            signal: *signal,
            subject: subject.clone(),
            count: level.count,
            gap_us: level.gap_us,
            spread_us: level.spread_us,
            programs: Vec::from_iter(programs),
            level: consequence,
        });
    }
    properties.sort_by_key(|it| (it.signal, it.gap_us + it.spread_us));
    let signals = properties.chunk_by(|one, other| one.signal == other.signal);
    let mut kept = Vec::from_iter(signals.flat_map(|it| it.iter().take(PROPERTIES_MAX)));
    // This order does not depend on timing, so one bug keeps its fingerprint.
    kept.sort_by_key(|it| (it.signal, it.subject.starts_with(ANY_REQUEST), &it.subject));
    kept.into_iter().cloned().collect()
}

/// Returns the consequence of a loss. Only a signal that a correct program needs can fail a run.
fn default_level(seen: &Observation, signal: Signal, subject: &str, window: Period) -> HintLevel {
    let is_needed = match signal {
        Signal::Output | Signal::Process => false,
        // A wait at startup leaves a watch that never fires, and watches on numbered nodes come and
        // go with the work.
        Signal::Watch => {
            let notifications = seen.notifications.get(subject);
            let fires = notifications.is_some_and(|it| recurs(&it.within(window), window));
            (fires || seen.contended.contains(subject)) && !subject.contains('*')
        }
        _ => true,
    };
    match is_needed {
        true => HintLevel::Error,
        // Locks and barriers leave such watches behind.
        false if signal == Signal::Watch && seen.transient.contains(subject) => HintLevel::Off,
        false => HintLevel::Warn,
    }
}

/// Returns how many of a program's `hosts` need their sessions. A lazy client that no longer uses
/// its session need not replace it.
fn session_users(seen: &Observation, hosts: &BTreeSet<usize>, window: Period) -> u32 {
    let users = |signals: &[Signal]| {
        let all = seen.series.iter().filter(|(it, _)| signals.contains(&it.0));
        let cut = all.map(|(_, series)| series.within(window));
        let users = cut
            .filter(|it| recurs(it, window))
            .flat_map(|it| it.hosts());
        BTreeSet::from_iter(users.filter(|it| hosts.contains(it))).len() as u32
    };
    match users(&[Signal::Ephemeral, Signal::Requests]) {
        0 => 0,
        _ => users(&[Signal::Ephemeral, Signal::Requests, Signal::Watch]),
    }
}

/// The number of members that steadily show a signal. The fields are those of [`InferredProperty`].
#[derive(PartialEq, Eq, Debug)]
struct Level {
    count: u32,
    gap_us: u64,
    spread_us: u64,
}

fn completion_level(exits: &Series, origin: Time) -> Option<Level> {
    let last = exits.sightings.iter().map(|it| it.period.0).max()?;
    Some(Level {
        count: exits.sightings.len() as u32,
        gap_us: last.since(origin),
        spread_us: 0,
    })
}

/// Returns `None` if the series, which is cut to `window`, is not steady.
fn steady_level(series: &Series, is_event: bool, window: Period) -> Option<Level> {
    let members = series.by_member(0);
    let gaps_us = Vec::from_iter(members.filter_map(|it| longest_gap_us(&it, window)));
    let (count_max, spread_us) = match (is_event, gaps_us.iter().max()) {
        (true, Some(gap_us)) if gaps_us.len() > 1 => {
            (gaps_us.len(), gap_us + gap_us / 4 + JITTER_US)
        }
        (true, _) => (1, 0),
        // The number of short-lived members per host can be a backlog, which faults may clear.
        (false, _) => (gaps_us.len().max(series.hosts().len()), 0),
    };
    if spread_us > 0 {
        let count = count_max as u32;
        return Some(Level {
            count,
            gap_us: 0,
            spread_us,
        });
    }
    let required_us = window.1.since(window.0) / 100 * COVERAGE_PERCENT;
    let counts = Vec::from_iter(2..=count_max as u32);
    let holds = |count: &u32| covered_us(&series.at_least(*count, 0), window) >= required_us;
    let count = 1 + counts.partition_point(holds) as u32;
    Some(Level {
        count,
        gap_us: longest_gap_us(&series.at_least(count, 0), window)?,
        spread_us,
    })
}

fn recurs(series: &Series, window: Period) -> bool {
    longest_gap_us(&series.at_least(1, 0), window).is_some()
}

/// Returns the longest gap between the disjoint `periods`, or `None` if they do not recur throughout
/// `window`. Finite work is recognized by its last gap, which is longer than the others.
fn longest_gap_us(periods: &[Period], (start, end): (Time, Time)) -> Option<u64> {
    let (first, last) = (periods.first()?, periods.last()?);
    let inner = periods.windows(2).map(|pair| pair[1].0.since(pair[0].1));
    let (inner_us, last_us) = (inner.max().unwrap_or(0), end.since(last.1));
    let gap_us = inner_us.max(last_us).max(first.0.since(start));
    let is_steady = last_us <= inner_us + inner_us / 2 + JITTER_US;
    (is_steady && gap_us <= end.since(start) * 2 / 5).then_some(gap_us)
}

#[cfg(test)]
mod tests {
    use super::super::series::tests::{seconds, series};
    use super::*;

    /// Returns the count, the gap and the spread in seconds, for a window of 60 s.
    fn level(
        is_event: bool,
        sightings: impl IntoIterator<Item = (usize, u64, u64)>,
    ) -> Option<(u32, u64, u64)> {
        let level = steady_level(&series(sightings), is_event, seconds(0, 60))?;
        let seconds = |us| us / 1_000_000;
        Some((level.count, seconds(level.gap_us), seconds(level.spread_us)))
    }

    fn every(period: usize, member: usize, until: u64) -> impl Iterator<Item = (usize, u64, u64)> {
        (0..=until).step_by(period).map(move |at| (member, at, at))
    }

    #[test]
    fn lasting_and_recurring_signals_are_steady() {
        assert_eq!(level(false, [(0, 0, 60), (1, 0, 60)]), Some((2, 0, 0)));
        let turns = (0..20).map(|turn| (turn as usize % 2, 3 * turn, 3 * turn + 1));
        assert_eq!(level(false, turns), Some((1, 2, 0)));
        assert_eq!(level(true, every(5, 0, 60)), Some((1, 5, 0)));
        let heartbeats = every(5, 0, 60).chain(every(3, 1, 60));
        assert_eq!(level(true, heartbeats), Some((2, 0, 8)));
    }

    #[test]
    fn finite_and_rare_work_is_not_steady() {
        assert_eq!(level(true, every(1, 0, 50)), None);
        assert_eq!(level(false, [(0, 0, 50)]), None);
        assert_eq!(level(true, every(30, 0, 60)), None);
        assert_eq!(level(true, [(0, 59, 59)]), None);
    }

    #[test]
    fn a_brief_overlap_does_not_raise_the_count() {
        assert_eq!(level(false, [(0, 0, 60), (1, 20, 40)]), Some((1, 0, 0)));
    }
}
