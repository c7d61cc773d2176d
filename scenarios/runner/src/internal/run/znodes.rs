//! Reconstructs the history of each znode from the committed log, for reports and exports.

use std::collections::BTreeMap;
use zabsim_model::{CommittedLog, TxnKind};
use zabsim_types::recording::Znode;
use zabsim_types::{SessionId, ZPath, Zxid};

/// Returns every node that existed during the run, in order of creation.
pub fn znodes(log: &CommittedLog) -> Vec<Znode> {
    let mut tree = Tree::default();
    for txn in &log.txns {
        tree.apply(txn.zxid, txn.session, &txn.what);
    }
    tree.nodes
}

/// The nodes that the transactions replayed so far have created.
#[derive(Default)]
struct Tree {
    /// Every node in order of creation, including deleted ones. A recreated path has several
    /// entries.
    nodes: Vec<Znode>,
    /// The index in `nodes` of each node that currently exists.
    alive: BTreeMap<ZPath, usize>,
}

impl Tree {
    /// Replays the transaction `what`, which `session` committed at `zxid`.
    fn apply(&mut self, zxid: Zxid, session: SessionId, what: &TxnKind) {
        match what {
            TxnKind::Create {
                path,
                data,
                ephemeral,
                ..
            } => {
                self.alive.insert(path.clone(), self.nodes.len());
                self.nodes.push(Znode {
                    path: path.clone(),
                    owner: ephemeral.then_some(session),
                    values: vec![(zxid, data.clone())],
                    deleted: None,
                });
            }
            TxnKind::SetData { path, data } => {
                if let Some(node) = self.alive.get(path) {
                    self.nodes[*node].values.push((zxid, data.clone()));
                }
            }
            TxnKind::Delete { path } => {
                if let Some(node) = self.alive.remove(path) {
                    self.nodes[node].deleted = Some(zxid);
                }
            }
            TxnKind::CloseSession => {
                let nodes = &mut self.nodes;
                self.alive.retain(|_, node| {
                    let is_owned = nodes[*node].owner == Some(session);
                    if is_owned {
                        nodes[*node].deleted = Some(zxid);
                    }
                    !is_owned
                });
            }
            TxnKind::Multi { parts } => {
                for part in parts {
                    self.apply(zxid, session, part);
                }
            }
            TxnKind::CreateSession { .. }
            | TxnKind::SetAcl { .. }
            | TxnKind::Check { .. }
            | TxnKind::Error { .. } => {}
        }
    }
}
