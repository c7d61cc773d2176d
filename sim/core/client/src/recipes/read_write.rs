//! A read-write lock: any number of readers, or one writer.
//!
//! # Guarantees
//!
//! - **Writers are exclusive.** In ZooKeeper's state, a writer never shares the lock. As with a
//!   [`lock`](super::lock), a paused holder may not know that it has lost the lock. Writers' tokens
//!   increase and can be used as fencing tokens.
//! - **Fairness.** A reader waits for the last earlier writer, and a writer waits for all earlier
//!   contenders. A reader also waits behind a waiting writer, so writers do not starve.
//! - **A release wakes only its successors:** the readers after a writer, or the writer after the
//!   last reader.
//!
//! # Limitations
//!
//! A held lock cannot be upgraded or downgraded. Release it and acquire it again instead. Curator's
//! downgrade shows the risk: the former writer's read node was queued behind the next writer's
//! node, so both clients held the lock (CURATOR-276, CURATOR-621).
//!
//! # Example
//!
//! ```
//! # zabsim::simulate([1], |sim| async move {
//! # let example = async {
//! use zabsim_client::recipes::read_write::ReadWriteLock;
//!
//! let client = sim.connect().await;
//! let lock = ReadWriteLock::new(&client, "/locks/catalogue");
//! let (one, other) = (lock.read().await?, lock.read().await?);
//! one.release().await?;
//! other.release().await?;
//!
//! let alone = lock.write().await?;
//! assert!(alone.is_certain());
//! alone.release().await?;
//! # Ok::<(), zabsim_client::ClientError>(())
//! # };
//! # example.await.expect("the example succeeds");
//! # Ok(())
//! # });
//! ```

use super::lock::Guard;
use super::wait_queue::Contender;
use crate::IntoPath;
use crate::port::HoldKind;
use crate::{Client, ClientError};
use zabsim_types::ZPath;

/// A handle to the read-write lock at a path. It is cheap to create and reusable.
#[derive(Clone)]
pub struct ReadWriteLock {
    client: Client,
    path: ZPath,
}

impl ReadWriteLock {
    /// Returns a handle to the lock at `path`.
    pub fn new(client: &Client, path: impl IntoPath) -> ReadWriteLock {
        ReadWriteLock {
            client: client.clone(),
            path: path.into_path(),
        }
    }

    /// Waits for shared access, retrying after connection loss. Fails with
    /// [`ClientError::SessionExpired`] if the session ends first.
    pub async fn read(&self) -> Result<Guard, ClientError> {
        self.acquire(HoldKind::Read).await
    }

    /// Waits for exclusive access. Retries and fails like [`ReadWriteLock::read`].
    pub async fn write(&self) -> Result<Guard, ClientError> {
        self.acquire(HoldKind::Write).await
    }

    async fn acquire(&self, kind: HoldKind) -> Result<Guard, ClientError> {
        let holder = Contender::acquire(&self.client, &self.path, kind, None).await?;
        Ok(Guard { holder })
    }
}
