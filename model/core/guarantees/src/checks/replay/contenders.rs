//! Tracks contenders during the replay of the committed log. A contender is the ephemeral child
//! that a client creates to compete for a lock or election, or to join a group.

use super::history::History;
use super::starting_nodes::StartingNodes;
use crate::committed_log::{CommittedTxn, TxnKind};
use crate::reference::{Model, Trigger, WatchList};
use zabsim_collections::Lookup;
use zabsim_types::{SessionId, WatchKind, ZPath, Zxid, parent_of};

/// The lifetime of a contender's ephemeral node.
#[derive(Clone, Debug)]
pub(crate) struct Contender {
    pub path: ZPath,
    /// The index of the node's parent in [`History::objects`].
    pub object: u32,
    pub owner: SessionId,
    pub created: Zxid,
    /// The transaction that deleted the node, or `None` if it still exists.
    pub deleted: Option<Zxid>,
    /// Whether the node was deleted because its session ended.
    pub deleted_by_session_end: bool,
}

impl Contender {
    /// Whether the node exists in the state at `zxid`.
    pub fn exists_at(&self, zxid: Zxid) -> bool {
        self.created <= zxid && self.deleted.is_none_or(|deleted| zxid < deleted)
    }
}

/// Collects the ephemeral children of every path that a recipe step names.
pub(crate) struct ContenderTracker<'h, 'a> {
    history: &'h History<'a>,
    /// The index in `all` of each contender that still exists, by path.
    alive: Lookup<ZPath, u32>,
    /// All contenders so far, in creation order.
    pub all: Vec<Contender>,
}

impl<'h, 'a> ContenderTracker<'h, 'a> {
    /// Creates a tracker that has the contenders among the `starting` nodes.
    pub fn new(history: &'h History<'a>, starting: &StartingNodes) -> ContenderTracker<'h, 'a> {
        let mut tracker = ContenderTracker {
            history,
            alive: Lookup::default(),
            all: Vec::new(),
        };
        let object_of = |path: &str| parent_of(path).and_then(|parent| history.object(parent));
        for node in starting.select(&|path| object_of(path).is_some()) {
            if let Some(object) = object_of(&node.path) {
                tracker.record_create(&node.path, object, node.owner, node.czxid);
            }
        }
        tracker
    }

    /// Records a new child of `object` as a contender if it is ephemeral.
    fn record_create(&mut self, path: &ZPath, object: u32, owner: SessionId, created: Zxid) {
        if owner != SessionId::NONE {
            self.alive.insert(path.clone(), self.all.len() as u32);
            self.all.push(Contender {
                path: path.clone(),
                object,
                owner,
                created,
                deleted: None,
                deleted_by_session_end: false,
            });
        }
    }

    /// Records the contenders that `txn` created or deleted. Call this immediately after `model`
    /// has applied `txn`.
    pub fn record_txn(&mut self, model: &Model, txn: &CommittedTxn) {
        if self.history.objects.is_empty() {
            return;
        }
        for Trigger {
            list, kind, path, ..
        } in model.triggers()
        {
            let is_create_or_delete =
                matches!(kind, WatchKind::NodeCreated | WatchKind::NodeDeleted);
            if *list != WatchList::Data || !is_create_or_delete {
                continue;
            }
            let Some(object) = parent_of(path).and_then(|parent| self.history.object(parent))
            else {
                continue;
            };
            match kind {
                WatchKind::NodeCreated => {
                    let owner = model.owner_of(path).unwrap_or_default();
                    self.record_create(path, object, owner, txn.zxid);
                }
                WatchKind::NodeDeleted => {
                    if let Some(at) = self.alive.remove(path) {
                        let contender = &mut self.all[at as usize];
                        contender.deleted = Some(txn.zxid);
                        contender.deleted_by_session_end = txn.what == TxnKind::CloseSession;
                    }
                }
                _ => {}
            }
        }
    }
}
