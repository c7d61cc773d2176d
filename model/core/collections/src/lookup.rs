//! Hash tables with a fixed, unseeded hasher, for deterministic code.
//!
//! Even with a fixed hasher, the iteration order differs between CPU architectures, so no run or
//! verdict may depend on that order. Callers must choose explicitly between `in_order` and
//! `in_any_order`.
//!
//! Entries are also dropped in arbitrary order. Store values whose drop has side effects, such as
//! wakers, in a `SortedMap`.

use crate::sort::CompactSort;
use hashbrown::HashMap;
use hashbrown::hash_map::Entry;
use rustc_hash::FxBuildHasher;
use std::borrow::Borrow;
use std::fmt;
use std::hash::Hash;
use std::ops::Index;
use std::vec::IntoIter;

/// A hash map that does not implement `IntoIterator`, so that no caller depends on its order by
/// accident. Its other methods match the standard library's maps.
#[derive(Clone)]
pub struct Lookup<K, V>(HashMap<K, V, FxBuildHasher>);

impl<K, V> Lookup<K, V> {
    /// Returns an empty map.
    pub const fn new() -> Self {
        Lookup(HashMap::with_hasher(FxBuildHasher))
    }

    /// Returns the number of entries.
    pub fn len(&self) -> usize {
        self.0.len()
    }

    /// Whether the map has no entries.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Removes all entries.
    pub fn clear(&mut self) {
        self.0.clear();
    }

    /// Iterates over the entries in arbitrary order. The caller's result must not depend on the
    /// order.
    pub fn in_any_order(&self) -> impl Iterator<Item = (&K, &V)> {
        self.0.iter()
    }

    /// Consumes the map and yields its entries in arbitrary order.
    pub fn into_any_order(self) -> impl Iterator<Item = (K, V)> {
        self.0.into_iter()
    }

    /// Iterates mutably over the values in arbitrary order. Update each value independently.
    pub fn values_in_any_order(&mut self) -> impl Iterator<Item = &mut V> {
        self.0.values_mut()
    }

    /// Keeps only the entries for which `keeps` returns true. `keeps` is an `Fn` rather than an
    /// `FnMut`, so that its result cannot easily depend on the iteration order.
    pub fn retain(&mut self, keeps: impl Fn(&K, &V) -> bool) {
        self.0.retain(|key, value| keeps(key, value));
    }
}

impl<K: Ord, V> Lookup<K, V> {
    /// Iterates over the entries sorted by key. Each call sorts, so use a `SortedMap` if you do this
    /// often.
    pub fn in_order(&self) -> IntoIter<(&K, &V)> {
        sorted_by_key(self.0.iter().collect())
    }

    /// Consumes the map and yields its entries sorted by key.
    pub fn into_order(self) -> IntoIter<(K, V)> {
        sorted_by_key(self.0.into_iter().collect())
    }
}

fn sorted_by_key<K: Ord, V>(mut pairs: Vec<(K, V)>) -> IntoIter<(K, V)> {
    pairs.compact_sort_by(|(left, _), (right, _)| left.cmp(right));
    pairs.into_iter()
}

impl<K: Hash + Eq, V> Lookup<K, V> {
    /// Inserts a value and returns the previous value for `key`, if any.
    pub fn insert(&mut self, key: K, value: V) -> Option<V> {
        self.0.insert(key, value)
    }

    /// Returns the entry for `key`, for in-place insertion or update.
    pub fn entry(&mut self, key: K) -> Entry<'_, K, V, FxBuildHasher> {
        self.0.entry(key)
    }

    /// Returns the value for `key`, if any.
    pub fn get<Q: Hash + Eq + ?Sized>(&self, key: &Q) -> Option<&V>
    where
        K: Borrow<Q>,
    {
        self.0.get(key)
    }

    /// Returns a mutable reference to the value for `key`, if any.
    pub fn get_mut<Q: Hash + Eq + ?Sized>(&mut self, key: &Q) -> Option<&mut V>
    where
        K: Borrow<Q>,
    {
        self.0.get_mut(key)
    }

    /// Returns the stored key and a mutable reference to its value, if `key` is present.
    pub fn get_key_value_mut<Q: Hash + Eq + ?Sized>(&mut self, key: &Q) -> Option<(&K, &mut V)>
    where
        K: Borrow<Q>,
    {
        self.0.get_key_value_mut(key)
    }

    /// Whether `key` is present.
    pub fn contains_key<Q: Hash + Eq + ?Sized>(&self, key: &Q) -> bool
    where
        K: Borrow<Q>,
    {
        self.get(key).is_some()
    }

    /// Removes `key` and returns its value, if any.
    pub fn remove<Q: Hash + Eq + ?Sized>(&mut self, key: &Q) -> Option<V>
    where
        K: Borrow<Q>,
    {
        self.0.remove(key)
    }
}

impl<K, V> Default for Lookup<K, V> {
    fn default() -> Self {
        Lookup::new()
    }
}

impl<K, V> fmt::Debug for Lookup<K, V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} keys", self.len())
    }
}

impl<K: Hash + Eq, V: PartialEq> PartialEq for Lookup<K, V> {
    fn eq(&self, right: &Self) -> bool {
        self.0 == right.0
    }
}

impl<K: Hash + Eq, V: Eq> Eq for Lookup<K, V> {}

impl<K: Hash + Eq + Borrow<Q>, Q: Hash + Eq + ?Sized, V> Index<&Q> for Lookup<K, V> {
    type Output = V;

    fn index(&self, key: &Q) -> &V {
        self.get(key).expect("the key has a value")
    }
}

impl<K: Hash + Eq, V> Extend<(K, V)> for Lookup<K, V> {
    fn extend<I: IntoIterator<Item = (K, V)>>(&mut self, pairs: I) {
        for (key, value) in pairs {
            self.insert(key, value);
        }
    }
}

impl<K: Hash + Eq, V> FromIterator<(K, V)> for Lookup<K, V> {
    fn from_iter<I: IntoIterator<Item = (K, V)>>(pairs: I) -> Self {
        let mut all = Lookup::new();
        all.extend(pairs);
        all
    }
}

/// A hash set without iteration. Its methods match the standard library's sets.
#[derive(Clone, Debug)]
pub struct LookupSet<T>(Lookup<T, ()>);

impl<T> LookupSet<T> {
    /// Returns an empty set.
    pub const fn new() -> Self {
        LookupSet(Lookup::new())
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
}

impl<T: Hash + Eq> LookupSet<T> {
    /// Adds `member`. Returns whether it was absent.
    pub fn insert(&mut self, member: T) -> bool {
        self.0.insert(member, ()).is_none()
    }

    /// Whether `member` is in the set.
    pub fn contains<Q: Hash + Eq + ?Sized>(&self, member: &Q) -> bool
    where
        T: Borrow<Q>,
    {
        self.0.contains_key(member)
    }

    /// Removes `member`. Returns whether it was present.
    pub fn remove<Q: Hash + Eq + ?Sized>(&mut self, member: &Q) -> bool
    where
        T: Borrow<Q>,
    {
        self.0.remove(member).is_some()
    }

    /// Removes the members for which `keeps` returns false.
    pub fn retain(&mut self, keeps: impl Fn(&T) -> bool) {
        self.0.retain(|member, ()| keeps(member));
    }
}

impl<T> Default for LookupSet<T> {
    fn default() -> Self {
        LookupSet::new()
    }
}

impl<T: Hash + Eq> PartialEq for LookupSet<T> {
    fn eq(&self, right: &Self) -> bool {
        self.0 == right.0
    }
}

impl<T: Hash + Eq> Eq for LookupSet<T> {}

impl<T: Hash + Eq> Extend<T> for LookupSet<T> {
    fn extend<I: IntoIterator<Item = T>>(&mut self, members: I) {
        for member in members {
            self.insert(member);
        }
    }
}

impl<T: Hash + Eq> FromIterator<T> for LookupSet<T> {
    fn from_iter<I: IntoIterator<Item = T>>(members: I) -> Self {
        let mut all = LookupSet::new();
        all.extend(members);
        all
    }
}

#[cfg(test)]
mod tests {
    use super::Lookup;
    use proptest::prelude::*;
    use std::collections::BTreeMap;

    proptest! {
        #[test]
        fn in_order_matches_a_btree_map(pairs in prop::collection::vec((0..50u32, any::<u8>()), 0..100)) {
            let lookup = Lookup::from_iter(pairs.clone());
            let tree = BTreeMap::from_iter(pairs);
            prop_assert!(lookup.in_order().eq(&tree));
            prop_assert!(lookup.into_order().eq(tree));
        }
    }
}
