//! The leader's request preparation. Each request is validated, assigned a zxid and converted to a
//! transaction. A request that fails becomes an error transaction.
//!
//! Validation sees the tree with an *overlay* of outstanding changes, which are prepared but not
//! yet applied. A failed multi rolls back all of its overlay records, including those of parents,
//! so no later request sees its effects.
//!
//! The leader also prepares two kinds of request of its own. An *expiry* closes a session that has
//! timed out. A *sweep* removes an empty container or an expired TTL node.
//!
//! The order of the checks determines which error a client gets, so that order follows recordings
//! of a real server.
//!
//! An expected version of −1 matches any version. Versions wrap, and since ZooKeeper 3.10 they
//! skip −1, on which a client could not make an update conditional (ZOOKEEPER-4743).
//!
//! Differs from ZooKeeper before 3.9.7: a new ACL takes effect as soon as it is prepared. Those
//! releases may check a write that closely follows a setACL against the old ACL.
//!
//! Source: ZooKeeper 3.9 `PrepRequestProcessor`, `ContainerManager`; ZOOKEEPER-1208 (the closing
//! flag); ZOOKEEPER-2623 (a check outside a multi never reaches this stage).

pub(crate) mod acl;
pub(crate) mod leader;
mod overlay;
pub(crate) mod quota;
pub(crate) mod reconfig;
pub(crate) mod sessions;
#[cfg(test)]
mod tests;

pub(crate) use overlay::Overlay;

use crate::api::Rules;
use crate::auth::Identities;
use crate::bugs::BreakableRules;
use crate::database::Database;
use crate::database::tree::{CONFIG_NODE, CONFIG_VERSION, SYSTEM_NODES, rewinds_to, split};
use crate::encoding::request::{Request, RequestKind};
use crate::encoding::txn::{Owner, Txn, TxnBody};
use overlay::NodeRecord;
use quota::Amount;
use reconfig::Change;
use sessions::Tracker;
use zab::{InjectedBugs, QuorumConfig, Time};
use zabsim_collections::SortedMap;
use zabsim_types::access::AccessControl;
use zabsim_types::release::Change::SkipsAnyVersion;
use zabsim_types::{
    Acl, CreateMode, Data, ErrorCode, Op, Perms, SessionId, ZPath, Zxid, parent_of, validate,
};

/// The context for preparing one request.
struct Preparing<'a> {
    overlay: &'a mut Overlay,
    db: &'a Database,
    rules: &'a Rules,
    access: AccessControl,
    ensemble: &'a Ensemble<'a>,
    /// The new membership, if the request is a successful reconfig.
    quorum: Option<QuorumConfig>,
    session: SessionId,
    /// The identities of the requesting connection, for ACL checks.
    ids: &'a Identities,
    /// Whether the session is local to the forwarding server.
    local: bool,
    /// The zxid of the transaction being prepared.
    zxid: Zxid,
    /// The leader's clock, in milliseconds.
    time_ms: i64,
    /// The quota stats nodes that this request changes, with their previous data.
    original_quota_stats: SortedMap<ZPath, Data>,
}

/// The state of the ensemble that a reconfig depends on.
pub(crate) struct Ensemble<'a> {
    /// Whether a reconfiguration is in progress.
    pub(crate) reconfiguring: bool,
    /// Whether a quorum of the given configuration is synchronized with this leader.
    pub(crate) has_synced_quorum: &'a dyn Fn(&QuorumConfig) -> bool,
}

impl Ensemble<'_> {
    /// An ensemble for callers that cannot query the ZAB peer. Any reconfig fails with
    /// `ReconfigInProgress`.
    pub(crate) const RECONFIGURING: Ensemble<'static> = Ensemble {
        reconfiguring: true,
        has_synced_quorum: &|_| false,
    };
}

/// Converts a request to a transaction with the given zxid and time. Also returns the new
/// membership if the request changes it.
pub(crate) fn prepare(
    overlay: &mut Overlay,
    tracker: &mut Tracker,
    db: &Database,
    (rules, access): (&Rules, AccessControl),
    ensemble: &Ensemble<'_>,
    request: &Request,
    (zxid, now): (Zxid, Time),
) -> (Txn, Option<QuorumConfig>) {
    let time_ms = (now.0 / 1_000) as i64;
    let mut preparing = Preparing {
        overlay,
        db,
        rules,
        access,
        ensemble,
        quorum: None,
        session: request.session,
        ids: &request.ids,
        local: request.local,
        zxid,
        time_ms,
        original_quota_stats: SortedMap::new(),
    };
    let body = match &request.kind {
        // A client was already told that this session expired, so the request must be the upgrade
        // of a local session to a global one. Reject the upgrade, so that the session stays
        // expired.
        RequestKind::CreateSession { .. } if tracker.is_reported_expired(request.session) => {
            TxnBody::Error(ErrorCode::SessionExpired)
        }
        RequestKind::CreateSession { timeout_ms } => {
            tracker.track(request.session, *timeout_ms, Some(request.conn), now);
            TxnBody::CreateSession {
                timeout_ms: *timeout_ms,
            }
        }
        // The leader generates expiries and sweeps, so they need no session check.
        RequestKind::Expire => preparing.close_session(),
        RequestKind::Sweep(path) => preparing.sweep(path).unwrap_or_else(TxnBody::Error),
        RequestKind::Op(op) => match tracker.check(request.session, request.conn, request.local) {
            Err(error) => TxnBody::Error(error),
            Ok(()) => {
                if *op == Op::CloseSession {
                    tracker.set_closing(request.session);
                }
                preparing.prepare_op(op)
            }
        },
    };
    let counts = preparing.changed_quota_stats();
    let quorum = preparing.quorum.take();
    let txn = Txn {
        session: request.session,
        conn: request.conn,
        cxid: request.xid,
        time_ms,
        body,
        counts,
    };
    (txn, quorum)
}

/// The containers and TTL nodes that are due for removal.
pub(crate) fn due_for_sweep(
    overlay: &Overlay,
    db: &Database,
    rules: &Rules,
    now: Time,
) -> Vec<ZPath> {
    let time_ms = (now.0 / 1_000) as i64;
    let is_due = |path: &&ZPath| {
        let node = overlay.node(db, path);
        node.is_some_and(|node| node.check_removable(time_ms, rules, db.tree.bugs) == Ok(()))
    };
    db.tree.sweep_candidates().filter(is_due).cloned().collect()
}

impl NodeRecord {
    /// Succeeds if the node is an empty container or an expired TTL node that may be removed now.
    /// Fails with `NotEmpty` if the node has children, and with `BadVersion` if it is not due.
    fn check_removable(
        &self,
        time_ms: i64,
        rules: &Rules,
        bugs: InjectedBugs,
    ) -> Result<(), ErrorCode> {
        if self.children > 0 {
            return Err(ErrorCode::NotEmpty);
        }
        let idle_ms = time_ms.saturating_sub(self.mtime);
        let unused_ms = i64::from(rules.unused_container_age_ms());
        let is_due = match self.owner {
            // A container that never had a child is removed only after `unused_ms`, unless that
            // is 0.
            Owner::Container => {
                self.creates != 0
                    || unused_ms > 0 && idle_ms > unused_ms
                    || !bugs.keeps_unused_container()
            }
            Owner::Ttl { ttl_ms } => idle_ms > ttl_ms,
            Owner::Nobody | Owner::Session(_) => false,
        };
        match is_due {
            true => Ok(()),
            false => Err(ErrorCode::BadVersion),
        }
    }
}

impl Preparing<'_> {
    /// Prepares a client's update. A failure yields an error transaction.
    fn prepare_op(&mut self, op: &Op) -> TxnBody {
        match op {
            Op::Multi { ops } => self.prepare_multi(ops),
            Op::CloseSession => self.close_session(),
            Op::Reconfig {
                joining,
                leaving,
                new_members,
                from_config,
            } => {
                let change = Change {
                    joining: joining.as_deref(),
                    leaving: leaving.as_deref(),
                    new_members: new_members.as_deref(),
                    from_config: *from_config,
                };
                self.reconfig(&change).unwrap_or_else(TxnBody::Error)
            }
            Op::SetAcl { path, acl, version } => self
                .set_acl(path, acl, *version)
                .unwrap_or_else(TxnBody::Error),
            Op::DeleteContainer { path } => {
                self.delete_container(path).unwrap_or_else(TxnBody::Error)
            }
            op => self.prepare_part(op).unwrap_or_else(TxnBody::Error),
        }
    }

    /// Prepares all operations of a multi, or rolls them back if one fails.
    fn prepare_multi(&mut self, ops: &[Op]) -> TxnBody {
        let allowed = |op: &Op| match op {
            // ZooKeeper cannot parse a part with unknown flags, or with TTL flags but no TTL.
            Op::Create {
                mode: CreateMode::Invalid { ttl_ms, .. },
                ..
            } => ttl_ms.is_some(),
            Op::Create { .. } | Op::Delete { .. } | Op::SetData { .. } | Op::Check { .. } => true,
            _ => false,
        };
        if !ops.iter().all(allowed) {
            // In ZooKeeper, a request that fails to parse still takes a zxid.
            return TxnBody::Error(ErrorCode::MarshallingError);
        }
        self.overlay.begin();
        let mut parts = Vec::with_capacity(ops.len());
        for op in ops {
            match self.prepare_part(op) {
                Ok(part) => parts.push(part),
                Err(error) => {
                    match self.db.tree.bugs.rolls_back_failed_multi() {
                        true => self.overlay.roll_back(),
                        false => self.overlay.commit(),
                    }
                    self.original_quota_stats.clear();
                    return TxnBody::Multi(failed_parts(parts.len(), error, ops.len()));
                }
            }
        }
        self.overlay.commit();
        TxnBody::Multi(parts)
    }

    /// Prepares a create, delete, setData or check, on its own or as part of a multi.
    fn prepare_part(&mut self, op: &Op) -> Result<TxnBody, ErrorCode> {
        match op {
            Op::Create {
                path,
                data,
                mode,
                acl,
                ..
            } => self.create(path, data, *mode, acl),
            Op::Delete { path, version } => self.delete(path, *version),
            Op::SetData {
                path,
                data,
                version,
            } => self.set_data(path, data, *version),
            Op::Check { path, version } => self.check(path, *version),
            _ => Err(ErrorCode::Unimplemented),
        }
    }

    fn create(
        &mut self,
        path: &ZPath,
        data: &Data,
        mode: CreateMode,
        acl: &Acl,
    ) -> Result<TxnBody, ErrorCode> {
        let owner = self.owner(mode)?;
        if mode.is_ephemeral() && self.local {
            return Err(ErrorCode::EphemeralOnLocalSession);
        }
        let (parent_path, _) = split_or_refuse(path)?;
        let acl = acl::normalize(acl, self.ids, self.access)?;
        let mut parent = self.node(parent_path).ok_or(ErrorCode::NoNode)?;
        acl::check(&parent.acl, Perms::CREATE, self.ids, self.access)?;
        let number = match self.db.tree.bugs.numbers_by_creations() {
            true => parent.creates,
            false => parent.children,
        };
        let path: ZPath = match mode.is_sequential() {
            true => {
                let number = self.rules.first_sequence.wrapping_add(number);
                format!("{path}{number:010}").into()
            }
            false => path.clone(),
        };
        validate(&path).map_err(|_| ErrorCode::BadArguments)?;
        if self.node(&path).is_some() {
            return Err(ErrorCode::NodeExists);
        }
        if parent.owner.is_session() {
            return Err(ErrorCode::NoChildrenForEphemerals);
        }
        self.validate_quota(&path, data)?;
        self.check_quota(&path, Amount::of(data))?;
        parent.creates = parent.creates.wrapping_add(1);
        parent.children += 1;
        let parent_creates = parent.creates;
        self.put_parent(&path, parent);
        let node = NodeRecord {
            data: data.clone(),
            acl: acl.clone(),
            mtime: self.time_ms,
            version: 0,
            aversion: 0,
            creates: 0,
            children: 0,
            owner,
        };
        self.overlay.put(self.zxid, path.clone(), Some(node));
        if let Some(quota_path) = quota::path_counted_by(&path) {
            let total = self.overlay.subtree_usage(self.db, quota_path);
            self.update_usage(quota_path, |_| total);
        }
        self.add_usage(&path, Amount::of(data));
        Ok(TxnBody::Create {
            path,
            data: data.clone(),
            acl,
            owner,
            parent_creates,
        })
    }

    /// Validates a create mode and returns the new node's owner.
    fn owner(&self, mode: CreateMode) -> Result<Owner, ErrorCode> {
        match mode {
            CreateMode::Persistent | CreateMode::PersistentSequential => Ok(Owner::Nobody),
            CreateMode::Ephemeral | CreateMode::EphemeralSequential => {
                Ok(Owner::Session(self.session))
            }
            CreateMode::Container | CreateMode::ContainerSequential => Ok(Owner::Container),
            CreateMode::PersistentWithTtl { ttl_ms }
            | CreateMode::PersistentSequentialWithTtl { ttl_ms } => {
                let valid = (1..=CreateMode::MAX_TTL_MS).contains(&ttl_ms);
                match (self.rules.extended_types, valid) {
                    (false, _) => Err(ErrorCode::Unimplemented),
                    (true, false) => Err(ErrorCode::BadArguments),
                    (true, true) => Ok(Owner::Ttl { ttl_ms }),
                }
            }
            CreateMode::Invalid { .. } => Err(ErrorCode::BadArguments),
        }
    }

    fn delete(&mut self, path: &ZPath, version: i32) -> Result<TxnBody, ErrorCode> {
        let parent_path = parent_of_deletable(path)?;
        let parent = self.node(parent_path).ok_or(ErrorCode::NoNode)?;
        acl::check(&parent.acl, Perms::DELETE, self.ids, self.access)?;
        let node = self.node(path).ok_or(ErrorCode::NoNode)?;
        next_version(self.rules, node.version, version)?;
        if node.children > 0 {
            return Err(ErrorCode::NotEmpty);
        }
        self.put_deleted(path, parent, &node);
        Ok(TxnBody::Delete { path: path.clone() })
    }

    /// Removes a container or TTL node, after rechecking that it is still due.
    fn sweep(&mut self, path: &ZPath) -> Result<TxnBody, ErrorCode> {
        let node = self.node(path).ok_or(ErrorCode::NoNode)?;
        node.check_removable(self.time_ms, self.rules, self.db.tree.bugs)?;
        let (parent_path, _) = split_or_refuse(path)?;
        let parent = self.node(parent_path).ok_or(ErrorCode::NoNode)?;
        self.put_deleted(path, parent, &node);
        Ok(TxnBody::Delete { path: path.clone() })
    }

    /// Handles a client's `deleteContainer`, an operation that is meant only for the leader's
    /// sweep. ZooKeeper 3.9.5 checks neither that the node is a container nor the client's
    /// permission. This server checks both if `guard_delete_container` is set.
    fn delete_container(&mut self, path: &ZPath) -> Result<TxnBody, ErrorCode> {
        let parent_path = parent_of_deletable(path)?;
        let node = self.node(path).ok_or(ErrorCode::NoNode)?;
        if node.children > 0 {
            return Err(ErrorCode::NotEmpty);
        }
        if node.owner.is_session() {
            return Err(ErrorCode::BadVersion);
        }
        let parent = self.node(parent_path).ok_or(ErrorCode::NoNode)?;
        if self.rules.guard_delete_container {
            if node.owner == Owner::Nobody {
                return Err(ErrorCode::BadArguments);
            }
            acl::check(&parent.acl, Perms::DELETE, self.ids, self.access)?;
        }
        self.put_deleted(path, parent, &node);
        Ok(TxnBody::Delete { path: path.clone() })
    }

    fn set_data(&mut self, path: &ZPath, data: &Data, version: i32) -> Result<TxnBody, ErrorCode> {
        validate(path).map_err(|_| ErrorCode::BadArguments)?;
        let mut node = self.node(path).ok_or(ErrorCode::NoNode)?;
        if self.db.tree.bugs.checks_acl_on_write() {
            acl::check(&node.acl, Perms::WRITE, self.ids, self.access)?;
        }
        let delta = Amount {
            count: 0,
            bytes: quota::len(data) - quota::len(&node.data),
        };
        self.validate_quota(path, data)?;
        self.check_quota(path, delta)?;
        let version = match self.db.tree.bugs.checks_version_on_write() {
            true => next_version(self.rules, node.version, version)?,
            false => next_version(self.rules, node.version, -1)?,
        };
        node.version = version;
        node.data = data.clone();
        node.mtime = self.time_ms;
        self.overlay.put(self.zxid, path.clone(), Some(node));
        self.add_usage(path, delta);
        Ok(TxnBody::SetData {
            path: path.clone(),
            data: data.clone(),
            version,
        })
    }

    /// Validates a reconfig and computes the new membership.
    fn reconfig(&mut self, change: &Change<'_>) -> Result<TxnBody, ErrorCode> {
        if self.rules.first_configuration.is_none() {
            return Err(ErrorCode::ReconfigDisabled);
        }
        if self.ensemble.reconfiguring {
            return Err(ErrorCode::ReconfigInProgress);
        }
        let mut node = self.node(CONFIG_NODE).ok_or(ErrorCode::NoNode)?;
        let text = String::from_utf8_lossy(node.data.as_deref().unwrap_or_default()).into_owned();
        let acl_check = acl::check(&node.acl, Perms::WRITE, self.ids, self.access);
        let (text, quorum) = change.make(&text, self.zxid, acl_check)?;
        if !(self.ensemble.has_synced_quorum)(&quorum) {
            return Err(ErrorCode::NewConfigNoQuorum);
        }
        // As in ZooKeeper, `NoAuth` is the last error in order of precedence.
        acl_check?;
        let data: Data = Some(text.into_bytes().into());
        node.version = CONFIG_VERSION;
        node.data = data.clone();
        node.mtime = self.time_ms;
        self.overlay.put(self.zxid, CONFIG_NODE.into(), Some(node));
        self.quorum = Some(quorum);
        Ok(TxnBody::Reconfig { data })
    }

    /// Prepares a setACL. The special ACL that `rewinds_to` recognizes resets the node instead.
    fn set_acl(&mut self, path: &ZPath, acl: &Acl, version: i32) -> Result<TxnBody, ErrorCode> {
        validate(path).map_err(|_| ErrorCode::BadArguments)?;
        let rewind = rewinds_to(acl);
        let acl = match rewind {
            Some(_) => acl.clone(),
            None => acl::normalize(acl, self.ids, self.access)?,
        };
        let mut node = self.node(path).ok_or(ErrorCode::NoNode)?;
        acl::check(&node.acl, Perms::ADMIN, self.ids, self.access)?;
        let version = next_version(self.rules, node.aversion, version)?;
        match rewind {
            Some(next_sequence) => {
                (node.acl, node.creates) = (Acl::OPEN, next_sequence);
                (node.version, node.aversion) = (0, 0);
            }
            None => (node.acl, node.aversion) = (acl.clone(), version),
        }
        self.overlay.put(self.zxid, path.clone(), Some(node));
        Ok(TxnBody::SetAcl {
            path: path.clone(),
            acl,
            version,
        })
    }

    /// Prepares a multi's check that a node exists and has the expected version.
    fn check(&mut self, path: &ZPath, version: i32) -> Result<TxnBody, ErrorCode> {
        validate(path).map_err(|_| ErrorCode::BadArguments)?;
        let node = self.node(path).ok_or(ErrorCode::NoNode)?;
        acl::check(&node.acl, Perms::READ, self.ids, self.access)?;
        next_version(self.rules, node.version, version)?;
        Ok(TxnBody::Check { path: path.clone() })
    }

    /// Prepares the end of the session, including the deletion of its ephemeral nodes.
    fn close_session(&mut self) -> TxnBody {
        let mut ephemerals = self.overlay.ephemerals(self.db, self.session);
        if !self.db.tree.bugs.deletes_all_ephemerals() {
            ephemerals.pop_last();
        }
        for path in &ephemerals {
            // As in ZooKeeper, a parent's child count includes these nodes until the close is
            // applied. Deleting a parent right after the close can therefore fail with `NotEmpty`.
            let node = self
                .node(path)
                .expect("the ephemeral node is in the tree or the overlay");
            self.put_tombstone(path, &node);
        }
        TxnBody::CloseSession {
            ephemerals: ephemerals.into_iter().collect(),
        }
    }

    /// Looks up a node, including the outstanding changes.
    fn node(&self, path: &str) -> Option<NodeRecord> {
        self.overlay.node(self.db, path)
    }

    /// Records a deletion in the overlay and decrements the parent's child count.
    fn put_deleted(&mut self, path: &ZPath, mut parent: NodeRecord, node: &NodeRecord) {
        parent.children -= 1;
        self.put_parent(path, parent);
        self.put_tombstone(path, node);
    }

    /// Records a deletion in the overlay and in the quota usage, but leaves the parent unchanged.
    fn put_tombstone(&mut self, path: &ZPath, node: &NodeRecord) {
        self.overlay.put(self.zxid, path.clone(), None);
        self.add_usage(path, Amount::of(&node.data).negative());
    }

    /// Records `parent` in the overlay as the new state of `child`'s parent.
    fn put_parent(&mut self, child: &str, parent: NodeRecord) {
        let path = parent_of(child).expect("a child has a parent");
        self.overlay.put(self.zxid, path.into(), Some(parent));
    }
}

/// Splits a path into parent and name, rejecting a path that has no slash or contains NUL. `create`
/// and `delete` call this function before they look up any node. `delete` performs no other syntax
/// check.
fn split_or_refuse(path: &str) -> Result<(&str, &str), ErrorCode> {
    match split(path) {
        Some(halves) if !path.contains('\0') => Ok(halves),
        _ => Err(ErrorCode::BadArguments),
    }
}

/// Returns the parent of a path to delete, rejecting malformed paths and ZooKeeper's own nodes.
fn parent_of_deletable(path: &str) -> Result<&str, ErrorCode> {
    let (parent, _) = split_or_refuse(path)?;
    match SYSTEM_NODES.contains(&path) {
        true => Err(ErrorCode::BadArguments),
        false => Ok(parent),
    }
}

/// Checks `current` against the `expected` version, and returns the version after a change.
fn next_version(rules: &Rules, current: i32, expected: i32) -> Result<i32, ErrorCode> {
    if expected != -1 && expected != current {
        return Err(ErrorCode::BadVersion);
    }
    Ok(match current {
        0 => rules.first_version,
        -2 if rules.release.has(SkipsAnyVersion) => 0,
        _ => current.wrapping_add(1),
    })
}

/// The results of a failed multi: `Ok` before index `failed_index`, `error` at it, and
/// `RuntimeInconsistency` for the operations after it, which were not attempted.
fn failed_parts(failed_index: usize, error: ErrorCode, parts: usize) -> Vec<TxnBody> {
    let code = |i: usize| match i.cmp(&failed_index) {
        std::cmp::Ordering::Less => ErrorCode::Ok,
        std::cmp::Ordering::Equal => error,
        std::cmp::Ordering::Greater => ErrorCode::RuntimeInconsistency,
    };
    (0..parts).map(|i| TxnBody::Error(code(i))).collect()
}
