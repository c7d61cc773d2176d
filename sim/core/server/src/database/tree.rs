//! The data tree: nodes by path, ephemerals by session, and an incremental digest.
//!
//! - Each change takes O(1) or O(log n) time in the number of nodes, including the digest update.
//! - Changes can be replayed over a fuzzy snapshot, which may already contain later changes. The
//!   rest of the log then produces exactly the live tree. A conflict is reported as `NodeExists`,
//!   `NoNode` or `NotEmpty`, and the caller decides whether it is acceptable.
//! - [`Tree::after`] iterates in path order, parents first, and tolerates any change between calls.
//!   This lets a snapshot be written while transactions apply.
//!
//! Source: ZooKeeper 3.9 `DataTree`, `AdHash`; ZOOKEEPER-1046, 3125, 3145 and 3249 for replay.

use crate::bugs::BreakableRules;
use crate::database::node::Node;
use crate::encoding::txn::Owner;
use std::collections::BTreeSet;
use std::hash::{BuildHasherDefault, Hasher};
use std::ops::Bound;
use xxhash_rust::xxh3::xxh3_64_with_seed;
use zab::InjectedBugs;
use zabsim_collections::SortedMap;
use zabsim_types::{Acl, Data, ErrorCode, Perms, SessionId, Stat, ZPath, Zxid};

/// A deterministic hasher for paths.
#[derive(Default)]
pub(crate) struct PathHasher(u64);

impl Hasher for PathHasher {
    fn write(&mut self, bytes: &[u8]) {
        self.0 = xxh3_64_with_seed(bytes, self.0);
    }

    /// Ignores the terminator byte that `str` adds to its hash. The terminator is unnecessary,
    /// because a key is a single string.
    fn write_u8(&mut self, _: u8) {}

    fn finish(&self) -> u64 {
        self.0
    }
}

/// A hash map keyed by path. Use it only for lookups, never for iteration.
#[expect(
    clippy::disallowed_types,
    reason = "the hasher is fixed, and the map is never iterated"
)]
pub(crate) type PathMap<V> = std::collections::HashMap<ZPath, V, BuildHasherDefault<PathHasher>>;

/// The four initial nodes, which cannot be deleted.
pub(crate) const SYSTEM_NODES: [&str; 4] =
    ["/", "/zookeeper", "/zookeeper/config", "/zookeeper/quota"];

/// The node that holds the ensemble's dynamic configuration.
pub(crate) const CONFIG_NODE: &str = "/zookeeper/config";

/// The data version of [`CONFIG_NODE`] after a server writes it. The configuration text carries its
/// own version.
pub(crate) const CONFIG_VERSION: i32 = -1;

/// All znodes, with indexes of the nodes that the server removes automatically.
#[derive(Clone)]
pub(crate) struct Tree {
    nodes: PathMap<Node>,
    /// The paths of each session's ephemeral nodes.
    ephemerals: SortedMap<SessionId, BTreeSet<ZPath>>,
    /// The paths of containers and TTL nodes, which the leader periodically checks for removal.
    sweep_candidates: BTreeSet<ZPath>,
    /// The wrapping sum of all nodes' digests.
    digest: u64,
    /// The bugs injected into this server.
    pub(crate) bugs: InjectedBugs,
}

/// Splits a path into parent and name, or returns `None` if it has no slash. As in ZooKeeper, a
/// child of the root has the parent `""`.
pub(crate) fn split(path: &str) -> Option<(&str, &str)> {
    // Names are short, so a plain scan beats the setup cost of `rfind`.
    let slash = path.bytes().rposition(|byte| byte == b'/')?;
    Some((&path[..slash], &path[slash + 1..]))
}

/// Recognizes the special ACL that *rewinds* (resets) a node, and returns the new value of its
/// sequence counter. Returns `None` for an ordinary ACL.
///
/// Differs from ZooKeeper, which has no such operation. A `setACL` with the single entry
/// `zabsim-rewind:N` opens the node to everyone, resets its versions, and sets its sequence counter
/// to N. A test fixture uses this to restore nodes without deleting them. The transaction carries
/// the absolute value N, so replaying it gives the same result.
pub(crate) fn rewinds_to(acl: &Acl) -> Option<i32> {
    match acl.entries() {
        [entry] if &*entry.id.scheme == "zabsim-rewind" => entry.id.id.parse().ok(),
        _ => None,
    }
}

/// Maps `""` to the root.
fn empty_as_root(path: &str) -> &str {
    if path.is_empty() { "/" } else { path }
}

impl Tree {
    /// The initial tree. No transaction created its nodes, so their parents have a create count of
    /// 0.
    pub(crate) fn new() -> Tree {
        let mut tree = Tree::with_capacity(SYSTEM_NODES.len());
        for path in SYSTEM_NODES {
            let data = Some([].as_slice().into());
            let mut node = Node::new(path, data, Acl::OPEN, Owner::Nobody, Zxid::ZERO, 0);
            if path == CONFIG_NODE {
                // As in ZooKeeper, aversion starts at −1 and only the super user may write.
                node.aversion = -1;
                node.acl = Acl::one(Perms::READ, "world", "anyone");
                node.rehash();
            }
            let inserted = tree.insert_loaded(path.into(), node);
            assert!(
                inserted.is_ok(),
                "SYSTEM_NODES must list parents before their children"
            );
        }
        tree
    }

    /// An empty tree, without a root, with capacity for `nodes` nodes. Used to load a snapshot.
    pub(crate) fn with_capacity(nodes: usize) -> Tree {
        Tree {
            nodes: PathMap::with_capacity_and_hasher(nodes, Default::default()),
            ephemerals: SortedMap::new(),
            sweep_candidates: BTreeSet::new(),
            digest: 0,
            bugs: InjectedBugs::NONE,
        }
    }

    /// Makes room for `nodes` more nodes.
    pub(crate) fn reserve(&mut self, nodes: usize) {
        self.nodes.reserve(nodes);
    }

    /// Replaces the node at `path` and keeps its children.
    pub(crate) fn replace(&mut self, path: &ZPath, mut node: Node) {
        node.children = self
            .remove(path)
            .map_or_else(BTreeSet::new, |old| old.children);
        self.insert(path.clone(), node);
    }

    pub(crate) fn node(&self, path: &str) -> Option<&Node> {
        self.nodes.get(empty_as_root(path))
    }

    /// The distinct ACLs in the tree, in path order.
    pub(crate) fn distinct_acls(&self) -> Vec<Acl> {
        let mut acls = Vec::new();
        let mut at = self.after(None);
        while let Some((path, node)) = at {
            if !acls.contains(&node.acl) {
                acls.push(node.acl.clone());
            }
            at = self.after(Some(&path));
        }
        acls
    }

    /// Number of nodes.
    pub(crate) fn len(&self) -> usize {
        self.nodes.len()
    }

    /// A hash of all nodes and their fields. Barring collisions, equal digests imply equal trees.
    pub(crate) fn digest(&self) -> u64 {
        self.digest
    }

    /// The ephemerals of a session, sorted.
    pub(crate) fn ephemerals(&self, session: SessionId) -> impl Iterator<Item = &ZPath> {
        self.ephemerals.get(&session).into_iter().flatten()
    }

    /// The sessions that own at least one ephemeral.
    pub(crate) fn owners(&self) -> impl Iterator<Item = SessionId> {
        self.ephemerals.keys().copied()
    }

    /// The paths of all containers and TTL nodes, sorted.
    pub(crate) fn sweep_candidates(&self) -> impl Iterator<Item = &ZPath> {
        self.sweep_candidates.iter()
    }

    /// The number of descendants of `path`.
    pub(crate) fn count_descendants(&self, path: &str) -> usize {
        let mut to_visit = vec![empty_as_root(path).to_owned()];
        let mut count = 0;
        while let Some(path) = to_visit.pop() {
            if let Some(node) = self.nodes.get(&*path) {
                count += node.children.len();
                to_visit.extend(node.children.iter().map(|name| join(&path, name)));
            }
        }
        count
    }

    /// Inserts a node. `parent_creates` is the parent's create count including this child.
    pub(crate) fn create(
        &mut self,
        path: &ZPath,
        node: Node,
        parent_creates: i32,
    ) -> Result<Stat, ErrorCode> {
        let (parent, name) = split(path).ok_or(ErrorCode::BadArguments)?;
        let exists = self.nodes.contains_key(path);
        let parent = self
            .nodes
            .get_mut(empty_as_root(parent))
            .ok_or(ErrorCode::NoNode)?;
        self.digest = self.digest.wrapping_sub(parent.digest);
        // Update the parent even if the node exists, because a fuzzy snapshot may hold the parent
        // from before the create (ZOOKEEPER-1046).
        let creates = match self.bugs.create_carries_parent_cversion() {
            true => parent_creates,
            false => parent.creates + i32::from(!exists),
        };
        parent.record_child_change(creates, node.czxid);
        if !exists {
            parent.children.insert(name.into());
        }
        parent.rehash();
        self.digest = self.digest.wrapping_add(parent.digest);
        if exists {
            return Err(ErrorCode::NodeExists);
        }
        let stat = node.stat();
        self.insert(path.clone(), node);
        Ok(stat)
    }

    /// Deletes a node and any descendants. An error reports a conflict, but the tree is still
    /// updated, as replay over a fuzzy snapshot requires.
    pub(crate) fn delete(&mut self, path: &str, zxid: Zxid) -> Result<(), ErrorCode> {
        let (parent, name) = split(path).ok_or(ErrorCode::BadArguments)?;
        let removed = self.remove(path);
        if removed.is_none() && !self.bugs.replayed_delete_updates_parent() {
            return Err(ErrorCode::NoNode);
        }
        // Update the parent even if the node is already gone (ZOOKEEPER-3125).
        if let Some(parent) = self.nodes.get_mut(empty_as_root(parent)) {
            self.digest = self.digest.wrapping_sub(parent.digest);
            parent.children.remove(name);
            if self.bugs.delete_sets_pzxid() {
                parent.record_child_change(parent.creates, zxid);
            }
            parent.rehash();
            self.digest = self.digest.wrapping_add(parent.digest);
        }
        let removed = removed.ok_or(ErrorCode::NoNode)?;
        if removed.children.is_empty() {
            return Ok(());
        }
        // The log deletes only childless nodes. A node with children must therefore be a later node
        // at the same path, which a fuzzy snapshot captured. The rest of the log recreates that
        // node and its descendants.
        for child in &removed.children {
            self.remove_subtree(&format!("{path}/{child}"));
        }
        Err(ErrorCode::NotEmpty)
    }

    pub(crate) fn set_data(
        &mut self,
        path: &str,
        data: Data,
        version: i32,
        zxid: Zxid,
        time_ms: i64,
    ) -> Result<Stat, ErrorCode> {
        let node = self
            .nodes
            .get_mut(empty_as_root(path))
            .ok_or(ErrorCode::NoNode)?;
        self.digest = self.digest.wrapping_sub(node.digest);
        node.set_data(path, data);
        node.version = version;
        node.mzxid = zxid;
        node.mtime = time_ms;
        node.rehash();
        self.digest = self.digest.wrapping_add(node.digest);
        Ok(node.stat())
    }

    /// Replaces a node's ACL, and sets its ACL version to `version`. The special ACL that
    /// [`rewinds_to`] recognizes resets the node instead.
    pub(crate) fn set_acl(
        &mut self,
        path: &str,
        acl: Acl,
        version: i32,
    ) -> Result<Stat, ErrorCode> {
        let node = self
            .nodes
            .get_mut(empty_as_root(path))
            .ok_or(ErrorCode::NoNode)?;
        self.digest = self.digest.wrapping_sub(node.digest);
        match rewinds_to(&acl) {
            Some(next_sequence) => {
                (node.acl, node.creates) = (Acl::OPEN, next_sequence);
                (node.version, node.aversion) = (0, 0);
            }
            None => (node.acl, node.aversion) = (acl, version),
        }
        node.rehash();
        self.digest = self.digest.wrapping_add(node.digest);
        Ok(node.stat())
    }

    /// Replaces the data of a quota's stats node without changing its version or timestamps.
    pub(crate) fn set_counts(&mut self, path: &str, data: Data) -> Result<(), ErrorCode> {
        let node = self.nodes.get_mut(path).ok_or(ErrorCode::NoNode)?;
        self.digest = self.digest.wrapping_sub(node.digest);
        node.set_data(path, data);
        node.rehash();
        self.digest = self.digest.wrapping_add(node.digest);
        Ok(())
    }

    /// Sets the initial content of [`CONFIG_NODE`].
    pub(crate) fn set_first_configuration(&mut self, text: &str) {
        let data = Some(text.as_bytes().into());
        self.set_data(CONFIG_NODE, data, CONFIG_VERSION, Zxid::ZERO, 0)
            .expect("every tree has the configuration node");
    }

    /// Inserts a node from a snapshot and adds it to its parent's children.
    pub(crate) fn insert_loaded(&mut self, path: ZPath, node: Node) -> Result<(), &'static str> {
        if self.nodes.contains_key(&path) {
            return Err("a second node of that path");
        }
        if &*path != "/" {
            let (parent, name) = split(&path).ok_or("a path without a slash")?;
            let parent = self
                .nodes
                .get_mut(empty_as_root(parent))
                .ok_or("a node before its parent")?;
            parent.children.insert(name.into());
        }
        self.insert(path, node);
        Ok(())
    }

    /// Adds a node to the map, the indexes and the digest, but not to its parent's children.
    fn insert(&mut self, path: ZPath, node: Node) {
        self.digest = self.digest.wrapping_add(node.digest);
        self.index(&path, node.owner);
        self.nodes.insert(path, node);
    }

    /// Adds `path` to `ephemerals` or `sweep_candidates`, depending on `owner`. Persistent nodes
    /// are not indexed.
    fn index(&mut self, path: &ZPath, owner: Owner) {
        match owner {
            Owner::Nobody => {}
            Owner::Session(session) => {
                let session_paths = self.ephemerals.entry(session).or_default();
                session_paths.insert(path.clone());
            }
            Owner::Container | Owner::Ttl { .. } => {
                self.sweep_candidates.insert(path.clone());
            }
        }
    }

    /// Removes a node from the map, the indexes and the digest, but not from its parent's children.
    fn remove(&mut self, path: &str) -> Option<Node> {
        let node = self.nodes.remove(path)?;
        self.digest = self.digest.wrapping_sub(node.digest);
        match node.owner {
            Owner::Nobody => {}
            Owner::Session(session) => {
                if let Some(session_paths) = self.ephemerals.get_mut(&session) {
                    session_paths.remove(path);
                    if session_paths.is_empty() {
                        self.ephemerals.remove(&session);
                    }
                }
            }
            Owner::Container | Owner::Ttl { .. } => {
                self.sweep_candidates.remove(path);
            }
        }
        Some(node)
    }

    fn remove_subtree(&mut self, path: &str) {
        if let Some(node) = self.remove(path) {
            for child in &node.children {
                self.remove_subtree(&format!("{path}/{child}"));
            }
        }
    }

    /// The node after `path` in preorder, with children sorted by name. `path` need not exist
    /// anymore. Pass `None` to get the root. Returns `None` after the last node.
    pub(crate) fn after(&self, path: Option<&str>) -> Option<(ZPath, &Node)> {
        let Some(path) = path else {
            return self.entry("/");
        };
        if let Some(first) = self.nodes.get(path).and_then(|n| n.children.first()) {
            return self.entry(&join(path, first));
        }
        let mut current = path;
        while current != "/" {
            let (parent, name) = split(current)?;
            let parent = empty_as_root(parent);
            let next = self.nodes.get(parent).and_then(|node| {
                let later_names = (Bound::Excluded(name), Bound::Unbounded);
                node.children.range::<str, _>(later_names).next()
            });
            if let Some(next) = next {
                return self.entry(&join(parent, next));
            }
            current = parent;
        }
        None
    }

    /// Verifies that the lists of children and the indexes match the nodes. The digest covers
    /// neither. Takes O(n log n) time.
    pub(crate) fn verify_indexes(&self) -> Result<(), &'static str> {
        let mut rebuilt = Tree::with_capacity(0);
        let mut to_visit = vec!["/".to_owned()];
        while let Some(path) = to_visit.pop()
            && let Some((path, node)) = self.nodes.get_key_value(&*path)
        {
            to_visit.extend(node.children.iter().rev().map(|name| join(path, name)));
            rebuilt.index(path, node.owner);
            rebuilt.digest = rebuilt.digest.wrapping_add(node.digest);
        }
        if rebuilt.digest != self.digest {
            Err("the lists of children do not match the nodes")
        } else if rebuilt.ephemerals != self.ephemerals {
            Err("the index of ephemeral nodes does not match the nodes")
        } else if rebuilt.sweep_candidates != self.sweep_candidates {
            Err("the index of containers and TTL nodes does not match the nodes")
        } else {
            Ok(())
        }
    }

    /// The node at `path`, with the shared copy of its path.
    fn entry(&self, path: &str) -> Option<(ZPath, &Node)> {
        self.nodes
            .get_key_value(path)
            .map(|(path, node)| (path.clone(), node))
    }
}

fn join(parent: &str, name: &str) -> String {
    let parent = if parent == "/" { "" } else { parent };
    [parent, "/", name].concat()
}

#[cfg(test)]
mod tests {
    use super::*;

    impl Tree {
        pub(crate) fn stat(&self, path: &str) -> Option<Stat> {
            self.node(path).map(Node::stat)
        }
    }

    /// Creates a node as the `nth` child ever created under its parent.
    fn create(tree: &mut Tree, path: &str, owner: Owner, nth: i32, zxid: u64) {
        let node = Node::new(path, None, Acl::OPEN, owner, Zxid(zxid), 0);
        tree.create(&path.into(), node, nth).unwrap();
    }

    fn paths(tree: &Tree) -> Vec<String> {
        let mut at: Option<ZPath> = None;
        let mut out = Vec::new();
        while let Some((path, _)) = tree.after(at.as_deref()) {
            out.push(path.to_string());
            at = Some(path);
        }
        out
    }

    #[test]
    fn a_wrong_list_of_children_or_index_is_detected() {
        let mut tree = Tree::new();
        create(&mut tree, "/a", Owner::Container, 1, 1);
        create(&mut tree, "/a/b", Owner::Session(SessionId(1)), 1, 2);
        assert_eq!(tree.verify_indexes(), Ok(()));
        let corruptions: [fn(&mut Tree); 4] = [
            |tree| tree.nodes.get_mut("/a").unwrap().children.clear(),
            |tree| {
                _ = tree
                    .nodes
                    .get_mut("/a")
                    .unwrap()
                    .children
                    .insert("a".into())
            },
            |tree| tree.ephemerals.clear(),
            |tree| tree.sweep_candidates.clear(),
        ];
        for (index, corrupt) in corruptions.into_iter().enumerate() {
            let mut corrupted = tree.clone();
            corrupt(&mut corrupted);
            assert!(corrupted.verify_indexes().is_err(), "{index}");
        }
    }

    #[test]
    fn initial_tree_matches_zookeeper() {
        let tree = Tree::new();
        let root = tree.stat("/").unwrap();
        assert_eq!((root.cversion, root.num_children), (-1, 1));
        assert_eq!(
            tree.stat(""),
            tree.stat("/"),
            "reads treat the empty path as the root"
        );
        assert_eq!(tree.stat("/zookeeper").unwrap().cversion, -2);
        assert_eq!(tree.stat("/zookeeper/config").unwrap().aversion, -1);
        assert_eq!(tree.stat("/zookeeper/quota").unwrap(), Stat::default());
    }

    #[test]
    fn digests_depend_only_on_the_tree() {
        let mut tree = Tree::new();
        let fresh = tree.digest();
        create(&mut tree, "/a", Owner::Nobody, 1, 1);
        let mut other = tree.clone();
        tree.set_data("/a", None, 1, Zxid(2), 0).unwrap();
        assert_ne!(tree.digest(), other.digest(), "version and mzxid differ");
        other.set_data("/a", None, 1, Zxid(2), 0).unwrap();
        assert_eq!(tree.digest(), other.digest());
        tree.delete("/a", Zxid(3)).unwrap();
        assert_ne!(
            tree.digest(),
            fresh,
            "the root's create count and pzxid have changed"
        );
        assert_eq!(tree.len(), 4);
    }

    #[test]
    fn ephemerals_are_indexed_by_session() {
        let mut tree = Tree::new();
        let s = SessionId(9);
        for (i, path) in ["/f", "/e"].into_iter().enumerate() {
            let n = i as i32 + 1;
            create(&mut tree, path, Owner::Session(s), n, n as u64);
        }
        let owned_paths: Vec<_> = tree.ephemerals(s).map(|p| p.to_string()).collect();
        assert_eq!(owned_paths, ["/e", "/f"]);
        tree.delete("/e", Zxid(3)).unwrap();
        tree.delete("/f", Zxid(4)).unwrap();
        assert_eq!(tree.owners().count(), 0);
    }

    #[test]
    fn iteration_tolerates_concurrent_changes() {
        let mut tree = Tree::new();
        let mut n = 0;
        let mut make = |tree: &mut Tree, path: &str| {
            n += 1;
            create(tree, path, Owner::Nobody, n, n as u64);
        };
        for path in ["/a", "/a/x", "/a/x/y", "/b", "/c"] {
            make(&mut tree, path);
        }
        assert_eq!(
            paths(&tree),
            [
                "/",
                "/a",
                "/a/x",
                "/a/x/y",
                "/b",
                "/c",
                "/zookeeper",
                "/zookeeper/config",
                "/zookeeper/quota"
            ]
        );
        tree.delete("/a/x/y", Zxid(10)).unwrap();
        tree.delete("/a/x", Zxid(11)).unwrap();
        tree.delete("/a", Zxid(12)).unwrap();
        make(&mut tree, "/a-");
        assert_eq!(&*tree.after(Some("/a/x/y")).unwrap().0, "/a-");
        assert!(tree.after(Some("/zookeeper/quota")).is_none());
    }

    /// A fuzzy snapshot holds a recreated node with children, and replay deletes the original node.
    #[test]
    fn replaying_a_delete_over_a_recreated_node_removes_its_subtree() {
        let mut tree = Tree::new();
        for (i, path) in ["/a", "/a/b", "/a/b/c"].into_iter().enumerate() {
            let owner = Owner::Session(SessionId(7));
            create(&mut tree, path, owner, 1, 20 + i as u64);
        }
        assert_eq!(tree.delete("/a", Zxid(10)), Err(ErrorCode::NotEmpty));
        assert_eq!(tree.len(), 4);
        assert_eq!(tree.owners().count(), 0);
        assert_eq!(
            tree.stat("/").unwrap().pzxid,
            Zxid(20),
            "not set back to 10"
        );
    }
}
