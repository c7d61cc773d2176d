//! A barrier that blocks clients while it is set, and releases them all when it is removed. This is
//! the simple barrier from ZooKeeper's recipes.
//!
//! # Guarantees
//!
//! - **No client passes a barrier that has been set throughout its wait,** whichever server it
//!   uses.
//! - **Every waiting client passes when the barrier is removed,** even if it is set again
//!   immediately.
//! - **`set` and `remove` change the barrier at most once.** When they return, the barrier has been
//!   in the requested state at some point during the call. A retry after a lost reply never undoes
//!   another client's later change.
//!
//! # Limitations
//!
//! The barrier stays set if the client that set it crashes. Any client may remove it. No other code
//! may write to the barrier's node, because a waiter that sees a new write assumes that the barrier
//! was removed and set again.
//!
//! # Example
//!
//! ```
//! # zabsim::simulate([1], |sim| async move {
//! # let example = async {
//! use zabsim_client::{join, recipes::distributed_barrier::DistributedBarrier};
//!
//! let client = sim.connect().await;
//! let migration = DistributedBarrier::new(&client, "/migration");
//! migration.set().await?;
//! // The reader waits until the migration has finished.
//! let reader = migration.wait();
//! let (opened, passed) = join(migration.remove(), reader).await;
//! opened.and(passed)?;
//! # Ok::<(), zabsim_client::ClientError>(())
//! # };
//! # example.await.expect("the example succeeds");
//! # Ok(())
//! # });
//! ```

use super::logged_call::{logged, unspecified};
use super::retry::{ensure_path, quorum_sync, wait_for_read_write};
use crate::IntoPath;
use crate::bugs::BreakableRules;
use crate::{Client, ClientError, Watched, select};
use zabsim_types::api_log::Method;
use zabsim_types::{
    CreateMode, Data, ErrorCode, GATE_CLOSED, RecipeStep, SessionId, Stat, ZPath, Zxid, parent_of,
};

/// The node's data while the barrier is removed.
const OPEN: &str = "open";

/// Whether the node's data means that the barrier is set.
fn is_closed(data: &Data) -> bool {
    data.as_deref() == Some(GATE_CLOSED.as_bytes())
}

/// A handle to the barrier at a path, initially not set. It is cheap to create and reusable.
#[derive(Clone)]
pub struct DistributedBarrier {
    client: Client,
    path: ZPath,
}

impl DistributedBarrier {
    /// Returns a handle to the barrier at `path`.
    pub fn new(client: &Client, path: impl IntoPath) -> DistributedBarrier {
        DistributedBarrier {
            client: client.clone(),
            path: path.into_path(),
        }
    }

    /// Sets the barrier, unless it is already set. Fails with [`ClientError::SessionExpired`] if
    /// the session ends first.
    pub async fn set(&self) -> Result<(), ClientError> {
        self.set_state(true).await
    }

    /// Removes the barrier, unless it is already removed. Fails like [`DistributedBarrier::set`].
    pub async fn remove(&self) -> Result<(), ClientError> {
        self.set_state(false).await
    }

    /// Waits until the barrier is removed, retrying after connection loss. Fails with
    /// [`ClientError::SessionExpired`] if the session ends first.
    pub async fn wait(&self) -> Result<(), ClientError> {
        let (method, wait) = (Method::AwaitBarrier, self.await_removal());
        logged(&self.client, method, &self.path, unspecified, wait).await
    }

    async fn await_removal(&self) -> Result<(), ClientError> {
        let session = self.client.session();
        let visit = self.client.port().lock().next_id();
        self.client
            .record_step(&self.path, RecipeStep::GateReached { visit });
        if self.client.bugs().syncs_before_barrier() {
            quorum_sync(&self.client, &self.path).await?;
        }
        // The mzxid of the first read, which identifies the write that set the barrier.
        let mut first_mzxid = None;
        loop {
            let read = self.client.get_data_watch(self.path.clone()).await;
            self.check_session(session)?;
            let changed = match read {
                Ok(((data, stat), changed)) => {
                    // Clients never rewrite a barrier that is set, so a new mzxid means that it was
                    // removed in between.
                    let is_unchanged = *first_mzxid.get_or_insert(stat.mzxid) == stat.mzxid;
                    if !is_closed(&data)
                        || !is_unchanged && self.client.bugs().notices_brief_removal()
                    {
                        break;
                    }
                    changed
                }
                Err(ClientError::Service(ErrorCode::NoNode)) => break,
                Err(ClientError::ConnectionLoss { .. }) => continue,
                Err(error) => return Err(error),
            };
            if !self.client.bugs().passes_only_open_barrier() {
                select(changed, self.client.notices().next()).await;
                break;
            }
            if let Watched::SessionEnded = changed.await {
                return Err(ClientError::SessionExpired);
            }
        }
        self.record_state(visit, false);
        Ok(())
    }

    /// Ensures that the barrier is set (if `closed`) or removed at some point during this call.
    async fn set_state(&self, closed: bool) -> Result<(), ClientError> {
        let visit = self.client.port().lock().next_id();
        self.client
            .record_step(&self.path, RecipeStep::GateReached { visit });
        let (method, write) = (Method::ChangeBarrier, self.write_state(closed));
        logged(&self.client, method, &self.path, unspecified, write).await?;
        self.record_state(visit, closed);
        Ok(())
    }

    /// Sets or removes the barrier with a conditional write, unless a read shows that no write is
    /// needed.
    async fn write_state(&self, closed: bool) -> Result<(), ClientError> {
        let session = self.client.session();
        let (to, from) = match closed {
            true => (GATE_CLOSED, OPEN),
            false => (OPEN, GATE_CLOSED),
        };
        // The mzxid at which the barrier was first read in the opposite state, or 0 if it had no
        // node.
        let mut first_mzxid = None;
        loop {
            quorum_sync(&self.client, &self.path).await?;
            let read = self.client.get_data(self.path.clone()).await;
            self.check_session(session)?;
            let node = match read {
                Ok(node) => Some(node),
                Err(ClientError::Service(ErrorCode::NoNode)) => None,
                Err(ClientError::ConnectionLoss { .. }) => continue,
                Err(error) => return Err(error),
            };
            if node.as_ref().is_some_and(|(data, _)| is_closed(data)) == closed {
                return Ok(());
            }
            let mzxid = node.as_ref().map_or(Zxid::ZERO, |(_, stat)| stat.mzxid);
            let is_unchanged = *first_mzxid.get_or_insert(mzxid) == mzxid;
            // The barrier is still in the opposite state, but has been written since the first
            // read. Clients write only to change the state, so the barrier was in the requested
            // state in between.
            let is_opposite_state =
                |(data, _): &(Data, Stat)| data.as_deref() == Some(from.as_bytes());
            if !is_unchanged && node.as_ref().is_some_and(is_opposite_state) {
                return Ok(());
            }
            let written = match node {
                Some((_, stat)) => {
                    let set = self.client.set_data(self.path.clone(), to, stat.version);
                    set.await.map(drop)
                }
                None => {
                    let mode = CreateMode::Persistent;
                    let created = self.client.create(self.path.clone(), to, mode);
                    created.await.map(drop)
                }
            };
            match written {
                Ok(()) => return Ok(()),
                Err(ClientError::ConnectionLoss { .. })
                    if !self.client.bugs().retries_lost_barrier_change() =>
                {
                    return Ok(());
                }
                Err(ClientError::ConnectionLoss { .. })
                    if !self.client.bugs().changes_barrier_once() =>
                {
                    let written = self.client.set_data(self.path.clone(), to, -1);
                    return written.await.map(drop);
                }
                Err(ClientError::Service(ErrorCode::NoNode)) => {
                    let parent = parent_of(&self.path).unwrap_or("/");
                    ensure_path(&self.client, parent).await?;
                }
                Err(ClientError::Service(ErrorCode::NotReadOnly)) => {
                    wait_for_read_write(&self.client).await;
                }
                // The next read shows the outcome.
                Err(
                    ClientError::Service(ErrorCode::BadVersion | ErrorCode::NodeExists)
                    | ClientError::ConnectionLoss { .. },
                ) => {}
                Err(error) => return Err(error),
            }
        }
    }

    /// Fails if the current session is no longer `session`, because a new session may start on a
    /// server that lags behind earlier reads.
    fn check_session(&self, session: SessionId) -> Result<(), ClientError> {
        match self.client.session() == session {
            true => Ok(()),
            false => Err(ClientError::SessionExpired),
        }
    }

    /// Records in the history whether a call found or left the barrier set (`closed`). `visit`
    /// identifies that call to `wait`, `set` or `remove`.
    fn record_state(&self, visit: u64, closed: bool) {
        self.client
            .record_step(&self.path, RecipeStep::GateFound { visit, closed });
    }
}
