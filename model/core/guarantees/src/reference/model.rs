//! The reference model's state, and the reads on that state. The `change` module has the writes.
//!
//! Most reads check only that the node exists and that its ACL allows them.

use super::acl::{self, AccessContext, grants};
use super::config::{Configuration, is_same_configuration};
use super::settings::Settings;
use super::tree::{Life, Node, Nodes};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use zabsim_collections::{Lookup, LookupSet};
use zabsim_types::access::AccessControl;
use zabsim_types::release::{Change, MULTI_READ_BYTES_MAX, MULTI_READ_OPS_MAX, Release};
use zabsim_types::{
    Acl, CONFIG_NODE, Data, ErrorCode, Op, OpResult, Perms, Reply, SessionId, WatchKind, ZPath,
    Zxid,
};

/// One of ZooKeeper's two lists of watches.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum WatchList {
    /// Watches set by `getData` and `exists`.
    Data,
    /// Watches set by `getChildren`.
    Child,
}

/// A change that fires the watches of one list at one path.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Trigger {
    /// The list whose watches fire.
    pub list: WatchList,
    /// The type of the event.
    pub kind: WatchKind,
    /// The path of the event.
    pub path: ZPath,
    /// The node's ACL. Watchers without read permission get no event.
    pub acl: Acl,
}

/// The header of a transaction.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Stamp {
    /// The requesting session, or `NONE` if the servers generated the transaction.
    pub session: SessionId,
    /// The transaction's zxid.
    pub zxid: Zxid,
    /// The leader's clock, in milliseconds.
    pub time_ms: i64,
}

/// The state after some prefix of the committed log.
#[derive(Clone, Debug)]
pub struct Model {
    pub(super) settings: Settings,
    /// The release of the leader, which executes the writes. It is one of `settings.releases`.
    pub(crate) release: Release,
    pub(super) nodes: Nodes,
    /// Open sessions and the ephemerals of each.
    pub(super) sessions: BTreeMap<SessionId, BTreeSet<ZPath>>,
    /// The open sessions that are local: known only to one server, and absent from the log.
    pub(super) local: LookupSet<SessionId>,
    /// The containers and TTL nodes, which the leader removes automatically in a periodic *sweep*.
    pub(super) sweep_candidates: BTreeMap<ZPath, Life>,
    /// The paths with a quota.
    pub(super) limited: BTreeSet<ZPath>,
    /// For each quota that the current transaction has changed, the data of its stats node before
    /// the transaction.
    pub(super) counts_before: Lookup<ZPath, Data>,
    /// For each enforced quota, the latest transactions that have changed its usage, the oldest
    /// first. Each has the data of the stats node before it.
    pub(super) former_counts: Lookup<ZPath, VecDeque<(Zxid, Data)>>,
    pub(super) last_zxid: Zxid,
    /// The last transaction of the initial tree, or zero if the model started empty.
    pub(super) initial_zxid: Zxid,
    /// The sessions that were open in the initial tree.
    pub(super) initial_sessions: Vec<SessionId>,
    /// The watch triggers of the last transaction.
    pub(super) triggers: Vec<Trigger>,
    /// Whether any ACL was replaced, any session's end deleted a node, or the usage of an enforced
    /// quota changed. While this is false, `former_states` has nothing to find and returns
    /// immediately.
    pub(super) has_former_states: bool,
    /// Whether a leader that lags in applying transactions may use a quota's former usage, and a
    /// former ACL if its release does.
    pub(crate) may_lag: bool,
    /// Whether ACLs are enforced, and which schemes they may use.
    pub(crate) access: AccessControl,
    /// The entries that undo the current transaction.
    pub(super) undo: Vec<Undo>,
    /// The entries that undo earlier transactions, or `None` if journaling is off.
    pub(super) journal: Option<Vec<Undo>>,
}

/// A position in the journal to which the model can roll back.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Mark {
    /// The number of entries in the journal.
    pub(super) length: usize,
    pub(super) last_zxid: Zxid,
}

/// One change, with the previous values that are needed to undo it.
#[derive(Clone, Debug)]
pub(super) enum Undo {
    /// A node was created.
    Create {
        path: ZPath,
        /// The parent's previous pzxid.
        pzxid: Zxid,
    },
    /// A node was deleted.
    Delete {
        path: ZPath,
        node: Box<Node>,
        /// The parent's previous pzxid.
        pzxid: Zxid,
        /// The parent's previous value of `Node::last_ephemeral_cleanup`.
        last_ephemeral_cleanup: Zxid,
    },
    /// A node's data was replaced.
    Set {
        path: ZPath,
        data: Data,
        version: i32,
        mzxid: Zxid,
        mtime: i64,
    },
    /// A node's ACL was replaced. The previous ACL is the last entry of `Node::former_acls`.
    SetAcl {
        path: ZPath,
        aversion: i32,
    },
    /// A special setACL reset the node's version and sequence counter (see `rewind`).
    ResetCounters {
        path: ZPath,
        version: i32,
        creates: i32,
    },
    /// The usage counts in a quota's stats node changed.
    QuotaCounts {
        path: ZPath,
        data: Data,
    },
    /// This path lost its quota, because its limits node was deleted.
    QuotaRemoved(ZPath),
    /// This path got a quota, because its limits node was created.
    QuotaAdded(ZPath),
    /// A local session became global.
    SessionUpgraded(SessionId),
    SessionOpened(SessionId),
    SessionClosed(SessionId),
}

impl Default for Model {
    fn default() -> Model {
        Model::new()
    }
}

impl Model {
    /// An initial database: the root and ZooKeeper's own nodes, all at zxid 0.
    pub fn new() -> Model {
        Model::with(Settings::default())
    }

    /// An initial database with the given settings.
    pub fn with(settings: Settings) -> Model {
        let mut nodes = Nodes::default();
        let plain = || Node::new(Some(Arc::from([])), SessionId::NONE, Zxid::ZERO, 0);
        let with_children = |names: &[&str]| Node {
            children: names.iter().map(|name| Arc::from(*name)).collect(),
            ..plain()
        };
        nodes.insert("/".into(), with_children(&["zookeeper"]));
        nodes.insert("/zookeeper".into(), with_children(&["config", "quota"]));
        nodes.insert("/zookeeper/quota".into(), plain());
        // As in ZooKeeper, the configuration node is read-only and has aversion −1.
        let first = settings.first_configuration.as_deref();
        let data: Data = Some(first.unwrap_or_default().as_bytes().into());
        let config = Node {
            aversion: -1,
            acl: Acl::one(Perms::READ, "world", "anyone"),
            // The servers write the initial configuration as a reconfig would, with version −1.
            version: if first.is_some() { -1 } else { 0 },
            mzxid: Zxid(Configuration::from_node_data(&data).version() as u64),
            data,
            ..plain()
        };
        nodes.insert(CONFIG_NODE.into(), config);
        Model {
            release: *settings.releases.last().unwrap_or(&Release::LATEST),
            settings,
            nodes,
            sessions: BTreeMap::new(),
            local: LookupSet::new(),
            sweep_candidates: BTreeMap::new(),
            limited: BTreeSet::new(),
            counts_before: Lookup::new(),
            former_counts: Lookup::new(),
            last_zxid: Zxid::ZERO,
            initial_zxid: Zxid::ZERO,
            initial_sessions: Vec::new(),
            triggers: Vec::new(),
            has_former_states: false,
            may_lag: true,
            access: AccessControl::default(),
            undo: Vec::new(),
            journal: None,
        }
    }

    /// Whether the tree has the servers' own configuration node. In ZooKeeper 3.4, a client can
    /// create an ordinary node with that path.
    pub(crate) fn has_config_node(&self) -> bool {
        self.node(CONFIG_NODE)
            .is_ok_and(|node| node.czxid == Zxid::ZERO)
    }

    /// Removes the servers' own configuration node, which ZooKeeper 3.4 lacks.
    pub(crate) fn remove_config_node(&mut self) {
        if self.has_config_node()
            && let Some(parent) = self.nodes.get_mut("/zookeeper")
        {
            parent.children.remove("config");
            self.nodes.remove(CONFIG_NODE);
        }
    }

    /// Starts journaling, so that transactions can be rolled back.
    pub fn keep_journal(&mut self) {
        self.journal.get_or_insert_default();
    }

    /// Stops journaling.
    pub fn stop_journal(&mut self) {
        self.journal = None;
    }

    /// Discards the journal's entries, which makes all changes so far final.
    pub(crate) fn clear_journal(&mut self) {
        if let Some(journal) = &mut self.journal {
            journal.clear();
        }
    }

    /// The current journal position, for `roll_back_to`.
    pub fn mark(&self) -> Mark {
        Mark {
            length: self.journal.as_ref().map_or(0, Vec::len),
            last_zxid: self.last_zxid,
        }
    }

    /// The server configuration that the model uses.
    pub fn settings(&self) -> &Settings {
        &self.settings
    }

    /// The zxid of the last transaction.
    pub fn last_zxid(&self) -> Zxid {
        self.last_zxid
    }

    /// The last transaction's watch triggers, in ZooKeeper's order. For a closeSession, that order
    /// is unspecified.
    pub fn triggers(&self) -> &[Trigger] {
        &self.triggers
    }

    /// Whether the session is open.
    pub fn has_session(&self, session: SessionId) -> bool {
        self.sessions.contains_key(&session)
    }

    /// Whether the session is open and local.
    pub fn is_local(&self, session: SessionId) -> bool {
        self.local.contains(&session)
    }

    /// The ephemerals of a session, sorted.
    pub fn ephemerals(&self, session: SessionId) -> impl Iterator<Item = &ZPath> {
        self.sessions.get(&session).into_iter().flatten()
    }

    /// The zxid that created the node, or `None` if it does not exist.
    pub fn created_by(&self, path: &str) -> Option<Zxid> {
        self.node(path).ok().map(|node| node.czxid)
    }

    /// The node's creation zxid and number of children ever created, or `None` if it does not
    /// exist.
    pub fn creates(&self, path: &str) -> Option<(Zxid, i32)> {
        self.node(path).ok().map(|node| (node.czxid, node.creates))
    }

    /// The node's creation zxid and data version, or `None` if it does not exist.
    pub fn version(&self, path: &str) -> Option<(Zxid, i32)> {
        self.node(path).ok().map(|node| (node.czxid, node.version))
    }

    /// The node's modification time in milliseconds, or `None` if it does not exist.
    pub(crate) fn mtime(&self, path: &str) -> Option<i64> {
        self.node(path).ok().map(|node| node.mtime)
    }

    /// The node's ephemeral owner, or `None` if it does not exist. The owner of a non-ephemeral
    /// node is `SessionId::NONE`.
    pub fn owner_of(&self, path: &str) -> Option<SessionId> {
        self.node(path).ok().map(|node| node.owner)
    }

    /// Whether the node is a container or TTL node, or `None` if it does not exist.
    pub fn life_of_node(&self, path: &str) -> Option<Life> {
        self.node(path).ok().map(|node| node.life)
    }

    /// The sorted names of the node's children, or `None` if it does not exist.
    pub fn children(&self, path: &str) -> Option<impl Iterator<Item = &Arc<str>>> {
        self.node(path).ok().map(|node| node.children.iter())
    }

    /// The node's mzxid and pzxid, which `setWatches` compares, or `None` if it does not exist.
    pub fn last_changes(&self, path: &str) -> Option<(Zxid, Zxid)> {
        self.node(path).ok().map(|node| (node.mzxid, node.pzxid))
    }

    /// The childless nodes that the leader's sweep would remove at `now_ms`. The list starts with
    /// the containers that have had a child or were unused for too long, and continues with the
    /// expired TTL nodes. The leader removes each node with a `deleteContainer` of session `NONE`.
    pub fn swept_at(&self, now_ms: i64) -> Vec<ZPath> {
        let unused_ms = i64::from(self.settings.unused_container_ms);
        let is_removable = |path: &ZPath, life: &Life| {
            let node = &self.nodes[path];
            let idle_ms = now_ms - node.mtime;
            node.children.is_empty()
                && match life {
                    Life::Unbound => false,
                    Life::Container => node.creates > 0 || unused_ms > 0 && idle_ms > unused_ms,
                    Life::Ttl(ms) => idle_ms > *ms,
                }
        };
        let (mut containers, mut expired) = (Vec::new(), Vec::new());
        for (path, life) in self
            .sweep_candidates
            .iter()
            .filter(|(path, life)| is_removable(path, life))
        {
            match life {
                Life::Container => containers.push(path.clone()),
                _ => expired.push(path.clone()),
            }
        }
        containers.append(&mut expired);
        containers
    }

    /// The first time at which the node at `path` is old enough for a sweep, even if it is a
    /// container that has never had a child.
    pub fn earliest_sweep_ms(&self, path: &str) -> i64 {
        let age_ms = i64::from(self.settings.unused_container_ms) + 1;
        self.mtime(path).unwrap_or(0).saturating_add(age_ms)
    }

    /// Whether a future sweep could remove a node if the tree does not change.
    pub fn has_sweepable(&self) -> bool {
        !self.sweep_candidates.is_empty() && !self.swept_at(i64::MAX).is_empty()
    }

    /// The earlier zxids at which `op` could have had a different result on a leader that lags in
    /// applying transactions, newest first. Includes the zxid just before each change to the ACL
    /// or the quota that `op` is checked against. For a delete, also includes the zxid just before
    /// the last closeSession that removed children of the node.
    pub fn former_states(&self, op: &Op) -> Vec<Zxid> {
        if !self.has_former_states {
            return Vec::new();
        }
        let mut states = BTreeSet::new();
        self.collect_former(op, &mut states);
        states.into_iter().rev().collect()
    }

    /// Adds the result of `former_states` for `op` to `states`.
    fn collect_former(&self, op: &Op, states: &mut BTreeSet<Zxid>) {
        let acl_path = match op {
            Op::Create { path, .. } | Op::Delete { path, .. } | Op::DeleteContainer { path } => {
                path.rfind('/').map(|at| &path[..at])
            }
            Op::SetData { path, .. } | Op::SetAcl { path, .. } | Op::Check { path, .. } => {
                Some(&**path)
            }
            Op::Reconfig { .. } => Some(CONFIG_NODE),
            Op::Multi { ops } => {
                ops.iter().for_each(|op| self.collect_former(op, states));
                None
            }
            _ => None,
        };
        if let Op::Delete { path, .. } | Op::DeleteContainer { path } = op
            && let Ok(node) = self.node(path)
            && node.last_ephemeral_cleanup > Zxid::ZERO
        {
            states.insert(Zxid(node.last_ephemeral_cleanup.0 - 1));
        }
        if let Op::Create { path, .. } | Op::SetData { path, .. } = op {
            states.extend(
                self.former_usages(path)
                    .map(|(changed, _)| Zxid(changed.0 - 1)),
            );
        }
        if let Some(node) = acl_path.and_then(|path| self.node(path).ok()) {
            let former = node.former_acls.iter();
            states.extend(former.map(|(replaced, _)| Zxid(replaced.0 - 1)));
        }
    }

    /// Executes a read on the current state, for an unauthenticated connection.
    pub fn read(&self, op: &Op) -> OpResult {
        self.read_as(op, SessionId::NONE, AccessContext::default())
    }

    /// Executes a read on the current state with the given permissions. The caller handles requests
    /// that concern watches or authentication.
    pub fn read_as(&self, op: &Op, session: SessionId, rights: AccessContext<'_>) -> OpResult {
        match op {
            Op::GetData { path, .. } => {
                let node = self.readable_node(path, rights)?;
                Ok(Reply::Data {
                    data: node.data.clone(),
                    stat: node.stat(),
                })
            }
            Op::Exists { path, .. } => {
                // ZooKeeper's `exists` rejects a path only if it contains a NUL character, and then
                // sets no watch.
                if path.contains('\0') {
                    return Err(ErrorCode::BadArguments);
                }
                let stat = self.readable_node(path, rights)?.stat();
                Ok(Reply::Exists { stat })
            }
            Op::GetChildren {
                path, with_stat, ..
            } => {
                let node = self.readable_node(path, rights)?;
                Ok(Reply::Children {
                    names: node.children.iter().cloned().collect(),
                    stat: with_stat.then(|| node.stat()),
                })
            }
            Op::GetAcl { path } => {
                let node = self.node(path)?;
                self.check_permission(node, Perms::READ.and(Perms::ADMIN), rights)?;
                let acl = match self.check_permission(node, Perms::ADMIN, rights) {
                    Ok(()) => node.acl.clone(),
                    Err(_) => acl::masked(&node.acl),
                };
                let stat = node.stat();
                Ok(Reply::Acl { acl, stat })
            }
            Op::GetAllChildrenNumber { path } => {
                self.readable_node(path, rights)?;
                // Start at −1, because the node itself does not count.
                let mut number = -1;
                self.each_at_or_below(path, |_| number += 1);
                Ok(Reply::ChildrenNumber { number })
            }
            Op::GetEphemerals { prefix } => {
                let session_ephemerals = self.ephemerals(session);
                let within = |path: &&ZPath| path.starts_with(&**prefix);
                let paths = session_ephemerals.filter(within).cloned().collect();
                Ok(Reply::Ephemerals { paths })
            }
            Op::MultiRead { ops } => {
                let allowed = |op: &Op| matches!(op, Op::GetData { .. } | Op::GetChildren { .. });
                if !ops.iter().all(allowed) {
                    return Err(ErrorCode::MarshallingError);
                }
                let is_limited = self.settings.may_have(Change::LimitsMultiRead);
                if is_limited && ops.len() > MULTI_READ_OPS_MAX {
                    return Err(ErrorCode::BadArguments);
                }
                let read = |op| self.read_as(op, session, rights);
                let results: Vec<OpResult> = ops.iter().map(read).collect();
                let bytes: usize = results.iter().flatten().map(content_bytes).sum();
                match is_limited && bytes > MULTI_READ_BYTES_MAX {
                    true => Err(ErrorCode::BadArguments),
                    false => Ok(Reply::MultiRead { results }),
                }
            }
            Op::WhoAmI => {
                let ids = acl::who_am_i(rights.ids);
                Ok(Reply::Identities { ids })
            }
            Op::AddWatch { .. } => Ok(Reply::WatchAdded),
            Op::Sync { path, .. } => Ok(Reply::Synced { path: path.clone() }),
            // Since 3.9.3, a `check` outside a multi also gets this error (ZOOKEEPER-2623).
            _ => Err(ErrorCode::Unimplemented),
        }
    }

    /// Whether `read` would return `observed`. Avoids building large replies.
    pub fn read_matches(&self, op: &Op, observed: Result<&Reply, ErrorCode>) -> bool {
        self.read_as_matches(op, SessionId::NONE, AccessContext::default(), observed)
    }

    /// Whether `read_as` would return `observed`. Avoids building large replies.
    pub fn read_as_matches(
        &self,
        op: &Op,
        session: SessionId,
        rights: AccessContext<'_>,
        observed: Result<&Reply, ErrorCode>,
    ) -> bool {
        if self.matches_read_result(op, session, rights, observed) {
            return true;
        }
        let adjusted = observed
            .ok()
            .and_then(|reply| self.like_config_node(op, reply));
        adjusted.is_some_and(|reply| self.matches_read_result(op, session, rights, Ok(&reply)))
    }

    /// For a read of the configuration node, a copy of `reply` with the model's `mtime` and order
    /// of lines, and otherwise `None`. Both are unpredictable, because each ZooKeeper server
    /// rewrites the node whenever it finds a leader.
    fn like_config_node(&self, op: &Op, reply: &Reply) -> Option<Reply> {
        let mtime = self.mtime(op.path().filter(|path| &***path == CONFIG_NODE)?)?;
        let mut reply = reply.clone();
        if let (Reply::Data { data, .. }, Ok(node)) = (&mut reply, self.node(CONFIG_NODE))
            && is_same_configuration(data, &node.data)
        {
            data.clone_from(&node.data);
        }
        match &mut reply {
            Reply::Data { stat, .. }
            | Reply::Exists { stat }
            | Reply::Acl { stat, .. }
            | Reply::Children {
                stat: Some(stat), ..
            } => stat.mtime = mtime,
            _ => return None,
        }
        Some(reply)
    }

    /// Whether the read's result equals `observed`, ignoring orders that ZooKeeper leaves
    /// unspecified.
    fn matches_read_result(
        &self,
        op: &Op,
        session: SessionId,
        rights: AccessContext<'_>,
        observed: Result<&Reply, ErrorCode>,
    ) -> bool {
        match (op, observed) {
            (
                Op::GetChildren {
                    path, with_stat, ..
                },
                Ok(Reply::Children { names, stat }),
            ) => self.readable_node(path, rights).is_ok_and(|node| {
                node.children.len() == names.len()
                    && node.children.iter().eq(names.iter())
                    && *stat == with_stat.then(|| node.stat())
            }),
            (Op::GetData { path, .. }, Ok(Reply::Data { data, stat })) => self
                .readable_node(path, rights)
                .is_ok_and(|node| node.data == *data && node.stat() == *stat),
            _ => match (self.read_as(op, session, rights), observed) {
                (
                    Ok(Reply::Acl {
                        acl: expected,
                        stat: expected_stat,
                    }),
                    Ok(Reply::Acl { acl: given, stat }),
                ) => acl::is_same(&expected, given) && expected_stat == *stat,
                (Ok(Reply::Identities { ids: expected }), Ok(Reply::Identities { ids })) => {
                    acl::is_same_identities(&expected, ids)
                }
                // The limits are exceeded, but the server may run a release without them.
                (Err(ErrorCode::BadArguments), Ok(Reply::MultiRead { results })) => {
                    let read = |op| self.read_as(op, session, rights);
                    self.settings.may_lack(Change::LimitsMultiRead)
                        && matches!(op, Op::MultiRead { ops }
                            if ops.iter().map(read).eq(results.iter().cloned()))
                }
                (Ok(expected), Ok(observed)) => expected == *observed,
                (Err(expected), Err(observed)) => expected == observed,
                _ => false,
            },
        }
    }

    /// The data or ACL version after one change to a node that has `version`.
    pub(super) fn version_after(&self, version: i32) -> i32 {
        match version {
            0 => self.settings.first_version,
            -2 if self.release.has(Change::SkipsAnyVersion) => 0,
            _ => version.wrapping_add(1),
        }
    }

    /// Looks up a node and checks the READ permission.
    fn readable_node(&self, path: &str, rights: AccessContext<'_>) -> Result<&Node, ErrorCode> {
        let node = self.node(path)?;
        self.check_permission(node, Perms::READ, rights)?;
        Ok(node)
    }

    /// Checks that the node's ACL grants at least one of `wanted`.
    pub(super) fn check_permission(
        &self,
        node: &Node,
        wanted: Perms,
        rights: AccessContext<'_>,
    ) -> Result<(), ErrorCode> {
        let as_of =
            (rights.as_of).filter(|_| self.may_lag && !self.release.has(Change::ChecksPendingAcl));
        if grants(node.acl_at(as_of), wanted, rights.ids, self.access) {
            Ok(())
        } else {
            Err(ErrorCode::NoAuth)
        }
    }

    /// Looks up a node. The empty path also denotes the root.
    pub(crate) fn node(&self, path: &str) -> Result<&Node, ErrorCode> {
        let path = if path.is_empty() { "/" } else { path };
        self.nodes.get(path).ok_or(ErrorCode::NoNode)
    }

    /// Calls `visit` with each node in the subtree at `path`.
    pub(super) fn each_at_or_below(&self, path: &str, mut visit: impl FnMut(&Node)) {
        let mut pending = vec![path.trim_end_matches('/').to_owned()];
        while let Some(path) = pending.pop() {
            let Ok(node) = self.node(&path) else {
                continue;
            };
            visit(node);
            let children = node.children.iter();
            pending.extend(children.map(|name| format!("{path}/{name}")));
        }
    }
}

/// The size with which one result counts toward the limit of a `multiRead`.
fn content_bytes(reply: &Reply) -> usize {
    match reply {
        Reply::Data { data, .. } => data.as_ref().map_or(0, |bytes| bytes.len()),
        Reply::Children { names, .. } => {
            let sizes = names.iter().map(|name| 4 + name.encode_utf16().count());
            sizes.sum()
        }
        _ => 0,
    }
}
