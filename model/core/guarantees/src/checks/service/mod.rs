//! Checks of the guarantees that ZooKeeper gives every client.

pub(crate) mod durability;
pub(crate) mod fifo_client_order;
pub(crate) mod linearizable_writes;
pub(crate) mod monotonic_session;
pub(crate) mod multi_atomicity;
pub(crate) mod no_future_reads;
pub(crate) mod read_your_writes;
pub(crate) mod sequence_names;
pub(crate) mod sessions;
pub(crate) mod snapshot_reads;
pub(crate) mod sync_barrier;
pub(crate) mod timeliness;
pub(crate) mod unknown_outcomes;
pub(crate) mod watches;
pub(crate) mod well_formed;
