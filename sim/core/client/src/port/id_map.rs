//! A small map for in-flight requests and timers. Their IDs increase and they mostly complete in
//! order, so most operations touch only the ends of a deque.
//!
//! A `BTreeMap` would be slower. It would move the large values between slots, and would free and
//! reallocate its only node each time it became empty.

use std::collections::VecDeque;

/// A map stored as a deque that is sorted by key.
pub(super) struct IdMap<K, V>(VecDeque<(K, V)>);

impl<K: Ord + Copy, V> IdMap<K, V> {
    pub(super) const fn new() -> Self {
        IdMap(VecDeque::new())
    }

    /// Inserts `value`. The key must not be present.
    pub(super) fn insert(&mut self, key: K, value: V) {
        match self.0.back() {
            Some((last, _)) if *last > key => {
                let index = self.0.partition_point(|(other, _)| *other < key);
                self.0.insert(index, (key, value));
            }
            _ => self.0.push_back((key, value)),
        }
    }

    pub(super) fn get_mut(&mut self, key: &K) -> Option<&mut V> {
        let index = self.index_of(*key)?;
        Some(&mut self.0[index].1)
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &(K, V)> {
        self.0.iter()
    }

    pub(super) fn remove(&mut self, key: &K) -> Option<V> {
        let removed = match self.index_of(*key)? {
            0 => self.0.pop_front(),
            index => self.0.remove(index),
        };
        removed.map(|(_, value)| value)
    }

    fn index_of(&self, key: K) -> Option<usize> {
        match self.0.front()? {
            (first, _) if *first == key => Some(0),
            _ => self.0.binary_search_by_key(&key, |(other, _)| *other).ok(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn supports_insertion_and_removal_in_any_order() {
        let mut map = IdMap::new();
        for key in [2, 5, 7, 1, 6] {
            map.insert(key, key * 10);
        }
        assert_eq!(map.remove(&5), Some(50));
        assert_eq!(map.remove(&1), Some(10));
        let found = [1, 2, 5, 6, 7, 8].map(|key| map.get_mut(&key).copied());
        assert_eq!(found, [None, Some(20), None, Some(60), Some(70), None]);
    }
}
