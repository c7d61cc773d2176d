//! Several locks as one: all of them are held, or none.
//!
//! # What it guarantees
//!
//! - **All or none.** An acquisition that fails, or is dropped, gives back what it had taken.
//! - **No deadlock** between clients that take their locks only this way. Each takes them in the order of their paths, in whatever order
//!   they were named. (Curator's `InterProcessMultiLock` takes them as they are named, and leaves the order to its users.)
//! - Each of them is a [`Lock`], with a fencing token of its own, and may be taken alone by others.
//!
//! ```
//! # zabsim::check([1], |sim| async move {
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
//! # example.await.expect("nothing goes wrong");
//! # });
//! ```

use super::lock::{Guard, Lock};
use crate::bugs::BreakableRules;
use crate::{Client, ClientError};
use zabsim_types::{RecipeStep, ZPath};

/// Some locks, named by their paths.
pub struct MultiLock {
    client: Client,
    /// In the order in which they are taken.
    paths: Vec<ZPath>,
}

impl MultiLock {
    /// The locks at these paths, for this client. One that is named twice counts once.
    pub fn new(client: &Client, paths: impl IntoIterator<Item = impl Into<ZPath>>) -> MultiLock {
        let mut distinct: Vec<ZPath> = Vec::new();
        for path in paths.into_iter().map(Into::into) {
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

    /// Waits for all of them, through lost connections. Fails with [`ClientError::SessionExpired`] if the session ends first.
    pub async fn acquire(&self) -> Result<MultiGuard, ClientError> {
        let mut guards: Vec<(ZPath, Guard)> = Vec::new();
        for path in &self.paths {
            let guard = Lock::new(&self.client, path.clone()).acquire().await?;
            // Another task of the client may have opened a new session, in which only the last one was taken.
            if guards.iter().any(|(_, earlier)| earlier.is_over()) {
                return Err(ClientError::SessionExpired);
            }
            guards.push((path.clone(), guard));
        }
        let set = self.client.port().lock().name();
        for (path, guard) in &guards {
            let token = guard.token();
            self.client.note(path, RecipeStep::HeldInSet { set, token });
        }
        Ok(MultiGuard { guards })
    }
}

/// All locks of a [`MultiLock`], held until [`release`](MultiGuard::release) or the guard's drop.
pub struct MultiGuard {
    guards: Vec<(ZPath, Guard)>,
}

impl MultiGuard {
    /// The hold of one of the locks, which has its fencing token.
    pub fn guard(&self, path: &str) -> Option<&Guard> {
        let found = self.guards.iter().find(|(held, _)| **held == *path);
        found.map(|(_, guard)| guard)
    }

    /// Whether the client is attached to a server and knows of no end of the holds. To be asked before each effect.
    pub fn is_certain(&self) -> bool {
        self.guards.iter().all(|(_, guard)| guard.is_certain())
    }

    /// Gives the locks back, the last one first.
    pub async fn release(mut self) -> Result<(), ClientError> {
        while let Some((_, guard)) = self.guards.pop() {
            guard.release().await?;
        }
        Ok(())
    }
}
