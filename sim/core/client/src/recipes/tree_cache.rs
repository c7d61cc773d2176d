//! A cache of a subtree, kept up to date by a persistent watch.
//!
//! # Guarantees
//!
//! - **Convergence.** Once changes stop, the cache matches ZooKeeper, because it rereads a node
//!   after each event. A persistent watch misses changes made during a disconnection (by design,
//!   ZOOKEEPER-1416), so the cache rereads everything after reconnecting.
//! - **Monotonic reads.** A node never reverts to an older version, even across sessions. A new
//!   local session may start on a lagging server, so the cache starts each session with a `sync`.
//! - **Freshness on request.** After [`TreeCache::refresh`], the cache reflects all earlier
//!   changes.
//!
//! # Limitations
//!
//! The cache may skip intermediate versions. It is not an atomic snapshot, because each node is
//! read separately.
//!
//! # Example
//!
//! ```
//! # zabsim::simulate([1], |sim| async move {
//! # let example = async {
//! use zabsim_client::recipes::tree_cache::TreeCache;
//! use zabsim_types::CreateMode;
//!
//! let client = sim.connect().await;
//! client.ensure_path("/flags/beta").await?;
//! let mut flags = TreeCache::new(&client, "/flags", 1);
//! flags.refresh().await?;
//! assert!(flags.get("/flags/beta").is_some());
//!
//! client.create("/flags/dark", "on", CreateMode::Persistent).await?;
//! flags.changed().await?;
//! let dark = flags.get("/flags/dark").expect("the node is cached");
//! assert_eq!(dark.data.as_deref(), Some(&b"on"[..]));
//! # Ok::<(), zabsim_client::ClientError>(())
//! # };
//! # example.await.expect("the example succeeds");
//! # Ok(())
//! # });
//! ```

use super::retry::quorum_sync;
use crate::IntoPath;
use crate::bugs::BreakableRules;
use crate::port::child_path;
use crate::{Client, ClientError, Either, WatchStream, Watched, select};
use std::collections::BTreeMap;
use std::future::ready;
use std::ops::Bound;
use zabsim_bugs::InjectedBugs;
use zabsim_types::{
    AddWatchMode, Data, ErrorCode, RecipeStep, SessionId, Stat, WatchKind, ZPath, Zxid, parent_of,
};

/// A cache of a node and a fixed number of levels below it. It survives session changes.
pub struct TreeCache {
    client: Client,
    path: ZPath,
    /// The number of levels to cache below the root. With 0, only the root is cached.
    levels: u32,
    /// Distinguishes this cache from the client's other caches in the history.
    id: u64,
    nodes: BTreeMap<ZPath, Node>,
    /// The persistent watch, or `None` if it must be set again.
    watch: Option<WatchStream>,
    /// The session in which the watch was set.
    session: SessionId,
    /// The nodes to reread.
    stale: BTreeMap<ZPath, Reread>,
    /// The number of changes applied to the cache.
    revision: u64,
    /// The revision that was last reported to the caller.
    reported_revision: u64,
}

/// How much of the cache to reread at a stale path.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Reread {
    /// Only the node itself.
    Node,
    /// The node and its descendants.
    Subtree,
}

/// A cached node.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Node {
    /// The node's data.
    pub data: Data,
    /// The node's stat when it was read.
    pub stat: Stat,
}

impl TreeCache {
    /// Returns an empty cache of the node at `path` and `levels` levels below it. The node need not
    /// exist. [`TreeCache::refresh`] or [`TreeCache::changed`] loads the cache.
    pub fn new(client: &Client, path: impl IntoPath, levels: u32) -> TreeCache {
        let id = client.port().lock().next_id();
        let view = TreeCache {
            client: client.clone(),
            path: path.into_path(),
            levels,
            id,
            nodes: BTreeMap::new(),
            watch: None,
            session: SessionId::NONE,
            stale: BTreeMap::new(),
            revision: 0,
            reported_revision: 0,
        };
        view.record(&view.path, RecipeStep::ViewBegun { view: id, levels });
        view
    }

    /// Returns the cached node at `path`, if any.
    pub fn get(&self, path: &str) -> Option<&Node> {
        self.nodes.get(path)
    }

    /// Iterates over the cached nodes, sorted by path.
    pub fn iter(&self) -> impl Iterator<Item = (&ZPath, &Node)> {
        self.nodes.iter()
    }

    /// Waits until the cache has changed since this method or [`TreeCache::refresh`] last returned.
    /// Dropping the future loses no change.
    ///
    /// Fails if no session is open. The cache then keeps its content and resumes in the next
    /// session.
    pub async fn changed(&mut self) -> Result<(), ClientError> {
        loop {
            self.read_stale_nodes().await?;
            if std::mem::replace(&mut self.reported_revision, self.revision) != self.revision {
                return Ok(());
            }
            if let Some(watch) = &mut self.watch {
                let event_or_end = watch.next().await;
                self.on_event(event_or_end);
            }
        }
    }

    /// Updates the cache with all changes made before this call. Fails like [`TreeCache::changed`].
    pub async fn refresh(&mut self) -> Result<(), ClientError> {
        let view = self.id;
        self.record(&self.path, RecipeStep::ViewAsked { view });
        self.read_stale_nodes().await?;
        quorum_sync(&self.client, &self.path).await?;
        // The events for all earlier changes arrived before the sync's reply, so they can be taken
        // without waiting.
        while let Some(watch) = &mut self.watch
            && let Either::First(event_or_end) = select(watch.next(), ready(())).await
        {
            self.on_event(event_or_end);
        }
        self.read_stale_nodes().await?;
        self.reported_revision = self.revision;
        self.record(&self.path, RecipeStep::ViewFresh { view });
        Ok(())
    }

    /// Marks the nodes that a watch event makes stale.
    fn on_event(&mut self, event_or_end: Option<Watched>) {
        match event_or_end {
            Some(Watched::Fired { event, .. }) if event.kind != WatchKind::NodeChildrenChanged => {
                if self.depth(&event.path) <= self.levels {
                    self.stale.entry(event.path).or_insert(Reread::Node);
                }
            }
            Some(Watched::Fired { .. }) => {}
            Some(Watched::SetAgain) if !self.bugs().rereads_after_reconnect() => {}
            Some(Watched::SetAgain) => {
                self.stale.insert(self.path.clone(), Reread::Subtree);
            }
            Some(Watched::SessionEnded) | None => self.watch = None,
        }
    }

    /// Sets the watch if necessary, then rereads all stale nodes.
    async fn read_stale_nodes(&mut self) -> Result<(), ClientError> {
        loop {
            if !self.is_watching() {
                self.start_watching().await?;
                continue;
            }
            let Some((path, extent)) = self.stale.first_key_value() else {
                return Ok(());
            };
            let (path, extent) = (path.clone(), *extent);
            match self.read_node(&path, extent).await {
                Ok(()) => {
                    self.stale.remove(&path);
                }
                Err(ClientError::ConnectionLoss { .. }) => {}
                Err(error) => return Err(error),
            }
        }
    }

    /// Whether the watch is set and belongs to the current session. In a new session, the cache
    /// must sync before it reads, because the new server may be lagging.
    fn is_watching(&self) -> bool {
        self.watch.is_some() && self.session == self.client.session()
    }

    /// Syncs, sets the persistent watch, and marks the whole subtree as stale. After a connection
    /// loss, returns `Ok` without a watch, so that the caller retries.
    async fn start_watching(&mut self) -> Result<(), ClientError> {
        let session = self.client.session();
        if self.bugs().syncs_in_new_session() {
            quorum_sync(&self.client, &self.path).await?;
        }
        let mode = match self.levels {
            0 => AddWatchMode::Persistent,
            _ => AddWatchMode::PersistentRecursive,
        };
        match self.client.add_watch(self.path.clone(), mode).await {
            Ok(watch) => {
                (self.watch, self.session) = (Some(watch), session);
                self.stale.insert(self.path.clone(), Reread::Subtree);
                Ok(())
            }
            Err(ClientError::ConnectionLoss { .. }) => Ok(()),
            Err(error) => Err(error),
        }
    }

    /// Rereads one node. For `Reread::Subtree`, also drops its deleted children from the cache
    /// and marks the other children as stale.
    async fn read_node(&mut self, path: &ZPath, extent: Reread) -> Result<(), ClientError> {
        match self.client.get_data(path.clone()).await {
            Ok((data, stat)) => self.update(path, Node { data, stat }),
            Err(ClientError::Service(ErrorCode::NoNode)) => {
                self.remove(path);
                return Ok(());
            }
            Err(error) => return Err(error),
        }
        if extent == Reread::Node || self.depth(path) >= self.levels {
            return Ok(());
        }
        if !self.is_watching() {
            return Err(ClientError::ConnectionLoss { sent: false });
        }
        let names = match self.client.get_children(path.clone()).await {
            Err(ClientError::Service(ErrorCode::NoNode)) => Vec::new(),
            names => names?,
        };
        let children: Vec<ZPath> = names.iter().map(|name| child_path(path, name)).collect();
        // Nodes are read at different times, so the cache can have a node without its parent.
        let is_gone = |cached: &&ZPath| {
            let mut ancestors = std::iter::successors(Some(&***cached), |it| parent_of(it));
            let child = ancestors.find(|it| parent_of(it) == Some(path));
            child.is_some_and(|child| children.iter().all(|it| **it != *child))
        };
        let deleted: Vec<ZPath> = self.nodes.keys().filter(is_gone).cloned().collect();
        for path in deleted {
            self.remove(&path);
        }
        self.stale
            .extend(children.into_iter().map(|path| (path, Reread::Subtree)));
        Ok(())
    }

    /// Stores a node that was read, and records a change if its mzxid is new.
    fn update(&mut self, path: &ZPath, node: Node) {
        let version = node.stat.mzxid;
        let before = self.nodes.insert(path.clone(), node);
        if before.is_none_or(|before| before.stat.mzxid != version) {
            self.record_change(path, version);
        }
    }

    /// Removes a node and its descendants from the cache.
    fn remove(&mut self, path: &ZPath) {
        let from = (Bound::Included(path.clone()), Bound::Unbounded);
        let below = self.nodes.range(from).map(|(path, _)| path);
        let is_below = |other: &&ZPath| {
            let rest = other.strip_prefix(&**path);
            rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
        };
        // Siblings with the same prefix, such as `/a-b`, sort between `/a` and `/a/b`. Scan all
        // paths with the prefix, and then keep only the node and its descendants.
        let below = below.take_while(|other| other.starts_with(&**path));
        let deleted: Vec<ZPath> = below.filter(is_below).cloned().collect();
        for path in deleted {
            self.nodes.remove(&path);
            self.record_change(&path, Zxid::ZERO);
        }
    }

    /// Advances the revision and records the change in the history. `version` is the node's new
    /// mzxid, or zero if the node was deleted.
    fn record_change(&mut self, path: &ZPath, version: Zxid) {
        self.revision += 1;
        let view = self.id;
        self.record(path, RecipeStep::ViewShown { view, version });
    }

    /// Returns the number of levels between the cache's root and `path`.
    fn depth(&self, path: &str) -> u32 {
        let names = |path: &str| path.split('/').filter(|name| !name.is_empty()).count();
        (names(path) - names(&self.path)) as u32
    }

    /// Records a step in the history, for this cache or a recipe built on it.
    pub(super) fn record(&self, object: &ZPath, step: RecipeStep) {
        self.client.record_step(object, step);
    }

    /// Returns the ID of this cache in the history.
    pub(super) fn id(&self) -> u64 {
        self.id
    }

    /// Returns a counter that increases with every change to the cache.
    pub(super) fn revision(&self) -> u64 {
        self.revision
    }

    pub(super) fn bugs(&self) -> InjectedBugs {
        self.client.bugs()
    }
}
