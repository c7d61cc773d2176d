//! Leader election, the counterpart of Curator's `LeaderLatch`. Candidates queue in the same way as
//! the contenders for a [`lock`](super::lock). The first candidate is the leader, and its fencing
//! token is the term.
//!
//! # Guarantees
//!
//! - **Terms are unique and increasing.** A leader's [`term`](Leadership::term) is the zxid that
//!   created its node.
//! - **No herd effect.** Only the successor wakes when a leader leaves.
//! - **A disconnection is reported immediately:** [`Leadership::lost`] resolves. If the same
//!   session reattaches in time, the leader continues in the same term. It keeps its node, because
//!   recreating the node would cause a failover after every brief disconnection.
//!
//! A leader does not notice if another client deletes its node. Two leaders then overlap, which
//! fails `one-leader-per-term`.
//!
//! ```
//! # zabsim::simulate([1], |sim| async move {
//! # let example = async {
//! use zabsim_client::recipes::election::Election;
//!
//! let client = sim.connect().await;
//! let election = Election::new(&client, "/scheduler/leader", "10.0.0.7:2888");
//! let leadership = election.campaign().await?;
//!
//! let leader = election.leader().await?.expect("a leader is elected");
//! assert_eq!(leader.term, leadership.term());
//! assert_eq!(leader.data.as_deref(), Some(b"10.0.0.7:2888".as_slice()));
//!
//! let done = leadership.during(async { "all tasks are assigned" }).await;
//! assert_eq!(done, Some("all tasks are assigned"));
//! leadership.resign().await?;
//! # Ok::<(), zabsim_client::ClientError>(())
//! # };
//! # example.await.expect("the example succeeds");
//! # Ok(())
//! # });
//! ```

use super::loss::Loss;
use super::wait_queue::{Contender, Holder, first_contender};
use crate::IntoPath;
use crate::port::{HoldKind, child_path};
use crate::{Client, ClientError, Either, select};
use std::sync::Arc;
use zabsim_types::{Data, ErrorCode, ZPath, Zxid};

/// A candidate's handle to the election at a path.
#[derive(Clone)]
pub struct Election {
    client: Client,
    path: ZPath,
    data: Data,
}

/// An election's current leader.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Leader {
    /// The path of the leader's candidate node.
    pub node: ZPath,
    /// The data that the leader published, such as its address.
    pub data: Data,
    /// The leader's term, which is the zxid that created its node.
    pub term: Zxid,
}

impl Election {
    /// Returns a handle to the election at `path`. Other clients can read this candidate's `data`.
    pub fn new(client: &Client, path: impl IntoPath, data: impl AsRef<[u8]>) -> Election {
        Election {
            client: client.clone(),
            path: path.into_path(),
            data: Some(Arc::from(data.as_ref())),
        }
    }

    /// Returns the election's path.
    pub fn path(&self) -> &ZPath {
        &self.path
    }

    /// Becomes a candidate and waits to be elected, retrying after connection loss. Dropping the
    /// future withdraws the candidacy. Fails with [`ClientError::SessionExpired`] if the session
    /// ends first.
    pub async fn campaign(&self) -> Result<Leadership, ClientError> {
        let data = self.data.clone();
        let holder = Contender::acquire(&self.client, &self.path, HoldKind::Election, data).await?;
        Ok(Leadership { holder })
    }

    /// Returns the leader, or `None` if there are no candidates. The result may be stale; call
    /// `sync` first to get the latest.
    pub async fn leader(&self) -> Result<Option<Leader>, ClientError> {
        loop {
            let names = match self.client.get_children(self.path.clone()).await {
                Ok(names) => names,
                Err(ClientError::Service(ErrorCode::NoNode)) => return Ok(None),
                Err(error) => return Err(error),
            };
            let Some(first) = first_contender(&names, HoldKind::Election) else {
                return Ok(None);
            };
            let node = child_path(&self.path, first);
            match self.client.get_data(node.clone()).await {
                Ok((data, stat)) => {
                    let term = stat.czxid;
                    return Ok(Some(Leader { node, data, term }));
                }
                // The leader left between the two reads.
                Err(ClientError::Service(ErrorCode::NoNode)) => {}
                Err(error) => return Err(error),
            }
        }
    }
}

/// This client's leadership. It ends on [`resign`](Leadership::resign) or when dropped.
pub struct Leadership {
    holder: Holder,
}

impl Leadership {
    /// Returns the term. Attach it to every command that this leader issues, as a fencing token.
    pub fn term(&self) -> Zxid {
        self.holder.token()
    }

    /// Returns the path of this leader's candidate node.
    pub fn node(&self) -> &ZPath {
        self.holder.path()
    }

    /// Whether the client is connected and, as far as it knows, still the leader.
    pub fn is_certain(&self) -> bool {
        self.holder.report_certain(self.holder.is_certain())
    }

    /// Whether the leadership is permanently lost because its session has ended.
    pub fn is_over(&self) -> bool {
        self.holder.report_over(self.holder.is_over())
    }

    /// Resolves when the leadership becomes uncertain, at which point the caller must stop leading.
    /// [`Leadership::is_certain`] and [`Leadership::is_over`] report whether the leadership
    /// recovers.
    pub fn lost(&self) -> Loss {
        self.holder.lost()
    }

    /// Runs `work` while the leadership is certain. If the leadership becomes uncertain first,
    /// drops `work` and returns `None`.
    ///
    /// Calling this method and campaigning again in a loop is equivalent to Curator's
    /// `LeaderSelector`. Keeping the leadership is equivalent to Curator's `LeaderLatch`.
    pub async fn during<T>(&self, work: impl Future<Output = T>) -> Option<T> {
        match select(self.lost(), work).await {
            Either::First(()) => None,
            Either::Second(result) => Some(result),
        }
    }

    /// Resigns, and waits until the candidate node is deleted or its session has ended. Dropping
    /// the leadership or this future also resigns, without waiting.
    pub async fn resign(self) -> Result<(), ClientError> {
        self.holder.leave().await
    }
}
