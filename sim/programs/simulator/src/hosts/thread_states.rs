//! The threads of the programs, as evidence for the recovery checks.

/// A native thread of a program that is not written in Go.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Thread {
    /// The name that the program has given it, or an empty string.
    pub(crate) name: String,
    /// The time since the thread started, in microseconds.
    pub(crate) age_us: u64,
    /// The time for which it has now waited without a timeout, in microseconds.
    pub(crate) wait_us: u64,
    /// Its longest wait without a timeout, in microseconds.
    pub(crate) longest_wait_us: u64,
    /// Whether its process has no other thread.
    pub(crate) is_alone: bool,
}

/// The stacks of the copies that run Go, each with the index of the copy.
pub(crate) type GoStacks = std::sync::mpsc::Receiver<(usize, String)>;
