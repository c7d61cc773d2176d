//! The interface of a sorted map.

use super::chunks::{Chunks, Position};
use super::iter::{IntoIter, IntoKeys, Iter, IterMut, Keys};
use std::borrow::Borrow;
use std::fmt;
use std::hash::{Hash, Hasher};
use std::ops::{Bound, Index, IndexMut, RangeBounds};

/// A map that iterates in key order, like `BTreeMap`. It suits up to about 100,000 entries.
#[derive(Clone)]
pub struct SortedMap<K, V>(pub(super) Chunks<K, V>);

impl<K, V> SortedMap<K, V> {
    /// Returns an empty map, without allocating.
    pub const fn new() -> Self {
        SortedMap(Chunks::new())
    }

    /// Returns the number of entries.
    pub fn len(&self) -> usize {
        self.0.len
    }

    /// Whether the map has no entries.
    pub fn is_empty(&self) -> bool {
        self.0.len == 0
    }

    /// Removes all entries.
    pub fn clear(&mut self) {
        self.0 = Chunks::new();
    }

    /// Iterates over the entries in key order.
    pub fn iter(&self) -> Iter<'_, K, V> {
        Iter {
            chunks: &self.0,
            front: Position::default(),
            back: self.0.end(),
        }
    }

    /// Iterates over the entries in key order, with mutable values.
    pub fn iter_mut(&mut self) -> IterMut<'_, K, V> {
        IterMut {
            current: Default::default(),
            later: self.0.list.iter_mut(),
        }
    }

    /// Iterates over the keys in order.
    pub fn keys(&self) -> Keys<'_, K, V> {
        Keys(self.iter())
    }

    /// Iterates over the values in key order.
    pub fn values(&self) -> impl DoubleEndedIterator<Item = &V> + Clone {
        self.iter().map(|(_, value)| value)
    }

    /// Iterates mutably over the values in key order.
    pub fn values_mut(&mut self) -> impl Iterator<Item = &mut V> {
        self.iter_mut().map(|(_, value)| value)
    }

    /// Consumes the map and yields its keys in order.
    pub fn into_keys(self) -> IntoKeys<K, V> {
        IntoKeys(self.into_iter())
    }

    /// Consumes the map and yields its values in key order.
    pub fn into_values(self) -> impl Iterator<Item = V> {
        self.into_iter().map(|(_, value)| value)
    }

    /// Returns the entry with the lowest key, or `None` if the map is empty.
    pub fn first_key_value(&self) -> Option<(&K, &V)> {
        self.iter().next()
    }

    /// Returns the entry with the highest key, or `None` if the map is empty.
    pub fn last_key_value(&self) -> Option<(&K, &V)> {
        self.iter().next_back()
    }

    /// Removes and returns the entry with the lowest key, or `None` if the map is empty.
    pub fn pop_first(&mut self) -> Option<(K, V)> {
        match self.is_empty() {
            true => None,
            false => Some(self.0.remove(Position::default())),
        }
    }

    /// Visits the entries in key order, and keeps only those for which `keeps` returns true.
    pub fn retain(&mut self, mut keeps: impl FnMut(&K, &mut V) -> bool) {
        self.0.retain(&mut keeps);
    }
}

impl<K: Ord, V> SortedMap<K, V> {
    /// Returns the value of `key`, or `None` if the map lacks the key.
    pub fn get<Q: Ord + ?Sized>(&self, key: &Q) -> Option<&V>
    where
        K: Borrow<Q>,
    {
        let (_, value) = self.0.get(self.0.search(key).ok()?);
        Some(value)
    }

    /// Like [`get`](Self::get), with a mutable value.
    pub fn get_mut<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<&mut V>
    where
        K: Borrow<Q>,
    {
        let at = self.0.search(key).ok()?;
        Some(self.0.value_mut(at))
    }

    /// Whether the map has `key`.
    pub fn contains_key<Q: Ord + ?Sized>(&self, key: &Q) -> bool
    where
        K: Borrow<Q>,
    {
        self.0.search(key).is_ok()
    }

    /// Sets the value of `key`. Returns the previous value, or `None` if the key is new.
    pub fn insert(&mut self, key: K, value: V) -> Option<V> {
        match self.0.search(&key) {
            Ok(at) => Some(std::mem::replace(self.0.value_mut(at), value)),
            Err(at) => {
                self.0.insert(at, key, value);
                None
            }
        }
    }

    /// Removes `key`. Returns its value, or `None` if the map lacks the key.
    pub fn remove<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<V>
    where
        K: Borrow<Q>,
    {
        let at = self.0.search(key).ok()?;
        let (_, value) = self.0.remove(at);
        Some(value)
    }

    /// Looks up `key` in order to insert a value if it has none.
    pub fn entry(&mut self, key: K) -> Entry<'_, K, V> {
        Entry {
            found: self.0.search(&key),
            chunks: &mut self.0,
            key,
        }
    }

    /// Iterates over the entries whose keys are in `range`, in key order. A range that ends before
    /// its start is empty.
    pub fn range(&self, range: impl RangeBounds<K>) -> Iter<'_, K, V> {
        let mut entries = self.iter();
        match range.start_bound() {
            Bound::Included(key) => entries.front = self.first_at_or_after(key),
            Bound::Excluded(key) => entries.front = self.first_after(key),
            Bound::Unbounded => {}
        }
        match range.end_bound() {
            Bound::Included(key) => entries.back = self.first_after(key),
            Bound::Excluded(key) => entries.back = self.first_at_or_after(key),
            Bound::Unbounded => {}
        }
        entries
    }

    /// Removes the entries from `key` onward, and returns them.
    pub fn split_off(&mut self, key: &K) -> Self {
        let mut upper = SortedMap::new();
        while self.last_key_value().is_some_and(|(last, _)| last >= key) {
            let (last, value) = self.0.remove(self.0.before(self.0.end()));
            upper.0.insert(Position::default(), last, value);
        }
        upper
    }

    fn first_at_or_after(&self, key: &K) -> Position {
        let (Ok(at) | Err(at)) = self.0.search(key);
        self.0.normalize(at)
    }

    fn first_after(&self, key: &K) -> Position {
        match self.0.search(key) {
            Ok(at) => self.0.after(at),
            Err(at) => self.0.normalize(at),
        }
    }
}

/// A key that has been looked up, and that may have no value yet.
pub struct Entry<'a, K, V> {
    chunks: &'a mut Chunks<K, V>,
    key: K,
    found: Result<Position, Position>,
}

impl<'a, K, V> Entry<'a, K, V> {
    /// Returns the key's value, after inserting `value` if the key is new.
    pub fn or_insert(self, value: V) -> &'a mut V {
        self.or_insert_with(|| value)
    }

    /// Returns the key's value, after inserting the result of `make` if the key is new.
    pub fn or_insert_with(self, make: impl FnOnce() -> V) -> &'a mut V {
        match self.found {
            Ok(at) => self.chunks.value_mut(at),
            Err(at) => self.chunks.insert(at, self.key, make()),
        }
    }

    /// Returns the key's value, after inserting the default if the key is new.
    pub fn or_default(self) -> &'a mut V
    where
        V: Default,
    {
        self.or_insert_with(V::default)
    }
}

impl<K, V> Default for SortedMap<K, V> {
    fn default() -> Self {
        SortedMap::new()
    }
}

impl<K: PartialEq, V: PartialEq> PartialEq for SortedMap<K, V> {
    fn eq(&self, other: &Self) -> bool {
        self.len() == other.len() && self.iter().eq(other)
    }
}

impl<K: Eq, V: Eq> Eq for SortedMap<K, V> {}

impl<K: Hash, V: Hash> Hash for SortedMap<K, V> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.len().hash(state);
        for entry in self {
            entry.hash(state);
        }
    }
}

impl<K: fmt::Debug, V: fmt::Debug> fmt::Debug for SortedMap<K, V> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_map().entries(self).finish()
    }
}

impl<K: Ord + Borrow<Q>, Q: Ord + ?Sized, V> Index<&Q> for SortedMap<K, V> {
    type Output = V;

    fn index(&self, key: &Q) -> &V {
        self.get(key).expect("no entry found for key")
    }
}

impl<K: Ord + Borrow<Q>, Q: Ord + ?Sized, V> IndexMut<&Q> for SortedMap<K, V> {
    fn index_mut(&mut self, key: &Q) -> &mut V {
        self.get_mut(key).expect("no entry found for key")
    }
}

impl<K: Ord, V> Extend<(K, V)> for SortedMap<K, V> {
    fn extend<I: IntoIterator<Item = (K, V)>>(&mut self, entries: I) {
        for (key, value) in entries {
            self.insert(key, value);
        }
    }
}

impl<K: Ord, V> FromIterator<(K, V)> for SortedMap<K, V> {
    fn from_iter<I: IntoIterator<Item = (K, V)>>(entries: I) -> Self {
        let mut map = SortedMap::new();
        map.extend(entries);
        map
    }
}

impl<K, V> IntoIterator for SortedMap<K, V> {
    type Item = (K, V);
    type IntoIter = IntoIter<K, V>;

    fn into_iter(self) -> IntoIter<K, V> {
        IntoIter {
            current: Default::default(),
            later: self.0.list.into_iter(),
        }
    }
}

impl<'a, K, V> IntoIterator for &'a SortedMap<K, V> {
    type Item = (&'a K, &'a V);
    type IntoIter = Iter<'a, K, V>;

    fn into_iter(self) -> Iter<'a, K, V> {
        self.iter()
    }
}

impl<'a, K, V> IntoIterator for &'a mut SortedMap<K, V> {
    type Item = (&'a K, &'a mut V);
    type IntoIter = IterMut<'a, K, V>;

    fn into_iter(self) -> IterMut<'a, K, V> {
        self.iter_mut()
    }
}
