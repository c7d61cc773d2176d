//! The linearizability search's cache of failed configurations. A configuration is a point in the
//! search, and it has failed if no linearization continues from there.
//!
//! Each failure is stored with the set of uncertain operations (those with unknown outcome) that
//! had been used to reach the configuration. The configuration also fails with any superset of
//! those operations, because fewer operations then remain available. The sets are stored as paths
//! in a tree.
//!
//! Nothing is evicted, although eviction would be sound. Instead, the search stops when the cache
//! exceeds its memory limit.

use super::super::history::Position;
use super::mask::Mask;
use hashbrown::HashMap;
use rustc_hash::FxBuildHasher;
use std::hash::Hash;

/// A sequence of used uncertain operations, identified by its last node in the tree.
pub(super) type Path = u32;

/// The empty path.
pub(super) const NO_PATH: Path = u32::MAX;

/// The end of a list of failures.
const NO_FAILURE: u32 = u32::MAX;

/// A node of the path tree, which appends one used operation to a shorter path.
#[derive(Clone, Copy)]
struct PathNode {
    /// The index of the operation.
    call: u32,
    /// The parent node, or `NO_PATH` at the first level.
    parent: Path,
    /// The number of operations on the path that ends at this node.
    depth: u32,
}

/// A node in the linked list of the paths on which one configuration failed.
struct Failure {
    path: Path,
    /// The index of the next node in `FailureCache::failures`, or `NO_FAILURE`.
    next: u32,
}

/// A point in the search: the next event, the object's state, and the bit set of in-flight
/// operations that are already linearized.
pub(super) type Configuration<T, M> = (Position, T, M);

/// The failed configurations. `T` is the type of the object's state, and `M` is the bit set type.
pub(super) struct FailureCache<T, M> {
    /// For each failed configuration, the index in `failures` of the head of its failure list. The
    /// entry is [`NO_FAILURE`] if the configuration failed on the empty path, and thus fails on all
    /// paths.
    failed: HashMap<Configuration<T, M>, u32, FxBuildHasher>,
    /// The nodes of all failure lists.
    failures: Vec<Failure>,
    /// The nodes of the path tree, indexed by `Path`.
    paths: Vec<PathNode>,
    /// The heap bytes of the masks in `failed`.
    mask_heap_bytes: usize,
}

impl<T, M> Default for FailureCache<T, M> {
    fn default() -> Self {
        FailureCache {
            failed: HashMap::with_hasher(FxBuildHasher),
            failures: Vec::new(),
            paths: Vec::new(),
            mask_heap_bytes: 0,
        }
    }
}

impl<T: Copy + Eq + Hash, M: Mask> FailureCache<T, M> {
    /// The approximate memory use in bytes.
    pub fn bytes(&self) -> usize {
        // A hashbrown table has one control byte per slot and a load factor of 7/8.
        let bytes_per_slot = size_of::<(Configuration<T, M>, u32)>() + 1;
        self.failed.capacity() / 7 * 8 * bytes_per_slot
            + self.failures.capacity() * size_of::<Failure>()
            + self.paths.capacity() * size_of::<PathNode>()
            + self.mask_heap_bytes
    }

    /// Whether nothing has failed yet.
    pub fn is_empty(&self) -> bool {
        self.failed.is_empty()
    }

    /// Returns a new path: the path `parent`, followed by the operation with index `call`.
    pub fn extend_path(&mut self, parent: Path, call: u32) -> Path {
        let depth = self.depth(parent) + 1;
        self.paths.push(PathNode {
            call,
            parent,
            depth,
        });
        self.paths.len() as Path - 1
    }

    /// Records that `configuration` failed on `path`.
    pub fn record_failure(&mut self, configuration: Configuration<T, M>, path: Path) {
        let mask_heap_bytes = configuration.2.heap_bytes();
        let previous_count = self.failed.len();
        let first = self.failed.entry(configuration).or_insert(NO_FAILURE);
        if path != NO_PATH || *first != NO_FAILURE {
            let next = std::mem::replace(first, self.failures.len() as u32);
            self.failures.push(Failure { path, next });
        }
        if self.failed.len() > previous_count {
            self.mask_heap_bytes += mask_heap_bytes;
        }
    }

    /// Whether `configuration` has already failed with a subset of the operations on `path`. `used`
    /// marks those operations by call index. Also returns the number of nodes examined.
    pub fn failed(
        &self,
        configuration: &Configuration<T, M>,
        path: Path,
        used: &[bool],
    ) -> (bool, u64) {
        let Some(first) = self.failed.get(configuration) else {
            return (false, 0);
        };
        if *first == NO_FAILURE {
            return (true, 0);
        }
        let (mut failure, mut scanned) = (*first, 0);
        while failure != NO_FAILURE {
            let Failure { path: other, next } = self.failures[failure as usize];
            let (uses_all, steps) = self.uses_all_of(path, other, used);
            scanned += steps;
            if uses_all {
                return (true, scanned);
            }
            failure = next;
        }
        (false, scanned)
    }

    fn depth(&self, path: Path) -> u32 {
        match path {
            NO_PATH => 0,
            path => self.paths[path as usize].depth,
        }
    }

    /// Returns whether path `current` contains all operations of path `other`, and the number of
    /// nodes examined. Conservatively returns false if the common ancestor is too far up the tree.
    fn uses_all_of(&self, current: Path, other: Path, used: &[bool]) -> (bool, u64) {
        const SCANNED_NODES_MAX: u64 = 64;
        let (mut current, mut other_ancestor) = (current, other);
        let mut scanned = 1;
        // Find the common ancestor. Both paths contain all operations up to that node.
        while current != other_ancestor {
            if scanned > SCANNED_NODES_MAX {
                return (false, scanned);
            }
            scanned += 1;
            if self.depth(current) > self.depth(other_ancestor) {
                current = self.paths[current as usize].parent;
            } else {
                other_ancestor = self.paths[other_ancestor as usize].parent;
            }
        }
        let common_ancestor = other_ancestor;
        let mut path = other;
        while path != common_ancestor {
            let other = self.paths[path as usize];
            if !used[other.call as usize] {
                return (false, scanned);
            }
            path = other.parent;
        }
        (true, scanned)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_cached_memory_is_counted() {
        const MANY: u32 = 1_000;
        let mut narrow = FailureCache::<i64, u64>::default();
        let mut wide = FailureCache::<i64, Box<[u64]>>::default();
        assert_eq!((narrow.bytes(), wide.bytes()), (0, 0));
        for at in 0..MANY {
            narrow.record_failure((at, 0, 0), NO_PATH);
            wide.record_failure((at, 0, vec![0; 4].into_boxed_slice()), NO_PATH);
        }
        let many = MANY as usize;
        let entry = size_of::<(Configuration<i64, u64>, u32)>();
        assert!(narrow.bytes() >= many * entry);
        let entry = size_of::<(Configuration<i64, Box<[u64]>>, u32)>();
        assert!(wide.bytes() >= many * (entry + 32));

        // One configuration fails on many different paths.
        let before = narrow.bytes();
        let mut path = NO_PATH;
        for at in 0..MANY {
            path = narrow.extend_path(path, at);
            narrow.record_failure((MANY, 0, 0), path);
        }
        let more = size_of::<Failure>() + size_of::<PathNode>();
        assert!(narrow.bytes() >= before + many * more);
    }
}
