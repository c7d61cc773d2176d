//! The effects of faults on disks and network paths.

/// The effect of a crash on unsynced writes.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Unsynced {
    /// Writes are randomly kept, lost or torn at a sector boundary.
    #[default]
    Drawn,
    /// All unsynced writes are lost.
    Lost,
    /// All unsynced writes survive, as when the process crashes but its machine does not.
    Kept,
    /// The last write is torn at a sector boundary, and earlier writes survive.
    Torn,
}

/// A fault's effect on the network path from one host to another.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Impairment {
    /// Nothing is delivered.
    Block,
    /// Nothing is delivered until the fault ends. Connections then resume without backoff.
    Stall,
    /// Each packet is delayed by a duration in this range, in microseconds.
    Delay((u64, u64)),
    /// The path carries this many bytes per second.
    Bandwidth(u64),
    /// Connection attempts fail immediately.
    Reject {
        /// Whether the error is `EHOSTUNREACH` instead of `ECONNREFUSED`.
        is_unreachable: bool,
    },
}

impl Impairment {
    /// Whether the path delivers nothing.
    #[inline]
    pub fn blocks(self) -> bool {
        matches!(self, Impairment::Block | Impairment::Stall)
    }
}
