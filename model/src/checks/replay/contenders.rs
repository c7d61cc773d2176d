//! Tracks contenders during the replay of the committed log. A contender is the ephemeral child
//! that a client creates to compete for a lock or election, or to join a group.

use super::history::History;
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

/// Collects the ephemeral children of every path that a recipe step names.
pub(crate) struct ContenderTracker<'h, 'a> {
    history: &'h History<'a>,
    /// The index in `all` of each contender that still exists, by path.
    alive: Lookup<ZPath, u32>,
    /// All contenders so far, in creation order.
    pub all: Vec<Contender>,
}

impl<'h, 'a> ContenderTracker<'h, 'a> {
    pub fn new(history: &'h History<'a>) -> ContenderTracker<'h, 'a> {
        ContenderTracker {
            history,
            alive: Lookup::default(),
            all: Vec::new(),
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
                    if owner != SessionId::NONE {
                        self.alive.insert(path.clone(), self.all.len() as u32);
                        self.all.push(Contender {
                            path: path.clone(),
                            object,
                            owner,
                            created: txn.zxid,
                            deleted: None,
                            deleted_by_session_end: false,
                        });
                    }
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
