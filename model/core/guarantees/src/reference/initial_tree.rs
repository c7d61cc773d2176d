//! The nodes and sessions that exist before a history starts.

use super::model::Model;
use super::quota::limited_path;
use super::settings::Settings;
use super::tree::{Life, Node};
use std::collections::BTreeMap;
use std::fmt;
use zabsim_types::{Acl, Data, SessionId, Stat, ZPath, Zxid, parent_of};

/// The nodes that every server has, and that an initial tree may therefore use as parents without
/// listing them.
const SYSTEM_PARENTS: [&str; 3] = ["/", "/zookeeper", "/zookeeper/quota"];

/// A znode that exists before the first transaction of a history. Fields that share a name with a
/// field of [`Stat`] have the same meaning.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct InitialNode {
    /// The node's absolute path.
    pub path: ZPath,
    /// The node's data.
    pub data: Data,
    /// The node's ACL.
    pub acl: Acl,
    /// The transaction that created the node.
    pub czxid: Zxid,
    /// The transaction that last set the data.
    pub mzxid: Zxid,
    /// The transaction that last created or deleted a child.
    pub pzxid: Zxid,
    /// The creation time, in milliseconds since the Unix epoch.
    pub ctime: i64,
    /// The time of the last data change, in milliseconds since the Unix epoch.
    pub mtime: i64,
    /// The number of data changes.
    pub version: i32,
    /// The number of ACL changes.
    pub aversion: i32,
    /// The number of children ever created, which numbers the next sequential child.
    pub next_sequence: i32,
    /// The session that owns an ephemeral node, or `SessionId::NONE`.
    pub owner: SessionId,
    /// Whether the node is a container or a TTL node.
    pub life: Life,
}

impl InitialNode {
    /// Builds a node from what a client can read. A `Stat` does not identify containers and TTL
    /// nodes, so `life` is [`Life::Unbound`].
    pub fn new(path: ZPath, data: Data, acl: Acl, stat: &Stat) -> InitialNode {
        InitialNode {
            path,
            data,
            acl,
            czxid: stat.czxid,
            mzxid: stat.mzxid,
            pzxid: stat.pzxid,
            ctime: stat.ctime,
            mtime: stat.mtime,
            version: stat.version,
            aversion: stat.aversion,
            // Clients see `cversion = 2 × next_sequence − numChildren`, modulo 2³².
            next_sequence: (stat.cversion.wrapping_add(stat.num_children) as u32 / 2) as i32,
            owner: stat.ephemeral_owner,
            life: Life::Unbound,
        }
    }
}

/// The state of an ensemble before the first transaction of a history.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct InitialTree {
    zxid: Zxid,
    sessions: BTreeMap<SessionId, u32>,
    nodes: Vec<InitialNode>,
}

/// The reason why a list of nodes is not a tree.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum InvalidTree {
    /// The tree has more than [`InitialTree::NODES_MAX`] nodes.
    TooLarge,
    /// The path is relative, has an empty component or ends with a slash.
    Path(ZPath),
    /// Two nodes have this path.
    Duplicate(ZPath),
    /// The parent of this node is missing or ephemeral.
    Parent(ZPath),
    /// The owner of this ephemeral node is not one of the sessions.
    Owner(ZPath),
    /// This zxid's epoch is so high that it leaves too little room for later epochs.
    Zxid(Zxid),
}

impl fmt::Display for InvalidTree {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            InvalidTree::TooLarge => {
                let max = InitialTree::NODES_MAX;
                write!(f, "the tree exceeds the limit of {max} nodes")
            }
            InvalidTree::Path(path) => write!(f, "invalid path {path:?}"),
            InvalidTree::Duplicate(path) => write!(f, "the node {path:?} appears twice"),
            InvalidTree::Parent(path) => {
                write!(f, "the parent of {path:?} is missing or ephemeral")
            }
            InvalidTree::Owner(path) => {
                write!(f, "the session that owns {path:?} does not exist")
            }
            InvalidTree::Zxid(zxid) => {
                let max = InitialTree::EPOCH_MAX;
                write!(f, "the epoch of zxid {zxid} exceeds the limit of {max}")
            }
        }
    }
}

impl std::error::Error for InvalidTree {}

impl InitialTree {
    /// The maximum number of nodes.
    pub const NODES_MAX: usize = 2_000_000;

    /// The maximum epoch of the tree's last transaction.
    pub const EPOCH_MAX: u32 = 3_999_999_999;

    /// Builds and validates a tree. `zxid` is its last transaction, and `sessions` has each open
    /// session's timeout in milliseconds. The root and ZooKeeper's own nodes may be omitted.
    pub fn new(
        zxid: Zxid,
        sessions: BTreeMap<SessionId, u32>,
        mut nodes: Vec<InitialNode>,
    ) -> Result<InitialTree, InvalidTree> {
        if nodes.len() > InitialTree::NODES_MAX {
            return Err(InvalidTree::TooLarge);
        }
        nodes.sort_unstable_by(|one, other| one.path.cmp(&other.path));
        if let Some(pair) = nodes.windows(2).find(|pair| pair[0].path == pair[1].path) {
            return Err(InvalidTree::Duplicate(pair[0].path.clone()));
        }
        // A fuzzy snapshot may contain changes after its own zxid, so use the latest zxid in any
        // node if that is higher.
        let latest = |node: &InitialNode| node.czxid.max(node.mzxid).max(node.pzxid);
        let zxid = nodes.iter().map(latest).fold(zxid, Zxid::max);
        if zxid.epoch() > InitialTree::EPOCH_MAX {
            return Err(InvalidTree::Zxid(zxid));
        }
        let tree = InitialTree {
            zxid,
            sessions,
            nodes,
        };
        tree.validate_nodes()?;
        Ok(tree)
    }

    /// Checks each node's path, parent and ephemeral owner.
    fn validate_nodes(&self) -> Result<(), InvalidTree> {
        let mut known_parent = "/";
        for node in &self.nodes {
            let path = &node.path;
            let is_system = SYSTEM_PARENTS.contains(&&**path);
            if node.owner != SessionId::NONE
                && (is_system || !self.sessions.contains_key(&node.owner))
            {
                return Err(InvalidTree::Owner(path.clone()));
            }
            if is_system {
                continue;
            }
            if !path.starts_with('/') || path.ends_with('/') || path.contains("//") {
                return Err(InvalidTree::Path(path.clone()));
            }
            let parent = parent(path);
            if parent != known_parent && !SYSTEM_PARENTS.contains(&parent) {
                let found = self.node(parent);
                if found.is_none_or(|parent| parent.owner != SessionId::NONE) {
                    return Err(InvalidTree::Parent(path.clone()));
                }
                known_parent = parent;
            }
        }
        Ok(())
    }

    /// The last transaction that the tree reflects.
    pub fn zxid(&self) -> Zxid {
        self.zxid
    }

    /// The open sessions, each with its timeout in milliseconds. A timeout of 0 is unknown.
    pub fn sessions(&self) -> &BTreeMap<SessionId, u32> {
        &self.sessions
    }

    /// The nodes, sorted by path. Parents therefore precede their children.
    pub fn nodes(&self) -> &[InitialNode] {
        &self.nodes
    }

    /// The node at `path`, or `None` if the tree does not list it.
    pub fn node(&self, path: &str) -> Option<&InitialNode> {
        let found = self.nodes.binary_search_by(|node| (*node.path).cmp(path));
        found.ok().map(|index| &self.nodes[index])
    }
}

fn parent(path: &str) -> &str {
    parent_of(path).unwrap_or("/")
}

impl Model {
    /// A database that contains `tree`.
    pub fn with_tree(settings: Settings, tree: &InitialTree) -> Model {
        let mut model = Model::with(settings);
        model.initial_zxid = tree.zxid;
        model.initial_sessions = tree.sessions.keys().copied().collect();
        for session in tree.sessions.keys() {
            model.sessions.entry(*session).or_default();
        }
        for initial in &tree.nodes {
            let path = &initial.path;
            let mut node = Node {
                mzxid: initial.mzxid,
                pzxid: initial.pzxid,
                mtime: initial.mtime,
                version: initial.version,
                aversion: initial.aversion,
                creates: initial.next_sequence,
                life: initial.life,
                acl: initial.acl.clone(),
                ..Node::new(
                    initial.data.clone(),
                    initial.owner,
                    initial.czxid,
                    initial.ctime,
                )
            };
            if let Some(system) = model.nodes.get_mut(path) {
                node.children = std::mem::take(&mut system.children);
            } else if let Some(parent) = model.nodes.get_mut(parent(path)) {
                let name = path.rsplit('/').next().unwrap_or_default();
                parent.children.insert(name.into());
            }
            model.limited.extend(limited_path(path).map(ZPath::from));
            model.insert_indexed(path.clone(), node);
        }
        model
    }

    /// The last transaction of the initial tree, or zero if the model started empty.
    pub(crate) fn initial_zxid(&self) -> Zxid {
        self.initial_zxid
    }

    /// The nodes that a transaction created, in no particular order. This excludes the root and
    /// ZooKeeper's own nodes.
    pub(crate) fn created_nodes(&self) -> impl Iterator<Item = (&ZPath, &Node)> {
        let nodes = self.nodes.in_any_order();
        nodes.filter(|(_, node)| node.czxid != Zxid::ZERO)
    }

    /// Whether any session is open that is not from the initial tree.
    pub(crate) fn has_new_sessions(&self) -> bool {
        self.sessions.len() > self.initial_sessions().len()
    }

    /// The sessions of the initial tree that are still open.
    pub(crate) fn initial_sessions(&self) -> Vec<SessionId> {
        let sessions = self.initial_sessions.iter().copied();
        sessions.filter(|id| self.has_session(*id)).collect()
    }
}
