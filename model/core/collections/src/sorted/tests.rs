//! Compares the sorted map and set with the standard B-trees, on seeded random operations.

use super::chunks::CHUNK_MAX;
use super::{SortedMap, SortedSet};
use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use std::collections::{BTreeMap, BTreeSet};
use std::hash::{Hash, Hasher};
use std::ops::Bound;

/// Keys are below this number, which is enough for several chunks.
const KEYS: u16 = 600;

#[derive(Clone, Debug)]
enum Operation {
    /// Inserts this number of consecutive keys, which splits chunks.
    Insert {
        first: u16,
        count: u16,
    },
    /// Removes this number of consecutive keys, which merges chunks.
    Remove {
        first: u16,
        count: u16,
    },
    Increment(u16),
    PopFirst,
    SplitOff(u16),
    KeepMultiplesOf(u16),
    Range(Bound<u16>, Bound<u16>),
}

fn operations() -> impl Strategy<Value = Vec<Operation>> {
    let bound = |keys: std::ops::Range<u16>| {
        prop_oneof![
            keys.clone().prop_map(Bound::Included),
            keys.prop_map(Bound::Excluded),
            Just(Bound::Unbounded),
        ]
    };
    let range = (1..KEYS).prop_flat_map(move |middle| (bound(0..middle), bound(middle..KEYS)));
    let operation = prop_oneof![
        4 => (0..KEYS, 1..100u16).prop_map(|(first, count)| Operation::Insert { first, count }),
        3 => (0..KEYS, 1..100u16).prop_map(|(first, count)| Operation::Remove { first, count }),
        2 => (0..KEYS).prop_map(Operation::Increment),
        1 => Just(Operation::PopFirst),
        1 => (0..KEYS).prop_map(Operation::SplitOff),
        1 => (1..KEYS / 60).prop_map(Operation::KeepMultiplesOf),
        4 => range.prop_map(|(start, end)| Operation::Range(start, end)),
    ];
    prop::collection::vec(operation, 0..50)
}

/// Records each call, so that equal records imply equal hashes with any hasher.
#[derive(Default, PartialEq, Debug)]
struct HashInput(Vec<Vec<u8>>);

impl Hasher for HashInput {
    fn write(&mut self, bytes: &[u8]) {
        self.0.push(bytes.to_vec());
    }

    fn finish(&self) -> u64 {
        unreachable!("the tests compare the input")
    }
}

fn hash_input(value: &impl Hash) -> HashInput {
    let mut input = HashInput::default();
    value.hash(&mut input);
    input
}

fn assert_same_entries(map: &SortedMap<u16, u32>, expected: &BTreeMap<u16, u32>) {
    assert_eq!(map.len(), expected.len());
    assert!(map.iter().eq(expected));
    assert!(map.values().rev().eq(expected.values().rev()));
    assert_eq!(map.first_key_value(), expected.first_key_value());
    assert_eq!(map.last_key_value(), expected.last_key_value());
    let chunks = &map.0.list;
    assert!(chunks.iter().all(|chunk| chunk.len() <= CHUNK_MAX));
    assert!(chunks.len() <= 1 || chunks.iter().all(|chunk| !chunk.is_empty()));
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn a_map_behaves_like_a_btree_map(operations in operations()) {
        let (mut map, mut expected) = (SortedMap::new(), BTreeMap::new());
        for (step, operation) in (0u32..).zip(operations) {
            match operation {
                Operation::Insert { first, count } => for key in first..first + count {
                    assert_eq!(map.insert(key, step), expected.insert(key, step));
                },
                Operation::Remove { first, count } => for key in first..first + count {
                    assert_eq!(map.get(&key), expected.get(&key));
                    assert_eq!(map.remove(&key), expected.remove(&key));
                },
                Operation::Increment(key) => {
                    assert_eq!(map.get_mut(&key), expected.get_mut(&key));
                    *map.entry(key).or_default() += 1;
                    *expected.entry(key).or_default() += 1;
                }
                Operation::PopFirst => assert_eq!(map.pop_first(), expected.pop_first()),
                Operation::SplitOff(key) => {
                    assert_same_entries(&map.split_off(&key), &expected.split_off(&key));
                }
                Operation::KeepMultiplesOf(divisor) => {
                    let mut visited = Vec::new();
                    map.retain(|key, _| {
                        visited.push(*key);
                        key % divisor == 0
                    });
                    assert!(visited.iter().eq(expected.keys()));
                    expected.retain(|key, _| key % divisor == 0);
                }
                Operation::Range(start, end) => {
                    let range = (start, end);
                    assert!(map.range(range).eq(expected.range(range)));
                    assert!(map.range(range).rev().eq(expected.range(range).rev()));
                }
            }
            assert_same_entries(&map, &expected);
        }
        assert_eq!(hash_input(&map), hash_input(&expected));
        assert_eq!(format!("{map:?}"), format!("{expected:?}"));
        assert!(map.iter_mut().eq(expected.iter_mut()));
        // Equality must not depend on how the entries are divided into chunks.
        assert_eq!(map, expected.clone().into_iter().rev().collect());
        assert!(map.into_iter().eq(expected));
    }

    #[test]
    fn a_set_behaves_like_a_btree_set(operations in operations()) {
        let (mut set, mut expected) = (SortedSet::new(), BTreeSet::new());
        for operation in operations {
            match operation {
                Operation::Insert { first, count } => for member in first..first + count {
                    assert_eq!(set.insert(member), expected.insert(member));
                },
                Operation::Remove { first, count } => for member in first..first + count {
                    assert_eq!(set.remove(&member), expected.remove(&member));
                },
                Operation::Increment(member) => {
                    assert_eq!(set.contains(&member), expected.contains(&member));
                }
                Operation::PopFirst => assert_eq!(set.pop_first(), expected.pop_first()),
                Operation::SplitOff(first) => {
                    let whole = set.clone();
                    let upper = set.split_off(&first);
                    assert!(upper.iter().eq(&expected.split_off(&first)));
                    assert!(upper.is_subset(&whole));
                    assert_eq!(whole.is_subset(&upper), set.is_empty());
                }
                Operation::KeepMultiplesOf(divisor) => {
                    set.retain(|member| member % divisor == 0);
                    expected.retain(|member| member % divisor == 0);
                }
                Operation::Range(start, end) => {
                    assert!(set.range((start, end)).eq(expected.range((start, end))));
                }
            }
            assert_eq!((set.first(), set.last()), (expected.first(), expected.last()));
        }
        assert_eq!(hash_input(&set), hash_input(&expected));
        assert_eq!(format!("{set:?}"), format!("{expected:?}"));
        assert!(set.into_iter().eq(expected));
    }
}

#[test]
fn removals_merge_sparse_chunks() {
    let mut map: SortedMap<usize, ()> = (0..100_000).map(|key| (key, ())).collect();
    for key in (0..100_000).filter(|key| key % 100 != 0) {
        map.remove(&key);
    }
    assert_eq!(map.len(), 1_000);
    assert!(map.0.list.len() <= map.len() / (CHUNK_MAX / 4));
}
