//! A consistent-hash ring, which lets clients assign keys to members without coordination.
//!
//! # Guarantees
//!
//! - **Determinism.** The same set of members gives the same assignment on every client, in
//!   whatever order they are listed.
//! - **Minimal movement.** When a member leaves, only its keys move. When a member joins, keys move
//!   only to that member.
//! - **Balance.** Each member has [`POINTS`] points on the ring, so the members get roughly equal
//!   shares, and a departing member's keys are spread evenly.
//!
//! Clients with different member lists disagree only on keys that belong to a member missing from
//! one of the lists.
//!
//! Source: Karger et al., "Consistent hashing and random trees" (STOC 1997).
//!
//! ```
//! use zabsim_client::recipes::ring::Ring;
//!
//! let ring = Ring::of(["ann", "bob", "eve"]);
//! let without = Ring::of(["eve", "ann"]);
//! for order in 0..1_000u64 {
//!     let (before, after) = (ring.member_for(order), without.member_for(order));
//!     assert!(before == after || before == Some("bob"));
//! }
//! assert_eq!(Ring::of([]).member_for(7), None);
//! ```

use fnv::FnvHasher;
use std::collections::BTreeSet;
use std::hash::Hasher;
use std::sync::Arc;
use zabsim_collections::CompactSort;

/// The number of points (virtual nodes) that each member has on the ring.
pub const POINTS: u64 = 128;

/// A consistent-hash ring. If two points collide, the member with the lower name comes first.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Ring {
    /// Each point's position and member name, sorted by position.
    points: Vec<(u64, Arc<str>)>,
}

impl Ring {
    /// Builds the ring for the given member names. Duplicates are ignored.
    pub fn of<'a>(members: impl IntoIterator<Item = &'a str>) -> Ring {
        let members = members
            .into_iter()
            .map(|member| (hash(member), member.into()));
        Ring::from_seeds(members)
    }

    /// Builds a ring from each member's seed and name. The seed determines the positions of the
    /// member's points.
    pub(super) fn from_seeds(members: impl IntoIterator<Item = (u64, Arc<str>)>) -> Ring {
        let points = members.into_iter().flat_map(|(number, member)| {
            (0..POINTS).map(move |point| (mix(number ^ mix(point)), member.clone()))
        });
        let mut points: Vec<(u64, Arc<str>)> = points.collect();
        points.compact_sort();
        points.dedup();
        Ring { points }
    }

    /// Returns the owner of the first point at or after `key`'s hash, or `None` if the ring is
    /// empty.
    pub fn member_for(&self, key: u64) -> Option<&str> {
        self.members_from(key).next()
    }

    /// Iterates over all members in order of preference for `key`. The key's owner comes first,
    /// then the member that would own the key if the owner left, and so on.
    pub fn members_from(&self, key: u64) -> impl Iterator<Item = &str> {
        let start = self.points.partition_point(|(point, _)| *point < mix(key));
        let (before, from) = self.points.split_at(start);
        let members = from.iter().chain(before).map(|(_, member)| &**member);
        let mut seen = BTreeSet::new();
        members.filter(move |member| seen.insert(*member))
    }
}

/// Hashes a name with 64-bit FNV-1a, which is stable across platforms and releases.
pub fn hash(name: &str) -> u64 {
    let mut hasher = FnvHasher::default();
    hasher.write(name.as_bytes());
    hasher.finish()
}

/// Spreads nearby numbers over the whole ring (SplitMix64).
const fn mix(number: u64) -> u64 {
    let mut z = number.wrapping_add(0x9e37_79b9_7f4a_7c15);
    z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    z ^ (z >> 31)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeMap;

    const KEYS: u64 = 100_000;

    fn names(count: usize) -> Vec<String> {
        (1..=count)
            .map(|number| format!("10.0.0.{number}:2181"))
            .collect()
    }

    fn ring(names: &[String]) -> Ring {
        Ring::of(names.iter().map(String::as_str))
    }

    #[test]
    fn keys_are_balanced() {
        for count in [2, 5, 10, 50] {
            let names = names(count);
            let ring = ring(&names);
            let mut shares: BTreeMap<&str, u64> = BTreeMap::new();
            for key in 0..KEYS {
                *shares
                    .entry(ring.member_for(key).expect("there are members"))
                    .or_default() += 1;
            }
            let fair_share = KEYS / count as u64;
            let (least, most) = (shares.values().min(), shares.values().max());
            assert_eq!(shares.len(), count);
            assert!(least >= Some(&(fair_share * 7 / 10)), "{count}: {shares:?}");
            assert!(most <= Some(&(fair_share * 14 / 10)), "{count}: {shares:?}");
        }
    }

    #[test]
    fn preference_order_matches_member_removal() {
        let names = names(4);
        let ring_of_all = ring(&names);
        for key in 0..100 {
            let order: Vec<&str> = ring_of_all.members_from(key).collect();
            assert_eq!(order.len(), names.len());
            let mut rest = names.clone();
            for member in order {
                assert_eq!(ring(&rest).member_for(key), Some(member));
                rest.retain(|name| name != member);
            }
        }
    }

    /// Removing a member moves only its keys. By symmetry, this also covers adding a member.
    #[test]
    fn removing_a_member_moves_only_its_keys() {
        let all = names(10);
        let ring_of_all = ring(&all);
        for gone in 0..all.len() {
            let mut rest = all.clone();
            let gone = rest.remove(gone);
            let ring = ring(&rest);
            let moves = |key: &u64| ring.member_for(*key) != ring_of_all.member_for(*key);
            let mut moved = (0..KEYS).filter(moves);
            assert!(moved.all(|key| ring_of_all.member_for(key) == Some(&*gone)));
        }
    }
}
