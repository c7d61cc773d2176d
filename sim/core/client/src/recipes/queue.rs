//! A FIFO queue with at-most-once delivery.
//!
//! # Guarantees
//!
//! - **FIFO.** Items are taken in the order of their sequence numbers, even when the counter wraps.
//!   Their names start with a GUID and do not affect the order.
//! - **At most once.** The consumer whose delete succeeds gets the item, and only one delete can
//!   succeed.
//! - **No duplicates.** After a lost reply, `put` searches for the item by its GUID. If the item is
//!   not found, `put` fails instead of retrying, because a consumer may already have taken the
//!   item.
//!
//! # Limitations
//!
//! An item is lost if its consumer crashes, or if the reply to the delete is lost. In the second
//! case [`Queue::take`] fails with [`ClientError::ConnectionLoss`], and it is unknown which
//! consumer deleted the item.
//!
//! Every put wakes all waiting consumers.
//!
//! # Example
//!
//! ```
//! # zabsim::simulate([1], |sim| async move {
//! # let example = async {
//! use zabsim_client::recipes::queue::Queue;
//!
//! let client = sim.connect().await;
//! let letters = Queue::new(&client, "/letters");
//! letters.put("to Ada").await?;
//! letters.put("to Grace").await?;
//! assert_eq!(letters.take().await?.data.as_deref(), Some(&b"to Ada"[..]));
//! assert_eq!(letters.take().await?.data.as_deref(), Some(&b"to Grace"[..]));
//! # Ok::<(), zabsim_client::ClientError>(())
//! # };
//! # example.await.expect("the example succeeds");
//! # Ok(())
//! # });
//! ```

use super::logged_call::{logged, unspecified, update_result};
use super::retry::{ensure_path, list_children, read_node, wait_for_read_write};
use super::wait_queue::sequence_of;
use crate::IntoPath;
use crate::bugs::BreakableRules;
use crate::port::child_path;
use crate::{Client, ClientError, Watch};
use std::sync::Arc;
use zabsim_collections::CompactSort;
use zabsim_types::api_log::Method;
use zabsim_types::{CreateMode, Data, ErrorCode, RecipeStep, ZPath, Zxid};

/// The text between the GUID and the sequence number in an item's node name.
const MARKER: &str = "-item-";

/// A handle to the queue at a path. It is cheap to create and reusable.
#[derive(Clone)]
pub struct Queue {
    client: Client,
    path: ZPath,
}

/// An item taken from a queue.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Item {
    /// The data that the producer put.
    pub data: Data,
    /// The zxid that created the item. Later items have higher IDs.
    pub id: Zxid,
}

impl Queue {
    /// Returns a handle to the queue at `path`.
    pub fn new(client: &Client, path: impl IntoPath) -> Queue {
        Queue {
            client: client.clone(),
            path: path.into_path(),
        }
    }

    /// Appends an item. Fails with [`ClientError::ConnectionLoss`] if the outcome is unknown: the
    /// reply was lost and the item was not found, but a consumer may have taken it.
    pub async fn put(&self, data: impl AsRef<[u8]>) -> Result<(), ClientError> {
        self.put_ranked("", data).await
    }

    /// Like [`Queue::put`], with `rank` inserted after the GUID in the item's node name.
    pub(super) async fn put_ranked(
        &self,
        rank: &str,
        data: impl AsRef<[u8]>,
    ) -> Result<(), ClientError> {
        let put = self.create_item(rank, data);
        logged(&self.client, Method::Put, &self.path, update_result, put).await
    }

    async fn create_item(&self, rank: &str, data: impl AsRef<[u8]>) -> Result<(), ClientError> {
        let guid = self.client.port().lock().next_guid();
        let path = child_path(&self.path, &format!("{guid}{rank}{MARKER}"));
        loop {
            let mode = CreateMode::PersistentSequential;
            match self.client.create(path.clone(), &data, mode).await {
                Ok(_) => return Ok(()),
                Err(ClientError::Service(ErrorCode::NoNode)) => {
                    ensure_path(&self.client, &self.path).await?;
                }
                Err(ClientError::Service(ErrorCode::NotReadOnly)) => {
                    wait_for_read_write(&self.client).await;
                }
                Err(ClientError::ConnectionLoss { sent: false }) => {}
                Err(ClientError::ConnectionLoss { .. }) if !self.client.bugs().puts_once() => {}
                Err(ClientError::ConnectionLoss { sent: true }) => {
                    // The outcome stays unknown if the item is not found, because a consumer may
                    // have taken it or the listing may have failed.
                    let names = list_children(&self.client, &self.path, true).await;
                    let contains_item =
                        |names: Vec<Arc<str>>| names.iter().any(|n| n.starts_with(&*guid));
                    return match names.is_ok_and(contains_item) {
                        true => Ok(()),
                        false => Err(ClientError::ConnectionLoss { sent: true }),
                    };
                }
                Err(error) => return Err(error),
            }
        }
    }

    /// Takes the oldest item, waiting for one if necessary. Fails with
    /// [`ClientError::ConnectionLoss`] if it is unknown whether an item was removed.
    pub async fn take(&self) -> Result<Item, ClientError> {
        let by_name = !self.client.bugs().orders_elements_by_sequence();
        self.take_first(|names| sorted_items(names, by_name)).await
    }

    /// Takes the first item in the list that `order` returns, waiting for one if necessary.
    pub(super) async fn take_first(
        &self,
        order: impl Fn(&[Arc<str>]) -> Vec<Arc<str>>,
    ) -> Result<Item, ClientError> {
        let take = self.wait_for_item(order);
        logged(&self.client, Method::Take, &self.path, unspecified, take).await
    }

    async fn wait_for_item(
        &self,
        order: impl Fn(&[Arc<str>]) -> Vec<Arc<str>>,
    ) -> Result<Item, ClientError> {
        loop {
            let (names, seen, mut changed) = list_and_watch(&self.client, &self.path).await?;
            let names = order(&names);
            for name in &names {
                if let Some(item) = self.take_named(name, seen).await? {
                    return Ok(item);
                }
            }
            if names.is_empty() {
                if !self.client.bugs().checks_items_with_watch() {
                    (_, _, changed) = list_and_watch(&self.client, &self.path).await?;
                }
                changed.await;
            }
        }
    }

    /// Takes item `name` from a listing made at zxid `seen`. Returns `None` if another consumer has
    /// taken the item.
    async fn take_named(&self, name: &str, seen: Zxid) -> Result<Option<Item>, ClientError> {
        let path = child_path(&self.path, name);
        let Some((data, stat)) = read_node(&self.client, &path).await? else {
            return Ok(None);
        };
        loop {
            match self.client.delete(path.clone(), -1).await {
                Ok(()) => break,
                Err(ClientError::Service(ErrorCode::NoNode))
                    if !self.client.bugs().takes_only_what_it_deleted() =>
                {
                    break;
                }
                Err(ClientError::Service(ErrorCode::NoNode)) => return Ok(None),
                Err(ClientError::Service(ErrorCode::NotReadOnly)) => {
                    wait_for_read_write(&self.client).await;
                }
                Err(ClientError::ConnectionLoss { sent: false }) => {}
                Err(error) => return Err(error),
            }
        }
        let id = stat.czxid;
        self.client
            .record_step(&self.path, RecipeStep::ItemTaken { item: id, seen });
        Ok(Some(Item { data, id }))
    }
}

/// Returns a queue's children, the zxid of the listing, and a watch for the next change. Creates
/// the queue if needed.
pub(super) async fn list_and_watch(
    client: &Client,
    path: &ZPath,
) -> Result<(Vec<Arc<str>>, Zxid, Watch), ClientError> {
    loop {
        match client.children_with_zxid(path.clone()).await {
            Err(ClientError::Service(ErrorCode::NoNode)) => ensure_path(client, path).await?,
            Err(ClientError::ConnectionLoss { .. }) => {}
            result => return result,
        }
    }
}

/// Returns the items among `names`, oldest first. Only injected bugs set `by_name`.
pub(super) fn sorted_items(names: &[Arc<str>], by_name: bool) -> Vec<Arc<str>> {
    let sequence = |name: &Arc<str>| sequence_of(name, MARKER);
    let mut items: Vec<Arc<str>> = names
        .iter()
        .filter(|name| sequence(name).is_some())
        .cloned()
        .collect();
    if by_name {
        items.compact_sort();
    } else if let Some(any) = items.first().and_then(sequence) {
        // Sequence numbers wrap, so sort by the distance from any one of them.
        items.compact_sort_by_key(|name| sequence(name).map(|number| number.wrapping_sub(any)));
    }
    items
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn item_order_survives_sequence_overflow() {
        let names = [
            "bb-item--2147483648",
            "aa-item-2147483647",
            "cc-item-2147483646",
            "turn",
        ];
        let names = names.map(Arc::from);
        assert_eq!(
            sorted_items(&names, false),
            [names[2].clone(), names[1].clone(), names[0].clone()]
        );
    }
}
