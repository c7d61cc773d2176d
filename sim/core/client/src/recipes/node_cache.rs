//! A cache of one node, such as a setting that a few clients write and many read.
//!
//! # Guarantees
//!
//! - **The latest value is never missed,** even across connection loss and session expiry.
//!   Intermediate values may be skipped. The cache does not poll.
//! - **Values are monotonic.** The cache never returns an older value after a newer one, even in a
//!   new session.
//!
//! Different clients may see different values at the same time. If old and new values must not be
//! in use concurrently, add a [`double_barrier`](super::double_barrier).
//!
//! ```
//! # zabsim::simulate([1], |sim| async move {
//! # let example = async {
//! use zabsim_client::recipes::node_cache::{NodeCache, set};
//!
//! let client = sim.connect().await;
//! set(&client, "/config/workers", "4").await?;
//! let mut workers = NodeCache::new(&client, "/config/workers");
//! assert_eq!(workers.next().await?.as_deref(), Some(&b"4"[..]));
//!
//! set(&client, "/config/workers", "6").await?;
//! set(&client, "/config/workers", "8").await?;
//! assert_eq!(workers.next().await?.as_deref(), Some(&b"8"[..]));
//! # Ok::<(), zabsim_client::ClientError>(())
//! # };
//! # example.await.expect("the example succeeds");
//! # Ok(())
//! # });
//! ```

use super::retry::{ensure_path, wait_for_read_write};
use super::tree_cache::{Node, TreeCache};
use crate::IntoPath;
use crate::bugs::BreakableRules;
use crate::{Client, ClientError};
use zabsim_types::{CreateMode, Data, ErrorCode, RecipeStep, ZPath, Zxid, parent_of};

/// A cache of the node at a path. It survives session changes.
pub struct NodeCache {
    view: TreeCache,
    path: ZPath,
    /// The node as it was last returned to the caller.
    value: Option<Node>,
}

impl NodeCache {
    /// Returns a cache of the node at `path`, which need not exist yet.
    pub fn new(client: &Client, path: impl IntoPath) -> NodeCache {
        let path = path.into_path();
        NodeCache {
            view: TreeCache::new(client, path.clone(), 0),
            path,
            value: None,
        }
    }

    /// Waits for a change and returns the latest value, or `None` if the node was deleted. Dropping
    /// the future loses no change. Fails if no session is open, and can be called again in a new
    /// session.
    pub async fn next(&mut self) -> Result<Data, ClientError> {
        let stale = (!self.view.bugs().returns_newest_value()).then(|| self.cached());
        self.view.changed().await?;
        Ok(self.report_value(stale))
    }

    /// Returns a value that reflects all changes made before this call. Fails like
    /// [`NodeCache::next`].
    pub async fn refresh(&mut self) -> Result<Data, ClientError> {
        self.view.refresh().await?;
        Ok(self.report_value(None))
    }

    /// Returns the last value that `next` or `refresh` returned, without contacting a server.
    pub fn value(&self) -> Data {
        self.value.as_ref()?.data.clone()
    }

    /// The node's current state in the underlying tree cache. `None` if the node is absent.
    fn cached(&self) -> Option<Node> {
        self.view.get(&self.path).cloned()
    }

    /// Returns the cached value, and records in the history that the caller saw it. `stale` is
    /// `None` unless an injected bug supplies an older value to return instead.
    fn report_value(&mut self, stale: Option<Option<Node>>) -> Data {
        let before = self.value.take();
        self.value = stale.unwrap_or_else(|| self.cached());
        let version = |node: &Option<Node>| node.as_ref().map(|node| node.stat.version);
        let is_older = version(&self.value) < version(&before);
        if is_older && !self.view.bugs().accepts_recreated_node() {
            self.value = before;
        }
        let mzxid = |node: &Node| node.stat.mzxid;
        let version = self.value.as_ref().map_or(Zxid::ZERO, mzxid);
        let view = self.view.id();
        self.view
            .record(&self.path, RecipeStep::SettingRead { view, version });
        self.value()
    }
}

/// Sets a node's value, creating the node if needed. A retry after a lost reply may overwrite
/// another client's value, so either of two concurrent writers may win.
pub async fn set(
    client: &Client,
    path: impl IntoPath,
    value: impl AsRef<[u8]>,
) -> Result<(), ClientError> {
    let path = path.into_path();
    loop {
        let failed = match client.set_data(path.clone(), &value, -1).await {
            Ok(_) => return Ok(()),
            Err(ClientError::Service(ErrorCode::NoNode)) => {
                if let Some(parent) = parent_of(&path).filter(|parent| *parent != "/") {
                    ensure_path(client, parent).await?;
                }
                match client
                    .create(path.clone(), &value, CreateMode::Persistent)
                    .await
                {
                    Ok(_) => return Ok(()),
                    Err(ClientError::Service(ErrorCode::NodeExists)) => continue,
                    Err(error) => error,
                }
            }
            Err(error) => error,
        };
        match failed {
            ClientError::ConnectionLoss { .. } => {}
            ClientError::Service(ErrorCode::NotReadOnly) => wait_for_read_write(client).await,
            error => return Err(error),
        }
    }
}
