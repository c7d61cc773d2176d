//! A queue: first in, first out, and at most once.
//!
//! # What it guarantees
//!
//! - **First in, first out.** Elements are taken in the order in which the service took them in. The order is that of their
//!   sequence numbers, also across the wrap of the counter, and not that of their names, which begin with a GUID.
//! - **At most once.** Who deletes an element's node has it, and a node is deleted once.
//! - **An element is put once.** A put whose answer is lost is looked for by its GUID and not repeated: it may have been taken already.
//!
//! # What it does not
//!
//! Promise that an element is worked on. It is lost if its taker dies, or if the answer to the deletion is lost on its way: then
//! [`Queue::take`] fails with [`ClientError::ConnectionLoss`], and nobody knows whose it was.
//!
//! All who wait are woken by whatever is put.
//!
//! ```
//! # zabsim::check([1], |sim| async move {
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
//! # example.await.expect("nothing goes wrong");
//! # });
//! ```

use super::after_lost_reply::{ensure_path, past_read_only, settled_children};
use super::contender::sequence_of;
use crate::bugs::BreakableRules;
use crate::port::child;
use crate::{Client, ClientError, Watch};
use std::sync::Arc;
use zabsim_collections::CompactSort;
use zabsim_types::{CreateMode, Data, ErrorCode, RecipeStep, ZPath, Zxid};

/// Stands between the GUID and the sequence number in an element's name.
const MARKER: &str = "-item-";

/// A queue, named by a path. Cheap to make, and may be used again and again.
#[derive(Clone)]
pub struct Queue {
    client: Client,
    path: ZPath,
}

/// An element of a queue.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Item {
    /// What was put.
    pub data: Data,
    /// The transaction that put it there: later elements have greater ones.
    pub id: Zxid,
}

impl Queue {
    /// The queue at `path`, for this client.
    pub fn new(client: &Client, path: impl Into<ZPath>) -> Queue {
        Queue {
            client: client.clone(),
            path: path.into(),
        }
    }

    /// Puts an element behind all others. Fails with [`ClientError::ConnectionLoss`] if it is not known whether it was put: it is
    /// not there, and may have been taken already.
    pub async fn put(&self, data: impl AsRef<[u8]>) -> Result<(), ClientError> {
        self.put_ranked("", data).await
    }

    /// The same; `rank` stands between the GUID and the marker in the element's name.
    pub(super) async fn put_ranked(
        &self,
        rank: &str,
        data: impl AsRef<[u8]>,
    ) -> Result<(), ClientError> {
        let guid = self.client.port().lock().guid();
        let path = child(&self.path, &format!("{guid}{rank}{MARKER}"));
        loop {
            let mode = CreateMode::PersistentSequential;
            match self.client.create(path.clone(), &data, mode).await {
                Ok(_) => return Ok(()),
                Err(ClientError::Service(ErrorCode::NoNode)) => {
                    ensure_path(&self.client, &self.path).await?;
                }
                Err(ClientError::Service(ErrorCode::NotReadOnly)) => {
                    past_read_only(&self.client).await;
                }
                Err(ClientError::ConnectionLoss { sent: false }) => {}
                Err(ClientError::ConnectionLoss { sent: true }) => {
                    // It may have been taken already; or the session ended before this one could look.
                    let names = settled_children(&self.client, &self.path, true).await;
                    let is_there =
                        |names: Vec<Arc<str>>| names.iter().any(|n| n.starts_with(&*guid));
                    return match names.is_ok_and(is_there) {
                        true => Ok(()),
                        false => Err(ClientError::ConnectionLoss { sent: true }),
                    };
                }
                Err(error) => return Err(error),
            }
        }
    }

    /// Takes the oldest element, and waits for one where there is none. Fails with [`ClientError::ConnectionLoss`] if it is not
    /// known whether it took one.
    pub async fn take(&self) -> Result<Item, ClientError> {
        let by_name = !self.client.bugs().orders_elements_by_sequence();
        self.take_first(|names| in_order(names, by_name)).await
    }

    /// Takes the first element in that order.
    pub(super) async fn take_first(
        &self,
        in_order: impl Fn(&[Arc<str>]) -> Vec<Arc<str>>,
    ) -> Result<Item, ClientError> {
        loop {
            let (names, seen, changed) = listed(&self.client, &self.path).await?;
            let names = in_order(&names);
            for name in &names {
                if let Some(item) = self.take_named(name, seen).await? {
                    return Ok(item);
                }
            }
            if names.is_empty() {
                changed.await;
            }
        }
    }

    /// Takes that element, which was there in that state, unless somebody else has.
    async fn take_named(&self, name: &str, seen: Zxid) -> Result<Option<Item>, ClientError> {
        let path = child(&self.path, name);
        let (data, stat) = loop {
            match self.client.get_data(path.clone()).await {
                Ok(read) => break read,
                Err(ClientError::Service(ErrorCode::NoNode)) => return Ok(None),
                Err(ClientError::ConnectionLoss { .. }) => {}
                Err(error) => return Err(error),
            }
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
                    past_read_only(&self.client).await;
                }
                Err(ClientError::ConnectionLoss { sent: false }) => {}
                Err(error) => return Err(error),
            }
        }
        let id = stat.czxid;
        self.client
            .note(&self.path, RecipeStep::ItemTaken { item: id, seen });
        Ok(Some(Item { data, id }))
    }
}

/// What is in a queue, in which state, and what tells of the next change; the queue is made if it is not there.
pub(super) async fn listed(
    client: &Client,
    path: &ZPath,
) -> Result<(Vec<Arc<str>>, Zxid, Watch), ClientError> {
    loop {
        match client.children_as_of(path.clone()).await {
            Err(ClientError::Service(ErrorCode::NoNode)) => ensure_path(client, path).await?,
            Err(ClientError::ConnectionLoss { .. }) => {}
            listed => return listed,
        }
    }
}

/// The elements among these names, the oldest first.
pub(super) fn in_order(names: &[Arc<str>], by_name: bool) -> Vec<Arc<str>> {
    let sequence = |name: &Arc<str>| sequence_of(name, MARKER);
    let mut items: Vec<Arc<str>> = names
        .iter()
        .filter(|name| sequence(name).is_some())
        .cloned()
        .collect();
    if by_name {
        items.compact_sort();
    } else if let Some(any) = items.first().and_then(sequence) {
        // By their distance from one of them: the numbers wrap around.
        items.compact_sort_by_key(|name| sequence(name).map(|number| number.wrapping_sub(any)));
    }
    items
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn elements_are_in_the_order_of_their_numbers_across_the_wrap() {
        let names = [
            "bb-item--2147483648",
            "aa-item-2147483647",
            "cc-item-2147483646",
            "turn",
        ];
        let names = names.map(Arc::from);
        assert_eq!(
            in_order(&names, false),
            [names[2].clone(), names[1].clone(), names[0].clone()]
        );
    }
}
