//! Enumerates the runs of a campaign, ordered by seed and then by scenario. A shard takes every nth
//! seed, so that shards are balanced even if the range of seeds is unbounded.

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::str::FromStr;
use zabsim_types::{Error, error};

/// A campaign's inclusive range of seeds, before sharding.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Seeds {
    /// The first seed.
    #[serde(with = "hex")]
    pub first: u64,
    /// The last seed. `u64::MAX` means that the range is unbounded.
    #[serde(with = "hex")]
    pub last: u64,
}

/// One of several equal parts of a campaign.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Shard {
    /// The 1-based number of this shard.
    pub index: u32,
    /// The total number of shards.
    pub of: u32,
}

impl Shard {
    /// The only shard of an unsharded campaign.
    pub const WHOLE: Shard = Shard { index: 1, of: 1 };
}

impl std::fmt::Display for Seeds {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self.last {
            u64::MAX => write!(f, "{}..", self.first),
            last => write!(f, "{}..{last}", self.first),
        }
    }
}

impl std::fmt::Display for Shard {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}/{}", self.index, self.of)
    }
}

impl FromStr for Shard {
    type Err = Error;

    fn from_str(text: &str) -> Result<Shard, Error> {
        let invalid = || {
            error!("invalid shard \"{text}\"")
                .hint("use INDEX/COUNT, as in 2/4 for the second of four shards")
        };
        let (index, of) = text.split_once('/').ok_or_else(invalid)?;
        let (index, of) = (index.parse().ok(), of.parse().ok());
        // Treat 0 as the last shard, to support 0-based job indices such as those of Kubernetes.
        let one_based = |index, of| if index == 0 { of } else { index };
        let shard = index.zip(of).map(|(index, of)| Shard {
            index: one_based(index, of),
            of,
        });
        shard
            .filter(|shard| (1..=shard.of).contains(&shard.index))
            .ok_or_else(invalid)
    }
}

/// The runs of one shard, numbered from 0 in order of seed and then of scenario.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Items {
    seeds: Seeds,
    shard: Shard,
    /// The number of scenarios, each of which runs with every seed.
    scenarios: u64,
}

/// One run of a campaign.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Item {
    /// The index of the scenario in the campaign.
    pub scenario: usize,
    /// The seed of the run.
    pub seed: u64,
}

impl Items {
    /// Enumerates one shard of `seeds` for a campaign with `scenarios` scenarios.
    pub fn new(seeds: Seeds, shard: Shard, scenarios: usize) -> Items {
        Items {
            seeds,
            shard,
            scenarios: scenarios as u64,
        }
    }

    /// Returns the number of runs, saturating at `u64::MAX`.
    pub fn count(&self) -> u64 {
        let seeds = u128::from(self.seeds.last - self.seeds.first) + 1;
        let before = u128::from(self.shard.index) - 1;
        let shard_items = seeds
            .saturating_sub(before)
            .div_ceil(u128::from(self.shard.of));
        u64::try_from(shard_items * u128::from(self.scenarios)).unwrap_or(u64::MAX)
    }

    /// Returns the run with this 0-based number, or `None` past the end.
    pub fn get(&self, number: u64) -> Option<Item> {
        if number >= self.count() {
            return None;
        }
        let stride = number / self.scenarios;
        let offset = u64::from(self.shard.index) - 1 + stride * u64::from(self.shard.of);
        Some(Item {
            scenario: (number % self.scenarios) as usize,
            seed: self.seeds.first + offset,
        })
    }

    /// Returns the number of a run, or `None` if it does not belong to this shard.
    pub fn number(&self, item: Item) -> Option<u64> {
        let offset = item.seed.checked_sub(self.seeds.first)?;
        let shard_offset = offset.checked_sub(u64::from(self.shard.index) - 1)?;
        let is_in_shard = item.seed <= self.seeds.last
            && shard_offset.is_multiple_of(u64::from(self.shard.of))
            && (item.scenario as u64) < self.scenarios;
        is_in_shard.then(|| {
            shard_offset / u64::from(self.shard.of) * self.scenarios + item.scenario as u64
        })
    }
}

/// A set of integers stored as intervals, which is compact if most of them are consecutive.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Intervals {
    /// Maps the start of each interval to its inclusive end.
    spans: BTreeMap<u64, u64>,
}

impl Intervals {
    /// Adds a number and returns whether it is new.
    pub fn insert(&mut self, number: u64) -> bool {
        let before = self.spans.range(..=number).next_back();
        let (mut first, mut last) = (number, number);
        if let Some((&from, &to)) = before {
            if number <= to {
                return false;
            }
            if to + 1 == number {
                first = from;
            }
        }
        if let Some(next) = number.checked_add(1)
            && let Some(to) = self.spans.remove(&next)
        {
            last = to;
        }
        self.spans.insert(first, last);
        true
    }

    /// Whether the set contains `number`.
    pub fn has(&self, number: u64) -> bool {
        let before = self.spans.range(..=number).next_back();
        before.is_some_and(|(_, last)| number <= *last)
    }

    /// Returns the lowest number at or above `from` that is not in the set, or `None` on overflow.
    pub fn first_missing(&self, from: u64) -> Option<u64> {
        match self.spans.range(..=from).next_back() {
            Some((_, &last)) if last >= from => last.checked_add(1),
            _ => Some(from),
        }
    }
}

/// Serializes seeds as strings, because many JSON parsers round 64-bit integers.
pub(super) mod hex {
    use serde::de::Error;
    use serde::{Deserialize, Deserializer, Serializer};
    use zabsim_simulator::{parse_seed, seed_text};

    pub(crate) fn serialize<S: Serializer>(seed: &u64, to: S) -> Result<S::Ok, S::Error> {
        to.serialize_str(&seed_text(*seed))
    }

    pub(crate) fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<u64, D::Error> {
        let text = String::deserialize(from)?;
        parse_seed(&text).map_err(D::Error::custom)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    /// Returns the runs of shard `index` out of `of` shards, for the seeds `first..=last`.
    fn items(first: u64, last: u64, index: u32, of: u32, scenarios: usize) -> Items {
        Items::new(Seeds { first, last }, Shard { index, of }, scenarios)
    }

    fn all(items: Items) -> Vec<Item> {
        (0..items.count()).map_while(|n| items.get(n)).collect()
    }

    #[test]
    fn shards_partition_the_runs() {
        let whole: BTreeSet<Item> = all(items(5, 26, 1, 1, 2)).into_iter().collect();
        assert_eq!(whole.len(), 44);
        let mut all_items = BTreeSet::new();
        for index in 1..=4 {
            for item in all(items(5, 26, index, 4, 2)) {
                assert!(all_items.insert(item), "{item:?} is in two shards");
            }
        }
        assert_eq!(all_items, whole);
    }

    #[test]
    fn item_numbers_round_trip() {
        let part = items(100, 131, 3, 4, 3);
        for number in 0..part.count() {
            let item = part.get(number).expect("the number is in range");
            assert_eq!(part.number(item), Some(number));
        }
        assert_eq!(part.get(part.count()), None);
        let of = |scenario, seed| part.number(Item { scenario, seed });
        assert_eq!(of(0, 100), None, "the seed belongs to the first shard");
        assert_eq!(of(0, 134), None, "the seed is out of range");
        assert_eq!(of(3, 102), None, "no such scenario");
    }

    #[test]
    fn extreme_seeds_do_not_overflow() {
        let every = items(0, u64::MAX, 1, 1, 1);
        assert_eq!(every.count(), u64::MAX);
        let last = items(u64::MAX, u64::MAX, 1, 1, 1);
        assert_eq!(last.get(0).map(|item| item.seed), Some(u64::MAX));
        assert_eq!(items(1, 2, 4, 4, 1).count(), 0, "more shards than seeds");
    }

    #[test]
    fn adjacent_intervals_are_merged() {
        let mut set = Intervals::default();
        for number in [0, 2, 1, 7, 5, u64::MAX] {
            assert!(set.insert(number));
            assert!(!set.insert(number));
        }
        assert_eq!(set.spans.len(), 4, "{set:?}");
        assert!([0, 1, 2, 5, 7, u64::MAX].iter().all(|n| set.has(*n)));
        assert!([3, 4, 6, 8].iter().all(|n| !set.has(*n)));
        assert_eq!(set.first_missing(0), Some(3));
        assert_eq!(set.first_missing(3), Some(3));
        assert_eq!(set.first_missing(u64::MAX), None);
        assert!(set.insert(6));
        assert_eq!(set.first_missing(5), Some(8));
    }

    #[test]
    fn shards_are_parsed_as_index_and_count() {
        assert_eq!("2/4".parse(), Ok(Shard { index: 2, of: 4 }));
        for bad in ["", "2", "5/4", "1/0", "0/0", "a/b", "-1/4"] {
            bad.parse::<Shard>().expect_err(bad);
        }
    }
}
