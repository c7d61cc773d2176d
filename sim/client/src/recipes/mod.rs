//! Recipes: ordinary programs over a [`Client`](crate::Client), built only from the service's operations.
//!
//! [`lock`], [`election`], [`read_write`] and [`semaphore`] are one contest under several rules; what they share is in `contender`. A
//! [`reentrant`] lock is one that its holder shares with itself, a [`multi_lock`] several as one, and a [`locking_queue`] a queue of such contests. [`fenced`] is the
//! other half of a lock: a resource that refuses those who lost it without knowing.
//!
//! [`queue`], [`priority_queue`], [`atomic_long`] and [`id_generator`] rest on what the service does by itself: a node is deleted once, and a version
//! is followed by one other. So does a [`distributed_barrier`]. A [`double_barrier`] and [`two_phase_commit`] let one transaction say what holds for many.
//!
//! A [`tree_cache`] follows nodes until it shows what the service has. A [`node_cache`] follows one of them, and a [`group`] its members, among
//! whom a [`ring`] shares out the keys.

mod after_lost_reply;
pub mod atomic_long;
pub(crate) mod contender;
pub mod distributed_barrier;
pub mod double_barrier;
pub mod election;
pub mod fenced;
pub mod group;
pub mod id_generator;
pub mod lock;
pub mod locking_queue;
pub mod multi_lock;
pub mod node_cache;
mod presence;
pub mod priority_queue;
pub mod queue;
pub mod read_write;
pub mod reentrant;
pub mod ring;
pub mod semaphore;
pub mod tree_cache;
pub mod two_phase_commit;

/// Defines modules that recipes had in the first release, with the old names of their types.
macro_rules! released {
    ($($old:ident = $new:ident { $($item:ident $(as $name:ident)?),+ })+) => {
        $(#[doc(hidden)]
        pub mod $old {
            pub use super::$new::{$($item $(as $name)?),+};
        })+
    };
}

released! {
    barrier = double_barrier { DistributedDoubleBarrier as Barrier, Entered }
    commitment = two_phase_commit { TwoPhaseCommit as Transaction }
    config = node_cache { NodeCache as Config, set }
    counter = atomic_long { DistributedAtomicLong as Counter }
    gate = distributed_barrier { DistributedBarrier as Gate }
    numbers = id_generator { IdGenerator as Numbers }
    view = tree_cache { Node, TreeCache as View }
}
