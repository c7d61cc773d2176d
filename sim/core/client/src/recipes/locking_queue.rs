//! A work queue with at-least-once processing. An item stays queued until its worker marks it done.
//!
//! # Guarantees
//!
//! - **At least once.** Only [`done`](Claimed::done) removes an item. If a worker crashes, gives up
//!   or loses its session, another worker claims the item.
//! - **One worker at a time,** as far as ZooKeeper is concerned. A worker *claims* an item by
//!   locking it, and gets a fencing token. As with a [`lock`](super::lock), a paused worker may not
//!   know that its claim has ended.
//! - **A claim never outlives its item,** because one transaction deletes both. Claiming a deleted
//!   item fails and does not recreate it.
//! - **A worker that loses a race tries the next item** (kazoo c15d860), and is woken when a claim
//!   is released.
//!
//! Items are claimed in FIFO order but may finish in any order. Work must be idempotent, and side
//! effects outside ZooKeeper should carry the [`token`](Claimed::token).
//!
//! ```
//! # zabsim::simulate([1], |sim| async move {
//! # let example = async {
//! use zabsim_client::recipes::locking_queue::LockingQueue;
//!
//! let client = sim.connect().await;
//! let orders = LockingQueue::new(&client, "/orders");
//! orders.put("one pizza").await?;
//!
//! let order = orders.claim().await?;
//! drop(order); // The order was not marked done, so it stays queued.
//!
//! let order = orders.claim().await?;
//! assert_eq!(order.data().as_deref(), Some(&b"one pizza"[..]));
//! order.done().await?;
//! # Ok::<(), zabsim_client::ClientError>(())
//! # };
//! # example.await.expect("the example succeeds");
//! # Ok(())
//! # });
//! ```

use super::loss::Loss;
use super::queue::{Queue, list_and_watch, sorted_items};
use super::retry::read_node;
use super::wait_queue::{Contender, Holder};
use crate::IntoPath;
use crate::bugs::BreakableRules;
use crate::port::{HoldKind, child_path};
use crate::{Client, ClientError, Multi, select_all};
use zabsim_types::{Data, ErrorCode, RecipeStep, ZPath, Zxid};

/// A handle to the locking queue at a path. It is cheap to create and reusable.
#[derive(Clone)]
pub struct LockingQueue {
    client: Client,
    path: ZPath,
}

impl LockingQueue {
    /// Returns a handle to the queue at `path`.
    pub fn new(client: &Client, path: impl IntoPath) -> LockingQueue {
        LockingQueue {
            client: client.clone(),
            path: path.into_path(),
        }
    }

    /// Appends an item. Fails like [`Queue::put`].
    pub async fn put(&self, data: impl AsRef<[u8]>) -> Result<(), ClientError> {
        Queue::new(&self.client, self.path.clone()).put(data).await
    }

    /// Claims the oldest unclaimed item, waiting for one if necessary.
    pub async fn claim(&self) -> Result<Claimed, ClientError> {
        loop {
            let (names, _, queue_changed) = list_and_watch(&self.client, &self.path).await?;
            let names = sorted_items(&names, false);
            for name in &names {
                if let Some(claimed) = self.claim_named(name).await? {
                    return Ok(claimed);
                }
            }
            // The watches to wait for. The loop below clears the list if an item may be free, so
            // that the worker retries immediately.
            let mut changes = vec![queue_changed];
            for name in &names {
                // Every item is claimed, so wait for a release. A claim is the item's only child
                // node.
                let item_path = child_path(&self.path, name);
                match self.client.get_children_watch(item_path).await {
                    Ok((claims, change)) if !claims.is_empty() => changes.push(change),
                    Ok(_) => changes.clear(),
                    // The item was completed and deleted. That deletion fires the watch on the
                    // queue, so no further watch is needed.
                    Err(ClientError::Service(ErrorCode::NoNode)) => {}
                    Err(ClientError::ConnectionLoss { .. }) => changes.clear(),
                    Err(error) => return Err(error),
                }
                if changes.is_empty() {
                    break;
                }
            }
            if !changes.is_empty() {
                select_all(changes).await;
            }
        }
    }

    /// Claims item `name`. Returns `None` if it is already claimed or deleted.
    async fn claim_named(&self, name: &str) -> Result<Option<Claimed>, ClientError> {
        let item_path = child_path(&self.path, name);
        let Some((data, stat)) = read_node(&self.client, &item_path).await? else {
            return Ok(None);
        };
        let bugs = self.client.bugs();
        let ignores_claims = !bugs.skips_claimed_elements();
        if stat.num_children > 0 && !ignores_claims {
            return Ok(None);
        }
        let (client, kind) = (&self.client, HoldKind::Claim);
        let acquired = match ignores_claims {
            true => (Contender::acquire_unchecked(client, &item_path, kind).await).map(Some),
            false => Contender::try_acquire(client, &item_path, kind).await,
        };
        let holder = match acquired {
            // Another worker has finished the item.
            Err(ClientError::Service(ErrorCode::NoNode) | ClientError::ContenderDeleted { .. }) => {
                None
            }
            acquired => acquired?,
        };
        let Some(holder) = holder else {
            return Ok(None);
        };
        let claimed = Claimed {
            queue: self.clone(),
            data,
            id: stat.czxid,
            holder,
        };
        // This injected bug removes the item when it is claimed, before the work is done.
        if !bugs.removes_element_when_done() {
            let both = Multi::new().delete(claimed.holder.path().clone(), -1);
            let _: Result<_, ClientError> = self.client.multi(both.delete(item_path, -1)).await;
        }
        Ok(Some(claimed))
    }
}

/// An item that this client has claimed. Dropping it without calling [`done`](Claimed::done) makes
/// the item available again.
pub struct Claimed {
    queue: LockingQueue,
    data: Data,
    /// The zxid that created the item.
    id: Zxid,
    holder: Holder,
}

impl Claimed {
    /// Returns the item's data.
    pub fn data(&self) -> &Data {
        &self.data
    }

    /// Returns the zxid that created the item. Later items have higher IDs.
    pub fn id(&self) -> Zxid {
        self.id
    }

    /// Returns the claim's fencing token. Attach it to every side effect outside ZooKeeper.
    pub fn token(&self) -> Zxid {
        self.holder.token()
    }

    /// Resolves when the claim becomes uncertain, at which point the worker must stop.
    pub fn lost(&self) -> Loss {
        self.holder.lost()
    }

    /// Marks the work as done and removes the item. If the session ends before that is confirmed,
    /// another worker may process the item again.
    pub async fn done(self) -> Result<(), ClientError> {
        self.queue
            .client
            .record_step(&self.queue.path, RecipeStep::ItemDone { item: self.id });
        self.holder.release_and_delete_parent().await
    }
}
