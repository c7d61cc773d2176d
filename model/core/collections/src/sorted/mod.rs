//! An ordered map and set that compile to a fraction of the standard B-tree's machine code.
//!
//! Their methods, iteration order, `Hash` and `Debug` match those of `BTreeMap` and `BTreeSet`.
//!
//! A small map is one sorted vector. A larger map is a sorted list of such vectors, called
//! *chunks*, which makes it a B-tree with two levels. A lookup takes two binary searches. An update
//! moves at most one chunk's entries, and occasionally shifts the list of chunks. That list is
//! short for the servers, connections or sessions of a run. Use the standard B-tree for znodes, of
//! which there can be millions.

mod chunks;
mod iter;
mod map;
mod set;
#[cfg(test)]
mod tests;

pub use map::SortedMap;
pub use set::SortedSet;
