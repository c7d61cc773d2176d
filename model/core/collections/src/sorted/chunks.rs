//! The storage of a sorted map: its entries in key order, divided into chunks.

use std::borrow::Borrow;
use std::cmp::Ordering;

/// The maximum number of entries in a chunk.
pub(super) const CHUNK_MAX: usize = 64;

/// The number of entries up to which a scan is faster than a binary search. Most maps have one
/// entry for each server or client.
const SCANNED_MAX: usize = 8;

/// The location of an entry, or the place at which one can be inserted.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub(super) struct Position {
    pub chunk: usize,
    pub index: usize,
}

/// Entries in key order. A chunk is empty only if it is the only one, so that a map that often
/// becomes empty keeps its allocation.
#[derive(Clone)]
pub(super) struct Chunks<K, V> {
    pub list: Vec<Vec<(K, V)>>,
    /// The total number of entries.
    pub len: usize,
}

impl<K, V> Chunks<K, V> {
    pub const fn new() -> Self {
        Chunks {
            list: Vec::new(),
            len: 0,
        }
    }

    /// Returns the position of `key`, or as `Err` the position at which to insert it.
    pub fn search<Q: Ord + ?Sized>(&self, key: &Q) -> Result<Position, Position>
    where
        K: Borrow<Q>,
    {
        let later = match &self.list[..] {
            [] => return Err(Position::default()),
            [only] if only.len() <= SCANNED_MAX => {
                let at = |index| Position { chunk: 0, index };
                for (index, (other, _)) in only.iter().enumerate() {
                    match other.borrow().cmp(key) {
                        Ordering::Less => {}
                        Ordering::Equal => return Ok(at(index)),
                        Ordering::Greater => return Err(at(index)),
                    }
                }
                return Err(at(only.len()));
            }
            [_, later @ ..] => later,
        };
        let chunk = later.partition_point(|chunk| chunk[0].0.borrow() <= key);
        match self.list[chunk].binary_search_by(|(other, _)| other.borrow().cmp(key)) {
            Ok(index) => Ok(Position { chunk, index }),
            Err(index) => Err(Position { chunk, index }),
        }
    }

    /// The position after the last entry.
    pub fn end(&self) -> Position {
        match &self.list[..] {
            [] => Position::default(),
            [earlier @ .., last] => Position {
                chunk: earlier.len(),
                index: last.len(),
            },
        }
    }

    /// Converts the end of a chunk to the start of the next one, if there is one. Positions can be
    /// compared only in this form.
    pub fn normalize(&self, at: Position) -> Position {
        match at.chunk + 1 < self.list.len() && at.index == self.list[at.chunk].len() {
            true => Position {
                chunk: at.chunk + 1,
                index: 0,
            },
            false => at,
        }
    }

    /// The position after the entry at `at`.
    pub fn after(&self, at: Position) -> Position {
        self.normalize(Position {
            index: at.index + 1,
            ..at
        })
    }

    /// The position of the entry before `at`, which must exist.
    pub fn before(&self, at: Position) -> Position {
        match at.index {
            0 => Position {
                chunk: at.chunk - 1,
                index: self.list[at.chunk - 1].len() - 1,
            },
            _ => Position {
                index: at.index - 1,
                ..at
            },
        }
    }

    pub fn get(&self, at: Position) -> (&K, &V) {
        let (key, value) = &self.list[at.chunk][at.index];
        (key, value)
    }

    pub fn value_mut(&mut self, at: Position) -> &mut V {
        &mut self.list[at.chunk][at.index].1
    }

    /// Inserts an entry at a position that `search` returned as `Err`.
    pub fn insert(&mut self, mut at: Position, key: K, value: V) -> &mut V {
        const HALF: usize = CHUNK_MAX / 2;
        if self.list.is_empty() {
            self.list.insert(0, Vec::new());
        } else if self.list[at.chunk].len() == CHUNK_MAX {
            let upper_half = self.list[at.chunk].split_off(HALF);
            self.list.insert(at.chunk + 1, upper_half);
            if at.index > HALF {
                at.chunk += 1;
                at.index -= HALF;
            }
        }
        self.len += 1;
        self.list[at.chunk].insert(at.index, (key, value));
        self.value_mut(at)
    }

    pub fn remove(&mut self, at: Position) -> (K, V) {
        let entry = self.list[at.chunk].remove(at.index);
        self.len -= 1;
        self.merge_with_next(at.chunk);
        if at.chunk > 0 {
            self.merge_with_next(at.chunk - 1);
        }
        entry
    }

    /// Visits the entries in key order, and removes those for which `keeps` returns false.
    pub fn retain(&mut self, keeps: &mut dyn FnMut(&K, &mut V) -> bool) {
        self.len = 0;
        for chunk in &mut self.list {
            chunk.retain_mut(|(key, value)| keeps(key, value));
            self.len += chunk.len();
        }
        for chunk in (0..self.list.len()).rev() {
            self.merge_with_next(chunk);
        }
    }

    /// Merges `chunk` with the next chunk if either is empty or both are small, so that memory
    /// stays proportional to the number of entries.
    fn merge_with_next(&mut self, chunk: usize) {
        if chunk + 1 >= self.list.len() {
            return;
        }
        let (first, second) = (self.list[chunk].len(), self.list[chunk + 1].len());
        if first == 0 || second == 0 || first + second <= CHUNK_MAX / 2 {
            let mut next = self.list.remove(chunk + 1);
            self.list[chunk].append(&mut next);
        }
    }
}
