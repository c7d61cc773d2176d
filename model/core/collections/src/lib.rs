//! Maps and sorts that compile quickly. This crate is internal to zabsim and has no stable API.
//!
//! The compiler instantiates the standard B-tree for each pair of key and value types, and the
//! standard sort for each comparison function. Without this crate, several hundred such instances
//! would make up half of the code to optimize. Use [`Lookup`] for a map whose order does not
//! matter, [`SortedMap`] for an ordered map, [`CompactSort`] for a sort outside the hot paths, and
//! [`CompactCollect`] to fill a B-tree without a sort.

mod collect;
mod lookup;
mod sort;
mod sorted;

pub use collect::CompactCollect;
pub use lookup::{Lookup, LookupSet};
pub use sort::CompactSort;
pub use sorted::{SortedMap, SortedSet};
