//! A priority queue. The item with the lowest rank is taken first, and equal ranks are FIFO.
//!
//! # Guarantees
//!
//! - **No item is skipped.** A consumer lists the queue and takes the lowest-ranked item in that
//!   listing. The listing may miss an item that is put concurrently.
//! - Each item is put once and taken at most once, with the same limitations as a
//!   [`queue`](super::queue).
//!
//! Items with a high rank can starve.
//!
//! ```
//! # zabsim::simulate([1], |sim| async move {
//! # let example = async {
//! use zabsim_client::recipes::priority_queue::PriorityQueue;
//!
//! let client = sim.connect().await;
//! let patients = PriorityQueue::new(&client, "/patients");
//! patients.put(10, "a cough").await?;
//! patients.put(2, "a broken leg").await?;
//! assert_eq!(patients.take().await?.data.as_deref(), Some(&b"a broken leg"[..]));
//! assert_eq!(patients.take().await?.data.as_deref(), Some(&b"a cough"[..]));
//! # Ok::<(), zabsim_client::ClientError>(())
//! # };
//! # example.await.expect("the example succeeds");
//! # Ok(())
//! # });
//! ```

use super::queue::{Item, Queue, sorted_items};
use crate::IntoPath;
use crate::bugs::BreakableRules;
use crate::{Client, ClientError};
use std::sync::Arc;
use zabsim_collections::CompactSort;

/// The text before the rank in an item's node name.
const MARKER: &str = "-rank-";

/// A handle to the priority queue at a path. It is cheap to create and reusable.
#[derive(Clone)]
pub struct PriorityQueue {
    client: Client,
    queue: Queue,
}

impl PriorityQueue {
    /// Returns a handle to the queue at `path`.
    pub fn new(client: &Client, path: impl IntoPath) -> PriorityQueue {
        PriorityQueue {
            client: client.clone(),
            queue: Queue::new(client, path),
        }
    }

    /// Adds an item after all others of the same rank. Fails like [`Queue::put`].
    pub async fn put(&self, rank: u32, data: impl AsRef<[u8]>) -> Result<(), ClientError> {
        self.queue
            .put_ranked(&format!("{MARKER}{rank}"), data)
            .await
    }

    /// Takes the item with the lowest rank, waiting for one if necessary. Fails like
    /// [`Queue::take`].
    pub async fn take(&self) -> Result<Item, ClientError> {
        let bugs = self.client.bugs();
        let order = |names: &[Arc<str>]| {
            // The sort is stable, so equal ranks stay in FIFO order.
            let mut names = sorted_items(names, !bugs.orders_equal_ranks_by_sequence());
            match bugs.sorts_ranks_as_numbers() {
                true => names.compact_sort_by_key(|name| {
                    rank_of(name).and_then(|rank| rank.parse::<u32>().ok())
                }),
                false => names.compact_sort_by_key(|name| rank_of(name).map(str::to_owned)),
            }
            names
        };
        self.queue.take_first(order).await
    }
}

/// Extracts the digits of the rank from an item's node name. `None` if the name has no rank.
fn rank_of(name: &str) -> Option<&str> {
    let (_, rest) = name.split_once(MARKER)?;
    rest.split('-').next()
}
