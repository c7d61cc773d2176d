//! A set of byte offsets, for the parts of a file that have blocks on the disk or lack them.

use std::collections::BTreeMap;

/// A set of offsets. A range is its first offset and the offset after its last.
#[derive(Clone, Debug, Default)]
pub struct Ranges {
    /// The end of each range, by its start. The ranges neither overlap nor touch.
    ends: BTreeMap<u64, u64>,
}

impl Ranges {
    /// Adds a range, which may be empty.
    pub fn insert(&mut self, (start, end): (u64, u64)) {
        if start >= end {
            return;
        }
        self.remove((start, end));
        let before = self.ends.range(..start).next_back();
        let start = before.filter(|it| *it.1 == start).map_or(start, |it| *it.0);
        let end = self.ends.remove(&end).unwrap_or(end);
        self.ends.insert(start, end);
    }

    /// Removes a range, which may be empty.
    pub fn remove(&mut self, (start, end): (u64, u64)) {
        while start < end
            && let Some((&first, &last)) = self.ends.range(..end).next_back()
            && last > start
        {
            self.ends.remove(&first);
            if first < start {
                self.ends.insert(first, start);
            }
            if last > end {
                self.ends.insert(end, last);
            }
        }
    }

    /// Returns the number of consecutive offsets in the set, starting at `at`.
    pub fn length_from(&self, at: u64) -> u64 {
        let range = self.ends.range(..=at).next_back();
        range.map_or(0, |(_, end)| end.saturating_sub(at))
    }

    /// Whether the set has no offset.
    pub fn is_empty(&self) -> bool {
        self.ends.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ranges_merge_and_split() {
        let mut ranges = Ranges::default();
        for range in [(0, 2), (4, 6), (2, 4), (8, 9), (7, 7)] {
            ranges.insert(range);
        }
        let lengths = |ranges: &Ranges| (0..9).map(|at| ranges.length_from(at)).collect::<Vec<_>>();
        assert_eq!(lengths(&ranges), [6, 5, 4, 3, 2, 1, 0, 0, 1]);
        ranges.remove((1, 3));
        ranges.remove((5, 20));
        assert_eq!(lengths(&ranges), [1, 0, 0, 2, 1, 0, 0, 0, 0]);
    }
}
