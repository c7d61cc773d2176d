//! A tree and session table that servers start from instead of an empty database.

use crate::database::Database;
use crate::database::node::Node;
use crate::database::tree::{CONFIG_NODE, SYSTEM_NODES, Tree};
use crate::encoding::txn::Owner;
use std::collections::BTreeMap;
use zabsim_types::{Acl, Data, SessionId, Stat, ZPath, Zxid};

/// The state of every server of an ensemble before the first transaction.
///
/// The state is not stored on disk. A server without a snapshot replays its log onto this state
/// instead of onto an empty database. The ensemble's first epoch must be greater than the epoch of
/// every zxid in the nodes.
pub struct InitialState {
    db: Database,
}

impl InitialState {
    /// Creates a state with only ZooKeeper's own nodes, and capacity for `nodes` more. `sessions`
    /// maps each open session to its timeout in milliseconds.
    pub fn new(sessions: BTreeMap<SessionId, u32>, nodes: usize) -> InitialState {
        let mut tree = Tree::new();
        tree.reserve(nodes);
        let sessions = sessions.into_iter().collect();
        InitialState {
            db: Database::restored(tree, sessions, Zxid::ZERO, Zxid::ZERO),
        }
    }

    /// Adds a node, or replaces one of ZooKeeper's own. `next_sequence` is the number of children
    /// ever created. The owner, child counts and data length in `stat` are ignored.
    ///
    /// # Panics
    ///
    /// Panics if the node's parent has not been added, if the node has already been added, or if
    /// `path` is `/zookeeper/config`, which the servers write.
    pub fn add(
        &mut self,
        path: &ZPath,
        (data, acl): (Data, Acl),
        stat: &Stat,
        next_sequence: i32,
        owner: Owner,
    ) {
        assert_ne!(&**path, CONFIG_NODE, "the servers write this node");
        let mut node = Node::new(path, data, acl, owner, stat.czxid, stat.ctime);
        (node.mzxid, node.pzxid, node.mtime) = (stat.mzxid, stat.pzxid, stat.mtime);
        (node.version, node.aversion, node.creates) = (stat.version, stat.aversion, next_sequence);
        node.rehash();
        if SYSTEM_NODES.contains(&&**path) {
            self.db.tree.replace(path, node);
        } else if let Err(reason) = self.db.tree.insert_loaded(path.clone(), node) {
            panic!("invalid initial node {path}: {reason}");
        }
    }

    /// The open sessions, each with the paths of its ephemeral nodes.
    pub fn sessions(&self) -> impl Iterator<Item = (SessionId, Vec<ZPath>)> {
        let ephemerals = |id: &SessionId| (*id, self.db.tree.ephemerals(*id).cloned().collect());
        self.db.sessions().keys().map(ephemerals)
    }

    /// The open sessions, each with its timeout in milliseconds.
    pub fn session_timeouts_ms(&self) -> impl Iterator<Item = (SessionId, u32)> {
        let sessions = self.db.sessions().iter();
        sessions.map(|(session, timeout_ms)| (*session, *timeout_ms))
    }

    /// The containers and TTL nodes, each with its path, owner, `Stat` and the number of children
    /// ever created.
    pub fn sweep_candidates(&self) -> impl Iterator<Item = (&ZPath, Owner, Stat, i32)> {
        self.db.tree.sweep_candidates().filter_map(|path| {
            let node = self.db.tree.node(path)?;
            Some((path, node.owner, node.stat(), node.creates))
        })
    }

    /// The number of nodes, including ZooKeeper's own.
    pub(crate) fn len(&self) -> usize {
        self.db.tree.len()
    }

    /// A copy of the state, with `config`, if any, as the content of `/zookeeper/config`.
    pub(crate) fn database(&self, config: Option<&str>) -> Database {
        let mut db = self.db.clone();
        if let Some(config) = config {
            db.tree.set_first_configuration(config);
        }
        db
    }
}
