//! **Ephemeral owners**: at every zxid, the owner of every ephemeral node is in the session table.
//!
//! The check tracks sessions and ephemerals along the committed sequence, which all servers share.
//! An ephemeral may be created only for an open session, and closing a session must delete all of
//! its ephemerals. The `same-zxid-same-digest` check verifies that the servers' nodes and sessions
//! agree.
//!
//! Source: ZooKeeper `DataTree.killSession`, `PrepRequestProcessor` (closeSession); ZOOKEEPER-1208,
//! 1496, 2355.

use super::CheckId::EphemeralOwners as ID;
use super::check_log::{CheckLog, ZabFacts};
use std::collections::{BTreeMap, BTreeSet};
use zabsim_collections::Lookup;
use zabsim_server::{Owner, Txn, TxnBody};
use zabsim_types::{SessionId, ZPath, diagnosis};

pub(super) const NAME: &str = "ephemeral-owners";
pub(super) const ABOUT: &str = "the owner of every ephemeral node is in the session table.";

/// The sessions and ephemeral nodes that exist after all committed transactions.
#[derive(Clone, Default)]
pub(super) struct EphemeralOwners {
    /// The open sessions, each with the paths of its ephemeral nodes.
    sessions: Lookup<SessionId, BTreeSet<ZPath>>,
    /// The owner of each ephemeral node.
    owners: BTreeMap<ZPath, SessionId>,
}

impl EphemeralOwners {
    /// Adds the sessions and ephemerals of an initial tree.
    pub(super) fn add_initial(&mut self, initial: &zabsim_server::InitialState) {
        for (session, paths) in initial.sessions() {
            let owned = paths.iter().map(|path| (path.clone(), session));
            self.owners.extend(owned);
            self.sessions.insert(session, paths.into_iter().collect());
        }
    }

    /// Checks a newly committed transaction. Returns it decoded for reuse, or `None` if it is
    /// malformed.
    pub(super) fn on_commit(&mut self, check_log: &mut CheckLog, txn: &zab::Txn) -> Option<Txn> {
        // The servers report a malformed transaction when they try to apply it.
        let decoded = Txn::decode(txn.payload()).ok()?;
        self.check_and_apply(check_log, txn.zxid, decoded.session, &decoded.body);
        Some(decoded)
    }

    /// All ephemerals, each with its owner.
    pub(super) fn all(&self) -> impl Iterator<Item = (&ZPath, &SessionId)> {
        self.owners.iter()
    }

    /// Checks the transaction `body`, which `session` issued, and applies it to the tracked
    /// sessions and ephemeral nodes.
    fn check_and_apply(
        &mut self,
        check_log: &mut CheckLog,
        zxid: zab::Zxid,
        session: SessionId,
        body: &TxnBody,
    ) {
        match body {
            TxnBody::CreateSession { .. } => {
                self.sessions.entry(session).or_default();
            }
            TxnBody::CloseSession { ephemerals } => {
                for path in ephemerals {
                    let owner = self.owners.get(path).copied();
                    check_log.require(ID, owner == Some(session), || {
                        let owner_id = owner;
                        let owner =
                            owner.map_or_else(|| "not ephemeral".to_owned(), |o| format!("{o}'s"));
                        diagnosis!(
                            DeletedForeignEphemeral,
                            "{zxid} closes session {session} and deletes {path}, which is {owner}"
                        )
                        .about((session, owner_id))
                        .about_zxids([zxid])
                        .about_path(path)
                        .with(
                            "owner",
                            if owner_id.is_some() {
                                "session"
                            } else {
                                "none"
                            },
                        )
                    });
                    self.remove_ephemeral(path);
                }
                let left = self.sessions.remove(&session).unwrap_or_default();
                check_log.require(ID, left.is_empty(), || {
                    diagnosis!(
                        EphemeralLeftBehind,
                        "{zxid} closes session {session} but leaves its ephemeral nodes {}",
                        left.iter()
                            .map(ToString::to_string)
                            .collect::<Vec<_>>()
                            .join(", ")
                    )
                    .about((session, Vec::from_iter(&left)))
                    .about_zxids([zxid])
                    .with_presentation(|shown| {
                        shown.paths.extend(left.first().map(ToString::to_string))
                    })
                });
            }
            TxnBody::Create {
                path,
                owner: Owner::Session(owner),
                ..
            } => {
                let nodes = self.sessions.get_mut(owner);
                check_log.require(ID, nodes.is_some(), || {
                    diagnosis!(
                        EphemeralWithoutSession,
                        "{zxid} creates the ephemeral node {path} for session {owner}, which is \
                         not in the session table"
                    )
                    .about(owner)
                    .about_zxids([zxid])
                    .about_path(path)
                });
                if let Some(nodes) = nodes {
                    nodes.insert(path.clone());
                    self.owners.insert(path.clone(), *owner);
                }
            }
            TxnBody::Delete { path } => self.remove_ephemeral(path),
            TxnBody::Multi(parts) => {
                for part in parts {
                    self.check_and_apply(check_log, zxid, session, part);
                }
            }
            TxnBody::Create { .. }
            | TxnBody::SetData { .. }
            | TxnBody::SetAcl { .. }
            | TxnBody::Reconfig { .. }
            | TxnBody::Check { .. }
            | TxnBody::Error(_) => {}
        }
    }

    fn remove_ephemeral(&mut self, path: &ZPath) {
        if let Some(owner) = self.owners.remove(path)
            && let Some(nodes) = self.sessions.get_mut(&owner)
        {
            nodes.remove(path);
        }
    }
}
