//! The interface of a sorted set.

use super::iter::{IntoKeys, Keys};
use super::map::SortedMap;
use std::borrow::Borrow;
use std::fmt;
use std::ops::RangeBounds;

/// A set that iterates in order, like `BTreeSet`. It suits up to about 100,000 members.
#[derive(Clone, PartialEq, Eq, Hash)]
pub struct SortedSet<T>(SortedMap<T, ()>);

impl<T> SortedSet<T> {
    /// Returns an empty set, without allocating.
    pub const fn new() -> Self {
        SortedSet(SortedMap::new())
    }

    /// Returns the number of members.
    pub fn len(&self) -> usize {
        self.0.len()
    }

    /// Whether the set has no members.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Removes all members.
    pub fn clear(&mut self) {
        self.0.clear();
    }

    /// Iterates over the members in order.
    pub fn iter(&self) -> Keys<'_, T, ()> {
        self.0.keys()
    }

    /// Returns the lowest member, or `None` if the set is empty.
    pub fn first(&self) -> Option<&T> {
        self.iter().next()
    }

    /// Returns the highest member, or `None` if the set is empty.
    pub fn last(&self) -> Option<&T> {
        self.iter().next_back()
    }

    /// Removes and returns the lowest member, or `None` if the set is empty.
    pub fn pop_first(&mut self) -> Option<T> {
        let (member, ()) = self.0.pop_first()?;
        Some(member)
    }

    /// Visits the members in order, and keeps only those for which `keeps` returns true.
    pub fn retain(&mut self, mut keeps: impl FnMut(&T) -> bool) {
        self.0.retain(|member, ()| keeps(member));
    }
}

impl<T: Ord> SortedSet<T> {
    /// Whether the set has `member`.
    pub fn contains<Q: Ord + ?Sized>(&self, member: &Q) -> bool
    where
        T: Borrow<Q>,
    {
        self.0.contains_key(member)
    }

    /// Adds `member`, and returns whether it is new.
    pub fn insert(&mut self, member: T) -> bool {
        self.0.insert(member, ()).is_none()
    }

    /// Removes `member`, and returns whether the set had it.
    pub fn remove<Q: Ord + ?Sized>(&mut self, member: &Q) -> bool
    where
        T: Borrow<Q>,
    {
        self.0.remove(member).is_some()
    }

    /// Removes the members from `first` onward, and returns them.
    pub fn split_off(&mut self, first: &T) -> Self {
        SortedSet(self.0.split_off(first))
    }

    /// Whether `other` has every member of this set.
    pub fn is_subset(&self, other: &Self) -> bool {
        self.iter().all(|member| other.contains(member))
    }

    /// Iterates over the members in `range`, in order.
    pub fn range(&self, range: impl RangeBounds<T>) -> Keys<'_, T, ()> {
        Keys(self.0.range(range))
    }
}

impl<T> Default for SortedSet<T> {
    fn default() -> Self {
        SortedSet::new()
    }
}

impl<T: fmt::Debug> fmt::Debug for SortedSet<T> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_set().entries(self).finish()
    }
}

impl<T: Ord> Extend<T> for SortedSet<T> {
    fn extend<I: IntoIterator<Item = T>>(&mut self, members: I) {
        for member in members {
            self.insert(member);
        }
    }
}

impl<T: Ord> FromIterator<T> for SortedSet<T> {
    fn from_iter<I: IntoIterator<Item = T>>(members: I) -> Self {
        let mut set = SortedSet::new();
        set.extend(members);
        set
    }
}

impl<T> IntoIterator for SortedSet<T> {
    type Item = T;
    type IntoIter = IntoKeys<T, ()>;

    fn into_iter(self) -> IntoKeys<T, ()> {
        self.0.into_keys()
    }
}

impl<'a, T> IntoIterator for &'a SortedSet<T> {
    type Item = &'a T;
    type IntoIter = Keys<'a, T, ()>;

    fn into_iter(self) -> Keys<'a, T, ()> {
        self.iter()
    }
}
