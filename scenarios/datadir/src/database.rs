//! Applies transactions to a snapshot as a real server does at startup.
//!
//! A snapshot is *fuzzy*: the server keeps applying transactions while it writes the snapshot. The
//! snapshot may therefore already contain some of the transactions that are replayed over it. Like
//! ZooKeeper, this module ignores the resulting conflicts, such as creating an existing node.

use crate::snapshot::StoredNode;
use crate::{Change, Txn};
use std::collections::{BTreeMap, BTreeSet};
use zabsim_collections::Lookup;
use zabsim_model::{InitialNode, InitialTree, InvalidTree};
use zabsim_types::{Acl, CONFIG_NODE, SessionId, Stat, ZPath, Zxid, parent_of};

/// One incarnation of a node. A path that is deleted and created again gets a new entry.
struct Entry {
    stored: StoredNode,
    /// The index of the parent in `entries`. Parents precede their children. The root points to
    /// itself.
    parent: usize,
    is_deleted: bool,
}

/// A tree and its sessions.
#[derive(Default)]
pub(crate) struct Database {
    /// Each open session's timeout, in milliseconds.
    pub sessions: BTreeMap<SessionId, u32>,
    /// Every node that has been added, including the deleted ones.
    entries: Vec<Entry>,
    /// The index in `entries` of each existing path.
    paths: Lookup<ZPath, usize>,
    /// The paths of each session's ephemeral nodes.
    ephemerals: BTreeMap<SessionId, BTreeSet<ZPath>>,
}

impl Database {
    /// The database of a server that has never run.
    pub fn empty() -> Database {
        let mut db = Database::default();
        for path in ["/", "/zookeeper", "/zookeeper/quota"] {
            let data = Some([].into());
            let node = InitialNode::new(path.into(), data, Acl::OPEN, &Stat::default());
            let has_acl = true;
            let added = db.add_stored(StoredNode { node, has_acl });
            added.expect("parents are listed first");
        }
        db
    }

    /// Adds the next node of a snapshot.
    pub fn add_stored(&mut self, stored: StoredNode) -> Result<(), String> {
        let path = &stored.node.path;
        if self.entries.len() == InitialTree::NODES_MAX {
            return Err(InvalidTree::TooLarge.to_string());
        }
        let parent = match self.parent(path) {
            Some(parent) => parent,
            None if &**path == "/" && self.entries.is_empty() => 0,
            None => return Err(format!("node {path:?} without a parent")),
        };
        self.insert(stored, parent);
        Ok(())
    }

    /// The index in `entries` of the parent of `path`, or `None` if there is no such node.
    fn parent(&self, path: &str) -> Option<usize> {
        self.paths.get(parent_of(path)?).copied()
    }

    fn node_mut(&mut self, path: &str) -> Option<&mut StoredNode> {
        let index = *self.paths.get(if path.is_empty() { "/" } else { path })?;
        Some(&mut self.entries[index].stored)
    }

    /// Adds a node under the entry with index `parent`, replacing any node with the same path.
    fn insert(&mut self, stored: StoredNode, parent: usize) {
        let InitialNode { path, owner, .. } = &stored.node;
        if let Some(replaced) = self.paths.insert(path.clone(), self.entries.len()) {
            self.mark_deleted(replaced);
        }
        if *owner != SessionId::NONE {
            let owned = self.ephemerals.entry(*owner).or_default();
            owned.insert(path.clone());
        }
        self.entries.push(Entry {
            stored,
            parent,
            is_deleted: false,
        });
    }

    fn mark_deleted(&mut self, index: usize) {
        let entry = &mut self.entries[index];
        entry.is_deleted = true;
        entry.stored.node.data = None;
        if let Some(owned) = self.ephemerals.get_mut(&entry.stored.node.owner) {
            owned.remove(&entry.stored.node.path);
        }
    }

    /// Replays one transaction. A change to a missing node is ignored.
    pub fn apply(&mut self, txn: &Txn) {
        for change in txn.parts() {
            match change {
                Change::CreateSession(timeout_ms) => {
                    self.sessions.insert(txn.session, *timeout_ms);
                }
                Change::CloseSession(listed) => {
                    listed.iter().for_each(|path| self.delete(path, txn.zxid));
                    self.close_session(txn.session, txn.zxid);
                }
                Change::Create { .. } => self.create(txn, change),
                Change::Delete(path) => self.delete(path, txn.zxid),
                Change::SetData {
                    path,
                    data,
                    version,
                } => {
                    if let Some(StoredNode { node, .. }) = self.node_mut(path) {
                        (node.data, node.version) = (data.clone(), *version);
                        (node.mzxid, node.mtime) = (txn.zxid, txn.time_ms);
                    }
                }
                Change::SetAcl { path, acl, version } => {
                    if let Some(StoredNode { node, has_acl }) = self.node_mut(path) {
                        (node.acl, node.aversion, *has_acl) = (acl.clone(), *version, true);
                    }
                }
                Change::Check(_) | Change::Multi(_) | Change::Error(_) => {}
            }
        }
    }

    /// Replays `change`, which must be a `Change::Create` of `txn`. If the node already exists, it
    /// is left unchanged, except that it gets its ACL if the snapshot lacked that ACL.
    fn create(&mut self, txn: &Txn, change: &Change) {
        let Change::Create {
            path,
            data,
            acl,
            is_ephemeral,
            life,
            parent_creates,
            is_plain_create,
        } = change
        else {
            return;
        };
        let Some(parent) = self.parent(path) else {
            return;
        };
        // Ignore an existing entry that has a different parent entry. It belongs to an earlier
        // incarnation of the parent, which the log has deleted.
        let existing = self.paths.get(path).copied();
        let existing = existing.filter(|index| self.entries[*index].parent == parent);
        // If the node exists, ZooKeeper updates the parent for the `create` opcode, but not for
        // `create2`, `createContainer` or `createTTL`.
        if existing.is_none() || *is_plain_create {
            let parent = &mut self.entries[parent].stored.node;
            let creates = match *parent_creates {
                -1 => parent.next_sequence.wrapping_add(1),
                logged => logged,
            };
            if creates > parent.next_sequence {
                (parent.next_sequence, parent.pzxid) = (creates, txn.zxid);
            }
        }
        if let Some(index) = existing {
            let stored = &mut self.entries[index].stored;
            if !std::mem::replace(&mut stored.has_acl, true) {
                stored.node.acl = acl.clone();
            }
            return;
        }
        let mut node = InitialNode::new(path.clone(), data.clone(), acl.clone(), &Stat::default());
        (node.czxid, node.mzxid, node.pzxid) = (txn.zxid, txn.zxid, txn.zxid);
        (node.ctime, node.mtime, node.life) = (txn.time_ms, txn.time_ms, *life);
        if *is_ephemeral {
            node.owner = txn.session;
        }
        let has_acl = true;
        self.insert(StoredNode { node, has_acl }, parent);
    }

    fn delete(&mut self, path: &str, zxid: Zxid) {
        let Some(parent) = self.parent(path) else {
            return;
        };
        let parent = &mut self.entries[parent].stored.node;
        parent.pzxid = parent.pzxid.max(zxid);
        if let Some(index) = self.paths.remove(path) {
            self.mark_deleted(index);
        }
    }

    fn close_session(&mut self, session: SessionId, zxid: Zxid) {
        self.sessions.remove(&session);
        for path in self.ephemerals.remove(&session).unwrap_or_default() {
            self.delete(&path, zxid);
        }
    }

    /// Finishes recovery at `zxid`, and returns the sessions and the nodes. `/zookeeper/config` is
    /// omitted, because each server rewrites it at startup.
    pub fn finish(mut self, zxid: Zxid) -> (BTreeMap<SessionId, u32>, Vec<StoredNode>) {
        let owners = self.ephemerals.keys().copied();
        let closed: Vec<_> = owners
            .filter(|id| !self.sessions.contains_key(id))
            .collect();
        for session in closed {
            self.close_session(session, zxid);
        }
        if let Some(index) = self.paths.remove(CONFIG_NODE) {
            self.mark_deleted(index);
        }
        // Delete the descendants of deleted nodes. One pass is enough, because parents come first.
        for index in 0..self.entries.len() {
            let parent = self.entries[index].parent;
            self.entries[index].is_deleted |= self.entries[parent].is_deleted;
        }
        self.recount_quotas();
        let existing = self.entries.into_iter().filter(|entry| !entry.is_deleted);
        (self.sessions, existing.map(|entry| entry.stored).collect())
    }

    /// Sets each quota's usage to the size of its subtree, because transactions do not record it.
    fn recount_quotas(&mut self) {
        let existing = self.entries.iter().filter(|entry| !entry.is_deleted);
        let limited: Vec<String> = existing
            .filter_map(|entry| entry.stored.node.path.strip_prefix("/zookeeper/quota"))
            .filter_map(|path| Some(path.strip_suffix("/zookeeper_limits")?.to_owned()))
            .collect();
        if limited.is_empty() {
            return;
        }
        // For each entry, the number of nodes and the number of data bytes in its subtree.
        let mut usage = vec![(0, 0); self.entries.len()];
        for (index, entry) in self.entries.iter().enumerate().rev() {
            if !entry.is_deleted && index > 0 {
                let bytes = entry.stored.node.data.as_ref().map_or(0, |data| data.len());
                usage[index] = (usage[index].0 + 1, usage[index].1 + bytes);
                let (own, parent) = (usage[index], usage[entry.parent]);
                usage[entry.parent] = (parent.0 + own.0, parent.1 + own.1);
            }
        }
        for path in limited {
            let (count, bytes) = self.paths.get(&*path).map_or((0, 0), |index| usage[*index]);
            let stats = format!("/zookeeper/quota{path}/zookeeper_stats");
            if let Some(stats) = self.node_mut(&stats) {
                stats.node.data = Some(format!("count={count},bytes={bytes}").as_bytes().into());
            }
        }
    }
}
