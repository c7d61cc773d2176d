//! A queue whose elements are worked on at least once: each stays until whoever worked on it says that it is done.
//!
//! # What it guarantees
//!
//! - **At least once.** An element is removed when its worker is [`done`](Claimed::done), and not before. If the worker dies, gives
//!   up, or loses its session, another claims the element.
//! - **By one at a time**, as far as the service is concerned: a claim is a lock on the element, with its fencing token. What a
//!   worker may believe that was paused is said at [`lock`](super::lock).
//! - **No claim outlives its element**: both go in one transaction. A claim on an element that has gone is none, and makes no new one
//!   in its place.
//! - **Whoever comes second tries the next** (kazoo c15d860), and is told when a claim is given up.
//!
//! Elements are claimed in their order, and may be done in any other. Work that is done twice must do no harm; what it does
//! outside of the service goes with the [`token`](Claimed::token).
//!
//! ```
//! # zabsim::check([1], |sim| async move {
//! # let example = async {
//! use zabsim_client::recipes::locking_queue::LockingQueue;
//!
//! let client = sim.connect().await;
//! let orders = LockingQueue::new(&client, "/orders");
//! orders.put("one pizza").await?;
//!
//! let order = orders.claim().await?;
//! drop(order); // It was never made: the order is still there.
//!
//! let order = orders.claim().await?;
//! assert_eq!(order.data().as_deref(), Some(&b"one pizza"[..]));
//! order.done().await?;
//! # Ok::<(), zabsim_client::ClientError>(())
//! # };
//! # example.await.expect("nothing goes wrong");
//! # });
//! ```

use super::contender::{Contender, Holder, Loss};
use super::queue::{Queue, in_order, listed};
use crate::bugs::BreakableRules;
use crate::port::{Contest, child};
use crate::{Client, ClientError, Multi, select_all};
use zabsim_types::{Data, ErrorCode, RecipeStep, ZPath, Zxid};

/// A queue whose elements are claimed, named by a path. Cheap to make, and may be used again and again.
#[derive(Clone)]
pub struct LockingQueue {
    client: Client,
    path: ZPath,
}

impl LockingQueue {
    /// The queue at `path`, for this client.
    pub fn new(client: &Client, path: impl Into<ZPath>) -> LockingQueue {
        LockingQueue {
            client: client.clone(),
            path: path.into(),
        }
    }

    /// Puts an element behind all others. Fails as [`Queue::put`] does.
    pub async fn put(&self, data: impl AsRef<[u8]>) -> Result<(), ClientError> {
        Queue::new(&self.client, self.path.clone()).put(data).await
    }

    /// Claims the oldest element that nobody works on, and waits for one where there is none.
    pub async fn claim(&self) -> Result<Claimed, ClientError> {
        loop {
            let (names, _, more) = listed(&self.client, &self.path).await?;
            let names = in_order(&names, false);
            for name in &names {
                if let Some(claimed) = self.claim_named(name).await? {
                    return Ok(claimed);
                }
            }
            let mut changes = vec![more];
            for name in &names {
                // A claim that is given up leaves its element without children.
                let element = child(&self.path, name);
                match self.client.get_children_watch(element).await {
                    Ok((claims, change)) if !claims.is_empty() => changes.push(change),
                    Ok(_) => changes.clear(),
                    // It was done, which the watch on the queue tells.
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

    /// Claims that element, unless somebody has, or it is gone.
    async fn claim_named(&self, name: &str) -> Result<Option<Claimed>, ClientError> {
        let element = child(&self.path, name);
        let (data, stat) = loop {
            match self.client.get_data(element.clone()).await {
                Ok(read) => break read,
                Err(ClientError::Service(ErrorCode::NoNode)) => return Ok(None),
                Err(ClientError::ConnectionLoss { .. }) => {}
                Err(error) => return Err(error),
            }
        };
        let bugs = self.client.bugs();
        let shares = !bugs.skips_claimed_elements();
        if stat.num_children > 0 && !shares {
            return Ok(None);
        }
        let entered = Contender::enter(&self.client, &element, Contest::Claim, None).await;
        let contender = match entered {
            Err(ClientError::Service(ErrorCode::NoNode)) => return Ok(None),
            entered => entered?,
        };
        let holder = match shares {
            true => Some(contender.unasked().await?),
            false => match contender.first_now().await {
                Err(ClientError::ContenderDeleted { .. }) => None,
                first => first?,
            },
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
        if !bugs.removes_element_when_done() {
            let both = Multi::new().delete(claimed.holder.path().clone(), -1);
            let _: Result<_, ClientError> = self.client.multi(both.delete(element, -1)).await;
        }
        Ok(Some(claimed))
    }
}

/// An element that this client works on, until [`done`](Claimed::done). Dropped, it is there for others.
pub struct Claimed {
    queue: LockingQueue,
    data: Data,
    id: Zxid,
    holder: Holder,
}

impl Claimed {
    /// What was put.
    pub fn data(&self) -> &Data {
        &self.data
    }

    /// The transaction that put it: later elements have greater ones.
    pub fn id(&self) -> Zxid {
        self.id
    }

    /// The fencing token of the claim: goes with every effect outside of the service.
    pub fn token(&self) -> Zxid {
        self.holder.token()
    }

    /// Resolves when it is no longer certain that the element is this client's alone: stop working.
    pub fn lost(&self) -> Loss {
        self.holder.lost()
    }

    /// The work is done: removes the element. If the session ends before that is certain, another may do it again.
    pub async fn done(self) -> Result<(), ClientError> {
        self.queue
            .client
            .note(&self.queue.path, RecipeStep::ItemDone { item: self.id });
        self.holder.leave_with().await
    }
}
