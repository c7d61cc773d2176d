//! The times at which hosts showed one signal, and the arithmetic on them.

use std::collections::{BTreeMap, BTreeSet};
use zabsim_types::Time;

/// A start and an end, which are equal for an event.
pub(super) type Period = (Time, Time);

/// A period in which one member of a series showed its signal.
#[derive(Clone, Copy, Debug)]
pub(super) struct Sighting {
    /// The claim, node, watch or host. Concurrent sightings of one member count once.
    pub(super) member: usize,
    /// The index of the copy of a program.
    pub(super) host: usize,
    pub(super) period: Period,
    /// Whether this is another way to do the same job, such as polling instead of a watch. It
    /// satisfies a property, but no property is inferred from it.
    pub(super) is_substitute: bool,
    /// Whether this is a request that did not reach its node, for example because that was missing.
    pub(super) has_missed: bool,
}

impl Sighting {
    pub(super) fn new(member: usize, host: usize, period: Period) -> Sighting {
        Sighting {
            member,
            host,
            period,
            is_substitute: false,
            has_missed: false,
        }
    }
}

/// The sightings of one subject, such as the ephemeral nodes `/live/*`.
#[derive(Clone, Debug, Default)]
pub(super) struct Series {
    pub(super) sightings: Vec<Sighting>,
}

impl Series {
    /// Returns the series without its substitutes, and cut to `window`.
    pub(super) fn within(&self, window: Period) -> Series {
        let own = self.sightings.iter().filter(|it| !it.is_substitute);
        let cut = own.filter_map(|it| {
            let period = intersection(it.period, window)?;
            Some(Sighting { period, ..*it })
        });
        Series {
            sightings: cut.collect(),
        }
    }

    /// Returns the series without the requests that missed their nodes.
    pub(super) fn without_misses(mut self) -> Series {
        self.sightings.retain(|sighting| !sighting.has_missed);
        self
    }

    /// Returns the series with the hosts as its members.
    pub(super) fn by_host(mut self) -> Series {
        for sighting in &mut self.sightings {
            sighting.member = sighting.host;
        }
        self
    }

    pub(super) fn hosts(&self) -> BTreeSet<usize> {
        self.sightings.iter().map(|it| it.host).collect()
    }

    /// Returns the disjoint periods of each member, in order. Each sighting lasts `spread_us` longer.
    pub(super) fn by_member(&self, spread_us: u64) -> impl Iterator<Item = Vec<Period>> {
        let mut members = BTreeMap::<usize, Vec<Period>>::new();
        for Sighting { member, period, .. } in &self.sightings {
            let periods = members.entry(*member).or_default();
            periods.push((period.0, period.1.plus(spread_us)));
        }
        members.into_values().map(union)
    }

    /// Returns the disjoint periods in which at least `count` members showed the signal, in order.
    pub(super) fn at_least(&self, count: u32, spread_us: u64) -> Vec<Period> {
        // At one time, starts precede ends, so that an event and a handover count.
        let periods = self.by_member(spread_us).flatten();
        let mut edges = Vec::from_iter(periods.flat_map(|it| [(it.0, false), (it.1, true)]));
        edges.sort_unstable();
        let (mut periods, mut current, mut start) = (Vec::new(), 0, Time::ZERO);
        for (at, is_end) in edges {
            if is_end && current == count {
                periods.push((start, at));
            }
            current = if is_end { current - 1 } else { current + 1 };
            if !is_end && current == count {
                start = at;
            }
        }
        periods
    }

    /// Returns the number of members that show the signal at the time `at`.
    pub(super) fn count_at(&self, at: Time, spread_us: u64) -> u32 {
        let contains = |periods: &Vec<Period>| periods.iter().any(|it| it.0 <= at && at <= it.1);
        self.by_member(spread_us).filter(contains).count() as u32
    }
}

pub(super) fn intersection(one: Period, other: Period) -> Option<Period> {
    Some((one.0.max(other.0), one.1.min(other.1))).filter(|(from, until)| from <= until)
}

/// Merges the periods that overlap or touch, and sorts the result.
pub(super) fn union(mut periods: Vec<Period>) -> Vec<Period> {
    periods.sort_unstable();
    periods.dedup_by(|next, earlier| {
        let overlaps = next.0 <= earlier.1;
        if overlaps {
            earlier.1 = earlier.1.max(next.1);
        }
        overlaps
    });
    periods
}

/// Returns the time within `window` that the disjoint `periods` cover, in microseconds.
pub(super) fn covered_us(periods: &[Period], window: Period) -> u64 {
    let parts = periods.iter().filter_map(|it| intersection(*it, window));
    parts.map(|(from, until)| until.since(from)).sum()
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;

    /// Returns a series in which each member has its own host. Times are in seconds.
    pub(in crate::run::recovery) fn series(
        sightings: impl IntoIterator<Item = (usize, u64, u64)>,
    ) -> Series {
        let sighting = |(member, from, until)| Sighting::new(member, member, seconds(from, until));
        Series {
            sightings: sightings.into_iter().map(sighting).collect(),
        }
    }

    pub(in crate::run::recovery) fn seconds(from: u64, until: u64) -> Period {
        (Time::from_ms(from * 1_000), Time::from_ms(until * 1_000))
    }

    #[test]
    fn a_member_counts_once_and_a_handover_leaves_no_gap() {
        let all = series([(0, 0, 4), (0, 2, 6), (1, 6, 9), (2, 8, 12), (1, 20, 20)]);
        assert_eq!(all.at_least(1, 0), [seconds(0, 12), seconds(20, 20)]);
        assert_eq!(all.at_least(2, 0), [seconds(6, 6), seconds(8, 9)]);
        assert_eq!(all.at_least(3, 0), []);
        assert_eq!(all.at_least(3, 3_000_000), [seconds(8, 9)]);
        assert_eq!(all.count_at(Time::from_ms(3_000), 0), 1);
    }
}
