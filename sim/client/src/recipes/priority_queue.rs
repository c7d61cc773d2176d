//! A queue whose elements have ranks: what has the least is taken first, and of equals the oldest.
//!
//! # What it guarantees
//!
//! - **Nothing is passed over**: who takes an element has seen none before it. One that is put while it looks may come too late.
//! - Each element is put once and taken at most once, as in a [`queue`](super::queue), with what that does not promise.
//!
//! Elements of a high rank wait for as long as there are others.
//!
//! ```
//! # zabsim::check([1], |sim| async move {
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
//! # example.await.expect("nothing goes wrong");
//! # });
//! ```

use super::queue::{Item, Queue, in_order};
use crate::bugs::BreakableRules;
use crate::{Client, ClientError};
use std::sync::Arc;
use zabsim_collections::CompactSort;
use zabsim_types::ZPath;

/// Stands before the rank in an element's name.
const MARKER: &str = "-rank-";

/// A queue with ranks, named by a path. Cheap to make, and may be used again and again.
#[derive(Clone)]
pub struct PriorityQueue {
    client: Client,
    queue: Queue,
}

impl PriorityQueue {
    /// The queue at `path`, for this client.
    pub fn new(client: &Client, path: impl Into<ZPath>) -> PriorityQueue {
        PriorityQueue {
            client: client.clone(),
            queue: Queue::new(client, path),
        }
    }

    /// Puts an element behind all others of its rank. Fails as [`Queue::put`] does.
    pub async fn put(&self, rank: u32, data: impl AsRef<[u8]>) -> Result<(), ClientError> {
        self.queue
            .put_ranked(&format!("{MARKER}{rank}"), data)
            .await
    }

    /// Takes the first element, and waits for one where there is none. Fails as [`Queue::take`] does.
    pub async fn take(&self) -> Result<Item, ClientError> {
        let bugs = self.client.bugs();
        let order = |names: &[Arc<str>]| {
            // Sorting is stable: equals stay in their order.
            let mut names = in_order(names, !bugs.orders_equal_ranks_by_sequence());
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

fn rank_of(name: &str) -> Option<&str> {
    let (_, rest) = name.split_once(MARKER)?;
    rest.split('-').next()
}
