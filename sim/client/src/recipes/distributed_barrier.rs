//! A barrier that is set and removed: whoever comes to it waits for as long as it is set, and all go on when it is removed. It is the
//! simple barrier of ZooKeeper's recipes.
//!
//! # What it guarantees
//!
//! - **Nobody goes through a barrier that has been set ever since it came**, whichever server it asks.
//! - **Who waits when it is removed goes through**, however soon it is set again.
//! - **Who sets or removes it finds it so since it came**, and changes it once at most, lost answers or not: nobody undoes by repeating what
//!   others did since.
//!
//! # What it does not
//!
//! Go by itself when whoever set it has died: that is why anybody may remove it. And nobody else may write its node: who waits takes
//! another setting for a sign that it was removed in between.
//!
//! ```
//! # zabsim::check([1], |sim| async move {
//! # let example = async {
//! use zabsim_client::{join, recipes::distributed_barrier::DistributedBarrier};
//!
//! let client = sim.connect().await;
//! let migration = DistributedBarrier::new(&client, "/migration");
//! migration.set().await?;
//! // Waits until the tables have their new shape.
//! let reader = migration.wait();
//! let (opened, passed) = join(migration.remove(), reader).await;
//! opened.and(passed)?;
//! # Ok::<(), zabsim_client::ClientError>(())
//! # };
//! # example.await.expect("nothing goes wrong");
//! # });
//! ```

use super::after_lost_reply::{ensure_path, past_read_only, settle};
use crate::bugs::BreakableRules;
use crate::{Client, ClientError, Watched, select};
use zabsim_types::{
    CreateMode, Data, ErrorCode, GATE_CLOSED, RecipeStep, SessionId, Stat, ZPath, Zxid, parent_of,
};

const OPEN: &str = "open";

fn is_closed(data: &Data) -> bool {
    data.as_deref() == Some(GATE_CLOSED.as_bytes())
}

/// A barrier, named by a path. Cheap to make, and may be used again and again. Nobody waits at it until it is set.
#[derive(Clone)]
pub struct DistributedBarrier {
    client: Client,
    path: ZPath,
}

impl DistributedBarrier {
    /// The barrier at `path`, for this client.
    pub fn new(client: &Client, path: impl Into<ZPath>) -> DistributedBarrier {
        DistributedBarrier {
            client: client.clone(),
            path: path.into(),
        }
    }

    /// Lets all wait who come, unless they do. Done when that is certain; fails with [`ClientError::SessionExpired`] if the session ends first.
    pub async fn set(&self) -> Result<(), ClientError> {
        self.turn(true).await
    }

    /// Lets all go on, unless they do. Fails as [`DistributedBarrier::set`] does.
    pub async fn remove(&self) -> Result<(), ClientError> {
        self.turn(false).await
    }

    /// Waits until it is removed, through lost connections. Fails with [`ClientError::SessionExpired`] if the session ends first.
    pub async fn wait(&self) -> Result<(), ClientError> {
        let session = self.client.session();
        let visit = self.client.port().lock().name();
        self.client
            .note(&self.path, RecipeStep::GateReached { visit });
        if self.client.bugs().syncs_before_barrier() {
            settle(&self.client, &self.path).await?;
        }
        // By which transaction it was closed, as this one saw it first.
        let mut closed = None;
        loop {
            let read = self.client.get_data_watch(self.path.clone()).await;
            self.must_be(session)?;
            let changed = match read {
                Ok(((data, stat), changed)) => {
                    // Nobody closes it who has not found it open.
                    let is_as_before = *closed.get_or_insert(stat.mzxid) == stat.mzxid;
                    if !is_closed(&data) || !is_as_before {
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
        self.found(visit, false);
        Ok(())
    }

    /// Sees to it that the barrier has been set, or removed, since it was asked.
    async fn turn(&self, closed: bool) -> Result<(), ClientError> {
        let visit = self.client.port().lock().name();
        self.client
            .note(&self.path, RecipeStep::GateReached { visit });
        self.turn_once(closed).await?;
        self.found(visit, closed);
        Ok(())
    }

    async fn turn_once(&self, closed: bool) -> Result<(), ClientError> {
        let session = self.client.session();
        let (to, from) = match closed {
            true => (GATE_CLOSED, OPEN),
            false => (OPEN, GATE_CLOSED),
        };
        // By which transaction it was the other way, as this one saw it first; 0 where there was no node.
        let mut otherwise = None;
        loop {
            settle(&self.client, &self.path).await?;
            let read = self.client.get_data(self.path.clone()).await;
            self.must_be(session)?;
            let node = match read {
                Ok(node) => Some(node),
                Err(ClientError::Service(ErrorCode::NoNode)) => None,
                Err(ClientError::ConnectionLoss { .. }) => continue,
                Err(error) => return Err(error),
            };
            if node.as_ref().is_some_and(|(data, _)| is_closed(data)) == closed {
                return Ok(());
            }
            let since = node.as_ref().map_or(Zxid::ZERO, |(_, stat)| stat.mzxid);
            let is_as_before = *otherwise.get_or_insert(since) == since;
            // Whoever has turned it back meanwhile had found it as it was to be.
            let is_back = |(data, _): &(Data, Stat)| data.as_deref() == Some(from.as_bytes());
            if !is_as_before && node.as_ref().is_some_and(is_back) {
                return Ok(());
            }
            let turned = match node {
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
            match turned {
                Ok(()) => return Ok(()),
                Err(ClientError::ConnectionLoss { .. })
                    if !self.client.bugs().repeats_lost_barrier_change() =>
                {
                    return Ok(());
                }
                Err(ClientError::Service(ErrorCode::NoNode)) => {
                    let above = parent_of(&self.path).unwrap_or("/");
                    ensure_path(&self.client, above).await?;
                }
                Err(ClientError::Service(ErrorCode::NotReadOnly)) => {
                    past_read_only(&self.client).await;
                }
                // The next look tells.
                Err(
                    ClientError::Service(ErrorCode::BadVersion | ErrorCode::NodeExists)
                    | ClientError::ConnectionLoss { .. },
                ) => {}
                Err(error) => return Err(error),
            }
        }
    }

    /// A server that the next session begins at may be behind what this one was shown.
    fn must_be(&self, session: SessionId) -> Result<(), ClientError> {
        match self.client.session() == session {
            true => Ok(()),
            false => Err(ClientError::SessionExpired),
        }
    }

    fn found(&self, visit: u64, closed: bool) {
        self.client
            .note(&self.path, RecipeStep::GateFound { visit, closed });
    }
}

/// Names of the first release.
#[doc(hidden)]
impl DistributedBarrier {
    pub async fn close(&self) -> Result<(), ClientError> {
        self.set().await
    }

    pub async fn open(&self) -> Result<(), ClientError> {
        self.remove().await
    }

    pub async fn pass(&self) -> Result<(), ClientError> {
        self.wait().await
    }
}
