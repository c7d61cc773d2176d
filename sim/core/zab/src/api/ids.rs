//! Identifiers and other basic types of the protocol.

use std::fmt;
use std::sync::Arc;

/// A server's ID, from 1 to 127 (ZooKeeper's `myid`).
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct PeerId(pub u8);

impl fmt::Display for PeerId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "s{}", self.0)
    }
}

impl fmt::Debug for PeerId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// A leader's term. Epoch 0 precedes the first leader.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct Epoch(pub u32);

impl fmt::Display for Epoch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.0)
    }
}

impl fmt::Debug for Epoch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "e{}", self.0)
    }
}

/// A transaction ID: `epoch << 32 | counter`. Zero means "no transaction".
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct Zxid(pub u64);

impl Zxid {
    /// The zxid of the empty history, lower than that of any transaction.
    pub const ZERO: Zxid = Zxid(0);

    /// Returns the zxid of transaction number `counter` in `epoch`.
    pub const fn new(epoch: Epoch, counter: u32) -> Zxid {
        Zxid((epoch.0 as u64) << 32 | counter as u64)
    }

    /// Returns the epoch, which is the high 32 bits.
    pub const fn epoch(self) -> Epoch {
        Epoch((self.0 >> 32) as u32)
    }

    /// Returns the counter, which is the low 32 bits. No transaction has counter 0.
    pub const fn counter(self) -> u32 {
        self.0 as u32
    }

    /// Returns the next zxid in the same epoch.
    ///
    /// # Panics
    ///
    /// Panics if the counter would overflow into the epoch. A leader steps down before that can
    /// happen (ZOOKEEPER-1277).
    pub const fn next(self) -> Zxid {
        assert!(
            self.counter() < u32::MAX,
            "the zxid counter must not overflow into the epoch"
        );
        Zxid(self.0 + 1)
    }
}

impl fmt::Display for Zxid {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "⟨{},{}⟩", self.epoch().0, self.counter())
    }
}

impl fmt::Debug for Zxid {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// An instant on a peer's own clock, in microseconds. Only differences are meaningful.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Debug)]
pub struct Time(pub u64);

/// Application data, opaque to ZAB.
pub type Payload = Arc<[u8]>;

/// A transaction in its log encoding, which `log.rs` defines. The leader encodes it once, and every
/// server stores the same bytes.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Txn {
    /// The transaction's ID.
    pub zxid: Zxid,
    /// The zxid of the preceding transaction in the log, or zero for the first. Differs from
    /// ZooKeeper, which has no such chain and so cannot detect every gap in a log.
    pub prev: Zxid,
    /// The encoded record: header, checksum and payload. [`Txn::payload`] returns the application's
    /// part.
    pub record: Payload,
}

/// Identifies one connection between a learner and a leader. The driver must never reuse an ID
/// within a run.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct LinkId(pub u64);

/// Matches a disk operation to its completion. The peer assigns tickets, and never reuses one
/// within a process's lifetime, unless the driver calls
/// [`Peer::restart_tickets`](crate::Peer::restart_tickets).
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct Ticket(pub u64);

/// Identifies one serialization of the application's state.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct SnapshotId(pub u64);

/// Identifies a `sync` request. Unique only on the server that issued it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct SyncId(pub u64);
