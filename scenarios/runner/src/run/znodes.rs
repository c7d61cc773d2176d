//! Reconstructs the history of each znode from the committed log, for reports and exports.

use std::collections::{BTreeMap, BTreeSet};
use zabsim_model::{CommittedLog, InitialTree, TxnKind};
use zabsim_types::recording::Znode;
use zabsim_types::{Data, SessionId, ZPath, Zxid};

/// Returns every node that the log creates, in order of creation.
pub fn znodes(log: &CommittedLog) -> Vec<Znode> {
    znodes_after(None, log, |_| false)
}

/// Like [`znodes`], for a log that follows `start`. The list begins with the nodes of `start` that
/// are ephemeral, that the log changes, or whose path `is_wanted`.
pub fn znodes_after(
    start: Option<&InitialTree>,
    log: &CommittedLog,
    is_wanted: impl Fn(&str) -> bool,
) -> Vec<Znode> {
    let mut tree = Tree::default();
    if let Some(start) = start {
        let mut changed = BTreeSet::new();
        log.txns
            .iter()
            .for_each(|txn| add_changed(&txn.what, &mut changed));
        for node in start.nodes() {
            let owner = Some(node.owner).filter(|owner| *owner != SessionId::NONE);
            if owner.is_some() || changed.contains(&node.path) || is_wanted(&node.path) {
                tree.add(&node.path, owner, (node.mzxid, node.data.clone()));
            }
        }
    }
    for txn in &log.txns {
        tree.apply(txn.zxid, txn.session, &txn.what);
    }
    tree.nodes
}

/// Adds the paths of the nodes that `txn` sets or deletes to `paths`.
fn add_changed<'a>(txn: &'a TxnKind, paths: &mut BTreeSet<&'a ZPath>) {
    match txn {
        TxnKind::SetData { path, .. } | TxnKind::Delete { path } => _ = paths.insert(path),
        TxnKind::Multi { parts } => parts.iter().for_each(|part| add_changed(part, paths)),
        _ => {}
    }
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
    fn add(&mut self, path: &ZPath, owner: Option<SessionId>, value: (Zxid, Data)) {
        self.alive.insert(path.clone(), self.nodes.len());
        self.nodes.push(Znode {
            path: path.clone(),
            owner,
            values: vec![value],
            deleted: None,
        });
    }

    /// Replays the transaction `what`, which `session` committed at `zxid`.
    fn apply(&mut self, zxid: Zxid, session: SessionId, what: &TxnKind) {
        match what {
            TxnKind::Create {
                path,
                data,
                ephemeral,
                ..
            } => self.add(path, ephemeral.then_some(session), (zxid, data.clone())),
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
