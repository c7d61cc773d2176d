//! 128-bit hashes of states, and a bounded cache of results by hash.
//!
//! Values with equal hashes are treated as equal. Among 10⁹ states, the probability of a collision
//! is below 10⁻²⁰. Hashes depend on the platform, so they are never saved.

use std::hash::{Hash, Hasher};
use std::ops::Deref;
use std::rc::Rc;
use xxhash_rust::xxh3::xxh3_128;
use zabsim_collections::Lookup;

/// Returns the 128-bit hash of `value`.
pub(crate) fn hash_of(value: &impl Hash) -> u128 {
    let mut hasher = BlockHasher {
        block: [0; BLOCK_LEN],
        len: 0,
    };
    value.hash(&mut hasher);
    hasher.finish_128()
}

const BLOCK_LEN: usize = 1024;

/// Collects the many small writes of a derived `Hash`, and passes them to XXH3 in blocks. Each
/// block starts with the hash of the previous one.
struct BlockHasher {
    block: [u8; BLOCK_LEN],
    /// The number of bytes used in `block`.
    len: usize,
}

impl BlockHasher {
    fn finish_128(&self) -> u128 {
        xxh3_128(&self.block[..self.len])
    }

    #[cold]
    fn write_across_blocks(&mut self, bytes: &[u8]) {
        let (fitting, rest) = bytes.split_at(BLOCK_LEN - self.len);
        self.write(fitting);
        let hash = self.finish_128();
        self.len = 0;
        self.write_u128(hash);
        self.write(rest);
    }
}

impl Hasher for BlockHasher {
    #[inline]
    fn write(&mut self, bytes: &[u8]) {
        match self.block.get_mut(self.len..self.len + bytes.len()) {
            Some(space) => {
                space.copy_from_slice(bytes);
                self.len += bytes.len();
            }
            None => self.write_across_blocks(bytes),
        }
    }

    fn finish(&self) -> u64 {
        self.finish_128() as u64
    }
}

/// An immutable value that many states share. Its hash is computed once.
pub(crate) struct Shared<T>(Rc<(u128, T)>);

impl<T: Hash> Shared<T> {
    pub(crate) fn new(value: T) -> Shared<T> {
        Shared(Rc::new((hash_of(&value), value)))
    }
}

impl<T> Clone for Shared<T> {
    fn clone(&self) -> Shared<T> {
        Shared(Rc::clone(&self.0))
    }
}

impl<T> Deref for Shared<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.0.1
    }
}

impl<T> Hash for Shared<T> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        state.write_u128(self.0.0);
    }
}

/// Stores the results of a pure function by the hash of its arguments. A full cache is emptied.
pub(crate) struct Cache<T> {
    results: Lookup<u128, T>,
    /// The maximum number of results. Zero disables the cache.
    capacity: usize,
}

impl<T: Clone> Cache<T> {
    pub(crate) fn new(capacity: usize) -> Cache<T> {
        Cache {
            results: Lookup::new(),
            capacity,
        }
    }

    /// Returns the stored result for `arguments`, or else computes it. Errors are not stored.
    pub(crate) fn get_or_compute<E>(
        &mut self,
        arguments: &impl Hash,
        compute: impl FnOnce() -> Result<T, E>,
    ) -> Result<T, E> {
        if self.capacity == 0 {
            return compute();
        }
        let key = hash_of(arguments);
        if let Some(result) = self.results.get(&key) {
            return Ok(result.clone());
        }
        let result = compute()?;
        if self.results.len() == self.capacity {
            self.results.clear();
        }
        self.results.insert(key, result.clone());
        Ok(result)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    #[test]
    fn every_byte_of_a_long_value_changes_its_hash() {
        let len = 3 * BLOCK_LEN;
        let with_one_at = |at| (0..len).map(|i| u8::from(i == at)).collect::<Vec<_>>();
        let hashes: BTreeSet<u128> = (0..=len).map(|at| hash_of(&with_one_at(at))).collect();
        assert_eq!(hashes.len(), len + 1);
    }
}
