//! A counting semaphore.
//!
//! # Guarantees
//!
//! - **The limit is never exceeded** in ZooKeeper's state. As with a [`lock`](super::lock), a
//!   paused holder may not know that it has lost its permit.
//! - **Permits do not leak.** A permit is an ephemeral node in a wait queue, like a lock's node.
//!   The node is deleted if the client stops waiting or never learns that the permit was granted
//!   (CURATOR-315, CURATOR-462).
//! - **Fairness, without a herd effect.** A client takes a lock before it waits for a permit, so a
//!   release wakes only one client. The limit does not depend on that lock: a client's position in
//!   the permit queue decides whether it gets a permit. Deciding by the number of free permits
//!   would let two clients take the same one (kazoo #213).
//!
//! All clients must specify the same number of permits. Tokens show the order of arrival, but are
//! not fencing tokens, because there are several holders.
//!
//! ```
//! # zabsim::simulate([1], |sim| async move {
//! # let example = async {
//! use zabsim_client::recipes::semaphore::Semaphore;
//!
//! let client = sim.connect().await;
//! let downloads = Semaphore::new(&client, "/downloads", 2);
//! let (one, other) = (downloads.acquire().await?, downloads.acquire().await?);
//! assert!(downloads.try_acquire().await?.is_none());
//!
//! one.release().await?;
//! assert!(downloads.try_acquire().await?.is_some());
//! other.release().await?;
//! # Ok::<(), zabsim_client::ClientError>(())
//! # };
//! # example.await.expect("the example succeeds");
//! # Ok(())
//! # });
//! ```

use super::lock::{Guard, Lock};
use super::wait_queue::Contender;
use crate::IntoPath;
use crate::bugs::BreakableRules;
use crate::port::{HoldKind, child_path};
use crate::{Client, ClientError};
use zabsim_types::ZPath;

/// A handle to the semaphore at a path. It is cheap to create and reusable.
#[derive(Clone)]
pub struct Semaphore {
    client: Client,
    /// The parent of the permit nodes.
    permits: ZPath,
    /// The lock that lets one client at a time wait for a permit.
    wait_lock: Lock,
    /// The number of permits.
    capacity: u32,
}

impl Semaphore {
    /// Returns a handle to the semaphore at `path` with `permits` permits. A count of 0 is treated
    /// as 1.
    pub fn new(client: &Client, path: impl IntoPath, permits: u32) -> Semaphore {
        let path = path.into_path();
        Semaphore {
            client: client.clone(),
            permits: child_path(&path, "permits"),
            wait_lock: Lock::new(client, child_path(&path, "turn")),
            capacity: permits.max(1),
        }
    }

    /// Waits for a permit, retrying after connection loss. Fails with
    /// [`ClientError::SessionExpired`] if the session ends first.
    pub async fn acquire(&self) -> Result<Guard, ClientError> {
        let _wait_guard = match self.client.bugs().awaits_permit_alone() {
            true => Some(self.wait_lock.acquire().await?),
            false => None,
        };
        let holder = Contender::acquire(&self.client, &self.permits, self.kind(), None).await?;
        Ok(Guard { holder })
    }

    /// Acquires a permit, or returns `None` if none is available without waiting.
    pub async fn try_acquire(&self) -> Result<Option<Guard>, ClientError> {
        if !self.client.bugs().queues_for_permit() {
            return self.count_then_acquire().await;
        }
        // Skip `wait_lock`. This call never waits, and its position in the queue decides whether it
        // gets a permit.
        let holder = Contender::try_acquire(&self.client, &self.permits, self.kind()).await?;
        Ok(holder.map(|holder| Guard { holder }))
    }

    /// For an injected bug from kazoo: counts the taken permits and then takes one. Another client
    /// may take the last permit in between.
    async fn count_then_acquire(&self) -> Result<Option<Guard>, ClientError> {
        let taken = self.client.get_children(self.permits.clone()).await;
        if taken.is_ok_and(|taken| taken.len() >= self.capacity as usize) {
            return Ok(None);
        }
        let holder = Contender::acquire_unchecked(&self.client, &self.permits, self.kind()).await?;
        Ok(Some(Guard { holder }))
    }

    fn kind(&self) -> HoldKind {
        HoldKind::Permit {
            capacity: self.capacity,
        }
    }
}
