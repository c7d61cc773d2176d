//! A cache of one node: a configuration, say, that some set and many follow.
//!
//! # What it guarantees
//!
//! - **The last value is never missed**: whoever follows is shown it, whatever connections and sessions were lost on the way. It may
//!   skip the values between, and asks for nothing while nothing changes.
//! - **It never goes back**: who was shown a value is never shown an older one, also not in its next session.
//!
//! What those who follow see at one moment may differ. Where a change must not be in force beside what it replaces, take a
//! [`double_barrier`](super::double_barrier) too.
//!
//! ```
//! # zabsim::check([1], |sim| async move {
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
//! # example.await.expect("nothing goes wrong");
//! # });
//! ```

use super::after_lost_reply::{ensure_path, past_read_only};
use super::tree_cache::{Node, TreeCache};
use crate::bugs::BreakableRules;
use crate::{Client, ClientError};
use zabsim_types::{CreateMode, Data, ErrorCode, RecipeStep, ZPath, Zxid, parent_of};

/// A configuration that this client follows, named by a path. It outlives the client's sessions.
pub struct NodeCache {
    view: TreeCache,
    path: ZPath,
    /// What was returned last, of what the view shows.
    value: Option<Node>,
}

impl NodeCache {
    /// The configuration at `path`, which need not be there yet.
    pub fn new(client: &Client, path: impl Into<ZPath>) -> NodeCache {
        let path = path.into();
        NodeCache {
            view: TreeCache::new(client, path.clone(), 0),
            path,
            value: None,
        }
    }

    /// Waits for a value that it has not returned yet, and returns the newest; `None` if it was removed. Dropped, it misses nothing.
    /// Fails if no session is open, and goes on in the next one.
    pub async fn next(&mut self) -> Result<Data, ClientError> {
        let behind = (!self.view.bugs().returns_newest_value()).then(|| self.shown());
        self.view.changed().await?;
        Ok(self.take(behind))
    }

    /// The newest value that there is by now. Fails as [`NodeCache::next`] does.
    pub async fn refresh(&mut self) -> Result<Data, ClientError> {
        self.view.refresh().await?;
        Ok(self.take(None))
    }

    /// The value that it has returned last.
    pub fn value(&self) -> Data {
        self.value.as_ref()?.data.clone()
    }

    fn shown(&self) -> Option<Node> {
        self.view.get(&self.path).cloned()
    }

    /// Returns what the view shows, or what it showed before.
    fn take(&mut self, behind: Option<Option<Node>>) -> Data {
        let before = self.value.take();
        self.value = behind.unwrap_or_else(|| self.shown());
        let version = |node: &Option<Node>| node.as_ref().map(|node| node.stat.version);
        let is_older = version(&self.value) < version(&before);
        if is_older && !self.view.bugs().accepts_recreated_node() {
            self.value = before;
        }
        let change = |node: &Node| node.stat.mzxid;
        let version = self.value.as_ref().map_or(Zxid::ZERO, change);
        let view = self.view.name();
        self.view
            .record(&self.path, RecipeStep::SettingRead { view, version });
        self.value()
    }
}

/// Sets a configuration, and makes it where there is none. It is set again where the answer was lost, perhaps over somebody
/// else's value: of two who set it at once, either may have the last word.
pub async fn set(
    client: &Client,
    path: impl Into<ZPath>,
    value: impl AsRef<[u8]>,
) -> Result<(), ClientError> {
    let path = path.into();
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
            ClientError::Service(ErrorCode::NotReadOnly) => past_read_only(client).await,
            error => return Err(error),
        }
    }
}

/// Names of the first release.
#[doc(hidden)]
impl NodeCache {
    pub async fn newest(&mut self) -> Result<Data, ClientError> {
        self.refresh().await
    }
}
