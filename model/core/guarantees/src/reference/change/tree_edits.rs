//! Low-level edits of the reference model's tree. Inserts and removes nodes, records the watch
//! triggers and undo entries of those changes, and rolls changes back. The caller must have
//! validated the request.

use super::split;
use crate::reference::model::{Model, Stamp, Trigger, Undo, WatchList};
use crate::reference::tree::{Life, Node};
use zabsim_types::{Acl, SessionId, WatchKind, ZPath, Zxid};

impl Model {
    /// Adds `node` in the transaction `zxid` and updates its parent, which must exist.
    pub(super) fn insert(&mut self, path: ZPath, node: Node, zxid: Zxid) {
        let (parent_path, name) = split(&path);
        let (parent_path, parent) = self
            .nodes
            .get_key_value_mut(parent_path)
            .expect("the parent was looked up");
        // Reuse the table's key to share its allocation.
        let parent_path = parent_path.clone();
        self.undo.push(Undo::Create {
            path: path.clone(),
            pzxid: parent.pzxid,
        });
        parent.children.insert(name.into());
        parent.creates = parent.creates.wrapping_add(1);
        parent.pzxid = zxid;
        let parent_acl = parent.acl.clone();
        let own = node.acl.clone();
        self.insert_indexed(path.clone(), node);
        self.trigger(WatchList::Data, WatchKind::NodeCreated, path, own);
        self.trigger(
            WatchList::Child,
            WatchKind::NodeChildrenChanged,
            parent_path,
            parent_acl,
        );
    }

    /// Adds a node to the table of nodes, to its owner's ephemerals if it is ephemeral, and to the
    /// removal candidates if it is a container or TTL node. Does not update the parent.
    pub(in crate::reference) fn insert_indexed(&mut self, path: ZPath, node: Node) {
        if node.owner != SessionId::NONE {
            let ephemerals = self.sessions.entry(node.owner).or_default();
            ephemerals.insert(path.clone());
        }
        if node.life != Life::Unbound {
            self.sweep_candidates.insert(path.clone(), node.life);
        }
        self.nodes.insert(path, node);
    }

    /// Reverses `insert_indexed`, and returns the node.
    fn remove_indexed(&mut self, path: &ZPath) -> Node {
        let node = self.nodes.remove(path).expect("the node was looked up");
        if let Some(ephemerals) = self.sessions.get_mut(&node.owner) {
            ephemerals.remove(path);
        }
        if node.life != Life::Unbound {
            self.sweep_candidates.remove(path);
        }
        node
    }

    /// Deletes an existing, childless node, and updates its parent and its quota.
    pub(super) fn remove(&mut self, path: &ZPath, stamp: Stamp) {
        let node = self.remove_indexed(path);
        let (parent_path, name) = split(path);
        let (parent_path, parent) = self
            .nodes
            .get_key_value_mut(parent_path)
            .expect("a node with children cannot be deleted");
        let parent_path = parent_path.clone();
        parent.children.remove(name);
        let pzxid = std::mem::replace(&mut parent.pzxid, stamp.zxid);
        let last_ephemeral_cleanup = parent.last_ephemeral_cleanup;
        let parent_acl = parent.acl.clone();
        let own = node.acl.clone();
        let bytes = node.data.as_ref().map_or(0, |bytes| bytes.len() as i64);
        self.undo.push(Undo::Delete {
            path: path.clone(),
            node: Box::new(node),
            pzxid,
            last_ephemeral_cleanup,
        });
        self.update_quota_on_delete(path, bytes);
        for list in [WatchList::Data, WatchList::Child] {
            self.trigger(list, WatchKind::NodeDeleted, path.clone(), own.clone());
        }
        self.trigger(
            WatchList::Child,
            WatchKind::NodeChildrenChanged,
            parent_path,
            parent_acl,
        );
    }

    /// Records that the current transaction fires the watches in `list` at `path`. `acl` determines
    /// which watchers may receive the event.
    pub(super) fn trigger(&mut self, list: WatchList, kind: WatchKind, path: ZPath, acl: Acl) {
        self.triggers.push(Trigger {
            list,
            kind,
            path,
            acl,
        });
    }

    /// Rolls back the changes in the undo log, newest first.
    pub(super) fn roll_back(&mut self) {
        self.triggers.clear();
        while let Some(undo) = self.undo.pop() {
            match undo {
                Undo::Create { path, pzxid } => {
                    self.remove_indexed(&path);
                    let (parent_path, name) = split(&path);
                    let parent = self
                        .nodes
                        .get_mut(parent_path)
                        .expect("the parent has a child");
                    parent.children.remove(name);
                    parent.creates = parent.creates.wrapping_sub(1);
                    parent.pzxid = pzxid;
                }
                Undo::Delete {
                    path,
                    node,
                    pzxid,
                    last_ephemeral_cleanup,
                } => {
                    let (parent_path, name) = split(&path);
                    let parent = self
                        .nodes
                        .get_mut(parent_path)
                        .expect("the parent had a child");
                    parent.children.insert(name.into());
                    (parent.pzxid, parent.last_ephemeral_cleanup) = (pzxid, last_ephemeral_cleanup);
                    self.insert_indexed(path, *node);
                }
                Undo::Set {
                    path,
                    data,
                    version,
                    mzxid,
                    mtime,
                } => {
                    let node = self.nodes.get_mut(&path).expect("the modified node exists");
                    node.data = data;
                    node.version = version;
                    node.mzxid = mzxid;
                    node.mtime = mtime;
                }
                Undo::SetAcl { path, aversion } => {
                    let node = self.nodes.get_mut(&path).expect("the modified node exists");
                    let (_, former) = node.former_acls.pop().expect("a previous value exists");
                    node.acl = former;
                    node.aversion = aversion;
                }
                Undo::ResetCounters {
                    path,
                    version,
                    creates,
                } => {
                    let node = self.nodes.get_mut(&path).expect("the rewound node exists");
                    (node.version, node.creates) = (version, creates);
                }
                Undo::QuotaCounts { path, data } => {
                    let node = self.nodes.get_mut(&path).expect("the node was counted");
                    node.data = data;
                }
                Undo::QuotaRemoved(path) => {
                    self.limited.insert(path);
                }
                Undo::QuotaAdded(path) => {
                    self.limited.remove(&path);
                }
                Undo::SessionUpgraded(session) => {
                    self.local.insert(session);
                }
                Undo::SessionOpened(session) => {
                    self.sessions.remove(&session);
                }
                Undo::SessionClosed(session) => {
                    self.sessions.entry(session).or_default();
                }
            }
        }
    }
}
