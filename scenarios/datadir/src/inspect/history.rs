//! Collects the transactions that affect one znode or session, across all servers.

use super::Transaction;
use crate::{Change, Txn};
use std::collections::{BTreeMap, BTreeSet};
use zabsim_model::InitialNode;
use zabsim_types::{SessionId, ZPath, Zxid};

/// The znode or session whose history to list.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Subject {
    /// The creations, updates and deletions of the node at this path.
    Znode(ZPath),
    /// All transactions of this session.
    Session(SessionId),
}

/// Collects the subject's transactions while the servers' files are scanned.
pub(super) struct History<'a> {
    subject: &'a Subject,
    /// The sessions that own the znode, if it is ephemeral. They are tracked because before
    /// ZooKeeper 3.6, a closeSession transaction does not list the nodes that it deletes.
    owners: BTreeSet<SessionId>,
    /// The transactions by zxid and content hash. The hash keeps them apart if servers logged
    /// different transactions under one zxid.
    found: BTreeMap<(Zxid, u64), Transaction>,
}

impl<'a> History<'a> {
    pub fn new(subject: &'a Subject) -> History<'a> {
        History {
            subject,
            owners: BTreeSet::new(),
            found: BTreeMap::new(),
        }
    }

    /// Remembers the owner of a snapshot's `node`, if that node is the subject and is ephemeral.
    pub fn on_snapshot_node(&mut self, node: &InitialNode) {
        if node.owner != SessionId::NONE
            && matches!(self.subject, Subject::Znode(path) if *path == node.path)
        {
            self.owners.insert(node.owner);
        }
    }

    /// Records that `server` logged `txn`, if `txn` affects the subject. `hash` is its content
    /// hash.
    pub fn on_txn(&mut self, server: &str, txn: &Txn, hash: u64) {
        let change = match self.subject {
            Subject::Session(session) => (txn.session == *session).then(|| txn.change.to_string()),
            Subject::Znode(path) => self.effect_on(path, txn),
        };
        let Some(change) = change else { return };
        let known = self.found.entry((txn.zxid, hash));
        let known = known.or_insert_with(|| Transaction {
            change,
            ..Transaction::new(txn, Vec::new())
        });
        if known.servers.last().is_none_or(|last| last != server) {
            known.servers.push(server.to_owned());
        }
    }

    /// Describes the parts of `txn` that change the node at `wanted`, or returns `None`.
    fn effect_on(&mut self, wanted: &ZPath, txn: &Txn) -> Option<String> {
        let mut effects = Vec::new();
        for part in txn.parts() {
            match part {
                Change::Create {
                    path, is_ephemeral, ..
                } if path == wanted => {
                    self.owners.extend(is_ephemeral.then_some(txn.session));
                    effects.push(part.to_string());
                }
                Change::Delete(path) if path == wanted => {
                    self.owners.clear();
                    effects.push(part.to_string());
                }
                Change::SetData { path, .. } | Change::SetAcl { path, .. } if path == wanted => {
                    effects.push(part.to_string());
                }
                Change::CloseSession(listed)
                    if self.owners.remove(&txn.session) || listed.contains(wanted) =>
                {
                    effects.push(Change::CloseSession(vec![wanted.clone()]).to_string());
                }
                _ => {}
            }
        }
        let prefix = match txn.change {
            Change::Multi(_) => "in a multi: ",
            _ => "",
        };
        (!effects.is_empty()).then(|| format!("{prefix}{}", effects.join(", ")))
    }

    /// Returns the transactions in zxid order.
    pub fn finish(self) -> Vec<Transaction> {
        self.found.into_values().collect()
    }
}
