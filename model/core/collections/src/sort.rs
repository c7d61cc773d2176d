//! A stable sort that is compiled once for all types, by running the standard sort on indices.

use std::cmp::Ordering;

/// Stable sorts with the same results as the standard library's. Each comparison costs a dynamic
/// call, and an unsorted slice costs one more allocation.
pub trait CompactSort<T> {
    /// Like `sort_by`.
    fn compact_sort_by(&mut self, compare: impl FnMut(&T, &T) -> Ordering);

    /// Like `sort_by_key`.
    fn compact_sort_by_key<K: Ord>(&mut self, mut key: impl FnMut(&T) -> K) {
        self.compact_sort_by(|left, right| key(left).cmp(&key(right)));
    }

    /// Like `sort`.
    fn compact_sort(&mut self)
    where
        T: Ord,
    {
        self.compact_sort_by(T::cmp);
    }
}

impl<T> CompactSort<T> for [T] {
    fn compact_sort_by(&mut self, mut compare: impl FnMut(&T, &T) -> Ordering) {
        let swaps = sorting_swaps(self.len(), &mut |left, right| {
            compare(&self[left], &self[right])
        });
        for (index, with) in swaps.into_iter().enumerate() {
            self.swap(index, with);
        }
    }
}

/// Returns the swaps that sort `len` items. The caller swaps item `i` with item `swaps[i]`, for
/// each `i` in ascending order. The result is empty if the items are already sorted.
fn sorting_swaps(len: usize, compare: &mut dyn FnMut(usize, usize) -> Ordering) -> Vec<usize> {
    if (1..len).all(|index| compare(index - 1, index).is_le()) {
        return Vec::new();
    }
    let mut from: Vec<usize> = (0..len).collect();
    from.sort_by(|left, right| compare(*left, *right));
    for index in 0..len {
        // If an earlier swap has moved the wanted item, follow the swaps to its current index.
        while from[index] < index {
            from[index] = from[from[index]];
        }
    }
    from
}

#[cfg(test)]
mod tests {
    use super::CompactSort;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn matches_the_standard_stable_sort(keys in prop::collection::vec(0..20u8, 0..100)) {
            let mut items: Vec<(usize, u8)> = keys.into_iter().enumerate().collect();
            let mut expected = items.clone();
            expected.sort_by_key(|(_, key)| *key);
            for _ in ["out of order", "in order"] {
                items.compact_sort_by_key(|(_, key)| *key);
                prop_assert_eq!(&items, &expected);
            }
        }
    }
}
