//! Inspection of a server's state: the statistics behind ZooKeeper's four-letter commands (such as
//! `stat` and `mntr`), and the nodes of the tree.

use crate::ConnId;
use crate::encoding::txn::Owner;
use crate::server::Server;
use crate::service::Serving;
use zabsim_types::{Acl, Data, SessionId, Stat, ZPath};

/// The clients that a server currently serves.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Serves {
    /// No clients, because the server is not serving as part of a quorum.
    #[default]
    Nobody,
    /// Only clients that accept read-only mode.
    Readers,
    /// All clients.
    All,
}

/// A point-in-time view of a server.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Monitor {
    /// The clients that the server serves.
    pub serves: Serves,
    /// The paths of all nodes in the tree.
    pub paths: Vec<ZPath>,
    /// The total size of all paths and data, in bytes.
    pub bytes: usize,
    /// The digest of the tree and session table. `None` while the log is being replayed over a
    /// fuzzy snapshot (one written during updates).
    pub digest: Option<u64>,
    /// The ephemerals of each session that has any.
    pub ephemerals: Vec<(SessionId, Vec<ZPath>)>,
    /// The watched paths of each connection that has watches.
    pub watches: Vec<(ConnId, Vec<ZPath>)>,
}

/// One node of a server's tree.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct NodeState {
    /// The node's path.
    pub path: ZPath,
    /// The node's data.
    pub data: Data,
    /// The node's ACL.
    pub acl: Acl,
    /// The node's metadata, as clients see it.
    pub stat: Stat,
    /// The number of children ever created, which numbers the next sequential child.
    pub next_sequence: i32,
    /// `false` for ephemeral, container and TTL nodes.
    pub is_persistent: bool,
    /// The session or rule that ends the node's life.
    #[doc(hidden)]
    pub owner: Owner,
}

impl Server {
    /// Which clients the server accepts.
    pub fn serves(&self) -> Serves {
        match self.service.serving {
            Serving::Yes => Serves::All,
            Serving::ReadOnly => Serves::Readers,
            _ => Serves::Nobody,
        }
    }

    /// The number of nodes in the tree, including the root and the system nodes.
    pub fn node_count(&self) -> usize {
        self.service.db.tree.len()
    }

    /// The node at `path`, or `None` if it does not exist.
    pub fn node(&self, path: &ZPath) -> Option<NodeState> {
        let node = self.service.db.tree.node(path)?;
        Some(NodeState {
            path: path.clone(),
            data: node.data.clone(),
            acl: node.acl.clone(),
            stat: node.stat(),
            next_sequence: node.creates,
            is_persistent: node.owner == Owner::Nobody,
            owner: node.owner,
        })
    }

    /// All nodes, parents before their children.
    pub fn nodes(&self) -> impl Iterator<Item = NodeState> {
        let tree = &self.service.db.tree;
        let paths = std::iter::successors(tree.after(None), |(path, _)| tree.after(Some(path)));
        paths.filter_map(|(path, _)| self.node(&path))
    }

    /// Collects the server's statistics. This traverses the whole tree, so call it sparingly.
    pub fn monitor(&self) -> Monitor {
        let (tree, watches) = (&self.service.db.tree, &self.service.clients.watches);
        let owned = |session| (session, tree.ephemerals(session).cloned().collect());
        let (mut bytes, mut paths) = (0, Vec::with_capacity(tree.len()));
        let mut at = tree.after(None);
        while let Some((path, node)) = at {
            bytes += path.len() + node.data.as_ref().map_or(0, |data| data.len());
            at = tree.after(Some(&path));
            paths.push(path);
        }
        Monitor {
            serves: self.serves(),
            paths,
            bytes,
            digest: self.digest(),
            ephemerals: tree.owners().map(owned).collect(),
            watches: watches.by_connection(),
        }
    }
}
