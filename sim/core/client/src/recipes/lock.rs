//! A distributed lock. Each waiting client (*contender*) creates an ephemeral sequential node, and
//! the contender with the lowest sequence number holds the lock. A *hold* is one period of owning
//! the lock.
//!
//! # Guarantees
//!
//! - **Fencing.** Each hold has a [`token`](Guard::token), the zxid that created its node, and
//!   later holds have higher tokens. A resource that rejects stale tokens, such as
//!   [`FencedResource`](super::fenced::FencedResource), is safe from a holder that has lost the
//!   lock without noticing (CURATOR-537).
//! - **A disconnection is reported immediately.** [`Guard::is_certain`] becomes false and
//!   [`Guard::lost`] resolves. If the same session reattaches, it still owns its node, so the hold
//!   becomes certain again with the same token.
//! - **Cancellation is safe.** Dropping a guard or a pending acquisition at any point deletes its
//!   node, retrying after connection loss.
//! - **Fairness, without a herd effect.** Contenders acquire the lock in the order in which their
//!   nodes were created, and a release wakes only the next one.
//!
//! # Limitations
//!
//! A paused holder may still assume that it holds the lock. Use the fencing token to protect
//! against that.
//!
//! # Example
//!
//! ```
//! # zabsim::simulate([1], |sim| async move {
//! # let example = async {
//! use zabsim_client::recipes::{fenced::FencedResource, lock::Lock};
//!
//! let ledger = FencedResource::new("/locks/ledger");
//!
//! let client = sim.connect().await;
//! let lock = Lock::new(&client, "/locks/ledger");
//! let guard = lock.acquire().await?;
//! if guard.is_certain() {
//!     ledger.write(&client, guard.token())?;
//! }
//! guard.release().await?;
//! # Ok::<(), Box<dyn std::error::Error + Send + Sync>>(())
//! # };
//! # example.await.expect("the example succeeds");
//! # Ok(())
//! # });
//! ```

use super::loss::Loss;
use super::wait_queue::{Contender, Holder};
use crate::IntoPath;
use crate::combine::{Either, select};
use crate::port::HoldKind;
use crate::{Client, ClientError};
use std::time::Duration;
use zabsim_types::{ZPath, Zxid};

/// A handle to the lock at a path. It is cheap to create and reusable. Missing parent nodes are
/// created on first use.
#[derive(Clone)]
pub struct Lock {
    client: Client,
    path: ZPath,
}

impl Lock {
    /// Returns a handle to the lock at `path`.
    pub fn new(client: &Client, path: impl IntoPath) -> Lock {
        Lock {
            client: client.clone(),
            path: path.into_path(),
        }
    }

    /// Returns the lock's path.
    pub fn path(&self) -> &ZPath {
        &self.path
    }

    /// Waits for the lock, retrying after connection loss. Fails with
    /// [`ClientError::SessionExpired`] if the session ends first.
    pub async fn acquire(&self) -> Result<Guard, ClientError> {
        let holder = Contender::acquire(&self.client, &self.path, HoldKind::Lock, None).await?;
        Ok(Guard { holder })
    }

    /// Acquires the lock, or returns `None` if another contender holds it or is waiting for it.
    pub async fn try_acquire(&self) -> Result<Option<Guard>, ClientError> {
        let holder = Contender::try_acquire(&self.client, &self.path, HoldKind::Lock).await?;
        Ok(holder.map(|holder| Guard { holder }))
    }

    /// Waits for the lock for at most `timeout`. Returns `None` if the time runs out.
    pub async fn acquire_within(&self, timeout: Duration) -> Result<Option<Guard>, ClientError> {
        match select(self.acquire(), self.client.sleep(timeout)).await {
            Either::First(guard) => guard.map(Some),
            Either::Second(()) => Ok(None),
        }
    }

    /// For an injected bug: acquires the lock without checking the queue.
    pub(super) async fn acquire_unchecked(&self) -> Result<Guard, ClientError> {
        let holder = Contender::acquire_unchecked(&self.client, &self.path, HoldKind::Lock).await?;
        Ok(Guard { holder })
    }
}

/// A held lock or semaphore permit. It ends on [`release`](Guard::release) or when dropped.
pub struct Guard {
    pub(super) holder: Holder,
}

impl Guard {
    /// Returns the fencing token. Attach it to every side effect outside ZooKeeper.
    pub fn token(&self) -> Zxid {
        self.holder.token()
    }

    /// Returns the path of this hold's node.
    pub fn node(&self) -> &ZPath {
        self.holder.path()
    }

    /// Whether the client is connected and, as far as it knows, still the holder. Check this before
    /// each side effect.
    pub fn is_certain(&self) -> bool {
        self.holder.report_certain(self.holder.is_certain())
    }

    /// Whether the hold is permanently lost because its session has ended.
    pub fn is_over(&self) -> bool {
        self.holder.report_over(self.holder.is_over())
    }

    /// Resolves when the hold becomes uncertain, at which point the caller must stop using the
    /// protected resource. [`Guard::is_certain`] and [`Guard::is_over`] report whether the hold
    /// recovers.
    pub fn lost(&self) -> Loss {
        self.holder.lost()
    }

    /// Releases the hold, and retries until its node is deleted or its session has ended. Dropping
    /// the guard or this future also releases it, without waiting.
    pub async fn release(self) -> Result<(), ClientError> {
        self.holder.leave().await
    }
}
