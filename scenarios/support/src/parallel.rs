//! A parallel map over a slice.

/// Calls `f` on each item using `threads` threads, and returns the results in the order of the
/// items.
pub fn spread<T: Sync, R: Send>(items: &[T], threads: usize, f: impl Fn(&T) -> R + Sync) -> Vec<R> {
    zabsim_driver::map(items, threads, f)
}
