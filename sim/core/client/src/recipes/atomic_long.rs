//! A distributed counter that neither loses nor duplicates updates.
//!
//! # Guarantees
//!
//! - **No lost updates.** Each update is a `setData` conditional on the version that was read. A
//!   client that loses the race reads again.
//! - **No duplicate updates.** Each write stores a new GUID along with the value. After a lost
//!   reply, the client reads the node again. If the node is one version ahead and has that GUID,
//!   the update took effect. If it is unchanged, or one version ahead with another GUID, the client
//!   retries.
//! - **Unknown outcomes are reported.** If the node is more than one version ahead after a lost
//!   reply, [`DistributedAtomicLong::add`] fails with [`ClientError::ConnectionLoss`]. The update
//!   then took effect once or not at all.
//!
//! Under contention, all writers but one must retry in each round. With many writers, counting with
//! the sequence numbers of sequential nodes scales better.
//!
//! ```
//! # zabsim::simulate([1], |sim| async move {
//! # let example = async {
//! use zabsim_client::recipes::atomic_long::DistributedAtomicLong;
//!
//! let client = sim.connect().await;
//! let visits = DistributedAtomicLong::new(&client, "/visits");
//! assert_eq!(visits.add(2).await?, 2);
//! assert_eq!(visits.add(-5).await?, -3);
//! assert!(!visits.compare_and_set(7, 8).await?);
//! assert!(visits.compare_and_set(-3, 8).await?);
//! assert_eq!(visits.get().await?, 8);
//! # Ok::<(), zabsim_client::ClientError>(())
//! # };
//! # example.await.expect("the example succeeds");
//! # Ok(())
//! # });
//! ```

use super::logged_call::{logged, update_result};
use super::retry::{ensure_path, quorum_sync, wait_for_read_write};
use crate::IntoPath;
use crate::bugs::BreakableRules;
use crate::{Client, ClientError};
use std::sync::Arc;
use zabsim_types::api_log::{CallResult, Method};
use zabsim_types::{CreateMode, Data, ErrorCode, RecipeStep, Stat, ZPath};

/// A handle to the counter at a path, initially 0. It is cheap to create and reusable.
#[derive(Clone)]
pub struct DistributedAtomicLong {
    client: Client,
    path: ZPath,
}

/// The counter node's content: the value and its writer's GUID.
struct CounterNode {
    value: i64,
    guid: Arc<str>,
    stat: Stat,
}

impl DistributedAtomicLong {
    /// Returns a handle to the counter at `path`.
    pub fn new(client: &Client, path: impl IntoPath) -> DistributedAtomicLong {
        DistributedAtomicLong {
            client: client.clone(),
            path: path.into_path(),
        }
    }

    /// Returns the value on this client's server, which may be stale. Call `sync` first to get the
    /// latest.
    pub async fn get(&self) -> Result<i64, ClientError> {
        Ok(self.read().await?.value)
    }

    /// Adds `by` and returns the new value. Fails with [`ClientError::ConnectionLoss`] if the
    /// outcome is unknown.
    pub async fn add(&self, by: i64) -> Result<i64, ClientError> {
        let (method, add) = (Method::UpdateCounter, self.add_with_retries(by));
        logged(&self.client, method, &self.path, update_result, add).await
    }

    async fn add_with_retries(&self, by: i64) -> Result<i64, ClientError> {
        self.client
            .record_step(&self.path, RecipeStep::AddWanted { by });
        loop {
            let read = self.read().await?;
            let to = read.value.wrapping_add(by);
            if self.set(&read, to).await? {
                self.client
                    .record_step(&self.path, RecipeStep::Added { to });
                return Ok(to);
            }
        }
    }

    /// Sets the value to `to` if it equals `from`, and returns whether it did. Fails like
    /// [`DistributedAtomicLong::add`].
    pub async fn compare_and_set(&self, from: i64, to: i64) -> Result<bool, ClientError> {
        let meaning = |result: &Result<bool, ClientError>| match result {
            Ok(false) => CallResult::NotApplied,
            result => update_result(result),
        };
        let (method, set) = (Method::UpdateCounter, self.set_if_equal(from, to));
        logged(&self.client, method, &self.path, meaning, set).await
    }

    async fn set_if_equal(&self, from: i64, to: i64) -> Result<bool, ClientError> {
        loop {
            let read = self.read().await?;
            if read.value != from {
                return Ok(false);
            }
            let by = to.wrapping_sub(from);
            self.client
                .record_step(&self.path, RecipeStep::AddWanted { by });
            if self.set(&read, to).await? {
                self.client
                    .record_step(&self.path, RecipeStep::Added { to });
                return Ok(true);
            }
        }
    }

    /// Replaces the value that was read with `to`. Returns false if the write did not take effect.
    async fn set(&self, read: &CounterNode, to: i64) -> Result<bool, ClientError> {
        let (guid, ignores_version) = {
            let mut port = self.client.port().lock();
            (port.next_guid(), !port.bugs.sets_counter_by_version())
        };
        let version = if ignores_version {
            -1
        } else {
            read.stat.version
        };
        loop {
            let set = self
                .client
                .set_data(self.path.clone(), format!("{to} {guid}"), version);
            match set.await {
                Ok(_) => return Ok(true),
                Err(ClientError::Service(ErrorCode::BadVersion)) => return Ok(false),
                Err(ClientError::Service(ErrorCode::NotReadOnly)) => {
                    wait_for_read_write(&self.client).await;
                }
                Err(ClientError::ConnectionLoss { sent: false }) => {}
                Err(ClientError::ConnectionLoss { sent: true }) => {
                    if !self.client.bugs().looks_up_lost_addition() {
                        return Ok(false);
                    }
                    // If the check fails for any reason, the outcome is unknown.
                    let set = self.was_set(read, &guid).await;
                    return set.map_err(|_| ClientError::ConnectionLoss {
                        sent: self.client.bugs().reports_unknown_addition(),
                    });
                }
                Err(error) => return Err(error),
            }
        }
    }

    /// Returns whether the version after `read` was written with `guid`. Fails with
    /// `ConnectionLoss` if that version has already been overwritten.
    async fn was_set(&self, read: &CounterNode, guid: &str) -> Result<bool, ClientError> {
        quorum_sync(&self.client, &self.path).await?;
        let current = self.read().await?;
        match current.stat.version.wrapping_sub(read.stat.version) {
            0 => Ok(false),
            1 => Ok(*current.guid == *guid),
            _ => Err(ClientError::ConnectionLoss { sent: true }),
        }
    }

    /// Reads the counter, creating its node if needed.
    async fn read(&self) -> Result<CounterNode, ClientError> {
        loop {
            match self.client.get_data(self.path.clone()).await {
                Ok((data, stat)) => return Ok(parse_counter(&data, stat)),
                Err(ClientError::Service(ErrorCode::NoNode)) => {
                    if let Some(parent) = zabsim_types::parent_of(&self.path)
                        && parent != "/"
                    {
                        ensure_path(&self.client, parent).await?;
                    }
                    let mode = CreateMode::Persistent;
                    match self.client.create(self.path.clone(), "0", mode).await {
                        // Either the node exists now, or the next iteration retries.
                        Ok(_)
                        | Err(ClientError::ConnectionLoss { .. })
                        | Err(ClientError::Service(ErrorCode::NodeExists | ErrorCode::NoNode)) => {}
                        Err(ClientError::Service(ErrorCode::NotReadOnly)) => {
                            wait_for_read_write(&self.client).await;
                        }
                        Err(error) => return Err(error),
                    }
                }
                Err(ClientError::ConnectionLoss { .. }) => {}
                Err(error) => return Err(error),
            }
        }
    }
}

/// Parses the node's data. Data that is not a number counts as 0.
fn parse_counter(data: &Data, stat: Stat) -> CounterNode {
    let text = String::from_utf8_lossy(data.as_deref().unwrap_or_default());
    let (value, guid) = text.split_once(' ').unwrap_or((&text, ""));
    CounterNode {
        value: value.parse().unwrap_or(0),
        guid: guid.into(),
        stat,
    }
}
