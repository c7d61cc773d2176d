//! A counter that many add to: nothing is lost, and nothing counts twice.
//!
//! # What it guarantees
//!
//! - **No update is lost.** A value is set only in place of the one that it was computed from: `setData` with the version that was
//!   read. Who comes too late reads again.
//! - **Nothing is added twice.** A lost answer says nothing. So each value carries a GUID, and who lost an answer looks: where the
//!   next version is its own, it has added; where it is another's, it has not, and tries again.
//! - **What cannot be known is said.** If the next version has been overwritten already, [`DistributedAtomicLong::add`] fails with
//!   [`ClientError::ConnectionLoss`]: it was added once or not at all.
//!
//! Under contention all but one start again each time. For many writers a sequential node's number counts better.
//!
//! ```
//! # zabsim::check([1], |sim| async move {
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
//! # example.await.expect("nothing goes wrong");
//! # });
//! ```

use super::after_lost_reply::{ensure_path, past_read_only, settle};
use crate::bugs::BreakableRules;
use crate::{Client, ClientError};
use std::sync::Arc;
use zabsim_types::{CreateMode, Data, ErrorCode, RecipeStep, Stat, ZPath};

/// A counter, named by a path; 0 at first. Cheap to make, and may be used again and again.
#[derive(Clone)]
pub struct DistributedAtomicLong {
    client: Client,
    path: ZPath,
}

/// What a node held: the number, and the GUID of who wrote it.
struct Read {
    value: i64,
    guid: Arc<str>,
    stat: Stat,
}

impl DistributedAtomicLong {
    /// The counter at `path`, for this client.
    pub fn new(client: &Client, path: impl Into<ZPath>) -> DistributedAtomicLong {
        DistributedAtomicLong {
            client: client.clone(),
            path: path.into(),
        }
    }

    /// The value, as the server sees it that this client is attached to; put a `sync` before it to see the newest.
    pub async fn get(&self) -> Result<i64, ClientError> {
        Ok(self.read().await?.value)
    }

    /// Adds to it, and says what it came to. Fails with [`ClientError::ConnectionLoss`] if it is not known whether it did.
    pub async fn add(&self, by: i64) -> Result<i64, ClientError> {
        self.client.note(&self.path, RecipeStep::AddWanted { by });
        loop {
            let read = self.read().await?;
            let to = read.value.wrapping_add(by);
            if self.set(&read, to).await? {
                self.client.note(&self.path, RecipeStep::Added { to });
                return Ok(to);
            }
        }
    }

    /// Sets it to `to` if it is `from`. Fails as [`DistributedAtomicLong::add`] does.
    pub async fn compare_and_set(&self, from: i64, to: i64) -> Result<bool, ClientError> {
        loop {
            let read = self.read().await?;
            if read.value != from {
                return Ok(false);
            }
            let by = to.wrapping_sub(from);
            self.client.note(&self.path, RecipeStep::AddWanted { by });
            if self.set(&read, to).await? {
                self.client.note(&self.path, RecipeStep::Added { to });
                return Ok(true);
            }
        }
    }

    /// Puts a value in the place of the one that was read. False: another is there.
    async fn set(&self, read: &Read, to: i64) -> Result<bool, ClientError> {
        let (guid, blind) = {
            let mut port = self.client.port().lock();
            (port.guid(), !port.bugs.sets_counter_by_version())
        };
        let version = if blind { -1 } else { read.stat.version };
        loop {
            let set = self
                .client
                .set_data(self.path.clone(), format!("{to} {guid}"), version);
            match set.await {
                Ok(_) => return Ok(true),
                Err(ClientError::Service(ErrorCode::BadVersion)) => return Ok(false),
                Err(ClientError::Service(ErrorCode::NotReadOnly)) => {
                    past_read_only(&self.client).await;
                }
                Err(ClientError::ConnectionLoss { sent: false }) => {}
                Err(ClientError::ConnectionLoss { sent: true }) => {
                    if !self.client.bugs().looks_up_lost_addition() {
                        return Ok(false);
                    }
                    // Whatever ends the search: it may have been set.
                    let set = self.was_set(read, &guid).await;
                    return set.map_err(|_| ClientError::ConnectionLoss { sent: true });
                }
                Err(error) => return Err(error),
            }
        }
    }

    /// Whether the value with that GUID came behind the one that was read.
    async fn was_set(&self, read: &Read, guid: &str) -> Result<bool, ClientError> {
        settle(&self.client, &self.path).await?;
        let now = self.read().await?;
        match now.stat.version.wrapping_sub(read.stat.version) {
            0 => Ok(false),
            1 => Ok(*now.guid == *guid),
            _ => Err(ClientError::ConnectionLoss { sent: true }),
        }
    }

    /// Reads the node, and makes it first where there is none.
    async fn read(&self) -> Result<Read, ClientError> {
        loop {
            match self.client.get_data(self.path.clone()).await {
                Ok((data, stat)) => return Ok(parse(&data, stat)),
                Err(ClientError::Service(ErrorCode::NoNode)) => {
                    if let Some(parent) = zabsim_types::parent_of(&self.path)
                        && parent != "/"
                    {
                        ensure_path(&self.client, parent).await?;
                    }
                    let mode = CreateMode::Persistent;
                    match self.client.create(self.path.clone(), "0", mode).await {
                        // Made, by whomever, or asked for again.
                        Ok(_)
                        | Err(ClientError::ConnectionLoss { .. })
                        | Err(ClientError::Service(ErrorCode::NodeExists | ErrorCode::NoNode)) => {}
                        Err(ClientError::Service(ErrorCode::NotReadOnly)) => {
                            past_read_only(&self.client).await;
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

/// What is no number counts as 0.
fn parse(data: &Data, stat: Stat) -> Read {
    let text = String::from_utf8_lossy(data.as_deref().unwrap_or_default());
    let (value, guid) = text.split_once(' ').unwrap_or((&text, ""));
    Read {
        value: value.parse().unwrap_or(0),
        guid: guid.into(),
        stat,
    }
}
