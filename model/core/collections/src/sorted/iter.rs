//! The iterators of a sorted map. They avoid `Flatten`, which generates much more code.

use super::chunks::{Chunks, Position};

/// Borrows the entries between two positions.
pub struct Iter<'a, K, V> {
    pub(super) chunks: &'a Chunks<K, V>,
    pub(super) front: Position,
    /// The position after the last remaining entry.
    pub(super) back: Position,
}

impl<K, V> Clone for Iter<'_, K, V> {
    fn clone(&self) -> Self {
        Iter { ..*self }
    }
}

impl<'a, K, V> Iterator for Iter<'a, K, V> {
    type Item = (&'a K, &'a V);

    fn next(&mut self) -> Option<Self::Item> {
        if self.front >= self.back {
            return None;
        }
        let at = self.front;
        self.front = self.chunks.after(at);
        Some(self.chunks.get(at))
    }
}

impl<K, V> DoubleEndedIterator for Iter<'_, K, V> {
    fn next_back(&mut self) -> Option<Self::Item> {
        if self.front >= self.back {
            return None;
        }
        self.back = self.chunks.before(self.back);
        Some(self.chunks.get(self.back))
    }
}

/// Borrows the keys of the entries between two positions.
pub struct Keys<'a, K, V>(pub(super) Iter<'a, K, V>);

impl<K, V> Clone for Keys<'_, K, V> {
    fn clone(&self) -> Self {
        Keys(self.0.clone())
    }
}

impl<'a, K, V> Iterator for Keys<'a, K, V> {
    type Item = &'a K;

    fn next(&mut self) -> Option<&'a K> {
        let (key, _) = self.0.next()?;
        Some(key)
    }
}

impl<K, V> DoubleEndedIterator for Keys<'_, K, V> {
    fn next_back(&mut self) -> Option<Self::Item> {
        let (key, _) = self.0.next_back()?;
        Some(key)
    }
}

/// Borrows all entries, with mutable values.
pub struct IterMut<'a, K, V> {
    pub(super) current: std::slice::IterMut<'a, (K, V)>,
    pub(super) later: std::slice::IterMut<'a, Vec<(K, V)>>,
}

impl<'a, K, V> Iterator for IterMut<'a, K, V> {
    type Item = (&'a K, &'a mut V);

    fn next(&mut self) -> Option<Self::Item> {
        loop {
            if let Some((key, value)) = self.current.next() {
                return Some((key, value));
            }
            self.current = self.later.next()?.iter_mut();
        }
    }
}

/// Moves all entries out of a map.
pub struct IntoIter<K, V> {
    pub(super) current: std::vec::IntoIter<(K, V)>,
    pub(super) later: std::vec::IntoIter<Vec<(K, V)>>,
}

impl<K, V> Iterator for IntoIter<K, V> {
    type Item = (K, V);

    fn next(&mut self) -> Option<(K, V)> {
        loop {
            if let Some(entry) = self.current.next() {
                return Some(entry);
            }
            self.current = self.later.next()?.into_iter();
        }
    }
}

/// Moves all keys out of a map.
pub struct IntoKeys<K, V>(pub(super) IntoIter<K, V>);

impl<K, V> Iterator for IntoKeys<K, V> {
    type Item = K;

    fn next(&mut self) -> Option<K> {
        let (key, _) = self.0.next()?;
        Some(key)
    }
}
