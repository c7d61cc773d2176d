//! The replicated state: the data tree and the session table.
//!
//! Applying a transaction updates the session table first, then the tree, and finally the last
//! applied zxid. In any other order, a snapshot that starts between two of these steps could carry
//! the zxid of a createSession but lack the session.
//!
//! A snapshot is *fuzzy*: transactions keep applying while it is written. After restoring one, the
//! state corresponds to no single zxid until the log is replayed to the point where the snapshot
//! ended. Until then, conflicts such as creating an existing node are expected and ignored. From
//! then on the state is *exact*: equal zxids imply equal digests on all servers, and a conflict is
//! a bug that causes a panic.

pub(crate) mod initial_state;
pub(crate) mod node;
pub(crate) mod recovery;
pub(crate) mod snapshot;
pub(crate) mod tree;

use crate::bugs::BreakableRules;
use crate::encoding::txn::{Owner, Txn, TxnBody};
use node::Node;
use tree::{CONFIG_NODE, CONFIG_VERSION, Tree, split};
use xxhash_rust::xxh3::xxh3_64_with_seed;
use zabsim_collections::SortedMap;
use zabsim_types::{Acl, ErrorCode, SessionId, Stat, ZPath, Zxid};

/// The replicated state of one server.
#[derive(Clone)]
pub(crate) struct Database {
    pub(crate) tree: Tree,
    /// Timeouts in milliseconds, by session.
    sessions: SortedMap<SessionId, u32>,
    /// The wrapping sum of `session_hash` over all sessions.
    sessions_digest: u64,
    /// The zxid of the last applied transaction.
    applied: Zxid,
    /// The first zxid at which the state is exact, as defined in the module documentation.
    exact_from: Zxid,
}

/// A change to the tree that can trigger watches.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Change {
    pub(crate) kind: ChangeKind,
    pub(crate) path: ZPath,
    /// The node's ACL. Watchers without read permission are not notified.
    pub(crate) acl: Acl,
    /// The parent's ACL, which governs child events. `DataSet` has none, and leaves the default.
    pub(crate) parent_acl: Acl,
}

/// The kind of a [`Change`] to a node.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum ChangeKind {
    Created,
    Deleted,
    DataSet,
}

/// The result of applying one transaction. The caller reuses one value to avoid allocations.
#[derive(Default)]
pub(crate) struct Outcome {
    /// Changes of the tree, in order.
    pub(crate) changes: Vec<Change>,
    /// For each operation, the node's resulting `Stat`. It is all zeros unless the operation writes
    /// a node's data or ACL.
    pub(crate) stats: Vec<Stat>,
}

impl Database {
    /// The initial state.
    pub(crate) fn new() -> Database {
        Database {
            tree: Tree::new(),
            sessions: SortedMap::new(),
            sessions_digest: 0,
            applied: Zxid::ZERO,
            exact_from: Zxid::ZERO,
        }
    }

    /// The initial state, with `config`, if any, as the content of `/zookeeper/config`.
    pub(crate) fn initial(config: Option<&str>) -> Database {
        let mut db = Database::new();
        if let Some(config) = config {
            db.tree.set_first_configuration(config);
        }
        db
    }

    /// The state in a fuzzy snapshot that was written between zxids `start_zxid` and `end_zxid`.
    pub(crate) fn restored(
        tree: Tree,
        sessions: SortedMap<SessionId, u32>,
        start_zxid: Zxid,
        end_zxid: Zxid,
    ) -> Database {
        let sessions_digest = sessions
            .iter()
            .fold(0u64, |d, (s, t)| d.wrapping_add(session_hash(*s, *t)));
        Database {
            tree,
            sessions,
            sessions_digest,
            applied: start_zxid,
            exact_from: end_zxid,
        }
    }

    /// The last transaction applied.
    pub(crate) fn applied(&self) -> Zxid {
        self.applied
    }

    /// Whether the state corresponds exactly to the zxid `applied`.
    pub(crate) fn is_exact(&self) -> bool {
        self.applied >= self.exact_from
    }

    /// The first zxid at which the state is exact.
    pub(crate) fn exact_from(&self) -> Zxid {
        self.exact_from
    }

    /// The digest of the tree and session table, or `None` while the state is not exact.
    pub(crate) fn digest(&self) -> Option<u64> {
        self.is_exact()
            .then(|| self.tree.digest().wrapping_add(self.sessions_digest))
    }

    /// The open sessions, each with its timeout in milliseconds.
    pub(crate) fn sessions(&self) -> &SortedMap<SessionId, u32> {
        &self.sessions
    }

    /// Applies the next transaction, and overwrites `outcome` with the result.
    ///
    /// # Panics
    ///
    /// Panics if `zxid` is not after the last applied zxid, or if the transaction conflicts with an
    /// exact state.
    pub(crate) fn apply(&mut self, zxid: Zxid, txn: &Txn, outcome: &mut Outcome) {
        assert!(
            zxid > self.applied,
            "{zxid} must be greater than the last applied zxid {}",
            self.applied
        );
        outcome.changes.clear();
        outcome.stats.clear();
        match &txn.body {
            TxnBody::CreateSession { timeout_ms } => {
                let old = self.sessions.insert(txn.session, *timeout_ms);
                self.assert_no_conflict(
                    zxid,
                    txn,
                    old.is_none().then_some(()).ok_or(ErrorCode::SystemError),
                );
                if let Some(old) = old {
                    self.remove_from_digest(txn.session, old);
                }
                let hash = session_hash(txn.session, *timeout_ms);
                self.sessions_digest = self.sessions_digest.wrapping_add(hash);
            }
            TxnBody::CloseSession { ephemerals } => {
                let old = self.sessions.remove(&txn.session);
                // The session must be open. The exception is an unknown session that owns ephemeral
                // nodes, which a new leader closes to remove those nodes.
                let is_valid = old.is_some() || !ephemerals.is_empty();
                self.assert_no_conflict(
                    zxid,
                    txn,
                    is_valid.then_some(()).ok_or(ErrorCode::UnknownSession),
                );
                if let Some(old) = old {
                    self.remove_from_digest(txn.session, old);
                }
                self.delete_ephemerals(zxid, txn, ephemerals, outcome);
            }
            TxnBody::Multi(parts) => {
                for part in parts {
                    self.apply_part(zxid, txn, part, outcome);
                }
            }
            part => self.apply_part(zxid, txn, part, outcome),
        }
        for (path, data) in &txn.counts {
            let result = self.tree.set_counts(path, data.clone());
            self.assert_no_conflict(zxid, txn, result);
        }
        self.applied = zxid;
    }

    /// Deletes the ephemerals listed in the transaction, not those found in the tree. A fuzzy
    /// snapshot may already lack some of them, but their parents must still be updated
    /// (ZOOKEEPER-3145).
    fn delete_ephemerals(&mut self, zxid: Zxid, txn: &Txn, paths: &[ZPath], outcome: &mut Outcome) {
        let found: Vec<ZPath>;
        let paths = match self.tree.bugs.close_deletes_listed_ephemerals() {
            true => paths,
            false => {
                found = self.tree.ephemerals(txn.session).cloned().collect();
                &found
            }
        };
        for path in paths {
            let change = self.describe_change(ChangeKind::Deleted, path);
            let result = self.tree.delete(path, zxid);
            self.assert_no_conflict(zxid, txn, result);
            outcome.changes.push(change);
        }
        if self.is_exact() && self.tree.bugs.deletes_all_ephemerals() {
            assert!(
                self.tree.ephemerals(txn.session).next().is_none(),
                "{zxid} ends session {} but not all of its ephemerals",
                txn.session
            );
        }
    }

    /// Applies one operation to the tree: a whole transaction, or a part of a multi.
    fn apply_part(&mut self, zxid: Zxid, txn: &Txn, part: &TxnBody, outcome: &mut Outcome) {
        let mut stat = Stat::default();
        let change = match part {
            TxnBody::Create {
                path,
                data,
                acl,
                owner,
                parent_creates,
            } => {
                let has_valid_owner = match owner {
                    Owner::Session(session) => self.sessions.contains_key(session),
                    Owner::Nobody | Owner::Container | Owner::Ttl { .. } => true,
                };
                // Two injected bugs let a closed session create an ephemeral node. Do not panic in
                // that case, so that the checks can detect the bug.
                let bugs = self.tree.bugs;
                let has_valid_owner =
                    has_valid_owner || !bugs.refuses_closing_session() || !bugs.closing_is_final();
                self.assert_no_conflict(
                    zxid,
                    txn,
                    has_valid_owner
                        .then_some(())
                        .ok_or(ErrorCode::SessionExpired),
                );
                let (data, acl) = (data.clone(), acl.clone());
                let node = Node::new(path, data, acl, *owner, zxid, txn.time_ms);
                let created = self.tree.create(path, node, *parent_creates);
                stat = created.unwrap_or_default();
                self.assert_no_conflict(zxid, txn, created.map(|_| ()));
                Some(self.describe_change(ChangeKind::Created, path))
            }
            TxnBody::Delete { path } => {
                let change = self.describe_change(ChangeKind::Deleted, path);
                let deleted = self.tree.delete(path, zxid);
                self.assert_no_conflict(zxid, txn, deleted);
                Some(change)
            }
            TxnBody::SetData {
                path,
                data,
                version,
            } => {
                let set = self
                    .tree
                    .set_data(path, data.clone(), *version, zxid, txn.time_ms);
                stat = set.unwrap_or_default();
                self.assert_no_conflict(zxid, txn, set.map(|_| ()));
                Some(self.describe_change(ChangeKind::DataSet, path))
            }
            TxnBody::Reconfig { data } => {
                let path: ZPath = CONFIG_NODE.into();
                let set =
                    self.tree
                        .set_data(&path, data.clone(), CONFIG_VERSION, zxid, txn.time_ms);
                stat = set.unwrap_or_default();
                self.assert_no_conflict(zxid, txn, set.map(|_| ()));
                Some(self.describe_change(ChangeKind::DataSet, &path))
            }
            // setACL triggers no watches.
            TxnBody::SetAcl { path, acl, version } => {
                let set = self.tree.set_acl(path, acl.clone(), *version);
                stat = set.unwrap_or_default();
                self.assert_no_conflict(zxid, txn, set.map(|_| ()));
                None
            }
            TxnBody::Check { .. } | TxnBody::Error(_) => None,
            TxnBody::Multi(_) | TxnBody::CreateSession { .. } | TxnBody::CloseSession { .. } => {
                unreachable!("the decoder rejects these inside a multi")
            }
        };
        outcome.stats.push(stat);
        outcome.changes.extend(change);
    }

    /// Describes a change, with the current ACLs. For a delete, call this before deleting.
    fn describe_change(&self, kind: ChangeKind, path: &ZPath) -> Change {
        let acl_of = |path: &str| self.tree.node(path).map(|node| node.acl.clone());
        let parent = match kind {
            ChangeKind::DataSet => None,
            _ => split(path).and_then(|(parent, _)| acl_of(parent)),
        };
        Change {
            kind,
            path: path.clone(),
            acl: acl_of(path).unwrap_or_default(),
            parent_acl: parent.unwrap_or_default(),
        }
    }

    /// Panics if `result` is a conflict, unless the log is being replayed over a fuzzy snapshot.
    fn assert_no_conflict(&self, zxid: Zxid, txn: &Txn, result: Result<(), ErrorCode>) {
        // The transaction at `exact_from` is the last one that may conflict. `is_exact` is still
        // false for that transaction, because `applied` advances only afterward.
        if let Err(error) = result
            && self.is_exact()
        {
            panic!(
                "{zxid} does not fit the state of {}: {error} on {txn}",
                self.applied
            );
        }
    }

    fn remove_from_digest(&mut self, session: SessionId, timeout_ms: u32) {
        let hash = session_hash(session, timeout_ms);
        self.sessions_digest = self.sessions_digest.wrapping_sub(hash);
    }
}

/// One session's contribution to the digest of the state.
fn session_hash(session: SessionId, timeout_ms: u32) -> u64 {
    xxh3_64_with_seed(&session.0.to_le_bytes(), u64::from(timeout_ms) + 1)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ConnId;
    use zabsim_types::Xid;

    fn txn(session: i64, body: TxnBody) -> Txn {
        Txn {
            session: SessionId(session),
            conn: ConnId(0),
            cxid: Xid(0),
            time_ms: 0,
            body,
            counts: vec![],
        }
    }

    /// Returns a create whose node belongs to the session `owner`, or is persistent if `owner` is
    /// 0.
    fn create(path: &str, owner: i64, parent_creates: i32) -> TxnBody {
        TxnBody::Create {
            path: path.into(),
            data: None,
            acl: Acl::OPEN,
            owner: match owner {
                0 => Owner::Nobody,
                session => Owner::Session(SessionId(session)),
            },
            parent_creates,
        }
    }

    #[test]
    fn the_session_table_is_in_the_digest() {
        let mut db = Database::new();
        let mut out = Outcome::default();
        let fresh = db.digest();
        db.apply(
            Zxid(1),
            &txn(5, TxnBody::CreateSession { timeout_ms: 10 }),
            &mut out,
        );
        assert_ne!(db.digest(), fresh);
        let end = TxnBody::CloseSession { ephemerals: vec![] };
        db.apply(Zxid(2), &txn(5, end), &mut out);
        assert_eq!(db.digest(), fresh);
    }

    #[test]
    #[should_panic(expected = "does not fit the state of ⟨0,1⟩: NodeExists (-110)")]
    fn a_conflict_with_an_exact_state_panics() {
        let mut db = Database::new();
        let mut out = Outcome::default();
        db.apply(Zxid(1), &txn(5, create("/a", 0, 1)), &mut out);
        db.apply(Zxid(2), &txn(5, create("/a", 0, 2)), &mut out);
    }

    #[test]
    #[should_panic(expected = "but not all of its ephemerals")]
    fn an_ephemeral_does_not_outlive_its_session() {
        let mut db = Database::new();
        let mut out = Outcome::default();
        db.apply(
            Zxid(1),
            &txn(5, TxnBody::CreateSession { timeout_ms: 10 }),
            &mut out,
        );
        db.apply(Zxid(2), &txn(5, create("/e", 5, 1)), &mut out);
        let end = TxnBody::CloseSession { ephemerals: vec![] };
        db.apply(Zxid(3), &txn(5, end), &mut out);
    }

    #[test]
    #[should_panic(expected = "does not fit the state of ⟨0,0⟩: SessionExpired (-112)")]
    fn an_ephemeral_needs_a_session() {
        let mut db = Database::new();
        db.apply(
            Zxid(1),
            &txn(5, create("/e", 5, 1)),
            &mut Outcome::default(),
        );
    }

    /// Closing an unknown session removes its ephemerals, and panics if it has none.
    #[test]
    #[should_panic(expected = "does not fit the state of ⟨0,2⟩: UnknownSession (-12)")]
    fn closing_an_unknown_session_requires_ephemerals() {
        let mut tree = Tree::new();
        let owner = Owner::Session(SessionId(5));
        let node = Node::new("/e", None, Acl::OPEN, owner, Zxid(1), 0);
        tree.create(&"/e".into(), node, 1)
            .expect("the tree is empty");
        let mut db = Database::restored(tree, SortedMap::new(), Zxid(1), Zxid(1));
        let mut out = Outcome::default();
        let end = |paths| TxnBody::CloseSession { ephemerals: paths };
        db.apply(Zxid(2), &txn(5, end(vec!["/e".into()])), &mut out);
        assert!(db.tree.stat("/e").is_none());
        assert_eq!(out.changes.len(), 1);
        db.apply(Zxid(3), &txn(5, end(vec![])), &mut out);
    }

    /// ZOOKEEPER-3145: the snapshot has the parent from before the close and lacks the ephemeral.
    #[test]
    fn closing_over_a_fuzzy_snapshot_still_updates_the_parent() {
        let mut db = Database::new();
        let mut out = Outcome::default();
        db.apply(
            Zxid(1),
            &txn(5, TxnBody::CreateSession { timeout_ms: 10 }),
            &mut out,
        );
        db.apply(Zxid(2), &txn(5, create("/p", 0, 1)), &mut out);
        let mut fuzzy = Database::restored(db.tree.clone(), db.sessions.clone(), Zxid(2), Zxid(4));
        db.apply(Zxid(3), &txn(5, create("/p/e", 5, 1)), &mut out);
        let end = TxnBody::CloseSession {
            ephemerals: vec!["/p/e".into()],
        };
        db.apply(Zxid(4), &txn(5, end.clone()), &mut out);
        // The child's create is deliberately skipped, so only the close can update the parent.
        assert_eq!(fuzzy.digest(), None);
        fuzzy.apply(Zxid(4), &txn(5, end), &mut out);
        assert_eq!(fuzzy.tree.stat("/p").unwrap().pzxid, Zxid(4));
    }
}
