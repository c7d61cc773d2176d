//! Bit sets that record which in-flight operations the search has added to the linearization.
//!
//! Each in-flight operation occupies one *slot*, which is its index in the bit set.

use std::hash::Hash;

/// A set of slots. A `u64` holds up to 64 slots, and a boxed slice holds any number.
pub(super) trait Mask: Clone + Eq + Hash {
    fn has(&self, slot: u32) -> bool;
    fn set(&mut self, slot: u32);
    fn clear(&mut self, slot: u32);
    /// The number of bytes allocated on the heap.
    fn heap_bytes(&self) -> usize {
        0
    }
}

impl Mask for u64 {
    fn has(&self, slot: u32) -> bool {
        self >> slot & 1 == 1
    }
    fn set(&mut self, slot: u32) {
        *self |= 1 << slot;
    }
    fn clear(&mut self, slot: u32) {
        *self &= !(1 << slot);
    }
}

impl Mask for Box<[u64]> {
    fn has(&self, slot: u32) -> bool {
        self[slot as usize / 64] >> (slot % 64) & 1 == 1
    }
    fn set(&mut self, slot: u32) {
        self[slot as usize / 64] |= 1 << (slot % 64);
    }
    fn clear(&mut self, slot: u32) {
        self[slot as usize / 64] &= !(1 << (slot % 64));
    }
    fn heap_bytes(&self) -> usize {
        size_of_val(&**self)
    }
}
