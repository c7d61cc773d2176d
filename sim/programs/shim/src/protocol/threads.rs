//! The state of a program's threads, which the simulator can request between two steps.

use super::codec::{Field, encode_struct};

/// A thread of the application. The threads of the JVM itself are omitted.
#[derive(Clone, Debug)]
pub struct ThreadState {
    /// Its ID, as the program sees it.
    pub id: i32,
    /// Whether it has reached the line or request that `Control::Hold` names.
    pub is_held: bool,
    /// The ID of its process, as the program sees it.
    pub pid: i32,
    /// The name that the program has given it, or an empty string.
    pub name: String,
    /// The time since it started, in nanoseconds.
    pub age_ns: u64,
    /// The time for which it has now waited without a timeout, in nanoseconds.
    pub wait_ns: u64,
    /// Its longest wait without a timeout, including the current one, in nanoseconds.
    pub longest_wait_ns: u64,
}
encode_struct!(ThreadState { id is_held pid name age_ns wait_ns longest_wait_ns });
