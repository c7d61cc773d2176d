//! The leader's overlay of outstanding changes, which are prepared as transactions but not yet
//! applied to the tree.
//!
//! The leader validates each request against the tree with this overlay on top, so the request sees
//! the effects of all earlier ones. A failed multi rolls back its records.

#[cfg(test)]
mod test_support;

use crate::database::Database;
use crate::encoding::txn::Owner;
use crate::prepare::quota::Amount;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::Bound;
use zabsim_collections::CompactCollect;
use zabsim_types::{Acl, Data, SessionId, ZPath, Zxid};

/// The pending state of one path.
#[derive(Clone, PartialEq, Eq, Debug)]
struct Record {
    /// The outstanding transaction that produced this state.
    zxid: Zxid,
    /// The node's new state, or `None` if the node is deleted.
    node: Option<NodeRecord>,
}

/// The fields of a node that validation needs.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct NodeRecord {
    /// The node's data, which is needed because quotas count bytes.
    pub(super) data: Data,
    pub(super) acl: Acl,
    pub(super) mtime: i64,
    pub(super) version: i32,
    pub(super) aversion: i32,
    /// The number of children ever created.
    pub(super) creates: i32,
    /// The current number of children.
    pub(super) children: i32,
    pub(super) owner: Owner,
}

/// The outstanding changes.
#[derive(Default)]
pub(crate) struct Overlay {
    /// The newest pending state of each changed path.
    latest: BTreeMap<ZPath, Record>,
    /// Each change's zxid and path, oldest first, so that applied records can be found and dropped.
    /// A path appears once for each change, but only its newest entry has a record in `latest`.
    order: VecDeque<(Zxid, ZPath)>,
    /// The previous record of each path that the current multi has changed. `None` outside a multi.
    undo: Option<Vec<(ZPath, Option<Record>)>>,
}

impl Overlay {
    /// Returns the node as it will be after all outstanding changes, or `None` if it will not
    /// exist.
    pub(super) fn node(&self, db: &Database, path: &str) -> Option<NodeRecord> {
        let path = if path.is_empty() { "/" } else { path };
        if let Some(record) = self.latest.get(path) {
            return record.node.clone();
        }
        db.tree.node(path).map(|node| NodeRecord {
            data: node.data.clone(),
            acl: node.acl.clone(),
            mtime: node.mtime,
            version: node.version,
            aversion: node.aversion,
            creates: node.creates,
            children: node.children.len() as i32,
            owner: node.owner,
        })
    }

    /// Records the state of `path` after transaction `zxid`. `None` records a deletion.
    pub(super) fn put(&mut self, zxid: Zxid, path: ZPath, node: Option<NodeRecord>) {
        let old = self.latest.insert(path.clone(), Record { zxid, node });
        if let Some(undo) = &mut self.undo {
            undo.push((path.clone(), old));
        }
        self.order.push_back((zxid, path));
    }

    /// Drops the records up to zxid `applied`, which the tree now contains.
    pub(crate) fn on_applied(&mut self, applied: Zxid) {
        while let Some((zxid, _)) = self.order.front()
            && *zxid <= applied
        {
            let Some((zxid, path)) = self.order.pop_front() else {
                return;
            };
            if self.latest.get(&path).is_some_and(|r| r.zxid == zxid) {
                self.latest.remove(&path);
            }
        }
    }

    /// Starts a multi. The caller must end it with `commit` or `roll_back`.
    pub(super) fn begin(&mut self) {
        self.undo = Some(Vec::new());
    }

    /// Ends a multi and keeps its changes.
    pub(super) fn commit(&mut self) {
        self.undo = None;
    }

    /// Ends a multi and undoes its changes.
    pub(super) fn roll_back(&mut self) {
        for (path, old) in self.undo.take().unwrap_or_default().into_iter().rev() {
            self.order.pop_back();
            match old {
                Some(old) => self.latest.insert(path, old),
                None => self.latest.remove(&path),
            };
        }
    }

    /// The session's ephemerals after all outstanding creates and deletes (ZOOKEEPER-1208).
    pub(super) fn ephemerals(&self, db: &Database, session: SessionId) -> BTreeSet<ZPath> {
        let mut paths: BTreeSet<ZPath> = db.tree.ephemerals(session).cloned().compact_collect();
        for (path, record) in &self.latest {
            let owner = record.node.as_ref().map(|node| node.owner);
            if owner == Some(Owner::Session(session)) {
                paths.insert(path.clone());
            } else {
                paths.remove(path);
            }
        }
        paths
    }

    /// The node count and data size of the subtree at `path`, including outstanding changes.
    pub(super) fn subtree_usage(&self, db: &Database, path: &str) -> Amount {
        let mut total = Amount::default();
        let mut count = |data: &Data| total = total.plus(Amount::of(data));
        let mut to_visit = vec![path.to_owned()];
        while let Some(path) = to_visit.pop() {
            let Some(node) = db.tree.node(&path) else {
                continue;
            };
            match self.latest.get(&*path) {
                Some(record) => record.node.iter().for_each(|node| count(&node.data)),
                None => count(&node.data),
            }
            to_visit.extend(node.children.iter().map(|name| format!("{path}/{name}")));
        }
        let from = (Bound::Included(path), Bound::Unbounded);
        for (at, record) in self.latest.range::<str, _>(from) {
            let Some(below) = at.strip_prefix(path) else {
                break;
            };
            let inside = below.is_empty() || below.starts_with('/');
            if inside && db.tree.node(at).is_none() {
                record.node.iter().for_each(|node| count(&node.data));
            }
        }
        total
    }
}
