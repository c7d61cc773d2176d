//! Lists each node's creations, data changes and deletions from the committed log, for checks that
//! need a node's state at a past zxid. If a node existed before the log's first transaction, its
//! list starts with its last data change before the log.

use super::Replay;
use crate::committed_log::TxnKind;
use std::collections::BTreeMap;
use zabsim_collections::Lookup;
use zabsim_types::{Data, SessionId, Zxid};

/// A creation, data change or deletion of a node. The default stands for a node that has never
/// existed.
#[derive(Clone, Copy, Default)]
pub struct Change<'a> {
    /// The transaction.
    pub zxid: Zxid,
    /// The node's data after the change, or `None` if the node was deleted.
    pub data: Option<&'a Data>,
}

/// The changes of a node, in order.
pub type NodeChanges<'a> = Vec<Change<'a>>;

/// The changes to every node, by path.
pub fn lifetimes_of<'a>(replay: &'a Replay<'_>) -> BTreeMap<&'a str, NodeChanges<'a>> {
    let mut changes_by_path: BTreeMap<&str, NodeChanges<'_>> = BTreeMap::new();
    let mut ephemerals: BTreeMap<&str, SessionId> = BTreeMap::new();
    // The ephemeral nodes that each session has ever owned. `ephemerals` has the current owners.
    let mut paths_by_owner: Lookup<SessionId, Vec<&str>> = Lookup::new();
    for node in replay.starting.in_any_order() {
        let change = Change {
            zxid: node.mzxid,
            data: Some(&node.data),
        };
        changes_by_path.insert(&node.path, vec![change]);
        if node.owner != SessionId::NONE {
            ephemerals.insert(&node.path, node.owner);
            let owned = paths_by_owner.entry(node.owner).or_default();
            owned.push(&node.path);
        }
    }
    for txn in &replay.witness.txns {
        txn.what.each_part(&mut |part| {
            let (path, new_data) = match part {
                TxnKind::Create {
                    path,
                    data,
                    ephemeral,
                    ..
                } => {
                    if *ephemeral {
                        ephemerals.insert(path, txn.session);
                        paths_by_owner.entry(txn.session).or_default().push(path);
                    }
                    (path, Some(data))
                }
                TxnKind::SetData { path, data } => (path, Some(data)),
                TxnKind::Delete { path } => {
                    ephemerals.remove(&**path);
                    (path, None)
                }
                TxnKind::CloseSession => {
                    for path in paths_by_owner.remove(&txn.session).unwrap_or_default() {
                        if ephemerals.get(path) == Some(&txn.session) {
                            ephemerals.remove(path);
                            changes_by_path.entry(path).or_default().push(Change {
                                zxid: txn.zxid,
                                data: None,
                            });
                        }
                    }
                    return;
                }
                _ => return,
            };
            changes_by_path.entry(path).or_default().push(Change {
                zxid: txn.zxid,
                data: new_data,
            });
        });
    }
    changes_by_path
}
