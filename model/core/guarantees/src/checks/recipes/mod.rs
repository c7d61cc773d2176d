//! Checks of the recipes built on ZooKeeper: locks, elections, queues, barriers, caches and groups.

pub(crate) mod at_least_once;
pub(crate) mod atomic_commitment;
pub(crate) mod barrier;
pub(crate) mod claims;
pub(crate) mod convergence;
pub(crate) mod elements;
pub(crate) mod fencing;
pub(crate) mod gate;
pub(crate) mod k_exclusion;
pub(crate) mod lock_sets;
pub(crate) mod lost_update;
pub(crate) mod lost_wakeup;
pub(crate) mod membership;
pub(crate) mod monotone_hashing;
pub(crate) mod mutual_exclusion;
pub(crate) mod one_holder;
pub(crate) mod one_leader;
pub(crate) mod queue_order;
pub(crate) mod unique_numbers;
