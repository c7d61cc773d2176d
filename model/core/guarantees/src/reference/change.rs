//! Executes writes on the reference model: their effects, results and watch triggers.
//!
//! The order of the checks determines which error a request gets, so each function follows
//! ZooKeeper 3.10's `PrepRequestProcessor.pRequest2Txn`. For a valid path, the common errors come
//! in this order:
//!
//! - create: `NoNode` (parent), `NoAuth` (CREATE on the parent), `NodeExists`,
//!   `NoChildrenForEphemerals`, `QuotaExceeded`.
//! - delete: `NoNode` (parent), `NoAuth` (DELETE on the parent), `NoNode`, `BadVersion`,
//!   `NotEmpty`.
//! - setData: `NoNode`, `NoAuth` (WRITE), `QuotaExceeded`, `BadVersion`.
//!
//! An expected version of −1 matches any version.

mod tree_edits;

use super::acl::{AccessContext, normalize_acl};
use super::config::{Change, ConfigError, Configuration};
use super::model::{Mark, Model, Stamp, Undo, WatchList};
use super::rewind::rewinds_to;
use super::tree::{Life, Node};
use std::collections::btree_map::Entry;
use zabsim_types::release::Change::RejectsDeleteContainer;
use zabsim_types::{
    Acl, CONFIG_NODE, CreateMode, Data, ErrorCode, Op, OpResult, Perms, Reply, SessionId,
    WatchKind, ZPath, validate,
};

/// Shorthands that execute requests with the permissions of an unauthenticated connection.
impl Model {
    /// Executes a read or write. For a write, `stamp` must have the next zxid. A read uses only the
    /// session in `stamp`.
    pub fn apply(&mut self, op: &Op, stamp: Stamp) -> OpResult {
        if op.is_update() {
            self.write(op, stamp)
        } else {
            self.read_as(op, stamp.session, AccessContext::default())
        }
    }

    /// Executes a write. It consumes its zxid even if it fails.
    pub fn write(&mut self, op: &Op, stamp: Stamp) -> OpResult {
        self.write_as(op, stamp, AccessContext::default())
    }

    /// The result that [`write`](Model::write) would return, without changing the tree.
    pub fn probe(&mut self, op: &Op, stamp: Stamp) -> OpResult {
        self.probe_as(op, stamp, AccessContext::default())
    }
}

/// Session changes and writes.
impl Model {
    /// Creates a session, or upgrades a local one.
    pub fn create_session(&mut self, stamp: Stamp) {
        self.begin(stamp);
        if self.local.remove(&stamp.session) {
            self.undo.push(Undo::SessionUpgraded(stamp.session));
        }
        if let Entry::Vacant(entry) = self.sessions.entry(stamp.session) {
            entry.insert(Default::default());
            self.undo.push(Undo::SessionOpened(stamp.session));
        }
        self.commit();
    }

    /// Closes a session and deletes its ephemerals under one zxid.
    pub fn close_session(&mut self, stamp: Stamp) {
        self.begin(stamp);
        if let Some(ephemerals) = self.sessions.remove(&stamp.session) {
            self.undo.push(Undo::SessionClosed(stamp.session));
            for path in ephemerals {
                self.remove(&path, stamp);
                let parent = self.nodes.get_mut(split(&path).0);
                parent
                    .expect("the parent had a child")
                    .last_ephemeral_cleanup = stamp.zxid;
                self.has_former_states = true;
            }
        }
        self.commit();
    }

    /// Creates a local session, which needs no transaction.
    pub fn open_local(&mut self, session: SessionId) {
        if self.sessions.insert(session, Default::default()).is_none() {
            self.local.insert(session);
        }
    }

    /// Registers `session` as local unless it is already open.
    pub fn register_local_session(&mut self, session: SessionId) {
        if !self.sessions.contains_key(&session) {
            self.open_local(session);
        }
    }

    /// Closes a local session. It has no ephemerals, so this needs no transaction.
    pub fn close_local(&mut self, session: SessionId) {
        if self.local.remove(&session) {
            self.sessions.remove(&session);
        }
    }

    /// Consumes a zxid without any effect, for a request that failed for a reason outside the tree.
    pub fn skip(&mut self, stamp: Stamp) {
        self.begin(stamp);
    }

    /// Executes a write with the given permissions.
    pub fn write_as(&mut self, op: &Op, stamp: Stamp, rights: AccessContext<'_>) -> OpResult {
        let (Ok(result) | Err(result)) = self.write_if(op, stamp, rights, |_| true);
        result
    }

    /// Executes a write if its result satisfies `is_wanted`. Otherwise rolls it back and returns
    /// the result as `Err`.
    pub(crate) fn write_if(
        &mut self,
        op: &Op,
        stamp: Stamp,
        rights: AccessContext<'_>,
        is_wanted: impl FnOnce(&OpResult) -> bool,
    ) -> Result<OpResult, OpResult> {
        self.begin(stamp);
        let closes = *op == Op::CloseSession && self.has_session(stamp.session);
        let result = match closes {
            true => Ok(Reply::Closed),
            false => self.execute(op, stamp, rights),
        };
        if !is_wanted(&result) {
            self.roll_back();
            return Err(result);
        }
        match closes {
            true => self.close_session(stamp),
            false => self.commit(),
        }
        Ok(result)
    }

    /// Rolls back all transactions after `mark`. Panics unless `keep_journal` was called.
    pub fn roll_back_to(&mut self, mark: Mark) {
        let journal = self.journal.as_mut().expect("the journal is enabled");
        self.undo = journal.split_off(mark.length);
        self.roll_back();
        self.last_zxid = mark.last_zxid;
    }

    /// Commits the current transaction's changes.
    fn commit(&mut self) {
        match &mut self.journal {
            Some(journal) => journal.append(&mut self.undo),
            None => self.undo.clear(),
        }
    }

    /// The result that [`write_as`](Model::write_as) would return, without changing the tree.
    pub fn probe_as(&mut self, op: &Op, stamp: Stamp, rights: AccessContext<'_>) -> OpResult {
        self.begin(stamp);
        let result = self.execute(op, stamp, rights);
        self.roll_back();
        result
    }

    /// Executes a write inside the current transaction. Does not close the session for a
    /// `CloseSession`, which is left to the caller.
    fn execute(&mut self, op: &Op, stamp: Stamp, rights: AccessContext<'_>) -> OpResult {
        // The leader's own requests have no session.
        if stamp.session != SessionId::NONE && !self.has_session(stamp.session) {
            return Err(ErrorCode::SessionExpired);
        }
        match op {
            Op::Multi { ops } => self.multi(ops, stamp, rights),
            Op::CloseSession => Ok(Reply::Closed),
            _ => self.execute_single(op, stamp, rights),
        }
    }

    /// Starts a transaction: advances the last zxid and clears the previous transaction's state.
    fn begin(&mut self, stamp: Stamp) {
        assert!(
            !zabsim_types::DEBUG_ASSERTIONS || stamp.zxid >= self.last_zxid,
            "{} after {}",
            stamp.zxid,
            self.last_zxid
        );
        self.last_zxid = stamp.zxid;
        self.triggers.clear();
        self.undo.clear();
        self.counts_before.clear();
    }

    /// Executes a multi atomically, rolling back earlier operations if one fails.
    fn multi(&mut self, ops: &[Op], stamp: Stamp, rights: AccessContext<'_>) -> OpResult {
        if !ops.iter().all(is_valid_in_multi) {
            // ZooKeeper cannot parse such a request, but still assigns it a zxid.
            return Err(ErrorCode::MarshallingError);
        }
        let mut results = Vec::with_capacity(ops.len());
        for op in ops {
            match self.execute_single(op, stamp, rights) {
                Ok(reply) => results.push(reply),
                Err(error) => {
                    self.roll_back();
                    let mut errors = vec![ErrorCode::Ok; results.len()];
                    errors.push(error);
                    errors.resize(ops.len(), ErrorCode::RuntimeInconsistency);
                    return Ok(Reply::MultiFailed { errors });
                }
            }
        }
        Ok(Reply::Multi { results })
    }

    /// Executes one write that is not a multi. Returns `Unimplemented` for other requests.
    fn execute_single(&mut self, op: &Op, stamp: Stamp, rights: AccessContext<'_>) -> OpResult {
        match op {
            Op::Create {
                path,
                data,
                mode,
                with_stat,
                acl,
            } => {
                let reply = self.create(path, data, *mode, acl, stamp, rights)?;
                let with_stat = *with_stat || mode.replies_with_stat();
                Ok(match reply {
                    Reply::Created { path, .. } if !with_stat => {
                        Reply::Created { path, stat: None }
                    }
                    reply => reply,
                })
            }
            Op::Delete { path, version } => self.delete(path, *version, stamp, rights),
            Op::SetData {
                path,
                data,
                version,
            } => self.set_data(path, data, *version, stamp, rights),
            Op::Check { path, version } => self.check(path, *version, rights),
            Op::SetAcl { path, acl, version } => self.set_acl(path, acl, *version, stamp, rights),
            Op::DeleteContainer { path } => self.delete_container(path, stamp, rights),
            Op::Reconfig { .. } => self.reconfig(op, stamp, rights),
            _ => Err(ErrorCode::Unimplemented),
        }
    }

    fn create(
        &mut self,
        requested: &ZPath,
        data: &Data,
        mode: CreateMode,
        acl: &Acl,
        stamp: Stamp,
        rights: AccessContext<'_>,
    ) -> OpResult {
        let life = self.life_of(mode)?;
        if mode.is_ephemeral() && self.is_local(stamp.session) {
            return Err(ErrorCode::EphemeralOnLocalSession);
        }
        let parent_path = prefix_before_last_slash(requested)?;
        let acl = normalize_acl(acl, rights.ids, self.access)?;
        let parent = self.node(parent_path)?;
        self.check_permission(parent, Perms::CREATE, rights)?;
        let path: ZPath = if mode.is_sequential() {
            let first = self.settings().first_sequence;
            with_sequence_number(requested, first.wrapping_add(parent.creates))
        } else {
            requested.clone()
        };
        validate(&path).map_err(|_| ErrorCode::BadArguments)?;
        if self.nodes.contains_key(&path) {
            return Err(ErrorCode::NodeExists);
        }
        if parent.owner != SessionId::NONE {
            return Err(ErrorCode::NoChildrenForEphemerals);
        }
        let bytes = data.as_ref().map_or(0, |bytes| bytes.len() as i64);
        self.validate_quota(&path, data)?;
        self.check_quota(&path, bytes, 1, rights.as_of)?;
        let owner = if mode.is_ephemeral() {
            stamp.session
        } else {
            SessionId::NONE
        };
        let mut node = Node::new(data.clone(), owner, stamp.zxid, stamp.time_ms);
        (node.acl, node.life) = (acl, life);
        let stat = Some(node.stat());
        self.insert(path.clone(), node, stamp.zxid);
        self.update_quota_on_create(&path, bytes);
        Ok(Reply::Created { path, stat })
    }

    /// Validates a create mode, and returns whether it creates a container, a TTL node or neither.
    fn life_of(&self, mode: CreateMode) -> Result<Life, ErrorCode> {
        match mode {
            CreateMode::Invalid { .. } => Err(ErrorCode::BadArguments),
            CreateMode::Container | CreateMode::ContainerSequential => Ok(Life::Container),
            CreateMode::PersistentWithTtl { ttl_ms }
            | CreateMode::PersistentSequentialWithTtl { ttl_ms } => {
                if !self.settings.extended_types {
                    Err(ErrorCode::Unimplemented)
                } else if (1..=CreateMode::MAX_TTL_MS).contains(&ttl_ms) {
                    Ok(Life::Ttl(ttl_ms))
                } else {
                    Err(ErrorCode::BadArguments)
                }
            }
            _ => Ok(Life::Unbound),
        }
    }

    fn delete(
        &mut self,
        path: &ZPath,
        version: i32,
        stamp: Stamp,
        rights: AccessContext<'_>,
    ) -> OpResult {
        let parent_path = parent_of_deletable(self, path)?;
        let parent = self.node(parent_path)?;
        self.check_permission(parent, Perms::DELETE, rights)?;
        let node = self.nodes.get(path).ok_or(ErrorCode::NoNode)?;
        check_version(node.version, version)?;
        if node.has_children_at(rights.as_of) {
            return Err(ErrorCode::NotEmpty);
        }
        self.remove(path, stamp);
        Ok(Reply::Deleted)
    }

    /// Executes `deleteContainer`, with which the leader removes empty containers and expired TTL
    /// nodes.
    fn delete_container(
        &mut self,
        path: &ZPath,
        stamp: Stamp,
        rights: AccessContext<'_>,
    ) -> OpResult {
        // The server that receives the request closes the connection, so no result is legal.
        if stamp.session != SessionId::NONE && !self.settings.may_lack(RejectsDeleteContainer) {
            return Err(ErrorCode::ConnectionLoss);
        }
        let parent_path = parent_of_deletable(self, path)?;
        let node = self.nodes.get(path).ok_or(ErrorCode::NoNode)?;
        if node.has_children_at(rights.as_of) {
            return Err(ErrorCode::NotEmpty);
        }
        if node.owner != SessionId::NONE {
            return Err(ErrorCode::BadVersion);
        }
        if stamp.session != SessionId::NONE && self.settings.guard_delete_container {
            if node.life == Life::Unbound {
                return Err(ErrorCode::BadArguments);
            }
            self.check_permission(self.node(parent_path)?, Perms::DELETE, rights)?;
        }
        self.remove(path, stamp);
        Ok(Reply::Deleted)
    }

    fn set_data(
        &mut self,
        path: &ZPath,
        data: &Data,
        version: i32,
        stamp: Stamp,
        rights: AccessContext<'_>,
    ) -> OpResult {
        let node = self.valid_node(path)?;
        self.check_permission(node, Perms::WRITE, rights)?;
        let length = |data: &Data| data.as_ref().map_or(0, |bytes| bytes.len() as i64);
        let bytes_added = length(data) - length(&node.data);
        self.validate_quota(path, data)?;
        self.check_quota(path, bytes_added, 0, rights.as_of)?;
        check_version(node.version, version)?;
        let next = self.version_after(node.version);
        let stat = self.replace_data(path, data, next, stamp);
        self.add_quota_usage(path, bytes_added, 0);
        Ok(Reply::Set { stat })
    }

    /// Replaces the data of an existing node.
    fn replace_data(
        &mut self,
        path: &ZPath,
        data: &Data,
        version: i32,
        stamp: Stamp,
    ) -> zabsim_types::Stat {
        let node = self.nodes.get_mut(path).expect("the node was looked up");
        self.undo.push(Undo::Set {
            path: path.clone(),
            data: std::mem::replace(&mut node.data, data.clone()),
            version: std::mem::replace(&mut node.version, version),
            mzxid: node.mzxid,
            mtime: node.mtime,
        });
        node.mzxid = stamp.zxid;
        node.mtime = stamp.time_ms;
        let (stat, acl) = (node.stat(), node.acl.clone());
        self.trigger(
            WatchList::Data,
            WatchKind::NodeDataChanged,
            path.clone(),
            acl,
        );
        stat
    }

    fn set_acl(
        &mut self,
        path: &ZPath,
        requested: &Acl,
        version: i32,
        stamp: Stamp,
        rights: AccessContext<'_>,
    ) -> OpResult {
        validate(path).map_err(|_| ErrorCode::BadArguments)?;
        let rewind = rewinds_to(requested);
        let acl = match rewind {
            Some(_) => Acl::OPEN,
            None => normalize_acl(requested, rights.ids, self.access)?,
        };
        let node = self.node(path)?;
        self.check_permission(node, Perms::ADMIN, rights)?;
        check_version(node.aversion, version)?;
        let next = self.version_after(node.aversion);
        let node = self.nodes.get_mut(path).expect("the node was looked up");
        let aversion = std::mem::replace(&mut node.aversion, next);
        let former = std::mem::replace(&mut node.acl, acl);
        node.former_acls.push((stamp.zxid, former));
        self.has_former_states = true;
        self.undo.push(Undo::SetAcl {
            path: path.clone(),
            aversion,
        });
        if let Some(next_sequence) = rewind {
            node.aversion = 0;
            self.undo.push(Undo::ResetCounters {
                path: path.clone(),
                version: std::mem::take(&mut node.version),
                creates: std::mem::replace(&mut node.creates, next_sequence),
            });
        }
        let stat = node.stat();
        Ok(Reply::AclSet { stat })
    }

    /// Executes the version check of a multi.
    fn check(&self, path: &ZPath, version: i32, rights: AccessContext<'_>) -> OpResult {
        let node = self.valid_node(path)?;
        self.check_permission(node, Perms::READ, rights)?;
        check_version(node.version, version)?;
        Ok(Reply::Checked)
    }

    /// Looks up a node. The path is validated only on a miss, because an existing node's path is
    /// valid.
    fn valid_node(&self, path: &ZPath) -> Result<&Node, ErrorCode> {
        match self.nodes.get(path) {
            Some(node) => Ok(node),
            None if validate(path).is_ok() => Err(ErrorCode::NoNode),
            None => Err(ErrorCode::BadArguments),
        }
    }

    /// Executes a reconfig. The model cannot know whether the new members have a quorum or another
    /// reconfig is in progress, so it assumes that neither prevents the change.
    fn reconfig(&mut self, op: &Op, stamp: Stamp, rights: AccessContext<'_>) -> OpResult {
        let Op::Reconfig {
            joining,
            leaving,
            new_members,
            from_config,
        } = op
        else {
            return Err(ErrorCode::Unimplemented);
        };
        if !self.settings.reconfig_enabled {
            return Err(ErrorCode::ReconfigDisabled);
        }
        if self.settings.first_configuration.is_none() {
            // A standalone server has no members to change.
            return Err(ErrorCode::Unimplemented);
        }
        let path: ZPath = CONFIG_NODE.into();
        let before = Configuration::from_node_data(&self.node(&path)?.data);
        if *from_config != -1 && *from_config != before.version() {
            return Err(ErrorCode::BadVersion);
        }
        let next = before.apply(&Change {
            joining: joining.as_deref(),
            leaving: leaving.as_deref(),
            new_members: new_members.as_deref(),
        });
        if let Err(ConfigError::BeforeAclCheck(code)) = next {
            return Err(code);
        }
        self.check_permission(self.node(&path)?, Perms::WRITE, rights)?;
        let next = next.or(Err(ErrorCode::BadArguments))?;
        let data: Data = Some(next.to_node(stamp.zxid));
        // ZooKeeper sets the node's data version to −1. The configuration's own version is part of
        // its text.
        let stat = self.replace_data(&path, &data, -1, stamp);
        Ok(Reply::Reconfigured { data, stat })
    }
}

/// Whether a server can parse `op` as part of a multi.
fn is_valid_in_multi(op: &Op) -> bool {
    match op {
        // ZooKeeper cannot parse unknown flags, or TTL flags without a TTL.
        Op::Create { mode, .. } => !matches!(mode, CreateMode::Invalid { ttl_ms: None, .. }),
        Op::Delete { .. } | Op::SetData { .. } | Op::Check { .. } => true,
        _ => false,
    }
}

/// The parent as create and delete compute it: the text before the last slash. The path is not
/// fully validated yet, so `/a//b` has the nonexistent parent `/a/`.
fn prefix_before_last_slash(path: &str) -> Result<&str, ErrorCode> {
    if path.as_bytes().contains(&0) {
        return Err(ErrorCode::BadArguments);
    }
    match last_slash(path) {
        Some(at) => Ok(&path[..at]),
        None => Err(ErrorCode::BadArguments),
    }
}

/// Like `prefix_before_last_slash`, but rejects the root and ZooKeeper's own nodes, which cannot be
/// deleted.
fn parent_of_deletable<'p>(model: &Model, path: &'p str) -> Result<&'p str, ErrorCode> {
    let parent = prefix_before_last_slash(path)?;
    let is_initial = matches!(path, "/" | "/zookeeper" | "/zookeeper/quota")
        || path == CONFIG_NODE && model.has_config_node();
    if is_initial {
        return Err(ErrorCode::BadArguments);
    }
    Ok(parent)
}

/// The index of the last slash. Names are short, so a plain scan is fastest.
fn last_slash(path: &str) -> Option<usize> {
    path.bytes().rposition(|byte| byte == b'/')
}

/// Splits a valid path other than the root into parent and name.
fn split(path: &str) -> (&str, &str) {
    let at = last_slash(path).expect("a valid path contains a slash");
    (if at == 0 { "/" } else { &path[..at] }, &path[at + 1..])
}

/// Checks an expected version, where −1 matches any version. Before ZooKeeper 3.10, a node's
/// version can wrap around to −1, but a request cannot require exactly that version.
fn check_version(actual: i32, wanted: i32) -> Result<(), ErrorCode> {
    if wanted == -1 || wanted == actual {
        Ok(())
    } else {
        Err(ErrorCode::BadVersion)
    }
}

/// Appends a sequence number, zero-padded to ten characters.
fn with_sequence_number(requested: &str, number: i32) -> ZPath {
    let Ok(mut remaining) = u32::try_from(number) else {
        return format!("{requested}{number:010}").into();
    };
    let mut digits = [b'0'; 10];
    for digit in digits.iter_mut().rev() {
        *digit += (remaining % 10) as u8;
        remaining /= 10;
    }
    let mut name = String::with_capacity(requested.len() + digits.len());
    name.push_str(requested);
    name.push_str(str::from_utf8(&digits).expect("digits are valid UTF-8"));
    name.into()
}
