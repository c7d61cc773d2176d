//! Collecting into a B-tree without its sort.

/// `collect` sorts the items of a B-tree first, by a sort that is compiled anew for each place that calls it.
pub trait CompactCollect: Iterator + Sized {
    /// As `collect`, by adding one item after the other.
    fn compact_collect<C: Default + Extend<Self::Item>>(self) -> C {
        let mut all = C::default();
        all.extend(self);
        all
    }
}

impl<I: Iterator> CompactCollect for I {}
