//! Maps and sorts that are quick to compile. For zabsim's own crates: nothing here is promised to stay.
//!
//! The compiler makes the standard library's B-trees anew for each pair of key and value, and its sorts anew for each comparison. With
//! some hundred of each, that was half of what it had to optimize. So a map whose order does not matter is a [`Lookup`], and a sort that
//! no profile shows is a [`CompactSort`]. [`CompactCollect`] fills a B-tree without a sort.

mod collect;
mod lookup;
mod sort;

pub use collect::CompactCollect;
pub use lookup::{Lookup, LookupSet};
pub use sort::CompactSort;
