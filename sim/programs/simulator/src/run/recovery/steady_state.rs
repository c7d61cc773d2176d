//! Infers properties from the observation of a fault-free run.
//!
//! Only the last two thirds of the run count, which excludes the startup. A signal is *steady* if it
//! lasts or recurs until the end. Signals are counted over all hosts, so that roles may move. Work
//! that every copy does is counted by copy.

use super::observation::Observation;
use super::series::{Period, Series, covered_us};
use super::threads::ThreadGroup;
use crate::evaluation::behavior::departures::Habits;
use crate::evaluation::checks::recovery::{ANY_REQUEST, EACH_NODE, READ};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::collections::BTreeSet;
use zabsim_engine::spec::Blocker;
use zabsim_engine::spec::{CopyShare, HintLevel, InferredProperty, Signal};
use zabsim_types::Time;

/// The share of the time for which a count above one must hold, in percent.
const COVERAGE_PERCENT: u64 = 90;

/// The allowance for jitter in the gaps of a signal, in microseconds.
pub(super) const JITTER_US: u64 = 2_000_000;

/// The most properties of one signal. Those with the shortest gaps are kept.
const PROPERTIES_MAX: usize = 32;

/// The properties, threads and successful requests of a fault-free run.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct SteadyState {
    pub(super) properties: Vec<InferredProperty>,
    pub(super) threads: Vec<ThreadGroup>,
    /// The subjects of the requests that succeed after the startup, however rare they are.
    pub(super) successes: BTreeSet<String>,
    /// The interval of each request that recurs too rarely to be a property, in microseconds.
    pub(super) rare_intervals: BTreeMap<String, u64>,
    /// The number of hosts that create each subject's ephemeral nodes, if some find them taken.
    pub(super) contenders: BTreeMap<String, usize>,
    /// The baseline for the behavior of a stalled run. Only a long run has it.
    pub(super) habits: Habits,
}

/// The steady state of a control run, or the reason why that run has not passed.
pub(super) type ControlResult = Result<SteadyState, Blocker>;

/// Returns how long a signal may be absent if its longest fault-free gap is `gap_us`.
pub(super) fn tolerance_us(gap_us: u64) -> u64 {
    2 * gap_us + JITTER_US
}

/// Returns the properties of the fault-free run `seen`, the most telling first. With `is_long`, the
/// run has lasted for long enough to show that a session is never used, and when finite work ends.
pub(super) fn infer(seen: &Observation, is_long: bool) -> Vec<InferredProperty> {
    let mut properties = Vec::new();
    for (key, series) in &seen.series {
        let exit = first_exit(seen, series);
        let over = |end| property_until(seen, key, end, is_long);
        properties.extend(match key.0 {
            // Threads are compared only if one is missing.
            Signal::Thread => None,
            Signal::Completion => over(seen.end),
            signal if signal == Signal::Process || !is_long => {
                over(seen.end).filter(|_| exit.is_none())
            }
            _ => over(exit.unwrap_or(seen.end)).or_else(|| {
                let all = series.within((seen.origin, exit.unwrap_or(seen.end)));
                over(
                    all.sightings
                        .iter()
                        .map(|sighting| sighting.period.1)
                        .max()?,
                )
            }),
        });
    }
    properties.sort_by_key(|it| (it.signal, it.until.is_some(), it.gap_us + it.spread_us));
    let signals = properties.chunk_by(|one, other| one.signal == other.signal);
    let mut kept = Vec::from_iter(signals.flat_map(|it| it.iter().take(PROPERTIES_MAX)));
    // This order does not depend on timing, so one bug keeps its fingerprint.
    kept.sort_by_key(
        |InferredProperty {
             signal, subject, ..
         }| {
            (
                subject.starts_with(EACH_NODE),
                signal,
                subject.starts_with(ANY_REQUEST),
                subject,
            )
        },
    );
    kept.into_iter().cloned().collect()
}

/// Returns the time of the first exit of the programs that show `series` after their startup.
fn first_exit(seen: &Observation, series: &Series) -> Option<Time> {
    let late = series.within(seen.window_until(seen.end)).hosts();
    let hosts = if late.is_empty() {
        series.hosts()
    } else {
        late
    };
    let key = |host: usize| (Signal::Process, seen.hosts[host].program.clone());
    let processes = hosts
        .into_iter()
        .filter_map(|host| seen.series.get(&key(host)));
    let ends = processes
        .flat_map(|series| &series.sightings)
        .map(|lifetime| lifetime.period.1);
    ends.filter(|end| *end < seen.end).min()
}

/// Returns the property of the series with this `key`, if that is steady until `end`.
fn property_until(
    seen: &Observation,
    key @ (signal, subject): &(Signal, String),
    end: Time,
    is_long: bool,
) -> Option<InferredProperty> {
    let (signal, window, all) = (*signal, seen.window_until(end), &seen.series[key]);
    let is_event = signal == Signal::Requests;
    let mut needs_node = false;
    let (series, mut level) = if signal == Signal::Completion {
        // A job that takes most of the long run could not start again and finish in time.
        let exits = all.within((seen.origin, if is_long { window.0 } else { end }));
        let level = completion_level(&exits, seen.origin)?;
        (exits, level)
    } else {
        let mut series = all.within(window);
        if is_event && subject.starts_with(READ) {
            let found = series.clone().without_misses();
            needs_node = steady_level(&found, true, window).is_some();
            series = if needs_node { found } else { series };
        }
        let level = steady_level(&series, is_event, window)?;
        (series, level)
    };
    let hosts = series.hosts();
    let programs = BTreeSet::from_iter(hosts.iter().map(|host| seen.hosts[*host].program.clone()));
    let programs = Vec::from_iter(programs);
    let (copies, mut shares) = (seen.copies_of(&programs).count() as u32, Vec::new());
    if is_event && subject.starts_with(EACH_NODE) {
        // Fewer nodes may each belong to a copy, which can become idle.
        if level.count <= copies {
            return None;
        }
        // Random keys have uneven gaps, and each suspicion costs a continuation.
        level.spread_us *= 2;
    } else if matches!(signal, Signal::Requests | Signal::Output) && level.count < copies {
        let series = series.by_host();
        let share = |host: usize| {
            let events = series.sightings.iter().filter(|event| event.host == host);
            CopyShare {
                interval_us: window.1.since(window.0).div_ceil(events.count() as u64),
                exceptional_roles: seen.exceptional_roles(host),
            }
        };
        let by_copy = steady_level(&series, true, window);
        if let Some(by_copy) = by_copy.filter(|level| level.count == copies) {
            (level, shares) = (by_copy, hosts.iter().copied().map(share).collect());
        }
    }
    if signal == Signal::Session && is_long {
        level.count = level.count.min(session_users(seen, &hosts, window));
    }
    let is_redundant = subject.starts_with(ANY_REQUEST) && is_event && level.count < 2;
    let consequence = default_level(seen, signal, subject, window);
    (level.count > 0 && !is_redundant && consequence != HintLevel::Off).then(|| InferredProperty {
        signal,
        subject: subject.clone(),
        count: level.count,
        gap_us: level.gap_us,
        spread_us: level.spread_us,
        programs,
        level: consequence,
        shares,
        needs_node,
        until: (end < seen.end).then_some(end),
    })
}

/// Returns the consequence of a loss. Only a signal that a correct program needs can fail a run.
fn default_level(seen: &Observation, signal: Signal, subject: &str, window: Period) -> HintLevel {
    let is_needed = match signal {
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

/// Returns how many of a program's `hosts` need their sessions. A lazy client without requests,
/// nodes or watches need not replace its session.
fn session_users(seen: &Observation, hosts: &BTreeSet<usize>, window: Period) -> u32 {
    let uses = seen
        .series
        .iter()
        .filter(|((signal, subject), _)| match signal {
            Signal::Ephemeral | Signal::Requests => true,
            // A lock leaves a watch on a numbered node behind.
            Signal::Watch => !(subject.contains('*') && seen.transient.contains(subject)),
            _ => false,
        });
    let uses = uses.map(|(_, series)| series.within(window));
    let users = uses
        .filter(|series| recurs(series, window))
        .flat_map(|series| series.hosts());
    BTreeSet::from_iter(users.filter(|host| hosts.contains(host))).len() as u32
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
