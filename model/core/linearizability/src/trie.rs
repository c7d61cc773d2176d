//! Immutable arrays of integers that share structure and are compared by identifier (hash consing).
//!
//! An array is a 4-ary trie whose nodes are interned. An update takes O(log n) and returns a new
//! array. Two arrays are equal exactly if their roots are the same node, so the linearizability
//! search can treat a large state as one integer.

use hashbrown::HashTable;
use rustc_hash::FxBuildHasher;
use std::hash::BuildHasher;

/// The value of an unset element.
pub const EMPTY: u32 = u32::MAX;

/// The identifier of an array. Equal contents have equal identifiers.
pub type Name = u32;

/// An arena of arrays of the same length.
#[derive(Clone, Debug)]
pub struct Arrays {
    /// The height of every trie.
    levels: u32,
    /// The interned nodes. A leaf holds four elements, and an inner node holds four node
    /// identifiers.
    nodes: Vec<[u32; 4]>,
    /// The node identifiers, hashed by node content.
    names: HashTable<Name>,
}

impl Arrays {
    /// Creates an arena for arrays of at least `length` elements.
    pub fn new(length: usize) -> Arrays {
        let mut levels = 1;
        while length > 4usize.pow(levels) {
            levels += 1;
        }
        Arrays {
            levels,
            nodes: Vec::new(),
            names: HashTable::new(),
        }
    }

    /// The array in which every element is [`EMPTY`].
    pub fn empty(&self) -> Name {
        EMPTY
    }

    /// The element at index `at` of the array `name`.
    pub fn get(&self, mut name: Name, at: u32) -> u32 {
        for level in (0..self.levels).rev() {
            if name == EMPTY {
                return EMPTY;
            }
            name = self.nodes[name as usize][(at >> (2 * level) & 3) as usize];
        }
        name
    }

    /// Calls `visit` with the index of every element of the array `name` that is not `EMPTY`, in
    /// ascending order.
    pub fn each(&self, name: Name, visit: &mut impl FnMut(u32)) {
        self.visit_subtree(name, 0, self.levels, visit);
    }

    /// The recursive part of `each`, for a subtree of height `levels` whose first index is `from`.
    fn visit_subtree(&self, name: Name, from: u32, levels: u32, visit: &mut impl FnMut(u32)) {
        if name == EMPTY {
            return;
        }
        let Some(below) = levels.checked_sub(1) else {
            return visit(from);
        };
        for (place, name) in (0u32..).zip(self.nodes[name as usize]) {
            self.visit_subtree(name, from | place << (2 * below), below, visit);
        }
    }

    /// Returns a copy of the array `name` in which element `at` is `value`.
    pub fn with(&mut self, name: Name, at: u32, value: u32) -> Name {
        self.update_subtree(name, at, value, self.levels)
    }

    /// The recursive part of `with`, for a subtree of height `levels`. Returns the new subtree.
    fn update_subtree(&mut self, name: Name, at: u32, value: u32, levels: u32) -> u32 {
        let Some(below) = levels.checked_sub(1) else {
            return value;
        };
        let mut node = match name {
            EMPTY => [EMPTY; 4],
            name => self.nodes[name as usize],
        };
        let place = (at >> (2 * below) & 3) as usize;
        node[place] = self.update_subtree(node[place], at, value, below);
        if node == [EMPTY; 4] {
            return EMPTY;
        }
        let hash = |node: &[u32; 4]| FxBuildHasher.hash_one(node);
        let nodes = &mut self.nodes;
        let is_same = |name: &Name| nodes[*name as usize] == node;
        if let Some(name) = self.names.find(hash(&node), is_same) {
            return *name;
        }
        let name = nodes.len() as Name;
        nodes.push(node);
        self.names
            .insert_unique(hash(&node), name, |name| hash(&nodes[*name as usize]));
        name
    }

    /// The memory use of the arena in bytes.
    pub fn bytes(&self) -> usize {
        // A hashbrown table has one control byte per slot and a load factor of 7/8.
        self.nodes.capacity() * size_of::<[u32; 4]>()
            + self.names.capacity() / 7 * 8 * (size_of::<Name>() + 1)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn equal_contents_have_equal_ids_in_any_update_order() {
        let mut arrays = Arrays::new(100);
        let empty = arrays.empty();
        let one = arrays.with(empty, 99, 5);
        let two = arrays.with(one, 3, 8);
        assert_eq!((arrays.get(two, 99), arrays.get(two, 3)), (5, 8));
        assert_eq!(arrays.get(two, 4), EMPTY);
        let other = arrays.with(empty, 3, 8);
        assert_ne!(other, two);
        assert_eq!(arrays.with(other, 99, 5), two);
        let mut places = Vec::new();
        arrays.each(two, &mut |place| places.push(place));
        assert_eq!(places, [3, 99]);
        let gone = arrays.with(two, 99, EMPTY);
        assert_eq!(gone, other);
        assert_eq!(arrays.with(other, 3, EMPTY), empty);
    }
}
