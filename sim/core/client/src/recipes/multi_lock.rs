//! Acquires several locks as a unit.
//!
//! # Guarantees
//!
//! - **All or none.** An acquisition that fails or is dropped releases the locks that it had
//!   acquired.
//! - **No deadlock** among clients that acquire their locks only through this recipe, because it
//!   sorts them by path. Curator's `InterProcessMultiLock` uses the order that the caller gives.
//! - **Each lock is an ordinary [`Lock`]** with its own fencing token. Other clients may acquire it
//!   individually.
//!
//! ```
//! # zabsim::simulate([1], |sim| async move {
//! # let example = async {
//! use zabsim_client::recipes::multi_lock::MultiLock;
//!
//! let client = sim.connect().await;
//! let transfer = MultiLock::new(&client, ["/accounts/savings", "/accounts/checking"]);
//! let held = transfer.acquire().await?;
//! assert!(held.is_certain() && held.guard("/accounts/savings").is_some());
//! held.release().await?;
//! # Ok::<(), zabsim_client::ClientError>(())
//! # };
//! # example.await.expect("the example succeeds");
//! # Ok(())
//! # });
//! ```

use super::lock::{Guard, Lock};
use crate::IntoPath;
use crate::bugs::BreakableRules;
use crate::{Client, ClientError};
use zabsim_types::{RecipeStep, ZPath};

/// A handle to a set of locks.
pub struct MultiLock {
    client: Client,
    /// The locks' paths, in acquisition order.
    paths: Vec<ZPath>,
}

impl MultiLock {
    /// Returns a handle to the locks at `paths`. Duplicates are ignored.
    pub fn new(client: &Client, paths: impl IntoIterator<Item = impl IntoPath>) -> MultiLock {
        let mut distinct: Vec<ZPath> = Vec::new();
        for path in paths.into_iter().map(IntoPath::into_path) {
            if !distinct.contains(&path) {
                distinct.push(path);
            }
        }
        if client.bugs().takes_locks_in_order() {
            distinct.sort_unstable();
        }
        MultiLock {
            client: client.clone(),
            paths: distinct,
        }
    }

    /// Waits for all the locks, retrying after connection loss. Fails with
    /// [`ClientError::SessionExpired`] if the session ends first.
    pub async fn acquire(&self) -> Result<MultiGuard, ClientError> {
        let mut guards: Vec<(ZPath, Guard)> = Vec::new();
        for path in &self.paths {
            let guard = Lock::new(&self.client, path.clone()).acquire().await?;
            // Another task may have opened a new session meanwhile. The earlier locks are then
            // lost.
            if guards.iter().any(|(_, earlier)| earlier.is_over()) {
                return Err(ClientError::SessionExpired);
            }
            guards.push((path.clone(), guard));
        }
        let set = self.client.port().lock().next_id();
        for (path, guard) in &guards {
            let token = guard.token();
            self.client
                .record_step(path, RecipeStep::HeldInSet { set, token });
        }
        Ok(MultiGuard { guards })
    }
}

/// The held locks of a [`MultiLock`]. They end on [`release`](MultiGuard::release) or when the
/// guard is dropped.
pub struct MultiGuard {
    guards: Vec<(ZPath, Guard)>,
}

impl MultiGuard {
    /// Returns the guard of the lock at `path`, or `None` if that lock is not in the set.
    pub fn guard(&self, path: &str) -> Option<&Guard> {
        let found = self.guards.iter().find(|(held, _)| **held == *path);
        found.map(|(_, guard)| guard)
    }

    /// Whether the client is connected and, as far as it knows, still holds every lock. Check this
    /// before each side effect.
    pub fn is_certain(&self) -> bool {
        let mut holders = self.guards.iter().map(|(_, guard)| &guard.holder);
        let is_certain = holders.clone().all(|holder| holder.is_certain());
        // The holds share one session, so the first stands for all of them.
        let first = holders.next();
        first.map_or(is_certain, |holder| holder.report_certain(is_certain))
    }

    /// Releases the locks in reverse order of acquisition.
    pub async fn release(mut self) -> Result<(), ClientError> {
        while let Some((_, guard)) = self.guards.pop() {
            guard.release().await?;
        }
        Ok(())
    }
}
