//! Linearizability checking for histories of registers, stores, locks, queues, sets, counters and
//! banks.
//!
//! [`intake`] reads history files, [`linear`] searches for a linearization, and [`verdict`]
//! explains a violation. None depends on ZooKeeper.
//! ZooKeeper histories are checked by `zabsim-model`.

pub mod intake;
pub mod verdict;

pub use zabsim_linearizability as linear;
