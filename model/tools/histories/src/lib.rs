//! Linearizability checking for histories of registers, stores, locks, queues, sets, counters and
//! banks.
//!
//! [`intake`] reads history files, and [`linear`] searches for a linearization. Neither depends on
//! ZooKeeper. ZooKeeper histories are checked by `zabsim-model`.

pub mod intake;

pub use zabsim_linearizability as linear;
