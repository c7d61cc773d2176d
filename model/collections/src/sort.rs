//! One stable sort for all types: the standard library's, compiled once, on the places of the items.

use std::cmp::Ordering;

/// Sorts a slice as its own stable sorts do. A comparison costs a call, and a slice that is out of order an allocation.
pub trait CompactSort<T> {
    /// As `sort_by`.
    fn compact_sort_by(&mut self, compare: impl FnMut(&T, &T) -> Ordering);

    /// As `sort_by_key`.
    fn compact_sort_by_key<K: Ord>(&mut self, mut key: impl FnMut(&T) -> K) {
        self.compact_sort_by(|one, other| key(one).cmp(&key(other)));
    }

    /// As `sort`.
    fn compact_sort(&mut self)
    where
        T: Ord,
    {
        self.compact_sort_by(T::cmp);
    }
}

impl<T> CompactSort<T> for [T] {
    fn compact_sort_by(&mut self, mut compare: impl FnMut(&T, &T) -> Ordering) {
        let swaps = swaps(self.len(), &mut |one, other| {
            compare(&self[one], &self[other])
        });
        for (place, with) in swaps.into_iter().enumerate() {
            self.swap(place, with);
        }
    }
}

/// The place that each place is swapped with, from the first on, to sort so many items. None, if they are in order.
fn swaps(len: usize, compare: &mut dyn FnMut(usize, usize) -> Ordering) -> Vec<usize> {
    if (1..len).all(|place| compare(place - 1, place).is_le()) {
        return Vec::new();
    }
    let mut from: Vec<usize> = (0..len).collect();
    from.sort_by(|one, other| compare(*one, *other));
    for place in 0..len {
        // What stood in front of this place has been swapped away by then.
        while from[place] < place {
            from[place] = from[from[place]];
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
        fn the_order_is_that_of_the_stable_sort(keys in prop::collection::vec(0..20u8, 0..100)) {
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
