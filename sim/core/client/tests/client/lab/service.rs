//! The in-memory service of the recipe tests: one tree, its earlier states, and watches.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use zabsim_types::{
    CreateMode, Data, ErrorCode, Op, OpResult, Reply, SessionId, Stat, WatchEvent, WatchKind,
    ZPath, Zxid, parent_of,
};

#[derive(Clone, Default)]
pub(super) struct Node {
    data: Data,
    czxid: Zxid,
    mzxid: Zxid,
    version: i32,
    /// The session that owns an ephemeral node, or `NONE` for a persistent node.
    pub(super) owner: SessionId,
    /// The sequence number of the next sequential child.
    next_sequence: i32,
}

pub(super) type Tree = BTreeMap<String, Node>;

/// A single in-memory ZooKeeper server. It identifies a client by its index, counted from 0.
pub struct Service {
    pub(super) tree: Tree,
    /// The tree after each write, oldest first, for stale reads.
    pub(super) past_trees: Vec<Tree>,
    /// The last assigned zxid.
    pub(super) zxid: u64,
    /// The one-time watches: client, whether it is a child watch, and path.
    pub(super) watches: BTreeSet<(usize, bool, String)>,
    /// The persistent recursive watches: client and path.
    pub(super) persistent: BTreeSet<(usize, String)>,
    /// The undelivered watch events: client, zxid and event.
    pub(super) pending_events: VecDeque<(usize, Zxid, WatchEvent)>,
}

impl Service {
    pub(super) fn next_zxid(&mut self) -> Zxid {
        self.zxid += 1;
        Zxid(self.zxid)
    }

    /// Appends the current tree to `past_trees`.
    pub(super) fn save_state(&mut self) {
        self.past_trees.push(self.tree.clone());
    }

    /// Creates the node at `path` if needed, and sets the next sequence number of its children.
    pub fn set_next_sequence(&mut self, path: &str, next_sequence: i32) {
        let zxid = self.next_zxid();
        let node = self.tree.entry(path.to_string()).or_default();
        node.czxid = zxid;
        node.next_sequence = next_sequence;
        self.save_state();
    }

    /// Executes a request. A read sees the tree as it was `lag` writes ago.
    pub(super) fn execute(
        &mut self,
        client: usize,
        session: SessionId,
        op: &Op,
        lag: usize,
    ) -> (Zxid, OpResult) {
        match op {
            Op::Create { .. }
            | Op::Delete { .. }
            | Op::SetData { .. }
            | Op::Multi { .. }
            | Op::CloseSession => {
                let zxid = self.next_zxid();
                let result = self.write(session, op, zxid);
                self.save_state();
                (zxid, result)
            }
            _ => (Zxid(self.zxid), self.read(client, op, lag)),
        }
    }

    fn write(&mut self, session: SessionId, op: &Op, zxid: Zxid) -> OpResult {
        match op {
            Op::Create {
                path,
                data,
                mode,
                with_stat,
                ..
            } => {
                let parent = parent_of(path).ok_or(ErrorCode::NodeExists)?.to_string();
                let parent_node = self.tree.get_mut(&parent).ok_or(ErrorCode::NoNode)?;
                let path = match mode.is_sequential() {
                    true => format!("{path}{:010}", parent_node.next_sequence),
                    false => path.to_string(),
                };
                let next_sequence = parent_node.next_sequence.wrapping_add(1);
                if self.tree.contains_key(&path) {
                    return Err(ErrorCode::NodeExists);
                }
                self.tree
                    .get_mut(&parent)
                    .ok_or(ErrorCode::NoNode)?
                    .next_sequence = next_sequence;
                let ephemeral = matches!(
                    mode,
                    CreateMode::Ephemeral | CreateMode::EphemeralSequential
                );
                let node = Node {
                    data: data.clone(),
                    czxid: zxid,
                    mzxid: zxid,
                    owner: if ephemeral { session } else { SessionId::NONE },
                    ..Node::default()
                };
                let stat = with_stat.then(|| stat(&node));
                self.tree.insert(path.clone(), node);
                self.fire_watches(&path, WatchKind::NodeCreated, zxid);
                self.fire_watches(&parent, WatchKind::NodeChildrenChanged, zxid);
                let path = path.into();
                Ok(Reply::Created { path, stat })
            }
            Op::Delete { path, .. } => {
                self.check_version(op)?;
                self.remove(path, zxid);
                Ok(Reply::Deleted)
            }
            Op::SetData { path, data, .. } => {
                self.check_version(op)?;
                let node = self.tree.get_mut(&**path).ok_or(ErrorCode::NoNode)?;
                node.data = data.clone();
                node.mzxid = zxid;
                node.version += 1;
                let stat = stat(node);
                self.fire_watches(path, WatchKind::NodeDataChanged, zxid);
                Ok(Reply::Set { stat })
            }
            Op::Multi { ops } => {
                // Save the state, to roll back if an operation fails.
                let before = (
                    self.tree.clone(),
                    self.watches.clone(),
                    self.pending_events.clone(),
                );
                let mut results = Vec::new();
                for op in ops {
                    match self.write(session, op, zxid) {
                        Ok(result) => results.push(result),
                        Err(error) => {
                            let mut errors = vec![ErrorCode::RuntimeInconsistency; ops.len()];
                            errors[..results.len()].fill(ErrorCode::Ok);
                            errors[results.len()] = error;
                            (self.tree, self.watches, self.pending_events) = before;
                            return Ok(Reply::MultiFailed { errors });
                        }
                    }
                }
                Ok(Reply::Multi { results })
            }
            Op::Check { .. } => self.check_version(op).map(|()| Reply::Checked),
            _ => Ok(Reply::Closed),
        }
    }

    /// Checks that the node that `op` names exists and has the expected version.
    pub(super) fn check_version(&self, op: &Op) -> Result<(), ErrorCode> {
        let (Op::Delete { path, version }
        | Op::SetData { path, version, .. }
        | Op::Check { path, version }) = op
        else {
            return Err(ErrorCode::Unimplemented);
        };
        match self.tree.get(&**path) {
            None => Err(ErrorCode::NoNode),
            Some(node) if *version != -1 && *version != node.version => Err(ErrorCode::BadVersion),
            Some(_) => Ok(()),
        }
    }

    /// Deletes a node and fires its watches. Returns whether it existed.
    pub(super) fn remove(&mut self, path: &str, zxid: Zxid) -> bool {
        if self.tree.remove(path).is_none() {
            return false;
        }
        self.fire_watches(path, WatchKind::NodeDeleted, zxid);
        if let Some(parent) = parent_of(path) {
            self.fire_watches(parent, WatchKind::NodeChildrenChanged, zxid);
        }
        true
    }

    fn read(&mut self, client: usize, op: &Op, lag: usize) -> OpResult {
        let tree = &self.past_trees[self.past_trees.len() - 1 - lag];
        match op {
            Op::GetData { path, watch } => {
                let node = tree.get(&**path).ok_or(ErrorCode::NoNode)?;
                let (data, stat) = (node.data.clone(), stat(node));
                if *watch {
                    self.watches.insert((client, false, path.to_string()));
                }
                Ok(Reply::Data { data, stat })
            }
            Op::Exists { path, watch } => {
                let found = tree.get(&**path).map(stat);
                if *watch {
                    self.watches.insert((client, false, path.to_string()));
                }
                found
                    .map(|stat| Reply::Exists { stat })
                    .ok_or(ErrorCode::NoNode)
            }
            Op::GetChildren { path, watch, .. } => {
                tree.get(&**path).ok_or(ErrorCode::NoNode)?;
                let names = self.children(tree, path);
                if *watch {
                    self.watches.insert((client, true, path.to_string()));
                }
                let names = names.iter().map(|name| name.as_str().into()).collect();
                Ok(Reply::Children { names, stat: None })
            }
            Op::Sync { path, .. } => Ok(Reply::Synced { path: path.clone() }),
            Op::AddWatch { path, .. } => {
                self.persistent.insert((client, path.to_string()));
                Ok(Reply::WatchAdded)
            }
            _ => Err(ErrorCode::Unimplemented),
        }
    }

    pub(super) fn children(&self, tree: &Tree, path: &str) -> Vec<String> {
        tree.keys()
            .filter(|key| parent_of(key) == Some(path))
            .map(|key| key.rsplit('/').next().unwrap_or(key).to_string())
            .collect()
    }

    fn fire_watches(&mut self, path: &str, kind: WatchKind, zxid: Zxid) {
        let is_child_event = kind == WatchKind::NodeChildrenChanged;
        let is_deletion = kind == WatchKind::NodeDeleted;
        let is_under = |root: &str| {
            path.strip_prefix(root)
                .is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
        };
        let persistent = self
            .persistent
            .iter()
            .filter(|(_, root)| !is_child_event && is_under(root));
        let mut notified: BTreeSet<usize> = persistent.map(|(client, _)| *client).collect();
        self.watches.retain(|(client, child, watched)| {
            let fires = watched == path && (is_deletion || *child == is_child_event);
            if fires {
                notified.insert(*client);
            }
            !fires
        });
        for client in notified {
            let path: ZPath = path.into();
            let event = WatchEvent { kind, path };
            self.pending_events.push_back((client, zxid, event));
        }
    }
}

fn stat(node: &Node) -> Stat {
    Stat {
        czxid: node.czxid,
        mzxid: node.mzxid,
        version: node.version,
        ephemeral_owner: node.owner,
        ..Stat::default()
    }
}
