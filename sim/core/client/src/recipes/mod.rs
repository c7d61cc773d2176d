//! Coordination recipes, built only from the operations of a [`Client`](crate::Client).
//!
//! - **Locks:** [`lock`], [`read_write`], [`reentrant`], [`multi_lock`] and [`semaphore`].
//!   [`fenced`] protects a resource from a holder that has lost its lock without noticing.
//! - **Leader election:** [`election`].
//! - **Queues:** [`queue`], [`priority_queue`] and [`locking_queue`].
//! - **Counters:** [`atomic_long`] and [`id_generator`].
//! - **Barriers and commit:** [`distributed_barrier`], [`double_barrier`] and [`two_phase_commit`].
//! - **Caches:** [`tree_cache`] and [`node_cache`].
//! - **Membership:** [`group`], with consistent hashing in [`ring`].
//!
//! Locks, elections and the locking queue share one wait queue, implemented in `wait_queue.rs`.
//! Plain queues rely on a node being deleted only once. Counters and the simple barrier rely on
//! version checks. The double barrier and two-phase commit decide for all participants in one
//! multi.

pub mod atomic_long;
pub mod distributed_barrier;
pub mod double_barrier;
pub mod election;
mod ephemeral_node;
pub mod fenced;
pub mod group;
pub mod id_generator;
pub mod lock;
pub mod locking_queue;
mod logged_call;
pub(crate) mod loss;
pub mod multi_lock;
pub mod node_cache;
pub mod priority_queue;
pub mod queue;
pub mod read_write;
pub mod reentrant;
mod retry;
pub mod ring;
pub mod semaphore;
pub mod tree_cache;
pub mod two_phase_commit;
mod wait_queue;
