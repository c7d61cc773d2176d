//! A cache of a node, or of a node and what is below it, that follows the service by watches.
//!
//! # What it guarantees
//!
//! - **It converges.** When all is quiet it shows what the service has: whatever changes is heard of, and read behind that. What
//!   changes while there is no connection a watch that stays never hears of (as ZOOKEEPER-1416 decided), so that all is read again then.
//! - **It never goes back.** Each node is shown in a version newer than the last one shown, also from one session to the next: a new
//!   session that is local may begin at a server that lags, and so it begins each with a `sync`.
//! - **It shows the newest where that is asked for**: behind [`TreeCache::refresh`] it shows all that had happened before.
//!
//! # What it does not
//!
//! Show every version: of several changes in a row it may show the last alone. Nor are its nodes of one moment: each is read by itself.
//!
//! ```
//! # zabsim::check([1], |sim| async move {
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
//! let dark = flags.get("/flags/dark").expect("it was made");
//! assert_eq!(dark.data.as_deref(), Some(&b"on"[..]));
//! # Ok::<(), zabsim_client::ClientError>(())
//! # };
//! # example.await.expect("nothing goes wrong");
//! # });
//! ```

use super::after_lost_reply::settle;
use crate::bugs::BreakableRules;
use crate::port::child;
use crate::{Client, ClientError, Either, Standing, Watched, select};
use std::collections::BTreeMap;
use std::future::ready;
use std::ops::Bound;
use zabsim_bugs::InjectedBugs;
use zabsim_types::{
    AddWatchMode, Data, ErrorCode, RecipeStep, SessionId, Stat, WatchKind, ZPath, Zxid,
};

/// A copy of a node, and of so many levels below it, that follows the service. It outlives its client's sessions.
pub struct TreeCache {
    client: Client,
    path: ZPath,
    levels: u32,
    /// Tells it from others of the same client, in the history.
    name: u64,
    nodes: BTreeMap<ZPath, Node>,
    /// What it hears, and in which session.
    heard: Option<Standing>,
    session: SessionId,
    /// What is to be read, and whether all below it is too.
    unread: BTreeMap<ZPath, bool>,
    /// How often something has changed, and how often it had when somebody was told.
    edition: u64,
    told: u64,
}

/// A node as a view shows it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Node {
    /// What it holds.
    pub data: Data,
    /// Of the moment when it was read.
    pub stat: Stat,
}

impl TreeCache {
    /// A view of the node at `path`, which need not be there, and of so many levels below it. It shows nothing yet.
    pub fn new(client: &Client, path: impl Into<ZPath>, levels: u32) -> TreeCache {
        let name = client.port().lock().name();
        let view = TreeCache {
            client: client.clone(),
            path: path.into(),
            levels,
            name,
            nodes: BTreeMap::new(),
            heard: None,
            session: SessionId::NONE,
            unread: BTreeMap::new(),
            edition: 0,
            told: 0,
        };
        view.record(&view.path, RecipeStep::ViewBegun { view: name, levels });
        view
    }

    /// The node at that path, if there is one.
    pub fn get(&self, path: &str) -> Option<&Node> {
        self.nodes.get(path)
    }

    /// All nodes, by their paths.
    pub fn iter(&self) -> impl Iterator<Item = (&ZPath, &Node)> {
        self.nodes.iter()
    }

    /// Waits until something has changed since this or [`TreeCache::refresh`] returned last, and shows it. Dropped, it loses nothing.
    /// Fails if no session is open: the view stays as it is, and follows again in the next one.
    pub async fn changed(&mut self) -> Result<(), ClientError> {
        loop {
            self.read().await?;
            if std::mem::replace(&mut self.told, self.edition) != self.edition {
                return Ok(());
            }
            if let Some(heard) = &mut self.heard {
                let what = heard.next().await;
                self.hear(what);
            }
        }
    }

    /// Shows all that has happened by now. Fails as [`TreeCache::changed`] does.
    pub async fn refresh(&mut self) -> Result<(), ClientError> {
        let view = self.name;
        self.record(&self.path, RecipeStep::ViewAsked { view });
        self.read().await?;
        settle(&self.client, &self.path).await?;
        // What it hears of comes before the answer to what was asked behind it.
        while let Some(heard) = &mut self.heard
            && let Either::First(what) = select(heard.next(), ready(())).await
        {
            self.hear(what);
        }
        self.read().await?;
        self.told = self.edition;
        self.record(&self.path, RecipeStep::ViewFresh { view });
        Ok(())
    }

    /// Takes in what it heard.
    fn hear(&mut self, what: Option<Watched>) {
        match what {
            Some(Watched::Fired { event, .. }) if event.kind != WatchKind::NodeChildrenChanged => {
                if self.depth(&event.path) <= self.levels {
                    self.unread.entry(event.path).or_default();
                }
            }
            Some(Watched::Fired { .. }) => {}
            Some(Watched::SetAgain) if !self.bugs().reads_again_after_reconnect() => {}
            Some(Watched::SetAgain) => {
                self.unread.insert(self.path.clone(), true);
            }
            Some(Watched::SessionEnded) | None => self.heard = None,
        }
    }

    /// Reads what is to be read, and first of all begins to follow where it does not.
    async fn read(&mut self) -> Result<(), ClientError> {
        loop {
            if !self.follows() {
                self.begin().await?;
                continue;
            }
            let Some((path, deep)) = self.unread.first_key_value() else {
                return Ok(());
            };
            let (path, deep) = (path.clone(), *deep);
            match self.read_node(&path, deep).await {
                Ok(()) => {
                    self.unread.remove(&path);
                }
                Err(ClientError::ConnectionLoss { .. }) => {}
                Err(error) => return Err(error),
            }
        }
    }

    /// Whether it hears of what changes, in the session that the client has now. Another one may have begun since it looked last, and at
    /// a server that lags.
    fn follows(&self) -> bool {
        self.heard.is_some() && self.session == self.client.session()
    }

    async fn begin(&mut self) -> Result<(), ClientError> {
        let session = self.client.session();
        if self.bugs().syncs_in_new_session() {
            settle(&self.client, &self.path).await?;
        }
        let mode = match self.levels {
            0 => AddWatchMode::Persistent,
            _ => AddWatchMode::PersistentRecursive,
        };
        match self.client.add_watch(self.path.clone(), mode).await {
            Ok(heard) => {
                (self.heard, self.session) = (Some(heard), session);
                self.unread.insert(self.path.clone(), true);
                Ok(())
            }
            Err(ClientError::ConnectionLoss { .. }) => Ok(()),
            Err(error) => Err(error),
        }
    }

    async fn read_node(&mut self, path: &ZPath, deep: bool) -> Result<(), ClientError> {
        match self.client.get_data(path.clone()).await {
            Ok((data, stat)) => self.show(path, Node { data, stat }),
            Err(ClientError::Service(ErrorCode::NoNode)) => {
                self.remove(path);
                return Ok(());
            }
            Err(error) => return Err(error),
        }
        if !deep || self.depth(path) >= self.levels {
            return Ok(());
        }
        if !self.follows() {
            return Err(ClientError::ConnectionLoss { sent: false });
        }
        let names = match self.client.get_children(path.clone()).await {
            Err(ClientError::Service(ErrorCode::NoNode)) => Vec::new(),
            names => names?,
        };
        let children: Vec<ZPath> = names.iter().map(|name| child(path, name)).collect();
        let is_gone = |shown: &&ZPath| {
            zabsim_types::parent_of(shown) == Some(path) && !children.contains(shown)
        };
        let gone: Vec<ZPath> = self.nodes.keys().filter(is_gone).cloned().collect();
        for path in gone {
            self.remove(&path);
        }
        self.unread
            .extend(children.into_iter().map(|path| (path, true)));
        Ok(())
    }

    fn show(&mut self, path: &ZPath, node: Node) {
        let version = node.stat.mzxid;
        let before = self.nodes.insert(path.clone(), node);
        if before.is_none_or(|before| before.stat.mzxid != version) {
            self.tell(path, version);
        }
    }

    /// Shows a node no longer, nor what was below it.
    fn remove(&mut self, path: &ZPath) {
        let from = (Bound::Included(path.clone()), Bound::Unbounded);
        let below = self.nodes.range(from).map(|(path, _)| path);
        let is_below = |other: &&ZPath| {
            let rest = other.strip_prefix(&**path);
            rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
        };
        // Between a node and its children stand others that begin with the same letters.
        let below = below.take_while(|other| other.starts_with(&**path));
        let gone: Vec<ZPath> = below.filter(is_below).cloned().collect();
        for path in gone {
            self.nodes.remove(&path);
            self.tell(&path, Zxid::ZERO);
        }
    }

    fn tell(&mut self, path: &ZPath, version: Zxid) {
        self.edition += 1;
        let view = self.name;
        self.record(path, RecipeStep::ViewShown { view, version });
    }

    /// How many levels below the view's own node a path is.
    fn depth(&self, path: &str) -> u32 {
        let names = |path: &str| path.split('/').filter(|name| !name.is_empty()).count();
        (names(path) - names(&self.path)) as u32
    }

    /// Puts a step into the history that has to do with the view: with its members, say.
    pub(super) fn record(&self, object: &ZPath, step: RecipeStep) {
        self.client.note(object, step);
    }

    pub(super) fn name(&self) -> u64 {
        self.name
    }

    /// Another one whenever something has changed.
    pub(super) fn edition(&self) -> u64 {
        self.edition
    }

    pub(super) fn bugs(&self) -> InjectedBugs {
        self.client.bugs()
    }
}
