//! Collects an iterator into a B-tree with less generated code than `collect` needs.

/// An alternative to `collect` that compiles faster. To build a B-tree, `collect` first sorts the
/// items. That sort is generic, so the compiler generates a copy of it for each call site.
pub trait CompactCollect: Iterator + Sized {
    /// Like `collect`, but inserts the items one at a time.
    fn compact_collect<C: Default + Extend<Self::Item>>(self) -> C {
        let mut all = C::default();
        all.extend(self);
        all
    }
}

impl<I: Iterator> CompactCollect for I {}
